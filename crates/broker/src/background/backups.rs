//! Copies this broker's data to the bucket every `remote.sync.ms`, or whenever a response waits for it.

use std::io::ErrorKind;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use backup::{Backup, Origin, Place};
use model::Mutex;
use node::Node;
use tokio::sync::{Notify, watch};
use tokio::time::{sleep, timeout};

use super::uploads::Uploads;
use crate::broker::Broker;

/// The longest time that a stop waits for the last copy. People expect Ctrl-C to work at once.
const LAST_COPY: Duration = Duration::from_secs(3);

/// The time between two copies with `remote.sync.ms=0` while no response waits.
const IDLE_PERIOD: Duration = Duration::from_secs(1);

/// The pause before a failed copy is tried again, if somebody waits for it.
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// The backup of this broker, if there is one.
pub(crate) struct Backups {
    copying: Option<Copying>,
    /// The bytes copied since the start, and failures.
    pub(crate) done: Uploads,
}

struct Copying {
    backup: Arc<Mutex<Backup>>,
    period: Duration,
    started_ms: i64,
    /// The time up to which the bucket has everything. 0 before the first copy.
    copied_ms: AtomicI64,
    /// The end of the journal up to which the bucket has everything.
    copied_end: watch::Sender<u64>,
    /// True if responses wait for the bucket. They notify `wanted`.
    is_awaited: bool,
    wanted: Notify,
}

impl Backups {
    pub(crate) fn of(node: &Node) -> Self {
        let period = node.config().remote_sync();
        let copying = node.bucket.clone().zip(period).map(|(bucket, period)| {
            let is_awaited = period.is_zero();
            let period = if is_awaited { IDLE_PERIOD } else { period };
            let origin = Origin {
                disk: node.env.disk.clone(),
                dir: node.config().data_dir(),
                directory: node.meta.directory_id,
                cluster: node.meta.cluster_id.clone(),
                journal: node.journal.clone(),
                period_ms: i64::try_from(period.as_millis()).unwrap_or(i64::MAX / 100),
                random: node.env.random.clone(),
            };
            let backup = Backup::new(Place::new(bucket, node.meta.node_id), origin);
            Copying {
                backup: Arc::new(Mutex::new(backup)),
                period,
                started_ms: node.env.clock.now_ms(),
                copied_ms: 0.into(),
                copied_end: watch::Sender::new(0),
                is_awaited,
                wanted: Notify::new(),
            }
        });
        Backups { copying, done: Uploads::default() }
    }

    /// Returns true if changes are confirmed only when the bucket has them.
    pub(crate) fn are_awaited(&self) -> bool {
        self.copying.as_ref().is_some_and(|copying| copying.is_awaited)
    }

    /// Returns the time for which the bucket has lacked what is new. `None` without a backup.
    pub(crate) fn age_ms(&self, now_ms: i64) -> Option<i64> {
        let copying = self.copying.as_ref()?;
        Some(now_ms - copying.copied_ms.load(Ordering::Relaxed).max(copying.started_ms))
    }
}

impl Broker {
    /// Returns the time before which an old segment must have been deleted, for its object to go now. A restore may need
    /// younger ones.
    pub(crate) fn objects_needed_since_ms(&self, now_ms: i64) -> i64 {
        match &self.backups.copying {
            None => now_ms,
            Some(copying) => copying.copied_ms.load(Ordering::Relaxed) - self.config().remote_history_ms(),
        }
    }

    /// Waits until the bucket has all that the journal has now. All who wait during a copy share the next one.
    pub(crate) async fn backed_up(&self) {
        let Some(copying) = &self.backups.copying else { return };
        let (end, mut copied) = (self.journal.end(), copying.copied_end.subscribe());
        while *copied.borrow_and_update() < end {
            copying.wanted.notify_one();
            copied.changed().await.expect("the broker has the sender");
        }
    }

    /// Copies what is new. Failures are logged.
    async fn back_up(&self, is_last: bool) -> Result<(), ErrorKind> {
        let Some(copying) = &self.backups.copying else { return Ok(()) };
        let (backup, now_ms, history_ms) =
            (copying.backup.clone(), self.env.clock.now_ms(), self.config().remote_history_ms());
        let end = self.journal.end();
        let copied = self.env.blocking(move || match is_last {
            false => backup.lock().step(now_ms, history_ms),
            true => backup.lock().finish(now_ms, history_ms).map(|()| 0),
        });
        let failure = match copied.await {
            Ok(bytes) => {
                self.backups.done.bytes.fetch_add(bytes, Ordering::Relaxed);
                copying.copied_ms.store(now_ms, Ordering::Relaxed);
                copying.copied_end.send_replace(end);
                None
            }
            Err(why) => Some((why.kind(), why.to_string())),
        };
        let kind = failure.as_ref().map(|(kind, _)| *kind);
        let is_new = self.backups.done.note(failure.map(|(_, why)| why), now_ms);
        match self.backups.done.failure().filter(|_| is_new) {
            Some(failure) if kind == Some(ErrorKind::AlreadyExists) => {
                tracing::error!(why = failure.why, "this broker's data is not copied to the bucket");
            }
            Some(failure) => {
                tracing::warn!(why = failure.why, "the newest data can't be copied to the bucket; the broker retries");
            }
            None => {}
        }
        kind.map_or(Ok(()), Err)
    }

    /// Copies the rest to the bucket, once everything else has stopped.
    pub(crate) async fn back_up_at_stop(&self) {
        let copied = async {
            while self.back_up(true).await.is_err() {
                sleep(RETRY_PAUSE).await;
            }
        };
        if timeout(LAST_COPY, copied).await.is_err() {
            tracing::info!("stopped before the newest data was copied to the bucket");
        }
    }
}

/// Copies what is new, until the broker stops.
pub(crate) async fn run(broker: Arc<Broker>) {
    let Some(copying) = &broker.backups.copying else { return };
    loop {
        let has_failed = broker.back_up(false).await.is_err();
        let is_urgent = has_failed && copying.copied_end.receiver_count() > 0;
        tokio::select! {
            biased;
            () = broker.stop.requested() => return,
            () = copying.wanted.notified(), if !has_failed => {}
            () = sleep(if is_urgent { RETRY_PAUSE } else { copying.period }) => {}
        }
    }
}
