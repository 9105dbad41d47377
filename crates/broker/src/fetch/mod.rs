//! Fetch requests.
//!
//! * `part` has the request parameters and the result for one partition.
//! * `read` reads many partitions once, within a budget of bytes.
//! * `remote` reads tiered segments in the background.
//! * `wait` waits until there are enough bytes for a response.
//! * `sessions` keeps the partitions of each client, so that a request names only the changes (KIP-227).
//! * `nearby` lets consumers read from a follower in their own rack (KIP-392).

mod nearby;
mod part;
mod read;
mod remote;
mod sessions;
mod wait;

pub(crate) use nearby::{DEBUGGING_CONSUMER, Nearness};
pub(crate) use part::{Read, Wanted};
pub(crate) use read::{READ_COMMITTED, Reader, check_epoch};
pub(crate) use remote::{RemoteReads, RemoteRequest};
pub(crate) use sessions::{Planned, Sessions};
pub(crate) use wait::{read_enough, read_once};

/// A partition as a request names it: by the topic's name or id.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Key {
    /// The topic's name in versions 0 to 12, and empty in later versions.
    pub(crate) name: wire::StrBytes,
    /// The topic's id in versions 13 and later (KIP-516), and nil in earlier versions.
    pub(crate) id: uuid::Uuid,
    pub(crate) partition: i32,
}
