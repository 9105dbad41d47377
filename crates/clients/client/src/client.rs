//! The connections to the brokers, and the search for a broker that answers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use model::{BrokerId, ErrorCode, HostPort};
use tokio::sync::{Mutex, OnceCell};
use wire::messages::Request;
use wire::messages::metadata_response::MetadataResponseBroker;

use crate::connection::{Connection, NotOpened};
use crate::retry::Retry;
use crate::{ClientError, ClusterBroker, Login, Options};

/// A client of one cluster. Clones share its connections: one to each broker, opened on first use.
#[derive(Clone, Debug)]
pub struct Client {
    shared: Arc<Shared>,
    /// The time after which an operation stops retrying.
    retry_timeout: Duration,
}

#[derive(Debug)]
struct Shared {
    bootstrap: Vec<HostPort>,
    options: Arc<Options>,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// The brokers' addresses, from the last Metadata response.
    brokers: BTreeMap<BrokerId, HostPort>,
    /// Connections by address, because the bootstrap address is usually a broker's own.
    connections: BTreeMap<HostPort, Connection>,
    /// The connection attempts in progress. Concurrent requests to one broker share an attempt.
    opening: BTreeMap<HostPort, Arc<OnceCell<Result<Connection, NotOpened>>>>,
    /// Addresses that were reached before. If one of them does not respond now, its broker is probably restarting, so a
    /// retry may succeed.
    reached: BTreeSet<HostPort>,
    /// The address through which this client last reached the cluster. It appears in the error for a wrongly advertised
    /// address.
    entry: Option<HostPort>,
}

impl Client {
    /// Creates a client of the cluster that the `bootstrap` addresses belong to. It does not connect yet.
    pub fn new(bootstrap: Vec<HostPort>, options: Options) -> Self {
        let retry_timeout = options.timeout;
        let shared = Shared { bootstrap, options: Arc::new(options), state: Mutex::default() };
        Client { shared: Arc::new(shared), retry_timeout }
    }

    /// Returns a client with the same connections, whose operations stop retrying after this time.
    pub fn with_retry_timeout(&self, retry_timeout: Duration) -> Self {
        Client { shared: self.shared.clone(), retry_timeout }
    }

    /// Creates a client of the same cluster with its own connections.
    pub fn another(&self) -> Self {
        Client::new(self.shared.bootstrap.clone(), self.options().clone())
    }

    /// Creates a client of the same cluster for another user.
    pub fn with_login(&self, login: Login) -> Self {
        let options = Options { login: Some(login), tokens: None, ..self.options().clone() };
        Client::new(self.shared.bootstrap.clone(), options)
    }

    /// The options of this client.
    pub fn options(&self) -> &Options {
        &self.shared.options
    }

    /// Connects to any broker and logs in, unless a connection is open already.
    ///
    /// # Errors
    /// Fails if no broker can be reached, or if the login is rejected.
    pub async fn connect(&self) -> Result<(), ClientError> {
        self.retry().run(|| self.any_broker()).await.map(drop)
    }

    /// Returns a retry loop with the timeout of one operation.
    pub(crate) fn retry(&self) -> Retry {
        Retry::within(self.retry_timeout)
    }

    /// Sends a request that any broker can answer, and retries transient errors.
    pub(crate) async fn call_any<R: Request>(&self, request: &R) -> Result<R::Response, ClientError> {
        self.retry().run(|| async { self.any_broker().await?.call(request).await }).await
    }

    /// Returns a connection to any broker.
    pub(crate) async fn any_broker(&self) -> Result<Connection, ClientError> {
        let mut state = self.shared.state.lock().await;
        state.connections.retain(|_, connection| connection.is_open());
        let local = self.options().own_broker.as_ref().and_then(|(_, address)| state.connections.get(address));
        if let Some(connection) = local.or_else(|| state.connections.values().next()) {
            return Ok(connection.clone());
        }
        let last = state.entry.as_ref().filter(|_| state.brokers.len() > 1);
        let (address, connection) = self.open_first(self.candidates(&state, last)).await?;
        state.connections.insert(address.clone(), connection.clone());
        state.reached.insert(address.clone());
        state.entry = Some(address);
        Ok(connection)
    }

    /// Makes later requests use another connection.
    pub(crate) async fn stop_sharing(&self, connection: &Connection) {
        self.shared.state.lock().await.connections.remove(connection.address());
    }

    /// Opens a separate connection to any broker, and tries the one at `last` after all others.
    pub(crate) async fn own_connection_to_any(&self, last: Option<HostPort>) -> Result<Connection, ClientError> {
        let candidates = self.candidates(&*self.shared.state.lock().await, last.as_ref());
        let (address, connection) = self.open_first(candidates).await?;
        self.shared.state.lock().await.reached.insert(address);
        Ok(connection)
    }

    /// Returns the addresses at which to look for a broker. Each comes with true if it was reached before.
    fn candidates(&self, state: &State, last: Option<&HostPort>) -> Vec<(HostPort, bool)> {
        // The cluster may have moved away from the bootstrap addresses, so other known brokers are tried too.
        let known = state.brokers.values().filter(|address| !self.shared.bootstrap.contains(address));
        let mut candidates: Vec<&HostPort> = self.shared.bootstrap.iter().chain(known).collect();
        // The broker that has closed the last connection comes last, because it may be cut off from the others.
        if let Some(last) = candidates.iter().position(|address| Some(*address) == last) {
            candidates.rotate_left(last + 1);
        }
        candidates.into_iter().map(|address| (address.clone(), state.reached.contains(address))).collect()
    }

    /// Connects to the first broker that answers. An address that has never answered does not hide the error of one that has.
    async fn open_first(&self, candidates: Vec<(HostPort, bool)>) -> Result<(HostPort, Connection), ClientError> {
        let mut failed = ClientError::Invalid("no bootstrap address is given".to_owned());
        for (address, was_reached) in candidates {
            let opened = Connection::open(&address, &self.shared.options).await;
            match opened.map_err(|err| lost_if(was_reached, &address, err)) {
                Ok(connection) => return Ok((address, connection)),
                Err(NotOpened::Wrong(error)) => failed = error,
                Err(NotOpened::Unreachable(_)) if matches!(failed, ClientError::Lost { .. }) => {}
                Err(NotOpened::Unreachable(reason)) => {
                    failed = ClientError::Unreachable { addresses: self.shared.bootstrap.clone(), reason }
                }
            }
        }
        Err(failed)
    }

    /// Returns the brokers whose addresses this client has learned.
    pub(crate) async fn known_brokers(&self) -> Vec<BrokerId> {
        self.shared.state.lock().await.brokers.keys().copied().collect()
    }

    /// Returns the shared connection to one broker.
    pub(crate) async fn broker(&self, id: BrokerId) -> Result<Connection, ClientError> {
        let mut state = self.shared.state.lock().await;
        let address = address_of(&state, id)?;
        if let Some(connection) = state.connections.get(&address).filter(|connection| connection.is_open()) {
            return Ok(connection.clone());
        }
        // The state is unlocked meanwhile, so that an unresponsive broker does not delay requests to the others.
        let attempt = state.opening.entry(address.clone()).or_default().clone();
        drop(state);
        let opened = attempt.get_or_init(|| Connection::open(&address, &self.shared.options)).await.clone();
        let mut state = self.shared.state.lock().await;
        state.opening.retain(|_, attempt| !attempt.initialized());
        store_opened(&mut state, &address, opened).map_err(|err| advertised(&state, id, address, err))
    }

    /// Opens a separate connection to one broker. A fetch that waits for records would delay other requests on a shared
    /// one.
    pub(crate) async fn own_connection(&self, id: BrokerId) -> Result<Connection, ClientError> {
        let address = address_of(&*self.shared.state.lock().await, id)?;
        let opened = Connection::open(&address, &self.shared.options).await;
        let mut state = self.shared.state.lock().await;
        match opened {
            Ok(connection) => {
                state.reached.insert(address);
                Ok(connection)
            }
            Err(err) => {
                let err = lost_if(state.reached.contains(&address), &address, err);
                Err(advertised(&state, id, address, err))
            }
        }
    }

    /// Stores the brokers' addresses from a Metadata response.
    pub(crate) async fn store_addresses(&self, brokers: &[MetadataResponseBroker]) {
        let addresses = brokers.iter().map(|broker| {
            let address = HostPort { host: broker.host.to_string(), port: u16::try_from(broker.port).unwrap_or(0) };
            (BrokerId(broker.node_id.0), address)
        });
        self.store(addresses.collect()).await;
    }

    /// Stores the addresses of the live brokers.
    pub(crate) async fn store_cluster(&self, brokers: &[ClusterBroker]) {
        self.store(brokers.iter().map(|broker| (broker.id, broker.address.clone())).collect()).await;
    }

    async fn store(&self, mut brokers: BTreeMap<BrokerId, HostPort>) {
        if let Some((id, address)) = &self.options().own_broker
            && let Some(advertised) = brokers.get_mut(id)
        {
            *advertised = address.clone();
        }
        self.shared.state.lock().await.brokers = brokers;
    }
}

/// Makes a new connection the shared one for its address.
fn store_opened(
    state: &mut State,
    address: &HostPort,
    opened: Result<Connection, NotOpened>,
) -> Result<Connection, NotOpened> {
    let connection = opened.map_err(|err| lost_if(state.reached.contains(address), address, err))?;
    state.connections.insert(address.clone(), connection.clone());
    state.reached.insert(address.clone());
    Ok(connection)
}

fn address_of(state: &State, id: BrokerId) -> Result<HostPort, ClientError> {
    let unknown = || ClientError::rejected(format!("finding broker {id}"), ErrorCode::LeaderNotAvailable, None);
    state.brokers.get(&id).cloned().ok_or_else(unknown)
}

/// If the address was reached before, returns the error for a lost connection instead, which is retried.
fn lost_if(was_reached: bool, address: &HostPort, reason: NotOpened) -> NotOpened {
    let lost = |reason| NotOpened::Wrong(ClientError::Lost { address: address.clone(), reason });
    match reason {
        NotOpened::Unreachable(reason) if was_reached => lost(reason.to_string()),
        NotOpened::Wrong(error) if was_reached => NotOpened::Wrong(error.of_known_broker()),
        other => other,
    }
}

/// Builds the error for a broker that cannot be reached at the address that the cluster advertises.
fn advertised(state: &State, broker: BrokerId, advertised: HostPort, reason: NotOpened) -> ClientError {
    match (reason, &state.entry) {
        (NotOpened::Unreachable(reason), Some(bootstrap)) => {
            let (bootstrap, brokers) = (bootstrap.clone(), state.brokers.len());
            ClientError::Misadvertised { bootstrap, broker: broker.0, advertised, reason, brokers }
        }
        (NotOpened::Unreachable(reason), None) => ClientError::Unreachable { addresses: vec![advertised], reason },
        // One of several brokers may be stopping just now.
        (NotOpened::Wrong(error), _) if state.brokers.len() > 1 => error.of_known_broker(),
        (NotOpened::Wrong(error), _) => error,
    }
}
