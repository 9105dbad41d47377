//! The names of a broker's objects in the bucket.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};

use bucket::Bucket;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

/// The location of a broker's backup in a bucket.
#[derive(Clone)]
pub struct BackupLocation {
    pub(crate) bucket: Bucket,
    /// The `node.id` of the broker.
    pub(crate) node: i32,
}

/// An object of a backup. The numbers in a stream have no gaps.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
pub(crate) struct ObjectId {
    pub(crate) number: u64,
    pub(crate) stream: Uuid,
}

impl BackupLocation {
    /// Returns the location for the broker with this `node.id`.
    pub fn new(bucket: Bucket, node: i32) -> Self {
        BackupLocation { bucket, node }
    }

    pub(crate) fn folder(&self) -> String {
        format!("brokers/{}", self.node)
    }

    pub(crate) fn name(&self, id: ObjectId) -> String {
        format!("{}/{}/{:020}", self.folder(), id.stream, id.number)
    }

    /// Lists the objects of all streams, in the order of their numbers.
    pub(crate) fn list(&self) -> io::Result<BTreeSet<ObjectId>> {
        Ok(self.bucket.list(&self.folder(), None)?.iter().filter_map(|(name, _)| parse(name)).collect())
    }

    /// Returns the number of the last object in the stream of `from`. Returns `None` if that number is lower than
    /// `from.number`, or if listing is denied.
    pub(crate) fn last_listed(&self, from: ObjectId) -> io::Result<Option<u64>> {
        let before = self.name(ObjectId { number: from.number.saturating_sub(1), ..from });
        let after = (from.number > 0).then_some(&*before);
        match self.bucket.list(&format!("{}/{}", self.folder(), from.stream), after) {
            Err(error) if error.kind() == ErrorKind::PermissionDenied => Ok(None),
            listed => {
                let numbers = listed?.into_iter().filter_map(|(name, _)| Some(parse(&name)?.number));
                Ok(numbers.max().filter(|last| *last >= from.number))
            }
        }
    }
}

fn parse(name: &str) -> Option<ObjectId> {
    let mut parts = name.rsplit('/');
    Some(ObjectId { number: parts.next()?.parse().ok()?, stream: parts.next()?.parse().ok()? })
}

/// Returns the ids of the brokers that have objects in the bucket.
///
/// # Errors
/// The bucket can't be listed.
pub fn brokers(bucket: &Bucket) -> io::Result<BTreeSet<i32>> {
    Ok(bucket.list("brokers", None)?.iter().filter_map(|(name, _)| name.split('/').nth(1)?.parse().ok()).collect())
}

/// Returns true if the error of a read means that the object is missing, truncated or corrupt.
pub fn is_corruption(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::NotFound | ErrorKind::UnexpectedEof | ErrorKind::InvalidData)
}
