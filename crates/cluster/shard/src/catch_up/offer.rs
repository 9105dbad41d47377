//! The leader's offer of a snapshot, and the snapshot's description: the shard's state without the record batches.
//!
//! The offer holds only an id and the description's length. It is kept small because the leader resends it until the
//! member has accepted it. The description covers every partition, and is fetched in pieces like the files that it
//! references.
//!
//! Brokers of different versions exchange offers and descriptions. So a field must keep its name and meaning, and a new
//! field needs a default.

use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::{BufMut, Bytes, BytesMut};
use log::LogError;
use model::{PartitionId, TopicId, TopicName};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;

use crate::checkpoint::PartitionRecord;
use crate::fsm::{Machine, PartitionState};
use crate::garbage::PinId;
use crate::lifecycle::partition_dir;
use crate::limits::MAX_STATE_BYTES;
use crate::objects::SpareObjects;
use crate::partition::{Arrival, Partition};
use crate::view::View;

/// The version, which is the first byte of an offer and of a description.
const VERSION: u8 = 1;

/// The offer, in MessagePack with named fields after the version byte. The types below are encoded in the same way.
#[derive(Serialize, Deserialize)]
pub(super) struct Offer {
    /// The offer's id, under which the leader keeps the offered files.
    pub(super) pin: PinId,
    /// Length of the description.
    pub(super) state_bytes: u64,
}

/// The description of a shard's state.
#[derive(Serialize, Deserialize)]
pub(super) struct OfferedState {
    /// The shard's clock, its feature level, and the version of its newest cluster image, as in a manifest.
    pub(super) clock_ms: i64,
    pub(super) level: u16,
    pub(super) image_version: u64,
    pub(super) partitions: Vec<Offered>,
    #[serde(default)]
    pub(super) spare_objects: SpareObjects,
}

/// The description of a partition, with the same content as in a manifest.
#[derive(Serialize, Deserialize)]
pub(super) struct Offered {
    pub(super) id: PartitionId,
    pub(super) record: PartitionRecord,
    /// The records of a coordinator by key, as in a manifest.
    #[serde(default)]
    pub(super) groups: Vec<(ByteBuf, ByteBuf)>,
}

impl Offer {
    pub(super) fn decode(bytes: &[u8]) -> io::Result<Offer> {
        let offer: Offer = decode(bytes)?;
        if offer.state_bytes > MAX_STATE_BYTES {
            return Err(malformed(format!("a description of {} bytes exceeds {MAX_STATE_BYTES}", offer.state_bytes)));
        }
        Ok(offer)
    }
}

impl OfferedState {
    pub(super) fn decode(bytes: &[u8]) -> io::Result<OfferedState> {
        decode(bytes)
    }

    /// Empties the partitions of deleted topics. They stay open, so that this member proposes to close them if it leads.
    pub(super) fn delete_records_of(&mut self, is_deleted: impl Fn(TopicId) -> bool) {
        for offered in self.partitions.iter_mut().filter(|offered| is_deleted(offered.id.topic)) {
            let due_ms = self.clock_ms.saturating_add(offered.record.settings.file_delete_delay_ms);
            let objects = offered.record.log.objects(&offered.replica().dir(Path::new("")));
            self.spare_objects.extend(objects.into_iter().map(|object| (object.name, due_ms)));
            offered.record.log.delete_records();
        }
    }
}

fn decode<T: DeserializeOwned>(bytes: &[u8]) -> io::Result<T> {
    match bytes.split_first() {
        Some((&VERSION, body)) => rmp_serde::from_slice(body).map_err(|err| malformed(err.to_string())),
        Some((version, _)) => Err(malformed(format!("its version {version} is not known to this broker"))),
        None => Err(malformed("it is empty".to_owned())),
    }
}

fn malformed(reason: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("the leader's offer: {reason}"))
}

fn encode(value: &impl Serialize) -> io::Result<Bytes> {
    let mut bytes = BytesMut::new().writer();
    bytes.get_mut().put_u8(VERSION);
    let mut packer = rmp_serde::Serializer::new(&mut bytes).with_struct_map();
    value.serialize(&mut packer).map_err(io::Error::other)?;
    Ok(bytes.into_inner().freeze())
}

impl Machine {
    /// Describes the current state, and keeps its files for the member that will fetch them.
    pub(crate) fn make_offer(&mut self) -> io::Result<Bytes> {
        if !self.health.accepts_writes() {
            // After a disk error the files may be missing applied entries, or may not be trustworthy.
            return Err(io::Error::other(self.health.reason()));
        }
        self.offers += 1;
        let pin = PinId { term: self.term, serial: self.offers };
        // Pin the files (block their removal) before listing them: a compaction may replace files at any time.
        self.unsaved().garbage.pin(pin);
        let partitions: Result<Vec<Offered>, LogError> =
            self.partitions.iter().map(|(id, state)| Offered::of(*id, state)).collect();
        let partitions = partitions.map_err(io::Error::other)?;
        let (clock_ms, level, image_version) = (self.clock_ms, self.level, self.view.image_version());
        let spare_objects = self.spare_objects.lock().clone();
        let offered = OfferedState { clock_ms, level, image_version, partitions, spare_objects };
        let state = encode(&offered)?;
        let state_bytes = state.len() as u64;
        let logs = offered.partitions.into_iter().map(|it| (it.id, it.record.log)).collect();
        self.unsaved().garbage.describe(pin, state, logs);
        encode(&Offer { pin, state_bytes })
    }
}

/// The replica of a partition in a shard. These fields give the name of its directory.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Replica {
    pub(super) id: PartitionId,
    topic: TopicName,
    #[serde(default)]
    arrival: Option<Arrival>,
}

impl Replica {
    /// Returns the replica's directory below `topics`.
    pub(super) fn dir(&self, topics: &Path) -> PathBuf {
        partition_dir(topics, &self.topic, self.id, self.arrival)
    }

    /// Returns the last part of the directory's path.
    pub(super) fn name(&self) -> String {
        let dir = self.dir(Path::new(""));
        dir.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default()
    }

    /// Returns the partition from the view, if it is this replica. Returns `None` if the partition has moved to another
    /// shard and back, since the view then holds a different replica.
    pub(super) fn find(&self, view: &View) -> Option<Arc<Partition>> {
        view.get(self.id).filter(|partition| partition.arrival == self.arrival)
    }
}

impl fmt::Display for Replica {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "partition {}-{}", self.topic, self.id.index)
    }
}

impl Offered {
    pub(super) fn replica(&self) -> Replica {
        Replica { id: self.id, topic: self.record.topic.clone(), arrival: self.record.arrival }
    }

    fn of(id: PartitionId, state: &PartitionState) -> Result<Offered, LogError> {
        let partition = &state.partition;
        let record = PartitionRecord::of(state, partition.log.describe()?);
        let groups = partition.coordinator_store().map(|records| records.all()).unwrap_or_default();
        let groups = groups.into_iter().map(|(key, value)| (ByteBuf::from(key), ByteBuf::from(value))).collect();
        Ok(Offered { id, record, groups })
    }
}
