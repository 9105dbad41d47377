//! The progress of the shard snapshots that this broker is copying. `tidelog cluster status` shows it.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;

use model::{Mutex, RaftGroupId};
use shard::LacksSpace;
use tokio::time::Instant;

use crate::node::Node;
use crate::problem::Problem;

/// How long a copy that has failed is reported. The leader offers its state again sooner.
const REPORT_FAILURE_FOR: Duration = Duration::from_secs(5);

/// The time for which a copy must keep failing before it counts. Single attempts fail whenever a leader changes.
const LASTING_FAILURE: Duration = Duration::from_secs(3);

/// How long a broker whose disk has rejected a copy gets no other, unless that copy succeeds after all.
const AVOID_FOR: Duration = Duration::from_secs(60);

/// The maximum number of shards whose errors are quoted.
const MAX_QUOTED: usize = 3;

/// The cause of a failed copy.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cause {
    NoSpace,
    OwnDisk,
    /// The leader can't be reached, or can't read its files.
    Source,
}

/// The consecutive attempts to copy a shard that have failed for one cause.
struct Failures {
    cause: Cause,
    first: Instant,
    last: Instant,
    error: String,
    space: Option<LacksSpace>,
}

impl Failures {
    fn are_lasting(&self) -> bool {
        self.cause == Cause::NoSpace || self.last - self.first >= LASTING_FAILURE
    }
}

/// The progress of one copy.
#[derive(Clone, Copy, Default)]
pub(crate) struct Progress {
    /// The bytes that have arrived, also in earlier attempts.
    pub(crate) copied_bytes: u64,
    /// The bytes of the records that the replica lacks. 0 until the snapshot's description has arrived.
    pub(crate) total_bytes: u64,
    /// True if the shard can't commit without this replica, so that the copy has no rate limit.
    pub(crate) is_urgent: bool,
}

/// The copies of this broker.
#[derive(Default)]
pub(crate) struct RunningCopies {
    /// At most one for each shard.
    running: Mutex<Vec<Weak<Mutex<Progress>>>>,
    failures: Mutex<BTreeMap<RaftGroupId, Failures>>,
}

impl RunningCopies {
    /// Adds a copy. It counts as running until the result is dropped.
    pub(crate) fn begin(&self) -> Arc<Mutex<Progress>> {
        let progress = Arc::default();
        let mut copies = self.running.lock();
        copies.retain(|copy| copy.strong_count() > 0);
        copies.push(Arc::downgrade(&progress));
        progress
    }

    pub(crate) fn succeeded(&self, group: RaftGroupId) {
        self.failures.lock().remove(&group);
    }

    pub(crate) fn failed(&self, group: RaftGroupId, cause: Cause, error: &io::Error) {
        let (mut failures, now) = (self.failures.lock(), Instant::now());
        failures.retain(|_, it| now - it.last < AVOID_FOR);
        let earlier = failures.get(&group).filter(|it| it.cause == cause && now - it.last < REPORT_FAILURE_FOR);
        let first = earlier.map_or(now, |it| it.first);
        let space = error.get_ref().and_then(|inner| inner.downcast_ref()).copied();
        failures.insert(group, Failures { cause, first, last: now, error: error.to_string(), space });
    }

    /// Returns true if this broker's disk has lately kept rejecting a copy.
    pub(crate) fn cannot_store(&self) -> bool {
        let is_rejected =
            |it: &Failures| it.cause == Cause::OwnDisk && it.are_lasting() && it.last.elapsed() < AVOID_FOR;
        self.failures.lock().values().any(is_rejected)
    }

    /// Returns the errors of the copies that keep failing for a cause, if there are any.
    fn errors(&self, cause: Cause) -> Option<String> {
        let failures = self.failures.lock();
        let is_current =
            |it: &Failures| it.cause == cause && it.are_lasting() && it.last.elapsed() < REPORT_FAILURE_FOR;
        let current: Vec<_> = failures.iter().filter(|(_, it)| is_current(it)).collect();
        // The shards share the disk, so only their total tells how much it lacks.
        if let Some(mut total) = current.iter().filter_map(|(_, it)| it.space).max_by_key(|it| it.kept) {
            total.needed = current.iter().filter_map(|(_, it)| it.space).map(|it| it.needed).sum();
            return Some(total.to_string());
        }
        let quoted = current.iter().take(MAX_QUOTED).map(|(group, it)| format!("{group}: {}", it.error));
        let more = (current.len() > MAX_QUOTED).then(|| format!("and {} more", current.len() - MAX_QUOTED));
        (!current.is_empty()).then(|| quoted.chain(more).collect::<Vec<_>>().join("; "))
    }
}

impl Node {
    /// Returns a problem with the progress of this broker's copies, if any are running or keep failing.
    pub fn catch_up_progress(&self) -> Option<Problem> {
        for (cause, what, hint) in [
            (Cause::NoSpace, "the disk is full", "delete topics or records, or enlarge the disk"),
            (Cause::OwnDisk, "the disk rejects new files", "repair the disk; the broker retries"),
            (Cause::Source, "the leader sends no usable files", "check the broker that the error names, and its disk"),
        ] {
            if let Some(errors) = self.links.copies.errors(cause) {
                return Some(Problem::limited(format!("{what}, so replicas can't catch up ({errors})"), hint));
            }
        }
        let running = self.links.copies.running.lock().clone();
        let copies: Vec<Progress> = running.iter().filter_map(Weak::upgrade).map(|copy| *copy.lock()).collect();
        let total_bytes: u64 = copies.iter().map(|copy| copy.total_bytes).sum();
        if total_bytes == 0 {
            return None;
        }
        // The total does not include the indexes.
        let copied_bytes: u64 = copies.iter().map(|copy| copy.copied_bytes.min(copy.total_bytes)).sum();
        let (copied, total) = (copied_bytes >> 20, total_bytes.div_ceil(1 << 20));
        let shards = if copies.len() == 1 { "1 shard".to_owned() } else { format!("{} shards", copies.len()) };
        let what = format!("it is catching up on {shards}, and has copied {copied} of {total} MiB");
        let hint = if copies.iter().any(|copy| copy.is_urgent) {
            "keep it running: a majority needs its replicas, so it copies them without a rate limit".to_owned()
        } else {
            let rate =
                (self.config().catch_up_max_bytes_per_second() as f64 / f64::from(1 << 20) * 10.0).round() / 10.0;
            format!(
                "it copies up to {rate} MiB per second, which must be more than is written; to change that, run \
                 `tidelog config set broker all catch.up.max.bytes.per.second=N`"
            )
        };
        Some(Problem::limited(what, hint))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_space_that_shards_lack_is_added_up_with_one_reserve() {
        let copies = RunningCopies::default();
        let space = LacksSpace { needed: 50 << 20, kept: 7 << 20, free: 20 << 20 };
        (1..=8).for_each(|id| copies.failed(RaftGroupId(id), Cause::NoSpace, &io::Error::other(space)));
        let expected = "about 407 MiB are needed on the disk, with a reserve, but only 20 MiB are free";
        assert_eq!(copies.errors(Cause::NoSpace).unwrap(), expected);
    }
}
