//! Waits until there is enough data to answer a fetch.

use std::sync::Arc;
use std::time::Duration;

use access::Client;
use futures::future::select;
use model::ErrorCode;
use security::QuotaKind;
use shard::{Partition, Wait};
use tokio::time::{Instant, timeout_at};

use crate::read::once::{Reader, is_cold, read_all};
use crate::read::part::{Fetched, PartitionRead, Read};
use crate::service::Partitions;

impl Partitions {
    /// Reads until there are `min_bytes`, an error occurs, or the deadline is reached. Charges the records to the client's
    /// quota, and withholds them if they exceed it.
    pub async fn fetch(
        self: &Arc<Self>,
        client: Client<'_>,
        requested: &Arc<[PartitionRead]>,
        reader: &Reader,
        min_bytes: usize,
        deadline: Instant,
    ) -> Fetched {
        let read = if requested.is_empty() {
            Vec::new()
        } else {
            read_enough(self, requested, reader, min_bytes.min(reader.max_bytes), deadline).await
        };
        let bytes: usize = if self.access.has_quotas() { read.iter().map(Read::bytes).sum() } else { 0 };
        match client.charge_within(QuotaKind::Fetched, bytes as f64) {
            Ok(()) => Fetched { read: Some(read), throttle_time_ms: 0 },
            Err(throttle_time_ms) => Fetched { read: None, throttle_time_ms },
        }
    }
}

/// Returns the last read. A fetch that has no records yet, and is waiting for tiered storage, waits at least
/// `remote.fetch.max.wait.ms`.
async fn read_enough(
    service: &Arc<Partitions>,
    requested: &Arc<[PartitionRead]>,
    reader: &Reader,
    min_bytes: usize,
    deadline: Instant,
) -> Vec<Read> {
    let mut read = read_once(service, requested, reader).await;
    if !is_enough(&read, min_bytes) && (Instant::now() < deadline || is_pending(&read)) {
        let partitions: Vec<Arc<Partition>> = read.iter().filter_map(|read| read.partition.clone()).collect();
        let wait = Wait::on(partitions);
        let begun = Instant::now();
        // A record that was appended after the first read and before the wait began wakes nobody, so read again.
        loop {
            let finished = is_pending(&read).then(|| Box::pin(service.remote_reads.finished()));
            read = read_once(service, requested, reader).await;
            if is_enough(&read, min_bytes) {
                break;
            }
            let waited = match finished {
                _ if !is_pending(&read) => timeout_at(deadline, wait.changed()).await.map(drop),
                None => Ok(()), // read again, and listen for the end of the background reads from before
                Some(finished) => {
                    let is_empty = read.iter().all(|read| read.records.is_empty());
                    let min_wait =
                        Duration::from_millis(if is_empty { service.config().remote_fetch_max_wait_ms() } else { 0 });
                    timeout_at(deadline.max(begun + min_wait), select(Box::pin(wait.changed()), finished))
                        .await
                        .map(drop)
                }
            };
            if waited.is_err() {
                break;
            }
        }
        service.access.request_times.waited(begun.elapsed());
    }
    if service.refetches.verify(&service.env, (reader.connection, &reader.disconnected), requested, &read).await {
        read = read_once(service, requested, reader).await;
    }
    send_back_to_leader(read, min_bytes)
}

/// Reads on this thread if all records are in memory, and otherwise on a thread for blocking work.
pub async fn read_once(service: &Arc<Partitions>, requested: &Arc<[PartitionRead]>, reader: &Reader) -> Vec<Read> {
    if !is_cold(service, requested, reader) {
        return read_all(service, requested, reader, false);
    }
    let (at, cold, reader) = (service.clone(), requested.clone(), reader.clone());
    service.env.blocking(move || read_all(&at, &cold, &reader, true)).await
}

/// Redirects a consumer to the leader for the partitions where it is ahead of this replica, unless the read as a whole
/// has enough bytes. The leader has the records, or knows that the offset does not exist.
fn send_back_to_leader(read: Vec<Read>, min_bytes: usize) -> Vec<Read> {
    let bytes: usize = read.iter().map(Read::bytes).sum();
    if bytes > 0 && bytes >= min_bytes {
        return read;
    }
    // After this error, consumers fetch from the leader again.
    let send_back = |read: Read| if read.is_ahead { Read::failed(ErrorCode::OffsetNotAvailable) } else { read };
    read.into_iter().map(send_back).collect()
}

fn is_enough(read: &[Read], min_bytes: usize) -> bool {
    let bytes: usize = read.iter().map(Read::bytes).sum();
    let has_message = |read: &Read| read.error.is_some() || read.diverging.is_some() || read.preferred.is_some();
    (bytes >= min_bytes && (bytes > 0 || !is_pending(read))) || read.iter().any(has_message)
}

fn is_pending(read: &[Read]) -> bool {
    read.iter().any(|read| read.is_pending)
}
