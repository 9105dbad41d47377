//! The problems of all brokers, and the differences between them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::future::join_all;
use maintenance::BucketDescription;
use model::{BrokerId, RaftGroupId};
use node::{Effect, PeerRequest, Problem, kinds};
use peer::BoxFuture;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use crate::links;
use crate::service::Health;

/// The maximum time for a broker to describe itself.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// The largest difference between two clocks that is not reported. It is well above [`ANSWER_TIMEOUT`].
const MAX_SKEW_MS: u64 = 5_000;

/// The maximum number of topics that a problem names.
const MAX_NAMED: usize = 5;

/// Asks a broker to describe itself.
#[derive(Serialize, Deserialize)]
pub struct Describe {}

/// A broker's description of itself.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Description {
    /// The problems of its machine and its replicas.
    pub(crate) problems: Vec<Problem>,
    /// The highest supported level of each feature.
    pub features: BTreeMap<String, i16>,
    /// The settings that all brokers should have in common.
    pub(crate) settings: BTreeMap<String, String>,
    /// Its bucket. `None` from an earlier version.
    #[serde(default)]
    pub(crate) bucket: Option<BucketDescription>,
    /// The problems of its links, by the id of the broker at the other end.
    #[serde(default)]
    pub(crate) links: BTreeMap<i32, Problem>,
    /// The time on its clock. `None` from an earlier version.
    #[serde(default)]
    pub(crate) clock_ms: Option<i64>,
    /// True if its pod is about to exit.
    #[serde(default)]
    pub is_exiting: bool,
    /// The time since its start. `None` from an earlier version.
    #[serde(default)]
    pub uptime: Option<Duration>,
}

impl PeerRequest for Describe {
    const KIND: u8 = kinds::DESCRIBE;
    type Service = Health;
    type Response = Description;
    fn answer(self, service: Arc<Health>) -> BoxFuture<Description> {
        Box::pin(async move {
            let settings = service.config().shared();
            let mut problems = service.local_problems().await;
            problems.extend(service.corrupt_replicas());
            problems.extend(service.lost_majority());
            problems.extend(service.catch_up_progress());
            problems.extend(service.too_few_in_sync());
            Description {
                problems,
                features: controller::initial_levels(),
                settings: settings.into_iter().map(|(name, value)| (name.to_owned(), value)).collect(),
                bucket: Some(service.maintenance.describe_bucket()),
                links: service.link_problems(),
                clock_ms: Some(service.env.clock.now_ms()),
                is_exiting: service.is_exiting.load(Ordering::SeqCst),
                uptime: Some(service.catch_up.uptime()),
            }
        })
    }
}

impl Health {
    /// Returns the descriptions of all brokers. A broker that is offline, or of a version that can't describe itself,
    /// has `None`.
    pub async fn describe_all(self: &Arc<Self>) -> BTreeMap<BrokerId, Option<Description>> {
        let image = self.image();
        let asked = image.brokers().map(async |broker| {
            let answer = timeout(ANSWER_TIMEOUT, Describe {}.send(self, broker.id)).await;
            (broker.id, answer.ok().and_then(Result::ok))
        });
        join_all(asked).await.into_iter().collect()
    }

    /// Returns the problems of all brokers that answer, and the settings in which they differ.
    pub async fn problems_of_all(self: &Arc<Self>) -> Vec<(Option<BrokerId>, Problem)> {
        let all = self.describe_all().await;
        let described = all.into_iter().filter_map(|(id, description)| Some((id, description?)));
        let described: BTreeMap<BrokerId, Description> = described.collect();
        let mut found: Vec<_> = self.blocked_majority().into_iter().map(|problem| (None, problem)).collect();
        found.extend(self.replaced_disks().await);
        found.extend(self.conflicts().into_iter().map(|(id, problem)| (Some(id), problem)));
        for (id, description) in &described {
            found.extend(description.problems.iter().map(|problem| (Some(*id), problem.clone())));
        }
        found.extend(links::of_all(&described).map(|problem| (None, problem)));
        let buckets = described.iter().filter_map(|(id, description)| Some((*id, description.bucket.as_ref()?)));
        let different = maintenance::bucket_differences(buckets).into_iter().chain(differences(&described));
        let different = different.chain(clock_skew(&described));
        found.extend(different.map(|problem| (None, problem)));
        found
    }

    /// Returns a problem if partitions that this broker leads have fewer in-sync replicas than their topics demand.
    fn too_few_in_sync(&self) -> Option<Problem> {
        let image = self.image();
        let mut topics = BTreeSet::new();
        for (id, here) in self.shards.load().iter().filter(|(_, here)| here.leading_term(self.id()).is_some()) {
            let replicas = image.shard(*id).map_or(0, |shard| shard.members.len());
            if let Some(in_sync) = self.count_in_sync(&image, *id).filter(|in_sync| *in_sync < replicas) {
                let stored = here.shard.view().all().into_iter().filter_map(|it| image.topic_by_id(it.id.topic));
                let demanding =
                    stored.filter(|it| self.topics.settings(it).config.min_insync_replicas as usize > in_sync);
                topics.extend(demanding.filter(|topic| !topic.is_internal()).map(|topic| topic.name.as_str()));
            }
        }
        let mut names = topics.iter().copied().take(MAX_NAMED).collect::<Vec<_>>().join(", ");
        if topics.len() > MAX_NAMED {
            names += &format!(" and {} more", topics.len() - MAX_NAMED);
        }
        let what = format!("partitions of {names} reject writes with acks=all: too few replicas are in sync");
        let hint = "bring the other replicas back, or lower min.insync.replicas until then";
        (!topics.is_empty()).then(|| Problem::limited(what, hint))
    }

    /// Returns a problem for each broker that has come back with an empty data directory, as long as Raft groups still
    /// list its old directory as a voter. These groups seem fully replicated, but losing another disk could lose their
    /// records.
    async fn replaced_disks(self: &Arc<Self>) -> Vec<(Option<BrokerId>, Problem)> {
        let image = self.image();
        let groups = std::iter::once(RaftGroupId::CONTROLLER).chain(image.shards().map(|shard| shard.id));
        let mut missing: BTreeMap<BrokerId, usize> = BTreeMap::new();
        for (_, report) in self.reports(groups).await {
            for voter in report.members.iter().filter(|member| member.votes) {
                let id = BrokerId(voter.broker);
                if image.broker(id).is_some_and(|known| known.directory != voter.directory) {
                    *missing.entry(id).or_default() += 1;
                }
            }
        }
        let problem = |(id, groups): (BrokerId, usize)| {
            let what = format!("its data directory is new, and {groups} Raft groups have no replica on it yet");
            let hint = "it catches up automatically: don't stop another broker until then";
            (Some(id), Problem::limited(what, hint))
        };
        missing.into_iter().map(problem).collect()
    }
}

/// Returns a notice if the brokers' clocks differ. Each clock is compared with the median, which is most likely right.
fn clock_skew(described: &BTreeMap<BrokerId, Description>) -> Option<Problem> {
    let mut clocks: Vec<(i64, BrokerId)> = described.iter().filter_map(|(id, it)| Some((it.clock_ms?, *id))).collect();
    clocks.sort_unstable();
    let (middle_ms, middle) = *clocks.get(clocks.len().saturating_sub(1) / 2)?;
    let describe = |(clock_ms, id): &(i64, BrokerId)| {
        let direction = if *clock_ms > middle_ms { "ahead of" } else { "behind" };
        let skew = match clock_ms.abs_diff(middle_ms) / 1000 {
            seconds @ ..120 => format!("{seconds} s"),
            seconds @ ..7200 => format!("{} min", (seconds + 30) / 60),
            seconds => format!("{} h", (seconds + 1800) / 3600),
        };
        format!("the clock of broker {id} is {skew} {direction} that of broker {middle}")
    };
    let wrong: Vec<String> =
        clocks.iter().filter(|(ms, _)| ms.abs_diff(middle_ms) > MAX_SKEW_MS).map(describe).collect();
    let hint = "retention, delays and transaction timeouts use these clocks: synchronize them with NTP";
    (!wrong.is_empty()).then(|| Problem::new(Effect::Notice, wrong.join("; "), hint))
}

/// Returns a notice for each setting that should be equal on all brokers, but differs. This is only a notice, because
/// brokers differ temporarily when a setting is changed with a rolling restart.
fn differences(described: &BTreeMap<BrokerId, Description>) -> Vec<Problem> {
    let names: BTreeSet<&String> = described.values().flat_map(|it| it.settings.keys()).collect();
    names.into_iter().filter_map(|name| difference(name, described)).collect()
}

fn difference(name: &str, described: &BTreeMap<BrokerId, Description>) -> Option<Problem> {
    let mut brokers: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for (id, description) in described {
        // Another version may not have this setting.
        if let Some(value) = description.settings.get(name) {
            brokers.entry(value).or_default().push(id.to_string());
        }
    }
    if brokers.len() < 2 {
        return None;
    }
    let value = |(value, ids): (&str, Vec<String>)| {
        if value.starts_with('#') {
            format!("one value on {}", ids.join(", "))
        } else {
            format!("{value} on {}", ids.join(", "))
        }
    };
    let values: Vec<String> = brokers.into_iter().map(value).collect();
    let what = format!("the brokers differ in {name}: {}", values.join("; "));
    let hint = "clients see the value of whichever broker they connect to: start all brokers with the same value";
    Some(Problem::new(Effect::Notice, what, hint))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clocks_that_differ_from_the_middle_one_are_named() {
        let skew = |clocks: &[Option<i64>]| {
            let described = clocks.iter().map(|clock_ms| Description { clock_ms: *clock_ms, ..Description::default() });
            clock_skew(&(1..).map(BrokerId).zip(described).collect()).map(|problem| problem.what)
        };
        assert_eq!(skew(&[Some(0), Some(4000), Some(9000), None]), None);
        assert_eq!(
            skew(&[Some(600_000), Some(0), Some(-6000)]).unwrap(),
            "the clock of broker 3 is 6 s behind that of broker 2; the clock of broker 1 is 10 min ahead of that of broker 2"
        );
    }

    #[test]
    fn a_setting_that_differs_is_named_with_its_values_but_texts_are_not_told() {
        let description = |settings: &[(&str, &str)]| Description {
            settings: settings.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect(),
            ..Description::default()
        };
        let all = BTreeMap::from([
            (BrokerId(1), description(&[("num.partitions", "3"), ("super.users", "#1"), ("new", "1")])),
            (BrokerId(2), description(&[("num.partitions", "3"), ("super.users", "#2")])),
            (BrokerId(3), description(&[("num.partitions", "1"), ("super.users", "#1")])),
        ]);
        let whats: Vec<String> = differences(&all).into_iter().map(|problem| problem.what).collect();
        let expected = [
            "the brokers differ in num.partitions: 1 on 3; 3 on 1, 2",
            "the brokers differ in super.users: one value on 1, 3; one value on 2",
        ];
        assert_eq!(whats, expected);
    }
}
