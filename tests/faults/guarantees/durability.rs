//! A confirmed value is never lost, so a broker that can't keep it confirms nothing.

use rustix::process::Signal;
use testkit::process::Cluster;

use super::*;
use crate::bucket::{Nas, wait_for_problem, wait_until};
use crate::kit::mount::Tmpfs;

/// Creates the topics, and returns clients that have written a few values.
fn begin(broker: &mut Broker) -> Vec<Client> {
    prepare(broker, "");
    let mut clients = connect_all(&Target::of(broker));
    each(&mut clients, |client| ["a", "b", "c"].into_iter().for_each(|value| client.write(value)));
    clients
}

fn check_all(clients: &mut [Client], broker: &mut Broker) {
    let target = Target::of(broker);
    each(clients, |client| client.check(&target));
}

fn start_cluster() -> Cluster {
    Cluster::start_as(&vec![with_all_ports(Broker::launch()); 3]).unwrap()
}

#[test]
fn confirmed_values_survive_a_kill() {
    let mut broker = with_all_ports(Broker::launch()).start().unwrap();
    let mut clients = begin(&mut broker);
    broker.kill().unwrap();
    broker.restart().unwrap();
    check_all(&mut clients, &mut broker);
}

#[test]
fn a_thawed_broker_confirms_nothing_by_its_old_metadata() {
    let mut cluster = start_cluster();
    let mut clients = begin(cluster.broker(3));
    let healthy = Target::of(cluster.broker(1));
    cluster.broker(3).process().signal(Signal::STOP).unwrap();
    let delete = format!("topic delete {} --yes", names().join(" "));
    command(cluster.broker(1), &delete).run();
    create_topics(cluster.broker(1), "");
    drop(connect_all(&healthy)); // the declaration returns when the others have given up on broker 3

    clients.iter_mut().for_each(|client| client.confirmed.clear());
    std::thread::scope(|scope| {
        scope.spawn(|| each(&mut clients, |client| drop(client.try_write("thawed", 3 * SHORT_WAIT))));
        cluster.broker(3).process().signal(Signal::CONT).unwrap();
    });
    check_all(&mut clients, cluster.broker(1));
}

#[test]
fn a_broker_without_a_majority_confirms_nothing() {
    let mut cluster = start_cluster();
    let mut clients = begin(cluster.broker(1));
    [2, 3].into_iter().for_each(|id| cluster.broker(id).kill().unwrap());
    each(&mut clients, |client| drop(client.fail_to_write("alone")));
    cluster.broker(2).restart().unwrap();
    cluster.broker(3).restart().unwrap();
    wait_until("a healthy cluster", || command(cluster.broker(2), "cluster status").finish().status.success());
    check_all(&mut clients, cluster.broker(2));
}

#[test]
fn a_full_disk_takes_no_records_and_loses_none() {
    let disk = Tmpfs::of_mib(32);
    let mut broker = with_all_ports(Broker::launch()).within(disk.path()).start().unwrap();
    let mut clients = begin(&mut broker);
    clients.retain(|client| client.front_end.has_records());
    each(&mut clients, |client| {
        let mut values = (0..200).map(|number| format!("{number}{}", "x".repeat(200_000)));
        assert!(values.any(|value| client.try_write(&value, SHORT_WAIT).is_err()), "more than the disk holds");
    });
    broker.process().wait_for_lines("the disk is full", 1, LIMIT).unwrap();
    check_all(&mut clients, &mut broker);
}

#[test]
fn a_message_that_the_command_line_could_not_send_to_a_full_disk_is_not_stored_later() {
    let disk = Tmpfs::of_mib(32);
    let mut broker = with_all_ports(Broker::launch()).within(disk.path()).start().unwrap();
    let _declared = begin(&mut broker);
    let ballast = disk.path().join("ballast");
    std::fs::write(&ballast, vec![0; 32 << 20]).unwrap_err();
    std::fs::File::options()
        .write(true)
        .open(&ballast)
        .and_then(|it| it.set_len(it.metadata()?.len() - (1 << 20)))
        .unwrap();
    broker.process().wait_for_lines("the disk is full", 1, LIMIT).unwrap();
    let send = |message: &str| command(&broker, &format!("queue send amqp {message}")).spawn().finish(LIMIT).unwrap();
    assert!(send("rejected").stderr.contains("no disk space"));
    std::fs::remove_file(&ballast).unwrap();
    wait_until("free space", || send("accepted").status.success());
    let received = command(&broker, "queue receive amqp --count 99").run();
    assert!(received.ends_with("accepted\n") && !received.contains("rejected"), "{received}");
}

#[test]
fn with_a_synchronous_backup_a_restore_has_all_confirmed_values() {
    let nas = Nas::new();
    let mut lost = with_all_ports(nas.launch()).set("remote.sync.ms", 0).start().unwrap();
    let mut clients = begin(&mut lost);
    lost.kill().unwrap();
    check_all(&mut clients, &mut with_all_ports(nas.restoring()).start().unwrap());
}

#[test]
fn a_fenced_broker_confirms_nothing() {
    let nas = Nas::new();
    let mut old = with_all_ports(nas.launch()).start().unwrap();
    let mut clients = begin(&mut old);
    old.process().signal(Signal::STOP).unwrap();
    let _standby = nas.restoring().start().unwrap();
    old.process().signal(Signal::CONT).unwrap();
    wait_for_problem(&old, "another broker was restored");
    each(&mut clients, |client| drop(client.fail_to_write("fenced")));
}
