//! The cluster, as the user of a request to the management API sees it.

use std::sync::Arc;
use std::time::Duration;

use access::{CLUSTER, Peer};
use amqp_routing::{GENERATED_PREFIX, Name};
use futures::FutureExt;
use futures::future::{BoxFuture, join_all};
use model::TopicId;
use node::PeerRequest;
use security::{Operation, ResourceType};
use tokio::time::timeout;

use crate::management::{Cluster, Report, ReportRequest, Request, Response};
use crate::server::backend::{Connection, not_changed};
use crate::server::front_end::Amqp;
use crate::{Backend, Exception};

/// The maximum wait for the report of another broker.
const REPORT_TIMEOUT: Duration = Duration::from_secs(3);

impl Amqp {
    /// Answers a request to the management API, with the permissions of a client of another protocol.
    pub async fn manage(self: Arc<Self>, peer: Peer, client_id: Option<String>, request: Request) -> Response {
        crate::management::answer(Arc::new(Connection::for_request(self, peer, client_id)), request).await
    }
}

impl Cluster for Connection {
    fn backend(self: Arc<Self>) -> Arc<dyn Backend> {
        self
    }

    fn cluster_id(&self) -> String {
        self.broker().image().cluster_id().to_owned()
    }

    fn user(&self) -> String {
        self.client().peer.principal().trim_start_matches("User:").to_owned()
    }

    fn may_see(&self, name: &Name) -> bool {
        if !self.broker().access.has_acls() {
            return true;
        }
        // Whoever knows a generated name can use its queue.
        let needed: &[Operation] = if name.name.starts_with(GENERATED_PREFIX) {
            &[Operation::Read, Operation::Write, Operation::Delete]
        } else {
            &[Operation::Describe]
        };
        let image = self.broker().image();
        let topic = name.topic_name();
        needed.iter().all(|operation| self.client().may(&image, *operation, ResourceType::Topic, topic.as_str()))
    }

    fn may_see_connections(&self) -> bool {
        self.client().may(&self.broker().image(), Operation::Describe, ResourceType::Cluster, CLUSTER)
    }

    fn may_close_connections(&self) -> bool {
        self.client().authorize(&self.broker().image(), Operation::Alter, ResourceType::Cluster, CLUSTER)
    }

    fn topic_name(&self, topic: TopicId) -> Option<String> {
        self.broker().image().topic_by_id(topic).map(|topic| topic.name.to_string())
    }

    fn prepare(&self, is_change: bool) -> BoxFuture<'_, Result<(), Exception>> {
        Box::pin(async move {
            self.broker().queues.refresh_topology().await.map_err(not_changed)?;
            if is_change { self.check_enabled() } else { Ok(()) }
        })
    }

    fn ask_all(&self, request: ReportRequest) -> BoxFuture<'_, Vec<Result<Report, String>>> {
        let ask = |id| {
            let report = timeout(REPORT_TIMEOUT, request.clone().send(&self.amqp, id));
            report.map(move |report| {
                let report = report.unwrap_or_else(|timeout| Err(timeout.to_string()));
                report.map_err(|err| format!("broker {id} does not respond ({err}); see `tidelog cluster status`"))
            })
        };
        join_all(self.broker().queues.present_brokers().into_iter().map(ask)).boxed()
    }

    fn blocking(&self, work: Box<dyn FnOnce() -> Response + Send>) -> BoxFuture<'_, Response> {
        self.broker().env.blocking(work).boxed()
    }
}
