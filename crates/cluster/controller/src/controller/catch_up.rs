//! Brings a broker up to date with a whole image in place of log entries: because the leader has purged them, or because
//! the broker can't write them.

use std::fmt;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use disk::Disk;
use model::RaftGroupId;
use raft::{CatchUp, Conflict, Fetching, Kept, MemberId};

use super::Controller;
use crate::fsm::Published;
use crate::image::ClusterImage;
use crate::store;

/// The disk space that a manifest with its directory takes, however small the image is.
const MANIFEST_BYTES: u64 = 64 << 10;

impl Controller {
    /// Returns the encoded image for [`adopt_image`](Self::adopt_image), or no bytes unless it is newer than `version`.
    pub fn image_after(&self, version: u64) -> Bytes {
        let image = self.image();
        if image.version() > version { store::pack(&image) } else { Bytes::new() }
    }

    /// Gives this broker's readers the newer image of another broker, without storing it.
    pub fn adopt_image(&self, encoded: &[u8]) {
        if let Ok(theirs) = store::unpack(encoded)
            && !theirs.image().history.lacks_end_of(&self.image().history)
        {
            self.inner.published.publish(theirs.image());
        }
    }
}

/// The leader's message (the offer) contains the whole image, so there is nothing to fetch, only to check.
pub(super) struct ImageCatchUp {
    pub(super) disk: Arc<dyn Disk>,
    pub(super) dir: PathBuf,
    pub(super) published: Arc<Published>,
}

impl ImageCatchUp {
    /// Checks that the offer has all commands of this member. An adopted image may rightly be newer. An offer that can't be
    /// read halts the installation.
    fn check_history(&self, offer: &Bytes) -> io::Result<()> {
        let ours = self.published.image();
        let conflicts =
            |theirs: &ClusterImage| theirs.version() >= ours.version() && theirs.history.lacks_end_of(&ours.history);
        if store::unpack(offer).is_ok_and(|theirs| conflicts(theirs.image())) {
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
