//! Keeps a received message while it is processed.

use std::time::Duration;

use client::QueueConnection;
use queue_api::KEEP_ALIVE_INTERVAL;
use tokio::time::sleep;

use super::super::output::warn;

/// Runs a job, and extends the lock of its message meanwhile.
pub(super) async fn while_held<T>(
    connection: &QueueConnection,
    lock_ms: Option<u64>,
    job: impl Future<Output = T>,
) -> T {
    let interval = lock_ms.map_or(KEEP_ALIVE_INTERVAL, |ms| Duration::from_millis(ms / 3).min(KEEP_ALIVE_INTERVAL));
    let extend = async {
        let mut has_warned = false;
        loop {
            sleep(interval).await;
            if let Err(error) = connection.extend().await
                && !std::mem::replace(&mut has_warned, true)
            {
                drop(warn(format!("{error}; another worker may get the message too")));
            }
        }
    };
    tokio::select! {
        result = job => result,
        never = extend => never,
    }
}
