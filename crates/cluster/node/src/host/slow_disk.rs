//! A disk that finishes reads, writes or syncs late or never, and reports no error.

use std::time::Duration;

use crate::node::Node;
use crate::problem::{Effect, Problem};

/// The wait for one call from which it is reported.
const SLOW: Duration = Duration::from_secs(10);

/// The same for a write of the journal, which holds up all others.
const STALLED: Duration = Duration::from_secs(3);

/// The wait from which the broker is not ready. By then, clients' requests time out.
const HUNG: Duration = Duration::from_secs(30);

impl Node {
    /// Returns a problem if a disk has not responded for a while, or if the journal's writes keep taking long.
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
        latency.is_slow().then(|| {
            Problem::limited(
                format!("the disk is slow: a write of the journal takes {} ms", latency.mean().as_millis()),
                "check the journal's volume, its IOPS limit, and the kernel's log; meanwhile, brokers with faster disks lead \
                 where they can",
            )
        })
    }
}
