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
use node::{Env, Stop};
use tokio::time::Instant;

use crate::read::part::{PartitionRead, Read};

/// The number of locks over which the partitions are spread.
const STRIPES: usize = 16;

/// The maximum number of remembered responses behind one lock, which take about 1 MB. At this limit they are forgotten, and a
/// consumer that is stuck needs one more attempt.
const MAX_RESPONSES: usize = 10_000;

/// The number of connections whose responses a fetch is compared with: the newest ones that have read the partition.
const MAX_COMPARED: usize = 64;

/// The time without another fetch after which a consumer may be stuck. It is also the minimum time between two
/// verifications for a connection that repeats its fetch.
const STUCK_AFTER: Duration = Duration::from_secs(1);

/// The last response from a segment, for each partition and connection.
#[derive(Default)]
pub(crate) struct Refetches([Mutex<BTreeMap<(PartitionId, u64), Response>>; STRIPES]);

/// The id of a connection, and the signal that its client has closed it.
type Connection<'a> = (u64, &'a Arc<Stop>);

struct Response {
    /// The fetch offset, up to the high watermark. The offset at which the records ended is not known.
    offsets: Range<i64>,
    sent_at: Instant,
    /// True if the connection had fetched this offset before.
    is_repeat: bool,
    disconnected: Arc<Stop>,
}

impl Refetches {
    /// Verifies those records of `read` that are fetched again. Returns true if there were any: the caller must then
    /// repeat the read, which omits corrupt batches.
    pub(super) async fn verify(
        &self,
        env: &Env,
        connection: Connection<'_>,
        requested: &[PartitionRead],
        read: &[Read],
    ) -> bool {
        let mut refetched = Vec::new();
        for (PartitionRead { offset, .. }, read) in requested.iter().zip(read) {
            if let Some(partition) = &read.partition
                && read.records.iter().any(|chunk| chunk.in_memory().is_none())
                && self.note(partition.id, *offset..read.high_watermark, connection)
            {
                let max_bytes = read.bytes() as u64;
                let range = ReadRange { from: *offset, to: i64::MAX, max_bytes, min_one_batch: true, may_wait: true };
                refetched.push((partition.clone(), range));
            }
        }
        if refetched.is_empty() {
            return false;
        }
        env.blocking(move || refetched.iter().for_each(|(partition, range)| partition.log.verify_again(range))).await;
        true
    }

    /// Remembers a response. Returns true if it repeats an earlier one, at which a consumer may be stuck.
    fn note(&self, partition: PartitionId, offsets: Range<i64>, (connection, disconnected): Connection<'_>) -> bool {
        let now = Instant::now();
        let is_old = |response: &Response| now - response.sent_at >= STUCK_AFTER;
        let stripe = (partition.topic.0.as_u128() as usize).wrapping_add(partition.index as usize) % STRIPES;
        let mut responses = self.0[stripe].lock();
        let own = responses.get(&(partition, connection));
        let is_first = own.is_none();
        let repeated = own.filter(|own| own.offsets.start == offsets.start);
        if repeated.is_some_and(|own| own.is_repeat && !is_old(own)) {
            return false;
        }
        let is_repeat = repeated.is_some();
        let mut is_refetch = is_repeat;
        let mut abandoned = Vec::new();
        for (key, other) in responses.range((partition, 0)..=(partition, u64::MAX)).rev().take(MAX_COMPARED) {
            if key.1 != connection && other.offsets.contains(&offsets.start) {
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
        let response = Response { offsets, sent_at: now, is_repeat, disconnected: disconnected.clone() };
        responses.insert((partition, connection), response);
        is_refetch
    }
}
