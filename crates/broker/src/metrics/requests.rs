//! The time that requests take.

use std::sync::OnceLock;
use std::time::Duration;

use model::{Histogram, Times};
use tokio::time::Instant;
use wire::{APIS, ApiKey};

use super::striped::Striped;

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

/// The latency histograms of all APIs. Each is created on the API's first request.
pub(crate) struct Requests {
    totals: Vec<OnceLock<Striped<Histogram>>>,
    pub(super) commits: Striped<Histogram>,
    waits: Striped<Histogram>,
}

impl Default for Requests {
    fn default() -> Self {
        let codes = APIS.iter().map(|api| usize::try_from(api.key.code()).unwrap_or(0)).max().unwrap_or(0) + 1;
        let totals = (0..codes).map(|_| OnceLock::new()).collect();
        Requests { totals, commits: Striped::default(), waits: Striped::default() }
    }
}

impl Requests {
    /// Counts an answered request that arrived at this time. Returns its duration.
    pub(crate) fn answered(&self, api: ApiKey, arrived: Instant) -> Duration {
        let duration = arrived.elapsed();
        if let Some(total) = usize::try_from(api.code()).ok().and_then(|code| self.totals.get(code)) {
            total.get_or_init(Striped::default).own().count(duration);
        }
        duration
    }

    /// Counts a fetch that waited for records.
    pub(crate) fn waited(&self, time: Duration) {
        self.waits.own().count(time);
    }

    /// Returns the histograms that are not empty.
    pub(crate) fn times(&self) -> Vec<(&'static str, Phase, Times)> {
        let sum = |histogram: &Striped<Histogram>| {
            let mut sum = Times::default();
            histogram.all().for_each(|some| sum += some.times());
            sum
        };
        let totals = APIS.iter().filter_map(|api| {
            let total = self.totals.get(usize::try_from(api.key.code()).ok()?)?.get()?;
            Some((api.name, Phase::Total, sum(total)))
        });
        let parts = [(ApiKey::Produce, Phase::Commit, &self.commits), (ApiKey::Fetch, Phase::Wait, &self.waits)];
        let parts = parts.map(|(api, phase, histogram)| (api.name(), phase, sum(histogram)));
        totals.chain(parts).filter(|(_, _, times)| times.count() > 0).collect()
    }
}
