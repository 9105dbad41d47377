//! The only module with `unsafe` code: two system calls without a safe wrapper.

#![allow(unsafe_code, reason = "mmap and sync_file_range; a comment at each use says why it is safe")]

use std::fs;
use std::io;
use std::os::fd::AsRawFd;

use memmap2::{Mmap, MmapOptions};

/// Maps the first `len` bytes of a file for reading.
pub(crate) fn map(file: &fs::File, len: usize) -> io::Result<Mmap> {
    // SAFETY: mapped bytes may change or vanish, if a repair overwrites them, another process truncates the file, or the
    // disk fails. No Rust code reads them: `MappedFile` owns the map, and only passes its addresses to `sendmsg` and
    // `madvise`, which return an error for a page that can't be read.
    unsafe { MmapOptions::new().len(len).map(file) }
}

/// Starts writing a range to the disk or waits for that, see [`File::start_write_back`](crate::File::start_write_back).
pub(crate) fn sync_file_range(file: &fs::File, offset: u64, len: u64, flags: u32) -> io::Result<()> {
    // SAFETY: the call takes no pointer and cannot touch our memory. The descriptor is open, since `file` is borrowed.
    match unsafe { libc::sync_file_range(file.as_raw_fd(), offset.cast_signed(), len.cast_signed(), flags) } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}
