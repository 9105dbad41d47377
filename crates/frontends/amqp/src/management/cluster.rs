//! The cluster, as the user of a request sees it.

use std::sync::Arc;
use std::time::Duration;

use amqp_routing::Name;
use futures::future::join_all;
use node::PeerRequest;
use queues::QueueClient;
use security::{CLUSTER, Operation, ResourceType};
use tokio::time::timeout;

use crate::codec::DefinitionMethod;
use crate::context::Context;
use crate::front_end::Amqp;
use crate::management::request::Error;
use crate::reports::{Report, ReportRequest};

/// The maximum wait for the report of another broker.
const REPORT_TIMEOUT: Duration = Duration::from_secs(3);

/// The cluster, as the user of a request sees it.
pub(crate) struct Cluster {
    pub(super) amqp: Arc<Amqp>,
    pub(super) queues: Arc<QueueClient>,
}

impl Cluster {
    /// Executes a method of AMQP in a virtual host.
    pub(super) async fn execute(&self, vhost: Arc<str>, method: DefinitionMethod) -> Result<(), Error> {
        self.queues.check_vhost(&vhost)?;
        let context = Context { amqp: self.amqp.clone(), queues: self.queues.clone(), vhost };
        Ok(crate::definitions::execute(&context, method).await.map(drop)?)
    }

    pub(super) fn user(&self) -> Option<&str> {
        self.queues.client().peer.user()
    }

    /// Returns true if the user may do something with the cluster. Logs nothing.
    pub(super) fn may(&self, operation: Operation) -> bool {
        self.queues.client().permissions(&self.amqp.image()).may(operation, ResourceType::Cluster, CLUSTER)
    }

    /// Returns true if the user may change policies, virtual hosts and users. Logs nothing.
    pub(super) fn may_administer(&self) -> bool {
        self.may(Operation::Alter) && self.queues.check_administrator().is_ok()
    }

    pub(super) fn require(&self, operation: Operation) -> Result<(), Error> {
        let denied = |_| Error::Forbidden(format!("this needs an ACL for {operation:?} on the cluster"));
        self.queues.client().require_on_cluster(operation).map_err(denied)
    }

    /// Returns true if the user may see a policy or a virtual host: like a queue with its name, or as an operator.
    pub(super) fn may_see_setting(&self, name: &Name) -> bool {
        self.may(Operation::Describe) || self.queues.may_see(name)
    }

    /// Asks all live brokers. An error names a broker, and says why it has not responded.
    pub(super) async fn ask_all(&self, request: ReportRequest) -> Vec<Result<Report, String>> {
        let ask = async |id| {
            let report = timeout(REPORT_TIMEOUT, request.clone().send(&self.amqp, id)).await;
            let report = report.unwrap_or_else(|timeout| Err(timeout.to_string()));
            report.map_err(|err| format!("broker {id} does not respond ({err}); see `tidelog cluster status`"))
        };
        join_all(self.amqp.broker.queues.present_brokers().into_iter().map(ask)).await
    }
}
