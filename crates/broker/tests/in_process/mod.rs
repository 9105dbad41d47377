//! Starts brokers in this process, with a disk in memory and the thread of their test. `tests/costs` and
//! `tests/like_kafka` use this file, too.

use std::sync::Arc;

use broker::{Env, Running};
use config::{BrokerConfig, Sources};
use disk::{Disk, SimDisk};
use model::{Clock, Inline, SystemClock, SystemRandom};
use peer::TcpDialer;

/// Starts a broker on `disk` with these settings, each as `name=value`.
pub(crate) async fn start(disk: &SimDisk, settings: &[&str]) -> Running {
    start_by(Arc::new(SystemClock), disk, settings).await
}

/// Starts a broker with another clock.
pub(crate) async fn start_by(clock: Arc<dyn Clock>, disk: &SimDisk, settings: &[&str]) -> Running {
    start_on(Arc::new(disk.clone()), clock, settings).await
}

/// Starts a broker with another clock, on any disk.
pub(crate) async fn start_on(disk: Arc<dyn Disk>, clock: Arc<dyn Clock>, settings: &[&str]) -> Running {
    let set = settings.iter().map(|setting| (*setting).to_owned()).collect();
    let config = BrokerConfig::load(&Sources { set, ..Sources::default() }).unwrap();
    let env = Env {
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
    };
    Running::start_detached(Arc::new(config), env, None).await.unwrap()
}
