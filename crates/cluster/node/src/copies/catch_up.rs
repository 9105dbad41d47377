//! Copies a snapshot of a shard's state to a member that lacks entries which the leader's journal has already purged.
//! The leader sends an *offer* that describes the snapshot, and the member fetches the data in chunks over the
//! connection between the two brokers.

use std::fmt;
use std::io;
use std::sync::{Arc, Weak};

use bytes::{BufMut, Bytes, BytesMut};
use futures::future::BoxFuture;
use model::{BrokerId, RaftGroupId};
use peer::Message;
use raft::{CatchUp, Kept, MemberId};
use shard::{CorruptAtSource, Reading, Source};

use crate::calls::kinds;
use crate::calls::links::Links;
use crate::copies::batch_repair;

/// The length of the group's id, which comes first in a request.
const GROUP_BYTES: usize = 4;

/// The error for calls that come while the broker stops.
const STOPPING: &str = "this broker is being stopped";

/// Fetches the snapshot that a shard's leader has offered to this broker.
pub(crate) struct PeerCatchUp {
    links: Weak<Links>,
    reserve_bytes: u64,
}

impl PeerCatchUp {
    /// Creates the copier. It leaves `reserve_bytes` free on the disk.
    pub(crate) fn over(links: &Arc<Links>, reserve_bytes: u64) -> Arc<dyn CatchUp> {
        Arc::new(PeerCatchUp { links: Arc::downgrade(links), reserve_bytes })
    }
}

impl CatchUp for PeerCatchUp {
    fn fetch(&self, group: RaftGroupId, from: MemberId, offer: Bytes) -> BoxFuture<'static, io::Result<Kept>> {
        let (links, reserve_bytes) = (self.links.clone(), self.reserve_bytes);
        Box::pin(async move {
            let shard =
                links.upgrade().ok_or_else(|| io::Error::other(STOPPING))?.shard(group).map_err(io::Error::other)?;
            let leader = Leader { links, group, broker: from.broker() };
            let fetched = shard.fetch_offered(offer, &leader, reserve_bytes).await;
            let corrupt = fetched.as_ref().err().and_then(|reason| reason.get_ref()?.downcast_ref::<CorruptAtSource>());
            let place = corrupt.map(|corrupt| (corrupt.partition, corrupt.offset));
            if let (Some(place), Some(links)) = (place, leader.links.upgrade()) {
                // Notify the leader, so that it may repair the corruption before the next fetch.
                batch_repair::report_corruption(&links, leader.broker, place).await;
            }
            fetched
        })
    }
}

impl fmt::Debug for PeerCatchUp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("PeerCatchUp")
    }
}

/// The leader of a shard, on another broker.
struct Leader {
    links: Weak<Links>,
    group: RaftGroupId,
    broker: BrokerId,
}

impl Source for Leader {
    fn read(&self, request: Bytes) -> Reading {
        let mut body = BytesMut::with_capacity(GROUP_BYTES + request.len());
        body.put_u32_le(self.group.0);
        body.put_slice(&request);
        let (links, broker) = (self.links.clone(), self.broker);
        Box::pin(async move {
            let links = links.upgrade().ok_or_else(|| io::Error::other(STOPPING))?;
            let reply = links.ask(broker, kinds::CATCH_UP, body.freeze()).await;
            let reply = reply.map_err(|err| io::Error::other(format!("broker {broker}: {err}")))?;
            links.copy_in.spend(reply.len()).await;
            Ok(reply)
        })
    }
}

/// Handles [`kinds::CATCH_UP`]: returns a chunk of the offered snapshot.
pub(crate) async fn serve(links: &Links, body: Bytes) -> Result<Message, String> {
    let (group, request) = split(&body).ok_or("a request that is too short")?;
    let shard = links.shard(group)?;
    // With a low rate limit, use small chunks, so that each is sent before its call times out.
    let max_bytes = links.copy_in.piece_bytes().min(links.copy_out.piece_bytes());
    let piece = shard.read_offered(request, max_bytes).await.map_err(|err| err.to_string())?;
    links.copy_out.spend(piece.len()).await;
    Ok(Message::from(piece))
}

/// Splits a request into the group's id and the request to the shard.
fn split(body: &Bytes) -> Option<(RaftGroupId, Bytes)> {
    let group = body.get(..GROUP_BYTES)?.try_into().ok()?;
    Some((RaftGroupId(u32::from_le_bytes(group)), body.slice(GROUP_BYTES..)))
}
