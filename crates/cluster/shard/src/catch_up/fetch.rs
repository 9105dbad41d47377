//! Catch-up transfer: a member fetches the snapshot that its leader has offered, piece by piece, into its stage
//! (staging directory). The leader's side of these requests is here too.
//!
//! The requests go between brokers, also of different versions: no field or variant of [`Request`] may be renamed.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::pin::Pin;
use std::sync::Arc;

use bytes::{Buf, Bytes, BytesMut};
use disk::Disk;
use futures::{StreamExt, TryStreamExt, stream};
use log::{CompactionHold, CopySize, LogDescription, LogError, PIECE_BYTES, Piece, Transfer};
use model::{Executor, Mutex, PartitionId, TopicId};
use serde::{Deserialize, Serialize};
use tokio::sync::OwnedMutexGuard;

use super::StagingDir;
use super::obsolete::Obsolete;
use super::offer::{Offer, OfferedState, Replica};
use crate::DiskSpace;
use crate::garbage::PinId;
use crate::pending_checkpoint::PendingCheckpoint;
use crate::view::View;

/// The number of partitions that are fetched concurrently. Each takes three round trips and a sync, however little it lacks.
const CONCURRENT_PARTITIONS: usize = 8;

/// The future that resolves to the bytes of a requested piece.
pub type Reading = Pin<Box<dyn Future<Output = io::Result<Bytes>> + Send>>;

/// The source of pieces: the leader's [`Shard::read_offered`](crate::Shard::read_offered), over the network.
pub trait Source: Send + Sync {
    /// Announces the bytes of the batches that the member lacks, and how many of them earlier tries have staged.
    fn begin(&self, _staged_bytes: u64, _missing_bytes: u64) {}

    /// Returns true if the member's cluster image places the partition in this shard.
    fn is_assigned(&self, _partition: PartitionId) -> bool {
        false
    }

    /// Returns true if a cluster image of at least this version lacks the topic.
    fn is_deleted(&self, _topic: TopicId, _image_version: u64) -> bool {
        false
    }

    /// Sends a request and returns the reply. There are few requests at a time, so a source can slow down the whole fetch.
    fn read(&self, request: Bytes) -> Reading;
}

/// A request for a piece, in MessagePack with named fields.
#[derive(Serialize, Deserialize)]
pub(crate) struct Request {
    pin: PinId,
    pub(crate) what: Part,
}

/// The part of the offered state that a request asks for.
#[derive(Serialize, Deserialize)]
pub(crate) enum Part {
    /// The description of the state, from this position on.
    State(u64),
    /// A part of a partition's file.
    File { replica: Replica, piece: Piece },
}

/// Length of the checksum after each piece: CRC-32 (IEEE), little-endian. Batches have their own checksum, but indexes
/// and descriptions have none.
const CHECKSUM_BYTES: usize = 4;

/// Answers a request for a piece of an offered state, with at most `max_bytes` bytes.
pub(crate) fn serve(
    disk: &dyn Disk,
    topics: &Path,
    unsaved: &Mutex<PendingCheckpoint>,
    request: &[u8],
    max_bytes: usize,
) -> io::Result<Bytes> {
    let Request { pin, what } = rmp_serde::from_slice(request).map_err(io::Error::other)?;
    let state = unsaved.lock().garbage.use_pin(pin);
    let gone = || io::Error::new(io::ErrorKind::NotFound, "the offer is no longer valid: request another");
    let state = state.ok_or_else(gone)?;
    let max_bytes = max_bytes.min(PIECE_BYTES);
    let mut piece = match what {
        Part::State(position) => {
            let rest = usize::try_from(position).ok().and_then(|position| state.get(position..)).unwrap_or_default();
            rest[..rest.len().min(max_bytes)].to_vec()
        }
        Part::File { replica, piece } => piece
            .read(disk, &replica.dir(topics), max_bytes)
            .map_err(|err| CorruptAtSource::at(replica.id, piece.base_offset(), &err))?,
    };
    piece.extend_from_slice(&crc32fast::hash(&piece).to_le_bytes());
    Ok(piece.into())
}

/// The parts of the fetching member's local shard that a fetch uses.
pub(crate) struct LocalShard {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) view: Arc<View>,
    pub(crate) stage: StagingDir,
    pub(crate) unsaved: Arc<Mutex<PendingCheckpoint>>,
    pub(crate) disk_space: Arc<DiskSpace>,
    /// True if the shard has no majority that can write without this member.
    pub(crate) is_needed: bool,
}

/// A guard for a fetched state, which can be installed only while the guard exists. No other fetch uses the stage
/// meanwhile. Dropping the guard discards a state that was not installed, but its files stay for the next fetch.
pub(crate) struct Fetched {
    here: Arc<LocalShard>,
    pin: PinId,
    /// Blocks compaction: segments that the member already has were not fetched, so they must not change.
    _uncompacted: Vec<CompactionHold>,
    _alone: Arc<OwnedMutexGuard<()>>,
}

impl Drop for Fetched {
    fn drop(&mut self) {
        drop(self.here.stage.take_fetched(self.pin));
    }
}

/// Fetches the offered state, whose last entry is at `index`, into the stage. Skips data that this member already has.
pub(crate) async fn fetch(
    here: LocalShard,
    index: u64,
    offer: Bytes,
    source: &dyn Source,
    executor: &dyn Executor,
) -> io::Result<Fetched> {
    let Offer { pin, state_bytes } = Offer::decode(&offer)?;
    let alone = Arc::new(here.stage.lock().await);
    let fetch = Fetch { here: Arc::new(here), pin, alone, source, executor };
    let mut state = fetch.state(state_bytes).await?;
    fetch.check_removals(&state)?;
    // The leader may need this member to close these partitions, and their records may be what keeps the state from fitting.
    let image_version = state.image_version;
    state.delete_records_of(|topic| source.is_deleted(topic, image_version));
    let _uncompacted = fetch.partitions(index, &state).await?;
    let Fetch { here, alone: _alone, .. } = fetch;
    here.stage.put_fetched(pin, state);
    Ok(Fetched { here, pin, _uncompacted, _alone })
}

/// Corrupt records on the leader's disk. [`fetch_offered`](crate::Shard::fetch_offered) returns this error wrapped in
/// its `io::Error`. The leader can repair the records from another replica.
#[derive(Debug, thiserror::Error)]
#[error("{what}")]
pub struct CorruptAtSource {
    /// The partition.
    pub partition: PartitionId,
    /// The first offset that could not be fetched.
    pub offset: i64,
    what: String,
}

impl CorruptAtSource {
    fn at(partition: PartitionId, offset: i64, reason: &impl ToString) -> io::Error {
        let what = reason.to_string();
        io::Error::new(io::ErrorKind::InvalidData, CorruptAtSource { partition, offset, what })
    }
}

/// A state that does not fit on this member's disk. [`fetch_offered`](crate::Shard::fetch_offered) returns this error wrapped in
/// its `io::Error`.
#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error("about {} MiB are needed on the disk, with a reserve, but only {} MiB are free", (.needed + .kept).div_ceil(1 << 20), .free >> 20)]
pub struct LacksSpace {
    /// The bytes that the rest of the state takes.
    pub needed: u64,
    /// The part of the reserve that must stay free.
    pub kept: u64,
    /// The free bytes of the disk.
    pub free: u64,
}

/// Converts an error of the local log. The caller tells a full disk by the error's kind.
fn io_error(error: LogError) -> io::Error {
    io::Error::new(if error.is_disk_full() { io::ErrorKind::StorageFull } else { io::ErrorKind::Other }, error)
}

/// Adds the partition's name to an error.
fn named(replica: &Replica, reason: io::Error) -> io::Error {
    match reason.downcast::<CorruptAtSource>() {
        Ok(CorruptAtSource { partition, offset, what }) => {
            let what = format!("{replica}: {what}");
            io::Error::new(io::ErrorKind::InvalidData, CorruptAtSource { partition, offset, what })
        }
        Err(reason) => io::Error::new(reason.kind(), format!("{replica}: {reason}")),
    }
}

/// A running fetch. It holds the lock of the stage.
struct Fetch<'a> {
    here: Arc<LocalShard>,
    pin: PinId,
    alone: Arc<OwnedMutexGuard<()>>,
    source: &'a dyn Source,
    executor: &'a dyn Executor,
}

impl Fetch<'_> {
    async fn state(&self, state_bytes: u64) -> io::Result<OfferedState> {
        let mut bytes = BytesMut::new();
        while (bytes.len() as u64) < state_bytes {
            let piece = self.request(Part::State(bytes.len() as u64)).await?;
            if piece.is_empty() || (bytes.len() + piece.len()) as u64 > state_bytes {
                let reason = "the description of the leader's state has another length";
                return Err(io::Error::new(io::ErrorKind::InvalidData, reason));
            }
            bytes.extend_from_slice(&piece);
        }
        self.blocking(move |_| OfferedState::decode(&bytes)).await
    }

    /// Returns an error while the state would remove a partition that this broker does not know to be deleted or moved. The
    /// leader may never have had it, which the controller's replica then reports as a conflict.
    fn check_removals(&self, state: &OfferedState) -> io::Result<()> {
        let offered: BTreeSet<PartitionId> = state.partitions.iter().map(|offered| offered.id).collect();
        let ours = self.here.view.all();
        match ours.iter().find(|it| !offered.contains(&it.id) && self.source.is_assigned(it.id)) {
            Some(it) => Err(io::Error::new(
                io::ErrorKind::InvalidData,
                format!(
                    "the leader lacks partition {}-{}, and this broker has not learned of its removal",
                    it.topic, it.id.index
                ),
            )),
            None => Ok(()),
        }
    }

    async fn partitions(&self, index: u64, state: &OfferedState) -> io::Result<Vec<CompactionHold>> {
        let logs: Vec<(Replica, LogDescription)> =
            state.partitions.iter().map(|offered| (offered.replica(), offered.record.log.clone())).collect();
        let (held, staged_bytes, missing_bytes) = self.blocking(move |here| here.prepare(index, &logs)).await?;
        self.source.begin(staged_bytes, missing_bytes);
        let copies: Vec<_> = state.partitions.iter().map(|it| self.partition(it.replica(), &it.record.log)).collect();
        stream::iter(copies).buffer_unordered(CONCURRENT_PARTITIONS).try_collect::<()>().await?;
        Ok(held)
    }

    async fn partition(&self, replica: Replica, log: &LogDescription) -> io::Result<()> {
        self.transfer(&replica, log.clone()).await.map_err(|err| named(&replica, err))
    }

    async fn transfer(&self, replica: &Replica, log: LogDescription) -> io::Result<()> {
        let (of, pin) = (replica.clone(), self.pin);
        let mut transfer = self.blocking(move |here| here.begin(&of, &log, pin)).await?;
        while let Some(piece) = transfer.next() {
            let bytes = self.request(Part::File { replica: replica.clone(), piece }).await?;
            let (partition, offset) = (replica.id, transfer.next_offset());
            let taken = self.blocking(move |here| {
                here.check_space(transfer.room_bytes(), true)?; // other transfers take space too
                // The piece's checksum was correct, so any corruption is in the leader's log. The leader can repair it.
                match (transfer.take(&bytes), offset) {
                    (Ok(()), _) => Ok(transfer),
                    (Err(err), Some(offset)) if err.is_corruption() => {
                        Err(CorruptAtSource::at(partition, offset, &err))
                    }
                    (Err(err), _) => Err(io_error(err)),
                }
            });
            transfer = taken.await?;
        }
        Ok(())
    }

    /// Requests a piece from the leader, and verifies its checksum.
    async fn request(&self, what: Part) -> io::Result<Bytes> {
        let request = rmp_serde::to_vec_named(&Request { pin: self.pin, what }).map_err(io::Error::other)?;
        let mut piece = self.source.read(request.into()).await?;
        let mut sum = piece.split_off(piece.len().saturating_sub(CHECKSUM_BYTES));
        if sum.len() < CHECKSUM_BYTES || sum.get_u32_le() != crc32fast::hash(&piece) {
            let reason = "the leader's state was corrupted in transit: its checksum is wrong";
            return Err(io::Error::new(io::ErrorKind::InvalidData, reason));
        }
        Ok(piece)
    }

    /// Runs a job that does blocking file I/O. The stage stays locked until the job ends, even if the caller is
    /// cancelled.
    async fn blocking<T: Send + 'static>(
        &self,
        job: impl FnOnce(&LocalShard) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let (here, alone) = (self.here.clone(), self.alone.clone());
        blocking(self.executor, move || {
            let done = job(&here);
            drop(alone);
            done
        })
        .await
    }
}

impl LocalShard {
    /// Prepares the stage: removes files that are not needed, checks that the missing data fits on the disk, and stops
    /// compaction of the partitions. Also returns the staged and the missing bytes.
    fn prepare(&self, index: u64, logs: &[(Replica, LogDescription)]) -> io::Result<(Vec<CompactionHold>, u64, u64)> {
        self.stage.remove_others(&*self.disk, logs.iter().map(|(replica, _)| replica))?;
        let mut held = Vec::new();
        for (replica, theirs) in logs {
            let Some(ours) = replica.find(&self.view) else { continue };
            if theirs.lacks_end_of(&ours.log) {
                return Err(io::Error::other(raft::Conflict(replica.to_string())));
            }
            held.push(ours.log.hold_compaction());
        }
        // On a disk without a free byte, even the comparison of the logs fails.
        let (staged, missing) = self.check_fit(logs).inspect_err(|_| {
            if let Some(obsolete) = Obsolete::find(&self.view, index, logs) {
                self.stage.put_obsolete(obsolete);
                self.unsaved.lock().garbage.request_checkpoint();
            }
        })?;
        Ok((held, staged, missing))
    }

    /// Returns the staged and the missing bytes, or an error if the rest does not fit on the disk.
    fn check_fit(&self, logs: &[(Replica, LogDescription)]) -> io::Result<(u64, u64)> {
        let mut size = CopySize::default();
        for (replica, theirs) in logs {
            let ours = replica.find(&self.view);
            size.add(ours.as_ref().map(|partition| &partition.log), theirs).map_err(io_error)?;
        }
        let staged = self.stage.size_bytes(&*self.disk)?;
        let ours: u64 = self.view.all().iter().map(|partition| partition.log.local_bytes()).sum();
        // A smaller state, as after a compaction or an upload, frees more than it takes.
        let is_smaller = logs.iter().map(|(_, theirs)| theirs.local_bytes()).sum::<u64>() < ours;
        self.check_space(size.disk_bytes.saturating_sub(staged), is_smaller || self.is_needed)?;
        Ok((staged, size.missing_bytes))
    }

    /// Returns an error unless `needed` bytes are free on the disk, in addition to the reserve or a part of it.
    fn check_space(&self, needed: u64, may_use_reserve: bool) -> io::Result<()> {
        let kept = self.disk_space.kept_by_copy(may_use_reserve);
        let free = self.stage.available_bytes(&*self.disk)?;
        if needed + kept > free {
            return Err(io::Error::new(io::ErrorKind::StorageFull, LacksSpace { needed, kept, free }));
        }
        Ok(())
    }

    /// Begins the transfer of one partition.
    fn begin(&self, replica: &Replica, theirs: &LogDescription, pin: PinId) -> io::Result<Transfer> {
        let ours = replica.find(&self.view);
        let log = ours.as_ref().map(|partition| &partition.log);
        Transfer::begin(self.disk.clone(), log, theirs, &self.stage.fetching(replica), &pin.tag()).map_err(io_error)
    }
}

/// Runs a job that may block on files, on a thread for such jobs.
pub(crate) async fn blocking<T: Send + 'static>(
    executor: &dyn Executor,
    job: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    executor.run_blocking(job).await.unwrap_or_else(|| Err(io::Error::other("the broker is being stopped")))
}
