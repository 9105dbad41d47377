//! Sets and deletes policies and virtual hosts. Both affect the queues of all users, so they need Alter on the cluster.

use std::sync::Arc;

use amqp_routing::{Change, Definition, Name, Policy, Vhost};
use controller::AMQP_VERSION;
use security::Operation;

use super::QueueClient;
use super::error::ClientError;

impl QueueClient {
    /// Creates or replaces a policy.
    pub async fn set_policy(&self, name: Name, policy: Policy) -> Result<(), ClientError> {
        self.check_vhost(&name.vhost)?;
        self.set(Definition::Policy(name, Arc::new(policy))).await
    }

    /// Deletes a policy, if it exists.
    pub async fn delete_policy(&self, name: Name) -> Result<(), ClientError> {
        self.check_administrator()?;
        self.apply(Change::DeletePolicy(name), None).await
    }

    /// Returns the settings of a virtual host, which are the defaults unless it was declared.
    pub fn vhost(&self, name: &str) -> Vhost {
        let has_quorum_default = self.service.config().value("amqp.default.queue.type") == Some("quorum");
        self.topology().vhosts().get(name).cloned().unwrap_or(Vhost { has_quorum_default, description: String::new() })
    }

    /// Declares a virtual host, or changes its settings.
    pub async fn set_vhost(&self, name: Arc<str>, vhost: Vhost) -> Result<(), ClientError> {
        self.set(Definition::Vhost(name, vhost)).await
    }

    /// Deletes a virtual host with its queues, exchanges and policies.
    pub async fn delete_vhost(&self, vhost: Arc<str>) -> Result<(), ClientError> {
        self.check_administrator()?;
        let topology = self.topology();
        let is_inside = |name: &&Name| name.vhost == vhost;
        let queues = topology.queues().filter(|queue| queue.name.vhost == vhost).map(|queue| queue.id);
        let exchanges = topology.exchanges().map(|(name, _)| name).filter(is_inside);
        let mut changes = vec![Change::DeleteQueues(queues.collect())];
        changes.extend(exchanges.map(|name| Change::DeleteExchange { name: name.clone(), if_unused: false }));
        changes.extend(topology.policies().keys().filter(is_inside).cloned().map(Change::DeletePolicy));
        for change in changes {
            self.apply(change, None).await?;
        }
        // Those between two built-in exchanges are left.
        let left: Vec<_> = self.topology().bindings().filter(|it| it.source.vhost == vhost).cloned().collect();
        for binding in left {
            self.apply(Change::Unbind(binding), None).await?;
        }
        self.apply(Change::DeleteVhost(vhost), None).await
    }

    /// Returns an error for an unknown virtual host, unless every name may be used.
    pub fn check_vhost(&self, vhost: &str) -> Result<(), ClientError> {
        let exists = self.service.config().amqp_auto_create_vhosts_enable() || self.topology().has_vhost(vhost);
        if exists { Ok(()) } else { Err(ClientError::NoVhost(vhost.to_owned())) }
    }

    /// Returns an error unless the client may change policies, virtual hosts and users.
    pub fn check_administrator(&self) -> Result<(), ClientError> {
        self.client().require_on_cluster(Operation::Alter).map_err(|_| ClientError::NotAdministrator)?;
        self.check_has_policies()
    }

    pub(super) fn check_has_policies(&self) -> Result<(), ClientError> {
        if self.service.image().features().level(AMQP_VERSION) < 2 { Err(ClientError::NotUpgraded) } else { Ok(()) }
    }

    async fn set(&self, definition: Definition) -> Result<(), ClientError> {
        self.check_administrator()?;
        self.apply_if(self.topology().is_new(&definition)?, Change::Declare(definition)).await
    }
}
