//! The cluster port, to which other brokers connect.

use std::net::SocketAddr;

use config::{ClusterConfig, HostPort};
use peer::{Peers, Stream};
use tokio::net::{TcpListener, UdpSocket};
use tokio::sync::mpsc;

use crate::error::StartError;
use crate::host::sockets::bind_sockets;

/// The maximum number of connections that may wait to be accepted. A cluster has tens of brokers.
const BACKLOG: u32 = 128;

/// Connections that do not come from a socket, each with its origin. Simulations use them.
pub type Incoming = mpsc::Receiver<(Box<dyn Stream>, SocketAddr)>;

/// The bound port. It accepts connections once it is opened.
pub struct Port {
    /// The address that is advertised to other brokers.
    pub(crate) address: HostPort,
    source: ConnectionSource,
}

/// The origin of the connections.
enum ConnectionSource {
    Sockets(Vec<TcpListener>),
    Elsewhere(Incoming),
}

impl Port {
    /// Binds the port from the settings, or any free port if they name none.
    pub async fn bind(config: &ClusterConfig) -> Result<Port, StartError> {
        let bind = match (&config.listen, config.join.first()) {
            (Some(listen), _) => listen.clone(),
            (None, Some(join)) => HostPort { host: own_host(join).await?, port: 0 },
            (None, None) => HostPort { host: "localhost".to_owned(), port: 0 },
        };
        let sockets = bind_sockets(&bind, "cluster.listen", BACKLOG).await?;
        let HostPort { host, port } = config.advertised.clone().unwrap_or(bind);
        let bound = || sockets.first().and_then(|socket| socket.local_addr().ok()).map_or(0, |address| address.port());
        let port = if port == 0 { bound() } else { port };
        Ok(Port { address: HostPort { host, port }, source: ConnectionSource::Sockets(sockets) })
    }

    /// Creates a port without a socket, which takes its connections from `incoming`. Simulations use this.
    pub fn from_channel(config: &ClusterConfig, incoming: Incoming) -> Port {
        let advertised = config.advertised.clone().or_else(|| config.listen.clone());
        let HostPort { host, port } = advertised.unwrap_or(HostPort { host: "localhost".to_owned(), port: 0 });
        Port { address: HostPort { host, port }, source: ConnectionSource::Elsewhere(incoming) }
    }

    /// Accepts connections until `peers` is shut down.
    pub(crate) fn open(self, peers: &Peers) {
        match self.source {
            ConnectionSource::Sockets(sockets) => {
                for socket in sockets {
                    peers.listen(socket);
                }
            }
            ConnectionSource::Elsewhere(mut incoming) => {
                let peers = peers.clone();
                model::spawn(async move {
                    while let Some((stream, from)) = incoming.recv().await {
                        peers.attach(stream, from);
                    }
                });
            }
        }
    }
}

/// Returns the local IP address that this machine uses to reach `to`.
async fn own_host(to: &HostPort) -> Result<String, StartError> {
    let failed = |reason: std::io::Error| StartError::Listen {
        address: to.to_string(),
        reason: format!("{reason}; check cluster.join, or set cluster.listen to this broker's address for others"),
    };
    let addresses: Vec<SocketAddr> =
        tokio::net::lookup_host((to.host.as_str(), to.port)).await.map_err(failed)?.collect();
    let to = addresses.first().copied().ok_or_else(|| failed(std::io::ErrorKind::NotFound.into()))?;
    let any: SocketAddr = if to.is_ipv4() { ([0, 0, 0, 0], 0).into() } else { ([0; 16], 0).into() };
    // Nothing is sent: the system only chooses a route.
    let socket = UdpSocket::bind(any).await.map_err(failed)?;
    socket.connect(to).await.map_err(failed)?;
    Ok(socket.local_addr().map_err(failed)?.ip().to_string())
}
