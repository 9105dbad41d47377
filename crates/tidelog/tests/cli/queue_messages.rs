//! `tidelog queue send`, `receive` and `work`, with both kinds of queues.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::path::Path;
use std::time::Instant;

use rustix::process::Signal;
use serde_json::json;
use testkit::process::{Broker, Child};

use crate::support::{LIMIT, TIDELOG, fail, finish, json, run, spawn};

const QUEUES: [&str; 2] = ["created", "declared"];

/// Starts a broker with the [`QUEUES`]. Each has dead letters after the second attempt.
fn start_with_queues() -> Broker {
    let launch = Broker::launch().binary(Path::new(TIDELOG)).set("group.share.min.record.lock.duration.ms", 1000);
    let broker = launch.start().unwrap();
    let at = &broker.address();
    run(at, &["queue", "create", "created", "--attempts", "2", "--backoff", "1ms", "--lock", "10m"]);
    let arguments = json!({ "x-delivery-limit": 1, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead" });
    let queue = |name, arguments| json!({ "name": name, "vhost": "/", "durable": true, "arguments": arguments });
    let limited = json!({
        "x-max-length": 1,
        "x-overflow": "reject-publish-dlx",
        "x-dead-letter-exchange": "",
        "x-dead-letter-routing-key": "dead",
    });
    let mut file = tempfile::NamedTempFile::new().unwrap();
    write!(
        file,
        "{}",
        json!({ "queues": [queue("declared", arguments), queue("limited", limited), queue("dead", json!({}))] })
    )
    .unwrap();
    run(at, &["queue", "import", file.path().to_str().unwrap()]);
    broker
}

fn listed(at: &str, queue: &str) -> serde_json::Value {
    json(at, &["queue", "list"]).as_array().unwrap().iter().find(|row| row["queue"] == queue).unwrap().clone()
}

fn wait_for(worker: &mut Child, line: &str) {
    worker.wait_for_lines(line, 1, LIMIT).unwrap();
}

#[test]
fn a_message_comes_back_exactly_and_once_even_after_a_kill() {
    let mut broker = start_with_queues();
    for queue in QUEUES {
        let send = ["queue", "send", queue, "caf\u{e9}\nline", "", "last", "--key", "k", "--header", "shop=north"];
        assert_eq!(run(&broker.address(), &send), format!("sent 3 messages to {queue}\n"));
        let first = json(&broker.address(), &["queue", "receive", queue]);
        assert_eq!((&first["value"], &first["key"]), (&json!("caf\u{e9}\nline"), &json!("k")), "{first}");
        assert_eq!(first["headers"][0], json!({ "key": "shop", "value": "north" }));
    }
    broker.kill().unwrap();
    broker.restart().unwrap();
    let at = &broker.address();
    for queue in QUEUES {
        assert_eq!(run(at, &["queue", "receive", queue, "--count", "2", "--wait", "1m"]), "\nlast\n");
        assert_eq!(run(at, &["queue", "receive", queue]), "");
    }
    for command in [&["queue", "send", "missing", "job"][..], &["queue", "receive", "missing"]] {
        assert!(fail(at, command).contains("see `tidelog queue list`"));
    }
}

#[test]
fn a_job_that_fails_is_retried_becomes_a_dead_letter_and_can_be_redriven() {
    let broker = start_with_queues();
    let at = &broker.address();
    run(at, &["queue", "send", "dead", "of another queue"]);
    for queue in QUEUES {
        run(at, &["queue", "send", queue, "bad", "good"]);
        let missing = fail(at, &["queue", "work", queue, "--", "/no/such/program"]);
        assert!(missing.starts_with("cannot run /no/such/program"), "{missing}");

        let before = listed(at, queue)["dead"].as_i64().unwrap();
        let job = r#"body=$(cat); echo "$QUEUE_NAME $body $QUEUE_ATTEMPT"; [ "$body" = good ]"#;
        let mut worker = spawn(at, &["queue", "work", queue, "--", "sh", "-c", job]);
        for line in ["bad 1", "bad 2", "good 1"] {
            wait_for(&mut worker, &format!("{queue} {line}"));
        }
        while listed(at, queue)["dead"] != before + 1 {}
        let consumers = json(at, &["queue", "consumers"]);
        assert!(consumers.as_array().unwrap().iter().any(|it| it["queue"] == queue), "{consumers}");
        assert!(worker.terminate(LIMIT).unwrap().success());

        assert_eq!(run(at, &["queue", "redrive", queue]), "1 dead letter redriven\n");
        assert_eq!(run(at, &["queue", "receive", queue, "--count", "9"]), "bad\n");
    }
    let other = json(at, &["queue", "receive", "dead", "--count", "9"]);
    assert_eq!((&other["value"], &other["attempt"]), (&json!("of another queue"), &json!(1)));
}

#[test]
fn the_dead_letter_of_a_large_record_has_its_content() {
    let broker = start_with_queues();
    let at = &broker.address();
    run(at, &["topic", "create", "videos", "--set", "max.message.bytes=3000000"]);
    run(at, &["queue", "create", "cuts", "--topic", "videos", "--attempts", "2", "--backoff", "1ms"]);
    let (video, mut file) = ("x".repeat(2_999_000), tempfile::NamedTempFile::new().unwrap());
    file.write_all(video.as_bytes()).unwrap();
    run(at, &["produce", "videos", "--whole", file.path().to_str().unwrap()]);
    fail_jobs_until(at, "cuts", "dead", 1);
    assert_eq!(run(at, &["consume", "cuts-dead", "--from-beginning", "--count", "1"]).trim_end().len(), video.len());
}

#[test]
fn a_stopped_worker_finishes_its_jobs_and_a_killed_one_returns_them() {
    let broker = start_with_queues();
    let at = &broker.address();
    for queue in QUEUES {
        let folder = tempfile::tempdir().unwrap();
        let job = r#"echo "begun $(cat) $QUEUE_ATTEMPT"; while [ -d "$0" ] && kill -0 $PPID; do sleep 0.05; done"#;
        let work = ["queue", "work", queue, "-c", "2", "--", "sh", "-c", job, folder.path().to_str().unwrap()];
        run(at, &["queue", "send", queue, "a", "b"]);
        let mut killed = spawn(at, &work);
        killed.wait_for_lines("begun", 2, LIMIT).unwrap();
        killed.kill().unwrap();

        let mut stopped = spawn(at, &work);
        wait_for(&mut stopped, "begun a 2");
        wait_for(&mut stopped, "begun b 2");
        stopped.signal(Signal::TERM).unwrap();
        assert_eq!(listed(at, queue)["in_work"], 2);
        drop(folder);
        assert!(stopped.wait(LIMIT).unwrap().success());
        let row = listed(at, queue);
        assert_eq!([&row["ready"], &row["in_work"], &row["dead"]], [0, 0, 0], "{row}");
    }
}

#[test]
fn a_worker_extends_the_lock_of_a_long_job() {
    let broker = start_with_queues();
    let at = &broker.address();
    run(at, &["queue", "create", "long", "--lock", "6s"]);
    run(at, &["queue", "send", "long", "job"]);
    let job = "echo begun; while kill -0 $PPID; do sleep 0.05; done";
    let mut worker = spawn(at, &["queue", "work", "long", "--", "sh", "-c", job]);
    wait_for(&mut worker, "begun");
    let mut ends = BTreeSet::new();
    while ends.len() < 3 {
        let lock = json(at, &["queue", "workers", "long"])[0].clone();
        assert_eq!(lock["attempt"], 1, "the first lock has ended");
        ends.insert(lock["until"].as_str().unwrap().split('.').next().unwrap().to_owned()); // in whole seconds
    }
    while worker.is_running() {
        worker.signal(Signal::TERM).unwrap(); // the second one ends the job
    }
    assert_eq!(worker.wait(LIMIT).unwrap().code(), Some(1));
}

#[test]
fn a_worker_posts_each_message_until_the_server_accepts_it() {
    let broker = start_with_queues();
    let at = &broker.address();
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/jobs?token=secret", server.local_addr().unwrap());
    run(at, &["queue", "send", "created", "job", "--header", "content-type=text/plain"]);
    let mut worker = spawn(at, &["queue", "work", "created", "--url", &url, "--header", "x-shop=north"]);
    for (attempt, status) in [(1, 503), (2, 204)] {
        let mut stream = BufReader::new(server.accept().unwrap().0);
        let head: Vec<String> = (&mut stream).lines().map(Result::unwrap).take_while(|it| !it.is_empty()).collect();
        let attempt = format!("queue-attempt: {attempt}");
        for line in ["POST /jobs?token=secret HTTP/1.1", "content-type: text/plain", "x-shop: north", &attempt] {
            assert!(head.iter().any(|other| other == line), "{line} is not in {head:?}");
        }
        let mut body = [0; 3];
        stream.read_exact(&mut body).unwrap();
        assert_eq!(&body, b"job");
        write!(stream.get_mut(), "HTTP/1.1 {status} Status\r\ncontent-length: 0\r\n\r\n").unwrap();
    }
    assert!(worker.terminate(LIMIT).unwrap().success());
    assert!(worker.printed().contains("503") && !worker.printed().contains("secret"), "{}", worker.printed());
    let row = listed(at, "created");
    assert_eq!([&row["ready"], &row["in_work"], &row["dead"]], [0, 0, 0], "{row}");
}

#[test]
fn a_queues_own_topic_keeps_unfinished_messages_and_is_deleted_with_it() {
    let broker =
        Broker::launch().binary(Path::new(TIDELOG)).set("log.retention.check.interval.ms", 50).start().unwrap();
    let at = &broker.address();
    run(at, &["queue", "create", "jobs"]);
    run(at, &["topic", "alter", "jobs-messages", "--set", "retention.ms=1", "--set", "segment.bytes=1048576"]);
    let large = "x".repeat(100_000);
    for _ in 0..12 {
        run(at, &["queue", "send", "jobs", &large]);
    }
    run(at, &["queue", "send", "jobs", "delayed", "--delay", "1h"]);
    for _ in 0..24 {
        run(at, &["queue", "send", "jobs", &large]);
    }
    assert_eq!(run(at, &["queue", "receive", "jobs", "--count", "99"]).lines().count(), 36);
    let kept = || finish(at, &["consume", "jobs-messages", "--from-beginning", "--no-follow"]);
    while !Some(kept()).is_some_and(|read| read.status.success() && read.stdout.lines().count() < 37) {}
    assert!(kept().stdout.lines().any(|line| line == "delayed"));

    run(at, &["queue", "create", "audit", "--topic", "jobs-messages"]);
    assert!(fail(at, &["queue", "delete", "jobs", "--yes"]).contains("delete audit first"));
    run(at, &["queue", "delete", "audit", "jobs", "--yes"]);
    assert!(!run(at, &["topic", "list"]).contains("jobs-messages"));
    run(at, &["topic", "create", "jobs-messages"]);
    assert!(fail(at, &["queue", "create", "jobs"]).contains("--topic jobs-messages"));
}

#[test]
fn a_redrive_into_a_full_queue_stops_and_copies_nothing() {
    let broker = start_with_queues();
    let at = &broker.address();
    fail(at, &["queue", "send", "limited", "1", "2", "3"]);
    while listed(at, "dead")["ready"] != 2 {}
    assert_eq!(run(at, &["queue", "receive", "limited"]), "1\n");
    assert!(fail(at, &["queue", "redrive", "limited"]).contains("length limit"));
    assert_eq!(run(at, &["queue", "receive", "limited", "--count", "9"]), "2\n");
    assert_eq!(run(at, &["queue", "receive", "dead", "--count", "9", "--wait", "1s"]), "3\n");
}

#[test]
fn a_message_that_always_fails_blocks_no_other_in_a_queue_without_a_delivery_limit() {
    let broker = start_with_queues();
    let at = &broker.address();
    run(at, &["queue", "send", "dead", "bad", "good"]);
    let mut worker = spawn(at, &["queue", "work", "dead", "--", "sh", "-c", "grep good"]);
    wait_for(&mut worker, "good");
    assert!(worker.terminate(LIMIT).unwrap().success());
    assert_eq!(run(at, &["queue", "receive", "dead", "--count", "9"]), "bad\n");
}

#[test]
fn a_frozen_worker_loses_its_message_and_a_busy_one_keeps_it() {
    let broker = start_with_queues();
    let at = &broker.address();
    let job = r#"echo "begun $(cat)"; while kill -0 $PPID; do sleep 0.2; done"#;
    let [_busy, mut frozen] = ["kept", "lost"].map(|body| {
        run(at, &["queue", "send", "dead", body]);
        let mut worker = spawn(at, &["queue", "work", "dead", "--", "sh", "-c", job]);
        wait_for(&mut worker, &format!("begun {body}"));
        worker
    });
    frozen.signal(Signal::STOP).unwrap();
    assert_eq!(run(at, &["queue", "receive", "dead", "--wait", "50s"]), "lost\n");
    assert_eq!(run(at, &["queue", "receive", "dead"]), "");
}

#[test]
fn redrives_at_the_same_time_write_each_dead_letter_once() {
    let broker = start_with_queues();
    let at = &broker.address();
    let bodies: Vec<String> = (0..20).map(|number| number.to_string()).collect();
    run(at, &["queue", "send", "created"].into_iter().chain(bodies.iter().map(String::as_str)).collect::<Vec<_>>());
    fail_jobs_until(at, "created", "dead", 20);
    for redrive in [(); 8].map(|()| spawn(at, &["queue", "redrive", "created"])) {
        redrive.finish(LIMIT).unwrap().success().unwrap();
    }
    assert_eq!(listed(at, "created")["ready"], 20);
}

#[test]
fn a_rejected_creation_leaves_no_topic() {
    let broker = start_with_queues();
    let at = &broker.address();
    run(at, &["topic", "create", "compacted", "--config", "cleanup.policy=compact"]);
    let topics = run(at, &["topic", "list"]);
    let dead_letters = ["new", "a b", "compacted"].map(|topic| ["--dead-letters", topic]);
    for mistake in [["--attempts", "25"], ["--lock", "1ms"]].into_iter().chain(dead_letters) {
        fail(at, &[&["queue", "create", "new"][..], &mistake].concat());
        assert_eq!(run(at, &["topic", "list"]), topics, "{mistake:?}");
    }
    assert!(fail(at, &["queue", "purge", "new", "--yes"]).contains("see `tidelog queue list`"));
}

/// Fails all jobs of a queue until a column of `tidelog queue list` has a value.
fn fail_jobs_until(at: &str, queue: &str, column: &str, value: i64) {
    let mut worker = spawn(at, &["queue", "work", queue, "-c", "4", "--", "false"]);
    let deadline = Instant::now() + LIMIT;
    while listed(at, queue)[column] != value {
        assert!(Instant::now() < deadline, "{}", listed(at, queue));
    }
    assert!(worker.terminate(LIMIT).unwrap().success());
}

#[test]
fn one_queue_deletes_no_message_of_another() {
    let broker = start_with_queues();
    let at = &broker.address();
    run(at, &["queue", "create", "copy", "--topic", "declared"]);
    run(at, &["queue", "send", "declared", "job"]);
    run(at, &["queue", "delete", "declared", "--yes"]);
    assert_eq!(run(at, &["queue", "receive", "copy"]), "job\n");

    run(at, &["queue", "create", "alarms", "--topic", "created-dead"]);
    run(at, &["queue", "send", "created", "bad"]);
    fail_jobs_until(at, "created", "dead", 1);
    run(at, &["queue", "redrive", "created"]);
    assert_eq!(run(at, &["queue", "receive", "alarms"]), "bad\n");
}

#[test]
fn a_queue_is_not_purged_while_its_dead_letters_cannot_be_written() {
    let broker = start_with_queues();
    let at = &broker.address();
    run(at, &["topic", "delete", "created-dead", "--yes"]);
    run(at, &["queue", "send", "created", "bad"]);
    fail_jobs_until(at, "created", "failed", 1);
    assert!(fail(at, &["queue", "purge", "created", "--yes"]).contains("created-dead does not exist"));
    assert_eq!(listed(at, "created")["failed"], 1);
    let error = fail(at, &["queue", "redrive", "created"]);
    let advice = error.split('`').nth(1).unwrap();
    assert!(advice.contains("retention.ms=-1"), "{advice}");
    run(at, &advice.split(' ').skip(1).collect::<Vec<_>>());
    while listed(at, "created")["dead"] != 1 {}
}

#[test]
fn a_message_has_an_age_when_its_backoff_has_ended() {
    let broker = start_with_queues();
    let at = &broker.address();
    run(at, &["queue", "send", "created", "bad"]);
    let has_no_age = || run(at, &["queue", "describe", "created"]).contains("oldest\t-");
    assert!(!has_no_age());
    let once = spawn(at, &["queue", "work", "created", "--", "sh", "-c", "kill $PPID; sleep 0.2; false"]);
    once.finish(LIMIT).unwrap().success().unwrap();
    while listed(at, "created")["ready"] != 1 {}
    assert!(!has_no_age());
}
