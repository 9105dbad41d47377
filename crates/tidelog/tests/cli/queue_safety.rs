//! Commands that reach the parts of a queue must neither lose a job, nor run a finished one again.

use client::{Client, Options};
use testkit::process::Broker;

use crate::queue::take;
use crate::support::{fail, json, run, start_broker, write};

/// Starts a broker whose queue `work` has the jobs 1, 2 and 3.
fn broker_with_jobs() -> Broker {
    let broker = start_broker();
    let at = &broker.address();
    run(at, &["topic", "create", "jobs"]);
    run(at, &["queue", "create", "work", "--topic", "jobs", "--workers", "1", "--backoff", "0s"]);
    write(at, "jobs", "1\n2\n3\n");
    broker
}

/// Runs all available jobs.
fn work(at: &str) -> String {
    run(at, &["consume", "work", "--group", "workers", "--no-follow"])
}

#[test]
fn consume_gets_the_job_of_a_dead_worker() {
    let broker = broker_with_jobs();
    let at = &broker.address();
    assert_eq!(take(at, "work", 0), "1 queue.attempt=1");
    let error = fail(at, &["consume", "work", "--group", "workers", "--from", "1s"]);
    assert!(error.contains("omit --from and --until"), "{error}");
    run(at, &["group", "reset-offsets", "workers", "--topic", "work", "--to", "latest", "--execute"]);
    assert_eq!(work(at), "1\n2\n3\n");
    let group = run(at, &["group", "describe", "workers"]);
    assert_eq!(work(at), "");
    assert_eq!(run(at, &["group", "describe", "workers"]), group, "an idle worker commits nothing");
}

#[test]
fn a_commit_of_another_client_acknowledges_nothing() {
    assert_acknowledges_nothing(Options { client_id: "a-tool".into(), ..Options::default() }, 1);
}

#[test]
fn a_commit_beyond_the_end_acknowledges_nothing() {
    assert_acknowledges_nothing(Options::default(), 1000);
}

/// Commits an offset for a dead worker that held the first job.
fn assert_acknowledges_nothing(options: Options, offset: i64) {
    let mut broker = broker_with_jobs();
    let at = &broker.address();
    assert_eq!(take(at, "work", 0), "1 queue.attempt=1");
    let tool = Client::new(vec![at.parse().unwrap()], options);
    let offsets = [(("work".to_owned(), 0), offset)].into();
    tokio::runtime::Runtime::new().unwrap().block_on(tool.commit("workers", &offsets)).unwrap();
    broker.kill().unwrap();
    broker.restart().unwrap();
    assert_eq!(work(&broker.address()), "1\n2\n3\n");
}

#[test]
fn jobs_that_are_replayed_are_not_acknowledged_by_their_old_deliveries() {
    let mut broker = broker_with_jobs();
    let at = &broker.address();
    assert_eq!(work(at), "1\n2\n3\n");
    let client = Client::new(vec![at.parse().unwrap()], Options::default());
    let offsets = [(("jobs".to_owned(), 0), 0)].into();
    tokio::runtime::Runtime::new().unwrap().block_on(client.move_share_group("work", &offsets)).unwrap();
    broker.kill().unwrap();
    broker.restart().unwrap();
    assert_eq!(work(&broker.address()), "1\n2\n3\n");
}

#[test]
fn the_groups_of_a_queue_are_only_deleted_with_the_queue() {
    let broker = broker_with_jobs();
    let at = &broker.address();
    assert_eq!(work(at), "1\n2\n3\n");
    for group in ["work", "work-redrive"] {
        let error = fail(at, &["group", "delete", group, "--yes"]);
        assert!(error.contains("the queue work") && error.contains("`tidelog queue delete`"), "{error}");
    }
    let error = fail(at, &["consume", "work-dead", "--group", "work-redrive", "--no-follow"]);
    assert!(error.contains("invalid group id"), "{error}");
    run(at, &["group", "delete", "workers", "--yes"]);
    assert_eq!(json(at, &["queue", "list"])[0]["queue"], "work");
    assert_eq!(work(at), "");
    assert_eq!(run(at, &["queue", "delete", "work", "--yes"]), "deleted work\n");
}

#[test]
fn a_queue_whose_own_topic_was_deleted_says_how_to_get_it_back() {
    let broker = start_broker();
    let at = &broker.address();
    run(at, &["queue", "create", "jobs"]);
    run(at, &["topic", "delete", "jobs-messages", "--yes"]);
    for text in [run(at, &["queue", "describe", "jobs"]), fail(at, &["queue", "send", "jobs", "1"])] {
        assert!(text.contains("jobs-messages does not exist: delete the queue, and create it again"), "{text}");
    }
}

#[test]
fn a_redrive_names_the_queue_that_has_the_name_of_its_group() {
    let broker = start_broker();
    let at = &broker.address();
    run(at, &["queue", "create", "jobs"]);
    run(at, &["queue", "create", "jobs-redrive"]);
    write(at, "jobs-dead", "a letter\n");
    let error = fail(at, &["queue", "redrive", "jobs"]);
    assert!(error.contains("the group jobs-redrive, which is another queue"), "{error}");
}

#[test]
fn a_setting_neither_breaks_a_queue_nor_turns_a_topic_into_one() {
    let broker = broker_with_jobs();
    let at = &broker.address();
    for (topic, setting, fix) in [
        ("work", "queue.topic=", "`tidelog queue delete`"),
        ("work", "queue.topic=other", "`tidelog queue delete`"),
        ("work", "cleanup.policy=compact", "can't be compacted"),
        ("jobs", "queue.topic=work", "`tidelog queue create`"),
    ] {
        let error = fail(at, &["config", "set", "topic", topic, setting]);
        assert!(error.contains(fix), "{setting}: {error}");
    }
    run(at, &["config", "set", "topic", "work", "queue.prefetch=2"]);
    assert_eq!(work(at), "1\n2\n3\n");
}

#[test]
fn a_queue_whose_topic_for_workers_was_deleted_is_continued_or_deleted_but_not_replaced() {
    let broker = start_broker();
    let at = &broker.address();
    run(at, &["topic", "create", "other"]);
    run(at, &["queue", "create", "jobs"]);
    run(at, &["queue", "send", "jobs", "1", "2"]);
    run(at, &["topic", "delete", "jobs", "--yes"]);
    run(at, &["queue", "create", "jobs", "--topic", "jobs-messages"]);
    assert_eq!(json(at, &["queue", "describe", "jobs"])["ready"], 2);

    run(at, &["topic", "delete", "jobs", "--yes"]);
    let on_other = ["queue", "create", "jobs", "--topic", "other"];
    assert!(fail(at, &on_other).contains("`tidelog queue delete jobs`"));
    run(at, &["queue", "delete", "jobs", "--yes"]);
    run(at, &on_other);
    assert_eq!(json(at, &["queue", "describe", "jobs"])["ready"], 0);

    run(at, &["queue", "send", "jobs", "3"]);
    run(at, &["topic", "delete", "jobs", "--yes"]);
    run(at, &on_other);
    assert_eq!(json(at, &["queue", "describe", "jobs"])["ready"], 1);
}
