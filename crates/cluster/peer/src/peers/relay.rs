//! Connections through other brokers, for two brokers that can't reach each other.
//!
//! A relay opens a separate connection to the next broker, and copies the bytes in both directions. The two ends do
//! their usual handshake over that stream. So a relayed connection behaves like a direct one, and all calls between
//! brokers keep working as long as any path is left.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use model::{BrokerId, HostPort};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, split};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{sleep, timeout};

use super::connector::{DialError, dial, introduce, register};
use super::{Inner, States};
use crate::handshake::greeting::{Purpose, Reason, Rejection};
use crate::{PeerState, Stream};

/// The pause before each attempt to connect through relays. A direct connection has this much time to come back.
const BACKOFF: Duration = Duration::from_millis(200);

/// The time without progress after which a relay closes both connections. The two ends give up much earlier.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);

/// The bytes that a relay copies at a time.
const BUFFER_BYTES: usize = 64 << 10;

/// The maximum number of connections that a broker relays: enough for all pairs of 45 brokers.
const MAX_RELAYED: usize = 1024;

/// A path to a broker.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Route {
    /// The address of the first relay.
    pub(super) first: HostPort,
    /// All relays, the nearest first.
    pub(super) relays: Vec<BrokerId>,
}

/// Connects to broker `id` through relays whenever this broker has no connection to it, but another broker does.
pub(super) async fn keep(inner: &Arc<Inner>, id: BrokerId) -> ! {
    let (mut states, mut topology, mut failures) = (inner.states.subscribe(), inner.topology.subscribe(), 0);
    let is_up = |states: &States| states.get(&id).is_some_and(PeerState::is_up);
    loop {
        drop(states.wait_for(|states| !is_up(states)).await);
        sleep(BACKOFF).await;
        topology.mark_unchanged();
        let routes = inner.table.lock().routes_to(id);
        let Some(route) = routes.iter().cycle().nth(failures) else {
            tokio::select! {
                biased;
                _ = states.wait_for(is_up) => continue,
                _ = topology.changed() => continue,
            }
        };
        match connect(inner, route, id).await {
            Ok(()) => failures = 0,
            Err(err) => {
                tracing::debug!(broker = %id, relays = ?route.relays, %err, "no connection through relays");
                failures = (failures + 1) % routes.len();
            }
        }
    }
}

async fn connect(inner: &Arc<Inner>, Route { first, relays }: &Route, to: BrokerId) -> Result<(), DialError> {
    let mut stream = dial(inner, first).await?;
    for (relay, next) in relays.iter().zip(relays[1..].iter().chain([&to])) {
        introduce(inner, &mut *stream, first, (Purpose::Relay, Some(*relay)), vec![*next]).await?;
    }
    let them = introduce(inner, &mut *stream, first, (Purpose::Pair, Some(to)), relays.clone()).await?;
    let serves = true;
    inner.spawn(register(inner, first, them)?.run(stream, serves));
    Ok(())
}

/// The limit on the connections that this broker relays.
pub(super) struct RelayLimit(Arc<Semaphore>);

impl Default for RelayLimit {
    fn default() -> Self {
        RelayLimit(Arc::new(Semaphore::new(MAX_RELAYED)))
    }
}

/// A relay's connection to the next broker.
pub(super) struct NextHop {
    stream: Box<dyn Stream>,
    _permit: OwnedSemaphorePermit,
}

impl NextHop {
    /// Connects to a broker with which this one has a direct connection.
    pub(super) async fn open(inner: &Inner, next: BrokerId) -> Result<NextHop, Rejection> {
        let later = |words: String| Rejection { reason: Reason::Later, words };
        let address = inner.table.lock().neighbor_address(next);
        let address = address.ok_or_else(|| later(format!("the relay has no direct connection with broker {next}")))?;
        let permit = inner.relay_limit.0.clone().try_acquire_owned();
        let permit = permit.map_err(|_| later("the relay has too many connections".to_owned()))?;
        Ok(NextHop { stream: dial(inner, &address).await.map_err(|err| later(err.to_string()))?, _permit: permit })
    }

    /// Copies bytes in both directions, until one of the connections ends.
    pub(super) async fn forward(self, stream: Box<dyn Stream>) {
        let ((from_first, to_first), (from_next, to_next)) = (split(stream), split(self.stream));
        let ended = tokio::select! {
            biased;
            ended = copy(from_first, to_next) => ended,
            ended = copy(from_next, to_first) => ended,
        };
        tracing::debug!(?ended, "a relayed connection has ended");
    }
}

async fn copy(mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin) -> io::Result<()> {
    let mut buffer = vec![0; BUFFER_BYTES];
    let mut step = async || {
        let read = from.read(&mut buffer).await?;
        to.write_all(&buffer[..read]).await?;
        to.flush().await.map(|()| read)
    };
    while timeout(IDLE_TIMEOUT, step()).await?? > 0 {}
    Ok(())
}
