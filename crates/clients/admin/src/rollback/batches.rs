//! Packs records into batches for the source, and checks them against its limits.

use record::{BatchBuilder, Compression, Header, RecordView};

use super::limits::Limits;

/// The size limit of a batch with several records before compression, unless the source needs a smaller one.
const BATCH_BYTES: u64 = 512 << 10;

/// The batches for one partition. They have no producer yet.
pub(super) struct Batches<'a> {
    limits: &'a Limits,
    open: Option<(BatchBuilder, Compression)>,
    pub(super) finished: Vec<BatchBuilder>,
}

impl<'a> Batches<'a> {
    pub(super) fn new(limits: &'a Limits) -> Self {
        Batches { limits, open: None, finished: Vec::new() }
    }

    /// Adds a record. It keeps its compression, unless the source would change that. The error has the fix.
    pub(super) fn push(&mut self, record: &RecordView<'_>, compression: Compression) -> Result<(), String> {
        self.limits.check(record)?;
        let compression = self.limits.compression.unwrap_or(compression);
        let headers: Vec<Header<'_>> = record.headers.iter().collect();
        let parts =
            headers.iter().flat_map(|header| [Some(header.key), header.value]).chain([record.key, record.value]);
        let size_bytes: usize = parts.flatten().map(<[u8]>::len).sum();
        let (name, max_bytes) = self.limits.record;
        if compression != Compression::None && size_bytes as u64 > max_bytes {
            return Err(format!("a record of {size_bytes} bytes; raise {name} at the source"));
        }
        let max_bytes = BATCH_BYTES.min(self.limits.batch.1 / 2);
        let fits = |(batch, codec): &(BatchBuilder, Compression)| {
            *codec == compression && (batch.size_bytes() + size_bytes) as u64 <= max_bytes
        };
        if !self.open.as_ref().is_some_and(fits) {
            self.finish();
        }
        let (batch, _) = self.open.get_or_insert_with(|| (BatchBuilder::new().compression(compression), compression));
        batch.push(record.timestamp, record.key, record.value, &headers);
        Ok(())
    }

    /// Finishes the open batch, if there is one.
    pub(super) fn finish(&mut self) {
        self.finished.extend(self.open.take().map(|(batch, _)| batch));
    }
}
