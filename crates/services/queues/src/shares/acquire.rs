//! Reads records of a partition, and locks them for a member of a share group.
//!
//! There are two paths. Usually a member gets whole batches in log order. But with the group settings `queue.order` and
//! `queue.delay.enable`, which Kafka does not have, a record's key or headers decide when it is delivered. The leader
//! then reads ahead first, and chooses records one by one. It also takes this second path while failed records wait for
//! a retry.
//!
//! Both paths must skip the same offsets: records removed by compaction, transaction markers, and aborted records.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use disk::{Chunk, ChunkReader};
use log::{AbortedTransaction, LogError, ReadRange};
use model::ErrorCode;
use partitions::RemoteRequest;
use record::{BatchHeader, HEADER_BYTES};
use share::{Acquired, Acquirer, InFlight};

use crate::lost_offsets;
use crate::service::Queues;
use crate::shares::partition::SharePartition;
use crate::shares::read_ahead::AHEAD_BYTES;
use crate::shares::settings::ShareSettings;

/// Records that a member has acquired.
#[derive(Default)]
pub struct Taken {
    /// Whole batches in the order of the log, perhaps with gaps.
    pub records: Vec<Chunk>,
    /// The records in those batches that the member may process.
    pub acquired: Vec<Acquired>,
    /// The group's state epoch in the partition.
    pub state_epoch: i32,
    /// The leader epoch of the log's last record.
    pub log_epoch: Option<i32>,
    /// The reason why other records could not be read.
    pub unreadable: Option<LogError>,
    /// True if the next records are on their way from the bucket.
    pub is_loading: bool,
}

impl SharePartition {
    /// Reads records and locks them for a member. With `whole_batches`, the member gets all records of a batch, even if
    /// that is more than it requested. The flag has no effect if records are chosen one by one.
    pub(super) async fn acquire(
        self: &Arc<Self>,
        service: &Arc<Queues>,
        to: Acquirer,
        max_bytes: usize,
        whole_batches: bool,
        settings: &ShareSettings,
    ) -> (Acquirer, Result<Taken, ErrorCode>) {
        if service.check_may_deliver().is_err() {
            return (to, Err(ErrorCode::KafkaStorageError));
        }
        self.flight().records.forget_before(self.partition.log.log_start());
        let next = self.flight().records.next(to.now, &to.limits);
        self.handle_failures(service); // `next` has ended expired locks, some perhaps after the last allowed delivery
        match next.filter(|next| self.partition.log.is_remote(*next)).map(|next| self.prefetch(service, next)) {
            Some(Ok(false)) => return (to, Ok(Taken { is_loading: true, ..Taken::default() })),
            Some(Err(error)) => return (to, Err(error)),
            Some(Ok(true)) | None => {}
        }
        let has_second_pass = self.flight().records.passed_over().is_some();
        let (to, taken) = if has_second_pass || next.is_some_and(|next| self.partition.log.is_cold(next, max_bytes)) {
            let (this, settings) = (self.clone(), settings.clone());
            service.env.blocking(move || this.read_and_acquire(to, max_bytes, whole_batches, &settings)).await
        } else {
            self.read_and_acquire(to, max_bytes, whole_batches, settings)
        };
        self.save_many_changes(service).await;
        let from = next.unwrap_or_else(|| self.flight().records.known());
        let report = |error: &LogError| {
            service.partitions.report_failed_read(&self.partition.replica, error.corrupt_from().unwrap_or(from), error)
        };
        match taken {
            Ok(taken) => {
                match &taken.unreadable {
                    Some(error) => drop(report(error)),
                    None => service.partitions.failed_reads.remove(self.partition.id, from),
                }
                let log_epoch = lost_offsets::log_epoch(&self.partition);
                (to, Ok(Taken { state_epoch: self.state_epoch, log_epoch, ..taken }))
            }
            // Retention or DeleteRecords has removed the records a moment ago.
            Err(LogError::OffsetOutOfRange { .. }) => (to, Ok(Taken::default())),
            Err(err) => (to, Err(report(&err))),
        }
    }

    /// Reads tiered records into the broker's cache in the background, so that a slow bucket blocks no other partition.
    /// Returns true once the records are cached. Otherwise returns false, and a member is woken when the read
    /// completes.
    fn prefetch(self: &Arc<Self>, service: &Queues, offset: i64) -> Result<bool, ErrorCode> {
        let request = RemoteRequest { offset, max_bytes: AHEAD_BYTES as u64, only_committed: false };
        let nothing = ReadRange { from: offset, to: offset, max_bytes: 0, min_one_batch: true, may_wait: false };
        // The cache identifies a reader by its connection id. Those ids are small, so groups use ids near `u64::MAX`. A
        // hash collision between two groups would only cause repeated reads.
        let group = u64::MAX - u64::from(crc32fast::hash(self.key.group.as_bytes()));
        let consumer = (group, &self.partition.replica);
        let this = self.clone();
        match service
            .partitions
            .remote_reads
            .poll(&*service.env.executor, consumer, request, &nothing, move || this.turns.pass_on())
        {
            None => Ok(false),
            Some(Ok(_) | Err(LogError::OffsetOutOfRange { .. } | LogError::Corrupt { .. })) => Ok(true),
            Some(Err(error)) => Err(service.partitions.report_failed_read(&self.partition.replica, offset, &error)),
        }
    }

    /// Reads and acquires records. May wait for the disk, and holds the lock on the records in flight meanwhile.
    fn read_and_acquire(
        &self,
        mut to: Acquirer,
        max_bytes: usize,
        whole_batches: bool,
        settings: &ShareSettings,
    ) -> (Acquirer, Result<Taken, LogError>) {
        let mut flight = self.flight();
        let records = &mut flight.records;
        records.forget_before(self.partition.log.log_start());
        let taken = if settings.reads_headers_or_keys() || records.has_later() {
            self.acquire_chosen(records, &mut to, max_bytes, settings)
        } else {
            self.acquire_in_log_order(records, &mut to, max_bytes, whole_batches, settings.only_committed)
        };
        (to, taken)
    }

    /// Acquires the next available records in the order of the log.
    fn acquire_in_log_order(
        &self,
        records: &mut InFlight,
        to: &mut Acquirer,
        max_bytes: usize,
        whole_batches: bool,
        only_committed: bool,
    ) -> Result<Taken, LogError> {
        let mut taken = Taken::default();
        // Keep reading until the member has acquired something. A read may find only aborted records, for example.
        while to.remaining > 0 && taken.acquired.is_empty() {
            let Some(from) = records.next(to.now, &to.limits) else { break };
            // These records were served before. A member may have released them because they were corrupt.
            let max = max_bytes as u64;
            let served = ReadRange { from, to: records.end(), max_bytes: max, min_one_batch: true, may_wait: true };
            self.partition.log.verify_again(&served);
            let (chunks, aborted) = self.read(from, max_bytes, only_committed)?;
            if chunks.is_empty() {
                break;
            }
            let mut expected = from;
            for chunk in chunks {
                match taken.add_chunk(&chunk, &mut expected, records, to, whole_batches, &aborted) {
                    Ok(()) => {}
                    Err(error) if taken.acquired.is_empty() => return Err(self.partition.log.chunk_error(error)),
                    Err(_) => break, // the next request gets the error
                }
            }
        }
        Ok(taken)
    }

    /// Reads ahead, and acquires records in the order that the group's settings ask for. Fails only if it acquires none,
    /// and the unreadable records can't be set aside.
    fn acquire_chosen(
        &self,
        records: &mut InFlight,
        to: &mut Acquirer,
        max_bytes: usize,
        settings: &ShareSettings,
    ) -> Result<Taken, LogError> {
        let read_ahead = self.read_ahead(records, to.now, settings);
        let mut set_aside = None;
        loop {
            let chosen = records.choose(settings.order, usize::try_from(to.remaining).unwrap_or(0));
            let Some(&first) = chosen.first() else {
                return read_ahead.map(|()| Taken { unreadable: set_aside, ..Taken::default() });
            };
            if let Some(&unread) = chosen.iter().find(|offset| records.is_unread(**offset, &settings.limits)) {
                set_aside = self.read_again(records, unread, to.now, settings).err().or(set_aside);
                continue;
            }
            match self.acquire_offsets(chosen, records, to, max_bytes, settings) {
                Ok(taken) => return Ok(Taken { unreadable: read_ahead.err().or(set_aside), ..taken }),
                Err(error) if self.set_aside(records, first, &error, to.now, settings) => set_aside = Some(error),
                Err(error) => return Err(error),
            }
        }
    }

    /// Acquires these records in their order, as far as they fit and can be read.
    fn acquire_offsets(
        &self,
        offsets: Vec<i64>,
        records: &mut InFlight,
        to: &mut Acquirer,
        max_bytes: usize,
        settings: &ShareSettings,
    ) -> Result<Taken, LogError> {
        let mut batches: BTreeMap<i64, Bytes> = BTreeMap::new();
        let mut acquired = Vec::new();
        let mut bytes = 0;
        for offset in offsets {
            let is_read = batches.range(..=offset).next_back().is_some_and(|(_, batch)| has(batch, offset));
            let batch = match if is_read { Ok(None) } else { self.deliverable_batch_at(offset, settings) } {
                Err(_) if !acquired.is_empty() => break, // the next request gets the error
                batch => batch?,
            };
            if !is_read && batch.is_none() {
                records.give_up(offset); // the log no longer has it, or it is hidden
                continue;
            }
            let more = batch.as_ref().map_or(0, Bytes::len);
            // The first batch may exceed `max_bytes`, so that the member always makes progress.
            if to.remaining <= 0 || (bytes > 0 && bytes + more > max_bytes) {
                break;
            }
            if let Some(one) = records.acquire_one(offset, to) {
                acquired.push(one);
                bytes += more;
                if let Some(batch) = batch
                    && let Some(head) = BatchHeader::copy_of(&batch)
                {
                    batches.insert(head.base_offset(), batch);
                }
            }
        }
        acquired.sort_by_key(|one| one.first);
        // Merge consecutive offsets with the same delivery count into one range.
        acquired.dedup_by(|next, last| {
            let follows = next.first == last.last + 1 && next.deliveries == last.deliveries;
            last.last = if follows { next.last } else { last.last };
            follows
        });
        Ok(Taken { records: batches.into_values().map(Chunk::from).collect(), acquired, ..Taken::default() })
    }

    /// Like [`batch_at`](Self::batch_at), but omits markers and aborted records. Reading ahead misses those that were corrupt.
    fn deliverable_batch_at(&self, offset: i64, settings: &ShareSettings) -> Result<Option<Bytes>, LogError> {
        let batch = self.batch_at(offset)?;
        let Some(head) = batch.as_ref().and_then(|batch| BatchHeader::copy_of(batch)) else { return Ok(batch) };
        let may_be_aborted = settings.only_committed && head.attributes().is_transactional();
        let aborted = if may_be_aborted { self.read(offset, 1, true)?.1 } else { Vec::new() };
        Ok(batch.filter(|_| !head.attributes().is_control() && !aborted.iter().any(|aborted| aborted.has(&head))))
    }

    /// Returns the batch that contains `offset`, or `None` if the log no longer has it.
    pub(super) fn batch_at(&self, offset: i64) -> Result<Option<Bytes>, LogError> {
        let range = ReadRange { from: offset, to: i64::MAX, max_bytes: 1, min_one_batch: true, may_wait: true };
        let batches = match self.partition.log.read_range(&range) {
            Err(LogError::OffsetOutOfRange { .. }) => return Ok(None),
            read => read?,
        };
        let whole = batches.first().and_then(|bytes| {
            let size = BatchHeader::copy_of(bytes)?.size_bytes().min(bytes.len());
            Some(bytes.slice(..size))
        });
        Ok(whole.filter(|batch| has(batch, offset)))
    }

    /// Reads whole batches: at least one, unless `from` is the end of the log. With `only_committed`, also returns the
    /// aborted transactions among these batches.
    pub(super) fn read(
        &self,
        from: i64,
        max_bytes: usize,
        only_committed: bool,
    ) -> Result<(Vec<Chunk>, Vec<AbortedTransaction>), LogError> {
        // `i64::MAX`, because a partition log has only what Raft has committed: it ends at the high watermark.
        let range = ReadRange { from, to: i64::MAX, max_bytes: max_bytes as u64, min_one_batch: true, may_wait: true };
        if only_committed {
            let committed = self.partition.fetch_committed(&range)?;
            return Ok((committed.fetched.chunks, committed.aborted));
        }
        Ok((self.partition.log.fetch(&range)?.chunks, Vec::new()))
    }
}

/// Returns the header of the batch at `at` in a chunk of `len` bytes, or `None` if no whole batch begins there.
pub(super) fn head_at(reader: &mut ChunkReader<'_>, at: usize, len: usize) -> io::Result<Option<BatchHeader>> {
    let head = BatchHeader::copy_of(reader.get(at, HEADER_BYTES)?);
    Ok(head.filter(|head| (HEADER_BYTES..=len - at).contains(&head.size_bytes())))
}

/// Returns true if an offset is in the range of a batch.
pub(super) fn has(batch: &[u8], offset: i64) -> bool {
    BatchHeader::copy_of(batch).is_some_and(|head| (head.base_offset()..=head.last_offset()).contains(&offset))
}

impl Taken {
    /// Returns the size of the records.
    pub fn bytes(&self) -> usize {
        self.records.iter().map(|chunk| chunk.len()).sum()
    }

    /// Acquires records from a chunk of the log, and keeps the batches that contain acquired records. `expected` is the
    /// offset that follows the previous batch.
    fn add_chunk(
        &mut self,
        chunk: &Chunk,
        expected: &mut i64,
        records: &mut InFlight,
        to: &mut Acquirer,
        whole_batches: bool,
        aborted: &[AbortedTransaction],
    ) -> io::Result<()> {
        // The byte range of adjacent batches that contain acquired records. Such batches are added as one slice.
        let mut slice = 0..0;
        let mut reader = ChunkReader::new(chunk);
        let mut at = 0;
        let mut result = Ok(());
        while to.remaining > 0 {
            let head = match head_at(&mut reader, at, chunk.len()) {
                Ok(Some(head)) => head,
                end => {
                    result = end.map(drop);
                    break;
                }
            };
            let first = head.base_offset();
            let last = head.last_offset();
            let end = at + head.size_bytes();
            if first > *expected {
                records.skip(*expected, first - 1); // compaction has removed them
            }
            // The window may end within a batch. Its available records must be acquired, or the caller would read them again.
            if first >= records.end() && !records.may_grow(&to.limits) {
                break;
            }
            *expected = last + 1;
            if head.attributes().is_control() || aborted.iter().any(|aborted| aborted.has(&head)) {
                records.skip(first, last);
            } else {
                let remaining = to.remaining;
                to.remaining = if whole_batches { i64::MAX } else { remaining };
                let acquired = records.acquire(first, last, to);
                let count: i64 = acquired.iter().map(|run| run.last - run.first + 1).sum();
                // `acquire` sets `remaining` to 0 to end the fetch: a record that has failed often is delivered without
                // others.
                to.remaining = if to.remaining == 0 { 0 } else { (remaining - count).max(0) };
                if !acquired.is_empty() {
                    if slice.end != at {
                        self.add_slice(chunk, slice);
                        slice = at..at;
                    }
                    slice.end = end;
                }
                self.acquired.extend(acquired);
            }
            at = end;
        }
        self.add_slice(chunk, slice);
        result
    }

    fn add_slice(&mut self, chunk: &Chunk, range: Range<usize>) {
        if !range.is_empty() {
            self.records.push(chunk.slice(range));
        }
    }
}
