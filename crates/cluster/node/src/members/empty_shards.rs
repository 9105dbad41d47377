//! Delays the removal of an empty shard until the shard has deleted its objects from the bucket. No other shard knows
//! the names of those objects, and backups may need them for `remote.history.ms`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use controller::plan::{Known, Policy};
use futures::future::join_all;
use model::{BrokerId, RaftGroupId};
use tokio::time::timeout;

use crate::calls::kinds;
use crate::leadership::report::{decode_groups, encode_groups};
use crate::node::Node;

/// The timeout for a leader's response.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(500);

impl Node {
    /// Narrows [`Known::empty`], the candidates for removal, to the shards whose leader confirms that they have no
    /// objects, and those that have been leaderless for `policy.leaderless`. So a shard that still has objects is not
    /// removed.
    pub(super) async fn keep_shards_with_objects(&self, known: &mut Known, policy: &Policy) {
        let mut by_leader: BTreeMap<BrokerId, Vec<RaftGroupId>> = BTreeMap::new();
        for (shard, seen) in known.groups.iter().filter(|(shard, _)| known.empty.contains_key(shard)) {
            by_leader.entry(seen.leader).or_default().push(*shard);
        }
        let asked = by_leader.iter().map(|(leader, shards)| {
            timeout(ANSWER_TIMEOUT, self.links.ask(*leader, kinds::CLEARED_SHARDS, encode_groups(shards)))
        });
        let answers: Vec<Bytes> = join_all(asked).await.into_iter().flatten().flatten().collect();
        let cleared: BTreeSet<RaftGroupId> = answers.iter().flat_map(|answer| decode_groups(answer)).collect();
        let leaderless = known.leaderless_shards(policy);
        known.empty.retain(|shard, _| cleared.contains(shard) || leaderless.contains(shard));
    }

    /// Handles [`kinds::CLEARED_SHARDS`]: returns the requested shards that this broker leads, and that have neither
    /// partitions nor objects awaiting deletion.
    pub(crate) fn cleared_shards(&self, question: &[u8]) -> Bytes {
        let shards = self.shards.load();
        let is_cleared = |group: &RaftGroupId| {
            let led = shards.get(group).filter(|here| here.leased_term(self.id()).is_some());
            led.is_some_and(|here| here.shard.view().all().is_empty() && here.shard.due_objects(|_| true).is_empty())
        };
        encode_groups(&decode_groups(question).filter(is_cleared).collect::<Vec<_>>())
    }
}
