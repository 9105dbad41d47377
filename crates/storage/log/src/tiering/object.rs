//! The bytes of a segment's object (`docs/architecture/bucket-format.md`).

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;

use bytes::Bytes;
use disk::Open;
use serde::Serialize;

use super::verify::MAGIC;
use crate::LogError;
use crate::log_state::SharedLog;
use crate::segments::name::Kind;
use crate::segments::reader::SegmentReader;
use crate::segments::segment::{Segment, SegmentInfo};

/// The format version of the objects, which is stored in the trailer at the end of each object.
const FORMAT: u8 = 1;
/// The approximate number of bytes of batches in one piece of an upload.
const PIECE_BYTES: usize = 1 << 20;

/// The origin of an object's segment.
#[derive(Clone, Debug, Serialize)]
pub struct ObjectLabels {
    /// The id of the cluster.
    pub cluster: String,
    /// The topic's name.
    pub topic: String,
    /// The topic's id.
    pub topic_id: String,
    /// The partition's number.
    pub partition: i32,
    /// True if the topic is compacted. Otherwise the offsets of its objects have no gaps.
    pub compacted: bool,
}

/// The description at the end of an object, in JSON.
#[derive(Serialize)]
struct Trailer {
    format: u8,
    #[serde(flatten)]
    labels: ObjectLabels,
    base_offset: i64,
    next_offset: i64,
    log_bytes: u64,
    index_bytes: u64,
    timeindex_bytes: u64,
    max_timestamp: i64,
    /// CRC-32 of all bytes before this description.
    crc32: u32,
    /// The segment as a manifest describes it.
    segment: SegmentInfo,
}

/// The bytes of an object, piece by piece. Each batch is verified, so that corruption on the local disk never reaches
/// the bucket.
pub(super) struct ObjectBytes {
    shared: Arc<SharedLog>,
    /// `None` once all batches are read.
    batches: Option<SegmentReader>,
    labels: ObjectLabels,
    info: SegmentInfo,
    /// The offset after the segment.
    end: i64,
    crc: crc32fast::Hasher,
    /// The last pieces: indexes and description.
    rest: VecDeque<Bytes>,
}

impl Iterator for ObjectBytes {
    type Item = io::Result<Bytes>;

    fn next(&mut self) -> Option<io::Result<Bytes>> {
        match self.next_piece() {
            Ok(piece) => piece.map(Ok),
            Err(err) => Some(Err(io::Error::other(err))),
        }
    }
}

impl ObjectBytes {
    /// Opens the segment's file directly, bypassing the file cache, since the segment may not be part of the log.
    /// Blocks.
    pub(super) fn open(
        shared: Arc<SharedLog>,
        segment: &Segment,
        end: i64,
        labels: ObjectLabels,
    ) -> Result<Self, LogError> {
        let segment = shared.with_indexes(segment)?;
        let path = Kind::Log.path(&shared.dir, segment.name());
        let file = shared.files.disk().open(&path, Open::Read).map_err(LogError::io(&path))?;
        let info = segment.info;
        let batches = Some(SegmentReader::up_to(end, segment, file));
        Ok(ObjectBytes { shared, batches, labels, info, end, crc: crc32fast::Hasher::new(), rest: VecDeque::new() })
    }

    pub(super) fn info(&self) -> SegmentInfo {
        self.info
    }

    fn next_piece(&mut self) -> Result<Option<Bytes>, LogError> {
        if let Some(batches) = &mut self.batches {
            let mut piece = Vec::with_capacity(PIECE_BYTES);
            while piece.len() < PIECE_BYTES
                && let Some(batch) = batches.next(&self.shared)?
            {
                piece.extend_from_slice(batch.bytes());
            }
            if !piece.is_empty() {
                self.crc.update(&piece);
                return Ok(Some(piece.into()));
            }
            self.batches = None;
            self.rest = self.indexes_and_trailer()?;
        }
        Ok(self.rest.pop_front())
    }

    fn indexes_and_trailer(&mut self) -> Result<VecDeque<Bytes>, LogError> {
        let info = self.info;
        let mut rest = VecDeque::new();
        for kind in [Kind::OffsetIndex, Kind::TimeIndex] {
            let mut index = vec![0; info.bytes_of(kind) as usize];
            if !index.is_empty() {
                let path = kind.path(&self.shared.dir, info.name());
                let file = self.shared.files.disk().open(&path, Open::Read);
                file.and_then(|file| file.read_exact_at(&mut index, 0)).map_err(LogError::io(&path))?;
            }
            self.crc.update(&index);
            rest.push_back(index.into());
        }
        let trailer = Trailer {
            format: FORMAT,
            labels: self.labels.clone(),
            base_offset: info.base_offset,
            next_offset: self.end,
            log_bytes: info.log_bytes,
            index_bytes: info.index_bytes,
            timeindex_bytes: info.time_index_bytes,
            max_timestamp: info.max_timestamp,
            crc32: self.crc.clone().finalize(),
            segment: info,
        };
        let mut json = serde_json::to_vec(&trailer).expect("writing to memory cannot fail");
        let length = json.len() as u32;
        json.extend_from_slice(&length.to_le_bytes());
        json.extend_from_slice(MAGIC);
        rest.push_back(json.into());
        Ok(rest)
    }
}
