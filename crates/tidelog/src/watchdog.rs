//! Ends a broker that hangs while it stops, for example because of its disk. Kubernetes no longer runs the liveness probe
//! of a terminating pod, whose grace period is days long.

use std::io;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

/// The process exits after this long without a heartbeat. The chart's liveness probe allows the same time.
const TIMEOUT: Duration = Duration::from_secs(60);

const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(5);

/// A thread outside the runtime, which runs until this is dropped.
pub(crate) struct Watchdog(mpsc::Sender<()>);

impl Watchdog {
    pub(crate) fn start() -> io::Result<Watchdog> {
        let (sender, receiver) = mpsc::channel();
        std::thread::Builder::new().name("watchdog".to_owned()).spawn(move || {
            let error = std::iter::repeat_with(|| receiver.recv_timeout(TIMEOUT)).find_map(Result::err);
            if error == Some(RecvTimeoutError::Timeout) {
                tracing::error!("this broker has hung for {} s while stopping, and exits", TIMEOUT.as_secs());
                std::process::exit(1);
            }
        })?;
        Ok(Watchdog(sender))
    }

    /// Sends heartbeats for as long as the runtime's timers and workers make progress.
    pub(crate) async fn send_heartbeats(&self) -> ! {
        loop {
            tokio::spawn(tokio::time::sleep(HEARTBEAT_INTERVAL)).await.ok();
            self.0.send(()).ok();
        }
    }
}
