//! The path of a produced batch from the request to its shard (the Raft group that replicates its partition).
//!
//! | module | job |
//! |---|---|
//! | `admission` | checks a batch |
//! | `backpressure` | delays requests while the disk is slower than the producers |
//! | `disk_space` | rejects batches while there is too little free space |
//! | `recompression` | compresses a batch again, if its topic asks for another codec |
//! | `schemas` | rejects records without a known schema, if their topic asks for it |
//! | `rejected_batches` | rejects the batches that follow a rejected one of the same producer |
//! | `deadline` | limits the wait for a majority |
//! | `produced`, `response` | a batch and its result; the response with all results |

pub(crate) mod admission;
pub(crate) mod backpressure;
pub(crate) mod deadline;
pub(crate) mod disk_space;
pub(crate) mod known_schemas;
pub(crate) mod produced;
pub(crate) mod recompression;
pub(crate) mod rejected_batches;
pub(crate) mod response;
pub(crate) mod schemas;
