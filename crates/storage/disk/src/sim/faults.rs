//! The faults that a test has scheduled for injection.

use std::io::{self, ErrorKind};
use std::ops::Range;

use rustix::io::Errno;

/// A disk's scheduled faults and power state.
#[derive(Default)]
pub(super) struct Faults {
    /// True after a power cut.
    pub(super) crashed: bool,
    /// True if all mutating operations fail.
    pub(super) is_read_only: bool,
    /// The sequence number of the mutating operation at which the power fails.
    pub(super) crash_at: Option<u64>,
    /// The sequence number of the mutating operation that returns an error.
    pub(super) fail_at: Option<u64>,
    /// Pairs of a path substring and the number of syncs still to fail.
    pub(super) failing_syncs: Vec<(String, u32)>,
    /// Pairs of a path suffix and the number of opens still to fail with `EMFILE`.
    pub(super) failing_opens: Vec<(String, u32)>,
    /// Pairs of a path substring and an unreadable byte range.
    pub(super) failing_reads: Vec<(String, Range<u64>)>,
}

impl Faults {
    /// Returns an error after a power cut.
    pub(super) fn check_power(&self) -> io::Result<()> {
        if self.crashed { Err(power_is_off()) } else { Ok(()) }
    }

    /// Returns an error if a fault is planned for a read of these bytes.
    pub(super) fn check_read(&self, path: &str, range: Range<u64>) -> io::Result<()> {
        let touches = |bad: &Range<u64>| bad.start < range.end && range.start < bad.end;
        if self.failing_reads.iter().any(|(part, bad)| path.contains(part.as_str()) && touches(bad)) {
            Err(planned_error("read"))
        } else {
            Ok(())
        }
    }

    /// Returns true if a fault is planned for this sync, and consumes the fault.
    pub(super) fn use_sync_fault(&mut self, path: &str) -> bool {
        use_fault(&mut self.failing_syncs, |part| path.contains(part))
    }

    /// Returns `EMFILE` if a fault is planned for opening this path, and consumes the fault.
    pub(super) fn check_open(&mut self, path: &str) -> io::Result<()> {
        if use_fault(&mut self.failing_opens, |end| path.ends_with(end)) { Err(Errno::MFILE.into()) } else { Ok(()) }
    }
}

/// Returns true if a fault is planned for a path that `matches` accepts, and consumes the fault.
fn use_fault(planned: &mut [(String, u32)], matches: impl Fn(&str) -> bool) -> bool {
    match planned.iter_mut().find(|(path, count)| *count > 0 && matches(path)) {
        Some((_, count)) => {
            *count -= 1;
            true
        }
        None => false,
    }
}

pub(super) fn power_is_off() -> io::Error {
    io::Error::new(ErrorKind::BrokenPipe, "simulated: the disk has lost power")
}

pub(super) fn planned_error(what: &str) -> io::Error {
    io::Error::other(format!("simulated: {what} failed with an I/O error"))
}
