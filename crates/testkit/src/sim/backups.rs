//! The trouble of an object store, and the checks of backups at the end of a run.

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bucket::{Bucket, Condition, Keys, Parts, Reading, SimStore, Store, Version};
use bytes::Bytes;
use disk::SimDisk;
use tokio::time::{Instant, sleep};

use super::client::Context;
use super::fault::Down;
use super::heal;
use super::promises::Rule;
use super::run::start_all;
use super::scenario::{BUCKET_KEY, BackupTrial};
use super::tampering::BucketOfAll;
use super::world::Phase;

/// The time within which each broker has taken a step of its backup.
const STEP_TIME: Duration = Duration::from_secs(3);

/// The store as one process sees it. A killed broker takes a moment to end here, but a real one sends no more requests.
pub(crate) struct StoreOfMachine {
    store: Arc<dyn Store>,
    disk: SimDisk,
}

impl StoreOfMachine {
    pub(crate) fn connect(bucket: &BucketOfAll, disk: &SimDisk) -> Arc<dyn Store> {
        Arc::new(StoreOfMachine { store: bucket.seen.clone(), disk: disk.clone() })
    }

    fn if_alive(&self) -> io::Result<&dyn Store> {
        if self.disk.crashed() { Err(io::Error::other("simulated: the process has ended")) } else { Ok(&*self.store) }
    }
}

impl Store for StoreOfMachine {
    fn put(&self, name: &str, parts: Parts<'_>) -> io::Result<()> {
        self.if_alive()?.put(name, parts)
    }

    fn put_if(&self, name: &str, bytes: Bytes, condition: Condition<'_>) -> io::Result<Version> {
        self.if_alive()?.put_if(name, bytes, condition)
    }

    fn get(&self, name: &str) -> io::Result<(Bytes, Version)> {
        self.store.get(name)
    }

    fn read(&self, name: &str, range: Range<u64>) -> Reading {
        self.store.read(name, range)
    }

    fn list(&self, folder: &str, after: Option<&str>) -> io::Result<Vec<(String, u64)>> {
        self.store.list(folder, after)
    }

    fn delete(&self, name: &str) -> io::Result<()> {
        self.if_alive()?.delete(name)
    }
}

/// Makes the store unreachable from time to time, loses its responses, and lets it execute writes late or twice.
pub(crate) async fn trouble_store(context: Context, store: Arc<SimStore>, trial: Option<BackupTrial>) {
    let mut rng = context.world.rng();
    while context.world.phase() == Phase::Faults {
        sleep(rng.millis(200..3_000)).await;
        let count = 1 + rng.index(3) as u32;
        match rng.index(if trial == Some(BackupTrial::LostObjects) { 7 } else { 5 }) {
            0 => store.lose_responses(count),
            1 => store.delay_writes(count),
            2 => store.duplicate_writes(4 * count),
            3 => store.deliver(),
            4 => {
                store.set_unreachable(true);
                sleep(rng.millis(100..5_000)).await;
                store.set_unreachable(false);
            }
            _ => {
                let names = store.names("brokers");
                for _ in 0..count.min(names.len() as u32) {
                    context.world.count("deleted objects");
                    store.remove(rng.pick::<String>(&names));
                }
            }
        }
    }
    store.lose_responses(0);
    store.delay_writes(0);
    store.duplicate_writes(0);
    store.deliver();
}

/// Waits until the brokers have repaired their backups, so that `tidelog remote verify` finds nothing.
async fn expect_restorable(context: &Context, store: &Arc<SimStore>) {
    let keys = Keys::parse(BUCKET_KEY.as_bytes()).expect("the key is long enough");
    let (bucket, begun) = (Bucket::new(store.clone(), keys, context.world.random.clone()), Instant::now());
    loop {
        sleep(STEP_TIME).await;
        match backup::verify(&bucket, &mut |_| {}) {
            Ok(found) if found.problems.is_empty() && found.restorable_ms.len() == context.fleet.nodes().len() => {
                return;
            }
            found if begun.elapsed() > heal::RECOVERY_TIMEOUT => {
                return context.world.report(Rule::NotHealed, format!("the backups can't be restored: {found:?}"));
            }
            _ => {}
        }
    }
}

/// Lets all brokers lose their machines, and restores them. In a cluster their backups may end at different entries: the
/// first broker misses the last records, and the second one dies before it has uploaded them.
pub(crate) async fn restore_all(context: &Context, store: &Arc<SimStore>) -> bool {
    expect_restorable(context, store).await;
    let (mut rng, mut nodes) = (context.world.rng(), context.fleet.nodes().to_vec());
    if nodes.len() >= 3 && rng.one_in(2) {
        let [first, second] = [(); 2].map(|()| nodes.swap_remove(rng.index(nodes.len())));
        first.down(Down::Stop).await;
        heal::is_led(context, Some(first.id())).await;
        // A shard with one replica may have just moved to it. The manual names that limit.
        let is_replicated = context.topics.all().iter().all(|topic| topic.replicas >= 3);
        second.down(if is_replicated { Down::Kill } else { Down::Stop }).await;
    }
    for node in &nodes {
        node.down(Down::Stop).await;
    }
    context.fleet.nodes().iter().for_each(|node| node.lose_disk());
    start_all(context, context.fleet.nodes(), "from the bucket").await
}
