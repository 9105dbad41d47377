//! Lists the files and objects that a shard's manifest references, without starting the shard. Used for backups and for
//! replicas that are not running.

use std::collections::BTreeMap;
use std::path::Path;

use bytes::Bytes;
use log::{DescribedFile, SegmentObject};
use model::RaftGroupId;
use raft::Applied;

use crate::ShardError;
use crate::checkpoint::{Meta, PartitionRecord};
use crate::lifecycle::partition_dir;
use crate::manifest_keys::{META_KEY, PARTITION_PREFIX};
use crate::restore::{partition_of, unpack};

/// The data that a shard needs after a restart, in addition to its manifest and the journal.
#[derive(Default)]
pub struct Described {
    /// The last entry that the manifest includes.
    pub applied: Option<Applied>,
    /// The files of the segments that are not in the bucket.
    pub files: Vec<DescribedFile>,
    /// The objects of the other segments.
    pub objects: Vec<SegmentObject>,
}

/// Reads the `content` of a manifest. `topics` is the directory of all topics.
///
/// # Errors
/// A value can't be decoded.
pub fn describe(group: RaftGroupId, content: &BTreeMap<Bytes, Bytes>, topics: &Path) -> Result<Described, ShardError> {
    let meta = content.get(META_KEY).map(|value| unpack::<Meta>(group, value)).transpose()?;
    let mut described = Described { applied: meta.as_ref().map(Meta::applied), ..Described::default() };
    for (key, value) in content.iter().filter(|(key, _)| key.first() == Some(&PARTITION_PREFIX)) {
        let record: PartitionRecord = unpack(group, value)?;
        let dir = partition_dir(topics, &record.topic, partition_of(group, key)?, record.arrival);
        described.files.extend(record.log.files(&dir));
        described.objects.extend(record.log.objects(&dir));
    }
    Ok(described)
}
