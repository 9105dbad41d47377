//! Moves one partition to another shard, step by step. An earlier leader of the target shard may already have done any
//! of the steps.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use controller::{Arrival, ClusterImage, Command, FinishMoves, Move, Outcome as Controlled, TopicImage};
use model::{PartitionId, RaftGroupId};
use shard::entry::{self, Adopt, AppendEntry, ClosePartitions, Departure, Expect, Import, OpenPartition};
use shard::{EpochBase, Outcome};
use tokio::time::Instant;

use super::rate::rate;
use super::source::{Batches, Extent, MoveRequest, RequestKind, pack};
use crate::calls::kinds;
use crate::copies::throttle::Meter;
use crate::node::Node;
use crate::shard_replica::ShardReplica;

/// Once fewer bytes than this remain to be copied, the old shard closes the partition for new records (the partition
/// "departs"). The remainder takes only a moment to fetch.
const LITTLE_BYTES: usize = 256 * 1024;

/// The number of small fetches after which the partition departs even if more is left. Otherwise a busy partition could
/// outrun its move forever.
const MAX_SMALL_FETCHES: u32 = 20;

/// The move of one partition to a shard that this broker leads.
pub(super) struct Mover<'a> {
    node: &'a Node,
    here: &'a ShardReplica,
    partition: PartitionId,
    the_move: Move,
    meter: &'a Meter,
}

/// The shard that has the partition now, according to the newest image.
struct CurrentPlacement {
    from: RaftGroupId,
    image: Arc<ClusterImage>,
    topic: Arc<TopicImage>,
}

/// The state of the copy.
enum CopyState {
    /// The copy is in progress, and currently ends at this offset.
    Arriving(i64),
    /// The copy is complete and open.
    Adopted(EpochBase),
}

impl<'a> Mover<'a> {
    pub(super) fn new(
        node: &'a Node,
        here: &'a ShardReplica,
        partition: PartitionId,
        the_move: Move,
        meter: &'a Meter,
    ) -> Self {
        Mover { node, here, partition, the_move, meter }
    }

    /// Moves the partition. Returns when the cluster image assigns it to its new shard.
    pub(super) async fn run(&self) -> Result<(), String> {
        let place = self.place()?;
        let extent = self.extent(place.from).await?;
        let base = match self.begin(&place, &extent).await? {
            CopyState::Adopted(base) => base,
            CopyState::Arriving(end) => {
                let end = self.copy(&place, &extent, end).await?;
                self.finish(&place, end).await?
            }
        };
        let arrival = Arrival { partition: self.partition, id: self.the_move.id, base_epoch: base.epoch };
        let command = Command::FinishMoves(FinishMoves { arrivals: vec![arrival] });
        match self.node.controller.submit(command).await.map_err(|err| err.to_string())? {
            Controlled::PartitionsMoved(done) => {
                let (partition, from, to) = (self.partition, place.from, self.the_move.to);
                tracing::info!(%partition, %from, %to, "a partition has moved");
                done.into_iter().try_for_each(|done| done.map_err(|err| err.message))
            }
            other => Err(format!("the controller responded with {other:?}")),
        }
    }

    /// Copies batches until the copy has nearly caught up. Returns the end offset of the copy.
    async fn copy(&self, place: &CurrentPlacement, first_extent: &Extent, mut end: i64) -> Result<i64, String> {
        let (started, mut small_fetches) = (Instant::now(), 0);
        loop {
            self.place()?; // fails if the move was called off
            let Batches { extent, batches } = self.batches(place.from, end).await?;
            self.restart_if_too_slow(place, first_extent, &extent, started, end).await?;
            let bytes: usize = batches.iter().map(Bytes::len).sum();
            end = self.import(&extent, &batches, end).await?;
            small_fetches += u32::from(bytes < LITTLE_BYTES);
            self.meter.spend(bytes, || self.rate()).await?;
            let is_close = end >= extent.log_end || small_fetches > MAX_SMALL_FETCHES;
            // A fetch may be empty before the log end if compaction has removed the last records.
            if bytes == 0 || (bytes < LITTLE_BYTES && is_close) {
                return Ok(end);
            }
        }
    }

    /// Closes the partition in the old shard, copies the remaining batches, and has the target shard adopt it. The
    /// caller updates the cluster image. The partition is unavailable from here until clients find it in its new shard,
    /// a few round trips later.
    async fn finish(&self, place: &CurrentPlacement, mut end: i64) -> Result<EpochBase, String> {
        let departure = self.depart(place.from).await?;
        while end < departure.log_end && departure.log_start < departure.log_end {
            let Batches { extent, batches } = self.batches(place.from, end).await?;
            if batches.is_empty() {
                break; // compaction may have removed the rest
            }
            end = self.import(&extent, &batches, end).await?;
        }
        let adopt = Adopt { id: self.the_move.id, partition: self.partition, departure };
        match self.submit(entry::adopt(self.now_ms(), &adopt)).await? {
            Outcome::Adopted(base) => Ok(base),
            other => Err(format!("{} did not adopt the partition: {other:?}", self.the_move.to)),
        }
    }

    /// Creates the copy in the target shard, or returns the progress that an earlier leader has made.
    async fn begin(&self, place: &CurrentPlacement, extent: &Extent) -> Result<CopyState, String> {
        let partition = OpenPartition {
            id: self.partition,
            topic: place.topic.name.clone(),
            settings: self.node.topics.settings(&place.topic).partition.clone(),
            start_offset: extent.log_start,
            is_recreated: false,
            // The Adopt entry sets these two.
            epoch_base: 0,
            is_mirror: false,
        };
        let expect = Expect { as_of: self.as_of()?, id: self.the_move.id, partition };
        match self.submit(entry::expect(self.now_ms(), &expect)).await? {
            Outcome::Arriving(end) => Ok(CopyState::Arriving(end)),
            Outcome::Adopted(base) => Ok(CopyState::Adopted(base)),
            other => Err(format!("{} does not expect the partition: {other:?}", self.the_move.to)),
        }
    }

    /// Appends batches to the copy. Returns the new end of the copy.
    async fn import(&self, extent: &Extent, batches: &[Bytes], end: i64) -> Result<i64, String> {
        if batches.is_empty() {
            return Ok(end);
        }
        let mut rows = AppendEntry::default();
        batches.iter().for_each(|batch| rows.push(self.partition, batch));
        match self.submit(Import::encode(self.now_ms(), self.the_move.id, extent.log_start, &rows)).await? {
            Outcome::Arriving(end) => Ok(end),
            other => Err(format!("{} did not take batches: {other:?}", self.the_move.to)),
        }
    }

    /// Restarts a copy that has taken longer than tombstones are retained (`delete.retention.ms`), by closing the
    /// copied partition and returning an error. Such a copy may have missed a tombstone, and still contain the older
    /// record that the tombstone deleted. No restart is needed if compaction has cleaned nothing since the copy began,
    /// or only offsets that were already copied.
    async fn restart_if_too_slow(
        &self,
        place: &CurrentPlacement,
        first_extent: &Extent,
        extent: &Extent,
        started: Instant,
        end: i64,
    ) -> Result<(), String> {
        let kept_ms = self.node.topics.settings(&place.topic).config.delete_retention_ms;
        let retained = Duration::from_millis(u64::try_from(kept_ms).unwrap_or(0));
        if extent.cleaned_to <= first_extent.cleaned_to || extent.cleaned_to <= end || started.elapsed() < retained {
            return Ok(());
        }
        let close = ClosePartitions { as_of: self.as_of()?, ids: vec![self.partition] };
        self.submit(entry::close(self.now_ms(), &close)).await?;
        Err("compaction removed tombstones during the copy, which starts again".to_owned())
    }

    async fn submit(&self, entry: Bytes) -> Result<Outcome, String> {
        self.here.shard.submit(entry).await.map_err(|err| err.to_string())
    }

    /// Returns the partition's current placement. Fails if this move was cancelled.
    fn place(&self) -> Result<CurrentPlacement, String> {
        let image = self.node.image();
        let is_this = |under_way: &&Move| under_way.id == self.the_move.id;
        image.move_of(self.partition).filter(is_this).ok_or("the move was cancelled")?;
        let topic = image.topic_by_id(self.partition.topic).cloned().ok_or("its topic was deleted")?;
        let from = image.partition(self.partition).ok_or("the partition was deleted")?.shard;
        Ok(CurrentPlacement { from, image, topic })
    }

    /// Returns the version of the newest image. Fails if that image no longer contains this move.
    fn as_of(&self) -> Result<u64, String> {
        Ok(self.place()?.image.version())
    }

    async fn extent(&self, from: RaftGroupId) -> Result<Extent, String> {
        unpack(&self.ask(from, RequestKind::Extent).await?)
    }

    async fn batches(&self, from: RaftGroupId, offset: i64) -> Result<Batches, String> {
        Batches::decode(self.ask(from, RequestKind::Batches(offset)).await?)
    }

    async fn depart(&self, from: RaftGroupId) -> Result<Departure, String> {
        unpack(&self.ask(from, RequestKind::Depart { id: self.the_move.id, as_of: self.as_of()? }).await?)
    }

    /// Asks the leader of a shard about the partition.
    async fn ask(&self, shard: RaftGroupId, ask: RequestKind) -> Result<Bytes, String> {
        let lead = self.node.lead_of(shard).ok_or_else(|| format!("{shard} has no leader"))?;
        let request = MoveRequest { shard, partition: self.partition, ask };
        self.node.links.ask(lead.leader, kinds::MOVE, pack(&request)).await
    }

    /// Returns the operator's rate limit in bytes per second, if there is one. Fails if the move was cancelled.
    fn rate(&self) -> Result<Option<u64>, String> {
        let CurrentPlacement { image, topic, .. } = self.place()?;
        Ok(rate(&image, &topic, self.partition.index, self.the_move.to))
    }

    fn now_ms(&self) -> i64 {
        self.node.env.stable_clock.now_ms()
    }
}

fn unpack<T: serde::de::DeserializeOwned>(answer: &[u8]) -> Result<T, String> {
    rmp_serde::from_slice(answer).map_err(|err| format!("a malformed response: {err}"))
}
