//! The file `tidelog.leaders`, which has the process of the last leader of each Raft group.
//!
//! A broker that starts from an old snapshot of its volume can lead a term for a second time. Its entries then have the
//! same ids as those that it has forgotten, and only its process tells them apart ([`raft::Config::followed`]). The file
//! is written a moment after each election and at a stop, and may be deleted.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use disk::Disk;
use model::{Mutex, RaftGroupId};
use raft::LeaderProcess;

use crate::node::Node;

/// The interval at which the leaders are compared with the file.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// The maximum size of the file, which is enough for 40,000 groups.
const MAX_BYTES: u64 = 1 << 20;

/// The term and the incarnation of each group's leader. The file has this in MessagePack, and then its CRC-32.
type Leaders = BTreeMap<u32, (u64, u64)>;

/// The content of the file, and the lock of its writer.
#[derive(Default)]
pub(crate) struct FollowedLeaders(Mutex<Leaders>, tokio::sync::Mutex<()>);

pub(crate) fn path(data_dir: &Path) -> PathBuf {
    data_dir.join("tidelog.leaders")
}

impl FollowedLeaders {
    /// Reads the file. One that is missing or corrupt counts as empty.
    pub(crate) fn load(&self, disk: &dyn Disk, data_dir: &Path) {
        let bytes = disk::read_start(disk, &path(data_dir), MAX_BYTES).unwrap_or_default();
        if let Some((content, crc)) = bytes.split_last_chunk()
            && crc32fast::hash(content).to_le_bytes() == *crc
        {
            *self.0.lock() = rmp_serde::from_slice(content).unwrap_or_default();
        }
    }

    pub(crate) fn of(&self, group: RaftGroupId) -> Option<LeaderProcess> {
        self.0.lock().get(&group.0).map(|&(term, incarnation)| LeaderProcess { term, incarnation })
    }
}

/// Keeps the file up to date, until the broker stops.
pub(crate) async fn run(node: Arc<Node>) {
    while node.tick(CHECK_INTERVAL).await {
        save(&node).await;
    }
}

/// Writes the file if a leader has changed.
pub(crate) async fn save(node: &Node) {
    let _alone = node.links.followed.1.lock().await;
    let shards = node.shards.load_full();
    let of_shards = shards.iter().map(|(group, here)| (*group, here.shard.group().leader_process()));
    let running = of_shards.chain([(RaftGroupId::CONTROLLER, node.controller.group().leader_process())]);
    let is_new = |(group, leader): &(_, LeaderProcess)| node.links.followed.of(*group) != Some(*leader);
    let new: Vec<_> = running.filter_map(|(group, leader)| Some((group, leader?))).filter(is_new).collect();
    if new.is_empty() {
        return;
    }
    let mut leaders = node.links.followed.0.lock().clone();
    leaders.extend(new.iter().map(|(group, leader)| (group.0, (leader.term, leader.incarnation))));
    let image = node.image();
    leaders.retain(|group, _| !image.is_removed(RaftGroupId(*group)));
    let mut bytes = rmp_serde::to_vec(&leaders).expect("writing numbers to memory cannot fail");
    bytes.extend(crc32fast::hash(&bytes).to_le_bytes());
    let (disk, path) = (node.env.disk.clone(), path(&node.config().data_dir()));
    match node.env.blocking(move || disk::replace(&*disk, &path, &bytes)).await {
        Ok(()) => *node.links.followed.0.lock() = leaders,
        Err(err) => tracing::debug!(%err, "the leaders could not be saved"),
    }
}
