//! The broker, as one AMQP connection sees it: authentication, ACLs, quotas and the audit log.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use amqp::{Backend, ClientInfo, Code, ConsumerInfo, Exception, Permission, Traffic};
use amqp_routing::{Change, Definition, Destination, Name, QueueDefinition, Topology, Value};
use controller::{AMQP_VERSION, SubmitError};
use futures::FutureExt;
use futures::future::BoxFuture;
use model::BrokerId;
use push_queue::{ConsumerId, QueueId};
use security::{Operation, QuotaKind, ResourceType};
use tokio::time::Instant;

use crate::access::CLUSTER;
use crate::broker::Broker;
use crate::clients::client_peer::Peer;
use crate::messaging::{Unavailable, relay_id};
use crate::queues::source_of;
use crate::request::context::Context;

/// The length to which the name and the version of a client's library are truncated.
const MAX_PRODUCT_CHARACTERS: usize = 100;

/// An AMQP connection, or a request to the management API.
pub(super) struct Connection {
    /// The client before and after its authentication.
    anonymous: Context,
    authenticated: OnceLock<Context>,
    /// `None` for a request to the management API.
    number: Option<u64>,
    /// True if the connection may own exclusive queues.
    pub(super) has_exclusive_queues: AtomicBool,
    /// The last version of the cluster image in which [`Backend::may_use_any_topic`] was true.
    permitted_version: AtomicU64,
}

impl Connection {
    pub(super) fn new(broker: Arc<Broker>, peer: Peer) -> Self {
        broker.open_connections.add(&peer);
        let number = broker.messaging.add_connection();
        let mut connection = Self::for_request(Context { broker, peer: Arc::new(peer), version: 0, client_id: None });
        connection.number = Some(number);
        connection
    }

    pub(super) fn for_request(context: Context) -> Self {
        let (authenticated, number, has_exclusive_queues) = Default::default();
        let permitted_version = AtomicU64::new(u64::MAX);
        Connection { anonymous: context, authenticated, number, has_exclusive_queues, permitted_version }
    }

    pub(super) fn check_enabled(&self) -> Result<(), Exception> {
        let reason = "AMQP is not enabled for this cluster's data yet: run `tidelog cluster upgrade`";
        if self.broker().image().features().level(AMQP_VERSION) < 1 {
            Err(Code::NotAllowed.because(reason))
        } else {
            Ok(())
        }
    }

    pub(super) fn context(&self) -> &Context {
        self.authenticated.get().unwrap_or(&self.anonymous)
    }

    pub(super) fn broker(&self) -> &Arc<Broker> {
        &self.anonymous.broker
    }

    fn describe(&self, change: &Change) -> String {
        let (verb, binding) = match change {
            Change::Declare(Definition::Exchange(name, _)) => return format!("declared exchange {name}"),
            Change::Declare(Definition::Queue(queue)) => return format!("declared queue {}", queue.name),
            Change::DeleteExchange { name, .. } => return format!("deleted exchange {name}"),
            Change::DeleteQueues(ids) => return format!("deleted {} queues", ids.len()),
            Change::Declare(Definition::Binding(binding)) => ("bound", binding),
            Change::Unbind(binding) => ("unbound", binding),
        };
        let destination = match &binding.destination {
            Destination::Queue(id) => self.topology().queue_by_id(*id).map(|queue| queue.name.name.clone()),
            Destination::Exchange(name) => Some(name.name.clone()),
        };
        format!(
            "{verb} '{}' and exchange {} with key '{}'",
            destination.unwrap_or_default(),
            binding.source,
            binding.key
        )
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        let (broker, Some(number)) = (self.broker(), self.number) else { return };
        broker.amqp_connections.remove(number);
        broker.open_connections.remove(&self.anonymous.peer);
        broker.messaging.remove_connection(number, self.has_exclusive_queues.load(Ordering::Relaxed));
    }
}

impl Backend for Connection {
    fn queues(&self) -> &push_queue::Client {
        &self.broker().messaging.client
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
        self.broker().shares.now().wall_ms
    }

    fn random_number(&self) -> u64 {
        self.broker().env.random.number()
    }

    fn certificate_user(&self) -> Option<String> {
        self.anonymous.peer.principal.as_deref()?.strip_prefix("User:").map(str::to_owned)
    }

    fn authenticate<'a>(&'a self, user: &'a str, password: Option<&'a str>) -> BoxFuture<'a, bool> {
        Box::pin(async move {
            let config = self.broker().config();
            let mut peer = Peer::clone(&self.anonymous.peer);
            if !peer.listener.has_login {
                return true; // ACLs see the user of the certificate, or an anonymous one
            }
            let (Some(listener), Some(password)) = (config.listener(&peer.listener.name), password) else {
                return false;
            };
            let has = |mechanism: &str| listener.security.mechanisms.iter().any(|it| it.starts_with(mechanism));
            let configured = &listener.security.plain_users;
            let is_valid = match (has("PLAIN"), has("SCRAM")) {
                (true, has_scram) if !has_scram || configured.contains_key(user) => {
                    self.broker().check_password(configured, user, password).await
                }
                (_, true) => self.broker().check_password(&Default::default(), user, password).await,
                _ => false,
            };
            if is_valid {
                peer.set_principal(Some(format!("User:{user}").into()));
                self.authenticated.set(Context { peer: Arc::new(peer), ..self.anonymous.clone() }).ok();
            }
            is_valid
        })
    }

    fn open(&self, client: ClientInfo) -> BoxFuture<'_, Result<(), Exception>> {
        Box::pin(async move {
            let [name, version] = ["product", "version"].map(|key| {
                let text = client.properties.fields().get(key).and_then(Value::as_str).unwrap_or_default();
                text.chars().take(MAX_PRODUCT_CHARACTERS).collect::<String>()
            });
            let broker = self.broker();
            let peer = &self.anonymous.peer;
            peer.stats.software.set((format!("AMQP {name}"), version)).ok();
            if let Some(reason) = *broker.messaging.unavailable.borrow() {
                return Err(forced(reason));
            }
            broker.refresh_topology().await.map_err(not_changed)?;
            self.check_enabled()?;
            broker.amqp_connections.add(self.connection_number(), peer.clone(), client, self.now_ms());
            Ok(())
        })
    }

    fn note_consumer(&self, id: ConsumerId, consumer: Option<ConsumerInfo>) {
        self.broker().amqp_connections.set_consumer(self.connection_number(), id, consumer);
    }

    fn allows(&self, permission: Permission, resource: &Name) -> bool {
        if self.broker().authorizer.is_none() {
            return true;
        }
        let context = self.context();
        let image = self.broker().image();
        let operation = match permission {
            Permission::Create if context.may(&image, Operation::Create, ResourceType::Cluster, CLUSTER) => {
                return true;
            }
            Permission::Create => Operation::Create,
            Permission::Delete => Operation::Delete,
            // A client that may create a queue declares it again at each start.
            Permission::Describe => {
                let (topic, may) =
                    (resource.topic_name(), |kind, name: &str| context.may(&image, Operation::Create, kind, name));
                if may(ResourceType::Topic, topic.as_str()) || may(ResourceType::Cluster, CLUSTER) {
                    return true;
                }
                Operation::Describe
            }
            Permission::Read => Operation::Read,
            Permission::Write => Operation::Write,
        };
        context.has_right(&image, operation, ResourceType::Topic, resource.topic_name().as_str())
    }

    fn may_read_topic(&self, topic: &str) -> bool {
        self.context().has_right(&self.broker().image(), Operation::Read, ResourceType::Topic, topic)
    }

    fn may_use_any_topic(&self) -> bool {
        let image = self.broker().image();
        let caller = || self.context().peer.caller();
        let allows = |operation| self.broker().allows_any_topic(&caller().who(), &image, operation);
        let may = self.permitted_version.load(Ordering::Relaxed) == image.version()
            || allows(Operation::Read)
            || allows(Operation::Write);
        if may {
            self.permitted_version.store(image.version(), Ordering::Relaxed);
        }
        may
    }

    fn create_queue(&self, queue: QueueDefinition, is_in_memory: bool) -> BoxFuture<'_, Result<(), Exception>> {
        Box::pin(async move {
            let name = queue.name.clone();
            if is_in_memory {
                self.create_in_memory(queue).await?
            } else {
                self.create_on_topic(queue).await?
            }
            self.log_change(&|| format!("declared queue {name}"));
            Ok(())
        })
    }

    fn change(&self, change: Change) -> BoxFuture<'_, Result<(), Exception>> {
        Box::pin(async move {
            self.broker().change_topology(change.clone(), None).await.map_err(not_changed)??;
            self.log_change(&|| self.describe(&change));
            Ok(())
        })
    }

    fn log_change(&self, what: &dyn Fn() -> String) {
        self.context().log_change(what);
    }

    fn spread(&self) -> BoxFuture<'_, ()> {
        self.broker().spread_to_present().boxed()
    }

    fn charge(&self, traffic: Traffic, bytes: usize) -> Duration {
        let stats = &self.anonymous.peer.stats;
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
        Duration::from_millis(self.context().charge(kind, bytes as f64).unsigned_abs().into())
    }

    fn delete_exclusive_queues(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            if !self.has_exclusive_queues.load(Ordering::Relaxed) {
                return;
            }
            let topology = self.topology();
            let own = topology.queues().filter(|queue| queue.exclusive_to == Some(self.connection_number()));
            let change = Change::DeleteQueues(own.map(|queue| queue.id).collect());
            // After a failure, the supervisor deletes them.
            let has_failed = self.broker().change_topology(change, None).await.is_err();
            self.has_exclusive_queues.store(has_failed, Ordering::Relaxed);
        })
    }

    fn closing(&self) -> BoxFuture<'_, Exception> {
        Box::pin(async move {
            let mut unavailable = self.broker().messaging.unavailable.subscribe();
            tokio::select! {
                biased;
                reason = unavailable.wait_for(Option::is_some) => forced(reason.ok().and_then(|reason| *reason).unwrap_or(Unavailable::Stopping)),
                () = self.anonymous.peer.disconnected.requested() => Code::ConnectionForced.because("Closed via management API"),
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
