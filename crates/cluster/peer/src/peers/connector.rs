//! Opens this broker's connections. Each known broker has one task, which dials it while there is no
//! direct connection.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use model::{BrokerId, HostPort};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::table::Step;
use super::{Inner, Registration, relay};
use crate::handshake::greeting::{Introduction, Purpose, Reason};
use crate::handshake::{self, HandshakeError};
use crate::stream::is_rejection;
use crate::{Identity, Stream};

/// The timeouts for opening a connection, and for the handshake that follows.
const DIAL_TIMEOUT: Duration = Duration::from_secs(1);
pub(crate) const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(2);

/// The initial and the maximum backoff between attempts to connect. The backoff doubles with each failure, and has a
/// random jitter of up to a quarter.
const FIRST_WAIT: Duration = Duration::from_millis(10);
const MAX_WAIT: Duration = Duration::from_millis(500);

/// The backoff grows by another [`MAX_WAIT`] for each group of this many unreachable brokers. So a broker makes at most 16
/// attempts a second, however many brokers are down.
const UNREACHABLE_PER_WAIT: usize = 8;

/// The reason why an attempt to connect failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DialError {
    #[error("{0}: {1}")]
    Unreachable(HostPort, io::Error),
    #[error("{0}: no connection within {time} ms", time = .1.as_millis())]
    TooSlow(HostPort, Duration),
    #[error("{0}: {1}")]
    Handshake(HostPort, HandshakeError),
}

impl DialError {
    /// Returns true if an operator has to correct the fault.
    fn is_for_the_operator(&self) -> bool {
        match self {
            // TLS has found a fault with the other end.
            DialError::Unreachable(_, reason) => reason.kind() == io::ErrorKind::InvalidData,
            DialError::TooSlow(..) => false,
            DialError::Handshake(_, HandshakeError::Broken(_) | HandshakeError::TooSlow) => false,
            DialError::Handshake(_, HandshakeError::Rejected(rejection)) => rejection.reason == Reason::Misplaced,
            DialError::Handshake(..) => true,
        }
    }

    /// Returns true if the other broker has a better connection already.
    fn is_duplicate(&self) -> bool {
        matches!(self, DialError::Handshake(_, HandshakeError::Rejected(rejection)) if rejection.reason == Reason::Duplicate)
    }

    pub(crate) fn is_myself(&self) -> bool {
        matches!(self, DialError::Handshake(_, HandshakeError::Rejected(rejection)) if rejection.reason == Reason::Myself)
    }
}

/// Keeps a connection with a broker until the broker is no longer known.
pub(crate) async fn keep(inner: Arc<Inner>, id: BrokerId) {
    tokio::select! {
        biased;
        () = keep_direct(&inner, id) => {}
        never = relay::keep(&inner, id) => match never {},
    }
}

async fn keep_direct(inner: &Arc<Inner>, id: BrokerId) {
    let (mut pause, mut topology) = (Duration::ZERO, inner.topology.subscribe());
    loop {
        let (step, changed) = inner.table.lock().next_step(id);
        let (address, hold_down) = match step {
            Step::Leave => return,
            Step::Dial(address, hold_down) => (address, hold_down),
            Step::Wait => {
                let up_since = inner.table.lock().up_since(id);
                tokio::select! {
                    biased;
                    () = inner.stopped() => return,
                    () = changed.notified() => {}
                }
                // The backoff is reset only if the connection stayed up for a while. Otherwise a connection that always
                // breaks immediately would be redialled in a busy loop.
                if up_since.is_some_and(|since| since.elapsed() >= MAX_WAIT) {
                    pause = Duration::ZERO;
                }
                continue;
            }
        };
        tokio::select! {
            biased;
            () = inner.stopped() => return,
            () = changed.notified() => continue,
            () = back_off(inner, pause, hold_down, &mut topology) => {}
        }
        topology.mark_unchanged();
        pause = (pause * 2).clamp(FIRST_WAIT, MAX_WAIT);
        tokio::select! {
            biased;
            () = inner.stopped() => return,
            attempted = attempt(inner, id, &address) => if let Err(err) = attempted { failed(inner, id, &err) },
        }
    }
}

/// Waits before an attempt to connect. Repeated attempts wait longer while many brokers are unreachable, until any of
/// them is back. So after a network partition, the first new connection brings all others.
async fn back_off(inner: &Inner, pause: Duration, hold_down: Duration, topology: &mut watch::Receiver<()>) {
    sleep(inner.with_chance(pause).max(hold_down)).await;
    let unreachable = || inner.states.borrow().values().filter(|state| !state.is_up()).count();
    if pause == MAX_WAIT
        && let groups @ 1.. = unreachable() / UNREACHABLE_PER_WAIT
    {
        drop(timeout(inner.with_chance(MAX_WAIT * groups as u32), topology.changed()).await);
    }
}

async fn attempt(inner: &Arc<Inner>, id: BrokerId, address: &HostPort) -> Result<(), DialError> {
    let (stream, registration) = connect(inner, address, Purpose::Pair, Some(id)).await?;
    let serves = true;
    inner.spawn(registration.run(stream, serves));
    Ok(())
}

/// Opens a connection and does the handshake.
pub(crate) async fn connect(
    inner: &Arc<Inner>,
    address: &HostPort,
    purpose: Purpose,
    to: Option<BrokerId>,
) -> Result<(Box<dyn Stream>, Registration), DialError> {
    let mut stream = dial(inner, address).await?;
    let them = introduce(inner, &mut *stream, address, (purpose, to), Vec::new()).await?;
    Ok((stream, register(inner, address, them)?))
}

pub(super) async fn dial(inner: &Inner, address: &HostPort) -> Result<Box<dyn Stream>, DialError> {
    let dialled = timeout(DIAL_TIMEOUT, inner.dialer.dial(address)).await;
    let dialled = dialled.map_err(|_| DialError::TooSlow(address.clone(), DIAL_TIMEOUT))?;
    dialled.map_err(|err| DialError::Unreachable(address.clone(), err))
}

/// Does a handshake, and returns the other end's side of it. `address` is for errors.
pub(super) async fn introduce(
    inner: &Inner,
    stream: &mut dyn Stream,
    address: &HostPort,
    (purpose, to): (Purpose, Option<BrokerId>),
    route: Vec<BrokerId>,
) -> Result<Introduction, DialError> {
    let me = Identity::clone(&inner.table.lock().me);
    let me = Introduction { purpose, to, windows: inner.windows(), identity: me, route, channels: inner.channels() };
    let shaken = timeout(HANDSHAKE_TIMEOUT, handshake::dial(stream, &inner.secret, &*inner.random, &me)).await;
    let failed = |reason| DialError::Handshake(address.clone(), reason);
    let them = shaken.unwrap_or(Err(HandshakeError::TooSlow)).map_err(failed)?;
    if to.is_some_and(|to| to != them.identity.broker) {
        return Err(failed(HandshakeError::Malformed)); // it ought to have rejected
    }
    Ok(them)
}

/// Registers a connection that this broker has opened.
pub(super) fn register(inner: &Arc<Inner>, address: &HostPort, them: Introduction) -> Result<Registration, DialError> {
    let dialled_by_me = true;
    let registration = inner.register(them, dialled_by_me);
    registration.map_err(|rejection| DialError::Handshake(address.clone(), HandshakeError::Rejected(rejection)))
}

/// Publishes a failed attempt, and logs a new fault once.
fn failed(inner: &Inner, id: BrokerId, reason: &DialError) {
    if reason.is_duplicate() {
        return; // the other connection is about to be used
    }
    let rejected = matches!(reason, DialError::Unreachable(_, reason) if is_rejection(reason));
    let words = reason.to_string();
    let mut table = inner.table.lock();
    let is_new = table.failed(id, &words, rejected);
    inner.publish(&table);
    drop(table);
    match is_new {
        true if reason.is_for_the_operator() => tracing::warn!(broker = %id, "no connection with a broker: {words}"),
        true => tracing::info!(broker = %id, "no connection with a broker: {words}"),
        false => tracing::debug!(broker = %id, "no connection with a broker: {words}"),
    }
}
