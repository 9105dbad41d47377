//! Sends the batches of one partition to the source.
//!
//! If an interrupted run has left a batch in flight, the next run sends one with the same sequence number, and the source
//! stores only one of them (KIP-98). The two differ if `max.message.bytes` has changed. The source then rejects the second,
//! and a further run continues behind the first.

use bytes::Bytes;
use client::ClientError;
use model::ErrorCode;
use record::BatchBuilder;

use super::partition::PartitionRollback;
use super::written::Position;
use super::{Mode, RollbackError};

/// The producer of one partition.
pub(super) struct Writer<'a> {
    pub(super) partition: &'a PartitionRollback<'a>,
    pub(super) mode: Mode,
    pub(super) position: Position,
    /// The offset at which the source must store the next batch.
    pub(super) source_end: i64,
}

impl Writer<'_> {
    /// Sends batches, or only checks them.
    pub(super) async fn send_all(&mut self, batches: &mut Vec<BatchBuilder>) -> Result<(), RollbackError> {
        for builder in batches.drain(..) {
            match self.send(&builder).await {
                // Before KIP-360, a producer that the source has forgotten must start at the sequence number 0.
                Err(RollbackError::Source(ClientError::Rejected { code: ErrorCode::UnknownProducerId, .. })) => {
                    self.position = self.position.continued();
                    self.send(&builder).await?;
                }
                result => result?,
            }
            self.position.sequence += i64::from(builder.count());
            self.source_end += i64::from(builder.count());
        }
        Ok(())
    }

    async fn send(&self, builder: &BatchBuilder) -> Result<(), RollbackError> {
        let PartitionRollback { clusters, sides, index, .. } = self.partition;
        let batch = self.build(builder).map_err(|reason| self.partition.rejected(&reason))?;
        if self.mode == Mode::Write {
            let offset = clusters.source.append(&sides.source, *index, batch).await;
            if offset.map_err(RollbackError::Source)? != self.source_end {
                return Err(self.partition.grown(self.source_end));
            }
        }
        Ok(())
    }

    /// The error has the fix.
    fn build(&self, builder: &BatchBuilder) -> Result<Bytes, String> {
        let sides = self.partition.sides;
        let id = sides.status.rollback_producer.unwrap_or_default();
        let sequence = (self.position.sequence & i64::from(i32::MAX)) as i32; // it wraps around
        let batch = builder.clone().producer(id, self.position.epoch, sequence).build();
        let batch = batch.map_err(|err| format!("records that can't be written: {err}"))?;
        if batch.len() > sides.limits.max_batch_bytes {
            return Err(format!("a record of {} bytes; raise max.message.bytes at the source", batch.len()));
        }
        Ok(batch)
    }
}
