//! The clients of the memory benchmark. After an error, a client looks up its partition's leader and reconnects.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use client::Client;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::sleep;

use crate::Failure;
use crate::exchange::Exchange;
use crate::requests::{FETCH_BYTES, check_produced, fetch, fetched, produce_to};

pub(super) const TOPIC: &str = "load";
pub(super) const PARTITIONS: i32 = 96;

/// The size of each record. A batch of one such record is just below `message.max.bytes`.
const VALUE_BYTES: usize = (1 << 20) - 1024;

/// The size of the large request, just below `socket.request.max.bytes`.
const LARGE_REQUEST_MIB: usize = 96;

/// The default of `max.in.flight.requests.per.connection`.
const IN_FLIGHT: usize = 5;

/// The backoff after an error, and the pause of a slow reader.
const BACKOFF: Duration = Duration::from_millis(500);

#[derive(Clone, Copy, Debug)]
pub(super) enum Role {
    /// Sends batches of 1 MiB as fast as they are acknowledged.
    Producer,
    /// Sends one request of [`LARGE_REQUEST_MIB`].
    LargeProducer,
    /// Follows twelve partitions.
    Consumer,
    /// Requests 50 MiB, and reads 8 KiB per second.
    SlowReader,
}

/// The state that all clients share.
pub(super) struct Clients {
    client: Client,
    /// A request with one batch, for each partition.
    requests: Vec<Bytes>,
    pub(super) produced_bytes: Cell<u64>,
    pub(super) consumed_bytes: Cell<u64>,
    pub(super) is_large_request_done: Cell<bool>,
    /// The number of errors, by their messages.
    pub(super) errors: RefCell<BTreeMap<String, u64>>,
}

impl Clients {
    pub(super) fn new(client: Client) -> Result<Rc<Self>, Failure> {
        let request = |partition| produce_to(TOPIC, &[partition], 1, VALUE_BYTES);
        Ok(Rc::new(Clients {
            client,
            requests: (0..PARTITIONS).map(request).collect::<Result<_, _>>()?,
            produced_bytes: Cell::default(),
            consumed_bytes: Cell::default(),
            is_large_request_done: Cell::default(),
            errors: RefCell::default(),
        }))
    }

    /// Starts `count` clients on the current `LocalSet`.
    pub(super) fn start(self: &Rc<Self>, role: Role, count: usize) {
        for partition in (0..PARTITIONS).cycle().take(count) {
            let clients = self.clone();
            tokio::task::spawn_local(async move {
                while let Err(error) = clients.run(role, partition).await {
                    *clients.errors.borrow_mut().entry(format!("{role:?}: {error}")).or_default() += 1;
                    sleep(BACKOFF).await;
                }
            });
        }
    }

    async fn run(&self, role: Role, partition: i32) -> Result<(), Failure> {
        let (address, led) = self.leader(partition).await?;
        match role {
            Role::Producer => self.produce(&address, partition).await,
            Role::LargeProducer => self.produce_large(&address, &led).await,
            Role::Consumer => self.consume(&address, &led[..led.len().min(12)]).await,
            Role::SlowReader => read_slowly(&address, &led).await,
        }
    }

    /// Returns the address of a partition's leader, and all partitions that it leads, starting with this one.
    async fn leader(&self, partition: i32) -> Result<(String, Vec<i32>), Failure> {
        let partitions = self.client.topic(TOPIC).await?.partitions;
        let leader = partitions.iter().find(|it| it.index == partition).and_then(|it| it.leader).ok_or("no leader")?;
        let mut led: Vec<i32> = partitions.iter().filter(|it| it.leader == Some(leader)).map(|it| it.index).collect();
        led.sort_by_key(|index| (index - partition).rem_euclid(PARTITIONS));
        let brokers = self.client.describe_cluster().await?.brokers;
        let broker = brokers.iter().find(|broker| broker.id == leader).ok_or("no leader")?;
        Ok((broker.address.to_string(), led))
    }

    async fn produce(&self, address: &str, partition: i32) -> Result<(), Failure> {
        let (mut exchange, request) = (Exchange::connect(address).await?, &self.requests[partition as usize]);
        for _ in 1..IN_FLIGHT {
            exchange.send(request).await?;
        }
        loop {
            exchange.send(request).await?;
            check_produced(exchange.receive().await?.0)?;
            self.produced_bytes.update(|bytes| bytes + VALUE_BYTES as u64);
        }
    }

    async fn produce_large(&self, address: &str, partitions: &[i32]) -> Result<(), Failure> {
        let request = produce_to(TOPIC, partitions, LARGE_REQUEST_MIB / partitions.len(), VALUE_BYTES)?;
        let mut exchange = Exchange::connect(address).await?;
        exchange.send(&request).await?;
        check_produced(exchange.receive().await?.0)?;
        self.is_large_request_done.set(true);
        Ok(())
    }

    async fn consume(&self, address: &str, partitions: &[i32]) -> Result<(), Failure> {
        let mut exchange = Exchange::connect(address).await?;
        let mut offsets: BTreeMap<i32, i64> = partitions.iter().map(|partition| (*partition, 0)).collect();
        loop {
            exchange.send(&fetch(TOPIC, &Vec::from_iter(offsets.clone()), FETCH_BYTES)?).await?;
            for part in fetched(exchange.receive().await?.0)? {
                *offsets.entry(part.partition).or_default() += i64::try_from(part.records)?;
                self.consumed_bytes.update(|bytes| bytes + part.bytes);
            }
        }
    }
}

async fn read_slowly(address: &str, partitions: &[i32]) -> Result<(), Failure> {
    let mut stream = TcpStream::connect(address).await?;
    let from: Vec<(i32, i64)> = partitions.iter().map(|partition| (*partition, 0)).collect();
    stream.write_all(&fetch(TOPIC, &from, FETCH_BYTES)?).await?;
    while stream.read(&mut [0; 4096]).await? > 0 {
        sleep(BACKOFF).await;
    }
    Ok(())
}
