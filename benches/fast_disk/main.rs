//! Measures the share of a fast disk's bandwidth that a broker can use.
//!
//! The broker has the real threads of a large machine, and a simulated NVMe disk. A small machine can't produce gigabytes per
//! second, so the disk is slowed down in all respects. That equals a faster CPU.
//!
//! Run `cargo bench -p broker --bench fast_disk`. With `--profile test` it builds sooner, and is fast enough.

mod device;

use std::error::Error;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use broker::{Env, Running};
use client::{Client, ClientError, NewTopic, Options, Topic};
use config::{BrokerConfig, Sources};
use disk::SimDisk;
use model::{Clock, SystemClock};
use record::BatchBuilder;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use device::{QueuedDevice, Speed};

const NVME: Speed =
    Speed { latency: Duration::from_micros(100), bandwidth: 3_000_000_000, queue_depth: 32, copy_rate: 4_000_000_000 };

/// The factor by which the disk is slowed down.
const SLOWDOWN: u32 = 20;

const BATCH_BYTES: usize = 64 << 10;
const CONNECTIONS: usize = 32;
const REQUESTS_IN_FLIGHT: usize = 5;

/// The number of bytes that are produced before the measurement, so that the journal recycles its files.
const LEAD_IN_BYTES: u64 = 1 << 30;

/// The number of bytes that are measured. They take several checkpoints.
const MEASURED_BYTES: u64 = 2 << 30;

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    for (cores, partitions) in [(2, 12), (2, 1000), (16, 12), (16, 1000)] {
        let percent = 100.0 * share_of_bandwidth(cores, partitions).await?;
        println!("cpu.cores={cores}, {partitions} partitions: {percent:.0} % of half the disk's bandwidth");
    }
    Ok(())
}

/// Returns the produced bytes per second, as a share of half the disk's bandwidth: each byte is written twice.
async fn share_of_bandwidth(cores: usize, partitions: i32) -> Result<f64, Box<dyn Error>> {
    let slow = |rate| rate / u64::from(SLOWDOWN);
    let speed = Speed {
        latency: NVME.latency * SLOWDOWN,
        bandwidth: slow(NVME.bandwidth),
        copy_rate: slow(NVME.copy_rate),
        ..NVME
    };
    let set = ["data-dir=data", "listeners=PLAINTEXT://127.0.0.1:0", &format!("cpu.cores={cores}")].map(str::to_owned);
    let config = BrokerConfig::load(&Sources { set: set.into(), ..Sources::default() })?;
    let env = Env { disk: Arc::new(SimDisk::new(0).on(Arc::new(QueuedDevice::new(speed)))), ..Env::real() };
    let running = Running::start_for_kafka(Arc::new(config), env).await?;
    let client = Client::new(vec![running.broker.access.listeners[0].advertised.clone()], Options::default());
    let name = "load".to_owned();
    client.create_topic(&NewTopic { name: name.clone(), partitions: Some(partitions), ..NewTopic::default() }).await?;
    let (topic, batches) = (Arc::new(client.created_topic(&name).await?), Arc::new(AtomicU64::new(0)));
    let mut producers = JoinSet::new();
    for client in (0..CONNECTIONS).map(|_| client.another()) {
        for _ in 0..REQUESTS_IN_FLIGHT {
            producers.spawn(produce(client.clone(), topic.clone(), batches.clone()));
        }
    }
    let reach = async |bytes| {
        while batches.load(Ordering::Relaxed) * (BATCH_BYTES as u64) < bytes {
            sleep(Duration::from_millis(10)).await;
        }
        Instant::now()
    };
    let measure = async {
        let begun = reach(LEAD_IN_BYTES).await;
        reach(LEAD_IN_BYTES + MEASURED_BYTES).await - begun
    };
    let time = tokio::select! {
        biased;
        time = measure => time,
        Some(failed) = producers.join_next() => return Err(failed?.into()),
    };
    producers.shutdown().await;
    running.stop().await;
    Ok(MEASURED_BYTES as f64 / time.as_secs_f64() / (speed.bandwidth as f64 / 2.0))
}

/// Writes batches to the partitions in turn, and counts them. Returns only after an error.
async fn produce(client: Client, topic: Arc<Topic>, batches: Arc<AtomicU64>) -> ClientError {
    let value = vec![0; BATCH_BYTES]; // the simulated disk needs no memory for zeros
    let batch = BatchBuilder::new().record(SystemClock.now_ms(), None, Some(&value)).build().expect("it is small");
    loop {
        let partition = batches.fetch_add(1, Ordering::Relaxed) % topic.partitions.len() as u64;
        if let Err(error) = client.append(&topic, partition as i32, batch.clone()).await {
            return error;
        }
    }
}
