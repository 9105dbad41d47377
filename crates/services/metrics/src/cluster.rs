//! The topics and groups of the whole cluster.
//!
//! Only the broker that leads the controller reports them. So a sum over all brokers counts each topic and group once,
//! and that broker's metrics alone are complete.

use std::collections::BTreeMap;
use std::sync::Arc;

use controller::{BrokerImage, ClusterImage, TopicImage};
use futures::future::join_all;
use groups::GroupProgress;
use model::BrokerId;

use crate::leader_report::LeaderReport;
use crate::leaders::{LeaderCache, PartitionLeader};
use crate::offsets::{Offsets, TopicOffsets};
use crate::service::Metrics;
use crate::shares::ShareGroup;

/// The whole cluster, as clients see it.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Cluster {
    /// The brokers that clients can use.
    pub brokers: Vec<ClusterBroker>,
    /// All topics, sorted by name.
    pub topics: Vec<ClusterTopic>,
    /// All consumer groups, sorted by name.
    pub groups: Vec<Group>,
    /// The share groups, sorted by name. Omits a group if its record counts are unknown for some partition.
    pub shares: Vec<ShareGroup>,
}

/// A broker of the cluster.
#[derive(Clone, Debug, PartialEq)]
pub struct ClusterBroker {
    /// The broker's `node.id`.
    pub id: i32,
    /// The address for clients, as `host:port`.
    pub address: String,
}

/// A topic.
#[derive(Clone, Debug, PartialEq)]
pub struct ClusterTopic {
    /// The topic's name.
    pub name: String,
    /// The partitions, by index.
    pub partitions: Vec<ClusterPartition>,
}

/// A partition, as its leader reports it.
#[derive(Clone, Debug, PartialEq)]
pub struct ClusterPartition {
    /// The partition's index.
    pub index: i32,
    /// The `node.id` of the leader, or `None` if the partition has no leader.
    pub leader: Option<i32>,
    /// The number of replicas.
    pub replicas: usize,
    /// The number of replicas in sync.
    pub in_sync: usize,
    /// True if the first replica leads.
    pub is_preferred: bool,
    /// The log start offset, the log end offset, and the offset to which retention will soon advance the log start.
    /// `None` if the leader did not respond.
    pub offsets: Option<(i64, i64, i64)>,
}

/// A consumer group.
#[derive(Clone, Debug, PartialEq)]
pub struct Group {
    /// The group's name.
    pub name: String,
    /// The number of members.
    pub members: u32,
    /// The time of the last commit, in milliseconds since 1970, or 0 if the group has no offsets.
    pub committed_ms: i64,
    /// The topics with committed offsets.
    pub topics: Vec<GroupTopic>,
}

/// The committed offsets of a group for one topic.
#[derive(Clone, Debug, PartialEq)]
pub struct GroupTopic {
    /// The topic's name.
    pub name: String,
    /// The partitions with committed offsets.
    pub partitions: Vec<GroupPartition>,
}

/// The committed offset of a group for one partition.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct GroupPartition {
    /// The partition's index.
    pub index: i32,
    /// The next offset that the group will read.
    pub offset: i64,
    /// The number of offsets from `offset` to the end of the log, or `None` if the leader did not respond.
    pub lag: Option<i64>,
}

impl Metrics {
    /// Returns the whole cluster, or `None` if another broker reports it. Asks the other brokers for what they lead,
    /// and omits those that do not answer.
    pub(crate) async fn cluster(self: &Arc<Self>) -> Option<Cluster> {
        if !self.reports_cluster() {
            return None;
        }
        let image = self.image();
        let others: Vec<BrokerId> =
            image.live_brokers().map(|broker| broker.id).filter(|id| *id != self.id()).collect();
        let (here, there) = tokio::join!(self.own_report(), join_all(others.into_iter().map(|id| self.report_of(id))));
        let mut offsets = TopicOffsets::new();
        let mut groups = BTreeMap::new();
        let mut share_report = Vec::new();
        for LeaderReport { partitions, groups: led_groups, shared } in there.into_iter().flatten().chain([here]) {
            for (topic, led) in partitions {
                offsets.entry(topic).or_default().extend(led.into_iter().map(|offsets| (offsets.index, offsets)));
            }
            groups.extend(led_groups.into_iter().map(|group| (group.group.clone(), group)));
            share_report.extend(shared);
        }
        let temporary: Vec<_> = share_report.iter_mut().flat_map(|it| std::mem::take(&mut it.temporary)).collect();
        let shares = self.merge_share_reports(share_report).await;
        let service = self.clone();
        let put_together = move || {
            let mut leads = LeaderCache::new(&service, &image);
            let shares = shares.into_iter();
            let shares = shares.filter_map(|(name, led)| service.share_group(name, &led, &offsets, &groups));
            // If a name occurs twice, the group with a topic comes last, and keeps it.
            let shares: BTreeMap<_, _> = temporary.into_iter().chain(shares).map(|it| (it.name.clone(), it)).collect();
            Cluster {
                shares: shares.into_values().collect(),
                brokers: service.brokers_for_clients(&image),
                groups: groups.into_values().map(|progress| group(&image, &offsets, progress)).collect(),
                topics: image.topics().map(|it| topic(&mut leads, it, offsets.get(&it.id))).collect(),
            }
        };
        Some(self.env.blocking(put_together).await)
    }

    /// Returns true if this broker reports the metrics of the whole cluster. A standalone broker always does.
    pub(crate) fn reports_cluster(&self) -> bool {
        self.links.peers().is_none() || self.controller.group().holds_lease()
    }

    fn brokers_for_clients(&self, image: &ClusterImage) -> Vec<ClusterBroker> {
        let Some(listener) = self.access.listeners.first() else { return Vec::new() };
        let for_clients = |broker: &BrokerImage| {
            Some(ClusterBroker { id: broker.id.0, address: broker.listeners.get(&listener.name)?.to_string() })
        };
        image.live_brokers().filter_map(|broker| for_clients(broker)).collect()
    }
}

fn topic(leads: &mut LeaderCache<'_>, topic: &TopicImage, offsets: Option<&BTreeMap<i32, Offsets>>) -> ClusterTopic {
    let partition = |(index, place)| {
        let PartitionLeader { leader, in_sync } = leads.of(topic, index);
        let replicas = leads.image.replicas(place);
        ClusterPartition {
            index,
            leader: leader.map(|id| id.0),
            replicas: replicas.len(),
            in_sync,
            is_preferred: leader.is_some() && leader == replicas.first().copied(),
            offsets: offsets.and_then(|offsets| offsets.get(&index)).map(|it| (it.start, it.end, it.start_soon)),
        }
    };
    ClusterTopic { name: topic.name.to_string(), partitions: topic.numbered().map(partition).collect() }
}

fn group(image: &ClusterImage, offsets: &TopicOffsets, progress: GroupProgress) -> Group {
    let topic = |(name, partitions): (String, Vec<(i32, i64)>)| {
        let ends = image.topic(&name).and_then(|topic| offsets.get(&topic.id));
        let partition = |(index, offset): (i32, i64)| {
            let end = ends.and_then(|ends| ends.get(&index)).map(|offsets| offsets.end);
            // The end may have been read a moment before the commit.
            GroupPartition { index, offset, lag: end.map(|end| (end - offset).max(0)) }
        };
        GroupTopic { name, partitions: partitions.into_iter().map(partition).collect() }
    };
    Group {
        name: progress.group,
        members: progress.members,
        committed_ms: progress.committed_ms,
        topics: progress.topics.into_iter().map(topic).collect(),
    }
}
