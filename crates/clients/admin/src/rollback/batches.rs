//! Packs records into batches for the source.
//!
//! The batches depend only on the first record and its sequence number. So if an interrupted run has left a batch in
//! flight, the next run sends the same one, and the source stores it once (KIP-98).

use bytes::Bytes;
use record::{BatchBuilder, BuildError, Compression, Header, RecordView};

/// The producer of a rollback.
#[derive(Clone, Copy)]
pub(super) struct Writer {
    pub(super) producer: i64,
    /// The size limit of a batch with several records, before compression.
    pub(super) batch_bytes: usize,
}

/// The batches for one partition.
pub(super) struct Batches {
    writer: Writer,
    /// The number of records that the producer has written, including those in these batches.
    count: i64,
    open: Option<(BatchBuilder, Compression)>,
    /// The finished batches, each with its number of records.
    pub(super) finished: Vec<(Bytes, i64)>,
}

impl Batches {
    pub(super) fn new(writer: Writer, count: i64) -> Self {
        Batches { writer, count, open: None, finished: Vec::new() }
    }

    /// Adds a record. It keeps its compression, without which it may be too large.
    pub(super) fn push(&mut self, record: &RecordView<'_>, compression: Compression) -> Result<(), BuildError> {
        let headers: Vec<Header<'_>> = record.headers.iter().collect();
        let parts =
            headers.iter().flat_map(|header| [Some(header.key), header.value]).chain([record.key, record.value]);
        let size_bytes: usize = parts.flatten().map(<[u8]>::len).sum();
        let fits = |(batch, codec): &(BatchBuilder, Compression)| {
            *codec == compression && batch.size_bytes() + size_bytes <= self.writer.batch_bytes
        };
        if !self.open.as_ref().is_some_and(fits) {
            self.finish()?;
        }
        let (batch, _) = self.open.get_or_insert_with(|| {
            let sequence = (self.count & i64::from(i32::MAX)) as i32; // it wraps around
            (BatchBuilder::new().compression(compression).producer(self.writer.producer, 0, sequence), compression)
        });
        batch.push(record.timestamp, record.key, record.value, &headers);
        self.count += 1;
        Ok(())
    }

    /// Finishes the open batch, if there is one.
    pub(super) fn finish(&mut self) -> Result<(), BuildError> {
        if let Some((batch, _)) = self.open.take() {
            self.finished.push((batch.build()?, batch.count().into()));
        }
        Ok(())
    }
}
