//! The steps of a transaction in the state machine: its first batch in a partition, and its end.

use log::LogError;
use model::ErrorCode;
use record::{BatchHeader, Marker};

use crate::entry::EndTransaction;
use crate::fsm::{Machine, PartitionState};
use crate::transactions::{COPIED, OpenTransaction};

impl PartitionState {
    /// Checks that a batch belongs to its producer's open transaction, or begins a transaction. The batch's base offset
    /// field still holds the transaction number that the coordinator assigned; the real offset is set later.
    pub(crate) fn enter_transaction(&self, head: &BatchHeader, now_ms: i64) -> Result<(), ErrorCode> {
        let (producer_id, epoch, number) = (head.producer_id(), head.producer_epoch(), head.base_offset());
        let open = if producer_id < 0 { None } else { self.partition.open_transaction(producer_id) };
        match (open, head.attributes().is_transactional()) {
            (None, false) => Ok(()),
            (Some(open), true) if open.epoch == epoch && open.number <= number => Ok(()),
            (None, true) if number > self.ended_transaction(producer_id, now_ms) => {
                // The transaction is registered before its first record is written: from now on no reader may see the
                // log end as stable. If the disk write fails, the batch is applied again and finds the transaction
                // open.
                let first_offset = self.partition.log.log_end();
                let begun = OpenTransaction { epoch, number, first_offset };
                self.partition.change_transactions(|transactions| transactions.begin(producer_id, begun));
                Ok(())
            }
            // Either the marker of an earlier transaction has not come yet, or this batch is late: its own transaction
            // has ended here, and a later one is open.
            (Some(_), true) => Err(ErrorCode::ConcurrentTransactions),
            (None, true) | (Some(_), false) => Err(ErrorCode::InvalidTxnState),
        }
    }

    /// Returns the number of the producer's last transaction that ended here, or -1.
    fn ended_transaction(&self, producer_id: i64, now_ms: i64) -> i64 {
        self.producers.ended_transaction(producer_id, now_ms, self.settings.producer_expiration_ms)
    }

    /// Writes a transaction's marker, unless the partition already has this marker.
    fn end_transaction(
        &mut self,
        term: u64,
        end: &EndTransaction,
        now_ms: i64,
    ) -> Result<Result<(), ErrorCode>, LogError> {
        let EndTransaction { producer_id, number, commits, .. } = *end;
        let partition = self.partition.clone();
        if !partition.is_open() {
            return Ok(Err(ErrorCode::NotLeaderOrFollower));
        }
        // A mirror's offsets are the source's. Only a transaction from before the role changed still gets its marker.
        if partition.mirror().is_some() && partition.open_transaction(producer_id).is_none_or(|it| it.number == COPIED)
        {
            return Ok(Ok(()));
        }
        if number <= self.ended_transaction(producer_id, now_ms) {
            return Ok(Ok(())); // the marker was written before
        }
        let expiration_ms = self.settings.producer_expiration_ms;
        if end.producer_epoch < self.producers.epoch_of(producer_id, now_ms, expiration_ms) {
            return Ok(Err(ErrorCode::InvalidProducerEpoch));
        }
        let EndTransaction { producer_epoch, coordinator_epoch, .. } = *end;
        let marker = Marker { producer_id, producer_epoch, commits, coordinator_epoch }.batch(now_ms);
        let Some(head) = BatchHeader::copy_of(&marker) else { return Ok(Err(ErrorCode::UnknownServerError)) };
        let last_offset = self.write(term, head, &marker, now_ms)?.base_offset;
        self.producers.end_transaction(end, now_ms, expiration_ms);
        partition.change_transactions(|transactions| transactions.end(producer_id, number, commits, last_offset));
        partition.changed(); // more is stable now
        Ok(Ok(()))
    }
}

impl Machine {
    /// Ends a transaction in some partitions, and returns the result for each partition. If writing a marker fails, the
    /// entry is applied again later, and skips the markers that are already written.
    pub(crate) fn end_transaction(
        &mut self,
        term: u64,
        end: &EndTransaction,
    ) -> Result<Vec<Result<(), ErrorCode>>, LogError> {
        let mut ended = Vec::with_capacity(end.partitions.len());
        for id in &end.partitions {
            ended.push(match self.partitions.get_mut(id) {
                Some(state) => state.end_transaction(term, end, self.clock_ms)?,
                None => Err(ErrorCode::UnknownTopicOrPartition),
            });
            self.dirty.insert(*id);
        }
        Ok(ended)
    }
}
