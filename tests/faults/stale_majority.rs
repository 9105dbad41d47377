//! A broker that missed records forms a majority with one that was started from an older copy of its directory.

use std::fs;

use support::{LIMIT, Program};
use testkit::process::{Broker, Cluster, binary};

use crate::bucket::{command, restart_together, wait_for_problem, wait_until};

#[test]
fn the_only_broker_with_acknowledged_records_keeps_them_and_can_restore_the_cluster() {
    let mut cluster = Cluster::start(3).unwrap();
    let produce = |broker: &Broker, value: &str| command(broker, "produce kept").input(value).run();
    command(cluster.broker(1), "topic create kept --partitions 1 --replication-factor 3").run();
    produce(cluster.broker(1), "on all brokers\n");
    let (dir, copy) = (cluster.broker(3).data_dir(), tempfile::tempdir().unwrap());
    cluster.broker(3).stop().unwrap();
    Program::new("cp").arg("-a").arg(&dir).arg(copy.path().join("data")).run();
    cluster.broker(3).restart().unwrap();
    cluster.broker(2).stop().unwrap();
    produce(cluster.broker(1), "only on broker 1\n");
    command(cluster.broker(1), "topic create forgotten --replication-factor 1").run();
    cluster.broker(1).stop().unwrap();
    cluster.broker(3).stop().unwrap();

    fs::remove_dir_all(&dir).unwrap();
    fs::rename(copy.path().join("data"), &dir).unwrap();
    restart_together(&mut cluster.brokers_mut()[1..]);
    produce(cluster.broker(2), "after the split\n");
    cluster.broker(1).restart().unwrap();
    assert!(!cluster.broker(1).process().wait(LIMIT).unwrap().success());
    wait_for_problem(
        cluster.broker(2),
        "broker 1: it has acknowledged records or changes that the other brokers have lost",
    );

    for id in [2, 3] {
        cluster.broker(id).kill().unwrap();
        fs::remove_dir_all(cluster.broker(id).data_dir()).unwrap();
    }
    let repair = Program::new(binary()).args(["repair", "--lost-brokers", "2,3", "--accept-loss", "--data-dir"]);
    repair.arg(cluster.broker(1).data_dir()).run();
    restart_together(cluster.brokers_mut());
    let consume =
        || command(&cluster.brokers()[2], "consume kept --from-beginning --no-follow --timeout 1s").finish().stdout;
    wait_until("the records of broker 1", || consume() == "on all brokers\nonly on broker 1\n");
}
