//! The files of a journal: names, open files, and the creation of new ones.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use disk::{Disk, File, Open, write_back_and_wait};
use model::RwLock;

/// The name of a file that is being filled with zeros. It is removed at start.
const UNFINISHED_NAME: &str = "zeroing";

/// The zeros that one call writes. The page cache keeps them as one unit, which each later write and sync walks through.
const ZEROS: &[u8] = &[0; 128 << 10];

/// Returns the name of a file, such as `00000000000000000001.journal`. Data directories hold such names, so the form
/// can't change.
pub(crate) fn file_name(generation: u32) -> String {
    format!("{generation:020}.journal")
}

fn generation_of(name: &str) -> Option<u32> {
    let generation = name.strip_suffix(".journal")?.parse().ok()?;
    (file_name(generation) == name).then_some(generation)
}

/// Returns true if a journal writes files with this name. It leaves other files in its directory alone.
pub fn is_journal_file(name: &str) -> bool {
    name == UNFINISHED_NAME || generation_of(name).is_some()
}

/// An open file with its generation: the number in the file's name. Each new or recycled file gets the next number.
#[derive(Clone)]
pub(crate) struct OpenFile {
    pub(crate) generation: u32,
    pub(crate) file: Arc<dyn File>,
    /// The file's length in bytes.
    pub(crate) len: u64,
}

/// The files that may be read, by generation.
#[derive(Default)]
pub(crate) struct ReadableFiles(RwLock<BTreeMap<u32, Arc<dyn File>>>);

impl ReadableFiles {
    pub(crate) fn get(&self, generation: u32) -> Option<Arc<dyn File>> {
        self.0.read().get(&generation).cloned()
    }

    pub(crate) fn insert(&self, file: &OpenFile) {
        self.0.write().insert(file.generation, file.file.clone());
    }

    pub(crate) fn remove(&self, generation: u32) {
        self.0.write().remove(&generation);
    }
}

/// The journal's directory.
#[derive(Clone)]
pub(crate) struct Dir {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) path: PathBuf,
}

impl Dir {
    pub(crate) fn file_path(&self, generation: u32) -> PathBuf {
        self.path.join(file_name(generation))
    }

    /// Creates the directory and syncs its name.
    pub(crate) fn create(&self) -> io::Result<()> {
        if self.disk.exists(&self.path)? {
            return Ok(());
        }
        self.disk.create_dir_all(&self.path)?;
        self.disk.sync_dir(self.path.parent().unwrap_or(Path::new("")))
    }

    /// Opens all journal files, in the order of their generations. Removes an unfinished file.
    pub(crate) fn open_all(&self) -> io::Result<Vec<OpenFile>> {
        let mut files = Vec::new();
        for entry in self.disk.list(&self.path)? {
            if entry.name == UNFINISHED_NAME {
                self.disk.remove_file(&self.path.join(UNFINISHED_NAME))?;
            }
            let Some(generation) = generation_of(&entry.name) else { continue };
            let file = self.disk.open(&self.path.join(&entry.name), Open::Write)?;
            files.push(OpenFile { generation, file, len: entry.len });
        }
        Ok(files)
    }

    /// Creates a file of zeros, and syncs the file and its name. Returns `StorageFull` if the disk has less room than
    /// twice the length, so that the journal does not take the last bytes of the disk. Stops with `Interrupted` once
    /// `give_up` returns true.
    pub(crate) fn zero(&self, generation: u32, len: u64, give_up: impl Fn() -> bool) -> io::Result<OpenFile> {
        if self.disk.available_bytes(&self.path)? < len.saturating_mul(2) {
            return Err(ErrorKind::StorageFull.into());
        }
        let unfinished = self.path.join(UNFINISHED_NAME);
        let file = self.write_zeros(&unfinished, len, give_up);
        let named = file.and_then(|file| {
            self.disk.rename(&unfinished, &self.file_path(generation))?;
            self.sync()?;
            Ok(OpenFile { generation, file, len })
        });
        if named.is_err() && self.disk.exists(&unfinished)? {
            self.disk.remove_file(&unfinished)?; // frees the room on the disk
        }
        named
    }

    fn write_zeros(&self, path: &Path, len: u64, give_up: impl Fn() -> bool) -> io::Result<Arc<dyn File>> {
        let file = self.disk.open(path, Open::Create)?;
        let mut offset = 0;
        while offset < len {
            if give_up() {
                return Err(ErrorKind::Interrupted.into());
            }
            let zeros = &ZEROS[..ZEROS.len().min((len - offset) as usize)];
            file.write_all_at(&[IoSlice::new(zeros)], offset)?;
            write_back_and_wait(&*file, offset, offset + zeros.len() as u64)?;
            offset += zeros.len() as u64;
        }
        file.sync_data()?;
        Ok(file)
    }

    /// Gives a purged file a new generation, and syncs the new name. Old writes in the file are invalid under the new
    /// generation.
    pub(crate) fn recycle(&self, old: &OpenFile, generation: u32) -> io::Result<OpenFile> {
        self.rename(old.generation, generation)?;
        self.sync()?;
        Ok(OpenFile { generation, ..old.clone() })
    }

    pub(crate) fn rename(&self, from: u32, to: u32) -> io::Result<()> {
        self.disk.rename(&self.file_path(from), &self.file_path(to))
    }

    pub(crate) fn sync(&self) -> io::Result<()> {
        self.disk.sync_dir(&self.path)
    }

    pub(crate) fn remove(&self, generation: u32) -> io::Result<()> {
        self.disk.remove_file(&self.file_path(generation))
    }
}
