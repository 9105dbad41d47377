//! Starts brokers in this process, with a disk in memory and the thread of their test. `tests/costs`,
//! `tests/like_kafka` and `tests/fuzz` use this file, too.

use std::sync::Arc;

use broker::{Env, Running};
use config::{BrokerConfig, Sources};
use disk::{Disk, SimDisk};
use model::{Clock, Inline, SystemClock, SystemRandom};
use peer::TcpDialer;

/// Starts a broker on `disk` with these settings, each as `name=value`.
pub(crate) async fn start(disk: &SimDisk, settings: &[&str]) -> Running {
    start_in(env(Arc::new(disk.clone()), Arc::new(SystemClock)), settings).await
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
