//! Sends the batches of one partition to the source.
//!
//! If an interrupted run has left a batch in flight, the next run sends one with the same sequence number, and the source
//! stores only one of them (KIP-98). The two differ if `max.message.bytes` has changed. The source then rejects the second,
//! and a further run continues behind the first.

use client::ClientError;
use model::ErrorCode;
use record::BatchBuilder;

use super::limits::OLD_FORMAT;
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
        for mut builder in batches.drain(..) {
            builder = self.with_producer(builder);
            match self.send(&builder).await {
                // Before KIP-360, a producer that the source has forgotten must start at the sequence number 0.
                Err(RollbackError::Source(ClientError::Rejected { code: ErrorCode::UnknownProducerId, .. })) => {
                    self.position = self.position.continued();
                    builder = self.with_producer(builder);
                    self.send(&builder).await?;
                }
                result => result?,
            }
            self.position.sequence += i64::from(builder.count());
            self.source_end += i64::from(builder.count());
        }
        Ok(())
    }

    fn with_producer(&self, builder: BatchBuilder) -> BatchBuilder {
        let id = self.partition.sides.status.rollback_producer.unwrap_or_default();
        let sequence = (self.position.sequence & i64::from(i32::MAX)) as i32; // it wraps around
        builder.producer(id, self.position.epoch, sequence)
    }

    async fn send(&self, builder: &BatchBuilder) -> Result<(), RollbackError> {
        let PartitionRollback { clusters, sides, index, .. } = self.partition;
        let rejected = |reason: &str| self.partition.rejected(reason);
        let batch = builder.build().map_err(|err| rejected(&format!("records that can't be written: {err}")))?;
        let (name, max_bytes) = sides.limits.batch;
        if batch.len() as u64 > max_bytes {
            let (bytes, or) =
                (batch.len(), sides.limits.compression.map_or("", |_| ", or set compression.type=producer"));
            return Err(rejected(&format!("a record of {bytes} bytes; raise {name} at the source{or}")));
        }
        if self.mode == Mode::Check {
            return Ok(());
        }
        match clusters.source.append(&sides.source, *index, batch).await {
            Ok(offset) if offset == self.source_end => Ok(()),
            Ok(_) => Err(self.partition.grown(self.source_end)),
            Err(err) if err.code() == Some(ErrorCode::UnsupportedForMessageFormat) => Err(rejected(OLD_FORMAT)),
            Err(err) => Err(RollbackError::Source(err)),
        }
    }
}
