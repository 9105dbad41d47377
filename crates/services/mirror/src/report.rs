//! The progress of the partitions that this broker leads, and the reports of all brokers.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use mirror_api::Progress;
use model::{PartitionId, TopicId};
use node::Node;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use crate::calls::{Call, ask};
use crate::link::{Link, Mirrors};
use crate::service::MirrorService;
use crate::shortened;

/// The maximum wait for the report of another broker.
const REPORT_TIMEOUT: Duration = Duration::from_secs(3);

/// The maximum number of partitions whose problems are listed.
pub(crate) const MAX_LISTED: usize = 10;

/// The maximum number of groups that are named in warnings.
const MAX_GROUPS_LISTED: usize = 200;

/// The state of a mirror on one broker, or on all. Brokers send it to each other.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Report {
    pub(crate) partitions: BTreeMap<TopicId, BTreeMap<i32, Progress>>,
    pub(crate) problems: Vec<String>,
    /// The groups that have committed other offsets in a copy than at the source, each with an example.
    #[serde(default)]
    pub(crate) groups_ahead: BTreeMap<String, String>,
    pub(crate) bytes_per_second: u64,
    /// `None` if the lag does not shrink.
    pub(crate) remaining_ms: Option<i64>,
}

impl Report {
    pub(crate) fn of(&self, id: PartitionId) -> Option<Progress> {
        self.partitions.get(&id.topic)?.get(&id.index).copied()
    }

    /// Returns a warning for each group that differs. Only the user knows if it has moved.
    pub(crate) fn warnings(&self) -> Vec<String> {
        let warnings = self.groups_ahead.iter().map(|(group, example)| {
            format!(
                "the group {group} has committed {example}; that is right if it has moved, but otherwise reset its offsets \
                 here, or it will skip or repeat records"
            )
        });
        shortened(warnings.collect(), MAX_GROUPS_LISTED)
    }
}

/// Returns this broker's report on some topics, or on all.
pub(crate) fn local(service: &MirrorService, link: &Link, topics: Option<&[TopicId]>) -> Report {
    let image = service.image();
    let own = |group: &str| {
        let commits = service.commits(group).unwrap_or_default(); // its coordinator may have moved
        commits.into_iter().filter(|(_, it)| !it.is_copy).map(|(key, it)| (key, it.committed.offset)).collect()
    };
    let is_wanted = |name: &str| {
        image.topic(name).is_some_and(|it| it.mirrored().is_some() && topics.is_none_or(|ids| ids.contains(&it.id)))
    };
    let groups_ahead = link.groups_ahead.lock().examples(own, is_wanted);
    Report { groups_ahead, ..of_partitions(service.node(), link, topics) }
}

/// Like [`local`], without the groups.
fn of_partitions(node: &Node, link: &Link, topics: Option<&[TopicId]>) -> Report {
    let (image, now_ms, cursors) = (node.image(), node.env.stable_clock.now_ms(), link.cursors.lock().clone());
    let (bytes_per_second, remaining_ms) = link.meter.rates();
    let mut report = Report { problems: link.problems(), bytes_per_second, remaining_ms, ..Report::default() };
    if !link.is_source_down() {
        report.problems.extend(shortened(cursors.values().filter_map(|cursor| cursor.problem()).collect(), MAX_LISTED));
    }
    let topics: Vec<_> = match topics {
        Some(ids) => ids.iter().filter_map(|id| image.topic_by_id(*id)).collect(),
        None => image.mirrored_topics(&link.definition.name).map(|(topic, _)| topic).collect(),
    };
    for (topic, id) in topics.into_iter().flat_map(|topic| topic.ids().map(move |id| (topic, id))) {
        let Ok(replica) = node.led(&image, topic, id.index) else { continue };
        let partition = &replica.partition;
        let mut progress = Progress {
            // The role is read first, because it changes last.
            is_writable: partition.mirror().is_none(),
            is_unverified: true,
            start: partition.log.log_start(),
            end: partition.log.log_end(),
            open_transactions: partition.open_transactions().len(),
            ..Progress::default()
        };
        if let Some(cursor) = cursors.get(&id).filter(|_| !progress.is_writable) {
            cursor.describe(&mut progress, now_ms);
        }
        report.partitions.entry(id.topic).or_default().insert(id.index, progress);
    }
    report
}

/// Merges the reports of all live brokers. A broker that does not respond is a problem.
pub(crate) async fn gather(service: &MirrorService, link: &Link, topics: Option<Vec<TopicId>>) -> Report {
    let (image, call) = (service.image(), Call::Report(topics));
    let reports = image.live_brokers().map(async |broker| {
        let report = timeout(REPORT_TIMEOUT, ask::<Report>(service, link, broker.id, call.clone())).await;
        report.unwrap_or_else(|_| Err(format!("broker {} does not respond; see `tidelog cluster status`", broker.id)))
    });
    let mut all = Report { remaining_ms: Some(0), ..Report::default() };
    for report in join_all(reports).await {
        let report = report.unwrap_or_else(|err| Report { problems: vec![err], ..Report::default() });
        report.partitions.into_iter().for_each(|(topic, some)| all.partitions.entry(topic).or_default().extend(some));
        for problem in report.problems {
            if !all.problems.contains(&problem) {
                all.problems.push(problem);
            }
        }
        all.groups_ahead.extend(report.groups_ahead);
        all.bytes_per_second += report.bytes_per_second;
        all.remaining_ms = all.remaining_ms.zip(report.remaining_ms).map(|(one, other)| one.max(other));
    }
    all
}

/// The metrics of a mirror on this broker.
#[derive(Clone, Debug)]
pub struct MirrorMetrics {
    /// The mirror's name.
    pub name: String,
    /// The bytes that this broker has copied since it started, or since the mirror was altered.
    pub copied_bytes: u64,
    /// The problems that this broker retries.
    pub problems: Vec<String>,
    /// The read-only topics of which this broker leads partitions.
    pub topics: Vec<TopicMetrics>,
}

/// The metrics of the partitions of a topic that this broker leads.
#[derive(Clone, Debug)]
pub struct TopicMetrics {
    /// The topic's name.
    pub name: String,
    /// The sum of the known lags, in offsets.
    pub lag: Option<i64>,
    /// The largest known lag, in milliseconds.
    pub lag_ms: Option<i64>,
    /// The number of stopped partitions.
    pub stopped: usize,
}

impl Mirrors {
    /// Returns the metrics of all mirrors.
    pub(crate) fn metrics(&self, node: &Node) -> Vec<MirrorMetrics> {
        let image = node.image();
        let metrics = |link: &Link| {
            let (name, Report { partitions, problems, .. }) =
                (link.definition.name.clone(), of_partitions(node, link, None));
            let topics = partitions.iter().filter_map(|(id, led)| {
                let topic = image.topic_by_id(*id)?;
                Some(TopicMetrics {
                    name: topic.name.to_string(),
                    lag: led.values().filter_map(Progress::lag).reduce(i64::saturating_add),
                    lag_ms: led.values().filter_map(|progress| progress.lag_ms).max(),
                    stopped: topic.mirrored()?.stopped.keys().filter(|index| led.contains_key(index)).count(),
                })
            });
            MirrorMetrics { name, copied_bytes: link.meter.copied_bytes(), problems, topics: topics.collect() }
        };
        self.links(node).iter().map(|link| metrics(link)).collect()
    }
}
