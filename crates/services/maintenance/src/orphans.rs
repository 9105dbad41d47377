//! Cleans up *orphans* after a restore: tiered segments that were uploaded later than the restored state. No shard
//! (Raft group) tracks these objects, so no shard would ever delete them.
//!
//! A shard tracks each of its objects from before the upload until the deletion, and an object never moves to another
//! shard. So this module lists the bucket first, and then asks all brokers which objects their replicas track. A listed
//! object that no replica tracks is an orphan.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bucket::Bucket;
use futures::future::join_all;
use log::Trailer;
use model::RaftGroupId;
use node::{PeerRequest, ShardReplica, kinds};
use peer::BoxFuture;
use serde::{Deserialize, Serialize};
use shard::entry;
use shard::entry::Objects;
use tokio::time::timeout;

use crate::service::Maintenance;

/// The maximum number of orphans in one entry.
const MAX_ORPHANS_PER_ENTRY: usize = 1000;

/// The maximum time for a broker to respond.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);

/// A request for the objects that a broker's replicas know.
#[derive(Serialize, Deserialize)]
pub struct ListKnownObjects {}

/// The objects that the replicas of one or more brokers track.
#[derive(Default, Serialize, Deserialize)]
pub struct KnownObjects {
    /// The CRC-32 of each object's name, which keeps the response small. At worst, a collision leaves an orphan
    /// undeleted.
    hashes: Vec<u32>,
    /// All shards of the cluster.
    shards: Vec<RaftGroupId>,
    /// The shards whose objects are all included, because their leader has responded.
    complete_shards: Vec<RaftGroupId>,
    /// The time at which the restored backup ends, if the search for orphans is still pending.
    until_ms: Option<i64>,
}

impl PeerRequest for ListKnownObjects {
    const KIND: u8 = kinds::KNOWN_OBJECTS;
    type Service = Maintenance;
    /// `None` until the broker has completed a new backup, because its backup from before the restore still needs the
    /// orphans.
    type Response = Option<KnownObjects>;
    fn answer(self, service: Arc<Maintenance>) -> BoxFuture<Option<KnownObjects>> {
        Box::pin(async move {
            if service.backups.is_first_upload_pending() {
                return None;
            }
            let shards = service.image().shards().map(|shard| shard.id).collect();
            let until_ms = service.bucket_access.orphans_until_ms();
            let mut known = KnownObjects { shards, until_ms, ..KnownObjects::default() };
            for (id, here) in service.shards.load_full().iter() {
                // Submit an empty entry as a barrier: once it is applied, all earlier entries are applied too.
                if here.leading_term(service.id()).is_some() && mark_spare(&service, here, Vec::new()).await.is_ok() {
                    known.complete_shards.push(*id);
                }
                // An object is spare (tracked, but in no segment) before and after a segment uses it. It may change
                // between these states while we read, so read the spare objects both before and after the segments.
                let mut names = here.shard.due_objects(|_| true);
                names.extend(here.shard.view().all().iter().flat_map(|partition| partition.log.objects()));
                names.extend(here.shard.due_objects(|_| true));
                known.hashes.extend(names.iter().map(|name| crc32fast::hash(name.as_bytes())));
            }
            Some(known)
        })
    }
}

/// After a restore, schedules the deletion of the orphans. Does nothing while a broker is down or a shard has no leader.
pub(crate) async fn schedule_deletion(service: &Arc<Maintenance>, bucket: &Bucket) -> io::Result<()> {
    let Some(until_ms) = service.bucket_access.orphans_until_ms() else { return Ok(()) };
    let reader = bucket.clone();
    let mut listed = service.env.blocking(move || reader.list("topics", None)).await?;
    let Some(known) = known_to_cluster(service).await else { return Ok(()) };
    let hashes = BTreeSet::from_iter(known.hashes);
    listed.retain(|(name, _)| !hashes.contains(&crc32fast::hash(name.as_bytes())));

    let reader = bucket.clone();
    let cluster = service.image().cluster_id().to_string();
    let until_ms = until_ms.max(known.until_ms.unwrap_or(until_ms));
    let Some(orphans) = service.env.blocking(move || own_orphans(&reader, listed, &cluster, until_ms)).await? else {
        tracing::warn!(
            "the bucket has tiered segments from after the end of the restored backup; none of them is deleted"
        );
        return service.forget_orphans().await;
    };
    // Delay the deletion by `remote.history.ms`, so that the operator can still restore a later state.
    let due_ms = service.env.stable_clock.now_ms().saturating_add(service.config().remote_history_ms());
    let shards = service.shards.load_full();
    for names in orphans.chunks(MAX_ORPHANS_PER_ENTRY) {
        // Any shard can delete them. If this broker leads none, another broker schedules them.
        let Some(led) = shards.values().find(|here| here.leading_term(service.id()).is_some()) else { return Ok(()) };
        mark_spare(service, led, names.iter().map(|name| (name.clone(), due_ms)).collect()).await?;
        tracing::info!(objects = names.len(), "tiered segments from after the restored state will be deleted");
    }
    service.forget_orphans().await
}

/// Merges the responses of all brokers. Returns `None` if a broker or the leader of a shard is missing, because their
/// objects would look like orphans.
async fn known_to_cluster(service: &Arc<Maintenance>) -> Option<KnownObjects> {
    let image = service.image();
    let requests = image.brokers().map(|other| timeout(RESPONSE_TIMEOUT, ListKnownObjects {}.send(service, other.id)));
    let mut all = KnownObjects::default();
    for response in join_all(requests).await {
        let known = response.ok()?.ok()??;
        all.hashes.extend(known.hashes);
        all.shards.extend(known.shards);
        all.complete_shards.extend(known.complete_shards);
        all.until_ms = all.until_ms.max(known.until_ms);
    }
    let is_complete =
        image.broker(service.id()).is_some() && all.shards.iter().all(|id| all.complete_shards.contains(id));
    is_complete.then_some(all)
}

/// Tells a shard to track objects as spare: used by no segment, and to be deleted at the given time.
async fn mark_spare(service: &Maintenance, here: &ShardReplica, spare: Vec<(String, i64)>) -> io::Result<()> {
    let entry = entry::objects(service.env.stable_clock.now_ms(), &Objects { spare, ..Objects::default() });
    here.shard.submit(entry).await.map(drop).map_err(io::Error::other)
}

/// Returns the listed objects that this cluster has uploaded. Returns `None` if any of them has records from after
/// `until_ms`. In that case a broker kept running without a backup, and may still need all of these objects.
fn own_orphans(
    bucket: &Bucket,
    listed: Vec<(String, u64)>,
    cluster: &str,
    until_ms: i64,
) -> io::Result<Option<Vec<String>>> {
    let mut orphans = Vec::new();
    for (name, bytes) in listed {
        match Trailer::read(bucket, &name, bytes) {
            Err(error) if !backup::is_corruption(&error) => return Err(error),
            Ok(trailer) if trailer.cluster == cluster && trailer.appended_ms() > until_ms => return Ok(None),
            Ok(trailer) if trailer.cluster == cluster => orphans.push(name),
            _ => {}
        }
    }
    Ok(Some(orphans))
}
