//! The share groups of the whole cluster, and their records by state. Queues are share groups, too.
//!
//! Each broker knows only a part. A group's coordinator knows which partitions the group has started to consume, and
//! each partition's leader knows the states of its records. This file merges the parts.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use amqp_routing::GENERATED_PREFIX;
use config::{AMQP_GROUP_PREFIX, redrive_group};
use controller::{ClusterImage, QUEUE_VERSION};
use futures::future::join_all;
use groups::GroupProgress;
use model::{PartitionId, TopicName};
use node::is_queue;
use push_queue::Meter;
use queues::Described;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use crate::offsets::{Offsets, TopicOffsets};
use crate::service::Metrics;

/// The maximum wait for all leaders that must look up groups. After it, all groups that needed a look-up are missing
/// from this result.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);

/// The figures about share groups that one broker knows. Sent to other brokers as an array without names, so the fields
/// and their order can't change.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct ShareReport {
    /// The partitions that each group has started to consume, for the groups that the broker coordinates.
    partitions: Vec<(String, Vec<PartitionId>)>,
    /// The records of each group in the partitions that the broker leads.
    described: Vec<(String, Described)>,
    /// The figures of the broker's temporary queues. Earlier versions can't read them, so they need `queue.version` 1.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) temporary: Vec<ShareGroup>,
}

/// A share group, with its records in all partitions. It is part of a report, so its fields and their order can't change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShareGroup {
    /// The group's name.
    pub name: String,
    /// The number of records that wait for a member.
    pub ready: i64,
    /// The number of records that members have acquired.
    pub acquired: i64,
    /// The number of records that are not due yet: delayed records, and failed records that wait for their next
    /// attempt.
    pub delayed: i64,
    /// The number of records that are no longer delivered, and have not been written to the dead-letter topic yet.
    pub failed: i64,
    /// The number of dead letters that `tidelog queue redrive` has not written back, including those of other groups in
    /// the same topic. `None` if the group has no dead-letter topic, or its offsets are not known.
    pub dead: Option<i64>,
    /// The timestamp of the oldest batch with a record that is due, in milliseconds since 1970, or `None` without a lag.
    pub oldest_ms: Option<i64>,
}

/// The partitions that a group has started to consume, each with its record counts, or `None` if these are not known
/// yet.
type PartitionReports = BTreeMap<PartitionId, Option<Described>>;

impl Metrics {
    /// Returns the figures that this broker knows, or `None` if there are none.
    pub(crate) fn share_report(&self) -> Option<ShareReport> {
        let mut partitions = self.queues.coordinated_share_partitions();
        let image = self.image();
        for queue in image.topics().filter(|topic| is_queue(topic)).map(|topic| topic.name.as_str()) {
            // No worker may have asked for the records of a new topic yet.
            if self.coordinator_in(TopicName::SHARE_GROUP_STATE, queue) == Some(self.id()) {
                let known = partitions.entry(queue.to_owned()).or_default();
                known.extend(self.queues.partitions_of_queue(queue));
                known.sort_unstable();
                known.dedup();
            }
        }
        let (described, temporary) = (self.queues.described_shares(), self.temporary_queues(&image));
        let is_empty = partitions.is_empty() && described.is_empty() && temporary.is_empty();
        (!is_empty).then(|| ShareReport { partitions: partitions.into_iter().collect(), described, temporary })
    }

    /// Returns the figures of this broker's temporary queues, under the names that they would have with a topic. Omits
    /// those that the server has named, because their names are secrets.
    fn temporary_queues(&self, image: &ClusterImage) -> Vec<ShareGroup> {
        if image.features().level(QUEUE_VERSION) < 1 {
            return Vec::new();
        }
        let group = |(id, Meter { stats, .. })| {
            let queue = image.topology().queue_by_id(id)?;
            (queue.partition().is_none() && !queue.name.name.starts_with(GENERATED_PREFIX)).then_some(())?;
            let [ready, acquired, failed] = [stats.ready, stats.held, stats.dead].map(u64::cast_signed);
            let name = format!("{AMQP_GROUP_PREFIX}{}", queue.name.topic_name());
            Some(ShareGroup { name, ready, acquired, failed, ..ShareGroup::default() })
        };
        self.queues.push.meters(None).into_iter().filter_map(group).collect()
    }

    /// Merges the figures of all brokers. Leaders that have not heard of a group yet are asked to look it up now.
    pub(crate) async fn merge_share_reports(
        self: &Arc<Self>,
        all: Vec<ShareReport>,
    ) -> BTreeMap<String, PartitionReports> {
        let mut groups: BTreeMap<String, PartitionReports> = BTreeMap::new();
        let (begun, described): (Vec<_>, Vec<_>) = all.into_iter().map(|one| (one.partitions, one.described)).unzip();
        for (group, partitions) in begun.into_iter().flatten() {
            groups.entry(group).or_default().extend(partitions.into_iter().map(|id| (id, None)));
        }
        for (group, report) in described.into_iter().flatten() {
            let partition = groups.get_mut(&group).and_then(|partitions| partitions.get_mut(&report.partition));
            if let Some(partition) = partition {
                *partition = Some(report);
            }
        }
        let image = self.image();
        // Skip the partitions of deleted topics.
        let is_missing = |(id, report): &(&PartitionId, &Option<Described>)| {
            report.is_none() && image.topic_by_id(id.topic).is_some()
        };
        let missing = groups.iter().map(|(group, partitions)| {
            (group.clone(), partitions.iter().filter(is_missing).map(|(id, _)| *id).collect::<Vec<_>>())
        });
        let asked = missing.filter(|(_, partitions)| !partitions.is_empty()).map(|(group, partitions)| async move {
            let answer = self.queues.describe_shares(&group, partitions.into_iter()).await;
            (group, answer)
        });
        let asked = asked.collect::<Vec<_>>();
        for (group, answer) in timeout(LOOKUP_TIMEOUT, join_all(asked)).await.unwrap_or_default() {
            if let Some(partitions) = groups.get_mut(&group) {
                partitions.extend(answer.into_iter().map(|(id, report)| (id, Some(report))));
            }
        }
        groups
    }

    /// Adds up a group's records. Returns `None` if some are not known.
    pub(crate) fn share_group(
        &self,
        name: String,
        partitions: &PartitionReports,
        offsets: &TopicOffsets,
        groups: &BTreeMap<String, GroupProgress>,
    ) -> Option<ShareGroup> {
        let image = self.image();
        let mut group = ShareGroup::default();
        for (_, described) in partitions.iter().filter(|(id, _)| image.topic_by_id(id.topic).is_some()) {
            let counts = described.as_ref()?.counts();
            group.ready += counts.ready;
            group.acquired += counts.acquired;
            group.delayed += counts.delayed;
            group.failed += counts.failed;
            let oldest_ms = Some(counts.oldest_ms).filter(|oldest_ms| *oldest_ms >= 0);
            group.oldest_ms = [group.oldest_ms, oldest_ms].into_iter().flatten().min();
        }
        let dead_letters =
            self.queues.shares.settings_of(self, &name).dead_letters.as_ref().map(|letters| letters.topic.clone());
        let ends = dead_letters.as_ref().and_then(|topic| offsets.get(&image.topic(topic)?.id));
        let redriven = groups.get(&redrive_group(&name)).into_iter().flat_map(|group| &group.topics);
        let redriven =
            redriven.filter(|(topic, _)| Some(topic) == dead_letters.as_ref()).flat_map(|(_, offsets)| offsets);
        let redriven: BTreeMap<i32, i64> = redriven.copied().collect();
        let left = |(index, offsets): (&i32, &Offsets)| {
            (offsets.end - redriven.get(index).copied().unwrap_or(0).max(offsets.start)).max(0)
        };
        group.dead = ends.map(|ends| ends.iter().map(left).sum());
        Some(ShareGroup { name, ..group })
    }
}
