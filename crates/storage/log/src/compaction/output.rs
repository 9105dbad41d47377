//! Writes a new segment that will replace others.

use std::io::{self, IoSlice};
use std::sync::Arc;

use disk::{File, Open, write_back_and_wait};
use record::BatchHeader;

use crate::integrity::rebuild::Indexes;
use crate::log_state::SharedLog;
use crate::segments::name::{Kind, Name};
use crate::segments::scan::LocatedBatch;
use crate::segments::segment::SegmentInfo;
use crate::{LogError, LogSettings};

/// Bytes that are written at a time.
const CHUNK_BYTES: usize = 1024 * 1024;

/// The number of a segment's names that compaction leaves free, so that the log can always adopt the leader's segment.
const SPARE_NAMES: usize = 4;

/// A new segment that is not part of the log yet. Dropping it before [`finish`](Self::finish) removes its files.
pub(super) struct Output {
    shared: Arc<SharedLog>,
    log: Arc<dyn File>,
    /// Batches that are not written yet.
    buffer: Vec<u8>,
    written: u64,
    indexes: Indexes,
    is_finished: bool,
}

impl Output {
    /// Creates the file of a new segment. Its name is the first free one after the name in `info`.
    pub(super) fn create(shared: Arc<SharedLog>, info: SegmentInfo) -> Result<Self, LogError> {
        let name = shared.free_name(info.name(), SPARE_NAMES)?;
        let path = Kind::Log.path(&shared.dir, name);
        let log = shared.files.disk().open(&path, Open::CreateNew).map_err(LogError::io(&path))?;
        let indexes = Indexes::new(SegmentInfo { digits: name.digits, ..info });
        Ok(Output { shared, log, buffer: Vec::new(), written: 0, indexes, is_finished: false })
    }

    pub(super) fn log_bytes(&self) -> u64 {
        self.indexes.info.log_bytes
    }

    /// Appends a batch. Its delete horizon is recorded only if the batch has tombstones, because the batch's flag stays
    /// set after the tombstones are removed.
    pub(super) fn push(
        &mut self,
        head: BatchHeader,
        batch: &[u8],
        has_tombstones: bool,
        settings: &LogSettings,
    ) -> Result<(), LogError> {
        let found = LocatedBatch { position: self.log_bytes(), head };
        self.indexes.add(&found, settings);
        let info = &mut self.indexes.info;
        info.log_bytes += batch.len() as u64;
        info.add_header(&head);
        if has_tombstones && head.attributes().has_delete_horizon() {
            let horizon_ms = head.base_timestamp();
            let is_first = info.delete_horizon_ms == record::NONE;
            info.delete_horizon_ms = if is_first { horizon_ms } else { info.delete_horizon_ms.min(horizon_ms) };
        }
        self.buffer.extend_from_slice(batch);
        if self.buffer.len() >= CHUNK_BYTES {
            self.flush()?;
        }
        Ok(())
    }

    /// Writes and syncs the files. The next checkpoint syncs their directory entries.
    pub(super) fn finish(mut self) -> Result<SegmentInfo, LogError> {
        self.flush()?;
        self.indexes.finish(true);
        let name = self.name();
        self.log.sync_data().map_err(self.shared.io_error(Kind::Log, name))?;
        for (kind, bytes) in [(Kind::OffsetIndex, &self.indexes.offsets), (Kind::TimeIndex, &self.indexes.times)] {
            if !bytes.is_empty() {
                self.write_index(kind, bytes).map_err(self.shared.io_error(kind, name))?;
            }
        }
        self.is_finished = true;
        Ok(self.indexes.info)
    }

    fn write_index(&self, kind: Kind, bytes: &[u8]) -> io::Result<()> {
        let file = self.shared.files.disk().open(&kind.path(&self.shared.dir, self.name()), Open::CreateNew)?;
        file.write_all_at(&[IoSlice::new(bytes)], 0)?;
        file.sync_data()
    }

    fn flush(&mut self) -> Result<(), LogError> {
        let (name, end) = (self.name(), self.written + self.buffer.len() as u64);
        self.log
            .write_all_at(&[IoSlice::new(&self.buffer)], self.written)
            .and_then(|()| write_back_and_wait(&*self.log, self.written, end))
            .map_err(self.shared.io_error(Kind::Log, name))?;
        self.written = end;
        self.buffer.clear();
        Ok(())
    }

    fn name(&self) -> Name {
        self.indexes.info.name()
    }
}

impl Drop for Output {
    fn drop(&mut self) {
        if !self.is_finished {
            remove(&self.shared, self.name());
        }
    }
}

/// Removes the files of a new segment that did not become part of the log. Files that can't be removed now are removed
/// when the log is first used after the next restart.
pub(super) fn remove(shared: &SharedLog, name: Name) {
    for path in name.paths(&shared.dir) {
        if let Err(error) = shared.files.disk().remove_file(&path)
            && error.kind() != io::ErrorKind::NotFound
        {
            tracing::warn!(path = %path.display(), %error, "a file of an aborted compaction could not be removed");
        }
    }
}
