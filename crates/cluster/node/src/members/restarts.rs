//! Restarts a shard's replica whose Raft group has failed on this broker: it could not read an entry from the journal,
//! or could not install the leader's state. Without a restart it would stay down for as long as the process runs.
//!
//! The replica starts from its last checkpoint, as after a restart of the broker. If the journal stays unreadable, the
//! replica counts as corrupt and [rejoins](crate::members::rejoin) as a new one.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use journal::EntryId;
use model::RaftGroupId;
use tokio::time::Instant;

use crate::members::untrusted::Reason;
use crate::node::Node;

/// The interval at which a broker without a cluster looks for failed replicas.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// The pause between two restarts of a replica. Each one reads the journal again.
const RESTART_BACKOFF: Duration = Duration::from_secs(2);

/// How long a replica's entries must stay unreadable before the replica is treated as corrupt. Most transient disk
/// errors clear up sooner.
const CORRUPT_AFTER: Duration = Duration::from_secs(30);

/// Bytes of the journal that are read at a time.
const READ_BYTES: usize = 1 << 20;

/// The last failure of each replica that has failed since the broker's start.
#[derive(Default)]
pub(crate) struct Restarts(BTreeMap<RaftGroupId, Failure>);

/// The last failure of a replica.
struct Failure {
    next_try: Instant,
    unreadable_since: Option<Instant>,
}

/// Restarts failed replicas, and starts new ones, until the broker stops. Only a standalone broker runs this task; in a
/// cluster, the loop in `follow` does both.
pub(crate) async fn run(node: Arc<Node>) {
    let (mut restarts, mut must_host, mut last_error) = (Restarts::default(), false, String::new());
    while node.tick(CHECK_INTERVAL).await {
        must_host |= restarts.stop_failed(&node).await || node.has_new_shard();
        if must_host {
            must_host = !node.try_to_host_shards(&node.image(), &mut last_error).await;
        }
    }
}

impl Restarts {
    /// Stops the failed replicas that are ready to be restarted or replaced. Returns true if any was stopped.
    pub(crate) async fn stop_failed(&mut self, node: &Arc<Node>) -> bool {
        let shards = node.shards.load_full();
        // After a failure of the whole journal only a restart of the broker helps.
        let failed = shards.iter().filter(|(_, here)| here.status.borrow().failed && !node.journal.failed());
        let mut has_stopped = false;
        for (group, _) in failed {
            let now = Instant::now();
            let first = || Failure { next_try: now, unreadable_since: None };
            let failure = self.0.entry(*group).or_insert_with(first);
            if now < failure.next_try {
                continue;
            }
            failure.next_try = now + RESTART_BACKOFF;
            if node.can_replay(*group).await {
                tracing::warn!(raft_group = %group, "a replica has failed, and restarts from its last checkpoint");
                failure.unreadable_since = None;
            } else if now - *failure.unreadable_since.get_or_insert(now) > CORRUPT_AFTER && node.links.peers().is_some()
            {
                tracing::error!(
                    raft_group = %group,
                    "a replica has failed, and its part of the journal stays unreadable"
                );
                node.untrusted.add(*group, Reason::Corrupt);
            } else {
                continue;
            }
            node.stop_shard(*group).await;
            has_stopped = true;
        }
        has_stopped
    }
}

impl Node {
    /// Returns true if a shard was created since the start, to take new partitions in place of a corrupt one.
    fn has_new_shard(&self) -> bool {
        let running = self.shards.load();
        let corrupt = self.links.corrupt_shards.lock();
        let is_known = |id| running.contains_key(&id) || corrupt.contains(&id);
        self.image().shards().any(|shard| self.is_member(shard) && !is_known(shard.id))
    }

    /// Returns true if all entries of a group can be read from the journal. This is checked before a restart, because a
    /// failed replica still serves the data that it has, while a replica that can't start serves nothing.
    async fn can_replay(&self, group: RaftGroupId) -> bool {
        let log = self.journal.group(group);
        let state = log.state();
        let (mut next, end) = (EntryId::index_after(state.purged), EntryId::index_after(state.last));
        let read_all = move || {
            while next < end {
                match log.read(next..end, READ_BYTES) {
                    Ok(entries) => next += entries.len() as u64,
                    Err(err) => {
                        tracing::warn!(
                            raft_group = %group,
                            index = next,
                            %err,
                            "an entry can't be read from the journal"
                        );
                        return false;
                    }
                }
            }
            true
        };
        self.env.blocking(read_all).await
    }
}
