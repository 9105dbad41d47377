//! The table of known and connected brokers. It decides which of two connections between the same brokers stays, and
//! does no I/O.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;

use model::{BrokerId, HostPort};
use tokio::sync::Notify;
use tokio::time::Instant;

use super::channels::Channels;
use super::history::History;
use super::identity_check::{check_cluster, in_use};
use super::relay::Route;
use crate::connection::End;
use crate::frame::Goodbye;
use crate::handshake::greeting::{Introduction, MAX_RELAYS, Purpose, Reason, Rejection};
use crate::link::Link;
use crate::{CallError, Identity, LinkFault, Options, PeerState};

/// The number of replaced processes that are remembered for each broker.
const MAX_REPLACED: usize = 8;

/// The known and connected brokers, and all connections.
pub(crate) struct Table {
    pub(crate) me: Arc<Identity>,
    options: Arc<Options>,
    entries: BTreeMap<BrokerId, Entry>,
    /// All connections by serial, including those that are retiring and those that a broker has opened for a single
    /// call before it joins.
    links: BTreeMap<u64, Arc<Link>>,
    next_serial: u64,
    /// The serials of the incoming connections that were opened for a single call (`Peers::ask`).
    asking: BTreeSet<u64>,
    /// The brokers whose connections have heartbeats even without calls. `None` means all.
    watched: Option<BTreeSet<BrokerId>>,
    always_watched: BTreeSet<BrokerId>,
    pub(crate) is_stopping: bool,
}

/// A broker that is known or connected.
struct Entry {
    /// The address to dial. `None` for a broker that is not in the list of known brokers, but has connected to this
    /// one.
    address: Option<HostPort>,
    link: Option<Arc<Link>>,
    channels: Channels,
    state: PeerState,
    /// True if a live process was seen at `address`: this broker has dialled it there successfully, or the process has
    /// reported that address as its own. Only then does a refused connection mean that the process is dead.
    has_met: bool,
    /// True if the last connection timed out in silence, or was relayed. A refused connection then does not prove that
    /// the process is dead. The death of a process breaks its connections immediately, so a refusal after silence comes
    /// from a firewall or a restarted machine. The end of a relayed connection says nothing about the process.
    fell_silent: bool,
    /// The incarnations of the broker's earlier processes that were replaced while they still counted as connected. If
    /// one of them reconnects, two processes are running on copies of the same data directory.
    replaced: VecDeque<u64>,
    /// Wakes the task that keeps the connection.
    changed: Arc<Notify>,
    /// True while a task keeps the connection.
    has_keeper: bool,
    /// The last fault that was logged about this broker.
    last_fault: String,
    history: History,
}

/// The next step of the task that keeps a connection.
pub(crate) enum Step {
    /// Dial, but not before this time has passed.
    Dial(HostPort, Duration),
    /// Wait, since there is a direct connection.
    Wait,
    /// End, since the broker is no longer known.
    Leave,
}

impl Table {
    pub(crate) fn new(me: Identity, options: Arc<Options>) -> Self {
        let (entries, links) = (BTreeMap::new(), BTreeMap::new());
        Table {
            me: Arc::new(me),
            options,
            entries,
            links,
            next_serial: 1,
            asking: BTreeSet::new(),
            watched: None,
            always_watched: BTreeSet::new(),
            is_stopping: false,
        }
    }

    /// Returns the state of the connection with each broker.
    pub(crate) fn states(&self) -> BTreeMap<BrokerId, PeerState> {
        self.entries.iter().map(|(id, entry)| (*id, entry.state.clone())).collect()
    }

    /// Replaces the list of known brokers. Returns those that need a new task to keep their connection.
    pub(crate) fn set_addresses(&mut self, mut brokers: BTreeMap<BrokerId, HostPort>) -> Vec<BrokerId> {
        brokers.remove(&self.me.broker);
        for (id, entry) in &mut self.entries {
            if entry.address.is_some() && !brokers.contains_key(id) {
                entry.address = None;
                entry.changed.notify_one();
                if let Some(link) = &entry.link {
                    link.leave(Goodbye::Dropped, format!("broker {} does not know this broker", self.me.broker));
                }
            }
        }
        let mut without_keeper = Vec::new();
        for (id, address) in brokers {
            let entry = self.entries.entry(id).or_insert_with(Entry::new);
            if entry.address.as_ref() != Some(&address) {
                entry.has_met = entry.link.as_ref().is_some_and(|link| link.identity().address == address);
                entry.address = Some(address);
                entry.changed.notify_one();
            }
            if !std::mem::replace(&mut entry.has_keeper, true) {
                without_keeper.push(id);
            }
        }
        without_keeper
    }

    /// See [`Peers::set_watched`](super::Peers::set_watched).
    pub(crate) fn set_watched(&mut self, brokers: BTreeSet<BrokerId>) {
        self.watched = Some(brokers);
        self.pairs().for_each(|link| link.set_watched(self.watches(link.broker)));
    }

    /// See [`Peers::keep_watching`](super::Peers::keep_watching).
    pub(crate) fn keep_watching(&mut self, id: BrokerId) {
        self.always_watched.insert(id);
        self.link(id).iter().for_each(|link| link.set_watched(true));
    }

    fn watches(&self, id: BrokerId) -> bool {
        self.always_watched.contains(&id) || self.watched.as_ref().is_none_or(|watched| watched.contains(&id))
    }

    /// Tests the connection with the broker that follows `last` in the order of ids. Returns that broker.
    pub(crate) fn probe_after(&self, last: BrokerId) -> BrokerId {
        let later = self.entries.range((Bound::Excluded(last), Bound::Unbounded));
        let next = later.chain(&self.entries).find_map(|(_, entry)| entry.link.as_ref());
        next.inspect(|link| link.request_heartbeat()).map_or(last, |link| link.broker)
    }

    /// Returns the next step of the task that keeps a broker's connection, and the signal that wakes it.
    pub(crate) fn next_step(&mut self, id: BrokerId) -> (Step, Arc<Notify>) {
        let Some(entry) = self.entries.get_mut(&id) else { return (Step::Leave, Arc::default()) };
        let changed = entry.changed.clone();
        match (&entry.address, &entry.link) {
            (None, link) => {
                entry.has_keeper = false;
                if link.is_none() {
                    self.entries.remove(&id);
                }
                (Step::Leave, changed)
            }
            (Some(_), Some(link)) if link.is_direct() => (Step::Wait, changed),
            (Some(address), Some(_)) => (Step::Dial(address.clone(), entry.history.hold_down()), changed),
            (Some(address), None) => (Step::Dial(address.clone(), Duration::ZERO), changed),
        }
    }

    /// Returns the time since which a broker has been connected, if it is.
    pub(crate) fn up_since(&self, id: BrokerId) -> Option<Instant> {
        match self.entries.get(&id)?.state {
            PeerState::Up { since, .. } => Some(since),
            PeerState::Down { .. } => None,
        }
    }

    /// Returns the connection for calls to a broker.
    pub(crate) fn link(&self, to: BrokerId) -> Result<&Arc<Link>, CallError> {
        if self.is_stopping {
            return Err(CallError::Stopped);
        }
        if to == self.me.broker {
            return Err(CallError::Myself);
        }
        let entry = self.entries.get(&to).ok_or(CallError::Unknown(to))?;
        match (&entry.link, &entry.state) {
            (Some(link), _) => Ok(link),
            (None, PeerState::Down { reason, .. }) => Err(CallError::Down { to, reason: reason.clone() }),
            (None, PeerState::Up { .. }) => Err(CallError::Down { to, reason: "it has just disconnected".to_owned() }),
        }
    }

    pub(super) fn channels(&mut self, id: BrokerId) -> Option<&mut Channels> {
        self.entries.get_mut(&id).map(|entry| &mut entry.channels)
    }

    /// Returns all connections.
    pub(crate) fn links(&self) -> impl Iterator<Item = &Arc<Link>> {
        self.links.values()
    }

    /// Returns the current connection with each other broker. Excludes connections that are retiring or were opened for
    /// a single call.
    pub(crate) fn pairs(&self) -> impl Iterator<Item = &Arc<Link>> {
        self.entries.values().filter_map(|entry| entry.link.as_ref())
    }

    /// Sends all connected brokers the list of brokers to which this broker is directly connected. A shorter list goes out at
    /// once, or they would keep asking for a relay that is gone. A longer one can wait for the next frame, which spares a
    /// starting cluster a message to each broker for each new connection.
    fn announce_neighbors(&self, is_shorter: bool) {
        let neighbors: Arc<[BrokerId]> = self.pairs().filter(|link| link.is_direct()).map(|link| link.broker).collect();
        self.pairs().for_each(|link| link.announce_neighbors(neighbors.clone(), is_shorter));
    }

    /// Returns the address of a broker with which this one has a direct connection.
    pub(super) fn neighbor_address(&self, id: BrokerId) -> Option<HostPort> {
        let entry = self.entries.get(&id)?;
        let link = entry.link.as_ref().filter(|link| link.is_direct())?;
        Some(entry.address.clone().unwrap_or_else(|| link.identity().address.clone()))
    }

    /// Returns the routes to broker `id` if it is not connected, the shortest first. Each route extends the route to a
    /// broker that has a direct connection with `id`.
    pub(super) fn routes_to(&self, id: BrokerId) -> Vec<Route> {
        if self.link(id).is_ok() {
            return Vec::new();
        }
        let route = |last: &Arc<Link>| {
            let relays = [&last.route[..], &[last.broker]].concat();
            let is_usable = relays.len() <= MAX_RELAYS && !relays.contains(&id);
            Some(Route { first: self.neighbor_address(relays[0]).filter(|_| is_usable)?, relays })
        };
        let mut routes: Vec<Route> = self.pairs().filter(|link| link.has_neighbor(id)).filter_map(route).collect();
        routes.sort_by_key(|route| route.relays.len());
        routes
    }

    pub(crate) fn link_faults(&self) -> Vec<(BrokerId, LinkFault)> {
        self.entries.iter().filter_map(|(id, entry)| Some((*id, entry.history.fault(entry.link.as_deref())?))).collect()
    }

    /// Registers a connection whose handshake has succeeded. If two connections between the same brokers exist, the
    /// better one is kept for calls.
    ///
    /// # Errors
    /// The rejection to send to the other end. If this broker has dialled, [`Reason::Duplicate`] is never returned: the
    /// worse connection is retired gracefully instead, since the other end may already be making calls on it.
    pub(crate) fn register(&mut self, them: Introduction, dialled_by_me: bool) -> Result<Arc<Link>, Rejection> {
        let later = |words: &str| Rejection { reason: Reason::Later, words: words.to_owned() };
        if self.is_stopping {
            return Err(later("the broker is being shut down"));
        }
        let (identity, purpose) = (&them.identity, them.purpose);
        let dialled_by_lower = (self.me.broker < identity.broker) == dialled_by_me;
        let accepted = match purpose {
            Purpose::Pair => self.check_duplicate(identity, (them.route.is_empty(), dialled_by_lower)),
            Purpose::Ask if !dialled_by_me && self.asking.len() >= self.options.max_asking => {
                return Err(later("too many brokers are connecting; try again"));
            }
            Purpose::Ask | Purpose::Relay => self.check_id(identity),
            Purpose::Channel(_)
                if self.link(identity.broker).is_ok_and(|main| main.identity().is_process(identity)) =>
            {
                Ok(())
            }
            Purpose::Channel(_) => return Err(later("a channel needs a main connection")),
        };
        if accepted.is_err()
            && let Ok(current) = self.link(identity.broker)
        {
            current.request_heartbeat(); // it may have broken unnoticed while it rested
        }
        let is_better = match accepted {
            Err(rejection) if rejection.reason == Reason::Duplicate && dialled_by_me => false,
            accepted => accepted.map(|()| true)?,
        };
        let id = identity.broker;
        let link = Link::new(self.next_serial, them, dialled_by_lower, self.options.clone());
        self.next_serial += 1;
        self.links.insert(link.serial, link.clone());
        match purpose {
            Purpose::Ask if dialled_by_me => {}
            Purpose::Ask | Purpose::Relay => drop(self.asking.insert(link.serial)),
            Purpose::Pair if is_better => {
                link.set_watched(self.watches(id));
                self.entries.entry(id).or_insert_with(Entry::new).connect(link.clone(), dialled_by_me);
                self.announce_neighbors(false);
            }
            Purpose::Pair => link.retire(),
            Purpose::Channel(number) => {
                self.entries.entry(id).or_insert_with(Entry::new).channels.add(number, link.clone(), dialled_by_me);
            }
        }
        Ok(link)
    }

    /// Rejects a connection if the current one is better. Connections between the same two processes are ranked by
    /// three criteria in turn: direct beats relayed, dialled by the lower broker id beats dialled by the higher, and
    /// newer beats older. `rank` holds the first two criteria for the new connection.
    fn check_duplicate(&self, identity: &Identity, rank: (bool, bool)) -> Result<(), Rejection> {
        self.check_id(identity)?;
        let current = self.entries.get(&identity.broker).and_then(|entry| entry.link.as_ref());
        let Some(current) = current.filter(|link| !link.has_ended()) else { return Ok(()) };
        if current.identity().is_process(identity) && (current.is_direct(), current.dialled_by_lower) > rank {
            let words = "there is a connection already".to_owned();
            Err(Rejection { reason: Reason::Duplicate, words })
        } else {
            Ok(())
        }
    }

    /// Rejects a broker if another living process uses its node id. A process that was restarted on the same data
    /// directory may replace its predecessor, since only one process can have the directory open. And the process at the
    /// broker's known address replaces one elsewhere, which has taken the id while the broker was unreachable.
    fn check_id(&self, identity: &Identity) -> Result<(), Rejection> {
        let Some(entry) = self.entries.get(&identity.broker) else { return Ok(()) };
        let Some(current) = entry.link.as_ref().filter(|link| !link.has_ended()) else { return Ok(()) };
        let current = current.identity();
        let was_replaced = entry.replaced.contains(&identity.incarnation); // then its data directory was copied
        let is_owner = entry.address.as_ref() == Some(&identity.address) && current.address != identity.address;
        let is_other = current.directory != identity.directory && !is_owner;
        if is_other || was_replaced { Err(in_use(&current)) } else { Ok(()) }
    }

    /// Removes a connection that has ended.
    pub(crate) fn ended(&mut self, link: &Arc<Link>, end: &End) {
        self.links.remove(&link.serial);
        self.asking.remove(&link.serial);
        let Some(entry) = self.entries.get_mut(&link.broker) else { return };
        if !entry.link.as_ref().is_some_and(|current| Arc::ptr_eq(current, link)) {
            return;
        }
        let gone = matches!(end, End::Goodbye { gone: true, .. });
        match end {
            End::Broken(reason) | End::Silent(reason) => {
                tracing::warn!(broker = %link.broker, reason, "the connection with a broker is lost")
            }
            _ => tracing::info!(broker = %link.broker, reason = end.words(), "the connection with a broker ended"),
        }
        entry.link = None;
        entry.channels.close(end.words());
        entry.fell_silent = matches!(end, End::Silent(_)) || !link.is_direct();
        if link.is_direct() {
            entry.history.failed(end.words());
        }
        entry.state = PeerState::Down { reason: end.words().to_owned(), gone, stopped: gone, since: Instant::now() };
        entry.changed.notify_one();
        if entry.address.is_none() && !entry.has_keeper {
            self.entries.remove(&link.broker);
        }
        if link.is_direct() {
            self.announce_neighbors(true);
        }
    }

    /// Notes a failed attempt to connect. Returns true if this fault was not logged before.
    pub(crate) fn failed(&mut self, id: BrokerId, words: &str, rejected: bool) -> bool {
        let Some(entry) = self.entries.get_mut(&id) else { return false };
        if entry.link.as_ref().is_none_or(|link| !link.is_direct()) {
            entry.history.failed(words);
        }
        if entry.link.is_some() {
            return false;
        }
        let may_mean_gone = entry.has_met && !entry.fell_silent && self.options.rejection_means_gone;
        let is_gone = entry.state.is_gone() || (rejected && may_mean_gone);
        let since = match entry.state {
            PeerState::Down { since, .. } => since,
            PeerState::Up { .. } => Instant::now(),
        };
        entry.state =
            PeerState::Down { reason: words.to_owned(), gone: is_gone, stopped: entry.state.has_stopped(), since };
        let is_new = entry.last_fault != words;
        words.clone_into(&mut entry.last_fault);
        is_new
    }

    /// Handles a new identity of the other end, which has learnt its cluster id.
    pub(crate) fn reintroduced(&mut self, link: &Link, identity: Identity) {
        if let Err(words) = check_cluster(&self.me, &identity) {
            tracing::warn!(broker = %link.broker, "{words}");
            return link.leave(Goodbye::OtherCluster, words);
        }
        let identity = Arc::new(identity);
        link.set_identity(identity.clone());
        if let Some(entry) = self.entries.get_mut(&link.broker)
            && entry.link.as_ref().is_some_and(|current| current.serial == link.serial)
            && let PeerState::Up { identity: known, .. } = &mut entry.state
        {
            *known = identity;
        }
    }

    /// Changes this broker's identity, after it has learnt its cluster id.
    pub(crate) fn set_me(&mut self, me: Identity) {
        self.me = Arc::new(me);
        for link in self.links.values() {
            match check_cluster(&self.me, &link.identity()) {
                Ok(()) => link.introduce(self.me.clone()),
                Err(words) => {
                    tracing::warn!(broker = %link.broker, "{words}");
                    link.leave(Goodbye::OtherCluster, words);
                }
            }
        }
    }
}

impl Entry {
    fn new() -> Self {
        Entry {
            address: None,
            link: None,
            channels: Channels::default(),
            state: PeerState::Down {
                reason: "there was no connection yet".to_owned(),
                gone: false,
                stopped: false,
                since: Instant::now(),
            },
            has_met: false,
            fell_silent: false,
            replaced: VecDeque::new(),
            changed: Arc::default(),
            has_keeper: false,
            last_fault: String::new(),
            history: History::default(),
        }
    }

    /// Makes this connection the current one, in place of the old one.
    fn connect(&mut self, link: Arc<Link>, dialled_by_me: bool) {
        let identity = link.identity();
        let before = self.state.identity().cloned();
        self.history.connected(&link, self.link.is_none());
        self.has_met |= link.is_direct() && (dialled_by_me || self.address.as_ref() == Some(&identity.address));
        if !link.is_direct() {
            tracing::warn!(broker = %link.broker, relays = ?link.route, "other brokers relay the connection with a broker");
        }
        if let Some(current) = self.link.replace(link) {
            if current.identity().is_process(&identity) {
                current.retire();
            } else {
                let reason = "its process was restarted";
                current.end(reason);
                self.channels.close(reason);
            }
        }
        let since = match &self.state {
            PeerState::Up { identity: before, since } if before.is_process(&identity) => *since,
            _ => {
                tracing::info!(broker = %identity.broker, address = %identity.address, "connected with a broker");
                Instant::now()
            }
        };
        if let Some(before) = before.filter(|before| !before.is_process(&identity)) {
            self.replaced.truncate(MAX_REPLACED - 1);
            self.replaced.push_front(before.incarnation);
        }
        self.state = PeerState::Up { identity, since };
        self.last_fault.clear();
        self.changed.notify_one();
    }
}
