//! Verifies that everything in a bucket can be restored, by reading all data that the backups' states and manifests
//! reference.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};

use bucket::{Bucket, MissingKey, is_transient};
use log::Trailer;

use crate::accepted_losses::accepted_losses;
use crate::location::{BackupLocation, brokers, is_corruption};
use crate::pieces::LocatedPiece;
use crate::plan::{Plan, RestoreError};
use crate::segments::missing_segments;
use crate::survey::Objects;

/// The maximum number of times that a backup is read when its broker replaces objects during the verification.
const MAX_ATTEMPTS: u32 = 10;

/// The result of a verification.
#[derive(Debug, Default)]
pub struct Verified {
    /// The objects that were read.
    pub read: Objects,
    /// For each broker with a complete backup, the time up to which it can be restored.
    pub restorable_ms: BTreeMap<i32, i64>,
    /// True if the bucket has a backup. Only its manifests tell which segments must exist.
    pub has_backups: bool,
    /// A line for each object that is missing, corrupt or unreadable.
    pub problems: BTreeSet<String>,
}

/// Reads and checks all tiered segments, and the newest state of each backup. Brokers may run meanwhile. `report` gets
/// the bytes that were read so far. Blocks.
///
/// # Errors
/// The bucket can't be read, or a key is missing.
pub fn verify(bucket: &Bucket, report: &mut dyn FnMut(u64)) -> io::Result<Verified> {
    let (brokers, mut segments) = (brokers(bucket)?, bucket.list("topics", None)?);
    let accepted = accepted_losses(bucket)?;
    segments.retain(|(name, _)| !accepted.contains(name));
    let verified = Verified { has_backups: !brokers.is_empty(), ..Verified::default() };
    // The bucket has responded, so a later outage is worth waiting for.
    let mut verifier = Verifier { bucket: bucket.with_long_retries(), verified, report };
    let lengths = verifier.segments(segments)?;
    for node in &brokers {
        verifier.backup(&BackupLocation::new(verifier.bucket.clone(), *node))?;
    }
    verifier.members(&brokers)?;
    let is_checked = |object: &log::SegmentObject| {
        lengths.get(&object.name).is_some_and(|length| length.is_none_or(|length| length == object.content_bytes))
    };
    for (_, error) in missing_segments(&verifier.bucket, &brokers, None, &is_checked)? {
        verifier.note(error)?;
    }
    Ok(verifier.verified)
}

struct Verifier<'a> {
    bucket: Bucket,
    verified: Verified,
    report: &'a mut dyn FnMut(u64),
}

impl Verifier<'_> {
    /// Records an error that concerns one object. Returns the error instead if it would affect other objects too: an
    /// outage, a missing key, or an unsupported format.
    fn note(&mut self, error: io::Error) -> io::Result<()> {
        if is_transient(&error) || MissingKey::is_cause_of(&error) || error.kind() == ErrorKind::Unsupported {
            return Err(error);
        }
        self.verified.problems.insert(error.to_string());
        Ok(())
    }

    /// Reads and verifies the listed segments. Returns the content length of each, or `None` for a segment that was
    /// reported as a problem.
    fn segments(&mut self, listed: Vec<(String, u64)>) -> io::Result<BTreeMap<String, Option<u64>>> {
        let (mut lengths, mut previous) = (BTreeMap::new(), None::<(String, Trailer)>);
        for (name, bytes) in listed.into_iter().filter(|(name, _)| name.ends_with(".segment")) {
            let trailer = Trailer::read(&self.bucket, &name, bytes);
            match trailer.and_then(|trailer| trailer.verify(&self.bucket, &name).map(|()| trailer)) {
                Ok(trailer) => {
                    if let Some(previous) = previous.filter(|_| !self.verified.has_backups) {
                        self.check_adjacent(&previous, (&name, &trailer))?;
                    }
                    self.verified.read.add(bytes);
                    lengths.insert(name.clone(), Some(trailer.content_bytes()));
                    previous = Some((name, trailer));
                }
                // Retention has deleted it since the listing. If a backup needs it, that is found later.
                Err(error) if error.kind() == ErrorKind::NotFound => previous = None,
                Err(error) => {
                    self.note(error)?;
                    lengths.insert(name, None);
                    previous = None;
                }
            }
            (self.report)(self.verified.read.bytes);
        }
        Ok(lengths)
    }

    /// Reports a gap in the offsets between two consecutive segments. Without a backup, only such a gap reveals a
    /// missing segment.
    fn check_adjacent(
        &mut self,
        (first_name, first): &(String, Trailer),
        (name, next): (&str, &Trailer),
    ) -> io::Result<()> {
        let folder = |name: &str| name.rsplit_once('/').map(|(folder, _)| folder.to_owned()).unwrap_or_default();
        let is_contiguous = [first, next].iter().all(|trailer| trailer.compacted == Some(false));
        if folder(first_name) != folder(name) || !is_contiguous || first.next_offset >= next.base_offset {
            return Ok(());
        }
        // Retention deletes the oldest segments first. If the first segment is gone by now, retention may have caused
        // the gap.
        match self.bucket.read(first_name, 0..1)() {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            read => read.and_then(|_| {
                let (from, to) = (first.next_offset, next.base_offset - 1);
                self.note(io::Error::other(format!("{} has no object for the offsets {from} to {to}", folder(name))))
            }),
        }
    }

    /// Reports the brokers of the cluster that have no backup. The newest heartbeat says which brokers there are.
    fn members(&mut self, with_backup: &BTreeSet<i32>) -> io::Result<()> {
        let mut owners = Vec::new();
        for node in with_backup {
            owners.extend(BackupLocation::new(self.bucket.clone(), *node).current()?.owner);
        }
        let all = owners.into_iter().max_by_key(|owner| owner.written_ms).unwrap_or_default().brokers;
        let problem = |node| format!("broker {node} of the cluster has no backup; check its remote.sync.ms");
        self.verified.problems.extend(all.difference(with_backup).map(problem));
        Ok(())
    }

    fn backup(&mut self, location: &BackupLocation) -> io::Result<()> {
        let mut good = BTreeSet::new();
        for attempt in 1.. {
            let current = location.current()?;
            let checked = location.plan(&current, None).and_then(|plan| {
                let problems = self.plan(location, &plan, &mut good)?;
                if problems.is_empty() { Ok(plan) } else { Err(RestoreError::Corrupt(problems)) }
            });
            match checked {
                Ok(plan) => {
                    let objects = plan.chain.state.objects.values();
                    self.verified.read.count += objects.filter(|object| object.unused_ms.is_none()).count() as u64;
                    self.verified.restorable_ms.insert(location.node, plan.time_ms());
                }
                Err(RestoreError::Io(error)) => self.note(error)?,
                Err(_) if attempt < MAX_ATTEMPTS && location.current()?.state() != current.state() => continue,
                Err(RestoreError::Corrupt(problems)) => self.verified.problems.extend(problems),
                Err(error) => drop(self.verified.problems.insert(format!("broker {}: {error}", location.node))),
            }
            break;
        }
        Ok(())
    }

    /// Reads the pieces of a plan that are not among the `good` ones yet, and returns its problems.
    fn plan(
        &mut self,
        location: &BackupLocation,
        plan: &Plan,
        good: &mut BTreeSet<LocatedPiece>,
    ) -> io::Result<Vec<String>> {
        let (state, mut problems) = (&plan.chain.state, Vec::from_iter(plan.gaps.clone()));
        problems.extend(plan.corrupt_batches().map(|problem| format!("broker {}: {problem}", location.node)));
        let pieces: Vec<_> = state.located_pieces()?.into_iter().filter(|piece| !good.contains(piece)).collect();
        location.read_pieces(&pieces, &mut |piece, content| {
            match content {
                Ok(_) => drop(good.insert(piece.clone())),
                Err(problem) => problems.push(problem),
            }
            self.verified.read.bytes += piece.bytes;
            (self.report)(self.verified.read.bytes);
            Ok(())
        })?;
        let shards = match location.checkpoints(state) {
            Err(error) if is_corruption(&error) => return Ok([problems, vec![error.to_string()]].concat()),
            checkpoints => checkpoints?.shards,
        };
        for file in shards.iter().flat_map(|(_, described)| &described.files) {
            let name = file.path.to_string_lossy();
            let pieces = state.files.get(&*name).into_iter().flat_map(|copied| copied.pieces.values());
            if pieces.map(|piece| piece.bytes).sum::<u64>() != file.bytes {
                problems.push(format!("the backup of broker {} lacks a part of {name}", location.node));
            }
        }
        Ok(problems)
    }
}
