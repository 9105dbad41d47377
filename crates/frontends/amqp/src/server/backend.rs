//! The broker, as one AMQP connection sees it: authentication, ACLs, quotas and the audit log.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use access::{CLUSTER, Client, Peer};
use amqp_routing::{Change, Name, QueueDefinition, Topology, Value};
use broker_core::Broker;
use controller::{AMQP_VERSION, SubmitError};
use futures::FutureExt;
use futures::future::BoxFuture;
use model::BrokerId;
use node::source_of;
use push_queue::{ConsumerId, QueueId};
use queues::{DefinitionError, LeaseEpoch, Unavailable, relay_id};
use security::{Operation, QuotaKind, ResourceType};
use tokio::time::Instant;

use crate::server::front_end::Amqp;
use crate::{Backend, ClientInfo, Code, ConsumerInfo, Exception, MAX_RECORD_BYTES, Permission, Traffic};

/// The length to which the name and the version of a client's library are truncated.
const MAX_PRODUCT_CHARACTERS: usize = 100;

/// An AMQP connection, or a request to the management API.
pub(super) struct Connection {
    pub(super) amqp: Arc<Amqp>,
    /// The client before and after its authentication.
    anonymous: Peer,
    authenticated: OnceLock<Peer>,
    /// The id of a Kafka client that sends a request to the management API.
    client_id: Option<String>,
    /// Set when the connection is open.
    lease_epoch: OnceLock<LeaseEpoch>,
    /// `None` for a request to the management API.
    number: Option<u64>,
    /// True if the connection may own exclusive queues.
    pub(super) has_exclusive_queues: AtomicBool,
    /// The last version of the cluster image in which [`Backend::may_use_any_topic`] was true.
    permitted_version: AtomicU64,
}

impl Connection {
    pub(super) fn new(amqp: Arc<Amqp>, peer: Peer) -> Self {
        let number = amqp.broker.queues.push.add_connection();
        let mut connection = Self::for_request(amqp, peer, None);
        connection.number = Some(number);
        connection
    }

    pub(super) fn for_request(amqp: Arc<Amqp>, peer: Peer, client_id: Option<String>) -> Self {
        Connection {
            amqp,
            anonymous: peer,
            authenticated: OnceLock::new(),
            client_id,
            lease_epoch: OnceLock::new(),
            number: None,
            has_exclusive_queues: AtomicBool::new(false),
            permitted_version: AtomicU64::new(u64::MAX),
        }
    }

    pub(super) fn check_enabled(&self) -> Result<(), Exception> {
        let reason = "AMQP is not enabled for this cluster's data yet: run `tidelog cluster upgrade`";
        if self.broker().image().features().level(AMQP_VERSION) < 1 {
            Err(Code::NotAllowed.because(reason))
        } else {
            Ok(())
        }
    }

    pub(super) fn client(&self) -> Client<'_> {
        let peer = self.authenticated.get().unwrap_or(&self.anonymous);
        Client { access: &self.broker().access, peer, id: self.client_id.as_deref() }
    }

    pub(super) fn broker(&self) -> &Broker {
        &self.amqp.broker
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        let (broker, Some(number)) = (self.broker(), self.number) else { return };
        self.amqp.connections.remove(number);
        broker.queues.push.remove_connection(number, self.has_exclusive_queues.load(Ordering::Relaxed));
    }
}

impl Backend for Connection {
    fn queues(&self) -> &push_queue::Client {
        &self.broker().queues.push.client
    }

    fn topology(&self) -> Arc<Topology> {
        self.broker().image().topology().clone()
    }

    fn kafka_queue(&self, name: &Name) -> Option<(QueueId, String)> {
        let image = self.broker().image();
        let topic = image.topic(&name.name).filter(|_| &*name.vhost == "/")?;
        Some((relay_id(topic.id), source_of(topic)?.to_owned()))
    }

    fn broker_id(&self) -> BrokerId {
        self.broker().id()
    }

    fn connection_number(&self) -> u64 {
        self.number.unwrap_or(u64::MAX)
    }

    fn now_ms(&self) -> i64 {
        self.broker().queues.shares.now().wall_ms
    }

    fn random_number(&self) -> u64 {
        self.broker().env.random.number()
    }

    fn certificate_user(&self) -> Option<String> {
        self.anonymous.user().map(str::to_owned)
    }

    fn authenticate<'a>(&'a self, user: &'a str, password: Option<&'a str>) -> BoxFuture<'a, bool> {
        Box::pin(async move {
            if !self.anonymous.listener.has_login {
                return true; // ACLs see the user of the certificate, or an anonymous one
            }
            let Some(password) = password else { return false };
            let Some(login) = self.broker().access.log_in_with_password(&self.anonymous, user, password).await else {
                return false;
            };
            let mut peer = self.anonymous.clone();
            peer.log_in(login);
            self.authenticated.set(peer).ok();
            true
        })
    }

    fn open(&self, client: ClientInfo) -> BoxFuture<'_, Result<(), Exception>> {
        Box::pin(async move {
            let [name, version] = ["product", "version"].map(|key| {
                let text = client.properties.fields().get(key).and_then(Value::as_str).unwrap_or_default();
                text.chars().take(MAX_PRODUCT_CHARACTERS).collect::<String>()
            });
            let broker = self.broker();
            let peer = &self.anonymous;
            peer.stats.software.set((format!("AMQP {name}"), version)).ok();
            if let Some(reason) = *broker.queues.push.unavailable.borrow() {
                return Err(forced(reason));
            }
            self.lease_epoch.set(broker.queues.refresh_topology().await.map_err(not_changed)?).ok();
            self.check_enabled()?;
            self.amqp.connections.add(self.connection_number(), peer.clone(), client, self.now_ms());
            Ok(())
        })
    }

    fn note_consumer(&self, id: ConsumerId, consumer: Option<ConsumerInfo>) {
        self.amqp.connections.set_consumer(self.connection_number(), id, consumer);
    }

    fn allows(&self, permission: Permission, resource: &Name) -> bool {
        if !self.broker().access.has_acls() {
            return true;
        }
        let client = self.client();
        let image = self.broker().image();
        let operation = match permission {
            Permission::Create if client.may(&image, Operation::Create, ResourceType::Cluster, CLUSTER) => {
                return true;
            }
            Permission::Create => Operation::Create,
            Permission::Delete => Operation::Delete,
            // A client that may create a queue declares it again at each start.
            Permission::Describe => {
                let (topic, may) =
                    (resource.topic_name(), |kind, name: &str| client.may(&image, Operation::Create, kind, name));
                if may(ResourceType::Topic, topic.as_str()) || may(ResourceType::Cluster, CLUSTER) {
                    return true;
                }
                Operation::Describe
            }
            Permission::Read => Operation::Read,
            Permission::Write => Operation::Write,
        };
        client.authorize(&image, operation, ResourceType::Topic, resource.topic_name().as_str())
    }

    fn may_read_topic(&self, topic: &str) -> bool {
        self.client().authorize(&self.broker().image(), Operation::Read, ResourceType::Topic, topic)
    }

    fn may_use_any_topic(&self) -> bool {
        let image = self.broker().image();
        let caller = || self.client().peer.caller();
        let allows = |operation| self.broker().access.allows_any_topic(&caller().requester(), &image, operation);
        let may = self.permitted_version.load(Ordering::Relaxed) == image.version()
            || allows(Operation::Read)
            || allows(Operation::Write);
        if may {
            self.permitted_version.store(image.version(), Ordering::Relaxed);
        }
        may
    }

    fn check_lease(&self) -> Result<(), Exception> {
        self.lease_epoch.get().map_or(Ok(()), |epoch| self.broker().queues.check_lease(*epoch).map_err(forced))
    }

    fn create_queue(&self, queue: QueueDefinition, is_in_memory: bool) -> BoxFuture<'_, Result<(), Exception>> {
        Box::pin(async move {
            let (queues, name) = (&self.broker().queues, queue.name.clone());
            let created = if is_in_memory {
                self.has_exclusive_queues.fetch_or(queue.exclusive_to.is_some(), Ordering::Relaxed);
                queues.create_in_memory(self.client(), queue).await
            } else {
                queues.create_on_topic(self.client(), queue, MAX_RECORD_BYTES).await
            };
            created.map_err(|err| exception(err, &format!("queue {name}")))
        })
    }

    fn change(&self, change: Change) -> BoxFuture<'_, Result<(), Exception>> {
        Box::pin(async move {
            let changed = self.broker().queues.change_definitions(self.client(), change).await;
            changed.map_err(|err| exception(err, "the queue"))
        })
    }

    fn log_change(&self, what: &dyn Fn() -> String) {
        self.client().log_change(what);
    }

    fn spread(&self) -> BoxFuture<'_, ()> {
        self.broker().queues.spread_to_present().boxed()
    }

    fn charge(&self, traffic: Traffic, bytes: usize) -> Duration {
        let stats = &self.anonymous.stats;
        let kind = match traffic {
            Traffic::Published => {
                stats.count_request(bytes);
                QuotaKind::Produced
            }
            Traffic::Delivered => {
                stats.count_response(bytes);
                QuotaKind::Fetched
            }
        };
        stats.mark_active(Instant::now(), None);
        Duration::from_millis(self.client().charge(kind, bytes as f64).unsigned_abs().into())
    }

    fn delete_exclusive_queues(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            // After a failure, the supervisor deletes them.
            if self.has_exclusive_queues.load(Ordering::Relaxed)
                && self.broker().queues.delete_exclusive_queues(self.connection_number()).await
            {
                self.has_exclusive_queues.store(false, Ordering::Relaxed);
            }
        })
    }

    fn closing(&self) -> BoxFuture<'_, Exception> {
        Box::pin(async move {
            let mut unavailable = self.broker().queues.push.unavailable.subscribe();
            tokio::select! {
                biased;
                reason = unavailable.wait_for(Option::is_some) => forced(reason.ok().and_then(|reason| *reason).unwrap_or(Unavailable::Stopping)),
                () = self.anonymous.disconnected.requested() => Code::ConnectionForced.because("Closed via management API"),
            }
        })
    }
}

fn forced(reason: Unavailable) -> Exception {
    Code::ConnectionForced.because(match reason {
        Unavailable::Isolated => "this broker can't reach a majority of its cluster; connect to another broker",
        Unavailable::Stopping => "broker forced connection closure with reason 'shutdown'",
    })
}

/// Returns the exception for a controller that is not available. Clients reconnect after it.
pub(super) fn not_changed(reason: SubmitError) -> Exception {
    Code::InternalError.because(format!("{reason}; see `tidelog cluster status`"))
}

/// Returns the exception for a failed change. `subject` is the queue that was to be created.
fn exception(error: DefinitionError, subject: &str) -> Exception {
    match error {
        DefinitionError::Invalid(error) => error.into(),
        DefinitionError::NoTopic(reason) => {
            Code::PreconditionFailed.because(format!("cannot create {subject}: {reason}"))
        }
        DefinitionError::TopicDenied(topic) => Code::AccessRefused
            .because(format!("access to {subject} refused: it needs an ACL for Read on the existing topic {topic}")),
        DefinitionError::Unavailable(error) => not_changed(error),
        DefinitionError::Unconfirmed(reason) => Code::InternalError.because(reason.to_string()),
    }
}
