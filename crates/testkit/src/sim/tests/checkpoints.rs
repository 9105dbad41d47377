//! Checkpoints of a broker with up to 1,000 busy partitions: their number, the bound on the journal, and power cuts.

use std::time::Duration;

use model::Clock;
use record::{BatchBuilder, BatchView};
use tokio::time::sleep;
use wire::StrBytes;
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use wire::messages::{ProduceRequest, TopicName};

use super::operator::{cluster, create, until};
use crate::sim::client::{Connection, Context};
use crate::sim::fault::Down;
use crate::sim::fleet::address;
use crate::sim::run::{in_simulated_time, start_all};

const MIB: usize = 1 << 20;
const TOPIC: &str = "busy";

/// Starts a broker whose checkpoints are due after 1 MiB, and creates the topic.
async fn broker_with(seed: u64, partitions: i32, burst_mib: usize) -> Context {
    let burst = format!("journal.burst.bytes={}", burst_mib * MIB);
    let settings = ["journal.checkpoint.bytes=1048576", &burst, "shards.per.broker=2", "log.index.interval.bytes=100"];
    let context = cluster(seed, 1, &settings).await;
    create(&context, TOPIC, partitions, 1).await;
    until("open", async || write(&context, partitions, &[0]).await.iter().all(Option::is_some)).await;
    context
}

/// Writes a record to each partition in one request. Returns the offsets of those that were acknowledged.
async fn write(context: &Context, partitions: i32, value: &[u8]) -> Vec<Option<i64>> {
    let now_ms = context.fleet.nodes()[0].clock().now_ms();
    let batch = BatchBuilder::new().record(now_ms, None, Some(value)).build().unwrap();
    let data = |index| PartitionProduceData::default().with_index(index).with_records(Some(batch.clone()));
    let name = TopicName(StrBytes::from_static_str(TOPIC));
    let topic = TopicProduceData::default().with_name(name).with_partition_data((0..partitions).map(data).collect());
    let request = ProduceRequest::default().with_acks(-1).with_timeout_ms(5_000).with_topic_data(vec![topic]);
    let mut offsets = vec![None; partitions as usize];
    if let Ok(mut connection) = Connection::open(context, &address(1), "client")
        && let Ok(answer) = connection.call(9, &request).await
    {
        for written in answer.responses[0].partition_responses.iter().filter(|it| it.error_code == 0) {
            offsets[written.index as usize] = Some(written.base_offset);
        }
    }
    offsets
}

/// Writes 40 MiB, with a pause after each half MiB. Returns the number of checkpoints, and the journal's largest size in MiB.
fn checkpoints_for(partitions: i32, burst_mib: usize, pause: Duration) -> (u64, usize) {
    in_simulated_time(1, async move {
        let context = broker_with(1, partitions, burst_mib).await;
        let broker = context.fleet.nodes()[0].broker().unwrap();
        let (value, mut largest) = (vec![7; MIB / 2 / partitions as usize], 0);
        for _ in 0..80 {
            assert!(write(&context, partitions, &value).await.iter().all(Option::is_some));
            largest = largest.max(broker.journal.live_bytes());
            sleep(pause).await;
        }
        (broker.maintenance.counters.checkpoints.times().count(), largest as usize / MIB)
    })
}

#[test]
fn checkpoints_grow_with_the_busy_partitions_only_under_load_and_within_a_bound() {
    let few = checkpoints_for(4, 8, Duration::ZERO);
    let many = checkpoints_for(1000, 8, Duration::ZERO);
    let bounded = checkpoints_for(1000, 2, Duration::ZERO);
    let slow = checkpoints_for(1000, 8, Duration::from_secs(1));
    let all = format!("few {few:?}, many {many:?}, bounded {bounded:?}, slow {slow:?}");
    assert!(many.0 <= few.0 / 2 && many.0 <= slow.0 / 2, "{all}");
    assert!(few.1 <= 3 && slow.1 <= 3 && bounded.1 <= 3 && many.1 > 3, "{all}");
}

/// `POWER_CUTS=50` makes a longer run.
#[test]
fn power_cuts_with_1000_busy_partitions_lose_no_acknowledged_record() {
    const PARTITIONS: i32 = 1000;
    const CUTS_PER_BROKER: u64 = 5;
    let cuts = std::env::var("POWER_CUTS").map_or(CUTS_PER_BROKER, |cuts| cuts.parse().unwrap());
    for seed in 0..cuts / CUTS_PER_BROKER {
        in_simulated_time(seed, async move {
            let context = broker_with(seed, PARTITIONS, 8).await;
            let (node, mut acknowledged) = (&context.fleet.nodes()[0], Vec::new());
            for _ in 0..CUTS_PER_BROKER {
                let disk = node.disk();
                disk.crash_at(context.world.rng().within(1..20_000));
                while !disk.crashed() {
                    let value = format!("<{}>", acknowledged.len()).repeat(50).into_bytes();
                    acknowledged.push((write(&context, PARTITIONS, &value).await, value));
                    let pause = context.world.rng().millis(0..500);
                    sleep(pause).await;
                }
                node.down(Down::PowerCut).await;
                assert!(start_all(&context, context.fleet.nodes(), "after a power cut").await);
                let shards = node.broker().unwrap().shards.load_full();
                let mut partitions: Vec<_> = shards.values().flat_map(|here| here.shard.view().all()).collect();
                partitions.retain(|partition| partition.topic.as_str() == TOPIC);
                assert_eq!(partitions.len(), PARTITIONS as usize);
                for partition in partitions {
                    for (offsets, value) in &acknowledged {
                        let Some(offset) = offsets[partition.id.index as usize] else { continue };
                        let bytes = partition.log.read(offset, 1, true).unwrap().concat();
                        let is_there = BatchView::new(&bytes).unwrap().head().base_offset() == offset
                            && bytes[..bytes.len() - 1].ends_with(value); // the last byte counts the headers
                        assert!(is_there, "seed {seed}: offset {offset} of {}", partition.id);
                    }
                }
            }
            assert!(acknowledged.iter().filter(|(offsets, _)| offsets.iter().all(Option::is_some)).count() >= 10);
        });
    }
}
