//! The brokers of a run.

use std::io;
use std::sync::Arc;

use client::{Client, Options};
use config::BrokerConfig;
use model::{BoxFuture, Dialer, HostPort, Stream};

use super::network::Links;
use super::node::Node;
use super::tampering::Tampering;
use super::world::World;

/// All brokers of a run, and the network between them.
pub(crate) struct Fleet {
    links: Arc<Links>,
    nodes: Vec<Arc<Node>>,
    /// The number of brokers that found the cluster. They are the first ones in the list.
    founders: usize,
    addresses: Vec<String>,
}

/// Returns the address of a broker for clients.
pub(crate) fn address(id: i32) -> String {
    format!("broker-{id}.sim:9092")
}

impl Fleet {
    /// Creates a broker for each configuration, with an empty disk, and starts none. The ids start at 1.
    pub(crate) fn new(world: &Arc<World>, configs: Vec<BrokerConfig>, founders: usize, tampering: &Tampering) -> Fleet {
        let links = Links::new(world.trace.clone(), world.rng(), !tampering.never_repairs);
        let nodes = (1..).zip(configs).map(|(id, config)| Node::new(world, id, config, tampering, &links));
        let nodes: Vec<Arc<Node>> = nodes.collect();
        let addresses = nodes.iter().map(|node| address(node.id())).collect();
        Fleet { links, nodes, founders, addresses }
    }

    /// Returns true if there is only one broker.
    pub(crate) fn is_alone(&self) -> bool {
        self.nodes.len() == 1
    }

    /// Returns true if all brokers run.
    pub(crate) fn all_up(&self) -> bool {
        self.nodes.iter().all(|node| node.is_up())
    }

    /// The network between the brokers.
    pub(crate) fn links(&self) -> &Links {
        &self.links
    }

    /// The brokers that found the cluster. Any other broker joins later.
    pub(crate) fn founders(&self) -> &[Arc<Node>] {
        &self.nodes[..self.founders]
    }

    pub(crate) fn nodes(&self) -> &[Arc<Node>] {
        &self.nodes
    }

    /// The addresses of the brokers for clients.
    pub(crate) fn addresses(&self) -> &[String] {
        &self.addresses
    }

    /// Returns the broker at an address for clients.
    pub(crate) fn at(&self, address: &str) -> Option<&Arc<Node>> {
        let number = self.addresses.iter().position(|known| known == address)?;
        self.nodes.get(number)
    }
}

/// Returns a client of a cluster, as the command line uses it.
pub(crate) fn client_of(fleet: &Arc<Fleet>) -> Client {
    let bootstrap = fleet.addresses().iter().filter_map(|address| address.parse().ok()).collect();
    Client::new(bootstrap, Options { network: Some(Arc::new(Clients(fleet.clone()))), ..Options::default() })
}

/// The network between a cluster and its clients.
pub(crate) struct Clients(pub(crate) Arc<Fleet>);

impl Clients {
    fn connect(&self, host: &str) -> Option<tokio::io::DuplexStream> {
        let node = self.0.nodes().iter().find(|node| address(node.id()).split(':').next() == Some(host))?;
        node.connect().map(|(stream, _)| stream)
    }
}

impl std::fmt::Debug for Clients {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("a simulated network")
    }
}

impl Dialer for Clients {
    fn dial(&self, to: &HostPort) -> BoxFuture<io::Result<Box<dyn Stream>>> {
        let stream = self.connect(&to.host).map(|stream| Box::new(stream) as _);
        Box::pin(std::future::ready(stream.ok_or_else(|| io::ErrorKind::ConnectionRefused.into())))
    }
}
