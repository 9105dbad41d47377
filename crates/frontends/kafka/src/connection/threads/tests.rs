//! Tests of the threads of connections: which one a connection gets, and when it moves.

use std::net::SocketAddr;

use access::{Bound, bind_listener};
use config::{BrokerConfig, Sources};
use disk::SimDisk;
use node::{Env, Lock, Node, Workers};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::task::yield_now;
use tokio::time::timeout;

use super::*;
use crate::Kafka;

/// A broker without background tasks.
struct Running {
    broker: Arc<Broker>,
    _lock: Lock,
}

impl Running {
    async fn stop(self) {
        self.broker.stop_services().await;
    }
}

/// Starts a broker, and a separate listener with two threads whose load is not measured.
async fn start() -> (Running, Arc<ClientThreads>, SocketAddr) {
    let set = vec!["listeners=PLAINTEXT://127.0.0.1:0".to_owned()];
    let config = Arc::new(BrokerConfig::load(&Sources { set, ..Sources::default() }).unwrap());
    let env = Env { disk: Arc::new(SimDisk::new(0)), ..Env::real() };
    let Bound { listener, mut sockets } = bind_listener(&config.listeners()[0], 16, &env).await.unwrap();
    let advertised = [(listener.name.clone(), listener.advertised.clone())].into();
    let workers = Workers::apart(env.executor.clone());
    let (node, _lock) = Node::open(config, env, workers, advertised, None, None).await.unwrap();
    let broker = Broker::new(node, vec![listener.clone()]);
    broker.node().start_shards().await.unwrap();
    let threads = ClientThreads::start_some(&broker, 2).await;
    let socket = sockets.remove(0);
    let address = socket.local_addr().unwrap();
    let kafka = Kafka::new(broker.clone(), Box::new(|_, _, _| unreachable!("no test sends such a request")));
    kafka.listen(listener, socket, threads.clone());
    (Running { broker, _lock }, threads, address)
}

/// Sends `count` requests at once, and checks that their responses arrive in order.
async fn ask(client: &mut TcpStream, count: i32) {
    let mut requests = Vec::new();
    for number in 0..count {
        let (length, api_versions, version, no_client_id) = (10_i32, 18_i16, 0_i16, -1_i16);
        let head = [&length.to_be_bytes()[..], &api_versions.to_be_bytes(), &version.to_be_bytes()].concat();
        requests.extend([&head[..], &number.to_be_bytes(), &no_client_id.to_be_bytes()].concat());
    }
    client.write_all(&requests).await.unwrap();
    for number in 0..count {
        let length = timeout(Duration::from_secs(30), client.read_i32()).await.expect("a response").unwrap();
        let mut response = vec![0; usize::try_from(length).unwrap()];
        client.read_exact(&mut response).await.unwrap();
        assert_eq!(response[..4], number.to_be_bytes());
    }
}

impl ClientThreads {
    /// Waits until each thread has the given number of connections.
    async fn hold(&self, connections: [usize; 2]) {
        while [0, 1].map(|thread: usize| self.threads[thread].metrics().num_alive_tasks()) != connections {
            yield_now().await;
        }
    }
}

#[tokio::test]
async fn connections_move_between_requests_and_none_is_lost() {
    let (running, threads, address) = start().await;
    let (mut first, mut second) =
        (TcpStream::connect(address).await.unwrap(), TcpStream::connect(address).await.unwrap());
    for _ in 0..50 {
        threads.spread(2);
        ask(&mut first, 3).await;
        ask(&mut second, 3).await;
        threads.hold([1, 1]).await;
        threads.spread(0);
        ask(&mut second, 1).await;
        ask(&mut first, 1).await;
        threads.hold([2, 0]).await;
    }
    drop((first, second));
    threads.hold([0, 0]).await;
    running.stop().await;
}

#[tokio::test]
async fn connections_are_spread_while_one_thread_is_busy() {
    let (running, threads, _) = start().await;
    threads.first.spawn(threads.clone().watch(running.broker.clone()));
    // A task that only yields would let its thread poll for events, which does not count as busy time.
    let busy = threads.threads[0].spawn(async {
        loop {
            let began = Instant::now();
            while began.elapsed() < Duration::from_millis(1) {}
            yield_now().await;
        }
    });
    while threads.in_use.load(Ordering::Relaxed) == 0 {
        yield_now().await;
    }
    busy.abort();
    while threads.in_use.load(Ordering::Relaxed) > 0 {
        yield_now().await;
    }
    running.stop().await;
}

#[test]
fn spread_connections_stay_spread_until_the_load_is_clearly_lower() {
    let spread = |is_spread, load| CLIENTS_ALONE.threads(if is_spread { 2 } else { 0 }, &[load]) > 0;
    assert!(!spread(false, 0.3) && spread(true, 0.3));
    assert!(spread(false, 0.4) && !spread(true, 0.1));
}

#[test]
fn a_machine_with_many_cores_uses_the_threads_that_its_load_needs() {
    // Returns the number of threads at which an even load comes to rest.
    let at_rest = |from: usize, load: f64| {
        let next = |in_use: usize| {
            let each = (load / in_use.max(1) as f64).min(1.0);
            CLIENTS_ALONE.threads(in_use, &vec![each; in_use.max(1)]).min(24)
        };
        let rest = (0..8).fold(from, |in_use, _| next(in_use));
        assert_eq!(next(rest), rest, "a load of {load} moves the connections again and again");
        rest
    };
    assert_eq!([0.2, 0.6, 2.0, 5.0, 30.0].map(|load| at_rest(0, load)), [0, 2, 4, 8, 24]);
    assert_eq!([0.1, 0.3, 0.6, 2.0, 30.0].map(|load| at_rest(24, load)), [0, 2, 2, 8, 24]);
    assert_eq!(CLIENTS_ALONE.threads(8, &[0.9, 0.0, 0.0]), 16, "busy connections may share one thread");
}
