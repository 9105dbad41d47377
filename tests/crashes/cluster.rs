//! Brokers of a cluster are killed, frozen and stopped in turn under load. The clients' history is then checked.

use std::io::Write;
use std::thread::sleep;
use std::time::{Duration, Instant};

use rustix::process::Signal;
use support::librdkafka::create_replicated_topic;
use support::{LIMIT, Program, alone, unique};
use testkit::process::{Broker, Cluster, Launch, ProcessError};

use support::load::{Library, Load, PARTITIONS, assert_sound};

pub(crate) const BROKERS: usize = 3;

/// The number of records that must be acknowledged and read between two faults.
const STEP: usize = 300;

/// The number of faults for each broker, in tests where one fault may influence the next.
const ROUNDS: usize = 2;

/// Takes each broker down in turn, while an idempotent producer sends and a group of two reads. The clients must make
/// progress before, during and after each fault. No acknowledged record may be lost, duplicated, moved or reordered.
///
/// `take_down` causes the fault at a broker, such as a kill, and `bring_back` ends it.
pub(crate) fn each_in_turn(
    library: Library,
    rounds: usize,
    mut cluster: Cluster,
    take_down: impl Fn(&mut Cluster, usize) -> Result<(), ProcessError>,
    bring_back: impl Fn(&mut Cluster, usize) -> Result<(), ProcessError>,
) {
    let topic = unique("cluster-under-load");
    create_replicated_topic(&cluster.addresses(), &topic, i32::try_from(PARTITIONS).unwrap(), 3);

    let load = Load::start_with(library, &cluster.addresses(), &topic);
    for round in 1..=rounds {
        for id in 1..=BROKERS {
            let wait_for_progress = |cluster: &Cluster, when: &str| {
                let more = load.wait_for_more(STEP, LIMIT);
                more.unwrap_or_else(|stuck| {
                    panic!("round {round}, {when} broker {id}: {stuck}\n{}", broker_output(cluster))
                });
            };
            wait_for_progress(&cluster, "before");
            take_down(&mut cluster, id).unwrap_or_else(|error| panic!("broker {id}: {error}"));
            wait_for_progress(&cluster, "without");
            bring_back(&mut cluster, id).unwrap_or_else(|error| panic!("broker {id}: {error}"));
            wait_for_progress(&cluster, "after");
        }
    }
    assert_sound(load.finish());
}

/// Returns the options for starting the brokers.
pub(crate) fn launches() -> Vec<Launch> {
    vec![Broker::launch().set("group.initial.rebalance.delay.ms", 0); BROKERS]
}

/// Returns the output of all brokers since their latest starts.
pub(crate) fn broker_output(cluster: &Cluster) -> String {
    let outputs = cluster.brokers().iter().zip(1..).map(|(broker, id)| format!("== broker {id}\n{}", broker.printed()));
    outputs.collect()
}

/// Builds a run of the program `tidelog`.
pub(crate) fn tidelog(addresses: &str, arguments: &[&str]) -> Program {
    Program::new(testkit::process::binary()).env("TIDELOG_BOOTSTRAP", addresses).args(arguments)
}

/// Waits until the output of `tidelog cluster status` meets a condition.
#[track_caller]
pub(crate) fn status_until(addresses: &str, is_so: impl Fn(&str) -> bool) {
    let deadline = Instant::now() + LIMIT;
    loop {
        let finished = tidelog(addresses, &["cluster", "status"]).finish();
        let status = finished.stdout + &finished.stderr;
        if is_so(&status) {
            return;
        }
        assert!(Instant::now() < deadline, "{status}");
        sleep(Duration::from_millis(200));
    }
}

#[test]
fn a_cluster_whose_brokers_are_killed_in_turn_loses_nothing_acknowledged() {
    killed_in_turn(Library::Librdkafka);
}

#[test]
fn a_cluster_whose_brokers_are_killed_in_turn_loses_nothing_acknowledged_to_the_java_client() {
    killed_in_turn(Library::Java);
}

#[test]
fn a_cluster_whose_brokers_are_stopped_in_turn_loses_nothing_acknowledged() {
    stopped_in_turn(Library::Librdkafka);
}

#[test]
fn a_cluster_whose_brokers_are_stopped_in_turn_loses_nothing_acknowledged_to_the_java_client() {
    stopped_in_turn(Library::Java);
}

#[test]
fn a_cluster_whose_brokers_are_frozen_in_turn_loses_nothing_acknowledged() {
    frozen_in_turn(Library::Librdkafka);
}

#[test]
fn a_cluster_whose_brokers_are_frozen_in_turn_loses_nothing_acknowledged_to_the_java_client() {
    frozen_in_turn(Library::Java);
}

fn killed_in_turn(library: Library) {
    let _alone = alone();
    let cluster = Cluster::start_as(&launches()).unwrap();
    each_in_turn(library, ROUNDS, cluster, |cluster, id| cluster.broker(id).kill(), restart);
}

fn stopped_in_turn(library: Library) {
    let _alone = alone();
    let cluster = Cluster::start_as(&launches()).unwrap();
    each_in_turn(library, ROUNDS, cluster, |cluster, id| cluster.broker(id).stop().map(drop), restart);
}

fn frozen_in_turn(library: Library) {
    let _alone = alone();
    let cluster = Cluster::start_as(&launches()).unwrap();
    let send = |cluster: &mut Cluster, id, signal| cluster.broker(id).process().signal(signal);
    let (stop, go_on) = (Signal::STOP, Signal::CONT);
    each_in_turn(
        library,
        ROUNDS,
        cluster,
        |cluster, id| send(cluster, id, stop),
        |cluster, id| send(cluster, id, go_on),
    );
}

pub(crate) fn restart(cluster: &mut Cluster, id: usize) -> Result<(), ProcessError> {
    cluster.broker(id).restart()
}

#[test]
fn the_command_line_finds_who_leads_in_the_place_of_a_broker_that_has_just_died() {
    let _alone = alone();
    let mut cluster = Cluster::start(BROKERS).unwrap();
    let topic = unique("described");
    create_replicated_topic(&cluster.addresses(), &topic, i32::try_from(PARTITIONS).unwrap(), 3);
    cluster.broker(BROKERS).kill().unwrap();
    tidelog(&cluster.addresses(), &["topic", "describe", &topic, "--output", "json"]).run();
}

#[test]
fn the_command_line_continues_without_a_broker_that_froze() {
    const RECORDS: usize = 100;
    let _alone = alone();
    let mut cluster = Cluster::start(BROKERS).unwrap();
    let (topic, addresses) = (unique("goes-on"), cluster.addresses());
    create_replicated_topic(&addresses, &topic, i32::try_from(PARTITIONS).unwrap(), 3);
    let tidelog = |arguments: &[&str]| tidelog(&addresses, arguments);
    let keyed = |when: &str| -> String { (0..RECORDS).map(|key| format!("{key}:{when} {key}\n")).collect() };

    let all = (2 * RECORDS).to_string();
    let mut reader = tidelog(&["consume", &topic, "--from-beginning", "--count", &all]).spawn();
    let (writer, mut lines) = tidelog(&["produce", &topic, "--key-separator", ":"]).converse();
    lines.write_all(keyed("before").as_bytes()).unwrap();
    reader.wait_for_lines("before", RECORDS, LIMIT).unwrap();

    cluster.broker(BROKERS).process().signal(Signal::STOP).unwrap();
    let groups = tidelog(&["group", "list"]).spawn();
    tidelog(&["topic", "describe", &topic]).run();
    lines.write_all(keyed("after").as_bytes()).unwrap();
    drop(lines);
    writer.finish(LIMIT).unwrap().success().unwrap();
    reader.wait_for_lines("after", RECORDS, LIMIT).unwrap();
    groups.finish(LIMIT).unwrap().success().unwrap();
}

#[test]
fn brokers_with_different_numbers_of_replication_threads_lose_nothing_when_they_are_killed() {
    let _alone = alone();
    let launches = launches().into_iter().zip([16, 4, 2]).map(|(launch, cores)| launch.set("cpu.cores", cores));
    let cluster = Cluster::start_as(&launches.collect::<Vec<_>>()).unwrap();
    let kill = |cluster: &mut Cluster, id| cluster.broker(id).kill();
    each_in_turn(Library::Librdkafka, 1, cluster, kill, |cluster, id| cluster.broker(id).restart());
}
