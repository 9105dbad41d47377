//! A segment's metadata, called its facts: what is known without opening its files. Manifests store this metadata
//! ([`SegmentInfo`]).

use std::sync::Weak;

use record::BatchHeader;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::files::open_segment::OpenSegment;
use crate::segments::header_sum::HeaderSum;
use crate::segments::index::{IndexTail, OFFSET_ENTRY_BYTES, TIME_ENTRY_BYTES};
use crate::segments::name::{Kind, Name};
use crate::settings::LogSettings;

/// A segment as a manifest describes it: enough to append to the segment without reading it.
///
/// The serialised field names are short, since a manifest repeats them for every segment of every partition. They can't
/// change, and a new field needs a default.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct SegmentInfo {
    /// The offset in the file names. All batches in the segment have this offset or a greater one.
    #[serde(rename = "b")]
    pub(crate) base_offset: i64,
    /// Bytes of whole batches in the `.log` file.
    #[serde(rename = "l", default)]
    pub(crate) log_bytes: u64,
    /// Bytes of whole entries in the `.index` file.
    #[serde(rename = "i", default)]
    pub(crate) index_bytes: u64,
    /// Bytes of whole entries in the `.timeindex` file.
    #[serde(rename = "t", default)]
    pub(crate) time_index_bytes: u64,
    /// The greatest timestamp, or -1 if there is none. `max_timestamp_offset` is the last offset of the first batch
    /// with this timestamp.
    #[serde(rename = "m", default = "none")]
    pub(crate) max_timestamp: i64,
    #[serde(rename = "o", default)]
    pub(crate) max_timestamp_offset: i64,
    /// The greatest timestamp of the first batch. The age of the segment counts from here.
    #[serde(rename = "f", default = "none")]
    pub(crate) first_timestamp: i64,
    /// The shard's clock when the segment was created. `appended_ms` is the clock at the last append.
    #[serde(rename = "c", default)]
    pub(crate) created_ms: i64,
    #[serde(rename = "a", default)]
    pub(crate) appended_ms: i64,
    /// The position of the batch that the last offset index entry names.
    #[serde(rename = "p", default)]
    pub(crate) indexed_position: u64,
    /// The timestamp of the last time index entry.
    #[serde(rename = "s", default = "none")]
    pub(crate) indexed_timestamp: i64,
    /// True if the next batch must go to a new segment, whatever the settings.
    #[serde(rename = "x", default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) sealed: bool,
    /// The number of digits in the names of the segment's files.
    #[serde(rename = "d", default = "kafkas_digits", skip_serializing_if = "is_kafkas_digits")]
    pub(crate) digits: u8,
    /// The earliest delete horizon (the time from which tombstones may be removed) of the segment's batches, or -1.
    #[serde(rename = "h", default = "none", skip_serializing_if = "is_none")]
    pub(crate) delete_horizon_ms: i64,
    /// The checksum over all batch headers. `None` for a segment written by a version without header sums, until the
    /// segment is [checked](crate::SegmentCheck).
    #[serde(rename = "u", default, skip_serializing_if = "Option::is_none")]
    pub(crate) header_sum: Option<HeaderSum>,
    /// The id in the name of the segment's object in the bucket. `None` if the segment is not uploaded.
    #[serde(rename = "r", default, skip_serializing_if = "Option::is_none")]
    pub(crate) object: Option<Uuid>,
}

fn none() -> i64 {
    record::NONE
}

fn is_none(value: &i64) -> bool {
    *value == record::NONE
}

fn kafkas_digits() -> u8 {
    Name::DIGITS
}

fn is_kafkas_digits(digits: &u8) -> bool {
    *digits == Name::DIGITS
}

impl SegmentInfo {
    pub(crate) fn new(base_offset: i64, now_ms: i64) -> Self {
        SegmentInfo {
            base_offset,
            log_bytes: 0,
            index_bytes: 0,
            time_index_bytes: 0,
            max_timestamp: record::NONE,
            max_timestamp_offset: base_offset,
            first_timestamp: record::NONE,
            created_ms: now_ms,
            appended_ms: now_ms,
            indexed_position: 0,
            indexed_timestamp: record::NONE,
            sealed: false,
            digits: Name::DIGITS,
            delete_horizon_ms: record::NONE,
            header_sum: Some(HeaderSum::default()),
            object: None,
        }
    }

    pub(crate) fn name(&self) -> Name {
        Name { base_offset: self.base_offset, digits: self.digits }
    }

    /// Adds the header of a new batch to the sum.
    pub(crate) fn add_header(&mut self, head: &BatchHeader) {
        if let Some(sum) = &mut self.header_sum {
            sum.add(head);
        }
    }

    /// Returns true if two segments have the same batches, as far as their facts tell.
    pub(crate) fn has_same_batches(&self, other: &SegmentInfo) -> bool {
        let have_same_headers = match self.header_sum.zip(other.header_sum) {
            Some((own, theirs)) => own == theirs,
            None => self.digits == Name::DIGITS && other.digits == Name::DIGITS, // compaction has changed neither
        };
        let outline = |info: &SegmentInfo| (info.base_offset, info.log_bytes, info.delete_horizon_ms);
        have_same_headers && outline(self) == outline(other)
    }

    pub(crate) fn bytes_of(&self, kind: Kind) -> u64 {
        match kind {
            Kind::Log => self.log_bytes,
            Kind::OffsetIndex => self.index_bytes,
            Kind::TimeIndex => self.time_index_bytes,
        }
    }

    /// Shortens the indexes by the entries that their files lack.
    pub(crate) fn exclude(&mut self, tail: &IndexTail) {
        self.index_bytes -= tail.bytes_of(Kind::OffsetIndex).len() as u64;
        self.time_index_bytes -= tail.bytes_of(Kind::TimeIndex).len() as u64;
    }

    /// Returns true if the batch must go to a new segment, like Kafka's `LogSegment.shouldRoll`. The result depends on
    /// replicated state only.
    pub(crate) fn must_roll_for(&self, batch: &IncomingBatch, settings: &LogSettings, roll_after_ms: i64) -> bool {
        self.log_bytes > 0
            && (self.sealed
                || self.log_bytes + batch.size_bytes > settings.segment_bytes
                || self.open_for_ms(batch.max_timestamp, batch.now_ms) > roll_after_ms
                || !self.has_room_in_indexes(settings)
                || batch.last_offset - self.base_offset > i64::from(i32::MAX))
    }

    /// Returns the age of the segment in milliseconds: by the timestamps of its batches, or by the clock if they have
    /// none.
    pub(crate) fn open_for_ms(&self, timestamp: i64, now_ms: i64) -> i64 {
        if self.first_timestamp >= 0 {
            timestamp.saturating_sub(self.first_timestamp)
        } else {
            now_ms.saturating_sub(self.created_ms)
        }
    }

    pub(crate) fn has_room_in_indexes(&self, settings: &LogSettings) -> bool {
        // The time index keeps room for the last entry, which closing the segment adds.
        self.index_bytes + OFFSET_ENTRY_BYTES <= settings.segment_index_bytes
            && self.time_index_bytes + 2 * TIME_ENTRY_BYTES <= settings.segment_index_bytes
    }

    /// Returns the time that retention uses: the greatest timestamp, or the time of the last append if batches have no
    /// timestamp.
    pub(crate) fn newest_ms(&self) -> i64 {
        if self.max_timestamp >= 0 { self.max_timestamp } else { self.appended_ms }
    }
}

/// The properties of a new batch that decide if a new segment is due.
#[derive(Clone, Copy, Debug)]
pub(crate) struct IncomingBatch {
    pub(crate) size_bytes: u64,
    pub(crate) last_offset: i64,
    pub(crate) max_timestamp: i64,
    pub(crate) now_ms: i64,
}

/// A segment in memory.
#[derive(Clone, Debug)]
pub(crate) struct Segment {
    pub(crate) info: SegmentInfo,
    /// The segment's open files, while the file cache keeps them.
    pub(crate) open: Weak<OpenSegment>,
    /// True for each kind of file that the next checkpoint must sync.
    pub(crate) dirty: [bool; 3],
    /// True if an index file is missing or too short, or led to a wrong batch.
    pub(crate) needs_indexes: bool,
    /// True if the segment's files are on the local disk, false if the segment is only in the bucket.
    pub(crate) is_here: bool,
}

impl Segment {
    pub(crate) fn new(info: SegmentInfo) -> Self {
        Segment { info, open: Weak::new(), dirty: [false; 3], needs_indexes: false, is_here: true }
    }

    pub(crate) fn name(&self) -> Name {
        self.info.name()
    }
}
