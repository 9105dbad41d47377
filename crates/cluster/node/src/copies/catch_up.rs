//! Copies a snapshot of a shard's state to a member that lacks entries which the leader's journal has already purged.
//! The leader sends an *offer* that describes the snapshot, and the member fetches the data in chunks over the
//! connection between the two brokers.
//!
//! Both brokers limit the rate, unless the copy [is urgent](is_urgent).

use std::fmt;
use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::{BufMut, Bytes, BytesMut};
use model::{BrokerId, Mutex, PartitionId, RaftGroupId, TopicId};
use peer::Message;
use raft::{Admitting, CatchUp, Fetching, MemberId};
use shard::{CorruptAtSource, DiskSpace, JournalLimit, PIECE_BYTES, Reading, Source};
use tokio::time::sleep;

use crate::calls::kinds;
use crate::calls::links::Links;
use crate::copies::batch_repair;
use crate::copies::progress::{Cause, Progress};
use crate::leadership::report::Report;
use crate::node::Node;

/// The length of the group's id, which comes first in a request.
const GROUP_BYTES: usize = 4;

/// The error for calls that come while the broker stops.
const STOPPING: &str = "this broker is being stopped";

/// The kind of error of a request to the leader. No operation on a file has it.
const REQUEST_FAILED: io::ErrorKind = io::ErrorKind::ConnectionAborted;

/// A voter that has not been caught up for this long is not counted on for commits.
const MAX_VOTER_LAG_MS: u64 = 2_000;

/// The interval at which a copying member asks its leader if the copy is urgent.
const URGENCY_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Returns true if a shard takes no writes until a member has caught up, because fewer than a majority of its voters
/// keep up. A leader gives no `report` before it has committed an entry, and while it lacks a majority.
fn is_urgent(report: Option<&Report>) -> bool {
    let Some(report) = report else { return true };
    let voters = report.members.iter().filter(|member| member.votes);
    let keeping_up = voters.clone().filter(|voter| voter.caught_up_ms.is_some_and(|ago| ago <= MAX_VOTER_LAG_MS));
    keeping_up.count() <= voters.count() / 2
}

/// Fetches the snapshot that a shard's leader has offered to this broker.
pub(crate) struct PeerCatchUp {
    links: Weak<Links>,
    journal_limit: Arc<JournalLimit>,
    disk_space: Arc<DiskSpace>,
    extra_retained_bytes: u64,
}

impl PeerCatchUp {
    pub(crate) fn of(node: &Node) -> Arc<dyn CatchUp> {
        Arc::new(PeerCatchUp {
            links: Arc::downgrade(&node.links),
            journal_limit: node.journal_limit.clone(),
            disk_space: node.disk_space.clone(),
            extra_retained_bytes: node.sizes.extra_retained_bytes,
        })
    }
}

impl CatchUp for PeerCatchUp {
    /// A follower uses all of its reserve for entries that can't be committed without it. These are few, since the leader
    /// then rejects records, and deletions must get through.
    fn admit(&self, group: RaftGroupId, bytes: usize, are_committed: bool) -> Admitting<'_> {
        let is_needed =
            move |links: Arc<Links>| links.shard(group).is_ok_and(|shard| !links.has_writable_majority(&shard, false));
        Box::pin(async move {
            let arriving = self.journal_limit.wait_for_room(bytes).await;
            let fits = !self.journal_limit.is_exhausted() && self.disk_space.admit_from_reserve(bytes);
            (fits || (!are_committed && self.links.upgrade().is_some_and(is_needed))).then(|| Box::new(arriving) as _)
        })
    }

    /// Most of the free space is left to the segments.
    fn extra_retained_bytes(&self) -> u64 {
        self.extra_retained_bytes.min(self.disk_space.free_bytes() / 4)
    }

    fn fetch(&self, group: RaftGroupId, from: MemberId, index: u64, offer: Bytes) -> Fetching {
        let (links, disk_space, limit) = (self.links.clone(), self.disk_space.clone(), self.journal_limit.clone());
        Box::pin(async move {
            limit.delay_copy().await;
            let links = links.upgrade().ok_or_else(|| io::Error::other(STOPPING))?;
            let shard = links.shard(group).map_err(io::Error::other)?;
            let is_needed = !links.has_writable_majority(&shard, false);
            let leader = Leader { progress: links.copies.begin(), links, group, broker: from.broker() };
            let fetched = tokio::select! {
                biased;
                fetched = shard.fetch_offered(index, offer, &leader, disk_space, is_needed) => fetched,
                never = leader.watch_urgency() => never,
            };
            match &fetched {
                Ok(_) => leader.links.copies.succeeded(group),
                Err(error) => {
                    let cause = match error.kind() {
                        io::ErrorKind::StorageFull => Cause::NoSpace,
                        io::ErrorKind::InvalidData | REQUEST_FAILED => Cause::Source,
                        _ => Cause::OwnDisk,
                    };
                    leader.links.copies.failed(group, cause, error);
                }
            }
            if let Some(place) = fetched.as_ref().err().and_then(corrupt_position) {
                // Notify the leader, so that it may repair the corruption before the next fetch.
                batch_repair::report_corruption(&leader.links, leader.broker, place).await;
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
    links: Arc<Links>,
    group: RaftGroupId,
    broker: BrokerId,
    progress: Arc<Mutex<Progress>>,
}

impl Leader {
    /// Keeps [`Progress::is_urgent`] up to date.
    async fn watch_urgency(&self) -> ! {
        loop {
            let reports = self.links.ask_of(self.broker, kinds::REPORT, &[self.group]).await;
            self.progress.lock().is_urgent = is_urgent(reports.first().map(|(_, report)| report));
            sleep(URGENCY_CHECK_INTERVAL).await;
        }
    }
}

impl Source for Leader {
    fn begin(&self, staged_bytes: u64, missing_bytes: u64) {
        let mut progress = self.progress.lock();
        (progress.copied_bytes, progress.total_bytes) = (staged_bytes, missing_bytes);
    }

    fn is_assigned(&self, partition: PartitionId) -> bool {
        self.links.image().is_some_and(|image| image.partition(partition).is_some_and(|it| it.shard == self.group))
    }

    fn is_deleted(&self, topic: TopicId, image_version: u64) -> bool {
        self.links.image().is_some_and(|image| image.version() >= image_version && image.topic_by_id(topic).is_none())
    }

    fn read(&self, request: Bytes) -> Reading {
        let mut body = BytesMut::with_capacity(GROUP_BYTES + request.len());
        body.put_u32_le(self.group.0);
        body.put_slice(&request);
        let (links, broker, progress) = (self.links.clone(), self.broker, self.progress.clone());
        Box::pin(async move {
            let reply = links.ask(broker, kinds::CATCH_UP, body.freeze()).await;
            let reply = reply.map_err(|err| io::Error::new(REQUEST_FAILED, format!("broker {broker}: {err}")))?;
            progress.lock().copied_bytes += reply.len() as u64;
            if !progress.lock().is_urgent {
                links.copy_in.spend(reply.len()).await;
            }
            Ok(reply)
        })
    }
}

/// Handles [`kinds::CATCH_UP`]: returns a chunk of the offered snapshot.
pub(crate) async fn serve(node: &Node, body: Bytes) -> Result<Message, String> {
    let links = &node.links;
    let (group, request) = split(&body).ok_or("a request that is too short")?;
    let shard = links.shard(group)?;
    let is_urgent = is_urgent(Report::of(shard.group()).as_ref());
    // With a low rate limit, use small chunks, so that each is sent before its call times out.
    let max_bytes = if is_urgent { PIECE_BYTES } else { links.copy_out.piece_bytes() };
    let piece = shard.read_offered(request, max_bytes).await.map_err(|err| {
        if let Some((partition, offset)) = corrupt_position(&err) {
            node.repair_requests.add(partition, offset);
        }
        err.to_string()
    })?;
    if !is_urgent {
        links.copy_out.spend(piece.len()).await;
    }
    Ok(Message::from(piece))
}

/// Returns the partition and the offset at which the leader's log needs a repair, if an error says so.
fn corrupt_position(error: &io::Error) -> Option<(PartitionId, i64)> {
    error.get_ref()?.downcast_ref::<CorruptAtSource>().map(|it| (it.partition, it.offset))
}

/// Splits a request into the group's id and the request to the shard.
fn split(body: &Bytes) -> Option<(RaftGroupId, Bytes)> {
    let group = body.get(..GROUP_BYTES)?.try_into().ok()?;
    Some((RaftGroupId(u32::from_le_bytes(group)), body.slice(GROUP_BYTES..)))
}
