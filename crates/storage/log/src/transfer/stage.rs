//! The stage: the staging directory into which the files of one log are fetched.
//!
//! The name of a staged file has three parts: the name of the original file, the position in the original at which the
//! staged part begins, and a tag. The tag identifies the offer, the other replica's snapshot that the file belongs to.
//! The tag is empty if the file is the same in every offer. The names may change between versions: a transfer removes
//! staged files whose names it does not expect, and fetches them again.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use disk::Disk;

use crate::LogError;
use crate::segments::name::{Kind, Name};

pub(super) fn file_name(name: Name, kind: Kind, from: u64, tag: &str) -> String {
    format!("{}@{from}@{tag}", kind.file_name(name))
}

/// The files in the stage, with their lengths.
pub(super) struct StagedFiles {
    dir: PathBuf,
    lengths: BTreeMap<String, u64>,
}

impl StagedFiles {
    pub(super) fn open(disk: &dyn Disk, dir: &Path) -> Result<StagedFiles, LogError> {
        let lengths = match disk.list(dir) {
            Ok(entries) => entries.into_iter().map(|entry| (entry.name, entry.len)).collect(),
            Err(error) if error.kind() == io::ErrorKind::NotFound => BTreeMap::new(),
            Err(error) => return Err(LogError::io(dir)(error)),
        };
        Ok(StagedFiles { dir: dir.to_owned(), lengths })
    }

    pub(super) fn holds(&self, file: &str) -> bool {
        self.lengths.contains_key(file)
    }

    /// Returns the position at which the staged part of a segment's batches begins, if it is not beyond `at`.
    pub(super) fn start_of(&self, name: Name, tag: &str, at: u64) -> Option<u64> {
        let log = Kind::Log.file_name(name);
        let starts = self.lengths.keys().filter_map(|file| {
            let mut parts = file.split('@');
            let (file, from, of) = (parts.next()?, parts.next()?.parse().ok()?, parts.next()?);
            (file == log && of == tag && from <= at).then_some(from)
        });
        starts.max()
    }

    /// Returns the path of a staged file if it has exactly `bytes` bytes.
    pub(super) fn whole(&self, file: &str, bytes: u64) -> Option<PathBuf> {
        (self.lengths.get(file) == Some(&bytes)).then(|| self.dir.join(file))
    }

    /// Removes the staged files for whose names `is_wanted` is false.
    pub(super) fn remove_all_but(&self, disk: &dyn Disk, is_wanted: impl Fn(&str) -> bool) -> Result<(), LogError> {
        for file in self.lengths.keys().filter(|file| !is_wanted(file)) {
            let path = self.dir.join(file);
            disk.remove_file(&path).map_err(LogError::io(&path))?;
        }
        Ok(())
    }
}
