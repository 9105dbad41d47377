//! The file system abstraction: all of Tidelog's file I/O goes through [`Disk`].
//!
//! [`RealDisk`] is the machine's file system. [`SimDisk`] is an in-memory simulation of worst-case disk behaviour: a
//! crash loses or corrupts unsynced writes, the disk fills up, an fsync fails, bits flip. The same code runs on both,
//! so that tests can check durability at every possible crash point.
//!
//! The crate is not a cache, not a file format, and not asynchronous. All calls block; threads that must not block use
//! `model::Executor`.
//!
//! ```
//! use std::io::IoSlice;
//! use std::path::Path;
//! use disk::{Disk, Open, SimDisk};
//!
//! let disk = SimDisk::new(1);
//! let file = disk.open(Path::new("a"), Open::Create)?;
//! file.write_all_at(&[IoSlice::new(b"kept")], 0)?;
//! file.sync_data()?; // the bytes
//! disk.sync_dir(Path::new(""))?; // the name
//! file.write_all_at(&[IoSlice::new(b", and perhaps not kept")], 4)?;
//!
//! let disk = disk.restart(7); // a power cut
//! let mut kept = [0; 4];
//! disk.open(Path::new("a"), Open::Read)?.read_exact_at(&mut kept, 0)?;
//! assert_eq!(&kept, b"kept");
//! # Ok::<(), std::io::Error>(())
//! ```
//!
//! | module | job |
//! |---|---|
//! | `real` | the file system of the machine |
//! | `sim` | the simulated disk, its faults and its crashes |
//! | `guarded` | stops using a directory that was removed, replaced or unmounted |
//! | `mapped` | a mapped file, and the positions at which it could not be read |
//! | `chunk`, `send` | bytes in memory or in a mapped file; sending them to a socket |
//! | `small` | reading and replacing small files as a whole |
//! | `write_back` | starting the write-back of a growing file in steps |

mod chunk;
mod guarded;
mod mapped;
mod real;
mod send;
mod sim;
mod small;
mod write_back;

use std::io::{self, ErrorKind, IoSlice};
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rustix::io::Errno;

pub use chunk::{Chunk, ChunkReader};
pub use guarded::GuardedDisk;
pub use mapped::Unreadable;
pub use real::RealDisk;
pub use send::send;
pub use sim::{Device, Operation, SimDisk};
pub use small::{read_start, replace};
pub use write_back::{pace_write_back, write_back_and_wait, write_back_steps};

/// A file system with files and directories. Use it as `Arc<dyn Disk>`.
///
/// Creating, linking, renaming or removing a directory entry is durable only after [`sync_dir`](Disk::sync_dir) on the
/// containing directory.
pub trait Disk: Send + Sync + 'static {
    /// Opens a file. Returns `NotFound` or `AlreadyExists` as `how` demands.
    fn open(&self, path: &Path, how: Open) -> io::Result<Arc<dyn File>>;

    /// Opens an existing file to verify what is stored on disk. Reads bypass the page cache if the file system allows
    /// it, so they see the disk's contents rather than an intact cached copy, and don't evict pages in use.
    fn open_uncached(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        self.open(path, Open::Read)
    }

    /// Creates a directory with all missing parents. Like new files, they are private to the process's user. Sync the parents to make the new entries durable.
    fn create_dir_all(&self, path: &Path) -> io::Result<()>;

    /// Renames a file or a directory within its parent directory, atomically. Replaces a file that has the new name.
    /// Both names must have the same parent (`InvalidInput` otherwise), since syncing two directories cannot make a
    /// move atomic.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;

    /// Creates a hard link: a second name for a file, in any directory. Returns `AlreadyExists` if the name exists.
    ///
    /// This moves a file to another directory without a copy: link the new name, sync its directory, remove the old
    /// name.
    fn link(&self, from: &Path, to: &Path) -> io::Result<()>;

    /// Unlinks a file. Open handles and memory maps of the file stay valid.
    fn remove_file(&self, path: &Path) -> io::Result<()>;

    /// Removes an empty directory.
    fn remove_dir(&self, path: &Path) -> io::Result<()>;

    /// Returns the entries of a directory, sorted by name.
    fn list(&self, dir: &Path) -> io::Result<Vec<Entry>>;

    /// Returns true if a file or a directory has this name.
    fn exists(&self, path: &Path) -> io::Result<bool>;

    /// Returns the identity and permissions of a file or directory, or `None` if this file system has neither.
    fn status(&self, _path: &Path) -> io::Result<Option<Status>> {
        Ok(None)
    }

    /// Returns the id of a path's mount, which is not reused before a reboot. Returns `None` if the id is unknown, as it is
    /// before Linux 6.8.
    fn mount_id(&self, _path: &Path) -> Option<u64> {
        None
    }

    /// Returns true if the permissions of a file or directory keep this process from reading or writing it.
    fn is_denied(&self, _path: &Path) -> bool {
        false
    }

    /// Fsyncs a directory, which makes its entries durable.
    fn sync_dir(&self, dir: &Path) -> io::Result<()>;

    /// Recursively syncs all files and directories under `dir`. Can block for a long time if there is much to write.
    fn sync_tree(&self, dir: &Path) -> io::Result<()> {
        for entry in self.list(dir)? {
            let path = dir.join(entry.name);
            if entry.is_dir { self.sync_tree(&path)? } else { self.open(&path, Open::Write)?.sync_data()? }
        }
        self.sync_dir(dir)
    }

    /// Returns the free bytes of the file system that a directory is on. The directory need not exist.
    fn available_bytes(&self, dir: &Path) -> io::Result<u64>;

    /// Returns the size of the file system that `dir` is on, or `None` if unknown.
    fn total_bytes(&self, _dir: &Path) -> io::Result<Option<u64>> {
        Ok(None)
    }

    /// Locks a file for this process, and creates it if missing. Returns `WouldBlock` if the file is locked. The lock
    /// ends when the guard is dropped or the process ends.
    fn lock(&self, path: &Path) -> io::Result<Box<dyn Send + Sync>>;

    /// Returns the age of the oldest read, write or sync that this process waits for, or zero. It keeps growing while a
    /// disk hangs.
    fn io_wait(&self) -> Duration {
        Duration::ZERO
    }
}

/// An open file. All I/O is positional, so that many threads can share a handle.
#[allow(clippy::len_without_is_empty, reason = "an empty file is nothing special here")]
pub trait File: Send + Sync {
    /// Reads up to `buf.len()` bytes. Returns 0 at the end of the file.
    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize>;

    /// Fills `buf`, or returns `UnexpectedEof`.
    fn read_exact_at(&self, buf: &mut [u8], offset: u64) -> io::Result<()> {
        let mut done = 0;
        while done < buf.len() {
            match self.read_at(&mut buf[done..], offset + done as u64)? {
                0 => return Err(ErrorKind::UnexpectedEof.into()),
                n => done += n,
            }
        }
        Ok(())
    }

    /// Writes all parts consecutively, with as few system calls as possible: one for up to 1,024 parts. After an error,
    /// any subset of the bytes may have been written. Writes fail from at most a second after the file was deleted.
    fn write_all_at(&self, parts: &[IoSlice<'_>], offset: u64) -> io::Result<()>;

    /// Makes the bytes durable, and the file length that is needed to read them. After an error, all writes since the
    /// last successful sync may be lost. A second sync proves nothing, since the kernel may have dropped the pages.
    fn sync_data(&self) -> io::Result<()>;

    /// Truncates the file, or extends it with zeros. Truncation fails with `ResourceBusy` if the file is mapped through
    /// this handle.
    fn set_len(&self, len: u64) -> io::Result<()>;

    /// Returns the length in bytes.
    fn len(&self) -> io::Result<u64>;

    /// Maps the first `len` bytes for reading. The map may reach beyond the end of a file that will grow, but only
    /// written bytes can be sliced.
    fn map(&self, len: u64) -> io::Result<Arc<dyn Map>>;

    /// Asks the kernel to start writing a range to the disk. This is a hint that makes a later sync shorter, and
    /// guarantees nothing. Does not wait until the bytes are written, but blocks for some time if the disk's queue is
    /// full.
    fn start_write_back(&self, offset: u64, len: u64);

    /// Waits for the write-back that [`start_write_back`](Self::start_write_back) has started. This makes nothing durable.
    /// An error is as final as that of a sync. Only other handles that are already open will report it, too.
    fn wait_for_write_back(&self, _offset: u64, _len: u64) -> io::Result<()> {
        Ok(())
    }

    /// Asks the kernel to start reading a range into the page cache. This is a hint, like
    /// [`start_write_back`](Self::start_write_back).
    fn start_read_ahead(&self, offset: u64, len: u64);

    /// Returns true if the byte at `offset` is in the page cache, or is beyond the end of the file. Does not block on
    /// disk I/O.
    fn is_cached(&self, offset: u64) -> bool;
}

/// A file that is mapped for reading.
pub trait Map: Send + Sync {
    /// Returns a range of the file without reading it. The chunk keeps the map alive. Returns `UnexpectedEof` beyond the
    /// end of the file, and `InvalidInput` beyond the map. Returns [`Unreadable`] if a read in this range has failed
    /// before, and still fails.
    fn slice(self: Arc<Self>, range: Range<u64>) -> io::Result<Chunk>;

    /// Reads the bytes into memory, so that a later use does not wait for the disk. Blocks. Returns an error if the
    /// disk cannot read the bytes.
    fn prefetch(&self, range: Range<u64>) -> io::Result<()>;
}

/// The way to open a file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Open {
    /// Opens an existing file for reading.
    Read,
    /// Opens an existing file for reading and writing.
    Write,
    /// Opens a file for reading and writing, and creates it if missing.
    Create,
    /// Creates a file for reading and writing. Returns `AlreadyExists` if the file exists.
    CreateNew,
}

/// An entry of a directory.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Entry {
    /// The name, without the directory. Invalid UTF-8 is replaced, since Tidelog's own files have valid names.
    pub name: String,
    /// True for a directory.
    pub is_dir: bool,
    /// The length of a file in bytes; 0 for a directory.
    pub len: u64,
}

/// The identity and permissions of a file or directory.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Status {
    /// The device and the inode number. No other file has both while this one is open.
    pub inode: (u64, u64),
    /// The time of the last change of the content or the metadata, in seconds and nanoseconds. No copy can preserve it.
    pub changed: (i64, i64),
    /// The permission bits.
    pub mode: u32,
}

/// Returns true if an open failed because the process or the machine ran out of file descriptors. The call had no
/// effect, and in particular synced nothing, so it can be retried.
pub fn is_out_of_descriptors(error: &io::Error) -> bool {
    [Errno::MFILE, Errno::NFILE].iter().any(|errno| error.raw_os_error() == Some(errno.raw_os_error()))
}

/// Checks that both paths have the same parent, for real and simulated disks alike.
fn check_same_parent(from: &Path, to: &Path) -> io::Result<()> {
    if from.parent() == to.parent() {
        return Ok(());
    }
    let both = format!("{} and {} are in two directories: copy instead", from.display(), to.display());
    Err(io::Error::new(ErrorKind::InvalidInput, both))
}

/// Returns the error for truncating a mapped file, for real and simulated disks alike.
fn shortened_under_map() -> io::Error {
    io::Error::new(ErrorKind::ResourceBusy, "a file can't be shortened while it is mapped: drop its maps first")
}
