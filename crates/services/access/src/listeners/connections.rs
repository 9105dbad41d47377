//! Counts and limits client connections, in total and for each address.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use config::BrokerConfig;
use model::Mutex;

/// The counters of a broker's client connections.
pub(crate) struct Connections {
    counts: Mutex<Counts>,
    /// The number of connections for which there are file descriptors.
    limit: usize,
}

/// The number of connections, in total and by address.
#[derive(Default)]
struct Counts {
    total: i64,
    /// True if the lack of file descriptors was logged already.
    is_shortage_logged: bool,
    by_address: BTreeMap<IpAddr, i64>,
}

/// A connection that is counted until this value is dropped.
pub(crate) struct Counted {
    connections: Arc<Connections>,
    address: IpAddr,
}

impl Connections {
    pub(crate) fn new(limit: usize) -> Arc<Self> {
        Arc::new(Connections { counts: Mutex::default(), limit })
    }

    /// Counts a new connection, or returns `None` if a limit is reached: `max.connections`, `max.connections.per.ip`
    /// with its overrides, or the file descriptors. The caller then closes the connection without a response, as Kafka
    /// does.
    pub(crate) fn admit(self: &Arc<Self>, config: &BrokerConfig, address: IpAddr) -> Option<Counted> {
        let mut counts = self.lock();
        let from_there = counts.by_address.get(&address).copied().unwrap_or(0);
        let most_from_there = i64::from(config.max_connections_of(&address.to_string()));
        if counts.total >= i64::from(config.max_connections()) || from_there >= most_from_there {
            return None;
        }
        if usize::try_from(counts.total).is_ok_and(|total| total >= self.limit) {
            if !std::mem::replace(&mut counts.is_shortage_logged, true) {
                let connections = self.limit;
                tracing::warn!(connections, "no more clients can connect: raise the limit of open files (ulimit -n)");
            }
            return None;
        }
        counts.is_shortage_logged = false;
        counts.total += 1;
        *counts.by_address.entry(address).or_default() += 1;
        Some(Counted { connections: self.clone(), address })
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, Counts> {
        self.counts.lock()
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        let mut counts = self.connections.lock();
        counts.total -= 1;
        if let Some(count) = counts.by_address.get_mut(&self.address) {
            *count -= 1;
            if *count == 0 {
                counts.by_address.remove(&self.address);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use config::Sources;

    use super::*;

    #[test]
    fn connections_beyond_the_limits_are_not_admitted_until_others_leave() {
        let set = vec!["max.connections=3".to_owned(), "max.connections.per.ip=2".to_owned()];
        let config = BrokerConfig::load(&Sources { set, ..Sources::default() }).unwrap();
        let connections = Connections::new(10);
        let (here, there) = (IpAddr::from([127, 0, 0, 1]), IpAddr::from([127, 0, 0, 2]));
        let first = connections.admit(&config, here).unwrap();
        let _second = connections.admit(&config, here).unwrap();
        assert!(connections.admit(&config, here).is_none(), "two from one address");
        let _third = connections.admit(&config, there).unwrap();
        assert!(connections.admit(&config, there).is_none(), "three in all");
        drop(first);
        assert!(connections.admit(&config, here).is_some());
    }

    #[test]
    fn connections_that_no_descriptor_is_left_for_are_not_admitted() {
        let (connections, here) = (Connections::new(2), IpAddr::from([127, 0, 0, 1]));
        let admit = || connections.admit(&BrokerConfig::default(), here);
        let (first, _second) = (admit().unwrap(), admit().unwrap());
        assert!(admit().is_none());
        drop(first);
        assert!(admit().is_some());
    }
}
