//! Restores a shard's state from its manifest at startup. The Raft group then replays the journal's later entries.
//!
//! A clean stop, a kill and a power cut take the same path. No file is scanned: a partition log opens its files when it
//! is first used.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use disk::Disk;
use log::{FileCache, PartitionLog};
use manifest::Manifest;
use model::{Executor, Mutex, PartitionId, RaftGroupId, TopicId};
use serde::de::DeserializeOwned;

use crate::ShardError;
use crate::catch_up;
use crate::checkpoint::{Meta, PartitionRecord};
use crate::fsm::{Machine, PartitionState};
use crate::health::Health;
use crate::lifecycle::partition_dir;
use crate::manifest_keys::{COORDINATOR_PREFIX, META_KEY, OBJECT_PREFIX, PARTITION_KEY_BYTES, PARTITION_PREFIX};
use crate::partition::Partition;
use crate::view::View;

/// The feature level of a new shard. All replicas must begin with the same level.
const FIRST_LEVEL: u16 = 1;

/// The disk, the open files and the directories of a shard.
pub(crate) struct ShardStorage {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) files: Arc<FileCache>,
    /// Runs the syncs of a checkpoint.
    pub(crate) executor: Arc<dyn Executor>,
    /// The directory of the shard's manifest.
    pub(crate) dir: PathBuf,
    /// The directory of all topics.
    pub(crate) topics: PathBuf,
}

impl Machine {
    pub(crate) fn restore(group: RaftGroupId, home: ShardStorage) -> Result<Machine, ShardError> {
        let (manifest, stored) = Manifest::open(home.disk.clone(), &home.dir)?;
        let mut machine = Machine {
            group,
            files: home.files,
            executor: home.executor,
            topics: home.topics,
            manifest: Arc::new(Mutex::new(manifest)),
            applied: None,
            clock_ms: 0,
            level: FIRST_LEVEL,
            partitions: BTreeMap::new(),
            view: Arc::new(View::new(BTreeMap::new())),
            health: Arc::new(Health::default()),
            unsaved: Arc::default(),
            dirty: BTreeSet::new(),
            waits: None,
            producer_queries: Arc::default(),
            spare_objects: Arc::default(),
            stage: catch_up::StagingDir::new(&home.dir),
            term: 0,
            offers: 0,
        };
        if let Err(err) = machine.stage.clear(&*home.disk) {
            tracing::warn!(raft_group = %group, %err, "leftovers of an installed state could not be deleted");
        }
        // Restore partitions before the records of their coordinators. The keys are sorted, so the records (`g`) come
        // before the partitions (`p`).
        for (key, value) in stored.iter().filter(|(key, _)| key.first() == Some(&PARTITION_PREFIX)) {
            machine.restore_partition(partition_of(group, key)?, unpack(group, value)?);
        }
        for (key, value) in &stored {
            match key.first() {
                Some(&COORDINATOR_PREFIX) => machine.restore_coordinator_record(partition_of(group, key)?, key, value),
                Some(&OBJECT_PREFIX) => {
                    let name = String::from_utf8_lossy(&key[1..]).into_owned();
                    machine.spare_objects.lock().insert(name, unpack(group, value)?);
                }
                _ if &key[..] == META_KEY => machine.restore_meta(unpack(group, value)?),
                _ => {}
            }
        }
        Ok(machine)
    }

    fn restore_meta(&mut self, meta: Meta) {
        self.applied = Some(meta.applied());
        self.set_clock(meta.clock_ms);
        self.level = meta.level;
        self.view.set_image_version(meta.image_version);
    }

    fn restore_partition(&mut self, id: PartitionId, record: PartitionRecord) {
        let dir = partition_dir(&self.topics, &record.topic, id, record.arrival);
        let log = PartitionLog::restore(self.files.clone(), dir, record.settings.log.clone(), &record.log);
        let placement = record.placement();
        let partition = Partition::new(id, record.topic, log, record.settings.clone(), record.arrival, placement);
        partition.change_transactions(|transactions| *transactions = record.transactions);
        let state =
            PartitionState { partition: Arc::new(partition), settings: record.settings, producers: record.producers };
        state.remember_producers(record.log.next_offset);
        self.add_partition(state);
    }

    fn restore_coordinator_record(&mut self, id: PartitionId, key: &Bytes, value: &Bytes) {
        let records = self.partitions.get(&id).and_then(|state| state.partition.coordinator_store());
        match records {
            Some(mut records) => {
                if let Err(err) = records.restore(&key[PARTITION_KEY_BYTES..], value) {
                    tracing::error!(partition = %id, %err, "a coordinator's record in the manifest can't be read");
                }
            }
            None => tracing::error!(partition = %id, "the manifest has a coordinator's record, but not its partition"),
        }
    }
}

pub(crate) fn partition_of(group: RaftGroupId, key: &[u8]) -> Result<PartitionId, ShardError> {
    let malformed = || ShardError::malformed(group, "a key is too short");
    let topic = key.get(1..17).and_then(|bytes| uuid::Uuid::from_slice(bytes).ok()).ok_or_else(malformed)?;
    let index = key.get(17..PARTITION_KEY_BYTES).and_then(|bytes| bytes.try_into().ok()).ok_or_else(malformed)?;
    Ok(PartitionId { topic: TopicId(topic), index: i32::from_be_bytes(index) })
}

pub(crate) fn unpack<T: DeserializeOwned>(group: RaftGroupId, value: &[u8]) -> Result<T, ShardError> {
    rmp_serde::from_slice(value).map_err(|err| ShardError::malformed(group, err))
}
