//! Changes the records that one group has in flight in one partition, and writes the share-partition state.
//!
//! Every change follows the same steps: change the records in memory, increment their version, wake waiting members,
//! and save. The client gets its response only afterwards, so a confirmed acknowledgement survives a crash. The
//! coordinator's response to the write also reveals whether another leader has taken over.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use model::{ErrorCode, Mutex, Verdict};
use node::{LedPartition, PartitionBatch};
use partitions::{Turns, log_error_code};
use shard::Partition;
use share::{AcknowledgedBatch, Acknowledgement, InFlight, Order, ShareKey, ShareState, Stored, Undeliverable};

use crate::lost_offsets;
use crate::service::Queues;
use crate::shares::partition::{Flight, Saved, SharePartition};
use crate::shares::sessions::Member;
use crate::shares::settings::{AutoOffsetReset, ShareSettings};
use crate::shares::state::LaterChanges;

/// Records that will not be delivered again, with the batch of their dead letters.
pub(super) struct DeadLetterBatch {
    pub(super) records: Vec<Undeliverable>,
    /// The batch, or `None` if there is nothing to write: it is written already, or the group wants no dead letters.
    pub(super) unwritten: Option<PartitionBatch>,
}

impl SharePartition {
    /// Claims the group's state in a partition for this leader, and resumes from that state. After the claim, earlier
    /// leaders can't change the state. A new group starts at the offset that its settings specify.
    pub(super) async fn open(
        service: &Arc<Queues>,
        key: ShareKey,
        partition: LedPartition,
        settings: &ShareSettings,
    ) -> Result<Arc<Self>, ErrorCode> {
        let (mut state, later) = service.claim_share_state(&key, partition.leader_epoch).await?;
        let is_new = state.start_offset < 0;
        let known_end = lost_offsets::known_end(&partition, &state);
        let has_lost = state.truncate(known_end);
        let mut records = if is_new {
            state.created_ms = service.env.clock.now_ms();
            InFlight::begin(first_offset(service, &key, &partition.replica, settings.begins).await?)
        } else {
            InFlight::restore(&state, later, &settings.limits)
        };
        if has_lost {
            lost_offsets::warn(&partition, &key.group, known_end);
            records.forget_lost(known_end);
        }
        let must_save = is_new || has_lost || state.log_epoch.is_none();
        let flight = Mutex::new(Flight { records, version: u64::from(must_save) });
        let state_epoch = state.state_epoch;
        let saved = tokio::sync::Mutex::new(Saved { version: 0, state, is_closed: false });
        let turns = Turns::on(partition.replica.clone());
        let opened = Arc::new(SharePartition {
            key,
            partition,
            state_epoch,
            turns,
            flight,
            saved,
            is_writing_dead_letters: AtomicBool::new(false),
            dropped: Mutex::default(),
            dead_letter_problem: Mutex::default(),
            warnings: service.partitions.record_warnings.clone(),
        });
        opened.save(service).await?;
        Ok(opened)
    }

    /// Acknowledges records of a member, and returns when that is durable.
    pub(super) async fn acknowledge(
        self: &Arc<Self>,
        service: &Arc<Queues>,
        member: &Member,
        batches: &[AcknowledgedBatch],
        settings: &ShareSettings,
    ) -> Result<(), ErrorCode> {
        let all = || batches.iter().flat_map(|batch| &batch.each);
        let now = service.shares.now();
        let (was_full, failures) = {
            let mut flight = self.flight();
            let was_full = flight.records.next(now, &settings.limits).is_none();
            flight.records.acknowledge(&member.id, batches, now, &settings.limits)?;
            if all().all(|what| *what == Acknowledgement::Renew) {
                return Ok(()); // only locks have changed, and these are not saved
            }
            flight.version += 1;
            (was_full, flight.records.take_failures())
        };
        // Other members may be able to continue: the in-flight limit had been reached, or they wait for the next
        // records of a key.
        let frees_others = was_full || settings.order == Order::Key;
        if frees_others || all().any(|what| *what == Acknowledgement::Release) {
            self.partition.changed();
        }
        self.report_dropped(service, &failures);
        self.save(service).await?;
        self.write_dead_letters(service);
        Ok(())
    }

    /// Applies a verdict to records that a queue has acquired for a member. For a consumer's verdict, waits until the
    /// change is durable.
    pub(super) async fn settle(
        self: &Arc<Self>,
        service: &Arc<Queues>,
        member: &str,
        offsets: &[i64],
        verdict: Verdict,
        settings: &ShareSettings,
    ) -> Result<(), ErrorCode> {
        let now = service.shares.now();
        let failures = {
            let mut flight = self.flight();
            // Locks are not saved, so the window of a new leader may end before the records.
            if let Some(last) = offsets.iter().max().filter(|_| matches!(verdict, Verdict::Accept | Verdict::Reject)) {
                flight.records.extend(*last);
            }
            offsets.iter().for_each(|at| flight.records.settle_one(member, *at, verdict, now, &settings.limits));
            flight.version += 1;
            flight.records.take_failures()
        };
        self.partition.changed(); // wakes members that wait for records
        self.report_dropped(service, &failures);
        if matches!(verdict, Verdict::Accept | Verdict::Release | Verdict::Reject) {
            self.save(service).await?;
        }
        self.write_dead_letters(service);
        Ok(())
    }

    /// Releases the records of a member that has gone.
    pub(super) fn release(self: &Arc<Self>, service: &Arc<Queues>, member: &str, settings: &ShareSettings) {
        if self.flight().records.release(member, service.shares.now(), &settings.limits) {
            self.partition.changed();
            self.handle_failures(service);
        }
    }

    /// Writes the delivery counts of the records that members hold.
    pub(crate) async fn save_counts(self: &Arc<Self>, service: &Arc<Queues>) -> Result<(), ErrorCode> {
        self.flight().version += 1;
        self.save(service).await
    }

    /// Writes the group's state, with all changes so far. Writes nothing if the current version is already saved.
    pub(super) async fn save(self: &Arc<Self>, service: &Arc<Queues>) -> Result<(), ErrorCode> {
        let up_to = self.flight().version;
        let (this, service) = (self.clone(), service.clone());
        // Runs in its own task, because the result of the write must be recorded even if the client disconnects.
        let saved = model::spawn(async move { this.save_up_to(&service, up_to, None).await });
        saved.await.unwrap_or(Err(ErrorCode::UnknownServerError))
    }

    /// Writes the state, unless version `up_to` is already saved and there are no `dead_letters`. Dead letters are
    /// written along with the state, which marks their records as archived.
    pub(super) async fn save_up_to(
        &self,
        service: &Arc<Queues>,
        up_to: u64,
        mut dead_letters: Option<DeadLetterBatch>,
    ) -> Result<(), ErrorCode> {
        let mut saved = self.saved.lock().await;
        if saved.is_closed {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        while saved.version < up_to || dead_letters.is_some() {
            let archived = dead_letters.as_ref().map_or(&[][..], |letters| &letters.records);
            let (version, mut next, later) = self.next_state(service, &saved.state, archived);
            // Taken out, so that another round does not write the batch again.
            let batch = dead_letters.as_mut().and_then(|letters| letters.unwritten.take());
            let stored = service.write_share_state(&self.key, &next, &later, batch).await?;
            match stored {
                Some(stored) if next.is_stored_as(&stored) => {
                    next.batches.clear(); // only the epochs and times are needed for the next write
                    *saved = Saved { version, state: next, is_closed: false };
                    let mut flight = self.flight();
                    flight.records.saved(&later);
                    if let Some(letters) = dead_letters.take() {
                        flight.records.archive(&letters.records);
                    }
                }
                // The stored state is from an earlier write of this leader, whose response was lost. The coordinator
                // ignored the current write, because its snapshot epoch was not greater than the stored one. Retry with
                // a greater epoch.
                Some(stored) if (stored.leader_epoch, stored.state_epoch) == (next.leader_epoch, next.state_epoch) => {
                    saved.state.snapshot_epoch = stored.snapshot_epoch;
                }
                // Another broker leads the partition now, or an administrator has changed the group's offsets.
                _ => {
                    service.shares.partitions.remove_if(|_, known| std::ptr::eq(&**known, self));
                    return Err(ErrorCode::NotLeaderOrFollower);
                }
            }
        }
        Ok(())
    }

    /// Returns the current version of the records in flight, the state to write after `last`, and the changes to
    /// delayed records. The returned state already marks the records in `archived` as archived.
    fn next_state(
        &self,
        service: &Queues,
        last: &ShareState,
        archived: &[Undeliverable],
    ) -> (u64, ShareState, LaterChanges) {
        let flight = self.flight();
        let Stored { start, batches, complete, later } = flight.records.stored(archived);
        let next = ShareState {
            snapshot_epoch: last.snapshot_epoch.wrapping_add(1),
            state_epoch: last.state_epoch,
            leader_epoch: self.partition.leader_epoch,
            start_offset: start,
            created_ms: last.created_ms,
            written_ms: service.env.clock.now_ms(),
            complete,
            batches,
            // An administrator's offset beyond the log is no loss.
            log_epoch: lost_offsets::log_epoch(&self.partition).filter(|_| start <= self.partition.log.log_end()),
        };
        (flight.version, next, later)
    }
}

/// Returns the offset at which a new group begins.
async fn first_offset(
    service: &Arc<Queues>,
    key: &ShareKey,
    partition: &Arc<Partition>,
    begins: AutoOffsetReset,
) -> Result<i64, ErrorCode> {
    let since_ms = match begins {
        AutoOffsetReset::Earliest => return Ok(partition.log.log_start()),
        AutoOffsetReset::Ago(ago_ms) => Some(service.env.clock.now_ms().saturating_sub(ago_ms)),
        // The group may have started in other partitions of the topic a while ago. If so, it also gets the records that
        // were written to this partition since then.
        AutoOffsetReset::Latest => {
            let states = service.share_states(&key.group).await?;
            let same_topic = states.iter().filter(|(of, state)| {
                of.topic == key.partition.topic && state.start_offset >= 0 && state.created_ms > 0
            });
            same_topic.map(|(_, state)| state.created_ms).min()
        }
    };
    let Some(since_ms) = since_ms else { return Ok(partition.log.log_end()) };
    let searched = partition.clone();
    let end = partition.log.log_end();
    let found = service.env.blocking(move || searched.log.offset_for_timestamp(since_ms)).await;
    Ok(found.map_err(|err| log_error_code(&err))?.map_or(end, |record| record.offset))
}
