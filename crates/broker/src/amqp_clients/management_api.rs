//! The cluster, as the user of a request to the management API sees it.

use std::sync::Arc;
use std::time::Duration;

use amqp::{Backend, Exception, GENERATED_PREFIX};
use amqp_routing::Name;
use futures::FutureExt;
use futures::future::{BoxFuture, join_all};
use model::TopicId;
use rabbitmq_api::{Cluster, Report, Request, Response, Wanted};
use security::{ANONYMOUS, Operation, ResourceType};
use tokio::time::timeout;
use wire::messages::management::{ManagementRequest, ManagementResponse};

use super::backend::{Connection, not_changed};
use crate::access::CLUSTER;
use crate::request::context::Context;

/// The maximum wait for the report of another broker.
const REPORT_TIMEOUT: Duration = Duration::from_secs(3);

/// Answers a request with the permissions of a Kafka client.
pub(crate) async fn answer(context: Context, request: ManagementRequest) -> ManagementResponse {
    let request = Request { method: request.method, target: request.target, body: request.body.into() };
    let Response { status, body } = rabbitmq_api::answer(Arc::new(Connection::for_request(context)), request).await;
    ManagementResponse { status, body: body.into() }
}

impl Cluster for Connection {
    fn backend(self: Arc<Self>) -> Arc<dyn Backend> {
        self
    }

    fn cluster_id(&self) -> String {
        self.broker().image().cluster_id().to_owned()
    }

    fn user(&self) -> String {
        self.context().peer.principal.as_deref().unwrap_or(ANONYMOUS).trim_start_matches("User:").to_owned()
    }

    fn may_see(&self, name: &Name) -> bool {
        if self.broker().authorizer.is_none() {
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
        needed.iter().all(|operation| self.context().may(&image, *operation, ResourceType::Topic, topic.as_str()))
    }

    fn may_see_connections(&self) -> bool {
        self.context().may(&self.broker().image(), Operation::Describe, ResourceType::Cluster, CLUSTER)
    }

    fn may_close_connections(&self) -> bool {
        self.context().has_right(&self.broker().image(), Operation::Alter, ResourceType::Cluster, CLUSTER)
    }

    fn topic_name(&self, topic: TopicId) -> Option<String> {
        self.broker().image().topic_by_id(topic).map(|topic| topic.name.to_string())
    }

    fn prepare(&self, is_change: bool) -> BoxFuture<'_, Result<(), Exception>> {
        Box::pin(async move {
            self.broker().refresh_topology().await.map_err(not_changed)?;
            if is_change { self.check_enabled() } else { Ok(()) }
        })
    }

    fn ask_all(&self, wanted: Wanted) -> BoxFuture<'_, Vec<Result<Report, String>>> {
        let ask = |id| {
            let report = timeout(REPORT_TIMEOUT, self.broker().ask(id, wanted.clone()));
            report.map(move |report| {
                let report = report.unwrap_or_else(|timeout| Err(timeout.to_string()));
                report.map_err(|err| format!("broker {id} does not respond ({err}); see `tidelog cluster status`"))
            })
        };
        join_all(self.broker().present_brokers().into_iter().map(ask)).boxed()
    }

    fn blocking(&self, work: Box<dyn FnOnce() -> Response + Send>) -> BoxFuture<'_, Response> {
        self.broker().env.blocking(work).boxed()
    }
}
