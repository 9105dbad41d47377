//! Accepts connections that others open, and runs their handshakes.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use model::Mutex;
use tokio::net::TcpListener;
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::connector::HANDSHAKE_TIMEOUT;
use super::identity_check::check_introduction;
use super::logged_faults::LoggedFaults;
use super::relay::NextHop;
use super::{Inner, Registration};
use crate::handshake::greeting::{HandshakeResponse, Purpose, Reason};
use crate::handshake::{HandshakeError, receive};
use crate::stream::{Movable, limit_delay};
use crate::{Identity, Stream};

/// The pause after a failed accept, for example when the process has no file descriptors left.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);

/// The connections in the handshake, and the faults that were logged.
#[derive(Default)]
pub(crate) struct Acceptor {
    waiting: Mutex<Waiting>,
    logged_faults: LoggedFaults,
}

#[derive(Default)]
struct Waiting {
    next: u64,
    /// The connections, the oldest first. Dropping a sender closes its connection.
    connections: BTreeMap<u64, oneshot::Sender<()>>,
}

/// The use of a connection after its handshake.
enum Accepted {
    Direct(Registration),
    Relayed(NextHop),
}

/// Accepts connections until this broker stops.
pub(crate) async fn accept(inner: Arc<Inner>, socket: TcpListener) {
    loop {
        let accepted = tokio::select! {
            biased;
            () = inner.stopped() => return,
            accepted = socket.accept() => accepted,
        };
        match accepted {
            Ok((stream, from)) if limit_delay(&stream).is_ok() => attach(&inner, Box::new(Movable::new(stream)), from),
            Ok(_) => {} // the connection is gone already
            Err(err) => {
                tracing::warn!(%err, "a broker's connection could not be accepted");
                tokio::time::sleep(ACCEPT_BACKOFF).await;
            }
        }
    }
}

/// Runs the handshake of a connection, and then the connection itself. If too many handshakes are running, the oldest
/// is aborted, since a legitimate handshake takes only milliseconds.
pub(crate) fn attach(inner: &Arc<Inner>, stream: Box<dyn Stream>, from: SocketAddr) {
    let (evict, evicted) = oneshot::channel();
    let number = {
        let mut waiting = inner.acceptor.waiting.lock();
        while waiting.connections.len() >= inner.options.max_handshakes.max(1) {
            waiting.connections.pop_first();
        }
        waiting.next += 1;
        let number = waiting.next;
        waiting.connections.insert(number, evict);
        number
    };
    let shared = inner.clone();
    inner.spawn(async move {
        let accepted = tokio::select! {
            biased;
            () = shared.stopped() => None,
            _ = evicted => None,
            accepted = handshake_with_timeout(&shared, stream, from) => accepted,
        };
        shared.acceptor.waiting.lock().connections.remove(&number);
        let is_server = true;
        match accepted {
            Some((stream, Accepted::Direct(registration))) => match registration.link.purpose {
                Purpose::Channel(number) => shared.spawn_on(number, registration.run(stream, is_server)),
                _ => registration.run(stream, is_server).await,
            },
            Some((stream, Accepted::Relayed(onward))) => tokio::select! {
                biased;
                () = shared.stopped() => {}
                () = onward.forward(stream) => {}
            },
            None => {}
        }
    });
}

/// Runs the handshake with its timeout, and logs a failure.
async fn handshake_with_timeout(
    inner: &Arc<Inner>,
    stream: Box<dyn Stream>,
    from: SocketAddr,
) -> Option<(Box<dyn Stream>, Accepted)> {
    let result = timeout(HANDSHAKE_TIMEOUT, handshake(inner, stream)).await;
    let err = match result.unwrap_or(Err(HandshakeError::TooSlow)) {
        Ok(accepted) => {
            inner.acceptor.logged_faults.forget(from.ip());
            return Some(accepted);
        }
        Err(err) => err,
    };
    let message = err.to_string();
    let is_for_the_operator = match &err {
        HandshakeError::WrongSecret | HandshakeError::Version(..) | HandshakeError::Malformed => true,
        HandshakeError::Tls(_) | HandshakeError::ProbeLost => true,
        HandshakeError::Rejected(rejection) => rejection.reason == Reason::Misplaced,
        HandshakeError::Broken(_) | HandshakeError::TooSlow => false,
        HandshakeError::Foreign | HandshakeError::Unanswered => false,
    };
    if is_for_the_operator && inner.acceptor.logged_faults.is_new(from.ip(), &message) {
        tracing::warn!(from = %from.ip(), "a connection to the cluster port was rejected: {message}");
    } else {
        tracing::debug!(%from, "a connection to the cluster port was rejected: {message}");
    }
    None
}

async fn handshake(inner: &Arc<Inner>, stream: Box<dyn Stream>) -> Result<(Box<dyn Stream>, Accepted), HandshakeError> {
    let mut stream = inner.dialer.accept(stream).await.map_err(|err| match err.kind() {
        ErrorKind::InvalidData => HandshakeError::Tls(err.to_string()),
        _ => HandshakeError::Broken(err),
    })?;
    let introduced = receive(&mut *stream, &inner.secret, &*inner.random).await?;
    let mut them = introduced.introduction.clone();
    them.route.reverse(); // the route as seen from this end
    let me = inner.table.lock().me.clone();
    let dialled_by_me = false;
    let registered = match (check_introduction(&me, &them), them.purpose) {
        (Err(rejection), _) => Err(rejection),
        (Ok(()), Purpose::Relay) => NextHop::open(inner, them.route[0]).await.map(Accepted::Relayed),
        (Ok(()), _) => inner.register(them, dialled_by_me).map(Accepted::Direct),
    };
    let answer = match &registered {
        Ok(_) => HandshakeResponse::Welcome {
            windows: inner.windows(),
            identity: Identity::clone(&me),
            channels: inner.channels(),
        },
        Err(rejection) => HandshakeResponse::Rejection(rejection.clone()),
    };
    introduced.answer(&mut *stream, &inner.secret, &answer).await?;
    Ok((stream, registered.map_err(HandshakeError::Rejected)?))
}
