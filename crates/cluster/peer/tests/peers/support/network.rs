//! A network in memory. Its connections have delays and limited speed, and can be cut, paused and tampered with.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use model::{HostPort, Mutex};
use peer::{BoxFuture, Dialer, Peers, Stream};
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, ReadHalf, WriteHalf, duplex, split};
use tokio::sync::watch;
use tokio::task::AbortHandle;
use tokio::time::sleep;

use super::SeededRandom;

/// The maximum number of bytes in flight in one direction.
const ON_THE_WAY: usize = 64 << 10;

/// Changes the bytes of a connection. The arguments are the direction (true: from the dialling end), the number of
/// bytes that went before, and the bytes.
pub(crate) type Tamper = Arc<dyn Fn(bool, usize, &mut [u8]) + Send + Sync>;

#[derive(Default)]
pub(crate) struct Network(Mutex<State>);

#[derive(Default)]
struct State {
    /// The brokers whose ports are open.
    doors: BTreeMap<HostPort, Peers>,
    wires: Vec<Wire>,
    /// The pairs of addresses that can't reach each other: attempts to connect get no response.
    holes: BTreeSet<(HostPort, HostPort)>,
    /// The directions in which large packets are lost.
    small_mtu: BTreeSet<(HostPort, HostPort)>,
    dials: usize,
    slowest: Duration,
    bytes_per_ms: Option<usize>,
    tamper: Option<Tamper>,
}

/// A connection between two brokers.
struct Wire {
    from: HostPort,
    to: HostPort,
    /// The task that carries the bytes.
    carry: AbortHandle,
    /// True while the connection is paused.
    held: watch::Sender<bool>,
}

impl Network {
    pub(crate) fn new() -> Arc<Self> {
        Arc::default()
    }

    /// A network on which each piece takes up to this long.
    pub(crate) fn slow(slowest: Duration) -> Arc<Self> {
        let state = State { slowest, ..State::default() };
        Arc::new(Network(Mutex::new(state)))
    }

    /// A network that carries this many bytes a millisecond, in each direction of each connection.
    pub(crate) fn narrow(bytes_per_ms: usize) -> Arc<Self> {
        let state = State { bytes_per_ms: Some(bytes_per_ms), ..State::default() };
        Arc::new(Network(Mutex::new(state)))
    }

    pub(crate) fn tamper(&self, tamper: Tamper) {
        self.0.lock().tamper = Some(tamper);
    }

    pub(crate) fn open(&self, at: &HostPort, peers: Peers) {
        self.0.lock().doors.insert(at.clone(), peers);
    }

    pub(crate) fn close(&self, at: &HostPort) {
        self.0.lock().doors.remove(at);
    }

    /// Returns the number of attempts to connect so far.
    pub(crate) fn dials(&self) -> usize {
        self.0.lock().dials
    }

    /// Returns the live connections, each as the dialling and the dialled end.
    pub(crate) fn wires(&self) -> Vec<(String, String)> {
        let state = self.0.lock();
        let live = state.wires.iter().filter(|wire| !wire.carry.is_finished());
        live.map(|wire| (wire.from.host.clone(), wire.to.host.clone())).collect()
    }

    /// Breaks all connections.
    pub(crate) fn cut(&self) {
        self.0.lock().wires.drain(..).for_each(|wire| wire.carry.abort());
    }

    /// Pauses the existing connections without breaking them.
    pub(crate) fn hold(&self) {
        for wire in &self.0.lock().wires {
            wire.held.send_replace(true);
        }
    }

    /// Pauses the connections between two addresses, and lets no new ones come about.
    pub(crate) fn part(&self, one: &HostPort, other: &HostPort) {
        self.hold();
        let holes = &mut self.0.lock().holes;
        holes.extend([(one.clone(), other.clone()), (other.clone(), one.clone())]);
    }

    /// Like [`Network::part`], but leaves the connections between other addresses alone.
    pub(crate) fn break_link(&self, one: &HostPort, other: &HostPort) {
        let (mut state, link) = (self.0.lock(), [(one.clone(), other.clone()), (other.clone(), one.clone())]);
        for wire in state.wires.iter().filter(|wire| link.contains(&(wire.from.clone(), wire.to.clone()))) {
            wire.held.send_replace(true);
        }
        state.holes.extend(link);
    }

    /// Lets new connections stall at the first large write from one address to another.
    pub(crate) fn lose_large_packets(&self, from: &HostPort, to: &HostPort) {
        self.0.lock().small_mtu.insert((from.clone(), to.clone()));
    }

    /// Ends all pauses. Held data is delivered too.
    pub(crate) fn heal(&self) {
        let mut state = self.0.lock();
        state.holes.clear();
        for wire in &state.wires {
            wire.held.send_replace(false);
        }
    }

    fn connect(&self, from: &HostPort, to: &HostPort) -> io::Result<Option<Box<dyn Stream>>> {
        let mut state = self.0.lock();
        state.dials += 1;
        if state.holes.contains(&(from.clone(), to.clone())) {
            return Ok(None);
        }
        let door = state.doors.get(to).cloned().ok_or(ErrorKind::ConnectionRefused)?;
        let ((near, near_side), (far_side, far)) = (duplex(ON_THE_WAY), duplex(ON_THE_WAY));
        let ((from_near, to_near), (from_far, to_far)) = (split(near_side), split(far_side));
        let (held, is_held) = watch::channel(false);
        let way = |outward: bool| Direction {
            outward,
            carried: 0,
            has_small_mtu: state.small_mtu.contains(&if outward {
                (from.clone(), to.clone())
            } else {
                (to.clone(), from.clone())
            }),
            lots: SeededRandom(Mutex::new(state.dials as u64 * 2 + u64::from(outward))),
            slowest: state.slowest,
            bytes_per_ms: state.bytes_per_ms,
            tamper: state.tamper.clone(),
            is_held: is_held.clone(),
        };
        let (there, back) = (way(true), way(false));
        let carry = tokio::spawn(async move {
            tokio::select! {
                biased;
                () = there.carry(from_near, to_far) => {}
                () = back.carry(from_far, to_near) => {}
            }
        });
        state.wires.push(Wire { from: from.clone(), to: to.clone(), carry: carry.abort_handle(), held });
        drop(state);
        door.attach(Box::new(far), SocketAddr::from(([10, 0, 0, 1], 1024)));
        Ok(Some(Box::new(near)))
    }
}

/// The dialer of one broker.
pub(crate) struct Line {
    pub(crate) network: Arc<Network>,
    pub(crate) from: HostPort,
}

impl std::fmt::Debug for Line {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Line from {}", self.from)
    }
}

impl Dialer for Line {
    fn dial(&self, to: &HostPort) -> BoxFuture<io::Result<Box<dyn Stream>>> {
        let (network, from, to) = (self.network.clone(), self.from.clone(), to.clone());
        Box::pin(async move {
            match network.connect(&from, &to)? {
                Some(stream) => Ok(stream),
                None => std::future::pending().await,
            }
        })
    }
}

/// One direction of a connection.
struct Direction {
    outward: bool,
    carried: usize,
    has_small_mtu: bool,
    lots: SeededRandom,
    slowest: Duration,
    bytes_per_ms: Option<usize>,
    tamper: Option<Tamper>,
    is_held: watch::Receiver<bool>,
}

impl Direction {
    async fn carry(mut self, mut from: ReadHalf<DuplexStream>, mut to: WriteHalf<DuplexStream>) {
        let mut buffer = vec![0; 16 << 10];
        loop {
            let Ok(read @ 1..) = from.read(&mut buffer).await else { return };
            self.is_held.wait_for(|held| !held).await.unwrap();
            if !self.slowest.is_zero() {
                let share = (self.lots.next() % 1000) as u32;
                sleep(self.slowest * share / 1000).await;
            }
            if let Some(bytes_per_ms) = self.bytes_per_ms {
                sleep(Duration::from_micros((read * 1000 / bytes_per_ms) as u64)).await;
            }
            if let Some(tamper) = &self.tamper {
                tamper(self.outward, self.carried, &mut buffer[..read]);
            }
            self.carried += read;
            if self.has_small_mtu && read > 1400 {
                drop(to.write_all(&buffer[..1400]).await); // small writes may have come before
                return std::future::pending().await;
            }
            if to.write_all(&buffer[..read]).await.is_err() {
                return;
            }
        }
    }
}
