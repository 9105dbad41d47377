//! Counts the objects that a broker keeps in memory for topics, groups and clients. A count that only grows is a leak.

use std::collections::BTreeMap;

use crate::broker::Broker;

impl Broker {
    /// Returns the number of objects of each kind.
    pub fn object_counts(&self) -> BTreeMap<&'static str, usize> {
        let shards = self.shards.load();
        let partitions = shards.values().map(|here| here.shard.partitions_with_files().len()).sum();
        let counts = [
            ("partitions", partitions),
            ("topics with traffic", self.metrics.topics.count()),
            ("lanes", self.queues.lane_count()),
        ];
        counts
            .into_iter()
            .chain(self.groups.object_counts())
            .chain(self.shares.object_counts())
            .chain(self.messaging.object_counts())
            .collect()
    }
}
