//! Copies a log from another replica: only the segments that are missing here, or differ.
//!
//! A segment that neither replica has compacted has the same bytes on both, so only its missing end is fetched.
//! Compaction runs on each replica separately, and may have removed tombstones. So a compacted segment is fetched
//! whole. Files are fetched into the stage, a staging directory outside the log. Then [`adopt`](PartitionLog::adopt)
//! moves them into the log.
//!
//! The holes that the other replica could not repair are not fetched. They are zeros here, and are fenced until they are
//! repaired like any other corruption.

mod adopt;
mod batches;
mod stage;

use std::collections::{BTreeMap, VecDeque};
use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::BytesMut;
use disk::{Disk, File, Open, pace_write_back};
use serde::{Deserialize, Serialize};

use crate::log_state::SharedLog;
use crate::segments::name::{Kind, Name};
use crate::segments::segment::{Segment, SegmentInfo};
use crate::{Hole, LogDescription, LogError, PartitionLog};
pub(crate) use batches::Batches;
use stage::StagedFiles;

/// The maximum number of bytes in one response.
pub const PIECE_BYTES: usize = 128 * 1024;

/// The unit in which most file systems allocate space.
const BLOCK_BYTES: u64 = 4096;

/// A range of bytes in a file of a segment. The file's name is the one on the replica that has the file.
///
/// Brokers send this to each other, also between versions. So no field may be renamed or change its meaning.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Piece {
    base_offset: i64,
    /// The width of the file name, which compaction changes: see [`Name`].
    digits: u8,
    /// The number of the [`Kind`].
    kind: u8,
    position: u64,
    bytes: u64,
}

impl Piece {
    /// Returns the base offset of the piece's segment.
    pub fn base_offset(&self) -> i64 {
        self.base_offset
    }

    /// Reads the piece from the partition's directory `dir`. Returns at most `max_bytes` bytes, and fewer at the end
    /// of the file. An index that can't be read counts as empty, and the receiver rebuilds it.
    ///
    /// # Errors
    /// Errors of the disk; `InvalidInput` if there is no such kind of file.
    pub fn read(&self, disk: &dyn Disk, dir: &Path, max_bytes: usize) -> io::Result<Vec<u8>> {
        let name = Name { base_offset: self.base_offset, digits: self.digits };
        let kind = Kind::ALL.into_iter().find(|kind| *kind as u8 == self.kind);
        let kind = kind.ok_or_else(|| io::Error::new(io::ErrorKind::InvalidInput, "no kind of file of a segment"))?;
        match self.read_from(disk, &kind.path(dir, name), max_bytes) {
            Err(_) if kind != Kind::Log => Ok(Vec::new()),
            read => read,
        }
    }

    fn read_from(&self, disk: &dyn Disk, path: &Path, max_bytes: usize) -> io::Result<Vec<u8>> {
        let file = disk.open(path, Open::Read)?;
        let mut bytes = vec![0; usize::try_from(self.bytes).unwrap_or(usize::MAX).min(max_bytes)];
        let mut read = 0;
        while read < bytes.len() {
            match file.read_at(&mut bytes[read..], self.position + read as u64)? {
                0 => break,
                more => read += more,
            }
        }
        bytes.truncate(read);
        Ok(bytes)
    }
}

/// The transfer of one log from another replica to the stage, piece by piece.
///
/// Its methods block. A transfer that is begun again keeps the good batches that are already in the stage.
pub struct Transfer {
    disk: Arc<dyn Disk>,
    stage: PathBuf,
    /// The files that are not complete yet. The first one is fetched now.
    files: VecDeque<IncomingFile>,
}

/// A file that is being fetched. All positions are those in the other replica's file.
struct IncomingFile {
    name: Name,
    kind: Kind,
    /// The name of the file in the stage.
    staged: String,
    /// The position at which the staged part begins.
    from: u64,
    /// The position up to which the stage has the file.
    written: u64,
    /// The position of the file's end.
    end: u64,
    /// Received bytes that are not written yet: less than a batch.
    pending: BytesMut,
    batches: Batches,
    /// The holes that are not skipped yet, in order.
    holes: VecDeque<Hole>,
    file: Option<Arc<dyn File>>,
}

impl Transfer {
    /// Determines which files to fetch for the log `theirs`. Omits data that is in `ours` or in the stage. `tag`
    /// identifies the snapshot that `theirs` describes. Compacted files that were staged for another snapshot can't be reused.
    pub fn begin(
        disk: Arc<dyn Disk>,
        ours: Option<&PartitionLog>,
        theirs: &LogDescription,
        stage: &Path,
        tag: &str,
    ) -> Result<Transfer, LogError> {
        let plans = plans_from(ours, theirs)?;
        let in_stage = StagedFiles::open(&*disk, stage)?;
        let mut files = VecDeque::new();
        for plan in &plans {
            let Some((from, first_offset)) = plan.missing.start_in(&plan.theirs) else { continue };
            let tag_of_log = if plan.is_pristine { "" } else { tag };
            // An earlier transfer may have begun at an earlier position, when the local log was shorter. Continue that
            // transfer's staged file.
            let staged_from = in_stage.start_of(plan.theirs.name(), tag_of_log, from).unwrap_or(from);
            let first_offset = if staged_from < from { plan.theirs.base_offset } else { first_offset };
            let from = staged_from;
            for kind in Kind::ALL {
                let (from, tag) = if kind == Kind::Log { (from, tag_of_log) } else { (0, tag) };
                let staged = stage::file_name(plan.theirs.name(), kind, from, tag);
                let batches = Batches::new(first_offset, plan.end);
                let end = plan.theirs.bytes_of(kind);
                let name = plan.theirs.name();
                let pending = BytesMut::new();
                // A segment that is fetched whole replaces the local one, which may have the only intact copy of a hole.
                let is_skipped = |hole: &&Hole| from > 0 || !ours.is_some_and(|log| log.has_batches_of(hole));
                let holes = plan.holes.iter().filter(|_| kind == Kind::Log).filter(is_skipped).cloned().collect();
                if end > from {
                    files.push_back(IncomingFile {
                        name,
                        kind,
                        staged,
                        from,
                        written: from,
                        end,
                        pending,
                        batches,
                        holes,
                        file: None,
                    });
                }
            }
        }
        in_stage.remove_all_but(&*disk, |name| files.iter().any(|file| file.staged == name))?;
        let mut transfer = Transfer { disk, stage: stage.to_owned(), files };
        transfer.resume_staged_files(&in_stage)?;
        transfer.finish_whole_files()?;
        Ok(transfer)
    }

    /// Returns the bytes that the rest of the transfer needs on the disk. The missing end of a segment counts twice,
    /// since it is copied when the log adopts it.
    pub fn room_bytes(&self) -> u64 {
        let room = |file: &IncomingFile| file.end - file.written + if file.from > 0 { file.end - file.from } else { 0 };
        self.files.iter().map(room).sum()
    }

    /// Returns the next piece to fetch, or `None` if everything is in the stage.
    pub fn next(&self) -> Option<Piece> {
        let file = self.files.front()?;
        let position = file.written + file.pending.len() as u64;
        let bytes = (file.stop() - position).min(PIECE_BYTES as u64);
        let Name { base_offset, digits } = file.name;
        Some(Piece { base_offset, digits, kind: file.kind as u8, position, bytes })
    }

    /// Returns the first offset that is still missing in the current segment, or `None` while an index is fetched.
    pub fn next_offset(&self) -> Option<i64> {
        self.files.front().filter(|file| file.kind == Kind::Log).map(|file| file.batches.next_offset())
    }

    /// Writes received bytes to the stage: the piece that [`next`](Self::next) returned, or the first part of it. An
    /// empty slice means that the other replica's file has ended.
    ///
    /// # Errors
    /// Corrupt bytes, and errors of the disk. The bytes of earlier calls stay in the stage.
    pub fn take(&mut self, bytes: &[u8]) -> Result<(), LogError> {
        let (disk, stage) = (self.disk.clone(), self.stage.clone());
        let Some(file) = self.files.front_mut() else { return Ok(()) };
        let path = stage.join(&file.staged);
        let missing =
            usize::try_from(file.stop() - file.written).unwrap_or(usize::MAX).saturating_sub(file.pending.len());
        if bytes.is_empty() && file.kind != Kind::Log {
            self.files.pop_front(); // the other replica has lost this index; rebuild ours later
            return self.finish_whole_files();
        }
        if bytes.is_empty() || bytes.len() > missing {
            let source = io::Error::new(io::ErrorKind::UnexpectedEof, "the other replica's file has another length");
            return Err(LogError::Io { path, source });
        }
        file.pending.extend_from_slice(bytes);
        let whole = match file.kind {
            Kind::Log => file.batches.whole_in(&file.pending).map_err(|err| corrupt(&path, file.written, err))?,
            Kind::OffsetIndex | Kind::TimeIndex => file.pending.len(),
        };
        let whole = file.pending.split_to(whole);
        if !whole.is_empty() {
            let (out, position) = (file.open(&*disk, &stage)?, file.written - file.from);
            out.write_all_at(&[IoSlice::new(&whole)], position).map_err(LogError::io(&path))?;
            file.written += whole.len() as u64;
            pace_write_back(&*out, position, file.written - file.from);
        }
        if file.written + file.pending.len() as u64 == file.stop() && !file.pending.is_empty() {
            return Err(corrupt(&path, file.written, "the segment ends within a batch".to_owned()));
        }
        self.finish_whole_files()
    }

    /// Advances to the next byte to fetch. Syncs the complete files of batches now, so that little is left to sync when the
    /// log adopts them. Indexes are hints, and wait for the checkpoint.
    fn finish_whole_files(&mut self) -> Result<(), LogError> {
        while let Some(first) = self.files.front_mut() {
            first.skip_holes(&*self.disk, &self.stage)?;
            let Some(file) = self.files.pop_front_if(|file| file.written == file.end) else { break };
            if let Some(open) = file.file.filter(|_| file.kind == Kind::Log) {
                sync_or_remove(&*self.disk, self.stage.join(&file.staged), &*open)?;
            }
        }
        Ok(())
    }

    /// Continues with the files that are in the stage. A crash may have damaged them, so only the batches before the
    /// first bad one are kept. Indexes have no checksum, so they are fetched again from the start.
    fn resume_staged_files(&mut self, in_stage: &StagedFiles) -> Result<(), LogError> {
        let mut buffer = vec![0; PIECE_BYTES];
        for incoming in self.files.iter_mut().filter(|file| in_stage.holds(&file.staged)) {
            let path = self.stage.join(&incoming.staged);
            let file = incoming.open(&*self.disk, &self.stage)?;
            while incoming.kind == Kind::Log && incoming.written < incoming.end {
                let position = incoming.written + incoming.pending.len() as u64 - incoming.from;
                let remaining = incoming.end - incoming.from - position;
                let max = PIECE_BYTES.min(usize::try_from(remaining).unwrap_or(PIECE_BYTES));
                let read = file.read_at(&mut buffer[..max], position).map_err(LogError::io(&path))?;
                incoming.pending.extend_from_slice(&buffer[..read]);
                let Ok(whole) = incoming.batches.whole_in(&incoming.pending) else { break };
                drop(incoming.pending.split_to(whole));
                incoming.written += whole as u64;
                if read == 0 {
                    break;
                }
            }
            incoming.pending.clear();
            incoming.file = None; // close the file: there may be thousands
            file.set_len(incoming.written - incoming.from).map_err(LogError::io(&path))?;
            sync_or_remove(&*self.disk, path, &*file)?;
        }
        Ok(())
    }
}

/// Syncs a fetched file before it is closed. Removes the file if the sync fails: the data may be lost even though it
/// can still be read, and a second sync would seem to succeed.
fn sync_or_remove(disk: &dyn Disk, path: PathBuf, file: &dyn File) -> Result<(), LogError> {
    file.sync_data().map_err(|source| {
        drop(disk.remove_file(&path)); // the error to return is that of the sync
        LogError::Io { path, source }
    })
}

impl PartitionLog {
    /// Returns true if this log can read the start of another replica's hole.
    fn has_batches_of(&self, hole: &Hole) -> bool {
        let from = hole.start.from.max(self.log_start());
        from < hole.end.1 && self.read_checked(from, 1).is_ok_and(|batches| !batches.is_empty())
    }
}

impl IncomingFile {
    /// Returns the position of the next hole, or of the file's end.
    fn stop(&self) -> u64 {
        self.holes.front().map_or(self.end, |hole| hole.start.position)
    }

    /// Extends the staged file by zeros for the holes that it has reached.
    fn skip_holes(&mut self, disk: &dyn Disk, stage: &Path) -> Result<(), LogError> {
        while let Some(Hole { end: (end, offset), .. }) =
            self.holes.pop_front_if(|it| it.start.position <= self.written)
        {
            if end > self.written {
                self.open(disk, stage)?.set_len(end - self.from).map_err(LogError::io(&stage.join(&self.staged)))?;
                self.written = end;
                self.batches.skip_to(offset);
            }
        }
        Ok(())
    }

    fn open(&mut self, disk: &dyn Disk, stage: &Path) -> Result<Arc<dyn File>, LogError> {
        if let Some(file) = &self.file {
            return Ok(file.clone());
        }
        disk.create_dir_all(stage).map_err(LogError::io(stage))?;
        let path = stage.join(&self.staged);
        let file = disk.open(&path, Open::Create).map_err(LogError::io(&path))?;
        self.file = Some(file.clone());
        Ok(file)
    }
}

/// The size of a copy of a log, before its transfer has begun.
#[derive(Clone, Copy, Debug, Default)]
pub struct CopySize {
    /// The bytes of the batches to fetch.
    pub missing_bytes: u64,
    /// The bytes that the copy needs on the disk, with indexes and directories. The missing end of a segment counts twice, as in
    /// [`Transfer::room_bytes`].
    pub disk_bytes: u64,
}

impl CopySize {
    /// Adds a copy of the log `theirs`. `ours` is this replica's log.
    pub fn add(&mut self, ours: Option<&PartitionLog>, theirs: &LogDescription) -> Result<(), LogError> {
        let mut directories = 0;
        for plan in plans_from(ours, theirs)? {
            let Some((position, _)) = plan.missing.start_in(&plan.theirs) else { continue };
            let bytes = plan.theirs.log_bytes - position;
            self.missing_bytes += bytes;
            let [offsets, times] = Kind::INDEXES.map(|kind| plan.theirs.bytes_of(kind));
            self.disk_bytes += [bytes, offsets, times].map(|it| it.next_multiple_of(BLOCK_BYTES)).iter().sum::<u64>();
            self.disk_bytes += if matches!(plan.missing, MissingPart::End(..)) { bytes } else { 0 };
            directories = if ours.is_some() { 1 } else { 2 }; // in the stage, and the log's own
        }
        self.disk_bytes += directories * BLOCK_BYTES;
        Ok(())
    }
}

/// Compares the log `theirs` with `ours`. Returns a plan for each non-empty segment of `theirs`.
fn plans_from(ours: Option<&PartitionLog>, theirs: &LogDescription) -> Result<Vec<SegmentPlan>, LogError> {
    match ours {
        Some(log) => {
            log.shared.flush(&log.shared.write_lock())?;
            log.shared.plans_to(theirs)
        }
        // There are no segments to compare, so the log end and the compacted part do not matter.
        None => Ok(plans(&[], 0, i64::MAX, &BTreeMap::new(), theirs)),
    }
}

fn corrupt(path: &Path, position: u64, problem: String) -> LogError {
    let source =
        io::Error::new(io::ErrorKind::InvalidData, format!("{problem}, at byte {position} of the received data"));
    LogError::Io { path: path.to_owned(), source }
}

/// One segment of the other replica, with the part of it that is missing here.
struct SegmentPlan {
    theirs: SegmentInfo,
    /// The offset after the segment's last record.
    end: i64,
    /// True if no compaction has changed the segment, so that both replicas have the same bytes of it.
    is_pristine: bool,
    missing: MissingPart,
    /// The holes in the missing part.
    holes: Vec<Hole>,
}

/// The part of a segment that must be fetched.
enum MissingPart {
    /// The segment is here and complete.
    Nothing(Segment),
    /// The local log has the beginning of the segment, or all its batches but incomplete indexes. The number is the
    /// lowest offset that a missing batch may have.
    End(Segment, i64),
    /// The bucket has the segment.
    InBucket,
    /// The segment is fetched whole.
    All,
}

impl MissingPart {
    /// Returns the position of the first missing batch, and the least offset that it may have.
    fn start_in(&self, theirs: &SegmentInfo) -> Option<(u64, i64)> {
        match self {
            MissingPart::Nothing(_) | MissingPart::InBucket => None,
            MissingPart::End(segment, first_offset) => Some((segment.info.log_bytes, *first_offset)),
            MissingPart::All => Some((0, theirs.base_offset)),
        }
    }
}

impl SharedLog {
    fn plans_to(&self, theirs: &LogDescription) -> Result<Vec<SegmentPlan>, LogError> {
        let lengths = match self.files.disk().list(&self.dir) {
            Ok(entries) => entries.into_iter().map(|entry| (entry.name, entry.len)).collect(),
            Err(error) if error.kind() == io::ErrorKind::NotFound => BTreeMap::new(),
            Err(error) => return Err(LogError::io(&self.dir)(error)),
        };
        let state = self.state();
        let end = self.log_end.load(std::sync::atomic::Ordering::Acquire);
        Ok(plans(&state.segments, end, state.cleaned_to, &lengths, theirs))
    }
}

fn plans(
    ours: &[Segment],
    our_end: i64,
    our_cleaned_to: i64,
    lengths: &BTreeMap<String, u64>,
    theirs: &LogDescription,
) -> Vec<SegmentPlan> {
    let ends = theirs.segments.iter().skip(1).map(|info| info.base_offset).chain([theirs.next_offset]);
    let with_batches = theirs.segments.iter().zip(ends).filter(|(info, _)| info.log_bytes > 0);
    let plan = |(info, end): (&SegmentInfo, i64)| {
        let is_pristine = self::is_pristine(info, theirs.cleaned_to);
        let has_same_bytes = |segment: &&Segment| {
            let is_whole =
                lengths.get(&Kind::Log.file_name(segment.name())).is_some_and(|len| *len >= segment.info.log_bytes);
            segment.name() == info.name()
                && is_pristine
                && self::is_pristine(&segment.info, our_cleaned_to)
                && segment.is_here
                && is_whole
        };
        let missing = match ours.iter().find(has_same_bytes) {
            Some(segment) if is_as_described(segment, info) => MissingPart::Nothing(segment.clone()),
            _ if info.object.is_some() => MissingPart::InBucket,
            Some(segment) if segment.info.log_bytes <= info.log_bytes => {
                MissingPart::End(segment.clone(), our_end.min(end))
            }
            _ => MissingPart::All,
        };
        let (position, from) = missing.start_in(info).unwrap_or((info.log_bytes, end));
        let in_missing_part = |mut hole: Hole| {
            hole.start.position = hole.start.position.max(position);
            hole.start.from = hole.start.from.max(from);
            (hole.start.name == info.name() && position < hole.end.0).then_some(hole)
        };
        let holes = theirs.holes.iter().cloned().filter_map(in_missing_part).collect();
        SegmentPlan { theirs: *info, end, is_pristine, missing, holes }
    };
    with_batches.map(plan).collect()
}

/// Returns true if no compaction has changed the segment. The number of digits alone does not prove this: after very
/// many compactions a name has Kafka's length again.
fn is_pristine(info: &SegmentInfo, cleaned_to: i64) -> bool {
    info.digits == Name::DIGITS && info.base_offset >= cleaned_to
}

fn is_as_described(segment: &Segment, theirs: &SegmentInfo) -> bool {
    !segment.needs_indexes && Kind::ALL.into_iter().all(|kind| segment.info.bytes_of(kind) == theirs.bytes_of(kind))
}
