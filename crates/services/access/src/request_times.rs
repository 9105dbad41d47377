//! The time that requests take.

use std::sync::OnceLock;
use std::time::Duration;

use model::{Histogram, Times};
use node::Striped;
use tokio::time::Instant;

/// A part of the time that a request takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    /// The whole time: from the arrival of the complete request until the response is built.
    Total,
    /// Produce: from the proposal of the records until a majority has them on disk and they can be read.
    Commit,
    /// Fetch: the wait for records, if there were not enough at first.
    Wait,
}

/// The number of request types that can be counted. Kafka has fewer than 100 APIs.
const MAX_TYPES: usize = 128;

/// The latency histograms of all types of requests. Each is created by the first request of its type.
pub struct RequestTimes {
    totals: [OnceLock<(&'static str, Striped<Histogram>)>; MAX_TYPES],
    commits: Striped<Histogram>,
    waits: Striped<Histogram>,
}

impl Default for RequestTimes {
    fn default() -> Self {
        RequestTimes {
            totals: [const { OnceLock::new() }; MAX_TYPES],
            commits: Striped::default(),
            waits: Striped::default(),
        }
    }
}

impl RequestTimes {
    /// Counts an answered request that arrived at this time, by the number and the name of its type. Returns its duration.
    pub fn answered(&self, number: i16, name: &'static str, arrived: Instant) -> Duration {
        let duration = arrived.elapsed();
        if let Some(total) = usize::try_from(number).ok().and_then(|number| self.totals.get(number)) {
            total.get_or_init(|| (name, Striped::default())).1.own().count(duration);
        }
        duration
    }

    /// Counts the time from the proposal of a request's records until they were committed.
    pub fn committed(&self, time: Duration) {
        self.commits.own().count(time);
    }

    /// Counts a fetch that waited for records.
    pub fn waited(&self, time: Duration) {
        self.waits.own().count(time);
    }

    /// Returns the histograms that are not empty.
    pub fn times(&self) -> Vec<(&'static str, Phase, Times)> {
        let sum = |histogram: &Striped<Histogram>| {
            let mut sum = Times::default();
            histogram.all().for_each(|some| sum += some.times());
            sum
        };
        let totals =
            self.totals.iter().filter_map(OnceLock::get).map(|(name, total)| (*name, Phase::Total, sum(total)));
        let parts = [("Produce", Phase::Commit, sum(&self.commits)), ("Fetch", Phase::Wait, sum(&self.waits))];
        totals.chain(parts).filter(|(_, _, times)| times.count() > 0).collect()
    }
}
