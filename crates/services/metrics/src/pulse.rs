//! The few numbers that the console plots over the last hours.

use std::collections::BTreeMap;
use std::sync::Arc;

use access::Phase;
use controller::TopicImage;
use futures::future::join_all;
use maintenance::DiskUsage;
use model::{BrokerId, Times, TopicId};

use crate::leader_report::LeaderReport;
use crate::service::Metrics;

/// The end offset of each partition.
type Ends = BTreeMap<(TopicId, i32), i64>;

/// A sample of a broker's metrics, and of the consumer group lag in its cluster.
#[derive(Clone, Debug, Default)]
pub struct Pulse {
    /// The latencies of all Produce requests since the broker started.
    pub writes: Times,
    /// The disk's size and free space, or `None` if unknown.
    pub disk: Option<DiskUsage>,
    /// The size of the broker's local segments and of its journal.
    pub data_bytes: u64,
    /// The consumer groups with lag.
    pub behind: Vec<GroupBehind>,
    /// The sum of each topic's end offsets, or `None` if a partition is unavailable.
    pub topic_ends: BTreeMap<TopicId, Option<i64>>,
}

/// A consumer group with lag.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupBehind {
    /// The group's name.
    pub group: String,
    /// The total lag, in records.
    pub records: i64,
    /// The committed offset of each topic and partition that has lag.
    pub offsets: Vec<((String, i32), i64)>,
}

impl Metrics {
    /// Takes a sample. This sends a request to every other broker, so call it at most once a minute.
    pub async fn pulse(self: &Arc<Self>) -> Pulse {
        let others: Vec<BrokerId> =
            self.image().live_brokers().map(|broker| broker.id).filter(|id| *id != self.id()).collect();
        let (here, there) = tokio::join!(self.own_report(), join_all(others.into_iter().map(|id| self.report_of(id))));
        let service = self.clone();
        let put_together = move || {
            let produce = |(api, phase, _): &(&str, Phase, Times)| *api == "Produce" && *phase == Phase::Total;
            let reports: Vec<LeaderReport> = there.into_iter().flatten().chain([here]).collect();
            let partitions = reports.iter().flat_map(|report| &report.partitions);
            let ends: Ends = partitions
                .flat_map(|(topic, led)| led.iter().map(move |offsets| ((*topic, offsets.index), offsets.end)))
                .collect();
            Pulse {
                writes: service
                    .access
                    .request_times
                    .times()
                    .into_iter()
                    .find(produce)
                    .map(|it| it.2)
                    .unwrap_or_default(),
                disk: service.maintenance.disk_usage(),
                data_bytes: service.data_bytes(),
                behind: service.behind(&reports, &ends),
                topic_ends: service.topic_ends(&ends),
            }
        };
        self.env.blocking(put_together).await
    }

    /// Blocks.
    fn data_bytes(&self) -> u64 {
        let partitions = self.shards.load().values().flat_map(|here| here.shard.view().all()).collect::<Vec<_>>();
        let journal = self.env.disk.list(&node::journal_folder(&self.config())).unwrap_or_default();
        let of_journal = journal.into_iter().map(|file| file.len);
        partitions.iter().map(|partition| partition.log.local_bytes()).chain(of_journal).sum()
    }

    fn topic_ends(&self, ends: &Ends) -> BTreeMap<TopicId, Option<i64>> {
        let sum = |topic: &TopicImage| {
            (0..topic.partitions.len() as i32).map(|index| ends.get(&(topic.id, index))).sum::<Option<i64>>()
        };
        self.image().topics().map(|topic| (topic.id, sum(topic))).collect()
    }

    fn behind(&self, reports: &[LeaderReport], ends: &Ends) -> Vec<GroupBehind> {
        let image = self.image();
        let groups = reports.iter().flat_map(|report| &report.groups);
        let behind = groups.map(|group| {
            let mut behind = GroupBehind { group: group.group.clone(), records: 0, offsets: Vec::new() };
            for (name, offsets) in &group.topics {
                let Some(topic) = image.topic(name) else { continue };
                for (index, offset) in offsets {
                    if let Some(end) = ends.get(&(topic.id, *index)).filter(|end| *end > offset) {
                        behind.records += end - offset;
                        behind.offsets.push(((name.clone(), *index), *offset));
                    }
                }
            }
            behind
        });
        behind.filter(|group| group.records > 0).collect()
    }
}
