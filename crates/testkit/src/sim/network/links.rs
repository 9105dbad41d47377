//! The network between the brokers' machines: the links between them, and the process that listens on each machine. A
//! link has a direction, so that a network partition can stop the messages of one broker only.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use disk::SimDisk;
use model::Mutex;
use peer::Stream;
use tokio::sync::{mpsc, watch};
use tokio::task::AbortHandle;

use crate::sim::rng::Rng;
use crate::sim::trace::Trace;

/// The largest packet that a link with a wrong MTU carries.
const SMALL_MTU: usize = 1400;

/// The channel on which a process accepts connections from other brokers, each with the address that it comes from.
pub(crate) type Listener = mpsc::Sender<(Box<dyn Stream>, SocketAddr)>;

/// The state of a process, as the network sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ProcessState {
    /// The process runs, or is frozen.
    Alive,
    /// The process is dead, and its machine rejects connections.
    Dead,
    /// The machine is off, and does not answer.
    Silent,
}

/// A process of a broker, as the network sees it. Each start of the broker is another process.
#[derive(Clone)]
pub(crate) struct BrokerProcess {
    /// The broker's id.
    pub(crate) id: i32,
    /// The disk of this process. Once it has crashed, the process is dead or its machine has no power. So nothing that
    /// the process still sends may leave the machine.
    pub(crate) power: SimDisk,
    pub(crate) state: watch::Receiver<ProcessState>,
}

/// The network between the brokers' machines.
pub(crate) struct Links {
    pub(super) trace: Arc<Trace>,
    rng: Mutex<Rng>,
    state: Mutex<State>,
    /// Notifies waiting tasks that links were repaired, or that a process has begun to listen.
    changed: watch::Sender<()>,
    last_number: Mutex<u64>,
    /// False if a cut link stays cut.
    repairs: bool,
}

#[derive(Default)]
struct State {
    /// Links that are cut, each as sender and receiver.
    cut: BTreeSet<(i32, i32)>,
    /// Links that lose large packets.
    small_mtu: BTreeSet<(i32, i32)>,
    /// The additional delay of each link.
    slow: BTreeMap<(i32, i32), Duration>,
    /// The current or last process on each machine, and its channel if it accepts connections.
    listeners: BTreeMap<i32, (BrokerProcess, Option<Listener>)>,
    /// The traffic that each machine has sent.
    sent: BTreeMap<i32, Traffic>,
    /// Open connections, each with its two machines.
    connections: Vec<(i32, i32, AbortHandle)>,
}

/// The traffic of one broker to the others.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Traffic {
    /// Writes to connections. One may hold several frames.
    pub(crate) messages: u64,
    pub(crate) bytes: u64,
}

/// The result of an attempt to connect.
pub(super) enum Attempt {
    /// The process that listens there, and the channel for the connection.
    Accepted(BrokerProcess, Listener),
    Rejected,
    /// No response. A later attempt may succeed.
    Silence,
}

impl Links {
    pub(crate) fn new(trace: Arc<Trace>, rng: Rng, repairs: bool) -> Arc<Links> {
        let (rng, state) = (Mutex::new(rng), Mutex::default());
        Arc::new(Links { trace, rng, state, changed: watch::Sender::default(), last_number: Mutex::default(), repairs })
    }

    pub(super) fn rng(&self) -> Rng {
        self.rng.lock().fork()
    }

    /// Returns a new number for a connection. No connection of a client has it in the trace: those have the broker's id
    /// in the upper half of their numbers.
    pub(super) fn next_number(&self) -> u64 {
        let mut last_number = self.last_number.lock();
        *last_number += 1;
        *last_number
    }

    /// Registers a new process that listens on a machine. Returns the sender of its state, and the process itself.
    pub(crate) fn listen(
        &self,
        id: i32,
        power: SimDisk,
        listener: Listener,
    ) -> (watch::Sender<ProcessState>, BrokerProcess) {
        let (sender, state) = watch::channel(ProcessState::Alive);
        let process = BrokerProcess { id, power, state };
        self.state.lock().listeners.insert(id, (process.clone(), Some(listener)));
        self.changed.send_replace(());
        (sender, process)
    }

    /// Stops accepting connections on a machine.
    pub(crate) fn close(&self, id: i32) {
        if let Some((_, listener)) = self.state.lock().listeners.get_mut(&id) {
            *listener = None;
        }
    }

    pub(super) fn attempt(&self, from: i32, to: i32) -> Attempt {
        let state = self.state.lock();
        // TCP's handshake needs both directions.
        let is_cut = state.cut.contains(&(from, to)) || state.cut.contains(&(to, from));
        match state.listeners.get(&to) {
            None => Attempt::Rejected,
            Some((process, _))
                if is_cut || process.power.crashed() && *process.state.borrow() != ProcessState::Dead =>
            {
                Attempt::Silence
            }
            Some((process, _)) if *process.state.borrow() == ProcessState::Silent => Attempt::Silence,
            Some((process, Some(listener))) if *process.state.borrow() == ProcessState::Alive => {
                Attempt::Accepted(process.clone(), listener.clone())
            }
            Some(_) => Attempt::Rejected,
        }
    }

    /// Counts bytes that a machine sends. They may continue an earlier message.
    pub(super) fn count(&self, from: i32, bytes: usize, is_new_message: bool) {
        let mut state = self.state.lock();
        let sent = state.sent.entry(from).or_default();
        sent.messages += u64::from(is_new_message);
        sent.bytes += bytes as u64;
    }

    /// Returns the traffic of each machine that has sent something since the last call.
    pub(crate) fn take_traffic(&self) -> Vec<Traffic> {
        std::mem::take(&mut self.state.lock().sent).into_values().collect()
    }

    pub(super) fn is_cut(&self, from: i32, to: i32) -> bool {
        self.state.lock().cut.contains(&(from, to))
    }

    /// Returns true if this many bytes, sent at once, do not arrive.
    pub(super) fn loses(&self, from: i32, to: i32, bytes: usize) -> bool {
        self.is_cut(from, to) || (bytes > SMALL_MTU && self.state.lock().small_mtu.contains(&(from, to)))
    }

    /// Returns the additional delay of a link, if it was given one.
    pub(super) fn slowness(&self, from: i32, to: i32) -> Option<Duration> {
        self.state.lock().slow.get(&(from, to)).copied()
    }

    /// Returns a receiver that is notified when links were repaired, or when a process has begun to listen. Call it
    /// before looking at a link, so that no change is missed.
    pub(super) fn changes(&self) -> watch::Receiver<()> {
        self.changed.subscribe()
    }

    /// Cuts links, each given as sender and receiver. Connections stay open, and their bytes wait for [`Links::repair`].
    pub(crate) fn cut(&self, routes: impl IntoIterator<Item = (i32, i32)>) {
        self.state.lock().cut.extend(routes);
    }

    /// Lets links lose large packets. A connection stalls at the first one.
    pub(crate) fn lower_mtu(&self, routes: impl IntoIterator<Item = (i32, i32)>) {
        self.state.lock().small_mtu.extend(routes);
    }

    /// Adds a delay to links. A delay of zero removes their random delays too.
    pub(crate) fn slow_down(&self, routes: impl IntoIterator<Item = (i32, i32)>, by: Duration) {
        self.state.lock().slow.extend(routes.into_iter().map(|route| (route, by)));
    }

    /// Registers an open connection, so that a fault can break it.
    pub(super) fn register(&self, one: i32, other: i32, task: AbortHandle) {
        let mut state = self.state.lock();
        if state.connections.len() == state.connections.capacity() {
            state.connections.retain(|(_, _, task)| !task.is_finished());
        }
        state.connections.push((one, other, task));
    }

    /// Breaks each connection of a machine with a probability of 1 in `one_in`. Both ends are told, and bytes in flight
    /// are lost.
    pub(crate) fn break_connections(&self, of: i32, rng: &mut Rng, one_in: u64) {
        let state = self.state.lock();
        let mine =
            state.connections.iter().filter(|(one, other, task)| (*one == of || *other == of) && !task.is_finished());
        mine.filter(|_| rng.one_in(one_in)).for_each(|(_, _, task)| task.abort());
    }

    /// Restores links and their usual speed.
    pub(crate) fn repair(&self, routes: impl IntoIterator<Item = (i32, i32)>) {
        let mut state = self.state.lock();
        for route in routes.into_iter().filter(|_| self.repairs) {
            state.cut.remove(&route);
            state.small_mtu.remove(&route);
            state.slow.remove(&route);
        }
        drop(state);
        self.changed.send_replace(());
    }
}
