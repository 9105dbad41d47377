//! Applies the entries that move a partition from one shard to another.
//!
//! In the target shard, Expect creates an empty partition, Import copies batches into it unchanged, and Adopt opens it
//! once all batches are copied. In the source shard, Depart closes the partition to new records. When the cluster image
//! assigns the partition to the target shard, Stay ends the move in that shard, and the source shard closes its
//! replica.
//!
//! A new leader may propose any step again, since it may not know how far the previous leader got.

use log::LogError;
use model::ErrorCode;
use raft::EntryId;
use record::{BatchHeader, HEADER_BYTES};

use crate::entry::{Adopt, Depart, Departure, Expect, Import, Stay};
use crate::feed::feed_coordinator;
use crate::fsm::{Machine, PartitionState};
use crate::outcome::{Interrupted, Outcome};
use crate::partition::{Arrival, EpochBase, MoveState, Placement};

/// The number of leader epochs that are skipped between the last epoch in the source shard and the first epoch in the
/// target shard.
///
/// Two brokers must never report different leaders for the same epoch. But a broker whose cluster image does not show
/// the move yet still reports the source shard's leaders, and each election in that shard adds an epoch. And a broker
/// whose image shows the move may still know a leader of the target shard from before the partition arrived. The gap is
/// safe because no shard holds this many elections before all brokers have the new image. It leaves enough epochs for
/// half a million moves of one partition. The number may change between versions: the Adopt entry carries the resulting
/// epoch.
const EPOCHS_BETWEEN: i32 = 4096;

impl Machine {
    /// Creates an empty partition for a move. If this move has already begun, the existing copy is kept and continued.
    /// A copy left by an earlier move is removed.
    pub(crate) fn expect(&mut self, at: EntryId, expect: Expect) -> Outcome {
        let Expect { id, partition: open, .. } = expect;
        if let Some(state) = self.partitions.get(&open.id) {
            match state.partition.move_state() {
                MoveState::Arriving(under_way) if under_way == id => {
                    return Outcome::Arriving(state.partition.log.log_end());
                }
                MoveState::Arrived(by) if by == id => return Outcome::Adopted(state.partition.epoch_base()),
                MoveState::Arriving(_) | MoveState::Arrived(_) => self.close_partition(open.id),
                MoveState::Serving | MoveState::Leaving(_) => return Outcome::Rejected(ErrorCode::InvalidRequest),
            }
        }
        let arrival = Arrival { shard: self.group, entry: at.index };
        let start_offset = open.start_offset;
        self.dirty.insert(open.id);
        self.create_partition(open, Some(arrival), MoveState::Arriving(id));
        Outcome::Arriving(start_offset)
    }

    /// Copies batches with their offsets and epochs. Skips the first `done` batches, which were written before an
    /// interruption.
    pub(crate) fn import(&mut self, import: Import, done: usize) -> Result<Outcome, Interrupted> {
        let Import { id, log_start, batches } = import;
        let mut last = None;
        for (number, (partition, batch)) in batches.enumerate().skip(done) {
            let Some(state) =
                self.partitions.get(&partition).filter(|state| state.partition.move_state() == MoveState::Arriving(id))
            else {
                return Ok(Outcome::Rejected(ErrorCode::NoReassignmentInProgress));
            };
            let interrupted = |error| Interrupted { error, batches_done: number };
            state.import(log_start, &batch, self.clock_ms).map_err(interrupted)?;
            last = Some(state.partition.log.log_end());
            self.dirty.insert(partition);
        }
        Ok(last.map_or(Outcome::Done, Outcome::Arriving))
    }

    /// Closes a partition to new records, and returns its final state. A repeated call returns the same state, except
    /// that the epoch may be greater.
    pub(crate) fn depart(&mut self, term: u64, depart: Depart) -> Outcome {
        let Depart { id, partition, .. } = depart;
        let Some(state) = self.partitions.get(&partition) else {
            return Outcome::Rejected(ErrorCode::UnknownTopicOrPartition);
        };
        if let MoveState::Arriving(_) = state.partition.move_state() {
            return Outcome::Rejected(ErrorCode::NotLeaderOrFollower);
        }
        let here = &state.partition;
        here.placement().move_state = MoveState::Leaving(id);
        self.view.set_moving(partition, true);
        self.view.announce();
        self.dirty.insert(partition);
        here.changed();
        Outcome::Departed(Box::new(Departure {
            log_start: here.log.log_start(),
            log_end: here.log.log_end(),
            epoch: here.epoch_base().in_term(term).saturating_add(EPOCHS_BETWEEN),
            producers: state.producers.clone(),
            transactions: here.transactions().clone(),
            mirror: here.mirror(),
        }))
    }

    /// Ends a move: the partition stays in this shard. Does nothing if another move has begun to take the partition
    /// away.
    pub(crate) fn stay(&mut self, stay: Stay) -> Outcome {
        let Stay { id, partition, .. } = stay;
        // An entry without an id matches any move.
        let is_in_this_move = |state: &&PartitionState| match state.partition.move_state() {
            MoveState::Leaving(move_id) | MoveState::Arrived(move_id) => id.is_none_or(|id| id == move_id),
            MoveState::Serving | MoveState::Arriving(_) => false,
        };
        if let Some(state) = self.partitions.get(&partition).filter(is_in_this_move) {
            state.partition.placement().move_state = MoveState::Serving;
            self.view.set_moving(partition, false);
            self.view.announce();
            self.dirty.insert(partition);
        }
        Outcome::Done
    }

    /// Opens a partition whose records are all copied. A repeated Adopt entry gets the same result.
    pub(crate) fn adopt(&mut self, term: u64, adopt: Adopt) -> Outcome {
        let Adopt { id, partition, departure } = adopt;
        let Some(state) = self.partitions.get_mut(&partition) else {
            return Outcome::Rejected(ErrorCode::NoReassignmentInProgress);
        };
        let here = &state.partition;
        match here.move_state() {
            MoveState::Arriving(under_way) if under_way == id => {}
            MoveState::Arrived(by) if by == id => return Outcome::Adopted(here.epoch_base()),
            _ => return Outcome::Rejected(ErrorCode::NoReassignmentInProgress),
        }
        if departure.log_start > here.log.log_end() {
            here.log.begin_anew_at(departure.log_start); // the source shard has deleted all that was copied, and more
        }
        if here.log.log_end() != departure.log_end {
            return Outcome::Rejected(ErrorCode::OffsetNotAvailable); // some records are still missing
        }
        here.log.advance_start(departure.log_start);
        let base = EpochBase::after(departure.epoch, term);
        *here.placement() =
            Placement { epoch_base: base, move_state: MoveState::Arrived(id), mirror: departure.mirror };
        state.producers = departure.producers;
        here.change_transactions(|transactions| *transactions = departure.transactions);
        let delay_ms = state.settings.file_delete_delay_ms;
        let dropped = here.log.take_dropped();
        self.unsaved().dropped(dropped, delay_ms);
        self.view.announce();
        self.dirty.insert(partition);
        Outcome::Adopted(base)
    }
}

impl PartitionState {
    /// Writes a batch with its own offsets and epoch, unless it was copied before.
    fn import(&self, log_start: i64, batch: &[u8], now_ms: i64) -> Result<(), LogError> {
        let log = &self.partition.log;
        if log_start > log.log_end() {
            log.begin_anew_at(log_start); // retention has removed records faster than they were copied
        }
        let head = BatchHeader::copy_of(batch);
        if let Some(head) = head.as_ref().filter(|head| head.last_offset() >= log.log_end()) {
            // The log start may lie in the middle of a batch. The rest of this batch must stay readable.
            log.begin_with(head.base_offset());
        }
        match head {
            Some(head) if head.base_offset() >= log.log_end() => {
                log.append(&head, &batch[HEADER_BYTES..], now_ms)?;
                feed_coordinator(&self.partition, batch, head.base_offset());
                Ok(())
            }
            _ => Ok(()), // the batch was copied before
        }
    }
}
