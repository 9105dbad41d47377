//! Verifies the records that a client fetches again.
//!
//! A partition log trusts the page cache. If a batch is corrupt there, only a consumer notices, and it can't tell the
//! broker: it fetches the same records again, often over a new connection. So this module remembers the last response of
//! each connection. A consumer that advances replaces that response by its next one, and so a second replay is not
//! verified.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use log::ReadRange;
use model::{Mutex, PartitionId};
use node::Stop;
use tokio::time::Instant;

use crate::read::once::Reader;
use crate::read::part::{PartitionRead, Read};
use crate::service::Partitions;

/// The maximum number of remembered responses, which take about 10 MB. At this limit all are forgotten, and a consumer
/// that is stuck needs one more attempt.
const MAX_RESPONSES: usize = 100_000;

/// The number of connections whose responses a fetch is compared with: the newest ones that have read the partition.
const MAX_COMPARED: usize = 64;

/// The time without another fetch after which a consumer may be stuck. It is also the minimum time between two
/// verifications for a connection that repeats its fetch.
const STUCK_AFTER: Duration = Duration::from_secs(1);

/// The last response from a segment, for each partition and connection.
#[derive(Default)]
pub(crate) struct Refetches(Mutex<BTreeMap<(PartitionId, u64), Response>>);

struct Response {
    /// The fetch offset, up to the high watermark. The offset at which the records ended is not known.
    offsets: Range<i64>,
    sent_at: Instant,
    /// True if the connection had fetched this offset before.
    is_repeat: bool,
    disconnected: Arc<Stop>,
}

/// Verifies those records of `read` that are fetched again. Returns true if there were any: the caller must then repeat
/// the read, which omits corrupt batches.
pub(super) async fn verify_refetched(
    service: &Partitions,
    requested: &[PartitionRead],
    read: &[Read],
    reader: &Reader,
) -> bool {
    let mut refetched = Vec::new();
    for (PartitionRead { offset, .. }, read) in requested.iter().zip(read) {
        if let Some(partition) = &read.partition
            && read.records.iter().any(|chunk| chunk.in_memory().is_none())
            && service.refetches.note(partition.id, *offset..read.high_watermark, reader)
        {
            let max_bytes = read.bytes() as u64;
            let range = ReadRange { from: *offset, to: i64::MAX, max_bytes, min_one_batch: true, may_wait: true };
            refetched.push((partition.clone(), range));
        }
    }
    if refetched.is_empty() {
        return false;
    }
    service
        .env
        .blocking(move || refetched.iter().for_each(|(partition, range)| partition.log.verify_again(range)))
        .await;
    true
}

impl Refetches {
    /// Remembers a response. Returns true if it repeats an earlier one, at which a consumer may be stuck.
    fn note(&self, partition: PartitionId, offsets: Range<i64>, reader: &Reader) -> bool {
        let now = Instant::now();
        let is_old = |response: &Response| now - response.sent_at >= STUCK_AFTER;
        let mut responses = self.0.lock();
        let own = responses.get(&(partition, reader.connection));
        let is_first = own.is_none();
        let repeated = own.filter(|own| own.offsets.start == offsets.start);
        if repeated.is_some_and(|own| own.is_repeat && !is_old(own)) {
            return false;
        }
        let is_repeat = repeated.is_some();
        let mut is_refetch = is_repeat;
        let mut abandoned = Vec::new();
        for (key, other) in responses.range((partition, 0)..=(partition, u64::MAX)).rev().take(MAX_COMPARED) {
            if key.1 != reader.connection && other.offsets.contains(&offsets.start) {
                // Consumers that read the same records side by side verify only their first response.
                let is_abandoned = is_old(other) || other.disconnected.is_requested();
                is_refetch |= is_first || is_abandoned;
                if is_abandoned {
                    abandoned.push(*key);
                }
            }
        }
        for key in abandoned {
            responses.remove(&key);
        }
        if responses.len() >= MAX_RESPONSES {
            responses.clear();
        }
        let disconnected = reader.disconnected.clone();
        let response = Response { offsets, sent_at: now, is_repeat, disconnected };
        responses.insert((partition, reader.connection), response);
        is_refetch
    }
}
