//! The reconciler: makes the partitions in the shards match the cluster image, the controller's metadata.
//!
//! A shard is a Raft group that carries many partitions. Its leader compares these partitions with the image, and
//! proposes entries that open, close or configure partitions, or make them mirrors. A shard's state machine never reads the image itself,
//! because its replicas may have different versions of the image.
//!
//! The same loop applies changed settings and quotas to this broker, and forgets deleted topics.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use config::BrokerConfig;
use controller::{ClusterImage, MIRROR_VERSION, TopicChanges, TopicImage};
use futures::future::join_all;
use model::PartitionId;
use node::ShardReplica;
use shard::entry::{ClosePartitions, Configure, OpenPartition, OpenPartitions, Role, SetRoles, Stay};
use shard::{MoveState, Outcome, entry};
use tokio::sync::watch;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::timeout;

use crate::service::Maintenance;

/// The maximum time between two rounds. Changes that were rejected or have failed are proposed again in the next round.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// The maximum number of partitions in one entry, so that an entry stays well below the Raft group's limit for
/// proposals.
const PARTITIONS_PER_ENTRY: usize = 1000;

/// The maximum number of entries that are written at a time to advance the version of the image.
const VERSIONS_PER_ROUND: u64 = 1000;

/// Keeps the shards that this broker leads in line with the cluster image, until the broker stops.
pub(crate) async fn run(service: Arc<Maintenance>) {
    let mut image = service.controller.watch();
    let mut before = service.image();
    let rounds = watch::Sender::new(before.clone());
    // Each shard has a task, because one that can't commit must delay neither the others nor the settings.
    let (mut tasks, mut led) = (JoinSet::new(), BTreeMap::<_, AbortHandle>::new());
    loop {
        let current = image.borrow_and_update().clone();
        service.take_settings();
        service.access.follow_image();
        rounds.send_replace(current.clone());
        let shards = service.shards.load_full();
        let mut ended = std::mem::take(&mut led);
        for (group, here) in shards.iter() {
            let Some(term) = here.leading_term(service.id()) else { continue };
            let start = || model::spawn_on(&mut tasks, keep_in_line(service.clone(), here.clone(), rounds.subscribe()));
            led.insert((*group, term), ended.remove(&(*group, term)).unwrap_or_else(start));
        }
        ended.values().for_each(AbortHandle::abort);
        while tasks.try_join_next().is_some() {}
        // A request that began before a deletion may add its topic again, so a round without a new image looks too.
        if Arc::ptr_eq(&before, &current) || !current.topic_changes_since(&before).deleted.is_empty() {
            service.topics.retain(|id| current.topic_by_id(id).is_some());
            service.partitions.traffic.retain(&current);
        }
        timeout(CHECK_INTERVAL, overtake_shards(&service)).await.ok();
        before = current;
        tokio::select! {
            biased;
            () = service.stop.requested() => return,
            changed = timeout(CHECK_INTERVAL, image.changed()) => {
                if matches!(changed, Ok(Err(_))) {
                    return; // the controller has stopped
                }
            }
            // This broker has become the leader of a shard. The image may have changed while the shard had no leader.
            () = service.links.became_leader.notified() => {}
        }
    }
}

/// Advances the version of the image if a shard that this broker leads knows a newer one than the controller does. Such an
/// image was lost with a majority of the brokers, and the shard would accept no change until then.
async fn overtake_shards(service: &Maintenance) {
    let missing = || {
        let shards = service.shards.load();
        let led = shards.values().filter(|here| here.leading_term(service.id()).is_some());
        let newest = led.map(|here| here.shard.view().image_version()).max();
        newest.unwrap_or(0).saturating_sub(service.image().version())
    };
    if missing() > 0 && service.controller.refresh().await.is_ok() {
        join_all((0..missing().min(VERSIONS_PER_ROUND)).map(|_| service.controller.advance_version())).await;
    }
}

/// Brings a shard in line with the image of each round, during one term as its leader.
async fn keep_in_line(service: Arc<Maintenance>, here: ShardReplica, mut rounds: watch::Receiver<Arc<ClusterImage>>) {
    // The image and the defaults of topics with which the shard is in line. Only later changes need work. Without them,
    // all partitions are checked, since a failed round may have applied some of its changes.
    let mut done: Option<(Arc<ClusterImage>, Arc<BrokerConfig>)> = None;
    loop {
        let (image, defaults) = (rounds.borrow_and_update().clone(), service.config());
        let before = done.take().filter(|(_, old)| Arc::ptr_eq(old, &defaults));
        if reconcile(&service, &here, &image, before.as_ref().map(|(image, _)| &**image)).await {
            done = Some((image, defaults));
        }
        if rounds.changed().await.is_err() {
            return;
        }
    }
}

/// Proposes what has changed for a shard since the image `before`. Returns true if the shard is then in line.
async fn reconcile(
    service: &Maintenance,
    here: &ShardReplica,
    image: &ClusterImage,
    before: Option<&ClusterImage>,
) -> bool {
    // An earlier leader may have used a newer image. The shard rejects changes until this broker's image is at least as
    // new.
    if here.leading_term(service.id()).is_none() || image.version() < here.shard.view().image_version() {
        return false;
    }
    let (changed, may_have_deleted) = match before.map(|before| image.topic_changes_since(before)) {
        Some(TopicChanges { changed, deleted }) => (changed, !deleted.is_empty()),
        None => (image.topics().cloned().collect(), true),
    };
    let mut todo = new_and_changed_partitions(service, here, &changed);
    if may_have_deleted {
        let ids = here.shard.view().all().into_iter().map(|partition| partition.id);
        todo.closes = ids.filter(|id| image.topic_by_id(id.topic).is_none()).collect();
    }
    close_or_keep_moved_partitions(image, here, &mut todo);
    propose(service, here, image.version(), todo).await
}

/// The changes that the cluster image asks of a shard.
#[derive(Default)]
struct Todo {
    opens: Vec<OpenPartition>,
    changes: Vec<Configure>,
    closes: Vec<PartitionId>,
    /// The partitions that stay open after a move has ended or was cancelled, with the move's id.
    stays: Vec<(PartitionId, u64)>,
    roles: Vec<Role>,
}

/// Returns the partitions to open, and those with new settings or a new role.
fn new_and_changed_partitions(service: &Maintenance, here: &ShardReplica, topics: &[Arc<TopicImage>]) -> Todo {
    let mut todo = Todo::default();
    let has_mirrors = service.image().features().level(MIRROR_VERSION) > 0;
    for topic in topics {
        let settings = &service.topics.settings(topic).partition;
        for (index, place) in topic.numbered().filter(|(_, place)| place.shard == here.shard.id()) {
            let id = PartitionId { topic: topic.id, index };
            let open = here.shard.view().get(id);
            let is_mirror = topic.mirrored().is_some();
            if let Some(open) = &open
                && (open.mirror().is_some() != is_mirror || (has_mirrors && open.epoch_base().epoch < place.base_epoch))
            {
                todo.roles.push(Role { id, is_mirror, epoch_base: place.base_epoch });
            }
            match open {
                Some(open) if open.settings() == *settings => {}
                Some(_) => todo.changes.push(Configure { id, settings: settings.clone() }),
                // This is always a new, empty partition. A partition that moves here is assigned to this shard in the
                // image only after the shard already has it.
                None => todo.opens.push(OpenPartition {
                    id,
                    topic: topic.name.clone(),
                    settings: settings.clone(),
                    epoch_base: place.base_epoch,
                    start_offset: 0,
                    is_mirror,
                    is_recreated: place.has_moved,
                }),
            }
        }
    }
    todo
}

/// Closes or keeps the partitions that take part in a move between shards.
///
/// Closes a partition that has moved away, or whose move to this shard was cancelled. Keeps a partition that has
/// arrived, or whose move away was cancelled.
fn close_or_keep_moved_partitions(image: &ClusterImage, here: &ShardReplica, todo: &mut Todo) {
    for partition in here.shard.view().in_motion() {
        let id = partition.id;
        let is_under_way = |move_id: u64| image.move_of(id).is_some_and(|under_way| under_way.id == move_id);
        let lives_here = image.partition(id).is_some_and(|place| place.shard == here.shard.id());
        match partition.move_state() {
            MoveState::Arrived(move_id) if lives_here => todo.stays.push((id, move_id)),
            MoveState::Arriving(move_id) | MoveState::Arrived(move_id) if !is_under_way(move_id) => {
                todo.closes.push(id)
            }
            MoveState::Leaving(_) if !lives_here => todo.closes.push(id),
            MoveState::Leaving(move_id) if !is_under_way(move_id) => todo.stays.push((id, move_id)),
            _ => {}
        }
    }
}

/// Proposes the changes. Returns true if all of them were applied. Otherwise the next round proposes the rest again.
///
/// `as_of` is the version of the cluster image. A shard that has seen a newer version refuses to open, close or keep
/// partitions. Only changes of settings carry no version. So stale settings may be applied, and are corrected once this
/// broker has the newer image.
async fn propose(service: &Maintenance, here: &ShardReplica, as_of: u64, todo: Todo) -> bool {
    let now_ms = service.env.stable_clock.now_ms();
    let open = |some: &[OpenPartition]| entry::open(now_ms, &OpenPartitions { as_of, partitions: some.to_vec() });
    let close = |some: &[PartitionId]| entry::close(now_ms, &ClosePartitions { as_of, ids: some.to_vec() });
    let stay =
        |&(partition, move_id): &(PartitionId, u64)| entry::stay(now_ms, &Stay { as_of, id: Some(move_id), partition });
    let opens = todo.opens.chunks(PARTITIONS_PER_ENTRY).map(open);
    let changes = todo.changes.chunks(PARTITIONS_PER_ENTRY).map(|some| entry::configure(now_ms, some));
    let closes = todo.closes.chunks(PARTITIONS_PER_ENTRY).map(close);
    // Roles come last, because a partition rejects one until its move has ended.
    let role = |some: &[Role]| entry::set_roles(now_ms, &SetRoles { as_of, partitions: some.to_vec() });
    let roles = todo.roles.chunks(PARTITIONS_PER_ENTRY).map(role);
    let entries: Vec<Bytes> =
        opens.chain(changes).chain(closes).chain(todo.stays.iter().map(stay)).chain(roles).collect();
    for entry in entries {
        match here.shard.submit(entry).await {
            Ok(Outcome::Rejected(_)) => return false, // an earlier leader had a newer image
            Ok(_) => {}
            Err(err) => {
                tracing::warn!(shard = %here.shard.id(), %err, "partitions could not be changed; the broker retries");
                return false;
            }
        }
    }
    true
}
