//! Counts and logs the messages that are dropped: neither acknowledged, nor kept as dead letters.

use std::collections::BTreeMap;
use std::time::Duration;

use amqp_routing::{GENERATED_PREFIX, Name};
use model::Mutex;
use push_queue::DeadReason;
use tokio::time::Instant;

/// The minimum time between two log lines about the same name and reason.
const LOG_INTERVAL: Duration = Duration::from_secs(60);

/// The maximum number of names and reasons with log lines of their own. The others share the name `*`.
const MAX_SUBJECTS: usize = 100;

/// The reason why a message was dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum DropReason {
    /// A queue has discarded it, and has no dead-letter exchange that routes it.
    Discarded(DeadReason),
    /// Its record was deleted from the queue's topic, or with an unused queue. Or its source or destination was deleted while it
    /// waited as a dead letter.
    Deleted,
    /// Its queue had no space for it, or no leader.
    NotStored,
    /// Its exchange has no binding for it.
    Unroutable,
    /// It is a direct message whose receiver has left, or does not read.
    NoReceiver,
}

impl DropReason {
    const ALL: [DropReason; 8] = [
        DropReason::Discarded(DeadReason::Rejected),
        DropReason::Discarded(DeadReason::Expired),
        DropReason::Discarded(DeadReason::Overflow),
        DropReason::Discarded(DeadReason::ReleasedTooOften),
        DropReason::Deleted,
        DropReason::NotStored,
        DropReason::Unroutable,
        DropReason::NoReceiver,
    ];

    /// Returns the name in logs and metrics.
    fn name(self) -> &'static str {
        match self {
            DropReason::Discarded(reason) => amqp_routing::name_of_reason(reason),
            DropReason::Deleted => "deleted",
            DropReason::NotStored => "not_stored",
            DropReason::Unroutable => "unroutable",
            DropReason::NoReceiver => "no_receiver",
        }
    }
}

/// The dropped messages of a broker.
#[derive(Default)]
pub(crate) struct DropLog(Mutex<State>);

#[derive(Default)]
struct State {
    totals: BTreeMap<DropReason, u64>,
    /// The number of messages that are not logged yet, and the time of the last line.
    recent: BTreeMap<(Name, DropReason), (u64, Option<Instant>)>,
}

impl DropLog {
    /// Counts messages. `name` is that of their queue, or of their exchange if they have reached none.
    pub(crate) fn count(&self, name: &Name, reason: DropReason, count: u64) {
        let mut state = self.0.lock();
        *state.totals.entry(reason).or_default() += count;
        let is_secret = name.name.starts_with(GENERATED_PREFIX);
        let mut subject = (if is_secret { name.sibling(format!("{GENERATED_PREFIX}*")) } else { name.clone() }, reason);
        if state.recent.len() >= MAX_SUBJECTS && !state.recent.contains_key(&subject) {
            subject.0 = any_name();
        }
        state.recent.entry(subject).or_default().0 += count;
    }

    /// Counts a direct message.
    pub(crate) fn count_direct(&self) {
        self.count(&any_name(), DropReason::NoReceiver, 1);
    }

    /// Returns the total for each reason.
    pub(crate) fn totals(&self) -> Vec<(&'static str, u64)> {
        let state = self.0.lock();
        DropReason::ALL.iter().map(|it| (it.name(), state.totals.get(it).copied().unwrap_or(0))).collect()
    }

    /// Writes the lines that are due, or with `is_last` all of them.
    pub(crate) fn write(&self, is_last: bool) {
        self.0.lock().recent.retain(|(name, reason), (count, logged)| {
            if !is_last && logged.is_some_and(|logged| logged.elapsed() < LOG_INTERVAL) {
                return true;
            }
            if *count == 0 {
                return false;
            }
            log(name, *reason, std::mem::take(count));
            *logged = Some(Instant::now());
            true
        });
    }
}

fn any_name() -> Name {
    Name { vhost: "*".into(), name: "*".into() }
}

/// Only the reasons that an application has not asked for are warnings.
fn log(Name { vhost, name }: &Name, why: DropReason, count: u64) {
    let reason = why.name();
    match why {
        DropReason::Discarded(DeadReason::ReleasedTooOften) => tracing::warn!(
            queue = ?name, ?vhost, count, reason,
            "messages were dropped; to keep them, give the queue a dead-letter exchange with a bound queue"
        ),
        DropReason::Deleted => tracing::warn!(queue = ?name, ?vhost, count, reason, "messages were dropped"),
        DropReason::NotStored => tracing::warn!(destination = ?name, ?vhost, count, reason, "messages were dropped"),
        DropReason::Discarded(_) => tracing::info!(queue = ?name, ?vhost, count, reason, "messages were dropped"),
        DropReason::Unroutable => tracing::info!(exchange = ?name, ?vhost, count, reason, "messages were dropped"),
        DropReason::NoReceiver => tracing::info!(count, reason, "messages were dropped"),
    }
}
