//! The console in Chromium. Each walk is a script in `console` that does what users do, and checks what they see.

use std::time::Duration;

use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::{Offset, TopicPartitionList};
use support::librdkafka::config;
use support::{Kafka, LIMIT, Program, TestBroker, node, unique};
use testkit::process::{Broker, Child, Cluster, Finished, Launch, binary, require};

mod proxy;
mod shop;

/// The records among which the browser finds one.
const RECORDS: usize = 1_000_000;

/// Returns the address of the console that a broker, or `tidelog console`, has printed.
#[track_caller]
fn address(process: &mut Child) -> String {
    let address = |line: &str| line.split_whitespace().find(|word| word.starts_with("http")).map(str::to_owned);
    process.wait_for_line("name the console's address", LIMIT, address).unwrap_or_else(|err| panic!("{err}"))
}

fn launch() -> Launch {
    Broker::launch().http(Some("127.0.0.1:0")).set("group.initial.rebalance.delay.ms", 0)
}

fn tidelog(bootstrap: &str, arguments: &[&str]) -> Program {
    Program::new(binary()).args(arguments.iter().copied()).env("TIDELOG_BOOTSTRAP", bootstrap)
}

/// Writes the records that the walks look for. Returns the names of the topic and of a group that has read some of it.
fn prepare(bootstrap: &str, records: usize) -> (String, String) {
    let (orders, group) = (unique("orders"), unique("billing"));
    tidelog(bootstrap, &["topic", "create", &orders, "--partitions", "6"]).run();
    let record = |number| if number == records / 3 { "a needle\n".to_owned() } else { format!("order {number}\n") };
    tidelog(bootstrap, &["produce", &orders]).input((0..records).map(record).collect::<String>()).run();
    tidelog(bootstrap, &["consume", &orders, "--group", &group, "--from-beginning", "--count", "10"]).run();
    (orders, group)
}

/// Makes a queue with dead letters: records that somebody takes again and again, and never acknowledges. Another worker has
/// one more record as long as the result lives.
fn prepare_queue(bootstrap: &str) -> (String, BaseConsumer) {
    let (jobs, queue) = (unique("jobs"), unique("work"));
    tidelog(bootstrap, &["topic", "create", &jobs]).run();
    let create = ["queue", "create", &queue, "--topic", &jobs, "--workers", "1", "--attempts", "2", "--pause", "0s"];
    // The lock must last until the browser has done its other jobs, however slow the machine is.
    tidelog(bootstrap, &create).args(["--lock", "1h"]).run();
    tidelog(bootstrap, &["produce", &jobs]).input("job 1\njob 2\njob 3\n").run();
    let describe = || tidelog(bootstrap, &["queue", "describe", &queue, "--output", "json"]).run();
    let work = |client_id: &str| {
        let settings = [("group.id", "none"), ("enable.auto.commit", "false"), ("client.id", client_id)];
        let mut config = config(bootstrap);
        for (name, value) in settings {
            config.set(name, value);
        }
        let worker: BaseConsumer = config.create().unwrap();
        let mut lane = TopicPartitionList::new();
        lane.add_partition_offset(&queue, 0, Offset::Beginning).unwrap();
        worker.assign(&lane).unwrap();
        let has_record = worker.poll(Duration::from_secs(1)).map(Result::unwrap).is_some();
        (worker, has_record)
    };
    while !describe().contains("\"dead\":3,") {
        work("failing worker");
    }
    tidelog(bootstrap, &["produce", &jobs]).input("a long job\n").run();
    let slow = loop {
        if let (worker, true) = work("slow worker") {
            break worker;
        }
    };
    (queue, slow)
}

/// Returns a script that opens the console at this URL in Chromium.
fn browser(script: &str, console: &str) -> Program {
    let chromium = std::env::var("CHROMIUM").unwrap_or_else(|_| require::program("chromium").display().to_string());
    let broker = TestBroker::Elsewhere(String::new()); // the console is all that a browser knows
    node("console", script, &broker).env("CONSOLE", console).env("CHROMIUM", &chromium)
}

#[track_caller]
fn walk(script: &str, console: &str, environment: &[(&str, &str)]) {
    let program = browser(script, console);
    let mut browser = environment.iter().fold(program, |program, (name, value)| program.env(name, value)).spawn();
    // A walk prints the name of each step. The timeout detects a hang, so it applies to one step and not to their sum.
    for count in 1.. {
        let lines = browser.wait_for_lines("", count, LIMIT).unwrap_or_else(|err| panic!("{err}"));
        if lines.last().is_some_and(|line| line == "done") {
            break;
        }
    }
    browser.finish(LIMIT).and_then(Finished::success).unwrap_or_else(|err| panic!("{err}"));
}

#[test]
fn people_find_a_record_among_a_million_move_a_group_and_send_a_dead_letter_back() {
    let mut broker = launch().start().unwrap();
    let console = address(broker.process());
    let (orders, group) = prepare(&broker.address(), RECORDS);
    let (queue, _worker) = prepare_queue(&broker.address());
    walk("jobs.js", &console, &[("ORDERS", &orders), ("GROUP", &group), ("QUEUE", &queue)]);
    walk("reading.js", &console, &[("ORDERS", &orders)]);
}

#[test]
fn people_log_in_and_may_do_what_their_user_may() {
    let launch =
        launch().argument("--secure").env("TIDELOG_ADMIN_PASSWORD", "long enough").set("http.tls.enable", true);
    let mut broker = launch.start().unwrap();
    let console = address(broker.process());
    assert!(console.starts_with("https://"), "{console}");
    walk("login.js", &console, &[("ADMIN_PASSWORD", "long enough")]);
}

#[test]
fn people_see_a_broker_die_and_come_back() {
    let mut cluster = Cluster::start_as(&vec![launch(); 3]).unwrap();
    let console = address(cluster.broker(1).process());
    let bootstrap = cluster.addresses();
    tidelog(&bootstrap, &["topic", "create", "single", "--partitions", "6", "--replication-factor", "1"]).run();
    for partition in 0..6 {
        tidelog(&bootstrap, &["produce", "single", "--partition", &partition.to_string()]).input("a record\n").run();
    }
    tidelog(&bootstrap, &["consume", "single", "--group", "reader", "--from-beginning", "--count", "6"]).run();
    let mut browser = browser("cluster.js", &console).spawn();
    browser.wait_for_lines("kill", 1, LIMIT).unwrap();
    cluster.broker(3).kill().unwrap();
    browser.wait_for_lines("start", 1, LIMIT).unwrap();
    cluster.broker(3).restart().unwrap();
    browser.wait_for_lines("kill", 2, LIMIT).unwrap();
    cluster.broker(2).kill().unwrap();
    cluster.broker(3).kill().unwrap();
    browser.wait_for_lines("kill", 3, LIMIT).unwrap();
    cluster.broker(1).kill().unwrap();
    browser.wait_for_lines("done", 1, LIMIT).unwrap();
}

/// The same pages for a cluster of Apache Kafka.
#[test]
fn people_do_the_same_with_apache_kafka() {
    let kafka = Kafka::start(|_| Vec::new());
    let mut command = std::process::Command::new(binary());
    command.args(["console", "--no-open", "--listen", "127.0.0.1:0", "--bootstrap", &kafka.address()]);
    let mut server = Child::spawn(&mut command).unwrap();
    let console = address(&mut server);
    let (orders, group) = prepare(&kafka.address(), 20_000);
    walk("jobs.js", &console, &[("ORDERS", &orders), ("GROUP", &group)]);
    let _open = shop::write_transactions(&kafka.address());
    walk("transactions.js", &console, &[]);
    server.terminate(Duration::from_secs(10)).unwrap();
}
