//! Opens a manifest, commits edits to it, and rewrites its file.

use std::collections::BTreeMap;
use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::{Bytes, BytesMut};
use disk::{Disk, File, Open, is_out_of_descriptors};

use crate::ManifestError;
use crate::format::{self, Edit, Header};

/// Files smaller than this are never rewritten.
const MIN_REWRITE_BYTES: u64 = 64 * 1024;
/// Bytes of edits in one commit of a rewritten file, so that the file is written in parts.
const REWRITE_COMMIT_BYTES: usize = 1024 * 1024;
/// The number of directories that a process syncs at its first commit: the group's directory, the directory of all
/// groups, and the data directory. The broker has already made the data directory's own directory entry durable.
const SYNCED_DIRS: usize = 3;

/// The open manifest of one Raft group. Any thread may commit; commits run one at a time.
pub struct Manifest {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    current: Current,
    /// Older files. They are removed once this process has written a file and synced its directory entry.
    leftovers: Vec<PathBuf>,
    /// The number of directories that must still be synced to make the current file's name durable, counted from the
    /// group's directory upwards.
    unsynced_dirs: usize,
    /// True if an error has left the content of the disk unknown.
    failed: bool,
}

#[derive(Default)]
enum Current {
    /// There is no file. A group that stores nothing needs no fsync.
    #[default]
    Nothing,
    /// A file that this process has only read. Its content may not be durable: an earlier process may have been killed
    /// before it synced the file's name, or after an fsync had failed. So the first commit writes a new generation and
    /// does not append to this file.
    OnlyRead(Generation),
    /// A file that this process has written completely.
    Written(Generation),
}

/// A file of the manifest. Each rewrite creates a file with the next number.
struct Generation {
    number: u64,
    file: Arc<dyn File>,
    path: PathBuf,
    /// The position of the next commit. `sequence` is its number.
    end: u64,
    sequence: u64,
    /// The file size, in bytes, at which to check again how much of the file is garbage.
    check_garbage_at: u64,
}

/// The content of a file after all its commits.
struct Replayed {
    content: BTreeMap<Bytes, Bytes>,
    /// The end of the last complete commit.
    end: u64,
    /// The number of the next commit.
    sequence: u64,
}

impl Manifest {
    /// Opens the manifest in `dir`, which need not exist, and returns its content. A commit that a crash interrupted is
    /// omitted. The values are slices of the whole file's bytes: copy values that are kept for long.
    pub fn open(disk: Arc<dyn Disk>, dir: &Path) -> Result<(Manifest, BTreeMap<Bytes, Bytes>), ManifestError> {
        let (newest, leftovers) = find_files(&*disk, dir)?;
        let (current, content) = match newest {
            Some(number) => {
                let (generation, content) = Generation::open(&*disk, dir, number)?;
                (Current::OnlyRead(generation), content)
            }
            None => (Current::Nothing, BTreeMap::new()),
        };
        let state = Mutex::new(State { current, leftovers, ..State::default() });
        Ok((Manifest { disk, dir: dir.to_owned(), state }, content))
    }

    /// Returns [`ManifestError::Newer`] if a later version wrote the manifest in `dir`. Checks nothing else. The broker
    /// calls this at start, before it changes anything.
    pub fn reject_newer(disk: &dyn Disk, dir: &Path) -> Result<(), ManifestError> {
        let (Some(number), _) = find_files(disk, dir)? else { return Ok(()) };
        let path = file_path(dir, number);
        let file = disk.open(&path, Open::Read).or_else(|error| io_error("opening", &path, error))?;
        let mut header = [0; format::HEADER_BYTES];
        match file.read_exact_at(&mut header, 0) {
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(()), // corrupt
            read => read.or_else(|error| io_error("reading", &path, error))?,
        }
        match format::read_header(&header) {
            Header::Newer(found) => Err(ManifestError::Newer { path, found, newest: format::VERSION }),
            Header::Known(_) | Header::Corrupt => Ok(()),
        }
    }

    /// Reads the newest file of a manifest that another handle may be writing. Returns `None` if there is no file yet.
    ///
    /// # Errors
    /// `NotFound` of the disk if the file was replaced meanwhile.
    pub fn read(disk: &dyn Disk, dir: &Path) -> Result<Option<Snapshot>, ManifestError> {
        let (Some(number), _) = find_files(disk, dir)? else { return Ok(None) };
        let (Generation { path, end, .. }, content) = Generation::open(disk, dir, number)?;
        Ok(Some(Snapshot { path, bytes: end, content }))
    }

    /// Returns the content of a copy of a manifest's file. `path` is only used in errors.
    pub fn decode(path: &Path, bytes: &Bytes) -> Result<BTreeMap<Bytes, Bytes>, ManifestError> {
        Ok(replay(path, bytes, None)?.content)
    }

    /// Sets keys to values, or removes them (`None`). The commit is atomic, and durable when the function returns.
    ///
    /// After [`ManifestError::TooLarge`] or a rejected write, for example on a full disk, nothing has changed, and
    /// later commits may succeed. After a failed fsync no later commit succeeds.
    pub fn commit(&self, edits: Vec<Edit>) -> Result<(), ManifestError> {
        let state = &mut *self.lock();
        let path = match &state.current {
            Current::Nothing => file_path(&self.dir, 1),
            Current::OnlyRead(generation) | Current::Written(generation) => generation.path.clone(),
        };
        check_sizes(&path, &edits)?;
        if state.failed {
            return Err(ManifestError::Failed { path });
        }
        self.sync_name(state)?; // the last commit may have failed to do it
        let (number, mut content) = match &mut state.current {
            Current::Written(generation) if bytes_of(&edits) <= format::MAX_COMMIT_BYTES => {
                generation.append(&edits, &mut state.failed)?;
                return self.rewrite_if_worth_it(state);
            }
            // A new file is written in parts, so it has room for any number of edits.
            Current::OnlyRead(generation) | Current::Written(generation) => {
                (generation.number + 1, generation.read_again()?)
            }
            Current::Nothing => (1, BTreeMap::new()),
        };
        apply(edits, &mut content);
        let next = Current::Written(self.create(number, &content)?);
        // The path of an `OnlyRead` file is already in `leftovers`.
        if let Current::Written(old) = std::mem::replace(&mut state.current, next) {
            state.leftovers.push(old.path);
        }
        state.unsynced_dirs = SYNCED_DIRS;
        self.sync_name(state)
    }

    /// Replaces the file by a new one without garbage (overwritten and deleted values), once at least half of the file
    /// is garbage.
    ///
    /// The live content is read from the file, so that it need not be kept in memory. The file is read again only when
    /// it has grown to twice the size that the live content had at the last check. So the cost of reading stays
    /// proportional to the amount written.
    fn rewrite_if_worth_it(&self, state: &mut State) -> Result<(), ManifestError> {
        let Current::Written(current) = &mut state.current else { return Ok(()) };
        if current.end < current.check_garbage_at {
            return Ok(());
        }
        let content = current.read_again()?;
        let live = live_bytes(&content);
        if live * 2 > current.end {
            current.check_garbage_at = check_garbage_at(live);
            return Ok(());
        }
        match self.create(current.number + 1, &content) {
            Ok(next) => {
                let old = std::mem::replace(current, next);
                state.leftovers.push(old.path);
                state.unsynced_dirs = 1;
                // Both files hold the commit, so syncing the directory may be left to the next commit. Only a failed
                // fsync is an error.
                self.sync_name(state).or_else(|error| if state.failed { Err(error) } else { Ok(()) })
            }
            // The disk may be full, for example. The old file is still good and holds the commit.
            Err(_) => {
                current.check_garbage_at = current.end + check_garbage_at(live);
                Ok(())
            }
        }
    }

    /// Writes a complete new file under a temporary name, then renames it. So a crash leaves either the whole file or
    /// none. Call [`sync_name`](Self::sync_name) before the next commit.
    fn create(&self, number: u64, content: &BTreeMap<Bytes, Bytes>) -> Result<Generation, ManifestError> {
        let path = file_path(&self.dir, number);
        let draft = path.with_extension("new");
        self.disk.create_dir_all(&self.dir).or_else(|error| io_error("creating", &self.dir, error))?;
        let written = write_whole(&*self.disk, &draft, number, content);
        if written.is_err() {
            // The unfinished file may be what fills the disk.
            self.disk.remove_file(&draft).ok();
        }
        let (file, end, sequence) = written?;
        self.disk.rename(&draft, &path).or_else(|error| io_error("renaming", &draft, error))?;
        Ok(Generation { number, file, path, end, sequence, check_garbage_at: check_garbage_at(end) })
    }

    /// Syncs the directories that make a new file's name durable, then removes the older files. Does nothing if they
    /// are already synced. Until then a restart may find either the new file or the old one, so no commit may be
    /// written.
    fn sync_name(&self, state: &mut State) -> Result<(), ManifestError> {
        if state.unsynced_dirs == 0 {
            return Ok(());
        }
        for dir in self.dir.ancestors().take(state.unsynced_dirs) {
            let dir = if dir.as_os_str().is_empty() { Path::new(".") } else { dir };
            if let Err(error) = self.disk.sync_dir(dir) {
                state.failed = !is_out_of_descriptors(&error);
                return io_error("syncing", dir, error);
            }
        }
        state.unsynced_dirs = 0;
        for path in state.leftovers.drain(..) {
            // A file that cannot be removed now is removed by a later process.
            self.disk.remove_file(&path).ok();
        }
        Ok(())
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The content of a manifest's file at one point in time. The file only grows, so its first `bytes` bytes never change.
#[derive(Debug)]
pub struct Snapshot {
    /// The file.
    pub path: PathBuf,
    /// The bytes that hold the content.
    pub bytes: u64,
    /// All keys with their values.
    pub content: BTreeMap<Bytes, Bytes>,
}

impl Generation {
    fn open(disk: &dyn Disk, dir: &Path, number: u64) -> Result<(Generation, BTreeMap<Bytes, Bytes>), ManifestError> {
        let path = file_path(dir, number);
        let file = disk.open(&path, Open::Read).or_else(|error| io_error("opening", &path, error))?;
        let end = file.len().or_else(|error| io_error("reading", &path, error))?;
        let mut generation = Generation { number, file, path, end, sequence: 0, check_garbage_at: 0 };
        let Replayed { content, end, sequence } = generation.replay()?;
        (generation.end, generation.sequence) = (end, sequence);
        Ok((generation, content))
    }

    /// Reads the valid commits up to `end`.
    fn replay(&self) -> Result<Replayed, ManifestError> {
        let mut bytes = BytesMut::zeroed(self.end as usize);
        self.file.read_exact_at(&mut bytes, 0).or_else(|error| io_error("reading", &self.path, error))?;
        replay(&self.path, &bytes.freeze(), Some(self.number))
    }

    /// Reads the file again, as it was when it was opened or written. Its commits were durable, so an invalid one is
    /// corruption.
    fn read_again(&self) -> Result<BTreeMap<Bytes, Bytes>, ManifestError> {
        let Replayed { content, end, .. } = self.replay()?;
        if end < self.end {
            return Err(self.corrupt(end, "a commit has changed since it was read or written"));
        }
        Ok(content)
    }

    fn append(&mut self, edits: &[Edit], failed: &mut bool) -> Result<(), ManifestError> {
        let mut bytes = BytesMut::new();
        let refs = edits.iter().map(|(key, value)| (key, value.as_ref()));
        format::write_commit(self.number, self.sequence, refs, &mut bytes);
        if let Err(error) = self.file.write_all_at(&[IoSlice::new(&bytes)], self.end) {
            // The partial write must not count as a commit. If the file cannot be truncated, its content is unknown
            // until a restart reads it.
            *failed = self.file.set_len(self.end).is_err();
            return io_error("writing", &self.path, error);
        }
        if let Err(error) = self.file.sync_data() {
            *failed = true;
            return io_error("syncing", &self.path, error);
        }
        self.end += bytes.len() as u64;
        self.sequence += 1;
        Ok(())
    }

    fn corrupt(&self, position: u64, what: &'static str) -> ManifestError {
        ManifestError::Corrupt { path: self.path.clone(), position, what }
    }
}

/// Reads the valid commits in the bytes of a file. Returns an error if a valid commit follows an invalid one, or if the
/// file is not of the `expected` generation.
fn replay(path: &Path, bytes: &Bytes, expected: Option<u64>) -> Result<Replayed, ManifestError> {
    let corrupt = |position, what| ManifestError::Corrupt { path: path.to_owned(), position, what };
    let number = match format::read_header(bytes) {
        Header::Known(number) if expected.is_none_or(|expected| expected == number) => number,
        Header::Known(_) => return Err(corrupt(0, "it belongs to another generation")),
        Header::Corrupt => return Err(corrupt(0, "its header is not that of a manifest")),
        Header::Newer(found) => {
            return Err(ManifestError::Newer { path: path.to_owned(), found, newest: format::VERSION });
        }
    };
    let mut content = BTreeMap::new();
    let (mut position, mut sequence) = (format::HEADER_BYTES, 0);
    while let Some((edits, end)) = format::read_commit(bytes, position, number, sequence) {
        apply(edits, &mut content);
        (position, sequence) = (end, sequence + 1);
    }
    if format::later_commit_exists(bytes, position, number, sequence) {
        return Err(corrupt(position as u64, "a commit has changed since it was written"));
    }
    Ok(Replayed { content, end: position as u64, sequence })
}

fn apply(edits: Vec<Edit>, content: &mut BTreeMap<Bytes, Bytes>) {
    for (key, value) in edits {
        match value {
            Some(value) => content.insert(key, value),
            None => content.remove(&key),
        };
    }
}

fn file_path(dir: &Path, number: u64) -> PathBuf {
    dir.join(format!("manifest-{number:020}"))
}

/// Returns the number of the newest file, and the paths of all manifest files, including older and unfinished ones.
fn find_files(disk: &dyn Disk, dir: &Path) -> Result<(Option<u64>, Vec<PathBuf>), ManifestError> {
    if !disk.exists(dir).or_else(|error| io_error("looking for", dir, error))? {
        return Ok((None, Vec::new()));
    }
    let entries = disk.list(dir).or_else(|error| io_error("listing", dir, error))?;
    let ours: Vec<&str> =
        entries.iter().map(|entry| entry.name.as_str()).filter(|name| name.starts_with("manifest-")).collect();
    let newest = ours.iter().filter_map(|name| name.strip_prefix("manifest-")?.parse().ok()).max();
    Ok((newest, ours.into_iter().map(|name| dir.join(name)).collect()))
}

/// Writes and syncs a file with this content. Returns the file, its length, and the number of the next commit.
fn write_whole(
    disk: &dyn Disk,
    path: &Path,
    number: u64,
    content: &BTreeMap<Bytes, Bytes>,
) -> Result<(Arc<dyn File>, u64, u64), ManifestError> {
    let written = || -> io::Result<_> {
        let file = disk.open(path, Open::Create)?;
        file.set_len(0)?;
        let mut bytes = BytesMut::new();
        format::write_header(number, &mut bytes);
        let (mut end, mut sequence) = (0, 0);
        let mut rest = content.iter().peekable();
        while rest.peek().is_some() {
            let mut room = REWRITE_COMMIT_BYTES;
            let edits = std::iter::from_fn(|| {
                let (key, value) = rest.next_if(|_| room > 0)?;
                room = room.saturating_sub(format::edit_bytes(key, Some(value)));
                Some((key, Some(value)))
            });
            format::write_commit(number, sequence, edits, &mut bytes);
            file.write_all_at(&[IoSlice::new(&bytes)], end)?;
            end += bytes.len() as u64;
            sequence += 1;
            bytes.clear();
        }
        // Without content the file holds only the header.
        file.write_all_at(&[IoSlice::new(&bytes)], end)?;
        file.sync_data()?;
        Ok((file, end + bytes.len() as u64, sequence))
    };
    written().or_else(|error| io_error("writing", path, error))
}

/// Returns the bytes that the content would take in a file without garbage.
fn live_bytes(content: &BTreeMap<Bytes, Bytes>) -> u64 {
    content.iter().map(|(key, value)| format::edit_bytes(key, Some(value)) as u64).sum()
}

/// Returns the file size at which to check for garbage again, for a file with this many bytes of live content.
fn check_garbage_at(live: u64) -> u64 {
    (live * 2).max(MIN_REWRITE_BYTES)
}

fn check_sizes(path: &Path, edits: &[Edit]) -> Result<(), ManifestError> {
    let check = |what, bytes: usize, limit: usize| {
        if bytes <= limit {
            Ok(())
        } else {
            Err(ManifestError::TooLarge { path: path.to_owned(), what, bytes: bytes as u64, limit: limit as u64 })
        }
    };
    for (key, value) in edits {
        check("key", key.len(), format::MAX_KEY_BYTES)?;
        check("value", value.as_ref().map_or(0, Bytes::len), format::MAX_VALUE_BYTES)?;
    }
    Ok(())
}

fn bytes_of(edits: &[Edit]) -> usize {
    edits.iter().map(|(key, value)| format::edit_bytes(key, value.as_ref())).sum()
}

fn io_error<T>(action: &'static str, path: &Path, source: io::Error) -> Result<T, ManifestError> {
    Err(ManifestError::Io { action, path: path.to_owned(), source })
}
