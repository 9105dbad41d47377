//! The result of a call of [`Groups`](crate::Groups): replies to send, and records to write.

use internal_topic::KeyValue;

use crate::reply::Reply;
use crate::request::InTransaction;

/// The id of a request that waits for its reply. The driver (`crates/services/groups`) chooses the id, and uses it to
/// route the reply. Each request gets exactly one [`Reply`], unless the process ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CallerId(pub u64);

/// The id of a [`Write`] until its result is known.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct WriteId(pub u64);

/// Records to append to the partition of `__consumer_offsets`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Write {
    /// The id to pass to [`Groups::written`](crate::Groups::written).
    pub id: WriteId,
    /// The group that the records are about.
    pub group: String,
    /// The records. Either all or none of them must be applied.
    pub records: Vec<KeyValue>,
    /// The transaction with which the records take effect, if they belong to one.
    pub transaction: Option<InTransaction>,
}

/// The work for the driver (`crates/services/groups`) after a call: send the replies, and propose the writes. Propose
/// them in the order of the list, and after the writes of earlier calls.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Effects {
    /// The replies to send now.
    pub replies: Vec<(CallerId, Reply)>,
    /// The records to make durable.
    pub writes: Vec<Write>,
}

impl Effects {
    /// Adds the effects of a later call.
    pub fn append(&mut self, later: Effects) {
        self.replies.extend(later.replies);
        self.writes.extend(later.writes);
    }
}
