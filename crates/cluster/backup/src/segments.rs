//! Checks the tiered segments that backups need. A backup does not contain these segments, but its manifests reference
//! them.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::path::Path;

use bucket::{Bucket, is_transient};
use controller::ClusterImage;
use log::SegmentObject;
use manifest::Manifest;
use model::RaftGroupId;
use shard::Described;

use crate::accepted_losses::accepted_losses;
use crate::location::{BackupLocation, is_corruption};
use crate::pieces::CONCURRENT_READS;
use crate::plan::RestoreError;
use crate::state::State;

/// The content of the manifests in a backup.
#[derive(Default)]
pub(crate) struct Checkpoints {
    image: ClusterImage,
    pub(crate) shards: Vec<(RaftGroupId, Described)>,
}

/// Returns the segments that can't be read, each with its error. Blocks.
///
/// # Errors
/// The bucket is unreachable.
pub fn probe_segments(bucket: &Bucket, objects: &[SegmentObject]) -> io::Result<Vec<(SegmentObject, io::Error)>> {
    let mut failed = Vec::new();
    for batch in objects.chunks(CONCURRENT_READS) {
        for (object, probe) in batch.iter().map(|object| (object, object.probe(bucket))).collect::<Vec<_>>() {
            match probe() {
                Err(error) if is_transient(&error) => return Err(error),
                probed => failed.extend(probed.err().map(|error| (object.clone(), error))),
            }
        }
    }
    Ok(failed)
}

/// Returns the segments that the backups of these brokers need at `until_ms`, and that can't be read, each with its
/// error. Skips the segments for which `is_checked` is true, and those whose loss was accepted. Blocks.
///
/// # Errors
/// The bucket can't be read.
pub fn missing_segments(
    bucket: &Bucket,
    brokers: &BTreeSet<i32>,
    until_ms: Option<i64>,
    is_checked: &dyn Fn(&SegmentObject) -> bool,
) -> io::Result<Vec<(SegmentObject, io::Error)>> {
    let needed: Vec<_> = needed(bucket, brokers, until_ms)?.into_iter().filter(|it| !is_checked(it)).collect();
    let mut failed = probe_segments(bucket, &needed)?;
    if !failed.is_empty() {
        // A running broker may have deleted segments meanwhile, but only those that its backup no longer references.
        let still_needed = self::needed(bucket, brokers, until_ms)?;
        let accepted = accepted_losses(bucket)?;
        failed.retain(|(object, _)| still_needed.contains(object) && !accepted.contains(&object.name));
    }
    Ok(failed)
}

/// Returns the segments in the newest manifest of each shard, across all brokers: after a restore, the other replicas
/// catch up with the newest replica. Skips removed shards, which an old backup may still have, and corrupt backups,
/// which are reported elsewhere.
fn needed(bucket: &Bucket, brokers: &BTreeSet<i32>, until_ms: Option<i64>) -> io::Result<BTreeSet<SegmentObject>> {
    let mut newest: BTreeMap<RaftGroupId, Described> = BTreeMap::new();
    let mut images = Vec::new();
    for location in brokers.iter().map(|node| BackupLocation::new(bucket.clone(), *node)) {
        let Checkpoints { image, shards } = location.checkpoints_at(until_ms)?;
        images.push(image);
        for (group, described) in shards {
            let index = |described: &Described| described.applied.as_ref().map(|applied| applied.id);
            if newest.get(&group).is_none_or(|known| index(known) <= index(&described)) {
                newest.insert(group, described);
            }
        }
    }
    newest.retain(|group, _| !images.iter().any(|image| image.is_removed(*group)));
    Ok(newest.into_values().flat_map(|described| described.objects).collect())
}

impl BackupLocation {
    fn checkpoints_at(&self, until_ms: Option<i64>) -> io::Result<Checkpoints> {
        loop {
            let current = self.current()?;
            let checkpoints = match self.plan(&current, until_ms) {
                Err(RestoreError::Io(error)) => return Err(error),
                Err(_) => return Ok(Checkpoints::default()),
                Ok(plan) => self.checkpoints(&plan.chain.state),
            };
            match checkpoints {
                Err(error) if is_corruption(&error) && self.current()?.state() != current.state() => {}
                Err(error) if is_corruption(&error) => return Ok(Checkpoints::default()),
                checkpoints => return checkpoints,
            }
        }
    }

    /// Reads the manifests in a state.
    pub(crate) fn checkpoints(&self, state: &State) -> io::Result<Checkpoints> {
        let invalid = |problem: String| io::Error::new(ErrorKind::InvalidData, problem);
        let all_pieces = state.located_pieces()?;
        let mut found = Checkpoints::default();
        for (name, file) in &state.files {
            let group = name.strip_prefix("groups/").and_then(|rest| rest.split('/').next()?.parse().ok());
            let Some(group) = group.map(RaftGroupId) else { continue };
            let pieces: Vec<_> = all_pieces.iter().filter(|piece| piece.file == *name).cloned().collect();
            let mut bytes = vec![0; file.bytes as usize];
            self.read_pieces(&pieces, &mut |piece, content| {
                let target = bytes.get_mut(piece.at as usize..(piece.at + piece.bytes) as usize);
                let target = target.ok_or_else(|| invalid(format!("{name} has a piece beyond its end")))?;
                content.map(|content| target.copy_from_slice(content)).map_err(invalid)
            })?;
            let content =
                Manifest::decode(Path::new(name), &bytes.into()).map_err(|error| invalid(error.to_string()))?;
            if group == RaftGroupId::CONTROLLER {
                // Without the image, no shard counts as removed.
                found.image = controller::checkpointed_image(&content).unwrap_or_default();
            } else {
                let described = shard::describe(group, &content, Path::new("topics"));
                found.shards.push((group, described.map_err(|error| invalid(error.to_string()))?));
            }
        }
        Ok(found)
    }
}
