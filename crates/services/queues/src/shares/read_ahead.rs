//! Reads the records of a partition before members get them, for a group whose order or delays depend on keys or headers.

use std::ops::ControlFlow;
use std::sync::Arc;

use disk::ChunkReader;
use log::LogError;
use record::BatchView;
use share::{InFlight, Now, Traits};
use tokio::time::Instant;

use crate::service::Queues;
use crate::shares::acquire::head_at;
use crate::shares::headers::{relearn_batch, take_back_batch};
use crate::shares::partition::SharePartition;
use crate::shares::settings::ShareSettings;

/// The maximum number of bytes that one request reads ahead.
pub(super) const AHEAD_BYTES: usize = 1 << 20;

/// Changes to delayed records are normally saved with the next acknowledgement. Once this many are unsaved, a save
/// starts without waiting for an acknowledgement.
const MAX_UNSAVED_CHANGES: usize = 1_000;

/// The maximum number of read-ahead rounds for describing a group. This keeps the request fast, and lets it count up to
/// 20,000 delayed records that no member has fetched yet. Any further records are counted as ready.
const MAX_LOOKS: usize = 20;

impl SharePartition {
    /// Saves the changes to delayed records if too many of them are unsaved.
    pub(super) async fn save_many_changes(self: &Arc<Self>, service: &Arc<Queues>) {
        let must_save = {
            let mut flight = self.flight();
            let must_save = flight.records.unsaved() >= MAX_UNSAVED_CHANGES;
            flight.version += u64::from(must_save); // `save` writes nothing otherwise
            must_save
        };
        if must_save && let Err(err) = self.save(service).await {
            tracing::debug!(group = %self.key.group, err = err.name(), "delayed records are not saved yet");
        }
    }

    /// Reads ahead, so that new delayed records are counted as delayed even before a member fetches.
    pub(super) async fn look_ahead(
        self: &Arc<Self>,
        service: &Arc<Queues>,
        settings: &ShareSettings,
        deadline: Instant,
    ) {
        self.save_many_changes(service).await; // with as many as wait now, nothing more is read
        for _ in 0..MAX_LOOKS {
            if Instant::now() >= deadline {
                return;
            }
            let this = self.clone();
            let settings = settings.clone();
            let now = service.shares.now();
            if !service.env.blocking(move || this.look_ahead_once(now, &settings)).await {
                return;
            }
            self.save_many_changes(service).await;
        }
    }

    /// Expires locks and delays, and reads ahead, as one fetch request would. Returns false if nothing was read.
    pub(super) fn look_ahead_once(&self, now: Now, settings: &ShareSettings) -> bool {
        let records = &mut self.flight().records;
        records.next(now, &settings.limits);
        if !settings.may_delay {
            return false;
        }
        records.forget_before(self.partition.log.log_start());
        let before = records.known();
        // A read error is ignored here. The next member that fetches will get it.
        self.read_ahead(records, now, settings).is_ok() && records.known() > before
    }

    /// Reads new records, and registers each one's due time and its key or priority in `records`. Stops when the group
    /// reaches its limit of records in flight, or when there are too many unsaved changes.
    pub(super) fn read_ahead(
        &self,
        records: &mut InFlight,
        now: Now,
        settings: &ShareSettings,
    ) -> Result<(), LogError> {
        self.take_back(records, settings)?;
        let mut remaining = AHEAD_BYTES;
        while remaining > 0 && records.has_space(&settings.limits) && records.unsaved() < MAX_UNSAVED_CHANGES {
            let before = records.known();
            let visited = self.visit_batches(before, remaining, settings, |batch, is_hidden| {
                let head = batch.head();
                remaining = remaining.saturating_sub(head.size_bytes());
                let first = head.base_offset().max(records.known());
                let last = head.last_offset();
                records.skip(records.known(), first - 1); // compaction has removed them
                if is_hidden {
                    records.skip(first, last);
                } else {
                    self.add_batch(records, batch, first, now, settings);
                }
                records.learned(last + 1);
                if records.has_space(&settings.limits) { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
            });
            if let Err(error) = visited
                && !self.set_aside(records, before, &error, now, settings)
            {
                return Err(error);
            }
            if records.known() == before {
                break;
            }
        }
        Ok(())
    }

    /// Lets later records overtake the corrupt ones at which a read from `offset` has failed. Returns false if they must wait.
    pub(super) fn set_aside(
        &self,
        records: &mut InFlight,
        offset: i64,
        error: &LogError,
        now: Now,
        settings: &ShareSettings,
    ) -> bool {
        let LogError::Corrupt { from, to, .. } = *error else { return false };
        let end =
            to.min(if settings.only_committed { self.partition.last_stable() } else { self.partition.log.log_end() });
        (from..end).contains(&offset) && records.put_off_range(offset..end, now, &settings.limits)
    }

    /// Reads the headers of a record that was set aside as unreadable. If it still is, it is set aside again.
    pub(super) fn read_again(
        &self,
        records: &mut InFlight,
        offset: i64,
        now: Now,
        settings: &ShareSettings,
    ) -> Result<(), LogError> {
        let log = &self.partition.log;
        let read = self.batch_at(offset).and_then(|bytes| {
            let Some(bytes) = bytes else { return Ok(()) };
            let batch = BatchView::new(&bytes).and_then(|batch| batch.verify_crc().map(|()| batch));
            batch
                .map(|batch| relearn_batch(records, &batch, now, settings))
                .map_err(|error| log.batch_error(offset, error))
        });
        match &read {
            Ok(()) => records.relearn(offset, Traits::default(), now, &settings.limits), // unless it was in the batch
            Err(error) => {
                // Without a corrupt range, the whole file probably can't be read.
                let end = if let LogError::Corrupt { to, .. } = error { *to } else { log.segment_with(offset).end };
                records.put_off_unread(offset..end.max(offset + 1), now, &settings.limits);
            }
        }
        read
    }

    /// Reads some of the delayed records again that the group has passed over, if it has room for them now.
    fn take_back(&self, records: &mut InFlight, settings: &ShareSettings) -> Result<(), LogError> {
        let has_room = |records: &InFlight| records.passed_over().filter(|_| records.unsaved() < MAX_UNSAVED_CHANGES);
        let Some(offsets) = has_room(records) else { return Ok(()) };
        self.visit_batches(offsets.start, AHEAD_BYTES, settings, |batch, is_hidden| {
            if !is_hidden && batch.head().base_offset() < offsets.end {
                take_back_batch(records, batch, settings.order);
            }
            records.took_back_to(batch.head().last_offset() + 1);
            if has_room(records).is_some() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })
    }

    /// Passes batches to `visit`, each with true if it is a marker or aborted. Only the visited ones are copied from the file.
    fn visit_batches(
        &self,
        from: i64,
        max_bytes: usize,
        settings: &ShareSettings,
        mut visit: impl FnMut(&BatchView<'_>, bool) -> ControlFlow<()>,
    ) -> Result<(), LogError> {
        let (chunks, aborted) = self.read(from, max_bytes, settings.only_committed)?;
        let failed = |error| self.partition.log.chunk_error(error);
        for chunk in &chunks {
            let mut reader = ChunkReader::new(chunk);
            let mut at = 0;
            while let Some(head) = head_at(&mut reader, at, chunk.len()).map_err(failed)? {
                let Ok(batch) = BatchView::new(reader.get(at, head.size_bytes()).map_err(failed)?) else { break };
                at += head.size_bytes();
                let is_hidden = head.attributes().is_control() || aborted.iter().any(|aborted| aborted.has(&head));
                if visit(&batch, is_hidden).is_break() {
                    return Ok(());
                }
            }
        }
        Ok(())
    }
}
