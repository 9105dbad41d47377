//! A disk that does not finish a read, a write or a sync, and reports no error either.

use std::time::Duration;

use crate::node::Node;
use crate::problem::{Effect, Problem};

/// The wait for one call from which it is reported.
const SLOW: Duration = Duration::from_secs(10);

/// The wait from which the broker is not ready. By then, clients' requests time out.
const HUNG: Duration = Duration::from_secs(30);

impl Node {
    /// Returns a problem if a disk has not responded for a while.
    pub fn hung_disk(&self) -> Option<Problem> {
        let wait = Some(self.env.disk.io_wait()).filter(|wait| *wait >= SLOW)?;
        Some(Problem::new(
            if wait < HUNG { Effect::Limited } else { Effect::Down },
            format!("a disk has not responded for {} s", wait.as_secs()),
            "check the data and journal volumes, and the kernel's log; the broker continues when the disk responds",
        ))
    }
}
