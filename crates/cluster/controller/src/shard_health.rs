//! The interface through which the controller learns where new partitions would not work.

use std::collections::BTreeSet;
use std::fmt::Debug;

use model::{BrokerId, RaftGroupId};

use crate::forward::Alone;
use crate::image::ClusterImage;

/// Reports the current faults of shards and brokers. The cluster image does not record them.
pub trait ShardHealth: Send + Sync + Debug + 'static {
    /// Returns the current faults.
    fn faults(&self, image: &ClusterImage) -> Faults;
}

/// The faults that the placement of new partitions avoids.
#[derive(Debug, Default)]
pub struct Faults {
    /// The shards that get no new partitions, because they have no leader and will not elect one.
    pub leaderless: BTreeSet<RaftGroupId>,
    /// The brokers with a bad disk. They get new partitions only if the others are too few.
    pub impaired: BTreeSet<BrokerId>,
    /// The brokers that run with another data directory than the registered one. A new shard can't count on them.
    pub replaced: BTreeSet<BrokerId>,
}

impl ShardHealth for Alone {
    fn faults(&self, _: &ClusterImage) -> Faults {
        Faults::default()
    }
}
