//! Copies the records of the partitions that this broker leads. There is one worker, with one connection, for each
//! broker of the source.
//!
//! | module | job |
//! |---|---|
//! | `cursor` | a partition, and what is known of its source |
//! | `worker` | fetches from one broker, and proposes the batches |
//! | `checks` | decides whether fetched batches continue the copy |
//! | `divergence` | checks that the source still has the history of the copy |
//! | `gaps` | finds the outcome of transactions whose markers compaction may have removed |
//! | `meter` | the rate limit, the size of fetches, and the estimate of the remaining time |

mod checks;
mod cursor;
mod divergence;
mod gaps;
mod meter;
mod worker;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use client::{Catalog, OffsetAt};
use model::{BrokerId, PartitionId};
use node::Node;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use worker::{Job, Worker};

use crate::link::{Activity, Link};
use crate::service::MirrorService;
use crate::source::origin;
use crate::supervisor::propagate_panic;

pub(crate) use checks::describe_invalid;
pub(crate) use cursor::Cursor;
pub(crate) use meter::Meter;

/// The interval at which changes of leaders and of the cluster image are noticed. It adds to the time of a failover.
const ASSIGN_INTERVAL: Duration = Duration::from_millis(100);

/// The maximum and the minimum time between two requests for the source's metadata.
const MAX_METADATA_AGE: Duration = Duration::from_secs(5);
const MIN_METADATA_AGE: Duration = Duration::from_millis(200);

/// Copies records until the task is aborted.
pub(crate) async fn run(service: &Arc<MirrorService>, link: &Arc<Link>) {
    futures::join!(assign_partitions(service, link), watch_source(service.node(), link));
}

/// Keeps the workers' partitions in line with the leaders on both sides.
async fn assign_partitions(service: &Arc<MirrorService>, link: &Arc<Link>) {
    let node = service.node();
    let (mut tasks, mut workers) = (JoinSet::new(), BTreeMap::<BrokerId, watch::Sender<Vec<Job>>>::new());
    let (mut known_leadership, mut known_catalog) = (None, Arc::default());
    loop {
        let (leadership, catalog) = (Some(leadership(node)), link.catalog.lock().clone());
        if leadership != known_leadership || !Arc::ptr_eq(&catalog, &known_catalog) {
            let mut jobs = update_cursors(node, link, &catalog, leadership != known_leadership);
            (known_leadership, known_catalog) = (leadership, catalog);
            workers.retain(|broker, worker| jobs.remove(broker).map(|jobs| worker.send_replace(jobs)).is_some());
            for (broker, jobs) in jobs {
                let (sender, jobs) = watch::channel(jobs);
                workers.insert(broker, sender);
                model::spawn_on(&mut tasks, Worker::new(service.clone(), link.clone(), broker, jobs).run());
            }
        }
        while let Some(ended) = tasks.try_join_next() {
            propagate_panic(ended);
        }
        link.meter.sample(|| {
            link.cursors.lock().values().filter_map(|cursor| cursor.active_lag()).fold(0, i64::saturating_add)
        });
        let now_ms = node.env.stable_clock.now_ms();
        service.partitions.beyond_copy.compare(|id| link.cursors.lock().get(&id)?.source_end(now_ms));
        sleep(ASSIGN_INTERVAL).await;
    }
}

/// Returns a value that changes whenever this broker may have other partitions to copy.
fn leadership(node: &Node) -> (u64, Vec<(Option<u64>, u64)>) {
    let shards = node.shards.load();
    let states = shards.values().map(|it| (it.leading_term(node.id()), *it.shard.view().changes().borrow()));
    (node.image().version(), states.collect())
}

/// Creates a cursor for each read-only partition that this broker leads. Returns those to fetch, by the source's leader.
fn update_cursors(node: &Node, link: &Link, catalog: &Catalog, may_be_new: bool) -> BTreeMap<BrokerId, Vec<Job>> {
    let (image, shards) = (node.image(), node.shards.load());
    let (mut cursors, mut jobs) = (link.cursors.lock(), BTreeMap::<BrokerId, Vec<Job>>::new());
    let mut old = std::mem::take(&mut *cursors);
    for (topic, mirrored) in image.mirrored_topics(&link.definition.name).filter(|(it, _)| it.mirrored().is_some()) {
        let source = origin(catalog, topic.name.as_str(), mirrored).ok();
        for (index, place) in topic.numbered() {
            let id = PartitionId { topic: topic.id, index };
            let Some(here) = shards.get(&place.shard) else { continue };
            let partition = here.shard.view().get(id).filter(|it| it.is_open() && it.mirror().is_some());
            let Some((partition, term)) = partition.zip(here.leading_term(node.id())) else { continue };
            let cursor = old.remove(&id).filter(|it| it.term == term && Arc::ptr_eq(&it.partition, &partition));
            let cursor = cursor.unwrap_or_else(|| Arc::new(Cursor::new(partition, here.shard.clone(), term)));
            let is_active = link.is_copied(node, id);
            cursor.set_active(is_active);
            let located = source.and_then(|topic| Some((topic.id, topic.partition(index).ok()?)));
            match located.and_then(|(topic_id, it)| Some((topic_id, it.leader?, it.leader_epoch))) {
                _ if !is_active => {}
                Some((topic_id, leader, epoch)) => {
                    jobs.entry(leader).or_default().push(Job { cursor: cursor.clone(), topic_id, epoch });
                }
                None if located.is_some() => {
                    cursor.set_problem(Some("it has no leader at the source".to_owned()));
                    link.stale_catalog.notify_one();
                }
                None if may_be_new => link.stale_catalog.notify_one(),
                None => {} // `sync` reports a missing topic
            }
            cursors.insert(id, cursor);
        }
    }
    jobs
}

/// Refreshes the source's metadata, and the lag of the partitions for which no fetch has reported it.
async fn watch_source(node: &Node, link: &Link) {
    loop {
        let image = node.image();
        let topics = image.mirrored_topics(&link.definition.name).filter(|(topic, _)| topic.mirrored().is_some());
        let names: Vec<&str> = topics.map(|(topic, _)| topic.name.as_str()).collect();
        // After the last promotion, the source may be switched off.
        let result = if names.is_empty() { Ok(Catalog::default()) } else { link.source.catalog(Some(&names)).await };
        link.set_problems(Activity::Metadata, result.as_ref().err().cloned().into_iter().collect());
        match result.map(Arc::new) {
            Ok(catalog) => {
                *link.catalog.lock() = catalog.clone();
                timeout(MAX_METADATA_AGE, measure_idle_partitions(node, link, &catalog)).await.ok();
            }
            // The address may lead to another cluster now, so nothing is fetched until the id is confirmed.
            Err(_) => *link.catalog.lock() = Arc::default(),
        }
        sleep(MIN_METADATA_AGE).await;
        let is_down = link.is_source_down();
        timeout(if is_down { MAX_METADATA_AGE / 5 } else { MAX_METADATA_AGE }, link.stale_catalog.notified())
            .await
            .ok();
    }
}

async fn measure_idle_partitions(node: &Node, link: &Link, catalog: &Catalog) {
    let now_ms = node.env.stable_clock.now_ms();
    let idle: Vec<Arc<Cursor>> = link.cursors.lock().values().filter(|it| !it.is_fetched(now_ms)).cloned().collect();
    if idle.is_empty() {
        return;
    }
    let keys: BTreeSet<(&str, i32)> = idle.iter().map(|cursor| (&*cursor.key.0, cursor.key.1)).collect();
    let ends = link.source.offsets(catalog, &|topic, index| keys.contains(&(topic, index)), OffsetAt::End).await;
    for cursor in &idle {
        // Only a fetch can confirm that an active partition has all records.
        let end = ends.get(&(cursor.key.0.to_string(), cursor.key.1));
        if let Some(end) = end.filter(|end| !cursor.is_active() || **end > cursor.partition.log.log_end()) {
            cursor.observe(Some(*end), node.env.stable_clock.now_ms());
        }
    }
}
