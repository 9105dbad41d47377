//! A disk that finishes reads, writes or syncs late or never, and reports no error.

use std::time::Duration;

use journal::Latency;

use crate::leadership::conditions::SegmentWait;
use crate::node::Node;
use crate::problem::{Effect, Problem};

/// The wait for one call from which it is reported.
const SLOW: Duration = Duration::from_secs(10);

/// The same for a write of the journal, which holds up all others.
const STALLED: Duration = Duration::from_secs(3);

/// The wait from which the broker is not ready. By then, clients' requests time out.
const HUNG: Duration = Duration::from_secs(30);

/// The weight of each sample in the mean wait for segments. At four samples per second, the mean reflects five seconds.
const SAMPLE_WEIGHT: f64 = 0.05;

/// The largest sample. A single one must not make the disk slow, since the process may have been frozen.
const MAX_SAMPLE: Duration = Duration::from_secs(2);

impl Node {
    /// Returns how long a shard has been waiting for its files, which may be on another disk than the journal. A wait counts
    /// only as far as a call to a disk has taken that long too.
    fn current_segment_wait(&self) -> Duration {
        let stalls = self.shards.load().values().map(|here| here.shard.group().apply_stall()).max();
        stalls.unwrap_or_default().min(self.env.disk.io_wait())
    }

    /// Returns the time that the next write is likely to take.
    pub(crate) fn expected_write_time(&self) -> Duration {
        self.journal.latency().expected().max(self.segment_wait.lock().expected())
    }

    /// Updates the wait for segments. Call it four times per second.
    pub(crate) fn sample_segment_wait(&self) {
        let last = self.current_segment_wait();
        let mut wait = self.segment_wait.lock();
        let mean = wait.mean.mul_f64(1.0 - SAMPLE_WEIGHT) + last.min(MAX_SAMPLE).mul_f64(SAMPLE_WEIGHT);
        *wait = SegmentWait { last, mean };
    }

    /// Returns the mean time for which recent writes have waited for the journal, or in a cluster for segments.
    pub fn write_latency(&self) -> Duration {
        self.journal.latency().mean().max(self.segment_wait.lock().mean)
    }

    /// Returns a problem if a disk has not responded for a while, or if writes keep taking long.
    pub fn slow_disk(&self) -> Option<Problem> {
        let latency = self.journal.latency();
        // A journal that waits for free space is reported as full.
        let of_journal = if self.journal.out_of_space() { Duration::ZERO } else { latency.current() };
        let wait = self.env.disk.io_wait().max(of_journal);
        if wait >= SLOW || (of_journal >= STALLED && !latency.is_slow()) {
            return Some(Problem::new(
                if wait < HUNG { Effect::Limited } else { Effect::Down },
                format!("a disk has not responded for {} s", wait.as_secs()),
                "check the data and journal volumes, and the kernel's log; the broker continues when the disk responds",
            ));
        }
        let mean = self.write_latency();
        let what = if latency.is_slow() { "the journal" } else { "segments" };
        (mean >= Latency::SLOW).then(|| {
            Problem::limited(
                format!("the disk is slow: a write of {what} takes {} ms", mean.as_millis()),
                "check its volume, the IOPS limit, and the kernel's log; meanwhile, brokers with faster disks lead where they \
                 can",
            )
        })
    }
}
