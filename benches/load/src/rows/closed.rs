//! Closed loops: each connection has a fixed number of requests in flight, and sends the next one after each response.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use tokio::task::{JoinSet, LocalSet};

use super::{leaders, partitions_of};
use crate::Failure;
use crate::contender::Started;
use crate::exchange::Exchange;
use crate::figures::Figures;
use crate::meter::{Latencies, Meter};
use crate::requests::{Rejected, check_produced, produce_to};

/// The shape of a load.
#[derive(Clone, Copy)]
pub(crate) struct ClosedLoop {
    pub(crate) connections: usize,
    /// The number of requests that a connection has sent without a response.
    pub(crate) in_flight: usize,
    pub(crate) records_per_batch: usize,
    pub(crate) value_bytes: usize,
    /// The number of partitions of the topic.
    pub(crate) partitions: i32,
    /// The number of partitions that a request writes to, with one batch each.
    pub(crate) partitions_per_request: usize,
}

impl ClosedLoop {
    /// Loads the broker, and measures it after a lead-in. Measures again if a cluster moves a partition meanwhile.
    pub(crate) async fn run(
        self,
        broker: &mut Started,
        topic: &str,
        lead_in: Duration,
        measured: Duration,
    ) -> Result<Figures, Failure> {
        loop {
            match self.try_run(broker, topic, lead_in, measured).await {
                Err(error) if Rejected::is_led_elsewhere(&error) => {}
                result => return result,
            }
        }
    }

    async fn try_run(
        self,
        broker: &mut Started,
        topic: &str,
        lead_in: Duration,
        measured: Duration,
    ) -> Result<Figures, Failure> {
        let latencies = Latencies::default();
        let address = broker.address();
        let load = self.send(topic, &address, &latencies, u64::MAX);
        let answers = Meter { latencies: &latencies, lead_in, measured }.measure(load, || broker.usage()).await?;
        let records = (answers.latencies.len() * self.records_per_batch * self.partitions_per_request) as u64;
        Ok(answers.figures(records, self.value_bytes))
    }

    /// Writes records of this total size, and waits until all are acknowledged.
    pub(crate) async fn write(self, topic: &str, address: &str, bytes: u64) -> Result<(), Failure> {
        let requests = bytes.div_ceil((self.records_per_batch * self.value_bytes * self.partitions_per_request) as u64);
        LocalSet::new().run_until(self.send(topic, address, &Latencies::default(), requests)).await
    }

    /// Sends this number of requests in total. In a cluster, a connection has a socket for each leader of its
    /// partitions.
    async fn send(self, topic: &str, address: &str, latencies: &Latencies, requests: u64) -> Result<(), Failure> {
        let leaders = leaders(address, topic).await?;
        let mut shares: BTreeMap<(usize, &str), Vec<i32>> = BTreeMap::new();
        for connection in 0..self.connections {
            for partition in partitions_of(self.partitions, connection, self.connections) {
                let leader = leaders.get(&partition).ok_or("a partition without a leader")?;
                shares.entry((connection, leader)).or_default().push(partition);
            }
        }
        let requests_each = requests.div_ceil(shares.len() as u64);
        let mut tasks = JoinSet::new();
        for ((_, leader), partitions) in shares {
            let exchange = Exchange::connect(leader).await?;
            let request = |partitions| produce_to(topic, partitions, self.records_per_batch, self.value_bytes);
            let frames: Result<Vec<Bytes>, Failure> =
                partitions.chunks(self.partitions_per_request).map(request).collect();
            tasks.spawn_local(exchange_all(exchange, frames?, self.in_flight, requests_each, latencies.clone()));
        }
        while let Some(ended) = tasks.join_next().await {
            ended??;
        }
        Ok(())
    }
}

/// Sends `requests` requests, which repeat these frames, and keeps `in_flight` of them without a response.
async fn exchange_all(
    mut exchange: Exchange,
    frames: Vec<Bytes>,
    in_flight: usize,
    requests: u64,
    latencies: Latencies,
) -> Result<(), Failure> {
    // The first requests fill the connection. Then one more follows each response.
    let mut sent = 0;
    while sent < requests && sent < in_flight as u64 {
        exchange.send(&frames[sent as usize % frames.len()]).await?;
        sent += 1;
    }
    for (_, frame) in (0..requests).zip(frames.iter().cycle().skip(in_flight)) {
        let (answer, sent_at) = exchange.receive().await?;
        latencies.borrow_mut().push(sent_at.elapsed());
        check_produced(answer)?;
        if sent < requests {
            exchange.send(frame).await?;
            sent += 1;
        }
    }
    Ok(())
}
