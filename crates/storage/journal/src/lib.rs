//! The journal: the write-ahead log of a data directory, shared by all its Raft groups.
//!
//! A single writer does group commit: it merges the waiting requests of all groups into one write and one fsync, then
//! acknowledges them. Each file is filled with zeros once. When all its entries are purged, the file is used again.
//!
//! After a crash, all acknowledged requests are still there. The exception is `durability=relaxed`: a power cut may
//! lose the newest appends. Recovery distinguishes an unfinished write, which it truncates, from synced bytes that are
//! corrupt.
//!
//! The journal is not a Raft implementation and not the storage of a state machine, and it does not read payloads.
//!
//! ```
//! # use std::{path::Path, sync::Arc};
//! use bytes::Bytes;
//! use journal::{Entry, EntryId, Journal, Options};
//! use model::{RaftGroupId, Inline};
//!
//! # let runtime = tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build()?;
//! # runtime.block_on(async {
//! let disk = disk::SimDisk::new(1);
//! let identity = [7; 16];
//! let open = |disk| {
//!     Journal::open(Arc::new(disk), Path::new("journal"), identity, Options::default(), Arc::new(Inline))
//! };
//! let (journal, _) = open(disk.clone())?;
//! let id = EntryId { term: 1, node: 1, index: 0 };
//! let entry = Entry { id, kind: Entry::NORMAL, payload: Bytes::from_static(b"hello") };
//! let (done, durable) = tokio::sync::oneshot::channel();
//! journal.group(RaftGroupId(1)).append(vec![entry.clone()], Box::new(|result| done.send(result).unwrap()));
//! durable.await??;
//!
//! let (journal, _) = open(disk.restart(2))?; // a power cut
//! assert_eq!(journal.group(RaftGroupId(1)).read(0..1, 1000)?, [entry]);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! # }).unwrap();
//! # Ok::<(), std::io::Error>(())
//! ```
//!
//! | module | what it holds |
//! |---|---|
//! | `journal`, `group_log` | the handles: of the whole journal, and of one group's log |
//! | `shared` | the state that the handles share with the writer |
//! | `format` | the bytes of a journal file |
//! | `group`, `written` | the state of a group: after all requests, and after the written ones |
//! | `recent`, `index` | the newest entries in memory, and the positions of the others in files |
//! | `queue`, `writer` | the waiting requests, and the thread that writes them |
//! | `files` | file names, and the creation and recycling of files |
//! | `read`, `live_files` | reading entries from files; copying the files while they are written |
//! | `recovery` | reading the journal at start |
//! | `entry` | the entries of a Raft log, and the saved state of a group |
//! | `options`, `error`, `stats` | the options; the errors and the corruption found at start; counters for the metrics |

mod entry;
mod error;
mod files;
mod format;
mod group;
mod group_log;
mod index;
mod journal;
mod live_files;
mod options;
mod queue;
mod read;
mod recent;
mod recovery;
mod shared;
mod stats;
mod writer;
mod written;

use std::io;

pub use entry::{Entry, EntryId, GroupState};
pub use error::{Corruption, JournalError, Recovery};
pub use files::is_journal_file;
pub use group_log::GroupLog;
pub use journal::Journal;
pub use live_files::{LiveFile, LiveFiles};
pub use options::Options;
pub use stats::Stats;
pub use writer::latency::Latency;

/// A callback that is called once: when a request is durable (`durability=fsync`) or written (`durability=relaxed`), or
/// when it has failed. The journal's thread calls it, or the caller's thread if the request is rejected at once. So it
/// must not block.
pub type Done = Box<dyn FnOnce(io::Result<()>) + Send>;
