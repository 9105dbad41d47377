//! The interface through which the controller learns which shards have no leader.

use std::collections::BTreeSet;
use std::fmt::Debug;

use model::RaftGroupId;

use crate::forward::Alone;
use crate::image::ClusterImage;

/// What a broker knows about the leaders of shards. The cluster image does not record current leaders.
pub trait ShardHealth: Send + Sync + Debug + 'static {
    /// Returns the shards that get no new partitions, because they have no leader and will not elect one.
    fn leaderless_shards(&self, image: &ClusterImage) -> BTreeSet<RaftGroupId>;
}

impl ShardHealth for Alone {
    fn leaderless_shards(&self, _: &ClusterImage) -> BTreeSet<RaftGroupId> {
        BTreeSet::new()
    }
}
