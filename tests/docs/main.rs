//! The commands of `README.md` and of the manual's pages with examples, run unchanged against a broker for each page.
//!
//! The blocks of a page are handled from top to bottom:
//!
//! | block | treatment |
//! |---|---|
//! | `js`, `py`, `java`, `go`, `yaml` | written to the file named in the first line (`// hello.js, ...`) |
//! | `sh` | run by bash in that folder, and each command must succeed |
//! | `text`, right after `sh` | compared with the output |
//! | `console` | only shown, because it never ends or needs another machine |
//! | `js before`, `py before` | only shown: a program for another broker, beside the one that replaces it |
//!
//! `localhost:9092`, `:5672` and `:9324` are replaced by the addresses of the test's broker, and `kafka-1:9092` by
//! that of Apache Kafka.

mod commands;
mod page;

use std::fs;
use std::path::Path;

use commands::Commands;
use page::{Block, blocks};
use support::{Kafka, TestBroker};
use testkit::process::{Broker, require};

/// Runs a page. Fewer than `least` commands mean that the page has lost its marks.
#[track_caller]
fn run(page: &str, least: usize) {
    run_beside(page, least, None);
}

/// Runs a page whose commands may also use Apache Kafka.
#[track_caller]
fn run_beside(page: &str, least: usize, kafka: Option<&Kafka>) {
    let text = fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(page)).unwrap();
    let launch = ["amqp", "sqs", "redis"].iter().fold(Broker::launch(), |it, port| it.set(port, "127.0.0.1:0"));
    let mut broker = launch.start().unwrap();
    let redis = broker.redis_address().unwrap();
    let sqs = broker.sqs_address().unwrap();
    let amqp = broker.amqp_address().unwrap();
    let broker = TestBroker::Own(Box::new(broker));
    let commands = Commands::new(&broker);
    if page == "docs/testing.md" {
        commands.install_packages();
    } else if page == "docs/clients.md" {
        commands.add_libraries();
    }
    let (mut printed, mut run) = (None, 0);
    for Block { language, line, text } in blocks(&text) {
        let text = text
            .replace("localhost:9092", &broker.address())
            .replace("localhost:5672", &amqp)
            .replace("localhost:6379", &redis)
            .replace("localhost:9324", &sqs);
        let text = kafka.map_or(text.clone(), |kafka| text.replace("kafka-1:9092", &kafka.address()));
        match language {
            "js" | "py" | "java" | "go" | "yaml" => commands.write(&text),
            "sh" => {
                printed = Some(commands.run(&text, &format!("{page}:{line}")));
                run += 1;
            }
            "text" => {
                let printed = printed.take().unwrap_or_else(|| panic!("{page}:{line}: output of which command?"));
                assert_eq!(printed, text, "what the commands above {page}:{line} print (left) is not what it says");
            }
            "console" | "js before" | "py before" => {}
            other => panic!("{page}:{line}: a block of `{other}`, which this test does not know"),
        }
    }
    assert!(run >= least, "{page}: {run} blocks of commands, there were {least}");
}

#[test]
fn the_commands_of_the_readme_do_what_it_says() {
    run("README.md", 1);
}

#[test]
fn the_commands_of_the_first_hour_do_what_it_says() {
    run("docs/start.md", 6);
    run("docs/running.md", 1);
}

#[test]
fn the_first_program_of_each_language_does_what_its_page_says() {
    require::program("go");
    run("docs/clients.md", 7);
}

#[test]
fn the_examples_of_the_patterns_do_what_they_say() {
    run("docs/patterns.md", 7);
}

#[test]
fn the_commands_about_queues_do_what_they_say() {
    run("docs/queues.md", 4);
}

#[test]
fn the_examples_for_tests_pass_with_the_installed_packages() {
    require::program("go");
    run("docs/testing.md", 3);
}

#[test]
fn the_setup_file_does_what_its_page_says() {
    run("docs/apply.md", 2);
}

#[test]
fn the_programs_for_those_who_come_from_other_brokers_do_what_they_say() {
    for page in ["rabbitmq", "redis", "sqs"] {
        run(&format!("docs/coming-from/{page}.md"), 2);
    }
}

#[test]
fn the_migration_from_kafka_does_what_its_guide_says() {
    let kafka = Kafka::start_cluster(&["group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=1"]);
    run_beside("docs/coming-from/kafka.md", 10, Some(&kafka[0]));
}
