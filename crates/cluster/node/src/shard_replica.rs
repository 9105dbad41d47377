//! A shard with a replica on this broker.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use model::{BrokerId, RaftGroupId};
use raft::Status;
use shard::Shard;
use tokio::sync::watch;

use crate::calls::links::CLOSE_BEHIND;

/// All shard replicas that are running on this broker.
pub type Shards = Arc<ArcSwap<BTreeMap<RaftGroupId, ShardReplica>>>;

/// A shard with a replica on this broker.
#[derive(Clone)]
pub struct ShardReplica {
    /// The shard.
    pub shard: Shard,
    /// The state of its Raft group here.
    pub status: watch::Receiver<Status>,
}

impl ShardReplica {
    pub(crate) fn new(shard: Shard) -> Self {
        let status = shard.status();
        ShardReplica { shard, status }
    }

    /// Returns true if no other broker can have been elected leader in the meantime.
    pub(crate) fn holds_lease(&self) -> bool {
        self.shard.group().holds_lease() || self.has_failed_alone()
    }

    /// Returns true if the journal has failed on a shard's only replica. No other broker can have taken over, so
    /// committed records can still be read.
    pub(crate) fn has_failed_alone(&self) -> bool {
        self.status.borrow().failed && self.is_alone()
    }

    fn is_alone(&self) -> bool {
        self.shard.group().members().all().len() <= 1
    }

    /// Returns the current term if this broker leads the shard and may serve requests for it. A broker whose journal
    /// has failed may still serve if it has the only replica.
    ///
    /// A new leader that has not yet applied all committed entries may lack data that clients have already seen, so it
    /// must not serve. This also applies to a sole replica after a restart on a full disk.
    pub fn leading_term(&self, me: BrokerId) -> Option<u64> {
        let (status, health) = (*self.status.borrow(), self.shard.health());
        let may_answer = if health.has_begun(status.term) {
            status.ready || self.has_failed_alone()
        } else {
            self.has_failed_alone() && !health.is_stalled()
        };
        (may_answer && status.leader == Some(me)).then_some(status.term)
    }

    /// Returns the leading term if this broker also holds the lease, so that its reads are up to date.
    pub fn leased_term(&self, me: BrokerId) -> Option<u64> {
        self.leading_term(me).filter(|_| self.holds_lease())
    }

    /// Returns true if this replica leads, or has had all committed entries within the last second.
    pub fn is_up_to_date(&self, me: BrokerId) -> bool {
        self.leased_term(me).or_else(|| self.following_term(me, CLOSE_BEHIND)).is_some()
    }

    /// Returns the current term if another broker leads the shard, and this replica had applied all committed entries
    /// to its partition logs at some point during the last `within`.
    pub(crate) fn following_term(&self, me: BrokerId, within: Duration) -> Option<u64> {
        let status = *self.status.borrow();
        let follows = status.ready && status.leader.is_some_and(|leader| leader != me);
        let keeps_up = || self.shard.group().kept_up_ago().is_some_and(|ago| ago <= within);
        (follows && !self.shard.health().is_stalled() && keeps_up()).then_some(status.term)
    }
}
