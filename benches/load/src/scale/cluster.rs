//! Many partitions on three brokers: creating them, keeping them idle, and new leaders after a broker dies or freezes.

use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use rustix::process::Signal;
use testkit::process::{Broker, Cluster};
use tokio::runtime::Runtime;
use tokio::time::{sleep, timeout};

use super::partitions::make_topics;
use super::{mib, print_figure, seconds};
use crate::Failure;
use crate::rows::client;
use testkit::process::Usage;

const BROKERS: usize = 3;
/// The broker that is asked. The other two are taken away, one after the other.
const SURVIVOR: usize = 1;
const LIMIT: Duration = Duration::from_secs(120);

pub(super) fn measure(runtime: &Runtime, binary: &Path, idle: Duration) -> Result<(), Failure> {
    let mut cluster = Cluster::start_as(&vec![Broker::launch().binary(binary); BROKERS])?;
    let address = cluster.broker(SURVIVOR).address();
    let begun = Instant::now();
    runtime.block_on(async {
        make_topics(&address, BROKERS as i16).await?;
        led_without(&address, None).await
    })?;
    print_figure("10,000 partitions on each of three brokers, made", &seconds(begun.elapsed()), "30 s");

    thread::sleep(idle); // the leaders are balanced meanwhile
    let before = usages(&mut cluster)?;
    thread::sleep(idle);
    for (id, (after, before)) in (1..).zip(usages(&mut cluster)?.into_iter().zip(before)) {
        let used = after - before;
        let share = format!("{:.2} %", used.cpu_seconds / idle.as_secs_f64() * 100.0);
        print_figure(&format!("  broker {id} idle, of one core"), &share, "3 %");
        print_figure("    memory", &mib(used.memory_kib), "250 MiB");
    }

    cluster.broker(2).kill()?;
    let dead = Instant::now();
    runtime.block_on(led_without(&address, Some(2)))?;
    print_figure("  led by others after kill -9", &seconds(dead.elapsed()), "2 s");
    cluster.broker(2).restart()?;
    runtime.block_on(in_sync(&address))?;
    print_figure("  all replicas in sync again after", &seconds(dead.elapsed()), "");

    cluster.broker(3).process().signal(Signal::STOP)?;
    let frozen = Instant::now();
    runtime.block_on(led_without(&address, Some(3)))?;
    print_figure("  led by others after SIGSTOP", &seconds(frozen.elapsed()), "2 s");
    Ok(())
}

pub(super) fn usages(cluster: &mut Cluster) -> Result<Vec<Usage>, Failure> {
    let usage = |broker: &mut Broker| Usage::of(broker.process().id()).ok_or_else(|| "a broker is gone".into());
    cluster.brokers_mut().iter_mut().map(usage).collect()
}

/// Waits until each partition has a leader other than this broker.
pub(super) async fn led_without(address: &str, without: Option<i32>) -> Result<(), Failure> {
    until(address, |partition| partition.leader.is_some_and(|leader| Some(leader.0) != without)).await
}

pub(super) async fn in_sync(address: &str) -> Result<(), Failure> {
    until(address, |partition| partition.in_sync.len() == BROKERS).await
}

/// Waits until all partitions meet a condition, as the broker at this address describes them.
async fn until(address: &str, is_right: impl Fn(&client::Partition) -> bool) -> Result<(), Failure> {
    let client = client(address)?;
    let looks = async {
        loop {
            let topics = client.topics().await?;
            if topics.iter().flat_map(|topic| &topic.partitions).all(&is_right) {
                return Ok::<_, Failure>(());
            }
            sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(LIMIT, looks).await.map_err(|_| "partitions are not led, or not in sync, after two minutes")?
}
