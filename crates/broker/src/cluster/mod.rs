//! Work that involves other brokers.
//!
//! | module | job |
//! |---|---|
//! | `calls` | requests between brokers |
//! | `led_partition` | the partitions that this broker leads, and the records of coordinators in them |
//! | `coordinated` | finds the coordinator of a group or transaction |
//! | `own_records` | appends records that the broker itself writes to users' topics |
//! | `creation` | creates topics and partitions, and waits until they have leaders |
//! | `drain` | lets this broker drain itself |
//! | `replication` | raises the replication factor of all topics |
//! | `tiers` | asks which segments of other replicas are in the bucket |
//! | `lost_partitions` | recreates partitions whose replicas are all lost |
//! | `stateful_set` | the start and the stop of a pod of a Kubernetes StatefulSet |

pub(crate) mod calls;
pub(crate) mod coordinated;
pub(crate) mod creation;
mod drain;
pub(crate) mod led_partition;
pub(crate) mod lost_partitions;
pub(crate) mod own_records;
mod replication;
pub(crate) mod stateful_set;
mod tiers;
