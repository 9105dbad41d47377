//! Starts brokers in this process, with a disk in memory and the thread of their test. `tests/costs`,
//! `tests/like_kafka` and `tests/fuzz` use this file, too.

use std::sync::{Arc, LazyLock};

use broker::{Env, Running};
use config::{BrokerConfig, Sources};
use disk::{Disk, SimDisk};
use model::{Clock, Inline, SystemClock, SystemRandom};
use peer::TcpDialer;
use tokio::time::Instant;

/// A wall clock that follows the timers of the current runtime. With the real clock beside simulated timers, a test's
/// result would depend on the speed of the machine.
pub(crate) struct SimulatedClock;

impl Clock for SimulatedClock {
    fn now_ms(&self) -> i64 {
        static ORIGIN: LazyLock<(i64, Instant)> =
            LazyLock::new(|| (SystemClock.now_ms(), std::time::Instant::now().into()));
        ORIGIN.0 + ORIGIN.1.elapsed().as_millis() as i64
    }
}

/// Starts a broker on `disk` with these settings, each as `name=value`.
pub(crate) async fn start(disk: &SimDisk, settings: &[&str]) -> Running {
    start_in(env(Arc::new(disk.clone()), Arc::new(SimulatedClock)), settings).await
}

/// Starts a broker in any environment.
pub(crate) async fn start_in(env: Env, settings: &[&str]) -> Running {
    let set = settings.iter().map(|setting| (*setting).to_owned()).collect();
    let config = BrokerConfig::load(&Sources { set, ..Sources::default() }).unwrap();
    Running::start_detached(Arc::new(config), env, None).await.unwrap()
}

/// Returns an environment without threads and without an object store.
pub(crate) fn env(disk: Arc<dyn Disk>, clock: Arc<dyn Clock>) -> Env {
    Env {
        stable_clock: clock.clone(),
        clock,
        random: Arc::new(SystemRandom),
        executor: Arc::new(Inline),
        disk,
        dialer: Arc::new(TcpDialer),
        boot: "the first".into(),
        descriptors: 1024,
        memory_limit: None,
        store: None,
        source_dialer: None,
    }
}
