//! Runs the queues of the crate `push-queue`: their storage, their timers, and the transport between brokers.
//!
//! Each queue that this broker owns has one task. A durable queue is owned by the leader of its partition, and stores
//! its progress as the state of a share group (docs/architecture/decisions/0030-amqp-queues-push-from-their-leader.md).
//!
//! | module | job |
//! |---|---|
//! | `tasks`, `owner` | starts the task of a queue; that task |
//! | `log`, `progress` | a durable queue's messages; its progress in `__share_group_state` |
//! | `temporary`, `spill` | a temporary queue's messages; the files for those that don't fit into memory |
//! | `reads` | the running reads of a queue |
//! | `pool` | the limits that all queues or connections share |
//! | `drops` | counts and logs dropped messages |
//! | `dead_letters`, `routes` | forwards discarded messages to other queues; decides if a queue takes them |
//! | `transport` | ordered delivery of commands and events between brokers |
//! | `presence` | decides whether this broker may serve clients |
//! | `supervisor` | starts and ends the tasks of queues, and deletes abandoned queues |
//! | `relay`, `publisher` | pushes the records of a share group; stores the messages that are sent to it |
//! | `awaited` | the clients that wait for queues that don't exist yet |
//! | `share_view` | shows a queue to the tools for share groups |

pub(crate) mod awaited;
pub(crate) mod dead_letters;
pub(crate) mod drops;
pub(crate) mod log;
pub(crate) mod owner;
pub(crate) mod pool;
pub(crate) mod presence;
pub(crate) mod progress;
pub(crate) mod publisher;
pub(crate) mod reads;
pub(crate) mod relay;
pub(crate) mod routes;
pub(crate) mod share_view;
pub(crate) mod spill;
pub(crate) mod supervisor;
pub(crate) mod tasks;
pub(crate) mod temporary;
pub(crate) mod transport;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

use controller::{ClusterImage, TopicImage};
use model::{BrokerId, Mutex, RwLock, TopicId};
use node::Node;
use push_queue::{Command, Gateway, Meter, QueueId, Receipt, RunningLease, Streams, Transport};
use tokio::sync::{Notify, mpsc, oneshot, watch};
use tokio::time::timeout;

use crate::push::awaited::Awaited;
use crate::push::drops::DropLog;
use crate::push::pool::{Pool, Turn};
use crate::push::spill::Spill;

/// The maximum time that a stop waits for connections to release their messages, and then for queues to store their
/// progress.
const STOP_TIMEOUT: Duration = Duration::from_millis(200);

/// The push queues of a broker.
pub struct PushQueues {
    /// The side of all queues that serves this broker's clients.
    pub(crate) gateway: Gateway,
    /// A random number that identifies this process.
    pub(crate) process: u64,
    /// The numbers of the open connections, which may own exclusive queues.
    pub(crate) connections: watch::Sender<BTreeSet<u64>>,
    /// Each client of a single request has a receiver, so that a stop can wait for its response.
    pub(crate) requests: watch::Sender<()>,
    /// The lists that are being made permanent.
    pub(crate) kept_lists: Mutex<BTreeSet<QueueId>>,
    /// The reason why this broker serves no connections now.
    pub(crate) unavailable: watch::Sender<Option<Unavailable>>,
    /// The [interruptions](Node::interruptions) before the last refresh. With each one, this broker may have missed changes.
    refreshed_after: AtomicU64,
    pub(crate) owned: RwLock<BTreeMap<QueueId, Arc<Owned>>>,
    /// True if a task has ended, so that the supervisor may have to start another.
    needs_scan: AtomicBool,
    wake_supervisor: Notify,
    /// The messages of all temporary queues: in memory, and in the files of `spill`.
    temporary_memory: Arc<Pool>,
    temporary_disk: Arc<Pool>,
    spill: Spill,
    /// The messages on their way to queues.
    pub(crate) incoming: Arc<Pool>,
    /// The one client that may take more although `incoming` is exhausted.
    pub(crate) turn: Mutex<Option<Turn>>,
    /// The messages on their way to consumers, including the caches of queues.
    pub(crate) outgoing: Arc<Pool>,
    /// The dead letters that are not stored yet. They may wait for long, so they must not take the room of deliveries.
    dead_letters: Arc<Pool>,
    pub(crate) drops: DropLog,
    awaited: Awaited,
    streams: Streams,
    /// Held by the one task that asks the controller for those changes.
    refreshing: tokio::sync::Mutex<()>,
}

/// The reason why a broker serves no connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unavailable {
    /// The broker does not reach a majority, or the others may have given up on it.
    #[error("this broker can't reach a majority of its cluster, or was removed from it; connect to another broker")]
    Isolated,
    /// A standby has taken over, and hands out the same messages.
    #[error("another broker has taken over this one's backup, so this one serves no queues; connect to that broker")]
    Fenced,
    /// A standby may have taken over without this broker's knowledge. This ends only receives.
    #[error("this broker can't reach its bucket, so a standby may have taken over; see `tidelog cluster status`")]
    NoBucket,
    /// The broker stops.
    #[error("broker forced connection closure with reason 'shutdown'")]
    Stopping,
}

/// A queue that this broker owns.
pub(crate) struct Owned {
    mailbox: mpsc::UnboundedSender<Input>,
    /// The figures, once the queue is open.
    meter: Mutex<Option<Meter>>,
    /// The first unfinished offset in the stored progress.
    pub(crate) stored_start: AtomicI64,
}

impl PushQueues {
    pub(crate) fn new(transport: Box<dyn Transport>, node: &Node) -> Self {
        let process = node.env.random.number();
        PushQueues {
            gateway: Gateway::new(transport, process),
            process,
            connections: watch::Sender::default(),
            requests: watch::Sender::default(),
            kept_lists: Mutex::default(),
            unavailable: watch::Sender::new(None),
            refreshed_after: AtomicU64::new(0),
            owned: RwLock::default(),
            needs_scan: AtomicBool::new(false),
            wake_supervisor: Notify::new(),
            temporary_memory: Pool::new(node.memory.queue_bytes),
            temporary_disk: Pool::new(node.memory.queue_bytes.saturating_mul(temporary::SPILL_FACTOR)),
            spill: Spill::new(&node.env, node.config().data_dir().join("spill")),
            incoming: Pool::new(node.memory.queue_buffer_bytes),
            turn: Mutex::default(),
            outgoing: Pool::new(node.memory.queue_buffer_bytes),
            dead_letters: Pool::new(node.memory.queue_buffer_bytes),
            drops: DropLog::default(),
            awaited: Awaited::default(),
            streams: Streams::default(),
            refreshing: tokio::sync::Mutex::default(),
        }
    }

    /// Registers a connection, and returns its number.
    pub(crate) fn add_connection(&self) -> u64 {
        let number = self.gateway.unique_number();
        self.connections.send_if_modified(|connections| connections.insert(number));
        self.wake_supervisor.notify_one();
        number
    }

    /// Removes a connection. With `has_queues`, the supervisor looks for exclusive queues that it has left behind.
    pub(crate) fn remove_connection(&self, number: u64, has_queues: bool) {
        self.connections.send_if_modified(|connections| connections.remove(&number));
        self.needs_scan.fetch_or(has_queues, Ordering::Relaxed);
    }

    /// Returns the figures of the open queues: all, or only one.
    pub fn meters(&self, only: Option<QueueId>) -> Vec<(QueueId, Meter)> {
        let owned = self.owned.read();
        let chosen = owned.range(only.unwrap_or(QueueId(0))..=only.unwrap_or(QueueId(u64::MAX)));
        chosen.filter_map(|(id, owned)| Some((*id, (*owned.meter.lock())?))).collect()
    }

    /// Returns the size of the messages of all queues in memory.
    pub fn memory_bytes(&self) -> usize {
        self.temporary_memory.used()
    }

    /// Returns the size of the messages on their way to queues, and of those on their way to consumers.
    pub fn buffer_bytes(&self) -> [usize; 2] {
        [self.incoming.used(), self.outgoing.used()]
    }

    /// Returns the total of dropped messages for each reason.
    pub fn dropped(&self) -> Vec<(&'static str, u64)> {
        self.drops.totals()
    }

    pub(crate) fn object_counts(&self) -> [(&'static str, usize); 2] {
        [("owned queues", self.owned.read().len()), ("queue links", self.gateway.queues().len())]
    }

    /// Closes the connections, and stores the progress of all queues.
    pub async fn shut_down(&self) {
        self.unavailable.send_replace(Some(Unavailable::Stopping));
        let clients_left = async {
            self.connections.subscribe().wait_for(BTreeSet::is_empty).await.ok();
            self.requests.closed().await;
        };
        timeout(STOP_TIMEOUT, clients_left).await.ok();
        let owned: Vec<Arc<Owned>> = self.owned.read().values().cloned().collect();
        owned.iter().for_each(|owned| drop(owned.mailbox.send(Input::Stop)));
        let closed = async {
            for owned in owned {
                owned.mailbox.closed().await;
            }
        };
        timeout(STOP_TIMEOUT, closed).await.ok();
        self.drops.write(true);
    }
}

/// An input of a queue's task.
pub(super) enum Input {
    /// A command, with its gateway and session.
    Command(BrokerId, u64, Command),
    /// This broker is gone.
    Lose(BrokerId),
    /// The gateway may never get the reply with this lease.
    Unseen(Receipt),
    /// The queue may have been deleted, or have another leader.
    Check,
    /// Asks for up to this many leases.
    ListLeases(usize, oneshot::Sender<Vec<RunningLease>>),
    /// This broker stops.
    Stop,
}

/// The pause before a broker is asked again.
const RETRY_BACKOFF: Duration = Duration::from_millis(50);

/// The bit that distinguishes the id of a relay from the index of a controller's command.
const RELAY_BIT: u64 = 1 << 63;

/// Returns the id under which clients use the queue with this topic.
pub(crate) fn relay_id(topic: TopicId) -> QueueId {
    QueueId(topic.0.as_u64_pair().1 | RELAY_BIT)
}

/// Returns the queue that an id stands for, if it is that of a relay.
fn relayed(image: &ClusterImage, id: QueueId) -> Option<&Arc<TopicImage>> {
    (id.0 & RELAY_BIT != 0).then_some(())?;
    image.topics().find(|topic| relay_id(topic.id) == id && topic.queue_source().is_some())
}
