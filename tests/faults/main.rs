//! The real binary with corrupt data and failing disks: wrong directories, full and broken disks, corrupt files, kills
//! at any system call, and object stores that fail.
//!
//! Some of the tests mount small file systems, and some need strace.

mod bucket;
mod corruption;
mod failed_sync;
mod formats;
mod full_disk;
mod guarantees;
mod journal_dir;
mod kills;
mod kit;
mod lost_directory;
mod markers;
mod permissions;
mod rejections;
mod slow_disk;
mod stale_majority;
