//! A shard on this broker: its Raft group, and the partitions that the state machine has built from the group's
//! entries.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use disk::Disk;
use journal::Journal;
use log::FileCache;
use model::{Executor, Mutex, PartitionId, RaftGroupId};
use raft::{Group, Proposal, ProposeError, RaftError, Status};
use tokio::sync::watch;

use crate::ShardError;
use crate::catch_up::{LocalShard, Source, StagingDir, blocking, fetch, serve};
use crate::disk_space::DiskSpace;
use crate::fsm::Machine;
use crate::health::Health;
use crate::objects::SpareObjects;
use crate::outcome::Outcome;
use crate::partition::Partition;
use crate::pending_checkpoint::PendingCheckpoint;
use crate::producer_queries::{ActiveProducer, ProducerQueries};
use crate::restore::ShardStorage;
use crate::sweep::partitions_with_files;
use crate::view::View;

/// The configuration, the files and the directories that a shard needs to start.
pub struct Options {
    /// The Raft group's configuration. The group's id is the shard's id.
    pub raft: raft::Config,
    /// The disk that all files are on.
    pub disk: Arc<dyn Disk>,
    /// The cache of open files and memory maps, shared by all shards of the broker.
    pub files: Arc<FileCache>,
    /// The directory of this shard's manifest.
    pub dir: PathBuf,
    /// The directory of all topics.
    pub topics: PathBuf,
}

/// A running shard. Cheap to clone.
#[derive(Clone)]
pub struct Shard(Arc<Parts>);

struct Parts {
    group: Group<Machine>,
    view: Arc<View>,
    health: Arc<Health>,
    /// The work of the next checkpoint.
    unsaved: Arc<Mutex<PendingCheckpoint>>,
    /// Locked from when files are taken out of the garbage until they are unlinked.
    removing: Arc<tokio::sync::Mutex<()>>,
    producer_queries: Arc<ProducerQueries>,
    spare_objects: Arc<Mutex<SpareObjects>>,
    disk: Arc<dyn Disk>,
    executor: Arc<dyn Executor>,
    /// The directory of all topics.
    topics: PathBuf,
    /// The staging directory into which the leader's snapshot is fetched.
    stage: StagingDir,
}

impl Shard {
    /// Restores the state from the manifest and starts the Raft group. The group then applies the journal's entries
    /// after the checkpoint. The shard can be used once its status is ready.
    pub async fn start(options: Options, journal: Journal, executor: Arc<dyn Executor>) -> Result<Shard, ShardError> {
        let Options { raft, disk, files, dir, topics } = options;
        let all_topics = topics.clone();
        let storage = ShardStorage { disk: disk.clone(), files, executor: executor.clone(), dir, topics };
        let machine = Machine::restore(raft.group, storage)?;
        let (view, health, unsaved) = (machine.view.clone(), machine.health.clone(), machine.unsaved.clone());
        let (producer_queries, stage) = (machine.producer_queries.clone(), machine.stage.clone());
        let spare_objects = machine.spare_objects.clone();
        let group = Group::start(raft, journal, machine, executor.clone()).await?;
        Ok(Shard(Arc::new(Parts {
            group,
            view,
            health,
            unsaved,
            removing: Arc::default(),
            producer_queries,
            spare_objects,
            disk,
            executor,
            topics: all_topics,
            stage,
        })))
    }

    /// Returns the Raft group, which answers requests of other members and changes the membership.
    pub fn group(&self) -> &Group<Machine> {
        &self.0.group
    }

    /// Returns the shard's id.
    pub fn id(&self) -> RaftGroupId {
        self.0.group.id()
    }

    /// Returns the view of the shard's partitions.
    pub fn view(&self) -> &Arc<View> {
        &self.0.view
    }

    /// Returns the partitions that have files here: the open partitions, and closed partitions whose files a durable
    /// manifest may still name.
    pub fn partitions_with_files(&self) -> Vec<Arc<Partition>> {
        partitions_with_files(&self.0.view, &self.0.unsaved)
    }

    /// Returns the shard's health, which tells if the shard accepts writes.
    pub fn health(&self) -> &Health {
        &self.0.health
    }

    /// Returns a watch on the leader, the term and the readiness of the group.
    pub fn status(&self) -> watch::Receiver<Status> {
        self.0.group.status()
    }

    /// Queues an entry (see [`crate::entry`]) for the Raft log. Entries keep the order of the calls. Resolves when the
    /// entry is queued, before it is committed.
    pub async fn propose(&self, entry: Bytes) -> Result<Proposal<Outcome>, ProposeError> {
        self.0.group.propose(entry).await
    }

    /// Queues an entry and waits until it is applied.
    pub async fn submit(&self, entry: Bytes) -> Result<Outcome, ProposeError> {
        Ok(self.propose(entry).await?.await?.1)
    }

    /// Returns the producers of a partition that are not expired, or `None` if the partition is not in this shard. The
    /// response includes all entries proposed before this call: the function proposes an entry at `now_ms` that changes
    /// nothing, and the state machine answers after it.
    pub async fn producers(
        &self,
        partition: PartitionId,
        now_ms: i64,
    ) -> Result<Option<Vec<ActiveProducer>>, ProposeError> {
        let answer = self.0.producer_queries.ask(partition);
        self.submit(crate::entry::advance_start(now_ms, &Default::default())).await?;
        Ok(answer.await.ok())
    }

    /// Takes a checkpoint: syncs the applied state, writes the manifest, and purges the journal up to that log index.
    pub async fn checkpoint(&self) -> Result<(), RaftError> {
        self.0.group.checkpoint().await
    }

    /// Returns the number of partitions that had changed before the latest checkpoint.
    pub fn busy_partitions(&self) -> usize {
        self.0.unsaved.lock().synced_logs
    }

    /// Returns true if old files can only be removed after another checkpoint.
    pub fn has_garbage(&self) -> bool {
        self.0.unsaved.lock().garbage.wants_checkpoint()
    }

    /// Returns the unused objects in the bucket for whose deletion time `is_due` returns true.
    pub fn due_objects(&self, is_due: impl Fn(i64) -> bool) -> Vec<String> {
        let objects = self.0.spare_objects.lock();
        objects.iter().filter(|(_, due_ms)| is_due(**due_ms)).map(|(name, _)| name.clone()).collect()
    }

    /// Records that a compaction has replaced segments of a partition, or that local files were released because the
    /// bucket has their segments. Call this after the change. The next checkpoint records the new state, and the old
    /// files are removed after `file.delete.delay.ms`.
    pub fn compacted(&self, partition: &Partition) {
        let replaced = partition.log.take_dropped();
        let delay_ms = partition.settings().file_delete_delay_ms;
        self.0.unsaved.lock().compacted(partition.id, replaced, delay_ms);
    }

    /// Removes the files that no manifest references and whose delete delay has passed. `uptime` comes from a monotonic
    /// clock. With `is_urgent`, the delay is ignored. Does nothing while an earlier removal runs.
    pub fn collect_garbage(&self, uptime: std::time::Duration, is_urgent: bool) {
        let Ok(removing) = self.0.removing.clone().try_lock_owned() else { return };
        let now_ms = i64::try_from(uptime.as_millis()).unwrap_or(i64::MAX);
        let due = {
            let garbage = &mut self.0.unsaved.lock().garbage;
            if is_urgent {
                garbage.hurry(now_ms);
            }
            garbage.take_due(now_ms)
        };
        let disk = self.0.disk.clone();
        self.0.executor.blocking(Box::new(move || {
            due.remove(&*disk);
            drop(removing);
        }));
    }

    /// Removes a partition's files that no manifest and no offer references, without waiting for their delete delay.
    /// Returns when they are gone.
    pub async fn collect_garbage_of(&self, partition: &Partition) {
        let _removing = self.0.removing.lock().await;
        let due = self.0.unsaved.lock().garbage.take_of(partition);
        let disk = self.0.disk.clone();
        self.0.executor.run_blocking(move || due.remove(&*disk)).await;
    }

    /// Reads a piece of the state that this leader [offered](raft::StateMachine::offer), for a member that fetches it.
    /// The piece has at most `max_bytes` bytes.
    ///
    /// # Errors
    /// [`CorruptAtSource`](crate::CorruptAtSource) if a file can't be read; `NotFound` if the offer has expired.
    pub async fn read_offered(&self, request: Bytes, max_bytes: usize) -> io::Result<Bytes> {
        let (disk, topics, unsaved) = (self.0.disk.clone(), self.0.topics.clone(), self.0.unsaved.clone());
        blocking(&*self.0.executor, move || serve(&*disk, &topics, &unsaved, &request, max_bytes)).await
    }

    /// Fetches the leader's snapshot for a member that is missing entries. Only data that the member does not have is
    /// copied, and it is staged separately from the current state. If the member `is_needed` for a majority, it may use most of the
    /// disk's reserve. Keep the returned guard until the snapshot is installed: dropping it discards the snapshot.
    ///
    /// # Errors
    /// Errors of the disk and of the source, and corrupt data from the leader ([`CorruptAtSource`](crate::CorruptAtSource)).
    /// Data that was fetched before the error stays for the next try.
    pub async fn fetch_offered(
        &self,
        index: u64,
        offer: Bytes,
        source: &dyn Source,
        disk_space: Arc<DiskSpace>,
        is_needed: bool,
    ) -> io::Result<raft::Kept> {
        let here = LocalShard {
            disk: self.0.disk.clone(),
            view: self.0.view.clone(),
            stage: self.0.stage.clone(),
            unsaved: self.0.unsaved.clone(),
            disk_space,
            is_needed,
        };
        Ok(Box::new(fetch(here, index, offer, source, &*self.0.executor).await?))
    }

    /// Makes the running checkpoint and all later ones fail before their next sync. This is for a shutdown.
    pub fn cancel_checkpoints(&self) {
        self.0.health.cancel_checkpoints();
    }

    /// Stops the Raft group, and waits until no checkpoint or fetch uses the shard's files.
    pub async fn shutdown(&self) {
        self.0.group.shutdown().await;
        self.0.stage.at_rest().await;
    }
}
