//! Packs records into batches for the source, and checks them against its limits.
//!
//! If an interrupted run has left a batch in flight, the next run sends one with the same sequence number, and the source
//! stores only one of them (KIP-98). The two differ if `max.message.bytes` has changed. The source then rejects the second,
//! and a further run continues behind the first.

use bytes::Bytes;
use record::{BatchBuilder, Compression, Header, RecordView};

use super::limits::Limits;

/// The size limit of a batch with several records before compression, unless the source needs a smaller one.
const BATCH_BYTES: usize = 512 << 10;

/// The position of the rollback's producer in one partition.
#[derive(Clone, Copy)]
pub(super) struct Producer {
    pub(super) id: i64,
    pub(super) epoch: i16,
    /// The number of records that it has written in this epoch.
    pub(super) count: i64,
}

/// The batches for one partition.
pub(super) struct Batches<'a> {
    limits: &'a Limits,
    producer: Producer,
    open: Option<(BatchBuilder, Compression)>,
    /// The finished batches, each with its number of records.
    pub(super) finished: Vec<(Bytes, i64)>,
}

impl<'a> Batches<'a> {
    pub(super) fn new(limits: &'a Limits, producer: Producer) -> Self {
        Batches { limits, producer, open: None, finished: Vec::new() }
    }

    /// Adds a record. It keeps its compression, without which it may be too large. The error has the fix.
    pub(super) fn push(&mut self, record: &RecordView<'_>, compression: Compression) -> Result<(), String> {
        self.limits.check(record)?;
        let headers: Vec<Header<'_>> = record.headers.iter().collect();
        let parts =
            headers.iter().flat_map(|header| [Some(header.key), header.value]).chain([record.key, record.value]);
        let size_bytes: usize = parts.flatten().map(<[u8]>::len).sum();
        let fits = |(batch, codec): &(BatchBuilder, Compression)| {
            *codec == compression && batch.size_bytes() + size_bytes <= BATCH_BYTES.min(self.limits.max_batch_bytes / 2)
        };
        if !self.open.as_ref().is_some_and(fits) {
            self.finish()?;
        }
        let (batch, _) = self.open.get_or_insert_with(|| {
            let Producer { id, epoch, count } = self.producer;
            let sequence = (count & i64::from(i32::MAX)) as i32; // it wraps around
            (BatchBuilder::new().compression(compression).producer(id, epoch, sequence), compression)
        });
        batch.push(record.timestamp, record.key, record.value, &headers);
        self.producer.count += 1;
        Ok(())
    }

    /// Finishes the open batch, if there is one. The error has the fix.
    pub(super) fn finish(&mut self) -> Result<(), String> {
        let Some((builder, _)) = self.open.take() else { return Ok(()) };
        let batch = builder.build().map_err(|err| format!("records that can't be written: {err}"))?;
        if batch.len() > self.limits.max_batch_bytes {
            return Err(format!("a record of {} bytes; raise max.message.bytes at the source", batch.len()));
        }
        self.finished.push((batch, builder.count().into()));
        Ok(())
    }
}
