//! Changes of the cluster that take several steps of the controller, or wait for their effect.
//!
//! | module | job |
//! |---|---|
//! | `creation` | creates topics and partitions, and waits until they have leaders |
//! | `reserved_names` | the names that mirrors keep for their copies |
//! | `drain` | lets this broker drain itself |
//! | `replication_factor` | raises the replication factor of all topics |
//! | `lost_partitions` | recreates partitions whose replicas are all lost |

pub(crate) mod creation;
pub(crate) mod drain;
pub(crate) mod lost_partitions;
pub(crate) mod replication_factor;
pub(crate) mod reserved_names;
