//! The state of a simulated disk behind one lock, and the operations on files.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::hash::{Hash, Hasher};
use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rustc_hash::FxHasher;

use super::content::{Content, PAGE_BYTES};
use super::faults::{Faults, planned_error, power_is_off};
use super::names::{Directory, Node, components};
use super::random::Rng;
use crate::Open;

/// The largest number of operations that are kept for debugging.
const MAX_OPERATIONS: usize = 4096;

/// The free bytes that a disk without a capacity limit reports.
const ENDLESS_BYTES: u64 = 1 << 40;

/// The id of the root directory.
pub(super) const ROOT: u64 = 0;

/// A mutating operation, for debugging.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Operation {
    /// The number of the operation, from 1.
    pub number: u64,
    /// The kind: `write`, `sync`, `set_len`, `create`, `create_dir`, `link`, `rename`, `remove`, `remove_dir` or
    /// `sync_dir`.
    pub kind: &'static str,
    /// The path as the caller gave it.
    pub path: String,
    /// Position and length, if the operation has them.
    pub range: (u64, u64),
}

/// The timing of a simulated disk, for benchmarks with real threads. Each call blocks for as long as the operation takes.
pub trait Device: Send + Sync {
    /// Copies bytes of a file into the page cache.
    fn write(&self, file: u64, bytes: u64);
    /// Starts to write up to this many of a file's bytes from the page cache to the device.
    fn start_write_back(&self, file: u64, max_bytes: u64);
    /// Waits for the write-back of a file that has been started.
    fn wait_for_write_back(&self, file: u64);
    /// Flushes the device's cache.
    fn flush(&self);
}

/// A file: its contents, open handle count and link count.
#[derive(Clone, Default)]
pub(super) struct Inode {
    pub(super) content: Content,
    handles: u32,
    pub(super) names: u32,
}

/// A simulated disk. Cheap to clone, and clones share the disk. The same seed and the same calls give the same results.
///
/// **After a crash** ([`restart`](SimDisk::restart)) all synced data is there. Of the unsynced changes, the seed
/// decides which survive:
/// * for each sector of 512 bytes or 4 KiB: a prefix of its writes, and possibly part of the next one (a torn write);
/// * for a file's length: a prefix of its changes, the last one possibly cut short by whole sectors;
/// * for a directory's entries: a prefix of their changes.
///
/// All paths start at one root: `/a`, `a` and `./a` are the same file.
#[derive(Clone)]
pub struct SimDisk {
    state: Arc<Mutex<DiskState>>,
    device: Option<Arc<dyn Device>>,
}

impl SimDisk {
    pub(super) fn of(state: DiskState) -> Self {
        SimDisk { state: Arc::new(Mutex::new(state)), device: None }
    }

    /// Returns a handle whose writes and syncs take as long as on this device.
    pub fn on(self, device: Arc<dyn Device>) -> Self {
        SimDisk { device: Some(device), ..self }
    }

    /// Passes a call to the device, if there is one. Never call this with the state locked.
    pub(super) fn timed(&self, call: impl Fn(&dyn Device)) {
        self.device.as_deref().into_iter().for_each(call);
    }

    /// Locks the state, even if a test's thread panicked while it held the lock.
    pub(super) fn state(&self) -> MutexGuard<'_, DiskState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The content of a simulated disk.
pub(super) struct DiskState {
    /// The files by id.
    pub(super) inodes: BTreeMap<u64, Inode>,
    /// The directories by id. Files and directories share the ids.
    pub(super) directories: BTreeMap<u64, Directory>,
    next_id: u64,
    /// The paths of locked files.
    locks: BTreeSet<Vec<String>>,
    rng: Rng,
    /// The maximum total size of all files, or `None` for no limit.
    pub(super) capacity: Option<u64>,
    pub(super) faults: Faults,
    /// The number of mutating operations so far.
    pub(super) mutations: u64,
    /// The most recent of these operations.
    pub(super) operations: VecDeque<Operation>,
    /// The bytes whose write-back was started, and that no wait or sync has completed.
    pub(super) queued_bytes: u64,
    pub(super) max_queued_bytes: u64,
}

impl DiskState {
    pub(super) fn new(seed: u64) -> Self {
        DiskState {
            inodes: BTreeMap::new(),
            directories: BTreeMap::from([(ROOT, Directory::default())]),
            next_id: ROOT + 1,
            locks: BTreeSet::new(),
            rng: Rng::new(seed),
            capacity: None,
            faults: Faults::default(),
            mutations: 0,
            operations: VecDeque::new(),
            queued_bytes: 0,
            max_queued_bytes: 0,
        }
    }

    /// Runs a mutating operation, counts it, and applies any planned fault. An operation during which the power fails
    /// is applied like any unsynced one, but returns an error.
    pub(super) fn mutate<T>(
        &mut self,
        kind: &'static str,
        path: &str,
        range: (u64, u64),
        operation: impl FnOnce(&mut Self) -> io::Result<T>,
    ) -> io::Result<T> {
        self.faults.check_power()?;
        if self.faults.is_read_only {
            return Err(io::ErrorKind::ReadOnlyFilesystem.into());
        }
        self.mutations += 1;
        if self.operations.len() == MAX_OPERATIONS {
            self.operations.pop_front();
        }
        self.operations.push_back(Operation { number: self.mutations, kind, path: path.to_owned(), range });
        if self.faults.fail_at.take_if(|at| *at == self.mutations).is_some() {
            return Err(planned_error(kind));
        }
        if self.faults.crash_at.take_if(|at| *at == self.mutations).is_some() {
            self.faults.crashed = true;
            // An interrupted sync makes nothing durable.
            if !kind.starts_with("sync") {
                operation(self)?;
            }
            return Err(power_is_off());
        }
        operation(self)
    }

    pub(super) fn open(&mut self, path: &Path, how: Open) -> io::Result<u64> {
        self.faults.check_power()?;
        self.faults.check_open(&path.display().to_string())?;
        let (dir, name) = self.parent(path)?;
        let id = match (self.directories[&dir].get(&name), how) {
            (Some(Node::Dir(_)), _) => return Err(ErrorKind::IsADirectory.into()),
            (Some(Node::File(_)), Open::CreateNew) => return Err(ErrorKind::AlreadyExists.into()),
            (Some(Node::File(id)), _) => id,
            (None, Open::Read | Open::Write) => return Err(ErrorKind::NotFound.into()),
            (None, Open::Create | Open::CreateNew) => self.create(path, dir, name)?,
        };
        self.inode(id).handles += 1;
        Ok(id)
    }

    fn create(&mut self, path: &Path, dir: u64, name: String) -> io::Result<u64> {
        self.mutate("create", &path.display().to_string(), (0, 0), |state| {
            let id = state.take_id();
            state.inodes.insert(id, Inode { names: 1, ..Inode::default() });
            state.directory(dir).change(vec![(name, Some(Node::File(id)))]);
            Ok(id)
        })
    }

    /// Closes a handle. If it is the last one of a file with unsynced bytes, and a failed sync is planned for the file,
    /// then the write-back fails now, and no call returns the error.
    pub(super) fn close(&mut self, id: u64, path: &str) {
        let Some(inode) = self.inodes.get_mut(&id) else { return };
        inode.handles -= 1;
        let is_left_unsynced = inode.handles == 0 && inode.names > 0 && inode.content.is_unsynced();
        if is_left_unsynced && !self.faults.crashed && self.faults.use_sync_fault(path) {
            self.fail_sync(id);
        }
    }

    pub(super) fn read(&mut self, id: u64, path: &str, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        self.faults.check_power()?;
        self.faults.check_read(path, offset..offset + buf.len() as u64)?;
        Ok(self.inode(id).content.seen().read(buf, offset))
    }

    pub(super) fn write(&mut self, id: u64, path: &str, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.mutate("write", path, (offset, bytes.len() as u64), |state| {
            let room = state.room(id, bytes.len() as u64, offset);
            state.inode(id).content.write(&bytes[..room], offset);
            if room < bytes.len() { Err(ErrorKind::StorageFull.into()) } else { Ok(()) }
        })
    }

    /// Returns the number of these bytes that fit on the disk.
    fn room(&mut self, id: u64, len: u64, offset: u64) -> usize {
        let free = self.free_bytes() / PAGE_BYTES;
        let image = self.inode(id).content.seen();
        let mut fits = len;
        while image.missing_pages(offset, fits) > free {
            // Omit the last page of the write.
            let last_page = (offset + fits - 1) / PAGE_BYTES * PAGE_BYTES;
            fits = last_page.saturating_sub(offset);
        }
        fits as usize
    }

    fn free_bytes(&self) -> u64 {
        let Some(capacity) = self.capacity else { return ENDLESS_BYTES };
        let in_use = self.inodes.values().filter(|inode| inode.names > 0 || inode.handles > 0);
        let used: u64 = in_use.map(|inode| inode.content.seen().pages()).sum();
        capacity.saturating_sub(used * PAGE_BYTES)
    }

    pub(super) fn sync(&mut self, id: u64, path: &str) -> io::Result<()> {
        let fails = self.faults.check_power().is_ok() && self.faults.use_sync_fault(path);
        let result = self.mutate("sync", path, (0, 0), |state| {
            if fails {
                return Err(planned_error("sync"));
            }
            state.inode(id).content.sync();
            Ok(())
        });
        if result.is_err() && !self.faults.crashed {
            self.fail_sync(id);
        }
        result
    }

    fn fail_sync(&mut self, id: u64) {
        let mut rng = self.rng.clone();
        self.inode(id).content.fail_sync(&mut rng);
        self.rng = rng;
    }

    pub(super) fn set_len(&mut self, id: u64, path: &str, len: u64) -> io::Result<()> {
        self.mutate("set_len", path, (len, 0), |state| {
            state.inode(id).content.set_len(len);
            Ok(())
        })
    }

    pub(super) fn len(&mut self, id: u64) -> io::Result<u64> {
        self.faults.check_power()?;
        Ok(self.inode(id).content.seen().len())
    }

    pub(super) fn flip_bit(&mut self, path: &Path, offset: u64, bit: u8) -> io::Result<()> {
        let Some(Node::File(id)) = self.find(path)? else { return Err(ErrorKind::NotFound.into()) };
        self.inode(id).content.flip_bit(offset, bit);
        Ok(())
    }

    pub(super) fn available_bytes(&self) -> io::Result<u64> {
        self.faults.check_power()?;
        Ok(self.free_bytes())
    }

    pub(super) fn lock(&mut self, path: &Path) -> io::Result<()> {
        let taken = !self.locks.insert(components(path)?);
        if taken { Err(ErrorKind::WouldBlock.into()) } else { Ok(()) }
    }

    pub(super) fn unlock(&mut self, path: &Path) {
        if let Ok(path) = components(path) {
            self.locks.remove(&path);
        }
    }

    // ---- after a crash ----

    /// Returns the disk after a power cut, with all files reachable from the surviving directory entries.
    pub(super) fn survivors(&mut self, mut rng: Rng) -> DiskState {
        let mut after = DiskState::new(rng.next());
        after.next_id = self.next_id;
        after.capacity = self.capacity;
        let mut left = vec![ROOT];
        while let Some(dir) = left.pop() {
            let directory = self.directories[&dir].after_crash(&mut rng);
            for node in directory.seen().values() {
                match node {
                    Node::Dir(id) => left.push(*id),
                    Node::File(id) if after.inodes.contains_key(id) => after.inode(*id).names += 1,
                    Node::File(id) => {
                        let content = self.inodes[id].content.after_crash(&mut rng);
                        after.inodes.insert(*id, Inode { content, handles: 0, names: 1 });
                    }
                }
            }
            after.directories.insert(dir, directory);
        }
        after
    }

    /// Returns a copy of the disk with all changes, synced or not, but without handles.
    pub(super) fn copied(&self, seed: u64) -> DiskState {
        let mut copy = DiskState::new(seed);
        (copy.next_id, copy.capacity) = (self.next_id, self.capacity);
        copy.directories = self.directories.clone();
        let inodes = self.inodes.iter().map(|(id, inode)| (*id, Inode { handles: 0, ..inode.clone() }));
        copy.inodes = inodes.collect();
        copy.forget_unreachable();
        copy
    }

    pub(super) fn digest(&self) -> u64 {
        let mut hasher = FxHasher::default();
        self.digest_dir(ROOT, &mut hasher);
        hasher.finish()
    }

    fn digest_dir(&self, dir: u64, hasher: &mut FxHasher) {
        for (name, node) in self.directories[&dir].durable() {
            name.hash(hasher);
            match node {
                Node::Dir(id) => self.digest_dir(*id, hasher),
                Node::File(id) => self.inodes[id].content.durable().fingerprint(hasher),
            }
        }
        "end".hash(hasher);
    }

    pub(super) fn take_id(&mut self) -> u64 {
        self.next_id += 1;
        self.next_id
    }

    pub(super) fn inode(&mut self, id: u64) -> &mut Inode {
        self.inodes.get_mut(&id).expect("an inode lives while a handle or a name does")
    }

    pub(super) fn directory(&mut self, id: u64) -> &mut Directory {
        self.directories.get_mut(&id).expect("directories stay, even when unlinked")
    }

    /// Decrements a file's link count.
    pub(super) fn unname(&mut self, node: Option<Node>) {
        if let Some(Node::File(id)) = node {
            self.inode(id).names -= 1;
        }
    }

    /// Removes files that cannot be reached any more, not even after a crash.
    pub(super) fn forget_unreachable(&mut self) {
        let named: BTreeSet<Node> = self.directories.values().flat_map(Directory::nodes).collect();
        self.inodes.retain(|id, inode| inode.handles > 0 || named.contains(&Node::File(*id)));
    }
}
