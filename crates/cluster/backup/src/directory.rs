//! Lists and reads the files that make up a consistent snapshot of a data directory.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use disk::{File, Open};
use journal::LiveFiles;
use manifest::{Manifest, ManifestError};
use model::RaftGroupId;

use crate::backup::Origin;

/// The manifests' files with their lengths. They change with each checkpoint.
pub(crate) type Manifests = Vec<(PathBuf, u64)>;

/// A file to copy.
pub(crate) struct SourceFile {
    /// The path in the data directory.
    pub(crate) name: String,
    pub(crate) created_ms: i64,
    /// The length of the prefix of the file that must be backed up.
    pub(crate) used_bytes: u64,
    /// The length of the file. For journal files it can exceed `used_bytes`.
    pub(crate) bytes: u64,
    /// The open handle of a journal file, whose name changes when it is recycled. `None` for other files.
    open: Option<Arc<dyn File>>,
}

impl SourceFile {
    pub(crate) fn is_of_journal(&self) -> bool {
        self.open.is_some()
    }
}

/// The journal's files, and the manifests that were current at the same time.
pub(crate) struct Snapshot {
    pub(crate) time_ms: i64,
    pub(crate) manifests: Manifests,
    pub(crate) journal: LiveFiles,
}

/// Distinguishes a manifest file from an earlier file with the same name. A replica that rejoins its group starts again
/// with `manifest-1`, and the uploaded pieces of the old file must not be mistaken for the beginning of the new file.
#[derive(Default)]
pub(crate) struct ManifestIds {
    /// For each group, the length and the checksum of the file when it was last read, and its `created_ms`.
    known: BTreeMap<RaftGroupId, (usize, u32, i64)>,
}

impl ManifestIds {
    /// Returns a `created_ms` that stays the same as long as the file only grows.
    fn identify(&mut self, group: RaftGroupId, content: &[u8], now_ms: i64) -> i64 {
        let created_ms = match self.known.get(&group) {
            Some((bytes, crc, known_ms)) if content.get(..*bytes).map(crc32fast::hash) == Some(*crc) => *known_ms,
            Some((.., known_ms)) => now_ms.max(known_ms + 1),
            None => now_ms,
        };
        self.known.insert(group, (content.len(), crc32fast::hash(content), created_ms));
        created_ms
    }
}

impl Origin {
    /// Returns the manifests and the journal as of the same point in time. The journal may purge entries once a
    /// manifest includes them, so pairing it with an older manifest would lose those entries.
    pub(crate) fn snapshot(&self) -> io::Result<Snapshot> {
        loop {
            let (time_ms, manifests) = (self.clock.now_ms(), self.manifests()?);
            let journal = self.journal.live_files()?;
            if self.manifests()? == manifests {
                return Ok(Snapshot { time_ms, manifests, journal });
            }
        }
    }

    fn manifests(&self) -> io::Result<Manifests> {
        let groups = self.dir.join("groups");
        let mut found = Vec::new();
        for group in self.disk.list(&groups)?.into_iter().filter(|entry| entry.is_dir) {
            let dir = groups.join(group.name);
            let files = match self.disk.list(&dir) {
                Err(err) if err.kind() == ErrorKind::NotFound => continue, // a group that was just removed
                files => files?,
            };
            let manifests =
                files.into_iter().filter(|file| file.name.starts_with("manifest-") && !file.name.contains('.'));
            found.extend(manifests.map(|file| (dir.join(file.name), file.len)));
        }
        Ok(found)
    }

    /// Returns the files of the journal.
    pub(crate) fn journal_files(snapshot: &Snapshot) -> Vec<SourceFile> {
        let source = |file: &journal::LiveFile| SourceFile {
            name: format!("journal/{}", file.name),
            created_ms: 0,
            used_bytes: file.used_bytes,
            bytes: file.bytes,
            open: Some(file.file.clone()),
        };
        snapshot.journal.files.iter().map(source).collect()
    }

    /// Returns all files, those of the journal first, and the names of the tiered segments.
    ///
    /// # Errors
    /// `Interrupted` if files were replaced meanwhile.
    pub(crate) fn files(
        &self,
        snapshot: &Snapshot,
        ids: &mut ManifestIds,
    ) -> io::Result<(Vec<SourceFile>, BTreeSet<String>)> {
        let (mut files, mut segments) = (Self::journal_files(snapshot), BTreeSet::new());
        let groups = self.dir.join("groups");
        for group in self.disk.list(&groups)?.into_iter().filter(|entry| entry.is_dir) {
            let Ok(id) = group.name.parse().map(RaftGroupId) else { continue };
            let read = Manifest::read(&*self.disk, &groups.join(&group.name));
            let Some(manifest::Snapshot { path, bytes, content }) = read.map_err(unless_replaced)? else { continue };
            let (mut source, mut raw) = (self.source(&path, 0, bytes), vec![0; bytes as usize]);
            self.read(&source, &mut raw, 0)?;
            source.created_ms = ids.identify(id, &raw, snapshot.time_ms);
            files.push(source);
            if id == RaftGroupId::CONTROLLER {
                continue; // its manifest is all that it has
            }
            let described = shard::describe(id, &content, &self.dir.join("topics")).map_err(io::Error::other)?;
            files.extend(described.files.iter().map(|file| self.source(&file.path, file.created_ms, file.bytes)));
            segments.extend(described.objects.into_iter().map(|object| object.name));
        }
        // A newer manifest may include entries that the journal did not have at that time.
        if self.manifests()? != snapshot.manifests {
            return Err(ErrorKind::Interrupted.into());
        }
        Ok((files, segments))
    }

    fn source(&self, path: &Path, created_ms: i64, bytes: u64) -> SourceFile {
        let name = path.strip_prefix(&self.dir).unwrap_or(path).to_string_lossy().into_owned();
        SourceFile { name, created_ms, used_bytes: bytes, bytes, open: None }
    }

    /// Fills `buf` from a file.
    ///
    /// # Errors
    /// `Interrupted` if the file is no longer needed.
    pub(crate) fn read(&self, file: &SourceFile, buf: &mut [u8], at: u64) -> io::Result<()> {
        match &file.open {
            Some(file) => file.read_exact_at(buf, at),
            None => self.open(&file.name)?.read_exact_at(buf, at),
        }
    }

    /// Opens a file by its path in the data directory.
    ///
    /// # Errors
    /// `Interrupted` if the file is no longer needed.
    pub(crate) fn open(&self, name: &str) -> io::Result<Arc<dyn File>> {
        match self.disk.open(&self.dir.join(name), Open::Read) {
            Err(err) if err.kind() == ErrorKind::NotFound => Err(ErrorKind::Interrupted.into()),
            opened => opened,
        }
    }
}

fn unless_replaced(reason: ManifestError) -> io::Error {
    match reason {
        ManifestError::Io { source, .. } if source.kind() == ErrorKind::NotFound => ErrorKind::Interrupted.into(),
        reason => io::Error::other(reason),
    }
}
