//! Each failure of the table in `docs/guarantees.md` strikes broker 3, which leads all topics. The clients use broker 1,
//! and must be able to write while the failure lasts.

use std::fs;

use rdkafka::producer::Producer;
use rustix::process::Signal;
use support::librdkafka::{create_topic_on, producer};
use testkit::process::Cluster;

use super::*;
use crate::bucket::{restart_together, wait_for_problem, wait_until};
use crate::kit::files::{flip, named, position_of};
use crate::kit::mount::Tmpfs;
use crate::kit::strace::Fault;

struct Scenario {
    clients: Vec<Client>,
    cluster: Cluster,
}

impl Scenario {
    fn begin() -> Self {
        Self::begin_with(Broker::launch())
    }

    /// Starts the cluster, and lets each client write a value.
    fn begin_with(third: Launch) -> Self {
        let mut cluster = Cluster::start_as(&[Broker::launch(), Broker::launch(), third].map(with_all_ports)).unwrap();
        names().into_iter().for_each(|topic| create_topic_on(&cluster.addresses(), topic, &[3, 1, 2]));
        command(cluster.broker(1), amqp::CREATE_RELAYED_QUEUE).run();
        let mut clients = connect_all(&Target::of(cluster.broker(1)));
        each(&mut clients, |client| client.write("before"));
        let mut scenario = Scenario { clients, cluster };
        scenario.wait_until_third_leads(true);
        scenario
    }

    fn wait_until_third_leads(&mut self, leads: bool) {
        let producer = producer(&self.cluster.broker(1).address(), &[]);
        wait_until(&format!("broker 3 leads: {leads}"), || {
            let metadata = producer.client().fetch_metadata(Some("kafka"), LIMIT).unwrap();
            let leader = metadata.topics()[0].partitions()[0].leader();
            leader > 0 && (leader == 3) == leads
        });
    }

    /// Writes a value. Attempts during the change of the leader may fail or be stored twice, and are not checked.
    fn write(&mut self, value: &str) {
        each(&mut self.clients, |client| {
            wait_until("a confirmed write", || client.writer.write(&format!("until-{value}"), LIMIT / 4).is_ok());
            client.write(value);
        });
    }

    fn check_at(&mut self, id: usize) {
        let target = Target::of(self.cluster.broker(id));
        each(&mut self.clients, |client| client.check(&target));
    }

    /// Checks that the cluster becomes healthy, and that broker 3 leads again with all values.
    fn check_recovery(&mut self) {
        wait_until("a healthy cluster", || command(self.cluster.broker(1), "cluster status").finish().status.success());
        self.wait_until_third_leads(true);
        self.check_at(3);
    }
}

#[test]
fn the_process_dies_and_then_all_do() {
    let mut it = Scenario::begin();
    it.cluster.broker(3).kill().unwrap();
    it.write("meanwhile");
    restart_together(it.cluster.brokers_mut());
    it.check_recovery();
}

#[test]
fn a_disk_is_lost() {
    let mut it = Scenario::begin();
    it.cluster.broker(3).kill().unwrap();
    fs::remove_dir_all(it.cluster.broker(3).data_dir()).unwrap();
    it.write("meanwhile");
    it.cluster.broker(3).restart().unwrap();
    it.check_recovery();
}

#[test]
fn a_bit_flips() {
    let mut it = Scenario::begin();
    it.clients.retain(|client| client.front_end.has_records());
    it.write("after");
    let third = it.cluster.broker(3);
    third.stop().unwrap();
    for client in &it.clients {
        let segment = named(&third.data_dir().join("topics").join(client.front_end.name()), ".log").remove(0);
        flip(&segment, position_of(&segment, b"before").unwrap());
    }
    third.restart().unwrap();
    it.wait_until_third_leads(true);
    let target = Target::of(it.cluster.broker(3));
    each(&mut it.clients, |client| wait_until("a repaired value", || client.read(&target).is_ok()));
    it.check_recovery();
}

#[test]
fn an_fsync_fails() {
    let mut it = Scenario::begin();
    let strace = Fault::at("fdatasync", 1).fails_running(it.cluster.broker(3).process().id());
    it.write("meanwhile");
    wait_for_problem(it.cluster.broker(1), "broker 3: the disk has failed");
    drop(strace);
    it.cluster.broker(3).kill().unwrap();
    it.cluster.broker(3).restart().unwrap();
    it.check_recovery();
}

#[test]
fn the_disk_is_full() {
    let disk = Tmpfs::of_mib(64);
    let mut it = Scenario::begin_with(Broker::launch().within(disk.path()));
    let ballast = disk.fill();
    it.wait_until_third_leads(false);
    it.write("meanwhile");
    wait_for_problem(it.cluster.broker(1), "broker 3: the disk is full");
    drop(ballast);
    it.check_recovery();
}

#[test]
fn the_disk_is_slow_and_then_a_second_broker_dies() {
    let mut it = Scenario::begin();
    let strace = Fault::at("fdatasync", 1).slows_running(it.cluster.broker(3).process().id(), 800);
    it.write("meanwhile");
    it.wait_until_third_leads(false);
    wait_for_problem(it.cluster.broker(1), "broker 3: the disk is slow");
    it.cluster.broker(2).kill().unwrap();
    it.write("with-the-slow-disk");
    drop(strace);
    it.cluster.broker(2).restart().unwrap();
    it.check_recovery();
}

#[test]
fn a_broker_that_min_insync_replicas_needs_is_frozen() {
    let mut it = Scenario::begin();
    it.clients.retain(|client| client.front_end.has_records());
    command(it.cluster.broker(1), "config set broker all min.insync.replicas=3").run();
    it.cluster.broker(3).process().signal(Signal::STOP).unwrap();
    for id in [1, 2] {
        wait_for_problem(it.cluster.broker(id), "is offline");
    }
    let target = Target::of(it.cluster.broker(1));
    each(&mut it.clients, |client| {
        client.fail_to_write("rejected");
        assert_eq!(client.read(&target).unwrap(), ["before"]);
    });
    it.cluster.broker(3).process().signal(Signal::CONT).unwrap();
    it.check_recovery();
}
