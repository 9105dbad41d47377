//! Reads records, and measures the time that each response takes.

use std::collections::BTreeMap;
use std::time::Instant;

use client::{ClientError, Fetched, Reader};

use super::Latencies;

/// Statistics about the records that were read.
#[derive(Default)]
pub(crate) struct Read {
    /// The number of records.
    pub(crate) records: u64,
    /// The total size of their values.
    pub(crate) bytes: u64,
    /// The latency of each response.
    pub(crate) latencies: Latencies,
}

/// Reads each partition up to its end offset in `ends`.
pub(crate) async fn read_to(mut reader: Reader, ends: BTreeMap<i32, i64>) -> Result<Read, ClientError> {
    let mut read = Read::default();
    while reader.positions().iter().any(|(partition, position)| position < &ends[partition]) {
        let requested_at = Instant::now();
        let fetched = reader.next().await?;
        read.latencies.record(requested_at.elapsed());
        fetched.iter().try_for_each(|fetched| read.count(fetched))?;
    }
    Ok(read)
}

impl Read {
    fn count(&mut self, fetched: &Fetched) -> Result<(), ClientError> {
        fetched.for_each(|record| {
            self.records += 1;
            self.bytes += record.value.map_or(0, <[u8]>::len) as u64;
            Ok(())
        })
    }
}
