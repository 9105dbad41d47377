//! The status of a Raft group: its leader, its term, and whether it can be used.

use model::BrokerId;

/// The status of a group as this member sees it. Watch it with [`crate::Group::status`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Status {
    /// The leader, as far as this member knows.
    pub leader: Option<BrokerId>,
    /// The current term, which only grows.
    pub term: u64,
    /// On the leader: true once the first entry of its term, and so all earlier entries, have been passed to the state
    /// machine. The leader may then serve requests. False while no majority has responded to the leader for a second.
    /// On other members: true if the leader is known.
    pub ready: bool,
    /// True if the group has stopped permanently, by a shutdown or a storage failure.
    pub stopped: bool,
    /// True if the group has stopped because storage failed. Only a restart helps.
    pub failed: bool,
}
