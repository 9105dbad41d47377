//! Waits until a pod may exit without harm.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use health::Health;
use tokio::time::{Instant, sleep};

use crate::api::Pod;
use crate::majority::Majorities;
use crate::scale_down::ScaleDown;

/// The interval for polling the StatefulSet and the cluster.
pub(crate) const BACKOFF: Duration = Duration::from_secs(1);

/// How long a stop waits for the first response of the Kubernetes API.
pub(crate) const API_TIMEOUT: Duration = Duration::from_secs(60);

/// The interval at which the reason for a wait is logged again.
const LOG_INTERVAL: Duration = Duration::from_secs(30);

/// Waits until this broker may exit: a surplus pod has left the cluster, and no Raft group needs this broker for
/// its majority. Does not wait if all pods are stopping.
pub async fn leave_stateful_set(health: &Arc<Health>) {
    let Some(pod) = Pod::of(&health.config(), &health.env) else { return };
    let mut scale_down = ScaleDown::default();
    let mut majorities = Majorities::default();
    let mut log = WaitLog::default();
    let begun = Instant::now();
    let mut known = None;
    loop {
        match pod.running_set().await {
            Ok(None) => break,
            Ok(Some(set)) => known = Some(set),
            // An uninstall deletes the permission together with the StatefulSet.
            Err(err)
                if err.kind() == io::ErrorKind::PermissionDenied
                    || (known.is_none() && begun.elapsed() > API_TIMEOUT) =>
            {
                tracing::warn!("this broker stops without waiting, and keeps its replicas: {err}");
                break;
            }
            Err(err) if known.is_none() => log.waiting(&err.to_string()),
            Err(err) => tracing::debug!(%err, "the last known StatefulSet is used"),
        }
        if let Some(set) = &known {
            let reason = match scale_down.step(health, set).await {
                None => majorities.try_to_stop(health, set).await,
                reason => reason,
            };
            let Some(reason) = reason else { break };
            log.waiting(&reason);
        }
        // Two brokers that have blocked each other must not try again at the same time.
        sleep(BACKOFF / 2 + BACKOFF * u32::from(health.env.random.bytes()[0]) / 256).await;
    }
    scale_down.finish(health).await;
}

/// Logs the reason for a wait when it changes, and again after each `LOG_INTERVAL`.
#[derive(Default)]
pub(crate) struct WaitLog(Option<(String, Instant)>);

impl WaitLog {
    pub(crate) fn waiting(&mut self, reason: &str) {
        if self.0.as_ref().is_none_or(|(last, at)| last != reason || at.elapsed() >= LOG_INTERVAL) {
            tracing::warn!("this pod is waiting: {reason}");
            self.0 = Some((reason.to_owned(), Instant::now()));
        }
    }
}
