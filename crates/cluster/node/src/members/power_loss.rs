//! Handles replicas that may have lost acknowledged entries with the page cache, as in a power cut. This can happen with
//! `durability=relaxed`, where entries are acknowledged before they are synced. The code calls these replicas "in doubt", and
//! records that state in a marker file (the *mark*) in the group's directory.
//!
//! A replica in doubt may have forgotten entries, like a [restored](crate::members::restored) one, and recovers in the same
//! way. It rejoins as a new replica if the other members can continue without it. Otherwise it starts with the entries that it
//! has, once the newest log of all members is certain to win the election.
//!
//! Relaxed durability guarantees no more than this. Another member may have applied entries that all logs have lost. Such a
//! member stops as soon as the next leader's log conflicts with its own, and [keeps its files](crate::members::conflicts).

use std::path::Path;

use bytes::Bytes;
use config::{BrokerConfig, Durability};
use journal::Journal;
use model::RaftGroupId;
use serde::Serialize;
use shard::{distrust, distrusted};

use crate::directory::{boot, group_dir, stored_groups};
use crate::error::StartError;
use crate::host::env::Env;
use crate::members::untrusted::Reason;
use crate::node::Node;

/// The content of the marker file of a replica in doubt. It is stored on disk and compared at the next start, so it
/// must not change.
pub(crate) const IN_DOUBT: &str = "the machine was started anew while durability was relaxed";

/// The state of a replica, as earlier versions ask for it when theirs is in doubt. The variant names are sent to them, so they
/// must not change.
#[derive(Clone, Copy, Serialize)]
enum ReplicaTrust {
    /// The replica runs and votes.
    Trusted,
    /// The replica is in doubt and not started.
    InDoubt,
    /// The replica is corrupt or new, so it can't vouch for any entry.
    Nothing,
}

/// Marks the replicas that may have lost acknowledged entries. Call this before the process acknowledges anything.
pub(crate) fn note_lost_power(
    env: &Env,
    config: &BrokerConfig,
    dir: &Path,
    journal: &Journal,
    has_peers: bool,
) -> Result<(), StartError> {
    let disk = &*env.disk;
    let note = || {
        let cache_id = boot::cache_id(disk, config, &env.boot)?;
        if has_peers && boot::has_lost_power(disk, dir, &cache_id)? {
            let mut groups = stored_groups(disk, dir, journal)?;
            groups.remove(&RaftGroupId::CONTROLLER); // the controller's entries are synced in this mode too
            groups.retain(
                |group| !matches!(distrusted(disk, &group_dir(dir, *group)), Ok(Some(reason)) if reason != IN_DOUBT),
            );
            tracing::warn!(
                members = groups.len(),
                "the broker did not stop cleanly with durability=relaxed, and its machine or volume may have lost the last \
                 acknowledged records; its replicas recover from the other brokers"
            );
            groups.iter().try_for_each(|group| distrust(disk, &group_dir(dir, *group), IN_DOUBT))?;
        }
        match config.durability() {
            Durability::Relaxed if has_peers => boot::begin(disk, dir, &cache_id),
            Durability::Relaxed | Durability::Fsync => boot::end(disk, dir),
        }
    };
    note().map_err(|reason| StartError::DataDirectory { path: dir.to_owned(), reason })
}

impl Node {
    /// Returns the response to another broker's request for the standing of replicas here.
    pub(crate) fn standings(&self, groups: &[RaftGroupId]) -> Bytes {
        let rows = groups.iter().filter_map(|group| Some((group.0, self.standing(*group)?)));
        let rows: Vec<(u32, ReplicaTrust)> = rows.collect();
        rmp_serde::to_vec(&rows).expect("writing numbers to memory cannot fail").into()
    }

    /// Returns the standing of the local replica, or `None` if it is not marked as untrusted but has not started yet.
    fn standing(&self, group: RaftGroupId) -> Option<ReplicaTrust> {
        match self.untrusted.reason(group) {
            Some(Reason::InDoubt | Reason::Restored) => return Some(ReplicaTrust::InDoubt),
            Some(_) => return Some(ReplicaTrust::Nothing),
            None => {}
        }
        let voters = self.shards.load().get(&group)?.shard.group().members().all_voters();
        Some(if voters.contains(&self.voter()) { ReplicaTrust::Trusted } else { ReplicaTrust::Nothing })
    }
}
