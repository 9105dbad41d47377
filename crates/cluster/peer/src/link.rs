//! A *link* is the state that a connection's task shares with its callers: queued calls, calls without a reply, and
//! instructions for the task (`Orders`).
//!
//! Nothing here waits or does I/O. The connection's task takes work from here, and is woken when there is more.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::sync::Arc;
use std::task::Waker;
use std::time::Duration;

use bytes::Bytes;
use model::{BrokerId, Mutex};
use tokio::sync::oneshot;
use tokio::time::Instant;

use crate::frame::{Goodbye, charge, lane_of};
use crate::handshake::greeting::{Introduction, Purpose};
use crate::{CallError, Identity, Message, Options, Urgency};

/// The time after which a sent call without a reply fails. It is checked at each heartbeat. A caller that wants a
/// shorter timeout can drop the call earlier.
pub const CALL_TIMEOUT: Duration = Duration::from_secs(10);

/// The shared state of one connection.
pub(crate) struct Link {
    /// The number of this link, unique in this process.
    pub(crate) serial: u64,
    pub(crate) broker: BrokerId,
    pub(crate) purpose: Purpose,
    /// True if the broker with the lower id has dialled.
    pub(crate) dialled_by_lower: bool,
    /// The brokers that relay the connection, the nearest first. Empty for a direct connection.
    pub(crate) route: Vec<BrokerId>,
    /// The number of channels that the other end has threads for.
    pub(crate) channels: u8,
    options: Arc<Options>,
    state: Mutex<State>,
}

/// The receiver of a call's reply.
pub(crate) type ReplyReceiver = oneshot::Receiver<Result<Bytes, CallError>>;

/// A call that is to be sent.
pub(crate) struct Outgoing {
    pub(crate) call: u64,
    pub(crate) kind: u8,
    pub(crate) message: Message,
}

/// The next thing to send on a lane.
pub(crate) enum Next {
    Call(Outgoing),
    /// Tells the other end that this call was cancelled.
    Cancelled(u64),
}

/// The orders for the connection's task, besides calls.
pub(crate) struct Orders {
    pub(crate) phase: Phase,
    /// True if no call waits to be sent.
    pub(crate) is_drained: bool,
    /// True if this end must notice quickly that the connection breaks.
    pub(crate) is_watched: bool,
    /// True if a heartbeat with gossip is to be sent at once.
    pub(crate) heartbeat_wanted: bool,
    /// This broker's new identity, to be sent to the other end.
    pub(crate) introduction: Option<Arc<Identity>>,
    /// The brokers to which this broker is directly connected, if the list has changed.
    pub(crate) neighbors: Option<Arc<[BrokerId]>>,
}

/// The phase of a connection. Phases only go forward.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Phase {
    Open,
    /// A better connection exists. Calls in progress, in both directions, finish on this connection, and no new ones
    /// begin.
    Retiring,
    /// Send a good-bye with this reason, and close the connection.
    Leaving(Goodbye, String),
    /// The connection has ended for this reason.
    Ended(String),
}

struct State {
    identity: Arc<Identity>,
    phase: Phase,
    next_call: u64,
    /// The calls without a reply.
    waiting: BTreeMap<u64, Waiting>,
    lanes: [Lane; 2],
    /// False if the connection needs no heartbeats while it has no calls.
    is_watched: bool,
    heartbeat_wanted: bool,
    introduction: Option<Arc<Identity>>,
    /// The brokers to which this broker is directly connected, until the list is sent to the other end.
    own_neighbors: Option<Arc<[BrokerId]>>,
    /// The brokers with which the other end has a direct connection.
    neighbors: Vec<BrokerId>,
    /// Wakes the connection's task.
    task: Option<Waker>,
}

/// A call without a reply.
struct Waiting {
    reply: oneshot::Sender<Result<Bytes, CallError>>,
    /// The time at which the call fails. It is set after the call has been sent.
    deadline: Option<Instant>,
    timeout: Duration,
    lane: Urgency,
    /// The bytes that the call takes from the queue, and then from the window.
    charge: usize,
    /// True once the connection's task has taken the call. Some pieces of it may not have left yet.
    is_sent: bool,
}

/// The calls of one urgency, and their limits.
#[derive(Default)]
struct Lane {
    /// The queued calls, in the order of their numbers.
    queue: VecDeque<Outgoing>,
    queued_bytes: usize,
    /// Bytes of calls that were sent and have no reply. `window_bytes` is the other end's limit for them.
    unanswered_bytes: usize,
    window_bytes: usize,
    /// The calls that were sent and then cancelled.
    cancelled: VecDeque<u64>,
}

/// The limits of the urgent lane are those of the bulk lane divided by this number.
pub(crate) const URGENT_SHARE: usize = 16;

impl Link {
    pub(crate) fn new(
        serial: u64,
        Introduction { purpose, windows, identity, route, channels, .. }: Introduction,
        dialled_by_lower: bool,
        options: Arc<Options>,
    ) -> Arc<Self> {
        let lane = |bytes: u32| Lane { window_bytes: bytes as usize, ..Lane::default() };
        let state = State {
            phase: Phase::Open,
            next_call: 1,
            waiting: BTreeMap::new(),
            lanes: [lane(windows.urgent), lane(windows.bulk)],
            is_watched: true,
            heartbeat_wanted: false,
            introduction: None,
            own_neighbors: None,
            neighbors: Vec::new(),
            task: None,
            identity: Arc::new(identity),
        };
        let broker = state.identity.broker;
        Arc::new(Link { serial, broker, purpose, dialled_by_lower, route, channels, options, state: Mutex::new(state) })
    }

    /// Queues a call. Returns its number, and the receiver of its reply.
    pub(crate) fn queue(
        &self,
        kind: u8,
        urgency: Urgency,
        message: Message,
    ) -> Result<(u64, ReplyReceiver), CallError> {
        let bytes = message.bytes();
        let lane = lane_of(urgency, bytes)?;
        let mut state = self.state.lock();
        if let Phase::Leaving(_, reason) | Phase::Ended(reason) = &state.phase {
            return Err(CallError::Down { to: self.broker, reason: reason.clone() });
        }
        let max = match lane {
            Urgency::Urgent => self.options.queue_bytes / URGENT_SHARE,
            Urgency::Bulk => self.options.queue_bytes,
        };
        let (charge, queued_bytes) = (charge(bytes), state.lanes[lane as usize].queued_bytes);
        if queued_bytes > 0 && queued_bytes + charge > max {
            return Err(CallError::Busy { to: self.broker, queued_bytes });
        }
        let (reply, received) = oneshot::channel();
        let call = state.next_call;
        state.next_call += 1;
        state
            .waiting
            .insert(call, Waiting { reply, deadline: None, timeout: CALL_TIMEOUT, lane, charge, is_sent: false });
        state.lanes[lane as usize].queued_bytes += charge;
        state.lanes[lane as usize].queue.push_back(Outgoing { call, kind, message });
        state.wake();
        Ok((call, received))
    }

    /// Replaces the [`CALL_TIMEOUT`] of a call that was just queued.
    pub(crate) fn set_timeout(&self, call: u64, timeout: Duration) {
        if let Some(waiting) = self.state.lock().waiting.get_mut(&call) {
            (waiting.timeout, waiting.deadline) = (timeout, None);
        }
    }

    /// Cancels a call whose caller no longer waits for the reply.
    pub(crate) fn give_up(&self, call: u64) {
        self.state.lock().forget(call);
    }

    /// Fails calls that have had no reply for too long. The timeout starts when a call has been sent completely, so the
    /// call that is `being_sent` is skipped. Otherwise, on a slow network, calls could time out before they are sent,
    /// and their retries could keep any call from getting through.
    pub(crate) fn expire(&self, now: Instant, being_sent: Option<u64>) {
        let mut state = self.state.lock();
        let mut late = Vec::new();
        for (call, waiting) in state.waiting.iter_mut().filter(|(call, it)| it.is_sent && Some(**call) != being_sent) {
            if *waiting.deadline.get_or_insert(now + waiting.timeout) <= now {
                late.push(*call);
            }
        }
        for waiting in late.into_iter().filter_map(|call| state.forget(call)) {
            waiting.answer(Err(CallError::Timeout));
        }
    }

    /// Passes a reply to its caller. A cancelled call may still get a reply, which is ignored.
    pub(crate) fn answer(&self, call: u64, result: Result<Bytes, CallError>) {
        let mut state = self.state.lock();
        if state.waiting.get(&call).is_none_or(|waiting| !waiting.is_sent) {
            return;
        }
        let Some(waiting) = state.waiting.remove(&call) else { return };
        state.lanes[waiting.lane as usize].unanswered_bytes -= waiting.charge;
        drop(state);
        waiting.answer(result);
    }

    /// Returns the orders for the connection's task. A heartbeat request, a new identity and changed neighbors are each
    /// returned only once. Registers `task` to be woken when there is more work of any kind.
    pub(crate) fn take_orders(&self, task: &Waker) -> Orders {
        let mut state = self.state.lock();
        match &mut state.task {
            Some(known) => known.clone_from(task),
            none => *none = Some(task.clone()),
        }
        let phase = state.phase.clone();
        let is_drained = state.lanes.iter().all(|lane| lane.queue.is_empty());
        let introduction = state.introduction.take();
        let neighbors = state.own_neighbors.take();
        Orders {
            is_watched: state.is_watched || !state.waiting.is_empty() || phase != Phase::Open,
            phase,
            is_drained,
            introduction,
            neighbors,
            heartbeat_wanted: std::mem::take(&mut state.heartbeat_wanted),
        }
    }

    /// Returns the next call or cancellation of a lane, or `None` if the other end's window has no room for the next
    /// call. Call this only after all pieces of the previous call have been prepared, since its cancellation may be
    /// next.
    pub(crate) fn next(&self, lane: Urgency) -> Option<Next> {
        let mut state = self.state.lock();
        let State { lanes, waiting, .. } = &mut *state;
        let lane = &mut lanes[lane as usize];
        // Cancellations go first: they free the room in the window that the next call may need.
        if let Some(call) = lane.cancelled.pop_front() {
            return Some(Next::Cancelled(call));
        }
        let waiting = waiting.get_mut(&lane.queue.front()?.call).expect("what is queued is waited for");
        let unanswered_bytes = lane.unanswered_bytes + waiting.charge;
        if unanswered_bytes > lane.window_bytes && lane.unanswered_bytes > 0 {
            return None;
        }
        waiting.is_sent = true;
        lane.unanswered_bytes = unanswered_bytes;
        lane.queued_bytes -= waiting.charge;
        lane.queue.pop_front().map(Next::Call)
    }

    /// Sets whether the connection needs heartbeats while it has no calls. A relayed one always does, or the relays would
    /// close it.
    pub(crate) fn set_watched(&self, is_watched: bool) {
        let (mut state, is_watched) = (self.state.lock(), is_watched || !self.is_direct());
        if std::mem::replace(&mut state.is_watched, is_watched) != is_watched {
            state.wake();
        }
    }

    /// Requests a heartbeat with gossip at once. The connection breaks if no sign of life follows.
    pub(crate) fn request_heartbeat(&self) {
        let mut state = self.state.lock();
        state.heartbeat_wanted = true;
        state.wake();
    }

    /// Requests that this broker's new identity be sent.
    pub(crate) fn introduce(&self, me: Arc<Identity>) {
        let mut state = self.state.lock();
        state.introduction = Some(me);
        state.wake();
    }

    /// Sends the other end the list of brokers to which this broker is directly connected: at once, or else with the next
    /// frame.
    pub(crate) fn announce_neighbors(&self, neighbors: Arc<[BrokerId]>, at_once: bool) {
        let mut state = self.state.lock();
        state.own_neighbors = Some(neighbors);
        if at_once {
            state.wake();
        }
    }

    pub(crate) fn set_neighbors(&self, mut neighbors: Vec<BrokerId>) {
        neighbors.sort_unstable();
        self.state.lock().neighbors = neighbors;
    }

    /// Returns true if the other end has a direct connection with `broker`.
    pub(crate) fn has_neighbor(&self, broker: BrokerId) -> bool {
        self.state.lock().neighbors.binary_search(&broker).is_ok()
    }

    pub(crate) fn is_direct(&self) -> bool {
        self.route.is_empty()
    }

    /// Returns true if no call of this broker is left on the connection.
    pub(crate) fn has_no_calls(&self) -> bool {
        self.state.lock().waiting.is_empty()
    }

    /// Returns true if this is the connection in use between the two brokers, as far as this end knows.
    pub(crate) fn is_current(&self) -> bool {
        self.state.lock().phase == Phase::Open
    }

    pub(crate) fn has_ended(&self) -> bool {
        matches!(self.state.lock().phase, Phase::Ended(_))
    }

    pub(crate) fn identity(&self) -> Arc<Identity> {
        self.state.lock().identity.clone()
    }

    pub(crate) fn set_identity(&self, identity: Arc<Identity>) {
        self.state.lock().identity = identity;
    }

    /// Retires the connection, since a better one exists.
    pub(crate) fn retire(&self) {
        self.set_phase(Phase::Retiring);
    }

    /// Sends a good-bye and closes the connection.
    pub(crate) fn leave(&self, reason: Goodbye, words: String) {
        self.set_phase(Phase::Leaving(reason, words));
    }

    /// Moves to the next phase. Phases never go back.
    fn set_phase(&self, to: Phase) {
        let mut state = self.state.lock();
        let goes_on = match (&state.phase, &to) {
            (Phase::Open, _) => true,
            (Phase::Retiring, to) => *to != Phase::Retiring,
            (Phase::Leaving(..), to) => matches!(to, Phase::Ended(_)),
            (Phase::Ended(_), _) => false,
        };
        if goes_on {
            state.phase = to;
            state.wake();
        }
    }

    /// Marks the connection as ended, and fails all calls in their order. The connection's task ends soon after.
    pub(crate) fn end(&self, reason: &str) {
        self.set_phase(Phase::Ended(reason.to_owned()));
        let mut state = self.state.lock();
        let waiting = std::mem::take(&mut state.waiting);
        state.lanes = Default::default();
        drop(state);
        for waiting in waiting.into_values() {
            let reason = reason.to_owned();
            let error =
                if waiting.is_sent { CallError::Lost { reason } } else { CallError::Down { to: self.broker, reason } };
            waiting.answer(Err(error));
        }
    }
}

impl State {
    fn wake(&mut self) {
        if let Some(task) = self.task.take() {
            task.wake();
        }
    }

    /// Removes a call. If it was sent already, the other end is told to stop working on it.
    fn forget(&mut self, call: u64) -> Option<Waiting> {
        let waiting = self.waiting.remove(&call)?;
        let lane = &mut self.lanes[waiting.lane as usize];
        if waiting.is_sent {
            lane.unanswered_bytes -= waiting.charge;
            lane.cancelled.push_back(call);
            self.wake();
        } else {
            lane.queued_bytes -= waiting.charge;
            if let Ok(at) = lane.queue.binary_search_by_key(&call, |outgoing| outgoing.call) {
                lane.queue.remove(at);
            }
        }
        Some(waiting)
    }
}

impl Waiting {
    fn answer(self, result: Result<Bytes, CallError>) {
        self.reply.send(result).unwrap_or_default(); // the caller may have gone
    }
}

impl fmt::Debug for Link {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Link {} with broker {}", self.serial, self.broker)
    }
}
