//! Records in the bucket that an operator has accepted the loss of tiered segments. Backups that still reference these
//! segments count as complete, whichever broker they belong to and however old they are.

use std::collections::BTreeSet;
use std::io;

use bucket::Bucket;
use bytes::Bytes;

/// The folder with a marker for each lost object. Below it, the marker has the object's name.
const FOLDER: &str = "lost";

/// Records the loss of a segment's object as accepted. Blocks.
///
/// # Errors
/// The bucket can't be written.
pub fn accept_loss(bucket: &Bucket, object: &str) -> io::Result<()> {
    let content = Bytes::from_static(b"The loss of this segment was accepted with --accept-loss.\n");
    bucket.put(&format!("{FOLDER}/{object}"), &mut [Ok(content)].into_iter())
}

/// Returns the names of the objects whose loss was accepted. Blocks.
///
/// # Errors
/// The bucket can't be listed.
pub fn accepted_losses(bucket: &Bucket) -> io::Result<BTreeSet<String>> {
    let markers = bucket.list(FOLDER, None)?;
    Ok(markers.iter().filter_map(|(name, _)| Some(name.split_once('/')?.1.to_owned())).collect())
}
