//! Finds the coordinator of a group, transactional id or share group.
//!
//! As in Kafka, a name is hashed to a partition of an internal topic (such as `__consumer_offsets`), and that
//! partition's leader is the coordinator.

use std::sync::Arc;

use coordinator::partition_for;
use model::{BrokerId, ErrorCode, PartitionId};
use shard::Partition;

use crate::leadership::led_partition::LedPartition;
use crate::node::Node;

impl Node {
    /// Returns the partition of an internal topic that `name`, a group id or transactional id, is hashed to. This
    /// mapping must never change, because that partition stores the state of `name`. Returns `None` if the topic does
    /// not exist yet.
    pub fn state_partition(&self, topic: &str, name: &str) -> Option<PartitionId> {
        let image = self.image();
        let topic = image.topic(topic)?;
        let partitions = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
        Some(PartitionId { topic: topic.id, index: partition_for(name, partitions) })
    }

    /// Returns the coordinator of `name`, or `None` if no leader is known. `topic` is the internal topic.
    pub fn coordinator_in(&self, topic: &str, name: &str) -> Option<BrokerId> {
        self.leader_at(self.state_partition(topic, name)?).ok()
    }

    /// Returns the partition with the state of `name`, if this broker is the coordinator.
    pub fn lead_in(&self, topic: &str, name: &str) -> Result<LedPartition, ErrorCode> {
        let partition = self.state_partition(topic, name).ok_or(ErrorCode::CoordinatorNotAvailable)?;
        self.led_at(partition).map_err(|_| ErrorCode::NotCoordinator)
    }

    /// Returns the partitions of an internal topic that this broker leads.
    pub fn led_of(&self, topic: &str) -> Vec<Arc<Partition>> {
        let image = self.image();
        let Some(topic) = image.topic(topic) else { return Vec::new() };
        let led = topic.numbered().filter_map(|(index, _)| self.led(&image, topic, index).ok());
        led.map(|led| led.partition).collect()
    }
}
