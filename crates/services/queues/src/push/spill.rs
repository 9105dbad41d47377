//! The files for messages of temporary queues that don't fit into memory.
//!
//! All queues append to one file at a time, which is removed with its last message. Nothing is synced, because these
//! queues end with the process.

use std::io::{self, IoSlice};
use std::path::PathBuf;
use std::sync::{Arc, Weak};

use disk::{Disk, File, Open};
use model::Mutex;
use node::Env;
use push_queue::Message;

/// The size at which the next file is begun. One message keeps its whole file.
const FILE_BYTES: u64 = 16 << 20;

/// The directory of the files.
pub(crate) struct Spill {
    env: Env,
    dir: PathBuf,
    current: Mutex<Current>,
}

/// The file that gets the next messages.
#[derive(Default)]
struct Current {
    file: Weak<SpillFile>,
    number: u64,
    bytes: u64,
}

struct SpillFile {
    env: Env,
    path: PathBuf,
}

/// The position of a message in a file.
#[derive(Clone)]
pub(super) struct Spilled {
    file: Arc<SpillFile>,
    position: u64,
    pub(super) bytes: usize,
    checksum: u32,
}

impl Spill {
    /// Removes the files of an earlier process.
    pub(crate) fn new(env: &Env, dir: PathBuf) -> Self {
        for entry in env.disk.list(&dir).unwrap_or_default() {
            remove(&*env.disk, dir.join(entry.name));
        }
        Spill { env: env.clone(), dir, current: Mutex::default() }
    }

    /// Writes messages. Blocks.
    pub(super) fn write(&self, messages: &[Message]) -> io::Result<Vec<Spilled>> {
        let (file, start) = self.reserve(messages.iter().map(|message| message.size_bytes() as u64).sum());
        self.env.disk.create_dir_all(&self.dir)?;
        let parts: Vec<IoSlice<'_>> = messages.iter().map(|message| IoSlice::new(message.buffer())).collect();
        self.env.disk.open(&file.path, Open::Create)?.write_all_at(&parts, start)?;
        let mut next = start;
        let spilled = messages.iter().map(|message| {
            let position = next;
            next += message.size_bytes() as u64;
            Spilled {
                file: file.clone(),
                position,
                bytes: message.size_bytes(),
                checksum: crc32fast::hash(message.buffer()),
            }
        });
        Ok(spilled.collect())
    }

    /// Returns the file and the position for this many bytes.
    fn reserve(&self, bytes: u64) -> (Arc<SpillFile>, u64) {
        let mut current = self.current.lock();
        let file = current.file.upgrade().filter(|_| current.bytes < FILE_BYTES).unwrap_or_else(|| {
            let number = current.number + 1;
            let file = Arc::new(SpillFile { env: self.env.clone(), path: self.dir.join(number.to_string()) });
            *current = Current { file: Arc::downgrade(&file), number, bytes: 0 };
            file
        });
        current.bytes += bytes;
        (file, current.bytes - bytes)
    }
}

/// Reads spilled messages, and keeps the last file open.
#[derive(Default)]
pub(super) struct SpillReader(Option<(Arc<SpillFile>, Arc<dyn File>)>);

impl SpillReader {
    /// Reads a message. Blocks.
    pub(super) fn read(&mut self, Spilled { file, position, bytes, checksum }: Spilled) -> io::Result<Message> {
        let handle = match self.0.take() {
            Some((last, handle)) if Arc::ptr_eq(&last, &file) => handle,
            _ => file.env.disk.open(&file.path, Open::Read)?,
        };
        let mut buffer = vec![0; bytes];
        handle.read_exact_at(&mut buffer, position)?;
        if crc32fast::hash(&buffer) != checksum {
            let reason = format!("{} is corrupt at byte {position}", file.path.display());
            return Err(io::Error::new(io::ErrorKind::InvalidData, reason));
        }
        self.0 = Some((file, handle));
        Message::from_buffer(buffer.into()).ok_or_else(|| io::ErrorKind::InvalidData.into())
    }
}

impl Drop for SpillFile {
    fn drop(&mut self) {
        let disk = self.env.disk.clone();
        let path = std::mem::take(&mut self.path);
        self.env.executor.blocking(Box::new(move || remove(&*disk, path)));
    }
}

fn remove(disk: &dyn Disk, path: PathBuf) {
    match disk.remove_file(&path) {
        Err(err) if err.kind() != io::ErrorKind::NotFound => {
            tracing::warn!(path = %path.display(), %err, "a file of temporary queues can't be removed");
        }
        _ => {}
    }
}
