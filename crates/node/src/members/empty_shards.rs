//! Keeps an empty shard until it has deleted its objects in the bucket. No other shard knows their names, and backups
//! may need them for `remote.history.ms`.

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

/// The maximum time for a leader to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(500);

impl Node {
    /// Leaves only those shards in [`Known::empty`] whose leader confirms that they have no objects, or that are lost.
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
        let is_lost = |time: &Duration| *time >= policy.leaderless;
        known.empty.retain(|shard, _| cleared.contains(shard) || known.leaderless.get(shard).is_some_and(is_lost));
    }

    /// Answers [`kinds::CLEARED_SHARDS`].
    pub(crate) fn cleared_shards(&self, question: &[u8]) -> Bytes {
        let shards = self.shards.load();
        let is_cleared = |group: &RaftGroupId| {
            let led = shards.get(group).filter(|here| here.leased_term(self.id()).is_some());
            led.is_some_and(|here| here.shard.view().all().is_empty() && here.shard.due_objects(|_| true).is_empty())
        };
        encode_groups(&decode_groups(question).filter(is_cleared).collect::<Vec<_>>())
    }
}
