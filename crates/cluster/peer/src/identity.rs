//! The identity of a broker.

use model::{BrokerId, HostPort, Random};
use uuid::Uuid;

/// The identity of a broker's process, as it introduces itself to other brokers.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Identity {
    /// The broker's `node.id`.
    pub broker: BrokerId,
    /// The UUID of the data directory. Only one process has the directory open at a time.
    pub directory: Uuid,
    /// Identifies the process. Each start picks a new random number, so incarnations have no order.
    pub incarnation: u64,
    /// The address at which others reach the cluster port.
    pub address: HostPort,
    /// The id of the broker's cluster, once it is known: 64 bytes at most.
    pub cluster: Option<String>,
}

impl Identity {
    /// Returns the identity of a process that has just started.
    pub fn new(
        broker: BrokerId,
        directory: Uuid,
        address: HostPort,
        cluster: Option<String>,
        random: &dyn Random,
    ) -> Self {
        let incarnation = Uuid::from_bytes(random.bytes()).as_u64_pair().1;
        Identity { broker, directory, incarnation, address, cluster }
    }

    /// Returns true if both identities are of the same process.
    pub fn is_process(&self, other: &Identity) -> bool {
        let process = |identity: &Identity| (identity.broker, identity.directory, identity.incarnation);
        process(self) == process(other)
    }
}
