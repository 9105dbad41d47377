//! The interface to all queues, for any protocol.
//!
//! A [`QueueClient`] acts for one client. It checks that client's ACLs and this broker's lease whenever a name is looked
//! up, and whenever a message is opened or settled. It charges each message to the client's quota. A change is rejected on
//! a fenced broker, is written to the audit log, and returns when the backup allows its confirmation. Dropping the client
//! releases its messages.
//!
//! A name may stand for a push queue, or for the queue of a share group. A [`QueueSpec`](queue_spec::QueueSpec) defines
//! both. Only push queues can be bound to exchanges.
//!
//! | module | job |
//! |---|---|
//! | `queues` | finds, declares, alters, describes, purges and deletes queues |
//! | `exchanges` | declares and deletes exchanges and bindings |
//! | `policies` | sets and deletes policies and virtual hosts |
//! | `send` | routes and sends messages |
//! | `receive` | consumers, their messages, and verdicts |
//! | `leases` | receives and settles messages without a connection |
//! | `lists`, `waiting` | uses a queue as a list; waits for the first message of several lists |
//! | `permissions`, `changes` | the ACLs of each operation; applies a change of the definitions |
//! | `quotas` | the client's usage, and its throttle times |
//! | `buffers` | the memory that the client's connection may use |
//! | `error` | the reasons why an operation fails |

pub(crate) mod buffers;
mod changes;
pub(crate) mod error;
pub(crate) mod exchanges;
pub(crate) mod leases;
pub(crate) mod lists;
mod permissions;
mod policies;
pub(crate) mod queues;
pub(crate) mod quotas;
pub(crate) mod receive;
pub(crate) mod send;
mod waiting;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};

use access::{Client, Peer};
use amqp_routing::{Change, Topology};
use buffers::Buffers;
use controller::AMQP_VERSION;
use error::ClientError;
use node::LeaseEpoch;
use push_queue::{Inbox, Notice, Pending, QueueId, Request};
use quotas::Throttles;
use tokio::sync::{mpsc, watch};

use crate::push::Unavailable;
use crate::push::pool::Usage;
use crate::service::Queues;

/// The results of a connection's sends, and the messages for its consumers.
pub type Notices = mpsc::UnboundedReceiver<Notice>;

/// A client's access to all queues.
pub struct QueueClient {
    service: Arc<Queues>,
    peer: Peer,
    /// The name that the client has given itself, to which quotas may apply.
    client_id: Option<String>,
    inbox: Inbox,
    /// These two are `None` for the client of a single request.
    connection: Option<Connection>,
    lease: Option<LeaseEpoch>,
    /// The share of such a client in [`PushQueues::requests`](crate::push::PushQueues::requests).
    _request: Option<watch::Receiver<()>>,
    /// The last version of the cluster image in which the client had an ACL for some topic.
    permitted_version: AtomicU64,
    /// True if Alter on the cluster replaces the ACLs for queues and exchanges.
    acts_as_administrator: bool,
    /// True once the client has accepted or rejected a message.
    has_finished_messages: AtomicBool,
    throttles: Throttles,
    /// The size of its buffers.
    input: Usage,
    output: Usage,
    /// The size of its input when it last had permission to read.
    permitted_input_bytes: AtomicUsize,
}

/// The state of a client that stays connected.
struct Connection {
    /// The number that identifies it as the owner of exclusive queues.
    number: u64,
    has_exclusive_queues: AtomicBool,
}

impl Queues {
    /// Returns the client of a connection. Close the connection when [`QueueClient::revoked`] returns.
    pub async fn connect(
        self: &Arc<Self>,
        peer: Peer,
        client_id: Option<String>,
    ) -> Result<(QueueClient, Notices), ClientError> {
        let number = self.push.add_connection(); // from now on, the lease is renewed
        let connection = Connection { number, has_exclusive_queues: AtomicBool::new(false) };
        let (mut client, notices) = QueueClient::new(self.clone(), peer, client_id, Some(connection));
        if let Some(reason) = *self.push.unavailable.borrow() {
            return Err(reason.into());
        }
        self.check_fence()?;
        client.lease = Some(self.refresh_topology().await?);
        client.check_enabled()?;
        Ok((client, notices))
    }

    /// Returns the client of one short request. The definitions are current when it returns.
    pub async fn client_for_request(
        self: &Arc<Self>,
        peer: Peer,
        client_id: Option<String>,
    ) -> Result<(QueueClient, Notices), ClientError> {
        self.refresh_topology().await?;
        if peer.has_revoked_key(&self.image()) {
            return Err(ClientError::KeyRevoked); // its signature was checked before the refresh
        }
        Ok(QueueClient::new(self.clone(), peer, client_id, None))
    }
}

impl QueueClient {
    fn new(
        service: Arc<Queues>,
        peer: Peer,
        client_id: Option<String>,
        connection: Option<Connection>,
    ) -> (Self, Notices) {
        let (inbox, notices) = Inbox::open(Some(peer.connection));
        let client = QueueClient {
            input: service.push.incoming.join(),
            output: service.push.outgoing.join(),
            _request: connection.is_none().then(|| service.push.requests.subscribe()),
            service,
            peer,
            client_id,
            inbox,
            connection,
            lease: None,
            permitted_version: AtomicU64::new(u64::MAX),
            acts_as_administrator: false,
            has_finished_messages: AtomicBool::new(false),
            throttles: Throttles::default(),
            permitted_input_bytes: AtomicUsize::new(0),
        };
        (client, notices)
    }

    /// Returns the subject of ACLs, quotas and the audit log.
    pub fn client(&self) -> Client<'_> {
        Client { access: &self.service.access, peer: &self.peer, id: self.client_id.as_deref() }
    }

    /// Returns the number that identifies the connection as the owner of exclusive queues.
    pub fn connection_number(&self) -> Option<u64> {
        self.connection.as_ref().map(|connection| connection.number)
    }

    /// Returns the timestamp for a new message.
    pub fn now_ms(&self) -> i64 {
        self.service.env.stable_clock.now_ms()
    }

    /// Returns all exchanges, queues and bindings. Show the client only those that it [may see](Self::may_see).
    pub fn topology(&self) -> Arc<Topology> {
        self.service.image().topology().clone()
    }

    /// Returns when this broker may no longer serve the connection.
    pub async fn revoked(&self) -> ClientError {
        let mut unavailable = self.service.push.unavailable.subscribe();
        tokio::select! {
            biased;
            reason = unavailable.wait_for(|reason| reason.is_some() || self.check_lease().is_err()) => {
                reason.map_or(Unavailable::Stopping, |reason| reason.unwrap_or(Unavailable::Isolated)).into()
            }
            () = self.service.access.password_expired(&self.peer) => ClientError::LoginExpired,
            () = self.service.access.user_deleted(&self.peer) => ClientError::UserDeleted,
        }
    }

    /// Returns true if this broker stops.
    pub fn is_stopping(&self) -> bool {
        *self.service.push.unavailable.borrow() == Some(Unavailable::Stopping)
    }

    /// Deletes the exclusive queues of a connection that ends. Without this call, or if it fails, they are deleted soon
    /// after the client is dropped.
    pub async fn delete_exclusive_queues(&self) {
        let Some(connection) = self.connection.as_ref().filter(|it| it.has_exclusive_queues.load(Ordering::Relaxed))
        else {
            return;
        };
        let topology = self.topology();
        let own = topology.queues().filter(|queue| queue.exclusive_to == Some(connection.number));
        let deleted = self.service.apply_change(Change::DeleteQueues(own.map(|queue| queue.id).collect()), None).await;
        connection.has_exclusive_queues.store(deleted.is_err(), Ordering::Relaxed);
    }

    /// Returns an error if the other brokers may have given up on this one since the connection was opened. They may then
    /// have released its messages.
    fn check_lease(&self) -> Result<(), ClientError> {
        Ok(self.lease.map_or(Ok(()), |lease| self.service.check_lease(lease))?)
    }

    /// Returns an error if the cluster's feature level allows no push queues yet.
    pub fn check_enabled(&self) -> Result<(), ClientError> {
        if self.service.image().features().level(AMQP_VERSION) < 1 { Err(ClientError::NotEnabled) } else { Ok(()) }
    }

    /// Returns an error if some brokers may be too old to alter a push queue, or to delete or send to that of a share group.
    fn check_upgraded(&self) -> Result<(), ClientError> {
        if self.service.has_queue_level(1) { Ok(()) } else { Err(ClientError::NotUpgraded) }
    }

    fn request(&self, queue: QueueId, request: Request) -> Pending {
        self.service.push.gateway.request(queue, request, &self.inbox)
    }
}

impl Drop for QueueClient {
    fn drop(&mut self) {
        self.service.push.gateway.leave(&self.inbox);
        self.report_buffers(Buffers::default()); // ends its turn
        if let Some(Connection { number, has_exclusive_queues, .. }) = &self.connection {
            self.service.push.remove_connection(*number, has_exclusive_queues.load(Ordering::Relaxed));
        }
    }
}
