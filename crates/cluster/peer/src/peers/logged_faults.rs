//! Keeps the log short: a fault of another machine is logged once, and not with each attempt to connect.

use std::collections::BTreeSet;
use std::net::IpAddr;

use model::Mutex;

/// The maximum number of remembered faults, over all machines. This keeps a client with many addresses from filling the
/// log.
const MAX_NAMED: usize = 64;

/// The faults that were logged, by machine.
#[derive(Default)]
pub(crate) struct LoggedFaults(Mutex<BTreeSet<(IpAddr, String)>>);

impl LoggedFaults {
    /// Returns true if this fault should be logged now.
    pub(crate) fn is_new(&self, from: IpAddr, words: &str) -> bool {
        let mut named = self.0.lock();
        named.len() < MAX_NAMED && named.insert((from, words.to_owned()))
    }

    /// Forgets a machine's faults, since a connection with it has worked. A later fault is logged again.
    pub(crate) fn forget(&self, from: IpAddr) {
        self.0.lock().retain(|(named, _)| *named != from);
    }
}
