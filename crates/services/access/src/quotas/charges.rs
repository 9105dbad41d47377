//! Charges a client's usage to its quotas, and computes its throttle time.
//!
//! Throttling follows KIP-124, KIP-219 and KIP-599. The response contains the throttle time, and the connection is not
//! read for that long.

use std::time::Duration;

use controller::{Rejection, TopicImage};
use model::{ErrorCode, TopicId};
use security::{Holder, Operation, QuotaKind, ResourceType};

use crate::permissions::Client;
use crate::quotas::Key;

/// The maximum throttle time of a client that may have locked records. The client must acknowledge them before their
/// locks expire, and locks last at least 15 s.
const MAX_WAIT_WITH_LOCKS_MS: i32 = 5_000;

/// The quota of a client. Clients with the same key share it.
struct ClientQuota {
    rate: f64,
    key: Key,
}

impl<'a> Client<'a> {
    fn quota(&self, kind: QuotaKind) -> Option<ClientQuota> {
        let quotas = &self.access.quotas;
        if !quotas.are_set() {
            return None;
        }
        let principal = self.peer.principal();
        let user = principal.split_once(':').map_or(principal, |(_, name)| name);
        let client_id = self.id.unwrap_or_default();
        let limit = quotas.limits.load().of_client(kind, user, client_id)?;
        let (user, client_id) = match limit.holder {
            Holder::User => (user, ""),
            Holder::ClientId => ("", client_id),
            Holder::Both => (user, client_id),
        };
        Some(ClientQuota { rate: limit.rate, key: (kind, user.to_owned(), client_id.to_owned()) })
    }

    /// Charges `amount` to the client's quota, and returns the throttle time in milliseconds.
    pub fn charge(&self, kind: QuotaKind, amount: f64) -> i32 {
        let Some(ClientQuota { rate, key }) = self.quota(kind) else { return 0 };
        let quotas = &self.access.quotas;
        let now_ms = quotas.now_ms();
        let count = quotas.used.rate(quotas.window, now_ms, key);
        let mut count = count.lock();
        count.add(quotas.window, now_ms, amount);
        milliseconds(count.wait_ms(quotas.window, now_ms, rate))
    }

    /// Charges `amount` only if it is within the client's quota. Otherwise the error is the throttle time in
    /// milliseconds.
    pub fn charge_within(&self, kind: QuotaKind, amount: f64) -> Result<(), i32> {
        let Some(ClientQuota { rate, key }) = self.quota(kind) else { return Ok(()) };
        let quotas = &self.access.quotas;
        let now_ms = quotas.now_ms();
        quotas
            .used
            .rate(quotas.window, now_ms, key)
            .lock()
            .add_within(quotas.window, now_ms, rate, amount)
            .map_err(milliseconds)
    }

    /// Charges the CPU time of a request, where one second of one thread is 100 (percent). The throttle time is capped
    /// at the length of one quota sample (KIP-124).
    pub fn charge_time(&self, spent: Duration) -> i32 {
        let wait_ms = self.charge(QuotaKind::ProcessorTime, spent.as_secs_f64() * 100.0);
        wait_ms.min(milliseconds(self.access.quotas.window.sample_ms))
    }

    /// Returns the number of bytes that the client can fetch without being throttled, or 1 if its quota is used up.
    /// Without this cap, a client that shares a quota would request more than the others have left, and get nothing.
    pub fn max_fetched(&self) -> usize {
        let Some(ClientQuota { rate, key }) = self.quota(QuotaKind::Fetched) else { return usize::MAX };
        let quotas = &self.access.quotas;
        let now_ms = quotas.now_ms();
        (quotas.used.rate(quotas.window, now_ms, key).lock().remaining(quotas.window, now_ms, rate) as usize).max(1)
    }

    /// Returns an error while the client is over its quota, and may not lock records. Members of share groups and
    /// consumers of queues lock what they fetch. The error is the time in milliseconds that the client must wait.
    pub fn may_lock(&self) -> Result<(), i32> {
        self.charge_within(QuotaKind::Fetched, 0.0).map_err(|wait_ms| wait_ms.min(MAX_WAIT_WITH_LOCKS_MS))
    }

    /// Counts records that are locked for the client, and returns the time in milliseconds that it must wait.
    pub fn charge_locked(&self, bytes: usize) -> i32 {
        self.charge(QuotaKind::Fetched, bytes as f64).min(MAX_WAIT_WITH_LOCKS_MS)
    }

    /// Returns the quota for the partitions that a request creates and deletes. With `is_strict`, a client over its quota
    /// is rejected. Otherwise its request proceeds, and it is throttled afterwards.
    pub fn mutations(self, is_strict: bool) -> Mutations<'a> {
        let quota = self.quota(QuotaKind::Mutations);
        Mutations { client: self, quota, is_strict, wait_ms: 0 }
    }
}

/// The quota for the partitions that a request creates and deletes (KIP-599).
pub struct Mutations<'a> {
    /// The client.
    pub client: Client<'a>,
    quota: Option<ClientQuota>,
    /// True if a client over its quota is rejected, false if it only has to wait afterwards.
    is_strict: bool,
    /// The time that the client must wait.
    pub wait_ms: i32,
}

impl Mutations<'_> {
    /// Charges for partitions to be created or deleted. Returns false if the change must be rejected.
    pub fn allow(&mut self, partitions: usize) -> bool {
        let Some(ClientQuota { rate, key }) = &self.quota else { return true };
        let quotas = &self.client.access.quotas;
        let window = quotas.window_of_mutations;
        let now_ms = quotas.now_ms();
        let tokens = quotas.used.tokens(window, now_ms, key.clone(), *rate);
        let mut tokens = tokens.lock();
        if self.is_strict {
            self.wait_ms = self.wait_ms.max(milliseconds(tokens.wait_ms(window, now_ms, *rate)));
            if self.wait_ms > 0 {
                return false;
            }
        }
        tokens.take(partitions as f64);
        if !self.is_strict {
            self.wait_ms = milliseconds(tokens.wait_ms(window, now_ms, *rate));
        }
        true
    }

    /// Checks that the client may delete a topic, and charges for its partitions.
    pub fn check_deletion(&mut self, topic: &TopicImage) -> Result<TopicId, Rejection> {
        self.client.require(Operation::Delete, ResourceType::Topic, topic.name.as_str())?;
        if !self.client.access.config().delete_topic_enable() {
            return Err(ErrorCode::TopicDeletionDisabled.into());
        }
        if topic.is_internal() {
            // Without `__consumer_offsets` every group would lose its committed offsets.
            return Err(Rejection::new(ErrorCode::InvalidTopicException, "Internal topics can't be deleted."));
        }
        node::check_not_rolling_back(topic)?;
        if self.allow(topic.partitions.len()) { Ok(topic.id) } else { Err(over_quota()) }
    }
}

/// Returns the error for a client that has exceeded its quota for creating and deleting partitions.
pub fn over_quota() -> Rejection {
    Rejection::new(ErrorCode::ThrottlingQuotaExceeded, "The throttling quota has been exceeded.")
}

fn milliseconds(wait_ms: u64) -> i32 {
    i32::try_from(wait_ms).unwrap_or(i32::MAX)
}
