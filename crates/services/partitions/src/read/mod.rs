//! Reads the records of many partitions for a client.
//!
//! | module | job |
//! |---|---|
//! | `part` | the parameters and the result for one partition |
//! | `once` | reads once, within a budget of bytes |
//! | `wait` | waits until there are enough bytes for a response |
//! | `turns` | the order in which the idle workers of a share group wake |
//! | `remote` | reads tiered segments in the background |
//! | `nearby` | lets consumers read from a follower in their own rack (KIP-392) |
//! | `beyond_copy` | decides if a reader that is ahead of a mirror's copy must wait |
//! | `refetches` | verifies the records that a client fetches again |
//! | `failed_reads` | remembers the partitions that can't be read |

pub(crate) mod beyond_copy;
pub(crate) mod failed_reads;
pub(crate) mod nearby;
pub(crate) mod once;
pub(crate) mod part;
pub(crate) mod refetches;
pub(crate) mod remote;
pub(crate) mod turns;
pub(crate) mod wait;
