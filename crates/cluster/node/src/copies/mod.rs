//! Copies records from one broker to another outside of Raft log replication.
//!
//! | module | job |
//! |---|---|
//! | `catch_up` | a shard's state, for a member that lacks entries |
//! | `batch_repair`, `repair_requests` | corrupt batches, replaced by those of another replica |
//! | `progress` | the state of the running catch-ups, for the cluster's status |
//! | `lost_batches` | batches that are corrupt on all replicas |
//! | `throttle` | the rate limit for copies |

pub(crate) mod batch_repair;
pub(crate) mod catch_up;
pub(crate) mod lost_batches;
pub(crate) mod progress;
pub(crate) mod repair_requests;
pub(crate) mod throttle;
