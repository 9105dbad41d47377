//! The metrics of a broker over the last hours, for plots. The broker that runs the console adds a sample
//! once a minute. A console that is connected to another cluster has no history, and shows only current values.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use client::TopicPartition;
use model::{Mutex, TopicId};

use crate::web::health::{Ends, Stalls};

/// The time between two samples. `MAX_SAMPLES` samples cover three hours.
pub const INTERVAL: Duration = Duration::from_secs(60);
const MAX_SAMPLES: usize = 180;

/// The maximum number of groups in a sample. The groups with the highest lag are kept. Together with `MAX_SAMPLES`,
/// this limits the memory to about 3 MB.
const MAX_GROUPS: usize = 500;

/// The maximum number of topics for which the end offsets are kept, which then take about 6 MB.
const MAX_TOPICS: usize = 1000;

/// The recent samples of a broker, the oldest first.
#[derive(Clone, Default)]
pub struct BrokerHistory {
    samples: Arc<Mutex<VecDeque<BrokerSample>>>,
    pub(crate) stalls: Arc<Stalls>,
}

/// The state of a broker and its groups at one time.
#[derive(Clone, Debug, Default)]
pub struct BrokerSample {
    /// The time, in milliseconds since 1970.
    pub at_ms: i64,
    /// The p99 latency of the writes since the previous sample. `None` if there were no writes.
    pub write_time: Option<Duration>,
    /// The size of the broker's data.
    pub disk_used: Option<u64>,
    /// The free bytes of its disk.
    pub disk_free: Option<u64>,
    /// The groups that have lag.
    pub groups: Vec<GroupLag>,
    /// The sum of the end offsets for all topics, sorted by their ids. A sum is `None` if a partition is unavailable.
    pub topic_ends: Option<Vec<(TopicId, Option<i64>)>>,
}

/// A group that has lag.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupLag {
    /// The group's name.
    pub group: Arc<str>,
    /// The lag, in records.
    pub records: i64,
}

impl BrokerHistory {
    /// Records each group's committed offsets in the partitions where it has lag.
    pub fn note_offsets(&self, groups: &[(&str, &[(TopicPartition, i64)])]) {
        for (group, offsets) in groups {
            self.stalls.observe(group, offsets, &Ends::default());
        }
    }

    /// Adds a sample, and drops the oldest one if the history is full.
    pub fn note(&self, mut sample: BrokerSample) {
        sample.groups.sort_by_key(|it| -it.records);
        sample.groups.truncate(MAX_GROUPS);
        sample.groups.sort_by(|one, other| one.group.cmp(&other.group));
        sample.topic_ends.take_if(|ends| ends.len() > MAX_TOPICS);
        let mut all = self.samples.lock();
        // Most group names are the same as in the previous sample, so share their allocations.
        if let Some(last) = all.back() {
            for behind in &mut sample.groups {
                if let Some(known) = find(last, &behind.group) {
                    behind.group = known.group.clone();
                }
            }
        }
        sample.groups.shrink_to_fit();
        if all.len() >= MAX_SAMPLES {
            all.pop_front();
        }
        all.push_back(sample);
    }

    /// Returns the time and the value of `number` for each sample that has a value, the oldest first.
    pub(crate) fn each<T>(&self, number: impl Fn(&BrokerSample) -> Option<T>) -> Vec<(i64, T)> {
        self.samples.lock().iter().filter_map(|sample| Some((sample.at_ms, number(sample)?))).collect()
    }

    /// Returns the sum of a topic's end offsets in the samples before and after a time. At that time it was between them.
    pub(crate) fn ends_around(&self, topic: TopicId, at_ms: i64) -> (Option<i64>, Option<i64>) {
        let end = |sample: &BrokerSample| {
            let ends = sample.topic_ends.as_ref()?;
            ends.binary_search_by_key(&topic, |(id, _)| *id).map_or(Some(0), |index| ends[index].1)
        };
        let all = self.samples.lock();
        let later = all.partition_point(|it| it.at_ms < at_ms);
        (all.range(..later).rev().find_map(end), all.range(later..).find_map(end))
    }

    /// Returns the time and the group's lag for each sample.
    pub(crate) fn lag_of(&self, group: &str) -> Vec<(i64, i64)> {
        self.each(|sample| Some(find(sample, group).map_or(0, |it| it.records)))
    }
}

fn find<'a>(sample: &'a BrokerSample, group: &str) -> Option<&'a GroupLag> {
    let index = sample.groups.binary_search_by(|it| (*it.group).cmp(group)).ok()?;
    sample.groups.get(index)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_hours_take_a_limited_amount_of_memory() {
        let history = BrokerHistory::default();
        for at_ms in 0..2 * MAX_SAMPLES as i64 {
            let behind = |number: i64| GroupLag { group: format!("g{number}").into(), records: number };
            history.note(BrokerSample { at_ms, groups: (1..=600).map(behind).collect(), ..BrokerSample::default() });
        }
        assert_eq!(history.lag_of("g600").len(), MAX_SAMPLES);
        assert_eq!(history.lag_of("g600").last(), Some(&(2 * MAX_SAMPLES as i64 - 1, 600)));
        assert_eq!(history.lag_of("g100").last().unwrap().1, 0, "the smallest lags are dropped");
        assert!(history.samples.lock().iter().all(|sample| sample.groups.len() == MAX_GROUPS));
    }
}
