//! The kinds of faults.

use std::time::Duration;

/// A kind of fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fault {
    /// A broker stops, dies, or loses power, and comes back.
    Down(Down),
    /// A broker freezes (SIGSTOP), and resumes.
    Pause,
    /// The disk fills up, and later has space again.
    FullDisk,
    /// An fsync fails, of a file whose path contains this text.
    FailedSync(&'static str),
    /// Any write, sync or rename fails once.
    FailedOperation,
    /// Files whose path contains this text cannot be read for a while.
    Unreadable(&'static str),
    /// A bit is wrong for a while, in a file whose path contains this text.
    FlippedBit(&'static str),
    /// Connections of clients break.
    CutConnections,
    /// The wall clock of a broker jumps.
    ClockJump,
    /// Brokers cannot reach each other for a while.
    Partition(Cut),
    /// Some links fail for long, while each broker can still reach all others through some of them. The cluster must keep
    /// working meanwhile.
    PartialPartition,
    /// Messages from and to a broker are slow.
    SlowLinks,
    /// Connections of a broker to other brokers break.
    BreakLinks,
    /// All brokers go down at once.
    AllDown(Down),
    /// One broker goes down, freezes or is cut off while the others are well. They must take over at once.
    Failover,
    /// A broker comes back with an empty disk. This happens once in a run.
    Wipe,
    /// A broker loses its disk, and is restored from its backup. This happens once in a run, in place of a wipe.
    Restore,
    /// The same, while one other broker is behind, and one that has the newest entries is down.
    RestoreWithoutNewest,
    /// A standalone broker freezes, and a standby takes over from its backup. Then the first one resumes.
    Standby,
    /// A broker loses power while a second one is behind, and the third one freezes. The first two then elect a leader.
    #[cfg_attr(not(test), expect(dead_code, reason = "other faults do this by chance, too rarely for a test"))]
    PowerCutWithoutNewest,
    /// A new broker joins. This happens once in a run.
    Join,
}

/// A fault of a disk that lasts while its broker runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BadDisk {
    /// Each sync takes this long.
    Slow(Duration),
    /// The same on all brokers.
    AllSlow(Duration),
    /// No write ends.
    Stalled,
    /// Less than the reserve is free.
    Full,
    /// Each write fails.
    ReadOnly,
    /// A bit of a segment is wrong.
    Corrupt,
}

impl BadDisk {
    /// Returns true if the broker still counts for a majority.
    pub(crate) fn can_write(self) -> bool {
        matches!(self, BadDisk::Slow(_) | BadDisk::AllSlow(_) | BadDisk::Corrupt)
    }

    /// Returns the time of a sync that a write may have to wait for.
    pub(crate) fn sync_time(self) -> Duration {
        match self {
            BadDisk::Slow(time) | BadDisk::AllSlow(time) => time,
            _ => Duration::ZERO,
        }
    }
}

/// The messages that a network partition stops.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cut {
    /// All between one broker and the others.
    Full,
    /// All between two brokers. Both still reach the others.
    Pair,
    /// Those from one broker to the others.
    Outbound,
    /// Those from the others to one broker.
    Inbound,
}

/// The links that a partial partition breaks, for brokers in some order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Shape {
    /// That between the first two.
    OneLink,
    /// That from the first to the second.
    OneWay,
    /// All but those between neighbors.
    Chain,
    /// The same, with the first and the last as neighbors.
    Ring,
    /// All but those of the first.
    Star,
}

impl Shape {
    pub(crate) const ALL: [Shape; 5] = [Shape::OneLink, Shape::OneWay, Shape::Chain, Shape::Ring, Shape::Star];

    /// Returns the broken links, each as sender and receiver.
    pub(crate) fn broken_links(self, brokers: &[i32]) -> Vec<(i32, i32)> {
        let is_broken = |&(from, to): &(usize, usize)| match self {
            Shape::OneLink => from + to == 1,
            Shape::OneWay => (from, to) == (0, 1),
            Shape::Chain => from.abs_diff(to) > 1,
            Shape::Ring => (2..brokers.len() - 1).contains(&from.abs_diff(to)),
            Shape::Star => from != to && from != 0 && to != 0,
        };
        let all = (0..brokers.len()).flat_map(|from| (0..brokers.len()).map(move |to| (from, to)));
        all.filter(is_broken).map(|(from, to)| (brokers[from], brokers[to])).collect()
    }
}

/// The way in which a broker goes down.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Down {
    /// The broker stops in order.
    Stop,
    /// The process dies, but the machine stays on.
    Kill,
    /// The machine loses power, and unsynced writes are lost.
    PowerCut,
}
