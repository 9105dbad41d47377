//! Closed loops: each connection has a fixed number of requests in flight, and sends the next one after each response.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use tokio::task::{JoinSet, LocalSet};
use tokio::time::{Instant, sleep_until};

use super::{leaders, partitions_of};
use crate::Failure;
use crate::contender::Started;
use crate::exchange::Exchange;
use crate::figures::Figures;
use crate::meter::{Answers, Latencies, Meter};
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
    /// The rate to which the load is throttled.
    pub(crate) records_per_second: Option<f64>,
}

impl ClosedLoop {
    /// Loads the broker, and measures it after a lead-in.
    pub(crate) async fn run(
        self,
        broker: &mut Started,
        topic: &str,
        lead_in: Duration,
        measured: Duration,
    ) -> Result<Figures, Failure> {
        let (answers, records) = self.measure(broker, topic, lead_in, measured).await?;
        Ok(answers.figures(records, self.value_bytes))
    }

    /// Returns the responses after a lead-in, and the number of their records. Measures again if a cluster moves a partition
    /// meanwhile.
    pub(crate) async fn measure(
        self,
        broker: &mut Started,
        topic: &str,
        lead_in: Duration,
        measured: Duration,
    ) -> Result<(Answers, u64), Failure> {
        loop {
            let (latencies, plan) = (Latencies::default(), self.plan(topic, &broker.address()).await?);
            let load = self.send(&plan, &latencies, u64::MAX);
            match (Meter { latencies: &latencies, lead_in, measured }).measure(load, || broker.usage()).await {
                Err(error) if Rejected::is_led_elsewhere(&error) => {}
                Err(error) => return Err(error),
                Ok(answers) => {
                    let records = (answers.latencies.len() * plan.records_per_request) as u64;
                    return Ok((answers, records));
                }
            }
        }
    }

    /// Writes records of this total size, and waits until all are acknowledged.
    pub(crate) async fn write(self, topic: &str, address: &str, bytes: u64) -> Result<(), Failure> {
        let plan = self.plan(topic, address).await?;
        let requests = bytes.div_ceil((plan.records_per_request * self.value_bytes) as u64);
        LocalSet::new().run_until(self.send(&plan, &Latencies::default(), requests)).await
    }

    /// Divides the partitions among the connections, unless they would get too few for a request. In a cluster, a connection
    /// has a socket for each leader of its partitions.
    async fn plan(self, topic: &str, address: &str) -> Result<Plan, Failure> {
        let leaders = leaders(address, topic, self.partitions).await?;
        let shares_all = self.partitions_per_request > 1
            && (self.partitions as usize) < self.connections * self.partitions_per_request;
        let mut shares: BTreeMap<(usize, &str), Vec<i32>> = BTreeMap::new();
        for connection in 0..self.connections {
            let (own, of) = if shares_all { (0, 1) } else { (connection, self.connections) };
            for partition in partitions_of(self.partitions, own, of) {
                let leader = leaders.get(&partition).ok_or("a partition without a leader")?;
                shares.entry((connection, leader)).or_default().push(partition);
            }
        }
        let batches = shares.values().map(Vec::len).fold(self.partitions_per_request, usize::min);
        let mut sockets = Vec::new();
        for ((_, leader), mut partitions) in shares {
            partitions.extend_from_within(..batches - 1); // to fill the last request
            let request = |partitions| produce_to(topic, partitions, self.records_per_batch, self.value_bytes);
            sockets.push((leader.to_owned(), partitions.chunks_exact(batches).map(request).collect::<Result<_, _>>()?));
        }
        Ok(Plan { sockets, records_per_request: batches * self.records_per_batch })
    }

    /// Sends this number of requests in total.
    async fn send(self, plan: &Plan, latencies: &Latencies, requests: u64) -> Result<(), Failure> {
        let requests_each = requests.div_ceil(plan.sockets.len() as u64);
        let records_per_turn = (plan.sockets.len() * plan.records_per_request) as f64;
        let interval = self.records_per_second.map(|rate| Duration::from_secs_f64(records_per_turn / rate));
        let mut tasks = JoinSet::new();
        for (leader, frames) in &plan.sockets {
            let (exchange, frames, latencies) = (Exchange::connect(leader).await?, frames.clone(), latencies.clone());
            match interval {
                None => tasks.spawn_local(exchange_all(exchange, frames, self.in_flight, requests_each, latencies)),
                Some(interval) => {
                    tasks.spawn_local(exchange_paced(exchange, frames, self.in_flight, interval, latencies))
                }
            };
        }
        while let Some(ended) = tasks.join_next().await {
            ended??;
        }
        Ok(())
    }
}

/// The requests of a load.
struct Plan {
    /// The address of each socket's broker, and the frames that the socket repeats.
    sockets: Vec<(String, Vec<Bytes>)>,
    records_per_request: usize,
}

/// Sends a request at each interval, unless `in_flight` are without a response.
async fn exchange_paced(
    mut exchange: Exchange,
    frames: Vec<Bytes>,
    in_flight: usize,
    interval: Duration,
    latencies: Latencies,
) -> Result<(), Failure> {
    let (begun, mut sent, mut answered) = (Instant::now(), 0, 0);
    loop {
        tokio::select! {
            biased;
            received = exchange.receive(), if answered < sent => {
                let (answer, sent_at) = received?;
                latencies.borrow_mut().push(sent_at.elapsed());
                check_produced(answer)?;
                answered += 1;
            }
            () = sleep_until(begun + interval.mul_f64(sent as f64)), if sent - answered < in_flight => {
                exchange.send(&frames[sent % frames.len()]).await?;
                sent += 1;
            }
        }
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
