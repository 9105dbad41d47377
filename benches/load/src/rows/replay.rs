//! Reading a whole topic, again and again. A single pass would end before Java has compiled the code that it runs.

use std::time::{Duration, Instant};

use tokio::task::{JoinSet, LocalSet};

use super::partitions_of;
use crate::Failure;
use crate::contender::Started;
use crate::exchange::Exchange;
use crate::figures::Figures;
use crate::requests::{fetch, fetched};

/// Reads all partitions of the topic, at most `max_bytes` in a response, for at least `time`.
pub(super) async fn run(
    broker: &mut Started,
    (topic, partitions): (&'static str, i32),
    connections: usize,
    max_bytes: i32,
    time: Duration,
) -> Result<Figures, Failure> {
    let mut total = Total::default();
    let (begun, before) = (Instant::now(), broker.usage());
    let address = broker.address();
    let all = LocalSet::new();
    let read = all.run_until(async {
        let mut tasks = JoinSet::new();
        for number in 0..connections {
            let exchange = Exchange::connect(&address).await?;
            let own = partitions_of(partitions, number, connections);
            tasks.spawn_local(read_all(exchange, topic, own, max_bytes, begun + time));
        }
        while let Some(read) = tasks.join_next().await {
            total.add(read??);
        }
        Ok::<(), Failure>(())
    });
    read.await?;
    let usage = broker.usage().zip(before).map(|(after, before)| after - before);
    Ok(Figures::new(begun.elapsed(), total.records, total.bytes, total.latencies).with_usage(usage))
}

#[derive(Default)]
struct Total {
    records: u64,
    bytes: u64,
    latencies: Vec<Duration>,
}

impl Total {
    fn add(&mut self, other: Total) {
        self.records += other.records;
        self.bytes += other.bytes;
        self.latencies.extend(other.latencies);
    }
}

/// Reads these partitions to their ends, and begins again if that is before `until`.
async fn read_all(
    mut exchange: Exchange,
    topic: &str,
    partitions: Vec<i32>,
    max_bytes: i32,
    until: Instant,
) -> Result<Total, Failure> {
    let mut offsets: Vec<(i32, i64)> = Vec::new();
    let mut total = Total::default();
    while !offsets.is_empty() || Instant::now() < until {
        if offsets.is_empty() {
            offsets.extend(partitions.iter().map(|partition| (*partition, 0)));
        }
        exchange.send(&fetch(topic, &offsets, max_bytes)?).await?;
        let (answer, sent) = exchange.receive().await?;
        total.latencies.push(sent.elapsed());
        // Like a consumer, it asks last for the partitions that have just had their turn.
        for part in fetched(answer)?.into_iter().filter(|part| part.records > 0) {
            total.records += part.records;
            total.bytes += part.bytes;
            offsets.retain(|(partition, _)| *partition != part.partition);
            offsets.extend(part.next.map(|next| (part.partition, next)));
        }
    }
    Ok(total)
}
