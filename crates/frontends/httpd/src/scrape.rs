//! Caches a metrics snapshot, so that requests arriving at about the same time share it.

use std::sync::Arc;
use std::time::Duration;

use broker_core::Broker;
use metrics::Snapshot;
use tokio::sync::Mutex;
use tokio::time::Instant;

/// How long a snapshot is reused. Prometheus scrapes every few seconds, and the cache makes additional scrapers cheap.
const FRESH_FOR: Duration = Duration::from_secs(1);

/// The last snapshot.
#[derive(Default)]
pub(crate) struct Scrape {
    last: Mutex<Option<(Instant, Arc<Snapshot>)>>,
}

impl Scrape {
    /// Returns a snapshot that is at most [`FRESH_FOR`] old. Requests that arrive while a snapshot is being taken wait
    /// for it.
    pub(crate) async fn snapshot(&self, broker: &Arc<Broker>) -> Arc<Snapshot> {
        let mut last = self.last.lock().await;
        if let Some((_, snapshot)) = last.as_ref().filter(|(at, _)| at.elapsed() < FRESH_FOR) {
            return snapshot.clone();
        }
        let begun = Instant::now();
        let snapshot = Arc::new(broker.metrics.snapshot().await);
        *last = Some((begun, snapshot.clone()));
        snapshot
    }
}
