//! Looks for files that this broker has no permission to read or write. Startup checks only a limited number of files.
//! Without this task, the others would be noticed only when a client's read or write needs them.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;

use crate::service::Maintenance;

/// The delay of the first check, so that the shards are running and clients are being served by then.
const DELAY: Duration = Duration::from_secs(1);

/// The time between two checks while an inaccessible file exists.
const RECHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Repeats the check until it finds no inaccessible file, and then ends. File ownership does not change while the
/// broker runs, except by hand.
pub(crate) async fn run(service: Arc<Maintenance>) {
    let mut pause = DELAY;
    loop {
        tokio::select! {
            biased;
            () = service.stop.requested() => return,
            () = sleep(pause) => pause = RECHECK_INTERVAL,
        }
        let disk = service.env.disk.clone();
        let config = service.config();
        let found = service.env.blocking(move || node::first_denied(&*disk, &config, usize::MAX)).await;
        let before = std::mem::replace(&mut *service.denied_file.lock(), found.clone());
        let Some(path) = found else { return };
        if before.is_none() {
            let hint = node::hint_for_denied(&service.config());
            tracing::error!(path = %path.display(), "this user may not read or write a file; {hint}");
        }
    }
}
