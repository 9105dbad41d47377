//! Simulated connections between brokers. All delays come from the seed.

use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use model::HostPort;
use peer::{BoxFuture, Dialer, Stream};
use tokio::time::sleep;

use super::connection::connect_pair;
use super::links::{Attempt, BrokerProcess, Links, ProcessState};

/// The limit of the random delay before each attempt, in milliseconds.
const MAX_CONNECT_MS: u64 = 5;

/// Returns the address of a broker for other brokers.
pub(crate) fn cluster_address(id: i32) -> String {
    format!("broker-{id}.sim:9093")
}

/// Opens connections from one process to other brokers.
pub(crate) struct SimDialer {
    pub(crate) links: Arc<Links>,
    pub(crate) me: BrokerProcess,
}

impl Dialer for SimDialer {
    fn dial(&self, to: &HostPort) -> BoxFuture<io::Result<Box<dyn Stream>>> {
        let to = to.to_string();
        // A broker's id is the last byte of its IP address.
        let id = (1..=i32::from(u8::MAX)).find(|id| cluster_address(*id) == to);
        let (links, me) = (self.links.clone(), self.me.clone());
        Box::pin(async move {
            let id = id.ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, "no such host"))?;
            connect(&links, &me, id).await
        })
    }
}

async fn connect(links: &Arc<Links>, me: &BrokerProcess, to: i32) -> io::Result<Box<dyn Stream>> {
    let mut rng = links.rng();
    let mut changes = links.changes();
    loop {
        sleep(rng.millis(0..MAX_CONNECT_MS) + links.slowness(me.id, to).unwrap_or_default()).await;
        let attempt = if *me.state.borrow() == ProcessState::Alive && !me.power.crashed() {
            links.attempt(me.id, to)
        } else {
            Attempt::Silence // the process is dead, but the simulation still runs this task
        };
        match attempt {
            Attempt::Rejected => return Err(io::ErrorKind::ConnectionRefused.into()),
            Attempt::Accepted(process, listener) => {
                let (mine, theirs) = connect_pair(links, me.clone(), process, rng.fork());
                let number = links.next_number();
                let from = SocketAddr::from(([10, 0, 1, me.id as u8], number as u16));
                // If too many connections wait to be accepted, there is no response, as in TCP.
                if listener.try_send((Box::new(theirs), from)).is_ok() {
                    return Ok(Box::new(mine));
                }
            }
            Attempt::Silence => {}
        }
        // Tries again when links were repaired, or when a process has begun to listen. The caller limits the time.
        changes.changed().await.map_err(|_| io::Error::from(io::ErrorKind::TimedOut))?;
    }
}

impl fmt::Debug for SimDialer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SimDialer({})", self.me.id)
    }
}
