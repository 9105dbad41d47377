//! Starts the task of each connection that the broker accepts, and moves it between threads.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use access::{Accepted, Listener, check_client};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};

use crate::connection::threads::{ClientThreads, ThreadAssignment};
use crate::connection::{Connection, End};
use crate::front_end::Kafka;

impl Kafka {
    /// Starts a task that serves the clients of a socket until the broker stops.
    pub fn listen(self: &Arc<Self>, listener: Arc<Listener>, socket: TcpListener, threads: Arc<ClientThreads>) {
        let kafka = self.clone();
        let serve = move |accepted, stream| kafka.serve_socket(accepted, stream, threads.assign());
        model::spawn(self.broker.access.clone().accept(listener, socket, serve));
    }

    /// Serves a client that is connected by a stream other than a socket.
    pub fn attach(self: &Arc<Self>, listener: &Arc<Listener>, address: SocketAddr, mut stream: Box<dyn model::Stream>) {
        let Some(accepted) = self.broker.access.admit(listener, address) else { return };
        let (kafka, thread) = (self.clone(), ThreadAssignment::fixed());
        if listener.has_tls() {
            model::spawn(kafka.serve_encrypted(accepted, stream, thread));
        } else {
            let mut connection = Connection::new(self, accepted);
            model::spawn(async move { connection.serve(&mut stream, &thread).await });
        }
    }

    fn serve_socket(self: &Arc<Self>, accepted: Accepted, stream: TcpStream, mut thread: ThreadAssignment) {
        if !accepted.peer().listener.has_tls() {
            return serve_plain(Connection::new(self, accepted), stream, thread);
        }
        thread.pin(); // the state of TLS can't be moved with the socket
        let kafka = self.clone();
        spawn_on(thread, stream, |stream, thread| async move {
            let checked = tokio::select! {
                biased;
                () = kafka.broker.stop.requested() => return,
                checked = check_client(&stream) => checked,
            };
            match checked {
                Ok(()) => kafka.serve_encrypted(accepted, stream, thread).await,
                Err(err) => log_failed_handshake(&accepted, &err),
            }
        });
    }

    /// Does the TLS handshake, and serves the client.
    async fn serve_encrypted<S>(self: Arc<Self>, mut accepted: Accepted, stream: S, thread: ThreadAssignment)
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let encrypted = tokio::select! {
            biased;
            () = self.broker.stop.requested() => return,
            encrypted = accepted.encrypt(stream) => encrypted,
        };
        match encrypted {
            Ok(mut stream) => {
                Connection::new(&self, accepted).serve(&mut stream, &thread).await;
            }
            Err(err) => log_failed_handshake(&accepted, &err),
        }
    }
}

/// Serves a client on its assigned thread, and on the next one whenever the connection moves.
fn serve_plain(mut connection: Connection, stream: TcpStream, thread: ThreadAssignment) {
    spawn_on(thread, stream, |mut stream, mut thread| async move {
        if let End::Moves = connection.serve(&mut stream, &thread).await {
            thread.reassign();
            serve_plain(connection, stream, thread);
        }
    });
}

/// Moves a socket to its assigned thread, and starts a task there.
fn spawn_on<F>(thread: ThreadAssignment, stream: TcpStream, serve: impl FnOnce(TcpStream, ThreadAssignment) -> F)
where
    F: Future<Output = ()> + Send + 'static,
{
    match thread.register(stream) {
        Ok(stream) => drop(model::spawn_in(&thread.runtime(), serve(stream, thread))),
        Err(err) => tracing::warn!(%err, "a connection could not be moved to another thread, and was closed"),
    }
}

fn log_failed_handshake(accepted: &Accepted, error: &io::Error) {
    accepted.log_rejection(&format!("TLS failed with a client, which must use SSL or SASL_SSL: {error}"));
}
