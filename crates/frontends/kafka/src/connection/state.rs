//! The client of a connection, as all handlers know it.

use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use access::Peer;
use groups::Memberships;
use queue_session::QueueSession;

use crate::connection::redirects::Redirects;
use crate::front_end::Kafka;
use crate::produce::first_batches::FirstBatches;
use crate::produce::rejected_batches::RejectedBatches;

/// A [`Peer`] that speaks Kafka's protocol. A login changes a copy, which shares all other fields.
#[derive(Clone)]
pub(crate) struct KafkaPeer {
    pub(crate) kafka: Arc<Kafka>,
    pub(crate) peer: Peer,
    /// True once the client has committed offsets on this connection.
    pub(crate) has_committed: Arc<AtomicBool>,
    /// True if the last EndTxn on this connection was Java's commit of a transaction that has not begun.
    pub(crate) has_committed_early: Arc<AtomicBool>,
    /// The members of classic groups that have sent requests on this connection.
    pub(crate) memberships: Arc<Memberships>,
    /// The idempotent batches that were rejected on this connection. Later batches of the same producer are rejected
    /// too.
    pub(crate) rejected_batches: Arc<RejectedBatches>,
    /// The producers whose first batch has no result yet.
    pub(crate) first_batches: Arc<FirstBatches>,
    /// Tracks the requests on this connection that should have gone to another broker.
    pub(crate) redirects: Arc<Redirects>,
    /// The state of `tidelog queue receive` and `work`.
    pub(crate) queue_session: Arc<QueueSession>,
}

impl KafkaPeer {
    pub(crate) fn new(kafka: Arc<Kafka>, peer: Peer) -> Self {
        KafkaPeer {
            memberships: Arc::new(Memberships::of(peer.connection)),
            has_committed: Arc::default(),
            has_committed_early: Arc::default(),
            rejected_batches: Arc::default(),
            first_batches: Arc::default(),
            redirects: Arc::default(),
            queue_session: Arc::default(),
            kafka,
            peer,
        }
    }
}

impl Deref for KafkaPeer {
    type Target = Peer;

    fn deref(&self) -> &Peer {
        &self.peer
    }
}
