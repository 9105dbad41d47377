//! The clients behind the members of share groups, so that operators can see which client holds a record.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use amqp_routing::Name;
use node::ReadMostly;
use serde::{Deserialize, Serialize};

use crate::shares::sessions::Member;

/// The maximum number of members whose clients are remembered. Each takes up to a few hundred bytes. Beyond the limit,
/// the map is cleared, and each member is added again when it next gets records.
const MAX_KNOWN: usize = 10_000;

/// The maximum number of characters of a client id. Clients may send 32,767.
const MAX_ID_CHARACTERS: usize = 100;

/// A client that works on records. Sent between brokers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Worker {
    /// `client.id`, shortened if it is long.
    pub client_id: String,
    /// The client's address.
    pub host: String,
}

impl Worker {
    /// Returns the worker with this client id and address.
    pub fn new(client_id: Option<&str>, address: IpAddr) -> Self {
        let client_id = client_id.map(|id| id.chars().take(MAX_ID_CHARACTERS).collect()).unwrap_or_default();
        Worker { client_id, host: address.to_string() }
    }
}

/// A connection that waits for the messages of a queue, as operators see it.
pub struct SessionConsumer {
    /// The queue.
    pub queue: Name,
    /// The client's address.
    pub address: SocketAddr,
    /// The member id in its locks.
    pub member: String,
}

/// The clients of members that have got records.
#[derive(Default)]
pub(super) struct Workers(ReadMostly<Member, Arc<Worker>>);

impl Workers {
    pub(super) fn note(&self, member: &Member, worker: &Worker) {
        if *self.0.get(member).as_deref().unwrap_or(&Worker::default()) == *worker {
            return;
        }
        self.0.change(|known| {
            if known.len() >= MAX_KNOWN && !known.contains_key(member) {
                known.clear();
            }
            known.insert(member.clone(), Arc::new(worker.clone()));
        });
    }

    /// Returns the client of a member. If the client is unknown, its id and host are empty.
    pub(super) fn get(&self, member: &Member) -> Worker {
        self.0.get(member).as_deref().cloned().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_so_many_clients_are_known() {
        let (workers, worker) = (Workers::default(), Worker::new(None, IpAddr::from([10, 0, 0, 7])));
        let member = |number: usize| Member { group: "work".into(), id: format!("lane-{number}").into() };
        for number in 0..=MAX_KNOWN {
            workers.note(&member(number), &worker);
        }
        assert_eq!(workers.get(&member(MAX_KNOWN)), worker);
        assert_eq!(workers.get(&member(0)), Worker::default());
    }
}
