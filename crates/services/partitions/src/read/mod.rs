//! Reads the records of many partitions for a client.
//!
//! | module | job |
//! |---|---|
//! | `part` | the parameters and the result for one partition |
//! | `once` | reads once, within a budget of bytes |
//! | `wait` | waits until there are enough bytes for a response |
//! | `remote` | reads tiered segments in the background |
//! | `nearby` | lets consumers read from a follower in their own rack (KIP-392) |
//! | `failed_reads` | remembers the partitions that can't be read |

pub(crate) mod failed_reads;
pub(crate) mod nearby;
pub(crate) mod once;
pub(crate) mod part;
pub(crate) mod remote;
pub(crate) mod wait;
