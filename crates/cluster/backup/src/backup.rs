//! Runs the steps of a backup. A *step* is one round of uploads: it uploads the new bytes of the journal. If a
//! checkpoint was taken since the last step, it also uploads the new bytes of the files that the manifests reference,
//! and stores a new *state* (the map from files to objects).

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::path::PathBuf;
use std::sync::Arc;

use bytes::{BufMut, Bytes, BytesMut};
use disk::Disk;
use journal::{Journal, LiveFiles};
use model::{Clock, Random};
use uuid::Uuid;

use crate::directory::{ManifestIds, Manifests, Snapshot, SourceFile};
use crate::header::{AddedPiece, Header};
use crate::location::BackupLocation;
use crate::mark::Mark;
use crate::state::{EarlierState, StoredObject, is_journal};
use crate::stream::Stream;

/// The file with the identity of the data directory. A directory without it counts as new.
pub(crate) const META: &str = "tidelog.meta";

/// The maximum length of that file. A normal one has about 150 bytes.
const MAX_META_BYTES: u64 = 64 << 10;

/// A new state is stored after this many objects, to limit how many objects a restore must read sequentially.
const MAX_FOLLOWING: u64 = 256;

/// The maximum number of file bytes in one object. A failed upload loses at most this much progress.
const OBJECT_BYTES: u64 = 64 << 20;

/// The maximum number of attempts of a step when files are replaced during the upload.
const MAX_ATTEMPTS: u32 = 20;

/// The broker and the data directory that are backed up.
pub struct Origin {
    /// The files.
    pub disk: Arc<dyn Disk>,
    /// The path of the data directory.
    pub dir: PathBuf,
    /// The id of the data directory.
    pub directory: Uuid,
    /// The id of the cluster.
    pub cluster: String,
    /// The ids of all brokers in the cluster.
    pub brokers: BTreeSet<i32>,
    /// The running journal.
    pub journal: Journal,
    /// The time between two steps.
    pub period_ms: i64,
    /// The wall clock.
    pub clock: Arc<dyn Clock>,
    /// The wall clock without short jumps, by which replaced objects expire.
    pub stable_clock: Arc<dyn Clock>,
    /// Generates the names of streams.
    pub random: Arc<dyn Random>,
}

impl Origin {
    pub(crate) fn new_id(&self) -> Uuid {
        Uuid::from_bytes(self.random.bytes())
    }
}

/// The result of a step.
#[derive(Clone, Default)]
pub struct Step {
    /// The bytes that were uploaded.
    pub bytes: u64,
    /// Objects that were replaced up to this time are no longer needed by any restore.
    pub expired_ms: i64,
    /// The tiered segments that the newest state needs. They must not be deleted.
    pub segments: Arc<BTreeSet<String>>,
    /// The segment files that were uploaded with a corrupt batch, by their paths in the data directory.
    pub corrupt_files: Arc<BTreeSet<String>>,
    /// The error, if an expired object can't be deleted.
    pub undeletable: Option<String>,
}

/// The reason why a step has failed.
#[derive(Debug, thiserror::Error)]
pub enum StepError {
    /// Another broker has taken over the backup. This is permanent: this broker must acknowledge no more writes.
    #[error("another broker has taken over this one's backup")]
    Fenced,
    /// The location is used by another cluster.
    #[error(
        "the bucket has the backup of another cluster; start with --restore and an empty data directory to continue that \
         one, or set another prefix in remote.storage.url"
    )]
    OtherCluster,
    /// An error of the disk or of the bucket. The next step tries again.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// Backs a data directory up to a bucket.
pub struct Backup {
    pub(crate) location: BackupLocation,
    pub(crate) origin: Origin,
    /// The id under which this process writes the backup.
    pub(crate) process: Uuid,
    /// `None` until the first step has read the bucket.
    pub(crate) stream: Option<Stream>,
    /// The manifests that the published state includes. `None` if the next step must store a new state.
    pub(crate) manifests: Option<Manifests>,
    manifest_ids: ManifestIds,
    segments: Arc<BTreeSet<String>>,
    corrupt_files: Arc<BTreeSet<String>>,
    /// The byte position in the backup's content at which the next check resumes.
    pub(crate) check_position: u64,
}

/// The parameters of a step.
#[derive(Clone, Copy)]
struct Request {
    history_ms: i64,
    /// True if the broker has stopped.
    is_last: bool,
}

/// Reads the file content for the objects to upload. `held` holds on to the journal's files until they have been read.
struct Content<'a> {
    origin: &'a Origin,
    sources: BTreeMap<&'a str, &'a SourceFile>,
    held: RefCell<Option<LiveFiles>>,
}

impl Backup {
    /// Prepares a backup. Sends no request.
    pub fn new(location: BackupLocation, origin: Origin) -> Self {
        let (stream, manifests, manifest_ids, segments, corrupt_files) = Default::default();
        let process = origin.new_id();
        let check_position = process.as_u64_pair().0 / 2;
        Backup { location, origin, process, stream, manifests, manifest_ids, segments, corrupt_files, check_position }
    }

    /// Sets the brokers whose backups a restore of the whole cluster needs.
    pub fn set_brokers(&mut self, brokers: BTreeSet<i32>) {
        self.stream.iter_mut().for_each(|stream| stream.owner.brokers.clone_from(&brokers));
        self.origin.brokers = brokers;
    }

    /// Uploads new data, and deletes the objects that no state has needed for `history_ms`. Blocks. After a success, a
    /// restore includes everything that was in the journal before the call.
    ///
    /// # Errors
    /// See [`StepError`].
    pub fn step(&mut self, history_ms: i64) -> Result<Step, StepError> {
        self.run(Request { history_ms, is_last: false })
    }

    /// Runs the final step after the broker has stopped, and records in `current` that the backup is complete.
    ///
    /// # Errors
    /// See [`StepError`].
    pub fn finish(&mut self, history_ms: i64) -> Result<Step, StepError> {
        self.run(Request { history_ms, is_last: true })
    }

    fn run(&mut self, request: Request) -> Result<Step, StepError> {
        let mut stream =
            self.stream.take().map_or_else(|| Stream::open(&self.location, &self.origin, self.process), Ok)?;
        let step = self.upload_with_retries(&mut stream, request).map(|bytes| Step {
            bytes,
            undeletable: stream.delete_expired(),
            expired_ms: stream.owner.expired_ms,
            segments: self.segments.clone(),
            corrupt_files: self.corrupt_files.clone(),
        });
        self.stream = Some(stream);
        step
    }

    fn upload_with_retries(&mut self, stream: &mut Stream, request: Request) -> Result<u64, StepError> {
        let mut attempts = 0;
        loop {
            stream.recover(&self.origin)?;
            let error = match self.upload(stream, request) {
                Ok(bytes) => return Ok(bytes),
                Err(error) => error,
            };
            (self.manifests, attempts) = (None, attempts + 1);
            match error.kind() {
                ErrorKind::Interrupted if attempts < MAX_ATTEMPTS => continue, // files were replaced meanwhile
                ErrorKind::Interrupted => {
                    return Err(
                        io::Error::other("the broker replaces its files faster than they can be uploaded").into()
                    );
                }
                _ => stream.fail(),
            }
            // A failed conditional write means either a takeover, or that the store has executed a request twice.
            // `recover` determines which.
            if error.kind() != ErrorKind::AlreadyExists || attempts > 1 {
                return Err(error.into());
            }
        }
    }

    fn upload(&mut self, stream: &mut Stream, request: Request) -> io::Result<u64> {
        if self.manifests.is_none() {
            self.corrupt_files = Arc::new(stream.state.corrupt_files());
        }
        if self.origin.forget_repaired(&mut stream.state, &self.corrupt_files)? {
            self.manifests = None;
        }
        let snapshot = self.origin.snapshot()?;
        let is_long = stream.state_id.is_none_or(|id| stream.owner.next - id.number > MAX_FOLLOWING);
        let (sources, mut bytes) = (Origin::journal_files(&snapshot), 0);
        // The journal may drop a file long after the checkpoint. The old state would still list that file, possibly
        // without its last bytes, so a new state is needed.
        let is_live = |name: &String| sources.iter().any(|source| source.name == *name);
        let has_dropped_file = stream.state.files.keys().any(|name| is_journal(name) && !is_live(name));
        if self.manifests.as_ref() != Some(&snapshot.manifests) || is_long || has_dropped_file {
            return self.store_state(stream, snapshot, request);
        }
        let missing = stream.state.missing(&sources);
        if !missing.is_empty() {
            let content = Content::new(&self.origin, &sources, snapshot.journal);
            bytes = content.put(stream, Header::new(snapshot.time_ms, missing, true, None))?;
        }
        if request.is_last || stream.is_heartbeat_due() {
            stream.owner.is_stopped = request.is_last;
            stream.publish(request.history_ms)?;
        }
        Ok(bytes)
    }

    /// Uploads what is new in all files, and stores the new state.
    fn store_state(&mut self, stream: &mut Stream, snapshot: Snapshot, request: Request) -> io::Result<u64> {
        let (Origin { disk, dir, .. }, time_ms) = (&self.origin, snapshot.time_ms);
        let (sources, segments) = self.origin.files(&snapshot, &mut self.manifest_ids)?;
        let content = Content::new(&self.origin, &sources, snapshot.journal);
        stream.state.keep(&sources);
        let mut reusable = stream.state.reusable_files(&sources);
        let (mut missing, mut missing_bytes, mut bytes) = (Vec::new(), 0, 0);
        for source in &sources {
            let (stored, reusable) = (stream.state.files.get(&source.name), reusable.remove(&source.name));
            for piece in self.origin.pieces_to_upload(source, stored, reusable.unwrap_or_default())? {
                if missing_bytes + piece.bytes > OBJECT_BYTES {
                    bytes += content.put(stream, Header::new(time_ms, std::mem::take(&mut missing), false, None))?;
                    missing_bytes = 0;
                    if stream.is_heartbeat_due() {
                        stream.publish(request.history_ms)?;
                    }
                }
                missing_bytes += piece.bytes;
                missing.push(piece);
            }
        }
        // Read the clock again: the previous state remains the newest until now, however long the upload has taken.
        let (id, now_ms) = (stream.next_id(), self.origin.stable_clock.now_ms());
        let mut state = stream.state.clone();
        state.meta = String::from_utf8_lossy(&disk::read_start(&**disk, &dir.join(META), MAX_META_BYTES)?).into_owned();
        state.objects.insert(id.number, StoredObject::new(id.stream, 0, &missing));
        state.add(id.number, &missing);
        state.mark_unused(id.number, now_ms);
        if let Some(previous) = stream.state_id {
            state.earlier.push(EarlierState { object: previous.number, time_ms: state.time_ms, until_ms: now_ms });
        }
        state.earlier.retain(|earlier| earlier.until_ms > now_ms.saturating_sub(request.history_ms));
        state.time_ms = time_ms;
        bytes += content.put(stream, Header::new(time_ms, missing, false, Some(state)))?;
        let states = stream.owner.state.iter().map(|previous| previous.number).chain([id.number]).collect();
        Mark { owner: stream.owner.owner, states, is_restored: false, processes: stream.processes.clone() }
            .write(&**disk, dir)?;
        (stream.owner.state, stream.owner.is_stopped) = (Some(id), request.is_last);
        stream.publish(request.history_ms)?;
        (self.manifests, self.segments) = (Some(snapshot.manifests), Arc::new(segments));
        self.corrupt_files = Arc::new(stream.state.corrupt_files());
        Ok(bytes)
    }
}

impl<'a> Content<'a> {
    fn new(origin: &'a Origin, sources: &'a [SourceFile], journal: LiveFiles) -> Self {
        let sources = sources.iter().map(|source| (source.name.as_str(), source)).collect();
        Content { origin, sources, held: RefCell::new(Some(journal)) }
    }

    fn put(&self, stream: &mut Stream, header: Header) -> io::Result<u64> {
        let pieces = header.pieces.clone();
        stream.put(header, &mut pieces.iter().map(|piece| self.read(piece)))
    }

    /// Reads a piece, and adds its checksum.
    fn read(&self, piece: &AddedPiece) -> io::Result<Bytes> {
        let source = self.sources.get(piece.file.as_str()).ok_or(ErrorKind::NotFound)?;
        let mut bytes = BytesMut::zeroed(piece.bytes as usize);
        self.origin.read(source, &mut bytes, piece.at)?;
        if !source.is_of_journal() {
            self.held.take(); // the journal's pieces come first
        } else if self.held.borrow().as_ref().is_none_or(|journal| !journal.are_whole()) {
            return Err(ErrorKind::Interrupted.into());
        }
        let crc = crc32fast::hash(&bytes);
        bytes.put_u32_le(crc);
        Ok(bytes.freeze())
    }
}
