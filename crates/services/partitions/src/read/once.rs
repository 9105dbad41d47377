//! Reads the partitions of a fetch once.

use std::sync::Arc;

use access::{Caller, Client};
use controller::ClusterImage;
use log::{LogError, ReadRange};
use model::ErrorCode;
use node::{Replica, Stop};
use security::{Operation, ResourceType};
use shard::{Committed, Partition};

use crate::append::admission::TopicRef;
use crate::read::nearby::Nearness;
use crate::read::part::{Key, PartitionRead, Read, fetch};
use crate::read::remote::RemoteRequest;
use crate::service::Partitions;

/// The limits for a read, and the replicas that may answer.
#[derive(Clone)]
pub struct Reader {
    /// The limit for all partitions together. The first batch may be larger (KIP-74).
    pub(crate) max_bytes: usize,
    /// True if the client names topics by id.
    pub by_id: bool,
    /// The replicas that may answer.
    pub nearness: Nearness,
    /// True for a consumer that reads only committed transactions.
    pub only_committed: bool,
    /// The id of the client's connection.
    pub(crate) connection: u64,
    /// The signal that the client has closed the connection.
    pub disconnected: Arc<Stop>,
    /// The client's identity.
    caller: Caller,
}

impl Reader {
    /// Returns a reader of leaders that names its topics, and also reads open transactions. It reads no more than the
    /// client's quota has left.
    pub fn new(client: Client<'_>, max_bytes: usize) -> Self {
        Reader {
            max_bytes: max_bytes.min(client.max_fetched()),
            by_id: false,
            nearness: Nearness::Leader,
            only_committed: false,
            connection: client.peer.connection,
            disconnected: client.peer.disconnected.clone(),
            caller: client.peer.caller(),
        }
    }
}

impl Partitions {
    /// Returns true if a reader may read a topic. Logs a denial.
    pub fn may_read(&self, reader: &Reader, image: &ClusterImage, topic: &str) -> bool {
        reader.caller.permissions(&self.access, image).authorize(Operation::Read, ResourceType::Topic, topic)
    }
}

/// Returns true if a read may have to wait for the disk.
pub(crate) fn is_cold(service: &Partitions, requested: &[PartitionRead], reader: &Reader) -> bool {
    let image = service.image();
    requested.iter().any(|requested| {
        let replica = find_replica(service, &image, &requested.key, reader);
        replica.is_ok_and(|Replica { partition, .. }| {
            partition.log.is_cold(requested.offset, requested.max_bytes.min(reader.max_bytes))
                && !is_remote(service, &partition, requested.offset)
        })
    })
}

fn is_remote(service: &Partitions, partition: &Partition, offset: i64) -> bool {
    service.bucket.is_some() && partition.log.is_remote(offset)
}

/// Reads `requested` in order, until a batch does not fit into the total size limit. The remaining partitions then return
/// no records: filling the last few bytes would cost as many lookups as a full response. `may_wait` is true on a thread
/// that may block on the disk.
pub(crate) fn read_all(
    service: &Partitions,
    requested: &[PartitionRead],
    reader: &Reader,
    may_wait: bool,
) -> Vec<Read> {
    let image = service.image();
    let mut bytes_left = reader.max_bytes;
    let mut nothing_yet = true;
    let read = requested.iter().map(|requested| {
        let max_bytes = requested.max_bytes.min(bytes_left) as u64;
        let range = ReadRange { from: requested.offset, to: i64::MAX, max_bytes, min_one_batch: nothing_yet, may_wait };
        let read = read_one(service, &image, requested, &range, reader);
        // The response is full if a batch was omitted because of the total limit, and not just the partition's limit.
        let is_full = read.is_cut && requested.max_bytes >= bytes_left;
        bytes_left = if is_full { 0 } else { bytes_left.saturating_sub(read.bytes()) };
        nothing_yet &= read.records.is_empty();
        read
    });
    read.collect()
}

/// Returns true if an offset beyond the end of this replica's log may be valid. A consumer can come from a replica that has
/// applied more, and even the leader may be behind a follower.
fn may_exist(service: &Partitions, replica: &Replica<'_>, offset: i64) -> bool {
    let is_behind = || replica.shard.group().is_applying() || offset <= replica.partition.log.log_end();
    !replica.leads || (service.config().reads_from_followers() && is_behind())
}

fn read_one(
    service: &Partitions,
    image: &ClusterImage,
    requested: &PartitionRead,
    range: &ReadRange,
    reader: &Reader,
) -> Read {
    let replica = match find_replica(service, image, &requested.key, reader) {
        Ok(replica) => replica,
        Err(error) => return Read::failed(error),
    };
    if let Err(error) = check_epoch(requested.current_leader_epoch, replica.leader_epoch) {
        return Read::failed(error);
    }
    let log = &replica.partition.log;
    let mut read = Read {
        high_watermark: log.log_end(),
        last_stable: replica.partition.last_stable(),
        log_start: log.log_start(),
        ..Read::default()
    };
    if let Nearness::Rack(rack, listener) = &reader.nearness
        && replica.leads
    {
        read.preferred = service.preferred_replica(image, &replica, requested.offset, (rack, listener));
    }
    read.is_ahead = requested.offset > read.high_watermark && may_exist(service, &replica, requested.offset);
    if read.preferred.is_some() {
        return read;
    }
    // A mirror's copy may lag behind an offset that the client has stored at the source. The client waits for it.
    let is_beyond_copy = requested.offset > read.high_watermark
        && replica.partition.mirror().is_some()
        && service.beyond_copy.may_come(replica.partition.id, requested.offset);
    let has_offset = !read.is_ahead && !is_beyond_copy;
    if has_offset {
        read.diverging = match diverging(&replica, requested) {
            Ok(diverging) => diverging,
            Err(error) => return Read::failed(error),
        };
    }
    if read.diverging.is_none() && has_offset {
        let partition = &replica.partition;
        let fetched = if is_remote(service, partition, requested.offset) {
            let max_bytes = requested.max_bytes.min(reader.max_bytes) as u64;
            let request = RemoteRequest { offset: requested.offset, max_bytes, only_committed: reader.only_committed };
            service.remote_reads.poll(&*service.env.executor, (reader.connection, partition), request, range, || {})
        } else {
            Some(fetch(partition, range, reader.only_committed))
        };
        match fetched {
            None => read.is_pending = true,
            Some(Ok(Committed { fetched, last_stable, aborted })) => {
                service.failed_reads.remove(partition.id, requested.offset);
                (read.records, read.is_cut) = (fetched.chunks, fetched.is_cut);
                // The log may have grown since. The high watermark must not be below the end of the records sent.
                read.high_watermark = log.log_end();
                read.last_stable = if reader.only_committed { last_stable } else { partition.last_stable() };
                read.aborted = aborted;
            }
            Some(Err(LogError::OffsetOutOfRange { .. })) => return Read::failed(ErrorCode::OffsetOutOfRange),
            Some(Err(err)) => read.error = Some(service.report_failed_read(partition, requested.offset, &err)),
        }
    }
    read.partition = Some(replica.partition);
    read
}

/// Finds the replica that answers for a partition, if the client may read the topic.
fn find_replica<'a>(
    service: &Partitions,
    image: &'a ClusterImage,
    key: &Key,
    reader: &Reader,
) -> Result<Replica<'a>, ErrorCode> {
    let topic = if reader.by_id { TopicRef::Id(key.id) } else { TopicRef::Name(&key.name) };
    let topic = topic.find(image, |name| service.may_read(reader, image, name))?;
    match reader.nearness {
        Nearness::Leader => service.led(image, topic, key.partition),
        Nearness::ThisReplica | Nearness::Rack(..) => service.led_or_followed(image, topic, key.partition),
    }
}

/// Rejects a client that knows an older leader epoch. A client that knows a newer one must ask again later (KIP-320).
pub fn check_epoch(believed: i32, current: i32) -> Result<(), ErrorCode> {
    match believed {
        -1 => Ok(()),
        believed if believed < current => Err(ErrorCode::FencedLeaderEpoch),
        believed if believed > current => Err(ErrorCode::UnknownLeaderEpoch),
        _ => Ok(()),
    }
}

/// Returns the end of the client's last epoch in this log, if the client's log continues beyond it (KIP-595). Fails
/// with `OFFSET_OUT_OF_RANGE` if this log does not know the epoch.
fn diverging(replica: &Replica<'_>, requested: &PartitionRead) -> Result<Option<(i32, i64)>, ErrorCode> {
    if requested.last_fetched_epoch < 0 {
        return Ok(None);
    }
    let (epoch, end) = replica.end_of_epoch(requested.last_fetched_epoch).ok_or(ErrorCode::OffsetOutOfRange)?;
    Ok((epoch < requested.last_fetched_epoch || end < requested.offset).then_some((epoch, end)))
}
