//! The lag history of the groups that were viewed in the last minutes. A page compares the history with the current
//! offsets, to tell whether the lag is growing or shrinking.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use model::Mutex;
use tokio::time::Instant;

use crate::web::format::now_ms;

/// The maximum number of groups to remember. At the limit, a new group evicts the least recently viewed one.
const MAX_GROUPS: usize = 500;

/// The time between two samples, and the maximum number of samples of a group: ten minutes.
const INTERVAL: Duration = Duration::from_secs(5);
const MAX_SAMPLES: usize = 120;

/// The minimum time span over which a rate is meaningful.
const MIN_SPAN: Duration = Duration::from_secs(4);

/// The progress of groups, by name.
#[derive(Default)]
pub(crate) struct Histories(Mutex<BTreeMap<String, VecDeque<Sample>>>);

/// The sums over all partitions of a group at one time.
#[derive(Clone, Copy)]
struct Sample {
    at: Instant,
    /// The number of partitions in the sums.
    partitions: usize,
    committed: i64,
    end: i64,
}

/// The speed of a group over the last minutes.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Speed {
    /// The records per second that the group has read.
    pub(crate) read: f64,
    /// The records per second that were written to the group's partitions.
    pub(crate) written: f64,
    /// The time span over which the rates were measured.
    pub(crate) span: Duration,
}

impl Histories {
    /// Adds a sample of each partition's committed offset and end offset, and returns the rates since the oldest sample.
    /// Returns `None` if the history is too short.
    pub(crate) fn add(&self, group: &str, offsets: &[(i64, i64)]) -> Option<Speed> {
        self.add_at(Instant::now(), group, offsets)
    }

    /// Like [`add`](Self::add) for a queue. Its two numbers come from different requests, so their difference may seem
    /// to decrease.
    pub(crate) fn add_queue(&self, queue: &str, unfinished: i64, end: i64) -> Option<Speed> {
        let last = self.0.lock().get(queue).and_then(|samples| samples.back().copied()).filter(|last| last.end <= end);
        self.add(queue, &[((end - unfinished).max(last.map_or(0, |last| last.committed)), end)])
    }

    /// Returns a group's lag over the last minutes, as pairs of a time in ms since 1970 and the lag in records.
    pub(crate) fn lags(&self, group: &str) -> Vec<(i64, i64)> {
        let (all, now, now_ms) = (self.0.lock(), Instant::now(), now_ms());
        let samples = all.get(group).into_iter().flatten();
        let time = |at: Instant| now_ms - i64::try_from((now - at).as_millis()).unwrap_or(0);
        samples.map(|it| (time(it.at), (it.end - it.committed).max(0))).collect()
    }

    fn add_at(&self, at: Instant, group: &str, offsets: &[(i64, i64)]) -> Option<Speed> {
        let (committed, end) = (offsets.iter().map(|it| it.0).sum(), offsets.iter().map(|it| it.1).sum());
        let partitions = offsets.len();
        let mut all = self.0.lock();
        if all.len() >= MAX_GROUPS
            && !all.contains_key(group)
            && let Some(oldest) =
                all.iter().min_by_key(|(_, it)| it.back().map(|it| it.at)).map(|(name, _)| name.clone())
        {
            all.remove(&oldest);
        }
        let samples = all.entry(group.to_owned()).or_default();
        // Restart the history if the offsets went backwards, if a partition that is new or back would look like traffic, or
        // if the group has not been viewed for a while.
        let breaks = |last: &Sample| {
            last.committed > committed
                || last.end > end
                || last.partitions != partitions
                || at - last.at > 12 * INTERVAL
        };
        if samples.back().is_some_and(breaks) {
            samples.clear();
        }
        let first = samples.front().copied();
        if samples.back().is_none_or(|last| at - last.at >= INTERVAL) {
            samples.push_back(Sample { at, partitions, committed, end });
            if samples.len() > MAX_SAMPLES {
                samples.pop_front();
            }
        }
        let first = first?;
        let span = at - first.at;
        let speed = |from: i64, to: i64| (to - from) as f64 / span.as_secs_f64();
        (span >= MIN_SPAN).then(|| Speed {
            read: speed(first.committed, committed),
            written: speed(first.end, end),
            span,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_speed_is_that_of_the_last_minutes() {
        let (all, started) = (Histories::default(), Instant::now());
        let at = |seconds| started + Duration::from_secs(seconds);
        assert_eq!(all.add_at(at(0), "g", &[(100, 200)]), None);
        assert_eq!(all.add_at(at(1), "g", &[(110, 200)]), None);
        let speed = all.add_at(at(10), "g", &[(200, 250)]).unwrap();
        assert_eq!((speed.read, speed.written, speed.span.as_secs()), (10.0, 5.0, 10));
        // Somebody has moved the group back.
        assert_eq!(all.add_at(at(20), "g", &[(0, 250)]), None);
        assert_eq!(all.add_at(at(30), "g", &[(10, 250)]).unwrap().read, 1.0);
        // The group has committed in another partition.
        assert_eq!(all.add_at(at(40), "g", &[(10, 250), (4000, 5000)]), None);
    }

    #[test]
    fn the_number_of_groups_is_bounded() {
        let (all, started) = (Histories::default(), Instant::now());
        for number in 0..2 * MAX_GROUPS {
            all.add_at(started + Duration::from_millis(number as u64), &number.to_string(), &[]);
        }
        let all = all.0.into_inner();
        assert!(all.len() == MAX_GROUPS && all.contains_key("999") && !all.contains_key("0"), "{}", all.len());
    }
}
