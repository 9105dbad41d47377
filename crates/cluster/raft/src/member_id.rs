//! The identity of a member of a Raft group.

use std::fmt;

use model::BrokerId;
use uuid::Uuid;

/// One member of a Raft group, voter or learner: a broker *with* its data directory.
///
/// A broker that comes back with an empty directory has lost its votes and its acknowledged entries. So it is another
/// member, which a membership change has to admit.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Debug, Default)]
pub struct MemberId {
    /// `node.id` of the broker.
    pub broker: i32,
    /// The UUID of the broker's data directory.
    pub directory: Uuid,
}

impl MemberId {
    /// Returns the identity of `broker` while it keeps `directory`.
    pub fn new(broker: BrokerId, directory: Uuid) -> Self {
        MemberId { broker: broker.0, directory }
    }

    /// Returns the id of the broker.
    pub fn broker(self) -> BrokerId {
        BrokerId(self.broker)
    }
}

impl fmt::Display for MemberId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.broker, self.directory.as_simple())
    }
}
