//! Accepts the connections of clients, and serves each until it ends.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};

use crate::broker::Broker;
use crate::clients::client_peer::Peer;
use crate::clients::client_stream::ClientStream;
use crate::clients::closed::TOO_MANY_CONNECTIONS;
use crate::clients::connection::{Connection, End};
use crate::clients::connections::Counted;
use crate::clients::listener::Listener;
use crate::clients::threads::{ClientThreads, ThreadAssignment};
use crate::clients::tls::check_client;

/// The pause after a failed accept, for example if the process has no file descriptors left.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);

/// Starts a task that accepts connections until the broker stops.
pub(crate) fn start(broker: Arc<Broker>, listener: Arc<Listener>, socket: TcpListener, threads: Arc<ClientThreads>) {
    model::spawn(run(broker, listener, socket, threads));
}

async fn run(broker: Arc<Broker>, listener: Arc<Listener>, socket: TcpListener, threads: Arc<ClientThreads>) {
    loop {
        let accepted = tokio::select! {
            biased;
            () = broker.stop.requested() => return,
            accepted = socket.accept() => accepted,
        };
        match accepted {
            Ok((stream, address)) => {
                if let Err(err) = stream.set_nodelay(true) {
                    tracing::debug!(%err, "a client closed its connection immediately");
                    continue;
                }
                let turn = async {
                    let of_listener = |config: &config::Listener| config.max_connection_creation_rate;
                    listener.accept_rate.wait_for_turn(|| limit(&broker, &listener, of_listener)).await;
                    broker.accept_rate.wait_for_turn(|| broker.config().max_connection_creation_rate()).await;
                };
                tokio::select! {
                    biased;
                    () = broker.stop.requested() => return,
                    () = turn => take_in(&broker, &listener, address, stream, threads.assign()),
                }
            }
            Err(err) => {
                tracing::warn!(%err, "a connection could not be accepted");
                tokio::time::sleep(ACCEPT_BACKOFF).await;
            }
        }
    }
}

/// Returns the per-listener limit that `of` selects from the listener's settings.
fn limit(broker: &Broker, listener: &Listener, of: impl Fn(&config::Listener) -> i32) -> i32 {
    broker.config().listener(&listener.name).map_or(i32::MAX, of)
}

/// Serves a new client, unless the limits on connections are reached.
fn take_in(
    broker: &Arc<Broker>,
    listener: &Arc<Listener>,
    address: SocketAddr,
    stream: TcpStream,
    thread: ThreadAssignment,
) {
    if let Some(wait) = broker.quotas.reject_connection(address.ip()) {
        let reason = "exceeds its connection_creation_rate quota";
        broker.audit.refused_connection(address.ip(), &listener.name, reason);
        return close_later(broker, address, stream, wait);
    }
    if let Some(client) = Client::begin(broker, listener, address, thread) {
        client.serve_on_assigned_thread(stream);
    }
}

/// Closes a throttled connection once its IP address may connect again (KIP-612). If it were closed immediately, the
/// client would reconnect immediately. Until then it counts towards the connection limits, like any other connection.
fn close_later(broker: &Arc<Broker>, address: SocketAddr, stream: TcpStream, wait: Duration) {
    if let Some(counted) = broker.connections.admit(&broker.config(), address.ip()) {
        let broker = broker.clone();
        model::spawn(async move {
            tokio::select! {
                biased;
                () = broker.stop.requested() => {}
                () = tokio::time::sleep(wait) => {}
            }
            drop((stream, counted));
        });
    }
}

/// Serves a new client that is connected by a stream other than a socket.
pub(crate) fn admit(
    broker: &Arc<Broker>,
    listener: &Arc<Listener>,
    address: SocketAddr,
    mut stream: Box<dyn peer::Stream>,
) {
    if let Some(mut client) = Client::begin(broker, listener, address, ThreadAssignment::fixed()) {
        model::spawn(async move {
            if client.connected.0.has_tls() {
                client.serve_encrypted(stream).await;
            } else {
                client.serve(&mut stream).await;
            }
        });
    }
}

/// A connected client, with its thread and its place in the connection count.
struct Client {
    broker: Arc<Broker>,
    connection: Connection,
    thread: ThreadAssignment,
    _counted: Counted,
    connected: Connected,
}

/// Counts a client of a listener until this value is dropped.
struct Connected(Arc<Listener>);

impl Connected {
    fn to(listener: &Arc<Listener>) -> Self {
        listener.connected.fetch_add(1, Ordering::Relaxed);
        Connected(listener.clone())
    }
}

impl Drop for Connected {
    fn drop(&mut self) {
        self.0.connected.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Client {
    /// Counts a new client. Returns `None` if a limit is reached, and the caller then closes the connection.
    fn begin(
        broker: &Arc<Broker>,
        listener: &Arc<Listener>,
        address: SocketAddr,
        mut thread: ThreadAssignment,
    ) -> Option<Self> {
        let most = usize::try_from(limit(broker, listener, |config| config.max_connections)).unwrap_or(0);
        let is_full = listener.connected.load(Ordering::Relaxed) >= most;
        let counted = if is_full { None } else { broker.connections.admit(&broker.config(), address.ip()) };
        let Some(_counted) = counted else {
            broker.warn_of_close(address, TOO_MANY_CONNECTIONS);
            return None;
        };
        let connection = Connection::new(broker.clone(), Peer::new(address, listener.clone()));
        if listener.has_tls() {
            thread.pin(); // the state of TLS can't be moved with the socket
        }
        let connected = Connected::to(listener);
        Some(Client { broker: broker.clone(), connection, thread, _counted, connected })
    }

    /// Moves the socket to the assigned thread, and starts a task there that serves the client.
    fn serve_on_assigned_thread(self, stream: TcpStream) {
        match self.thread.register(stream) {
            Ok(stream) => drop(model::spawn_in(&self.thread.runtime(), self.serve_on_this_thread(stream))),
            Err(err) => tracing::warn!(%err, "a connection could not be moved to another thread, and was closed"),
        }
    }

    /// Serves the client until it disconnects, or until the connection moves to another thread.
    async fn serve_on_this_thread(mut self, mut stream: TcpStream) {
        if self.connected.0.has_tls() {
            let checked = tokio::select! {
                biased;
                () = self.broker.stop.requested() => return,
                checked = check_client(&stream) => checked,
            };
            return match checked {
                Ok(()) => self.serve_encrypted(stream).await,
                Err(err) => self.connection.log_failed_handshake(&err),
            };
        }
        if let Some(End::Moves) = self.serve(&mut stream).await {
            self.thread.change();
            self.serve_on_assigned_thread(stream);
        }
    }

    /// Does the TLS handshake, and serves the client.
    async fn serve_encrypted<S>(&mut self, stream: S)
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let listener = self.connected.0.clone();
        let (Some(tls), config) = (&listener.tls, self.broker.config()) else { return };
        let Some(configured) = config.listener(&listener.name) else { return };
        let accepted = tokio::select! {
            biased;
            () = self.broker.stop.requested() => return,
            accepted = tls.accept(&configured.security, stream) => accepted,
        };
        match accepted {
            Ok((mut stream, principal)) => {
                self.connection.set_certificate_principal(principal);
                self.serve(&mut stream).await;
            }
            Err(err) => self.connection.log_failed_handshake(&err),
        }
    }

    /// Serves the client. Returns `None` if the broker stops.
    async fn serve<S: ClientStream>(&mut self, stream: &mut S) -> Option<End> {
        tokio::select! {
            biased;
            () = self.broker.stop.requested() => None,
            end = self.connection.serve(stream, &self.thread) => Some(end),
        }
    }
}
