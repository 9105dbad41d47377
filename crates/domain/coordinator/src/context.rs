//! The arguments that each call of [`Groups`](crate::Groups) needs besides the request.

use crate::cluster::Cluster;
use crate::store::GroupStore;

/// The time, the replicated groups, and the cluster's metadata.
#[derive(Clone, Copy)]
pub struct Context<'a> {
    /// The time in milliseconds. It should not go backwards, or sessions last longer.
    pub now_ms: i64,
    /// The store of the same partition. Apply a write to it before you call [`Groups::written`](crate::Groups::written)
    /// for the write.
    pub store: &'a GroupStore,
    /// The cluster's metadata.
    pub cluster: &'a dyn Cluster,
}
