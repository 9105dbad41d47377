//! Applies the entries of mirrored partitions: batches from another cluster, and changes of the role.
//!
//! The batches keep their offsets, leader epochs and producer ids. The source's producers are never loaded: their ids
//! collide with local ones, whose first batches would be acknowledged as duplicates. Only the transactions are derived
//! from the batches, so that `read_committed` works.

use log::LogError;
use model::ErrorCode;
use record::{BatchHeader, BatchView, Marker};

use crate::entry::{Copies, CopyRange, Role};
use crate::fsm::{Machine, PartitionState};
use crate::outcome::{Interrupted, Outcome};
use crate::partition::MirrorState;
use crate::transactions::{COPIED, OpenTransaction, Transactions};

impl Machine {
    /// Appends copied batches. Skips a partition whose precondition does not hold; the proposer sees that at the log
    /// end. After an interruption, `begun` is the number of partitions that have passed this check.
    pub(crate) fn copy(&mut self, copies: Copies, begun: usize) -> Result<Outcome, Interrupted> {
        for (number, (id, range, batches)) in (1..).zip(copies).skip(begun.saturating_sub(1)) {
            let Some(state) = self.partitions.get(&id) else { continue };
            let partition = &state.partition;
            let is_current = number == begun || partition.log.log_end() == range.from;
            if !(is_current && partition.is_open() && partition.mirror().is_some()) {
                continue;
            }
            self.dirty.insert(id);
            let old_start = partition.log.log_start();
            let copied = state.copy(&range, &batches, self.clock_ms);
            if partition.log.log_start() != old_start {
                self.release_dropped(id);
            }
            copied.map_err(|error| Interrupted { error, batches_done: number })?;
        }
        Ok(Outcome::Done)
    }

    /// Changes the roles of partitions. After a disk error the entry is applied again, and finds the markers that are
    /// already written.
    pub(crate) fn set_roles(&mut self, term: u64, roles: &[Role]) -> Result<Outcome, LogError> {
        let mut outcome = Outcome::Done;
        for role in roles {
            match self.partitions.get(&role.id) {
                Some(state) if state.partition.is_open() => {
                    self.dirty.insert(role.id);
                    state.set_role(term, role, self.clock_ms)?;
                }
                // A partition that is moving away has handed over its role.
                Some(_) => outcome = Outcome::Rejected(ErrorCode::NotLeaderOrFollower),
                None => {}
            }
        }
        self.view.announce();
        Ok(outcome)
    }
}

impl PartitionState {
    fn copy(&self, range: &CopyRange, batches: &[u8], now_ms: i64) -> Result<(), LogError> {
        let (partition, log) = (&self.partition, &self.partition.log);
        if range.log_start > log.log_end() {
            log.begin_anew_at(range.log_start);
            partition.change_transactions(Transactions::forget_copied);
        }
        if let Some(first) = BatchHeader::copy_of(batches).filter(|first| first.last_offset() >= log.log_end()) {
            log.begin_with(first.base_offset()); // the source's log may start in the middle of a batch
        }
        for batch in BatchView::all(batches) {
            if batch.base_offset() >= log.log_end() && batch.last_offset() >= batch.base_offset() {
                self.append_copied(&batch, now_ms)?;
            }
        }
        log.advance_start(range.log_start);
        if let Some(mirror) = &mut partition.placement().mirror
            && (range.is_caught_up || (mirror.synced_ms.is_none() && !batches.is_empty()))
        {
            mirror.synced_ms = Some(now_ms);
        }
        partition.appended(now_ms);
        Ok(())
    }

    fn append_copied(&self, batch: &BatchView<'_>, now_ms: i64) -> Result<(), LogError> {
        let (partition, producer_id, attributes) = (&self.partition, batch.producer_id(), batch.attributes());
        if batch.base_offset() > partition.log.log_end() {
            // The source compacts only below its open transactions, and may have removed commit markers. For
            // transactions that were not committed, the proposer has put abort markers before the gap.
            partition.change_transactions(Transactions::forget_copied);
        }
        let has_records = attributes.is_transactional() && !attributes.is_control() && batch.count() > 0;
        if has_records && partition.open_transaction(producer_id).is_none() {
            let (epoch, first_offset) = (batch.producer_epoch(), batch.base_offset());
            let begun = OpenTransaction { epoch, number: COPIED, first_offset };
            partition.change_transactions(|transactions| transactions.begin(producer_id, begun));
        }
        partition.log.append(batch, batch.body(), now_ms)?;
        if let Some(commits) = Marker::commits_of(batch) {
            partition.change_transactions(|all| all.end(producer_id, COPIED, commits, batch.last_offset()));
        }
        Ok(())
    }

    fn set_role(&self, term: u64, role: &Role, now_ms: i64) -> Result<(), LogError> {
        let partition = &self.partition;
        if !role.is_mirror {
            self.abort_copied_transactions(term, now_ms)?;
        }
        let mut placement = partition.placement();
        placement.epoch_base.epoch = placement.epoch_base.epoch.max(role.epoch_base);
        // A writable partition that becomes a mirror has a history, which the source must continue.
        let demoted = MirrorState { synced_ms: Some(now_ms) };
        placement.mirror = role.is_mirror.then(|| placement.mirror.unwrap_or(demoted));
        drop(placement);
        partition.changed();
        Ok(())
    }

    /// Aborts the source's open transactions. Their markers will never come.
    fn abort_copied_transactions(&self, term: u64, now_ms: i64) -> Result<(), LogError> {
        let open = self.partition.open_transactions().into_iter();
        for (producer_id, open) in open.filter(|(_, open)| open.number == COPIED) {
            let marker = Marker { producer_id, producer_epoch: open.epoch, commits: false, coordinator_epoch: 0 };
            let marker = marker.batch(now_ms);
            let head = BatchHeader::copy_of(&marker).expect("a marker has a header");
            let offset = self.write(term, head, &marker, now_ms)?.base_offset;
            self.partition.change_transactions(|transactions| transactions.end(producer_id, COPIED, false, offset));
        }
        Ok(())
    }
}
