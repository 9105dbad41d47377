//! The path of a batch from a client to its shard, the Raft group that replicates its partition.
//!
//! | module | job |
//! |---|---|
//! | `admission`, `validation` | checks that a client may write a batch here; checks the batch itself |
//! | `pipeline` | prepares a request's batches, proposes them, and waits for them |
//! | `own_records` | appends the batches that services write, such as dead letters and the messages of queues |
//! | `backpressure` | delays requests while the disk is slower than the producers |
//! | `recompression` | compresses a batch again, if its topic asks for another codec |
//! | `schemas`, `known_schemas` | rejects records without a known schema, if their topic asks for it |
//! | `deadline` | limits the wait for a majority |
//! | `rejected` | the reason why a batch was rejected |

pub(crate) mod admission;
pub(crate) mod backpressure;
pub(crate) mod deadline;
pub(crate) mod known_schemas;
pub(crate) mod own_records;
pub(crate) mod pipeline;
pub(crate) mod recompression;
pub(crate) mod rejected;
pub(crate) mod schemas;
pub(crate) mod validation;
