//! The quotas of this broker, and what each client uses of them. The arithmetic is in the crate `security`.
//!
//! New connections are rejected here (KIP-612). Requests are [charged](crate::quotas::charges) for what they use.
//!
//! | module | job |
//! |---|---|
//! | `charges` | counts what a client uses, and tells how long it must wait |

pub(crate) mod charges;

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use arc_swap::ArcSwap;
use config::BrokerConfig;
use controller::ClusterImage;
use model::Mutex;
use node::ReadMostly;
use security::{Limits, QuotaKind, Rate, Tokens, Window};
use tokio::time::Instant;

/// The maximum number of clients whose usage is tracked individually. Further clients share one counter for each kind
/// of quota, so that made-up client ids can't exhaust the memory.
const MAX_COUNTED: usize = 100_000;

/// The minimum time between two sweeps that remove the counters of idle clients.
const SWEEP_MS: u64 = 1000;

/// The quotas of this broker, and their use.
pub(crate) struct Quotas {
    /// True if any quota is set. If not, requests skip all other quota work.
    are_set: AtomicBool,
    pub(crate) limits: ArcSwap<Limits>,
    /// The part of the cluster image that `limits` was made from.
    taken: Mutex<controller::Quotas>,
    pub(crate) window: Window,
    /// The window for partitions that are created and deleted.
    pub(crate) window_of_mutations: Window,
    start: Instant,
    pub(crate) used: Used,
}

/// The key of a usage counter: the kind of quota, the user and the client id. The client id is empty for a per-user
/// quota, and the user is empty for a per-client-id quota.
pub(crate) type Key = (QuotaKind, String, String);

/// The use of each client, for its quotas.
#[derive(Default)]
pub(crate) struct Used {
    rates: Counts<Rate>,
    /// The token buckets for partitions that are created and deleted (KIP-599).
    tokens: Counts<Tokens>,
}

/// The usage counters of clients: at most [`MAX_COUNTED`], plus the shared overflow counters.
struct Counts<T> {
    of_clients: ReadMostly<Key, Arc<Mutex<T>>>,
    swept_ms: AtomicU64,
}

impl<T> Default for Counts<T> {
    fn default() -> Self {
        Counts { of_clients: ReadMostly::default(), swept_ms: AtomicU64::new(0) }
    }
}

impl Quotas {
    pub(crate) fn new(config: &BrokerConfig) -> Self {
        let window = |samples, seconds: u32| Window { samples, sample_ms: u64::from(seconds) * 1000 };
        Quotas {
            are_set: AtomicBool::new(false),
            limits: ArcSwap::default(),
            taken: Mutex::default(),
            window: window(config.quota_window_num(), config.quota_window_size_seconds()),
            window_of_mutations: window(
                config.controller_quota_window_num(),
                config.controller_quota_window_size_seconds(),
            ),
            start: Instant::now(),
            used: Used::default(),
        }
    }

    /// Applies the quotas in the cluster image.
    pub(crate) fn take(&self, image: &ClusterImage) {
        let mut taken = self.taken.lock();
        if taken.ptr_eq(image.quotas()) {
            return;
        }
        *taken = image.quotas().clone();
        let limits = Limits::new(taken.iter().map(|(entity, rates)| (entity, &**rates)));
        self.are_set.store(!limits.is_empty(), Ordering::Relaxed);
        self.limits.store(Arc::new(limits));
    }

    /// Returns true if there are quotas.
    pub(crate) fn are_set(&self) -> bool {
        self.are_set.load(Ordering::Relaxed)
    }

    /// If a new connection from this address exceeds the quota, returns the time until it would be allowed. The
    /// connection must then be closed, and is not charged.
    pub(crate) fn reject_connection(&self, address: IpAddr) -> Option<Duration> {
        if !self.are_set() {
            return None;
        }
        let rate = self.limits.load().of_address(address)?;
        let key = (QuotaKind::Connections, address.to_canonical().to_string(), String::new());
        let now_ms = self.now_ms();
        let wait_ms =
            self.used.rate(self.window, now_ms, key).lock().add_within(self.window, now_ms, rate, 1.0).err()?;
        Some(Duration::from_millis(wait_ms.min(self.window.sample_ms)))
    }

    pub(crate) fn now_ms(&self) -> u64 {
        u64::try_from(self.start.elapsed().as_millis()).unwrap_or(u64::MAX)
    }
}

impl Used {
    pub(crate) fn rate(&self, window: Window, now_ms: u64, key: Key) -> Arc<Mutex<Rate>> {
        self.rates.get(now_ms, key, |rate| rate.is_over(window, now_ms), Rate::default)
    }

    pub(crate) fn tokens(&self, window: Window, now_ms: u64, key: Key, rate: f64) -> Arc<Mutex<Tokens>> {
        let is_unused = |tokens: &mut Tokens| tokens.wait_ms(window, now_ms, rate) == 0;
        self.tokens.get(now_ms, key, is_unused, || Tokens::full(window, now_ms, rate))
    }
}

impl<T> Counts<T> {
    /// Returns a client's counter, or the shared overflow counter if too many clients are tracked already.
    fn get(&self, now_ms: u64, key: Key, is_unused: impl Fn(&mut T) -> bool, new: impl FnOnce() -> T) -> Arc<Mutex<T>> {
        if let Some(count) = self.of_clients.get(&key) {
            return count;
        }
        if self.of_clients.load().len() >= MAX_COUNTED && now_ms >= self.swept_ms.load(Ordering::Relaxed) + SWEEP_MS {
            self.swept_ms.store(now_ms, Ordering::Relaxed);
            self.of_clients.remove_if(|_, count| is_unused(&mut count.lock()));
        }
        self.of_clients.change(|counts| {
            let key = if counts.len() >= MAX_COUNTED { (key.0, String::new(), String::new()) } else { key };
            counts.entry(key).or_insert_with(|| Arc::new(Mutex::new(new()))).clone()
        })
    }
}

#[cfg(test)]
mod tests {
    use controller::{ChangeQuotas, Command, Draft, QuotaChange, apply};
    use security::{Named, QuotaEntity};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_address_connects_as_often_as_its_quota_allows() {
        let quotas = Quotas::new(&BrokerConfig::default());
        let address = IpAddr::from([10, 0, 0, 1]);
        assert_eq!(quotas.reject_connection(address), None);
        let quota = QuotaChange {
            entity: QuotaEntity { ip: Some(Named::Default), ..QuotaEntity::default() },
            name: QuotaKind::Connections.name().to_owned(),
            rate: Some(2.0),
        };
        let mut draft = Draft::default();
        apply(&mut draft, Command::ChangeQuotas(ChangeQuotas { changes: vec![quota] }), 1).unwrap();
        quotas.take(draft.image());
        let allowed = (0..100).filter(|_| quotas.reject_connection(address).is_none()).count();
        assert_eq!(allowed, 20, "ten seconds' worth at once");
        assert_eq!(quotas.reject_connection(IpAddr::from([10, 0, 0, 2])), None);
        tokio::time::advance(Duration::from_secs(11)).await;
        assert_eq!(quotas.reject_connection(address), None);
    }

    #[test]
    fn no_more_clients_are_counted_than_there_is_room_for() {
        let (used, window) = (Used::default(), Window { samples: 11, sample_ms: 1000 });
        let key = |number: usize| (QuotaKind::Produced, String::new(), number.to_string());
        (0..MAX_COUNTED + 10).for_each(|number| used.rate(window, 5000, key(number)).lock().add(window, 5000, 1.0));
        assert_eq!(used.rates.of_clients.load().len(), MAX_COUNTED + 1, "those beyond share one count");
        used.rate(window, 20_000, key(MAX_COUNTED)).lock().add(window, 20_000, 1.0);
        assert_eq!(used.rates.of_clients.load().len(), 1, "the others use nothing any more");

        (0..MAX_COUNTED + 10).for_each(|number| used.tokens(window, 5000, key(number), 1.0).lock().take(50.0));
        assert_eq!(used.tokens.of_clients.load().len(), MAX_COUNTED + 1);
        used.tokens(window, 1_000_000, key(MAX_COUNTED), 1.0);
        assert_eq!(used.tokens.of_clients.load().len(), 1, "no other client must wait any more");
    }
}
