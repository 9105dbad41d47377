//! A broker that is removed while it starts, replaced at once, or stopped while its disk is busy.

use std::io;
use std::slice;
use std::sync::Arc;
use std::time::Duration;

use model::{BrokerId, Mutex};
use tokio::time::{sleep, timeout};
use tracing::Level;
use tracing::subscriber::DefaultGuard;

use super::operator::{cluster, create, set, until};
use super::takeovers::{BALANCING_TIME, cluster_of, write_to_all};
use crate::sim::client::Context;
use crate::sim::fault::Down;
use crate::sim::fleet::client_of;
use crate::sim::node::START_TIMEOUT;
use crate::sim::run::{in_simulated_time, start_all};
use crate::sim::status;

/// The warnings and errors of all brokers in this thread.
#[derive(Clone, Default)]
struct Log(Arc<Mutex<String>>);

impl Log {
    fn capture() -> (Log, DefaultGuard) {
        let log = Log::default();
        let writer = log.clone();
        let subscriber = tracing_subscriber::fmt().with_max_level(Level::WARN).with_writer(move || writer.clone());
        (log, tracing::subscriber::set_default(subscriber.finish()))
    }

    /// Returns the lines that a broker shows by default.
    fn text(&self) -> String {
        let log = self.0.lock();
        log.split_inclusive('\n').filter(|line| !line.contains("openraft")).collect()
    }
}

impl io::Write for Log {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().push_str(&String::from_utf8_lossy(bytes));
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn is_registered(context: &Context) -> bool {
    context.fleet.founders().iter().any(|node| node.broker().unwrap().image().broker(BrokerId(4)).is_some())
}

/// Freezes the fourth broker `delay` after it is registered, and removes it. Waits up to `time_limit` for the end of its
/// start before that.
async fn assert_stays_removed(time_limit: Duration, delay: Duration) {
    let (log, _guard) = Log::capture();
    let context = cluster(1, 4, &[]).await;
    let new = &context.fleet.nodes()[3];
    let routes = (1..=3).flat_map(|founder| [(4, founder), (founder, 4)]);
    context.fleet.links().slow_down(routes, Duration::from_millis(10));
    new.start(time_limit).await;
    while !is_registered(&context) {
        sleep(Duration::from_millis(1)).await;
    }
    sleep(delay).await;
    new.pause();
    context.fleet.links().break_connections(4, &mut context.world.rng(), 1); // the bytes in flight are lost
    let client = client_of(&context.fleet);
    until("drained", async || client.drain_broker(BrokerId(4), true).await.is_ok()).await;
    until("removed", async || client.unregister_broker(BrokerId(4)).await.is_ok()).await;
    new.resume();
    sleep(Duration::from_secs(40)).await; // longer than the timeout of a registration
    assert!(!is_registered(&context));
    assert!(log.text().contains("this broker was removed from the cluster; stop it"), "{}", log.text());

    new.down(Down::Kill).await;
    assert!(start_all(&context, slice::from_ref(new), "after its removal").await);
    until("registered", async || is_registered(&context)).await;
}

/// The delays cover a lost response to the registration, a lost image, and all steps after that.
#[test]
fn a_broker_that_is_removed_while_it_starts_joins_again_only_at_its_next_start() {
    for delay_ms in [0, 5, 15, 30, 60, 120] {
        in_simulated_time(1, assert_stays_removed(Duration::ZERO, Duration::from_millis(delay_ms)));
    }
}

#[test]
fn a_broker_that_is_removed_at_the_end_of_its_start_joins_again_only_at_its_next_start() {
    in_simulated_time(1, assert_stays_removed(START_TIMEOUT, Duration::ZERO));
}

/// The shards wait for the full disk. So the stop closes the journal before they have ended.
#[test]
fn a_stop_that_has_to_close_the_journal_early_reports_no_failure_of_the_controller() {
    in_simulated_time(1, async {
        let context = cluster(1, 3, &["journal.checkpoint.bytes=1048576"]).await;
        let topic = create(&context, "orders", 1, 3).await;
        sleep(BALANCING_TIME).await;
        let (log, _guard) = Log::capture();
        let stopped = &context.fleet.nodes()[2];
        stopped.disk().set_capacity(Some(0));
        for number in 1..20 {
            write_to_all(&context, &topic, 200_000).await;
            set(&context, "log.retention.ms", &(number * 3_600_000).to_string()).await;
        }
        stopped.down(Down::Stop).await;
        let log = log.text();
        assert!(!log.contains("controller's replica"), "{log}");
    });
}

#[test]
fn a_broker_confirms_its_own_removal() {
    for delay_ms in [0, 1, 10] {
        in_simulated_time(1, async {
            let context = cluster_of(5).await;
            let client = client_of(&context.fleet); // it asks the first broker
            client.drain_broker(BrokerId(1), true).await.unwrap();
            until("drained", async || status::fetch(&context).await.unwrap().count_groups(BrokerId(1)) == 0).await;
            context.fleet.links().slow_down((2..=5).map(|other| (other, 1)), Duration::from_millis(delay_ms));
            timeout(Duration::from_secs(6), client.unregister_broker(BrokerId(1))).await.unwrap().unwrap();
        });
    }
}

/// Clients that connect to it meanwhile get no response.
#[test]
fn a_broker_that_returns_at_once_with_an_empty_disk_does_not_wait_for_its_old_session() {
    for broker in 0..3 {
        in_simulated_time(1, async {
            let context = cluster(1, 3, &[]).await;
            sleep(BALANCING_TIME).await;
            let node = &context.fleet.nodes()[broker];
            node.down(Down::Kill).await;
            node.wipe();
            let start = start_all(&context, slice::from_ref(node), "with an empty disk");
            assert!(timeout(Duration::from_secs(5), start).await.unwrap());
        });
    }
}
