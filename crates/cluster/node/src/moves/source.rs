//! The source's side of a move: the leader of the partition's old shard answers the leader of the new one.

use std::sync::Arc;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use model::{ErrorCode, PartitionId, RaftGroupId};
use peer::Message;
use serde::{Deserialize, Serialize};
use shard::Outcome;
use shard::entry::{self, Depart, Departure};

use crate::node::Node;
use crate::shard_replica::ShardReplica;

/// The maximum number of bytes of batches in one answer, unless a single batch is larger.
const READ_BYTES: usize = 1024 * 1024;

/// A request about a moving partition. Requests and responses are sent between brokers, so the names of fields and
/// variants must not change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MoveRequest {
    /// The shard that has the partition.
    pub(super) shard: RaftGroupId,
    pub(super) partition: PartitionId,
    pub(super) ask: RequestKind,
}

/// The kind of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum RequestKind {
    /// Asks for the partition's bounds.
    Extent,
    /// Asks for batches from this offset on.
    Batches(i64),
    /// Closes the partition for new records, because the move `id` takes it to another shard. `as_of` is the version of
    /// the cluster image that contains the move.
    Depart { id: u64, as_of: u64 },
}

/// The bounds of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Extent {
    pub(super) log_start: i64,
    pub(super) log_end: i64,
    /// The offset up to which compaction has cleaned the log.
    pub(super) cleaned_to: i64,
}

/// Some batches, and the partition's bounds when they were read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Batches {
    pub(super) extent: Extent,
    pub(super) batches: Vec<Bytes>,
}

impl MoveRequest {
    /// Answers another broker's request.
    pub(crate) async fn serve(node: &Arc<Node>, body: Bytes) -> Result<Message, String> {
        let request: MoveRequest = rmp_serde::from_slice(&body).map_err(|err| format!("a malformed request: {err}"))?;
        match request.ask {
            RequestKind::Extent => Ok(Message::from(pack(&request.extent(node)?))),
            RequestKind::Batches(from) => Ok(request.batches(node, from).await?.encode()),
            RequestKind::Depart { id, as_of } => Ok(Message::from(pack(&request.depart(node, id, as_of).await?))),
        }
    }

    fn extent(&self, node: &Node) -> Result<Extent, String> {
        Ok(extent_of(&*self.partition(&self.here(node)?)?))
    }

    async fn batches(&self, node: &Node, from: i64) -> Result<Batches, String> {
        let partition = self.partition(&self.here(node)?)?;
        let read = move || {
            let extent = extent_of(&partition);
            // Batches that retention has removed meanwhile need not be copied.
            let from = from.max(extent.log_start);
            let batches = partition.log.read_checked(from, READ_BYTES).map_err(|err| err.to_string())?;
            Ok(Batches { extent, batches })
        };
        node.env.blocking(read).await
    }

    async fn depart(&self, node: &Node, id: u64, as_of: u64) -> Result<Departure, String> {
        let here = self.here(node)?;
        let depart = Depart { as_of, id, partition: self.partition };
        let entry = entry::depart(node.env.stable_clock.now_ms(), &depart);
        match here.shard.submit(entry).await.map_err(|err| err.to_string())? {
            Outcome::Departed(departure) => Ok(*departure),
            Outcome::Rejected(code) => Err(format!("{} refuses to move the partition: {}", self.shard, code.name())),
            other => Err(format!("{} answered {other:?}", self.shard)),
        }
    }

    /// Returns the shard if this broker leads it.
    fn here(&self, node: &Node) -> Result<ShardReplica, String> {
        let here = node.shards.load().get(&self.shard).cloned();
        let leads = |here: &ShardReplica| here.leading_term(node.id()).is_some();
        here.filter(leads).ok_or_else(|| format!("{} is not led by broker {}", self.shard, node.id()))
    }

    fn partition(&self, here: &ShardReplica) -> Result<Arc<shard::Partition>, String> {
        here.shard.view().get(self.partition).ok_or_else(|| {
            format!("{} has no partition {}: {}", self.shard, self.partition, ErrorCode::UnknownTopicOrPartition.name())
        })
    }
}

fn extent_of(partition: &shard::Partition) -> Extent {
    let log = &partition.log;
    // Read the log end last: it only grows, so it can't be lower than the other two offsets.
    let (log_start, cleaned_to) = (log.log_start(), log.cleaned_to());
    Extent { log_start, cleaned_to, log_end: log.log_end() }
}

impl Batches {
    /// Encodes the extent's length (4 bytes, little-endian), the extent, and the batches one after the other.
    fn encode(self) -> Message {
        let extent = pack(&self.extent);
        let mut head = BytesMut::with_capacity(4 + extent.len());
        head.put_u32_le(u32::try_from(extent.len()).expect("three numbers are few bytes"));
        head.put_slice(&extent);
        Message { head: head.freeze(), parts: self.batches }
    }

    /// Decodes a response, and checks each batch.
    pub(super) fn decode(mut body: Bytes) -> Result<Batches, String> {
        let malformed = |err: &dyn std::fmt::Display| format!("a malformed response: {err}");
        let bytes = body.try_get_u32_le().map_err(|err| malformed(&err))? as usize;
        if bytes > body.len() {
            return Err(malformed(&"it ends too early"));
        }
        let extent = rmp_serde::from_slice(&body.split_to(bytes)).map_err(|err| malformed(&err))?;
        let mut batches = Vec::new();
        while !body.is_empty() {
            let head = record::BatchHeader::copy_of(&body).ok_or_else(|| malformed(&"a batch is truncated"))?;
            let size = head.size_bytes();
            if size < record::HEADER_BYTES || size > body.len() {
                return Err(malformed(&"a batch is truncated"));
            }
            let batch = body.split_to(size);
            record::BatchView::new(&batch).and_then(|batch| batch.verify_crc()).map_err(|err| malformed(&err))?;
            batches.push(batch);
        }
        Ok(Batches { extent, batches })
    }
}

pub(super) fn pack(value: &impl Serialize) -> Bytes {
    rmp_serde::to_vec_named(value).expect("writing to memory cannot fail").into()
}
