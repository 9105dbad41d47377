//! Looks for files that this broker may not use. The start checks only the first ones, and a client would find the others
//! only when it reads or writes there.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;

use crate::broker::Broker;

/// The time after the start, when the shards run and clients are served.
const DELAY: Duration = Duration::from_secs(1);

/// The time between two checks while there is such a file.
const RECHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Checks until there is no such file. The owner of a file does not change while the broker runs, except by hand.
pub(crate) async fn run(broker: Arc<Broker>) {
    let mut pause = DELAY;
    loop {
        tokio::select! {
            biased;
            () = broker.stop.requested() => return,
            () = sleep(pause) => pause = RECHECK_INTERVAL,
        }
        let (disk, config) = (broker.env.disk.clone(), broker.config());
        let found = broker.env.blocking(move || node::first_denied(&*disk, &config, usize::MAX)).await;
        let before = std::mem::replace(&mut *broker.denied_file.lock(), found.clone());
        let Some(path) = found else { return };
        if before.is_none() {
            let remedy = node::remedy_for_denied(&broker.config());
            tracing::error!(path = %path.display(), "this user may not read or write a file; {remedy}");
        }
    }
}
