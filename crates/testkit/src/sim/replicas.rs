//! A check at the end of a run: the replicas of a partition are the same, byte for byte.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Duration;

use disk::{Disk, Open, SimDisk};
use record::{BatchHeader, BatchView};
use tokio::time::{Instant, sleep};

use super::client::{Admin, Context, Fetcher};
use super::promises::Rule;
use super::topics::SimPartition;

/// The timeout for the last records to reach every replica, counted from the last progress. Long entries and whole
/// copies of a replica may take longer over a slow link.
const SYNC_TIMEOUT: Duration = Duration::from_secs(20);

/// Batches by their base offsets.
type Batches = BTreeMap<i64, Vec<u8>>;

/// Waits until all replicas of each partition are the same. Reports partitions whose replicas still differ when their
/// brokers make no more progress.
pub(crate) async fn expect_equal(context: &Context) {
    let (mut before, mut end) = (0, Instant::now() + SYNC_TIMEOUT);
    let (mut admin, mut fetcher) = (Admin::new(context, "comparer"), Fetcher::new(context, "comparer"));
    let topics = context.topics.all();
    for place in topics.iter().flat_map(|topic| topic.places()) {
        while let Err(what) = compare(context, &mut admin, &mut fetcher, &place).await {
            let held = held_bytes(context);
            if held != before {
                (before, end) = (held, Instant::now() + SYNC_TIMEOUT);
            }
            if Instant::now() >= end {
                context.world.report(Rule::ReplicasDiffer, format!("{}: {what}", place.at));
                break;
            }
            sleep(Duration::from_millis(200)).await;
        }
    }
}

/// Returns the size of all partition logs, and of replicas that are still being copied. A change means progress.
fn held_bytes(context: &Context) -> u64 {
    let of_partitions = |disk: &SimDisk, dir: PathBuf| -> u64 {
        let partitions = disk.list(&dir).unwrap_or_default();
        let files = partitions.iter().flat_map(|it| disk.list(&dir.join(&it.name)).unwrap_or_default());
        files.map(|file| file.len).sum()
    };
    let of_broker = |disk: SimDisk| -> u64 {
        let below = |dir: &str| disk.list(Path::new(dir)).unwrap_or_default().into_iter().map(|entry| entry.name);
        let logs = below("data/topics").map(|topic| Path::new("data/topics").join(topic));
        let copies = below("data/groups").map(|group| Path::new("data/groups").join(group).join("catch-up"));
        logs.chain(copies).map(|dir| of_partitions(&disk, dir)).sum()
    };
    context.fleet.nodes().iter().map(|node| of_broker(node.disk())).sum()
}

/// Reports a broker whose replica of the controller had committed entries that its leader lacks.
pub(crate) fn expect_no_fork(context: &Context) {
    for node in context.fleet.nodes() {
        if node.disk().exists(Path::new("data/groups/0/distrusted")).unwrap_or(false) {
            context
                .world
                .report(Rule::ControllerForked, format!("broker {} has other metadata than its leader", node.id()));
        }
    }
}

async fn compare(
    context: &Context,
    admin: &mut Admin,
    fetcher: &mut Fetcher,
    place: &SimPartition,
) -> Result<(), String> {
    let holders = admin.replicas(place).await.map_err(|_| "no broker says where it is".to_owned())?;
    if !context.may_have_replicas(place.topic.replicas, holders.len()) {
        return Err(format!("{} replicas are wanted, it is on {holders:?}", place.topic.replicas));
    }
    let mut replicas = replicas(context, place);
    replicas.retain(|(id, _)| holders.contains(id));
    if replicas.len() != holders.len() {
        let found: Vec<i32> = replicas.iter().map(|(id, _)| *id).collect();
        return Err(format!("it should be on {holders:?}, and is on {found:?}"));
    }
    // Each broker removes deleted records at its own time, and a power cut may bring some back. So they are not
    // compared.
    let (start, _) = fetcher.bounds(place).await.ok_or("nobody says where it begins")?;
    let is_deleted = |batch: &[u8]| BatchHeader::copy_of(batch).is_none_or(|head| head.last_offset() < start);
    replicas.iter_mut().for_each(|(_, batches)| batches.retain(|_, batch| !is_deleted(batch)));
    // Each broker decides which tiered segments it keeps. After copying the leader's state, it may have any of them.
    if context.fleet.nodes().iter().any(|node| node.has_bucket()) {
        let tiered_end = fetcher.tiered_end(place).await.ok_or("nobody says what the bucket has")?;
        let offsets = replicas.iter().map(|(_, batches)| BTreeSet::from_iter(batches.keys().copied()));
        let common = offsets.reduce(|one, other| &one & &other).unwrap_or_default();
        for (_, batches) in &mut replicas {
            batches.retain(|offset, _| *offset >= tiered_end || common.contains(offset));
        }
    }
    let Some(((first, expected), others)) = replicas.split_first() else { return Ok(()) };
    for (other, batches) in others {
        let (mut one, mut another) = (expected.iter(), batches.iter());
        loop {
            match (one.next(), another.next()) {
                (None, None) => break,
                (one, another) if one == another => {}
                (one, another) => {
                    let (one, another) = (one.map(|(offset, _)| offset), another.map(|(offset, _)| offset));
                    return Err(format!(
                        "broker {first} has a batch at {one:?}, broker {other} has one at {another:?}, or another one"
                    ));
                }
            }
        }
    }
    Ok(())
}

/// Returns the brokers' replicas of a partition. After a move to another shard, the old directory, which has another
/// name, may stay for a while. It gets no new records. So the current one is the one that ends last: before this check,
/// the run has written a record to each partition.
fn replicas(context: &Context, place: &SimPartition) -> Vec<(i32, Batches)> {
    let parent = PathBuf::from(format!("data/topics/{}", place.topic.name));
    let name = format!("{}-{}", place.index, place.topic.id);
    let mut by_name = BTreeMap::<String, Vec<(i32, Batches)>>::new();
    for node in context.fleet.nodes() {
        let disk = node.disk();
        for entry in disk.list(&parent).unwrap_or_default().into_iter().filter(|entry| entry.name.starts_with(&name)) {
            if let Some(batches) = batches(&disk, &parent.join(&entry.name)) {
                by_name.entry(entry.name).or_default().push((node.id(), batches));
            }
        }
    }
    let end = |replicas: &Vec<(i32, Batches)>| {
        let last = |(_, batches): &(i32, Batches)| batches.keys().next_back().copied();
        (replicas.iter().filter_map(last).max(), replicas.len())
    };
    by_name.into_values().max_by_key(end).unwrap_or_default()
}

/// Reads the batches in a directory. Returns `None` if it cannot be read.
fn batches(disk: &SimDisk, dir: &Path) -> Option<Batches> {
    let mut batches = Batches::new();
    for entry in disk.list(dir).ok()?.into_iter().filter(|entry| entry.name.ends_with(".log")) {
        let file = disk.open(&dir.join(&entry.name), Open::Read).ok()?;
        let mut bytes = vec![0; entry.len as usize];
        file.read_exact_at(&mut bytes, 0).ok()?;
        batches.extend(BatchView::all(&bytes).map(|batch| (batch.head().base_offset(), batch.bytes().to_vec())));
    }
    Some(batches)
}
