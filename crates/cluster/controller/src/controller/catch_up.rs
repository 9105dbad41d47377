//! Catch-up for a member that needs log entries that the leader has purged. The leader's message (the offer) contains the
//! whole image, so there is nothing to fetch, only to check.

use std::fmt;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use disk::Disk;
use model::RaftGroupId;
use raft::{CatchUp, Conflict, Fetching, Kept, MemberId};

use crate::fsm::Published;
use crate::store;

/// The disk space that a manifest with its directory takes, however small the image is.
const MANIFEST_BYTES: u64 = 64 << 10;

pub(super) struct ImageCatchUp {
    pub(super) disk: Arc<dyn Disk>,
    pub(super) dir: PathBuf,
    pub(super) published: Arc<Published>,
}

impl ImageCatchUp {
    /// Checks that the offer has all commands of this member. An offer that can't be read halts the installation.
    fn check_history(&self, offer: &Bytes) -> io::Result<()> {
        let ours = self.published.image();
        if store::unpack(offer).is_ok_and(|theirs| theirs.image().history.lacks_end_of(&ours.history)) {
            return Err(io::Error::other(Conflict("the controller".to_owned())));
        }
        Ok(())
    }

    /// Checks the free disk space, since a member that fails to write the image must restart its Raft group. Four times
    /// the size of the image is a safe estimate: the manifest may write the old image again beside the new one, with some
    /// bytes more for each part.
    fn check_space(&self, offer: &Bytes) -> io::Result<()> {
        let needed = MANIFEST_BYTES + 4 * offer.len() as u64;
        if self.disk.available_bytes(&self.dir)? < needed {
            let reason = format!("the cluster's image needs {} KiB on the disk: free some space", needed >> 10);
            return Err(io::Error::new(io::ErrorKind::StorageFull, reason));
        }
        Ok(())
    }
}

impl CatchUp for ImageCatchUp {
    fn fetch(&self, _: RaftGroupId, _: MemberId, _: u64, offer: Bytes) -> Fetching {
        let checked = self.check_history(&offer).and_then(|()| self.check_space(&offer));
        // The result would guard fetched files, and there are none.
        Box::pin(std::future::ready(checked.map(|()| Box::new(()) as Kept)))
    }
}

impl fmt::Debug for ImageCatchUp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ImageCatchUp")
    }
}
