//! The changes that only a broker with `--ephemeral` allows.

use access::Client;
use amqp_routing::{Change, Name};
use backup_sync::Confirmed;
use controller::{ClusterImage, MirrorChange, Registration, Rejection, Resource, SettingsChange, SubmitError};
use model::{ErrorCode, HostPort, TopicName};
use security::Operation;

use crate::service::MetadataService;

impl MetadataService {
    /// Deletes all topics, groups, queues, exchanges, schemas and mirrors of the cluster. It keeps what connected clients
    /// depend on: users, ACLs, quotas, the settings of brokers, and transactional ids.
    pub async fn reset(&self, client: Client<'_>) -> Confirmed<Result<(), Rejection>> {
        let reset = async {
            self.check_ephemeral(client, "be reset")?;
            self.delete_data(&*self.current_image().await?).await?;
            client.log_change(|| "reset the cluster".to_owned());
            Ok(())
        };
        self.change_everywhere(reset).await
    }

    async fn delete_data(&self, image: &ClusterImage) -> Result<(), SubmitError> {
        let controller = &self.controller;
        for mirror in image.mirrors() {
            controller.change_mirror(&mirror.definition, MirrorChange::Delete { delete_topics: true }).await?;
        }
        // Groups and schemas are stored in topics, and a queue ends with its topic. Items may fail only if they are gone.
        let topics = image.topics().filter(|topic| topic.name.as_str() != TopicName::TRANSACTION_STATE);
        controller.delete_topics(topics.map(|topic| topic.id).collect()).await?;

        let topology = self.image().topology().clone();
        let in_memory = topology.queues().map(|queue| queue.id).collect::<Vec<_>>();
        let queues = (!in_memory.is_empty()).then_some(Change::DeleteQueues(in_memory));
        let exchange = |name: &Name| Change::DeleteExchange { name: name.clone(), if_unused: false };
        let mut changes: Vec<Change> =
            queues.into_iter().chain(topology.exchanges().map(|it| exchange(it.0))).collect();
        // Bindings between two built-in exchanges outlive all of these.
        let is_left = |source| topology.exchanges().all(|(name, _)| name != source);
        changes.extend(topology.bindings().filter(|it| is_left(&it.source)).cloned().map(Change::Unbind));
        changes.extend(topology.policies().keys().cloned().map(Change::DeletePolicy));
        changes.extend(topology.vhosts().keys().cloned().map(Change::DeleteVhost));
        if topology.has_awaited() {
            changes.push(Change::PruneAwaited);
        }
        for change in changes {
            let _only_if_gone = controller.change_topology(change, None).await?;
        }

        let groups = image.all_settings().map(|(resource, _)| resource).filter(|it| matches!(it, Resource::Group(_)));
        let clear = |group: &Resource| SettingsChange { resource: group.clone(), replace: true, changes: Vec::new() };
        let cleared: Vec<SettingsChange> = groups.map(clear).collect();
        if !cleared.is_empty() {
            controller.set_settings(cleared).await?;
        }
        Ok(())
    }

    /// Changes the address that the Kafka clients of a listener are told. Without a name, that is the first listener.
    pub async fn advertise(&self, client: Client<'_>, name: Option<&str>, address: HostPort) -> Result<(), Rejection> {
        self.check_ephemeral(client, "change its advertised address while it runs")?;
        let config = self.config();
        let listener = name.map_or(config.listeners().first(), |name| config.listener(&name.to_uppercase()));
        let listener =
            listener.ok_or_else(|| Rejection::invalid_request("this broker has no listener with this name"))?;
        if config.cluster_config().is_some() {
            return Err(Rejection::invalid_request("only a standalone broker can change its advertised address"));
        }
        if address.is_wildcard() || address.port == 0 {
            return Err(Rejection::invalid_request(format!(
                "no client can connect to {address}; name a host and a port"
            )));
        }
        let image = self.image();
        let mut registration = Registration::of(image.broker(self.id()).ok_or(ErrorCode::BrokerNotAvailable)?);
        client.log_change(|| format!("advertised {address} for the listener {}", listener.name));
        registration.listeners.insert(listener.name.clone(), address);
        Ok(self.controller.register(registration).await?)
    }

    fn check_ephemeral(&self, client: Client<'_>, action: &str) -> Result<(), Rejection> {
        if !self.config().is_ephemeral() {
            let reason = format!("only a broker that was started with --ephemeral can {action}");
            return Err(Rejection::new(ErrorCode::PolicyViolation, reason));
        }
        let denied = |code| Rejection::new(code, "this needs an ACL that allows Alter on the cluster");
        client.require_on_cluster(Operation::Alter).map_err(denied)
    }
}
