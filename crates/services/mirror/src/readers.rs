//! Finds the readers of a topic whose records are about to be replaced. A running consumer would keep its position,
//! and skip records of the new copy.

use std::collections::BTreeSet;

use client::Committed;
use coordinator::Reading;
use futures::future::try_join_all;
use mirror_api::{GroupCommit, Risk, TopicFact};
use model::PartitionId;
use serde::{Deserialize, Serialize};

use crate::calls::{Call, ask};
use crate::link::Link;
use crate::local_commits::LocalCommit;
use crate::report::MAX_LISTED;
use crate::service::MirrorService;
use crate::shortened;

const NO_COORDINATOR: &str = "some groups have no coordinator now; try again, or see `tidelog cluster status`";

/// The readers that one broker coordinates. Brokers send this to each other.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Readers {
    /// The groups that only have committed offsets.
    pub(crate) stopped: BTreeSet<String>,
    /// A message for each other one.
    active: Vec<String>,
    /// The names of those, each with its topic. An earlier version sends neither these nor `commits`.
    #[serde(default)]
    running: Vec<(String, String)>,
    /// The offsets of all of them.
    #[serde(default)]
    commits: Option<Vec<GroupCommit>>,
}

impl Readers {
    /// Returns the offsets of all groups in a topic, in order.
    pub(crate) fn commits(&self, topic: &str) -> Result<Vec<GroupCommit>, String> {
        let all = self.commits.as_ref().ok_or("a broker has an earlier version; upgrade all brokers first")?;
        let mut commits: Vec<GroupCommit> = all.iter().filter(|commit| commit.topic == topic).cloned().collect();
        commits.sort();
        Ok(commits)
    }

    /// Returns the groups that still read a topic.
    pub(crate) fn running(&self, topic: &str) -> impl Iterator<Item = TopicFact> {
        self.running
            .iter()
            .filter(move |(_, read)| read == topic)
            .map(|(group, _)| TopicFact::RunningGroup(group.clone()))
    }
}

/// Returns the groups that have committed offsets in these topics. Fails if a group or a queue still reads one.
pub(crate) async fn require_stopped(service: &MirrorService, link: &Link, topics: &[&str]) -> Result<Readers, String> {
    let queue = topics.iter().find_map(|topic| mirror_api::plan(topic, &[], &queues_of(service, topic)).risks.pop());
    if let Some(Risk { problem, fix, .. }) = queue {
        return Err(format!("{problem}; {fix}"));
    }
    let readers = groups_of(service, link, topics).await?;
    if readers.active.is_empty() { Ok(readers) } else { Err(shortened(readers.active, MAX_LISTED).join("\n")) }
}

/// Returns the queues that deliver a topic.
pub(crate) fn queues_of(service: &MirrorService, topic: &str) -> Vec<TopicFact> {
    let image = service.image();
    let queues = image.topics().filter(|queue| queue.queue_source() == Some(topic));
    queues.map(|queue| TopicFact::Queue(queue.name.to_string())).collect()
}

/// Returns the groups that read these topics, or have done so.
pub(crate) async fn groups_of(service: &MirrorService, link: &Link, topics: &[&str]) -> Result<Readers, String> {
    let topics: BTreeSet<String> = topics.iter().map(|topic| (*topic).to_owned()).collect();
    let coordinators = service.by_leader(service.groups.group_partitions(), |id| *id);
    if !coordinators.leaderless.is_empty() {
        return Err(NO_COORDINATOR.to_owned());
    }
    let calls = coordinators
        .led
        .into_iter()
        .map(|(broker, partitions)| ask::<Readers>(service, link, broker, Call::Readers(partitions, topics.clone())));
    let mut all = Readers { commits: Some(Vec::new()), ..Readers::default() };
    for readers in try_join_all(calls).await? {
        all.stopped.extend(readers.stopped);
        all.active.extend(readers.active);
        all.running.extend(readers.running);
        all.commits = all.commits.zip(readers.commits).map(|(one, other)| [one, other].concat());
    }
    Ok(all)
}

/// Returns the readers in partitions of `__consumer_offsets` that this broker leads.
pub(crate) fn local(
    service: &MirrorService,
    partitions: &[PartitionId],
    topics: &BTreeSet<String>,
) -> Result<Readers, String> {
    let (mut readers, mut commits) = (Readers::default(), Vec::new());
    for partition in partitions {
        for ((group, topic), reading) in service.groups.readers(*partition, topics).map_err(|_| NO_COORDINATOR)? {
            let offsets =
                service.commits(&group).map_err(|_| NO_COORDINATOR)?.into_iter().filter(|(key, _)| key.0 == topic);
            commits.extend(offsets.map(|((topic, partition), LocalCommit { committed, is_copy })| {
                let Committed { offset, metadata } = committed;
                GroupCommit { topic, partition, group: group.clone(), offset, metadata, is_copy }
            }));
            let fix = match reading {
                Reading::Stopped => {
                    readers.stopped.insert(group);
                    continue;
                }
                Reading::InTransaction => "stop its application, and try again when its open transaction has ended",
                Reading::Running => "stop its consumers, and try again",
            };
            readers.active.push(format!("the group {group} reads {topic} here; {fix}"));
            readers.running.push((group, topic));
        }
    }
    Ok(Readers { commits: Some(commits), ..readers })
}
