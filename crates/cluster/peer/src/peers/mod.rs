//! The connections of this broker with all others.
//!
//! | module | job |
//! |---|---|
//! | `table` | which brokers are known and connected, and which of two connections stays |
//! | `connector` | opens connections |
//! | `acceptor` | accepts connections |
//! | `channels` | further connections, on other threads |
//! | `relay` | connections through other brokers |
//! | `history` | the recent faults of a connection |
//! | `identity_check` | decides if two brokers belong together |
//! | `logged_faults` | logs each fault only once |

mod acceptor;
mod channels;
mod connector;
mod history;
mod identity_check;
mod logged_faults;
mod relay;
mod table;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use model::{BrokerId, HostPort, Mutex, Random};
use tokio::net::TcpListener;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::time::{sleep_until, timeout};

use crate::call::Call;
use crate::connection::{Announcement, Connection, End, HEARTBEAT_INTERVAL};
use crate::frame::Goodbye;
use crate::handshake::greeting::{Introduction, Purpose, Rejection, Windows, is_legal};
use crate::link::{CALL_TIMEOUT, Link, URGENT_SHARE};
use crate::{CallError, Dialer, Identity, LinkFault, Message, Options, PeerState, Secret, Service, Stream, Urgency};
use acceptor::Acceptor;
use connector::{connect, keep};
use relay::RelayLimit;
use table::Table;

/// The interval at which one connection is tested, each in its turn. So a connection that rests is found broken sooner or
/// later, and firewalls do not forget it, at a cost that does not grow with the cluster.
const PROBE_INTERVAL: Duration = HEARTBEAT_INTERVAL.saturating_mul(4);

/// A handle to the connections of this broker with all others. Clones are cheap. See the [crate].
///
/// The connections' tasks run until [`Peers::shutdown`] or [`Peers::abandon`], even if all handles are dropped.
#[derive(Clone)]
pub struct Peers(Arc<Inner>);

type States = Arc<BTreeMap<BrokerId, PeerState>>;

struct Inner {
    secret: Secret,
    options: Arc<Options>,
    dialer: Arc<dyn Dialer>,
    service: Arc<dyn Service>,
    random: Arc<dyn Random>,
    runtime: Handle,
    table: Mutex<Table>,
    acceptor: Acceptor,
    relay_limit: RelayLimit,
    states: watch::Sender<States>,
    /// Changes when a broker announces its neighbors, which it also does on each new connection. Brokers that could not
    /// be reached may be reachable then.
    topology: watch::Sender<()>,
    is_stopping: watch::Sender<bool>,
    tasks: watch::Sender<usize>,
}

impl Peers {
    /// Creates the handle without any connection: see [`Peers::set_addresses`] and [`Peers::listen`].
    ///
    /// # Panics
    /// Outside of a tokio runtime, on which all tasks will run. Also if the handshake can't carry `me`: a negative id,
    /// an invalid address, or a cluster id of more than 64 characters.
    pub fn new(
        me: Identity,
        secret: Secret,
        options: Options,
        dialer: Arc<dyn Dialer>,
        service: Arc<dyn Service>,
        random: Arc<dyn Random>,
    ) -> Self {
        assert!(is_legal(&me), "this broker's identity can't be told to others: {me:?}");
        let options = Arc::new(options);
        let inner = Arc::new(Inner {
            secret,
            table: Mutex::new(Table::new(me, options.clone())),
            options,
            dialer,
            service,
            random,
            runtime: Handle::current(),
            acceptor: Acceptor::default(),
            relay_limit: RelayLimit::default(),
            states: watch::Sender::default(),
            topology: watch::Sender::default(),
            is_stopping: watch::Sender::new(false),
            tasks: watch::Sender::new(0),
        });
        inner.spawn(inner.clone().probe());
        Peers(inner)
    }

    /// Sets the brokers to keep connections with. Connections with brokers that are no longer listed are closed. The
    /// list may include this broker.
    ///
    /// A broker that has the secret may connect even if it is not listed. It can call and be called like the others,
    /// since the cluster image that lists it may not have arrived yet.
    pub fn set_addresses(&self, brokers: BTreeMap<BrokerId, HostPort>) {
        let mut table = self.0.table.lock();
        let without_keeper = table.set_addresses(brokers);
        self.0.publish(&table);
        drop(table);
        for id in without_keeper {
            self.0.spawn(keep(self.0.clone(), id));
        }
    }

    /// Sets the brokers whose silence must be noticed within [`MAX_SILENCE`](crate::MAX_SILENCE). At first that holds for
    /// all brokers. Other connections have heartbeats only while they carry calls or gossip, or the other end watches.
    pub fn set_watched(&self, brokers: BTreeSet<BrokerId>) {
        self.0.table.lock().set_watched(brokers);
    }

    /// Watches a broker from now on, whatever [`Peers::set_watched`] says.
    pub fn keep_watching(&self, id: BrokerId) {
        self.0.table.lock().keep_watching(id);
    }

    /// Tells all other brokers this broker's cluster id, once it is known. Connections with brokers of another cluster
    /// are closed.
    ///
    /// # Panics
    /// If the id is longer than 64 characters, or contains other characters than visible ASCII.
    pub fn set_cluster(&self, cluster: &str) {
        let mut table = self.0.table.lock();
        let me = Identity { cluster: Some(cluster.to_owned()), ..Identity::clone(&table.me) };
        assert!(is_legal(&me), "a cluster id that can't be told to others: {cluster:?}");
        table.set_me(me);
    }

    /// Returns this broker's identity.
    pub fn me(&self) -> Arc<Identity> {
        self.0.table.lock().me.clone()
    }

    /// Calls another broker. The call is queued at once if there is a connection. It fails at once if there is none, or
    /// if too many bytes are queued already.
    ///
    /// Calls may overtake one another when a new connection replaces the old one, or when they take different lanes.
    pub fn call(&self, to: BrokerId, kind: u8, urgency: Urgency, message: Message) -> Call {
        // The table's lock is held, so a connection gets no more calls after it was retired.
        match self.0.table.lock().link(to) {
            Ok(link) => Call::over(link, kind, urgency, message),
            Err(err) => Call::rejected(err),
        }
    }

    /// Like [`call`](Self::call), over a *channel*: a further connection that runs on its own
    /// [thread](Options::channel_threads) at both ends. Its number is `key` modulo the threads of the broker that has fewer, and
    /// 0 is the main connection. That one also carries the calls while their channel is being opened, or if it is relayed.
    pub fn call_on(&self, key: usize, to: BrokerId, kind: u8, urgency: Urgency, message: Message) -> Call {
        let mut table = self.0.table.lock();
        let main = match table.link(to) {
            Ok(main) => main.clone(),
            Err(err) => return Call::rejected(err),
        };
        let number = (key % (usize::from(main.channels.min(self.0.channels())) + 1)) as u8;
        if number > 0
            && let Some(channels) = table.channels(to)
        {
            if let Some(channel) = channels.outgoing(number) {
                return Call::over(channel, kind, urgency, message);
            }
            if channels.begin_attempt(number)
                && let Some(address) = table.neighbor_address(to)
            {
                self.0.spawn_on(number, channels::run(self.0.clone(), to, address, number));
            }
        }
        Call::over(&main, kind, urgency, message)
    }

    /// Calls the broker at an address, on a separate connection. This is for brokers whose ids are not known yet. The
    /// call takes at most [`CALL_TIMEOUT`].
    ///
    /// # Errors
    /// [`CallError::Unreachable`] if nothing answers, and [`CallError::Myself`] if the address is this broker's own.
    /// [`CallError::Rejected`], with an explanation for the operator, if the other broker belongs to another cluster or
    /// rejects this broker.
    pub async fn ask(&self, at: &HostPort, kind: u8, message: Message) -> Result<(Identity, Bytes), CallError> {
        let inner = &self.0;
        let asked = async {
            let (stream, registration) = connect(inner, at, Purpose::Ask, None).await?;
            let identity = registration.link.identity();
            let call = Call::over(&registration.link, kind, Urgency::Bulk, message);
            tokio::pin!(call);
            let serves = false;
            let reply = tokio::select! {
                biased;
                reply = &mut call => reply,
                () = registration.run(stream, serves) => call.await,
            };
            Ok((Identity::clone(&identity), reply?))
        };
        tokio::select! {
            biased;
            () = inner.stopped() => Err(CallError::Stopped),
            asked = timeout(CALL_TIMEOUT, asked) => asked.unwrap_or(Err(CallError::Timeout)),
        }
    }

    /// Takes over an incoming connection that is not authenticated yet.
    pub fn attach(&self, stream: Box<dyn Stream>, from: SocketAddr) {
        acceptor::attach(&self.0, stream, from);
    }

    /// Accepts connections from a socket until this broker stops.
    pub fn listen(&self, socket: TcpListener) {
        self.0.spawn(acceptor::accept(self.0.clone(), socket));
    }

    /// Watches the state of the connection with each broker that is known, or that is unknown but has connected to this
    /// broker.
    pub fn states(&self) -> watch::Receiver<Arc<BTreeMap<BrokerId, PeerState>>> {
        self.0.states.subscribe()
    }

    /// Returns the network faults between this broker and other running brokers.
    pub fn link_faults(&self) -> Vec<(BrokerId, LinkFault)> {
        self.0.table.lock().link_faults()
    }

    /// Sends a heartbeat with gossip to all brokers at once. Call this when the gossip has changed.
    pub fn spread_gossip(&self) {
        self.0.table.lock().pairs().for_each(|link| link.request_heartbeat());
    }

    /// Says good-bye to all brokers, so that they know that this process is ending, and ends all tasks.
    pub async fn shutdown(&self) {
        self.stop(|link, me| link.leave(Goodbye::Stopping, format!("broker {me} was shut down")));
        let mut tasks = self.0.tasks.subscribe();
        tasks.wait_for(|tasks| *tasks == 0).await.expect("the sender lives as long as this handle");
    }

    /// Breaks all connections without a good-bye, as the death of the process would. The tasks end soon after.
    pub fn abandon(&self) {
        self.stop(|link, _| link.end("the broker was stopped")); // no good-bye is sent after that
    }

    fn stop(&self, end: impl Fn(&Arc<Link>, BrokerId)) {
        let mut table = self.0.table.lock();
        table.is_stopping = true;
        table.links().for_each(|link| end(link, table.me.broker));
        drop(table);
        self.0.is_stopping.send_replace(true);
    }
}

impl Inner {
    /// Runs a task that [`Peers::shutdown`] waits for.
    fn spawn(self: &Arc<Self>, task: impl Future<Output = ()> + Send + 'static) {
        self.spawn_on(0, task);
    }

    /// Does the same on the thread of a channel.
    fn spawn_on(self: &Arc<Self>, channel: u8, task: impl Future<Output = ()> + Send + 'static) {
        self.tasks.send_modify(|tasks| *tasks += 1);
        let counted = Counted(self.clone());
        let thread = channel.checked_sub(1).and_then(|index| self.options.channel_threads.get(usize::from(index)));
        model::spawn_in(thread.unwrap_or(&self.runtime), async move {
            task.await;
            drop(counted);
        });
    }

    /// Tests the connections in turn, until this broker stops.
    async fn probe(self: Arc<Self>) {
        let mut last = self.table.lock().me.broker;
        loop {
            tokio::select! {
                biased;
                () = self.stopped() => return,
                () = sleep_until(self.options.cadence.next(PROBE_INTERVAL)) => last = self.table.lock().probe_after(last),
            }
        }
    }

    /// Resolves when this broker stops.
    async fn stopped(&self) {
        let mut is_stopping = self.is_stopping.subscribe();
        is_stopping.wait_for(|stopping| *stopping).await.expect("the sender lives as long as this");
    }

    /// Registers a connection whose handshake has succeeded.
    fn register(self: &Arc<Self>, them: Introduction, dialled_by_me: bool) -> Result<Registration, Rejection> {
        let mut table = self.table.lock();
        let link = table.register(them, dialled_by_me)?;
        self.publish(&table);
        Ok(Registration { inner: self.clone(), link, end: End::Broken("its handshake was not finished".to_owned()) })
    }

    /// Publishes the states of all connections, if they have changed.
    fn publish(&self, table: &Table) {
        let now = table.states();
        self.states.send_if_modified(|before| {
            let is_new = **before != now;
            *before = Arc::new(now);
            is_new
        });
    }

    /// Returns the flow-control windows that this broker grants to each other broker.
    fn windows(&self) -> Windows {
        let bytes = u32::try_from(self.options.window_bytes).unwrap_or(u32::MAX);
        Windows { urgent: bytes / URGENT_SHARE as u32, bulk: bytes }
    }

    /// Returns the number of channels that this broker has threads for.
    fn channels(&self) -> u8 {
        u8::try_from(self.options.channel_threads.len()).unwrap_or(u8::MAX)
    }

    /// Adds a random jitter of up to a quarter to a backoff, so that brokers do not dial in lockstep.
    fn with_chance(&self, wait: Duration) -> Duration {
        let [lot, ..] = self.random.bytes();
        wait.mul_f64(0.75 + f64::from(lot) / 512.0)
    }
}

/// The registration of a connection in the table. When it is dropped, the connection's calls fail and the table is
/// updated, however the connection ended.
struct Registration {
    inner: Arc<Inner>,
    link: Arc<Link>,
    end: End,
}

impl Registration {
    /// Runs the connection until it ends. `serves` is true if the other end may call this broker on it.
    async fn run(mut self, stream: Box<dyn Stream>, serves: bool) {
        self.end = End::Broken("its task was aborted".to_owned());
        let inner = self.inner.clone();
        let on_announcement = move |link: &Link, announcement| match announcement {
            Announcement::Identity(identity) => {
                let mut table = inner.table.lock();
                table.reintroduced(link, identity);
                inner.publish(&table);
            }
            Announcement::Neighbors => inner.topology.send_replace(()),
        };
        let dependencies = (self.inner.service.clone(), self.inner.options.clone());
        let connection = Connection::new(stream, self.link.clone(), serves, dependencies, Box::new(on_announcement));
        self.end = connection.run().await;
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        self.link.end(self.end.words());
        let mut table = self.inner.table.lock();
        table.ended(&self.link, &self.end);
        self.inner.publish(&table);
    }
}

/// Counts a running task until dropped.
struct Counted(Arc<Inner>);

impl Drop for Counted {
    fn drop(&mut self) {
        self.0.tasks.send_modify(|tasks| *tasks -= 1);
    }
}

impl fmt::Debug for Peers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Peers of broker {}", self.0.table.lock().me.broker)
    }
}

impl From<connector::DialError> for CallError {
    fn from(reason: connector::DialError) -> Self {
        match reason {
            myself if myself.is_myself() => CallError::Myself,
            connector::DialError::Unreachable(..) | connector::DialError::TooSlow(..) => {
                CallError::Unreachable(reason.to_string())
            }
            connector::DialError::Handshake(..) => CallError::Rejected(reason.to_string()),
        }
    }
}
