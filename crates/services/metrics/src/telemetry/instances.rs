//! The clients that push metrics, by their instance ids. The least recently active clients are evicted first.

use std::collections::BTreeMap;

use uuid::Uuid;

use crate::telemetry::PushedMetrics;

/// The maximum number of clients that are known at a time, as in Kafka. Fewer clients connect to one broker.
pub(crate) const MAX_INSTANCES: usize = 16_384;

/// The maximum number of bytes of pushed metrics that are kept in total.
pub(crate) const MAX_KEPT_BYTES: usize = 16 * 1024 * 1024;

/// The state of a client that pushes metrics.
#[derive(Default)]
pub(crate) struct Instance {
    /// The time of the client's last request for its subscription.
    pub(crate) asked_ms: Option<i64>,
    /// The time of the client's last push since that request.
    pub(crate) pushed_ms: Option<i64>,
    /// True if the client was told that its subscription is out of date, so that it must ask for the new one.
    pub(crate) must_ask: bool,
    /// True if the client has sent its last push.
    pub(crate) is_gone: bool,
    pushed: Option<PushedMetrics>,
    /// The client's key in `by_time`. A greater number means a later request.
    heard: u64,
}

/// The known clients, by id and by the time of their last request.
#[derive(Default)]
pub(crate) struct Instances {
    by_id: BTreeMap<Uuid, Instance>,
    by_time: BTreeMap<u64, Uuid>,
    kept_bytes: usize,
    next: u64,
}

impl Instances {
    /// Returns the state of a client, and marks the client as the most recently active.
    pub(crate) fn touch(&mut self, id: Uuid) -> &mut Instance {
        let now = self.next;
        self.next += 1;
        if let Some(known) = self.by_id.get(&id) {
            self.by_time.remove(&known.heard);
        } else if self.by_id.len() >= MAX_INSTANCES {
            self.forget_longest_silent();
        }
        self.by_time.insert(now, id);
        let instance = self.by_id.entry(id).or_default();
        instance.heard = now;
        instance
    }

    /// Stores a client's push in place of its previous one. If the pushes take too much memory, the least recently
    /// active clients are evicted.
    pub(crate) fn keep(&mut self, push: PushedMetrics) {
        let Some(instance) = self.by_id.get_mut(&push.instance) else { return };
        self.kept_bytes += bytes(&push);
        let before = instance.pushed.replace(push);
        self.kept_bytes -= before.as_ref().map_or(0, bytes);
        while self.kept_bytes > MAX_KEPT_BYTES && self.by_id.len() > 1 {
            self.forget_longest_silent();
        }
    }

    pub(crate) fn pushed(&self) -> Vec<PushedMetrics> {
        self.by_id.values().filter_map(|instance| instance.pushed.clone()).collect()
    }

    fn forget_longest_silent(&mut self) {
        let Some((_, id)) = self.by_time.pop_first() else { return };
        let pushed = self.by_id.remove(&id).and_then(|instance| instance.pushed);
        self.kept_bytes -= pushed.as_ref().map_or(0, bytes);
    }
}

/// Returns the memory that a push takes. The client's id counts, since it may be long.
fn bytes(push: &PushedMetrics) -> usize {
    push.metrics.len() + push.client_id.len()
}
