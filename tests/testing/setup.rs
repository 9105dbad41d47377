//! `tidelog apply`, `tidelog export` and `--if-exists`.

use std::time::Instant;

use support::librdkafka::create_replicated_topic;
use support::{Kafka, LIMIT, Secure, Tools};
use testkit::process::{Broker, Cluster};

use crate::{Ephemeral, error_of, tidelog};

pub(crate) const ALL: &str = r#"
schemas:
  - subject: orders-value
    compatibility: full
    schema: {type: record, name: Order, fields: [{name: total, type: long}]}
  - subject: orders-value
    schema: {type: record, name: Order, fields: [{name: total, type: long}, {name: note, type: string, default: ""}]}
  - subject: money
    type: protobuf
    schema: |
      syntax = "proto3";
      message Money { int64 cents = 1; }
  - subject: invoice
    type: protobuf
    references: [{name: money.proto, subject: money, version: 1}]
    schema: 'syntax = "proto3"; import "money.proto"; message Invoice { Money total = 1; }'
topics:
  - name: orders
    partitions: 3
    settings: {retention.ms: 7d, cleanup.policy: [compact, delete], min.cleanable.dirty.ratio: 0.10}
  - name: typed
    value-schema: orders-value
    records: [value: {total: 7, note: é}]
  - name: texts
    records:
      - {key: 007, value: 19.90, headers: {trace: no}}
      - value: {z: 1.10, a: [null, "1"]}
      - {key: gone}
queues:
  - {name: invoices, protocol: kafka, topic: orders, workers: 2, order: key, backoff: 1s}
  - {name: plain, protocol: kafka, dead-letters: false}
  - {name: "mail: out", protocol: amqp, vhost: shop, arguments: {x-max-priority: 5, x-queue-type: classic}}
  - {name: jobs, protocol: redis, database: 2}
  - {name: images.fifo, protocol: sqs, dead-letters: failed.fifo, attempts: 3, tags: {team: a}}
  - {name: failed.fifo, protocol: sqs, attributes: {VisibilityTimeout: 30, ContentBasedDeduplication: True}}
exchanges:
  - {name: events, type: topic, vhost: shop}
  - {name: later, type: x-delayed-message, vhost: shop, arguments: {x-delayed-type: direct}}
bindings:
  - {exchange: events, queue: "mail: out", key: "order.#", vhost: shop}
  - {exchange: later, to-exchange: events, vhost: shop}
users:
  - {name: shop, password: hunter2-hunter2}
acls:
  - {user: shop, allow: [read, describe], topic: [orders, "texts*"], group: shop}
  - {user: "*", deny: delete, cluster: true, host: 10.0.0.0/8}
"#;

fn secure_broker() -> (Broker, impl Fn(&str) -> support::Program) {
    let secure = Secure::default();
    let broker = secure.broker(Broker::launch()).start().unwrap();
    let address = broker.address();
    (broker, move |line: &str| secure.administrator(tidelog(&address, line)))
}

#[test]
fn a_file_is_applied_once_and_its_export_makes_an_equal_cluster() {
    let (_broker, run) = secure_broker();
    let (empty, planned) = (run("export").run(), run("apply - --dry-run").input(ALL).run());
    assert_eq!(run("export").run(), empty);
    let applied = run("apply -").input(ALL).run();
    let without_verbs =
        |text: &str, words| text.lines().map(|it| it.splitn(words, ' ').last().unwrap().to_owned()).collect::<Vec<_>>();
    assert_eq!(without_verbs(&planned, 3), without_verbs(&applied, 2));
    assert_eq!(run("apply - --prune").input(ALL).run(), "");
    assert_eq!(
        run("consume texts --from-beginning -n 3 --format %k|%s|%h\\n").run(),
        "007|19.90|trace=no\n|{\"z\":1.10,\"a\":[null,\"1\"]}|\ngone||\n"
    );
    assert_eq!(run("consume typed --from-beginning -n 1").run(), "{\"total\":7,\"note\":\"é\"}\n");

    let exported = run("export").run();
    assert!(!exported.contains("hunter2"), "{exported}");
    assert_eq!(run("apply - --prune").input(&*exported).run(), "");
    let (_other, on_other) = secure_broker();
    assert!(error_of(on_other("apply -").input(&*exported)).contains("the new user shop needs a password"));
    on_other("apply -").env("PASSWORD_OF_SHOP", "another-one").input(&*exported).run();
    assert_eq!(on_other("export").run(), exported);
}

#[test]
fn changes_are_applied_and_only_prune_deletes() {
    let (_broker, run) = secure_broker();
    run("apply -").input(ALL).run();
    let changed = (ALL.replace("partitions: 3", "partitions: 4").replace("retention.ms: 7d", "retention.ms: null"))
        .replace("backoff: 1s", "backoff: 2s")
        .replace("attempts: 3", "attempts: 4")
        .replace("hunter2-hunter2", "another-one");
    let expected = "changed topic orders: retention.ms=(default)\nchanged topic orders: from 3 to 4 partitions\n\
                    changed queue invoices: queue.retry.pause.ms=2000\nchanged queue images.fifo: RedrivePolicy\n\
                    changed user shop: password\n";
    assert_eq!(run("apply -").input(&*changed).run(), expected);
    assert_eq!(run("apply -").input(changed).run(), "");

    assert_eq!(run("apply -").input("topics: []").run(), "");
    assert_eq!(run("apply - --prune").input("topics: []\nusers:").run(), "deleted topic typed\ndeleted topic texts\n");
    let nothing = "{schemas: [], topics: [], queues: [], exchanges: [], bindings: [], users: [], acls: []}";
    run("apply - --prune").input(nothing).run();
    assert_eq!(run("apply - --prune").input(nothing).run(), "deleted topic orders\n", "no queue uses it now");
    let left = run("export schemas queues exchanges bindings users acls").run();
    assert_eq!(left, "users:\n  - name: admin\n    password-env: PASSWORD_OF_ADMIN\n");
}

#[test]
fn a_mistake_is_reported_with_its_line_before_anything_changes() {
    let broker = Ephemeral::start(&[]);
    broker
        .tidelog("apply -")
        .input("{topics: [{name: old, partitions: 2}], queues: [{name: q, protocol: amqp}]}")
        .run();
    let before = broker.tidelog("export").run();
    for (mistake, reason) in [
        ("  - {name: b, partition: 2}", "did you mean partitions?"),
        ("  - {name: b, partitions: 0}", "whole number"),
        ("  - {name: new}", "line 2 has an entry with the same name"),
        ("  - {name: 'a b'}", "a b"),
        ("  - {name: b, replication-factor: 3}", "eplication factor"),
        ("  - {name: b, records: [partition: 1]}", "last partition is 0"),
        ("  - {name: old, partitions: 1}", "none can be removed"),
        ("    settings: {retention.ms: soon}", "retention.ms"),
        ("queues: [name: b]", "protocol"),
        ("queues: [{name: q, protocol: amqp, durable: false}]", "exists with `durable: true`"),
        ("queues: [{name: q, protocol: kafka}]", "another protocol"),
        ("schemas: [{subject: s, schema: {type: recrd}}]", "recrd"),
        ("schemas: [{subject: s, file: missing.avsc}]", "cannot read missing.avsc"),
        ("queues: [{name: b, protocol: kafka, topic: none}]", "no topic 'none'"),
        ("queues: [{name: a, protocol: kafka, topic: b-dead}, {name: b, protocol: kafka, topic: a-dead}]", "cycle"),
        ("queues: [{name: 'a b', protocol: sqs}]", "alphanumeric"),
        ("  - {name: b, settings: {cleanup.policy: compact}, records: [value: a]}", "needs a key"),
        ("users: [{name: u, password-env: TIDELOG_OF_U}]", "are settings"),
        ("bindings: [{exchange: amq.topic, queue: none}]", "no queue none"),
        ("users: [name: u]", "needs a password"),
        ("acls: [{user: u, allow: eat, topic: t}]", "must be one of"),
    ] {
        let error = error_of(broker.tidelog("apply -").input(format!("topics:\n  - name: new\n{mistake}\n")));
        assert!(error.contains("standard input:3: ") && error.contains(reason), "{mistake}: {error}");
    }
    assert_eq!(broker.tidelog("export").run(), before);
}

#[test]
fn records_are_seeded_once_by_many_processes_and_never_after_other_records() {
    let broker = Ephemeral::start(&[]);
    broker.tidelog("produce used").input("own\n").run();
    let file = "topics: [{name: new, partitions: 2, records: [{value: a}, {value: b, partition: 1}]}, \
                {name: used, partitions: 2, records: [{value: a}, {value: a}, {value: b, partition: 1}]}]";
    let appliers: Vec<_> =
        [file, ALL].repeat(5).iter().map(|file| broker.tidelog("apply -").input(*file).spawn()).collect();
    appliers.into_iter().for_each(|applier| drop(applier.finish(LIMIT).unwrap().success().unwrap()));
    let ends = |topic: &str| {
        let described: serde_json::Value =
            serde_json::from_str(&broker.tidelog(&format!("topic describe {topic} --json")).run()).unwrap();
        [0, 1].map(|partition| described["partitions"][partition]["end"].as_i64().unwrap())
    };
    assert_eq!((ends("new"), ends("used")), ([1, 1], [1, 0]));
}

#[test]
fn a_secure_broker_applies_a_file_as_its_administrator_and_stops_if_that_fails() {
    let (secure, folder) = (Secure::default(), tempfile::tempdir().unwrap());
    let file = folder.path().join("setup.yaml");
    let launch = || secure.broker(Broker::launch()).argument("--apply").argument(file.to_str().unwrap());
    std::fs::write(&file, ALL).unwrap();
    let broker = launch().start().unwrap();
    assert_eq!(secure.administrator(tidelog(&broker.address(), "apply -")).input(ALL).run(), "");
    std::fs::write(&file, "topics:\n  - {name: a, replication-factor: 2}").unwrap();
    let error = launch().start().err().unwrap().to_string();
    assert!(error.contains("setup.yaml:2: "), "{error}");
}

#[test]
fn the_topics_of_apache_kafka_are_applied_and_exported() {
    let kafka = Kafka::start_cluster(&[]);
    let file = "topics:\n  - name: orders\n    partitions: 2\n    settings:\n      retention.ms: 1000000\n";
    let seeded = format!("{file}    records: [value: a]");
    let on_kafka = |line: &str| tidelog(&kafka[0].address(), line);
    assert_eq!(on_kafka("apply -").input(&*seeded).run().lines().count(), 2);
    assert_eq!(on_kafka("apply - --prune").input(seeded).run(), "");
    assert_eq!(on_kafka("export").run(), file);
    let error = error_of(on_kafka("apply - --dry-run").input("queues: [{name: jobs, protocol: kafka}]"));
    assert!(error.contains("input:1: ") && error.contains("queue."), "{error}");
}

#[test]
fn with_if_exists_only_what_is_missing_is_skipped() {
    let (_broker, run) = secure_broker();
    run("apply -").input(ALL).run();
    run("consume texts --group shop --from-beginning -n 1").run();
    let deletions = [
        "topic delete texts",
        "group delete shop",
        "queue delete plain",
        "queue delete jobs --vhost db2",
        "schema delete invoice",
        "user remove shop",
    ];
    for deletion in deletions {
        assert!(!run(&format!("{deletion} --if-exists")).run().contains("does not exist"), "{deletion}");
    }
    for deletion in deletions.into_iter().chain(["mirror delete none", "user key remove NONE"]) {
        error_of(run(deletion));
        assert!(run(&format!("{deletion} --if-exists --json")).run().contains(":false"), "{deletion}");
    }
    assert!(error_of(run("group delete invoices --if-exists")).contains("queue"));
}

#[test]
fn what_the_file_refers_to_is_not_pruned() {
    let (_broker, run) = secure_broker();
    run("apply -").input(ALL).run();
    run("topic create _of-a-tool").run();
    let file = r#"
        schemas: []
        topics: [name: plain-messages, {name: typed, value-schema: orders-value}, name: texts]
        queues: [{name: images.fifo, protocol: sqs, dead-letters: failed.fifo, attempts: 3}]
        exchanges: []
        bindings: [{exchange: events, queue: "mail: out", key: "order.#", vhost: shop}]"#;
    let expected = "deleted binding from later to events in shop with the key \"\"\ndeleted queue invoices\n\
                    deleted queue jobs in db2\ndeleted exchange later in shop\ndeleted subject invoice\ndeleted subject money\n";
    assert_eq!(run("apply - --prune").input(file).run(), expected);

    // This user does not see the queue that reads the topic.
    let team = "{topics: [name: team-jobs, name: team-old], queues: [{name: billing, protocol: kafka, topic: team-jobs}], \
                users: [{name: ci, password: of-the-team}], acls: [{user: ci, allow: all, topic: 'team-*'}]}";
    run("apply -").input(team).run();
    let as_ci = run("apply - --prune").env("TIDELOG_USER", "ci").env("TIDELOG_PASSWORD", "of-the-team");
    assert_eq!(as_ci.input("topics: []").run(), "deleted topic team-old\n");
}

#[test]
fn indirect_references_and_the_users_of_listed_acls_are_not_pruned() {
    let (_broker, run) = secure_broker();
    let schema = |subject: &str, field: &str| {
        let references =
            if field == "int" { String::new() } else { format!("{{name: {field}, subject: {field}, version: 1}}") };
        let schema = format!("{{type: record, name: {subject}, fields: [{{name: field, type: {field}}}]}}");
        format!("{{subject: {subject}, references: [{references}], schema: {schema}}}")
    };
    let queue = |name: &str, next: &str| format!("{{name: {name}, protocol: sqs, dead-letters: {next}, attempts: 2}}");
    let file = |schemas: &[String], queues: &[String], users: &str| {
        let (schemas, queues) = (schemas.join(", "), queues.join(", "));
        format!(
            "{{schemas: [{schemas}], queues: [{queues}], users: [{users}], acls: [{{user: shop, allow: read, topic: a}}]}}"
        )
    };
    let schemas = [schema("c", "int"), schema("b", "c"), schema("a", "b")];
    let queues = ["{name: c, protocol: sqs}".to_owned(), queue("b", "c"), queue("a", "b")];
    run("apply -").input(file(&schemas, &queues, "{name: shop, password: of-the-shop}")).run();
    assert_eq!(run("apply - --prune").input(file(&schemas[2..], &queues[2..], "")).run(), "");
}

#[test]
fn a_dead_letter_queue_that_only_a_policy_names_is_not_pruned() {
    let broker = Ephemeral::start(&[]);
    let file = "queues: [{name: jobs, protocol: amqp}]";
    broker.tidelog("queue create parked").run();
    broker.tidelog("queue create unused").run();
    broker.tidelog("queue policy set parking jobs dead-letter-exchange= dead-letter-routing-key=parked").run();
    assert_eq!(broker.tidelog("apply - --prune").input(file).run(), "created queue jobs\ndeleted queue unused\n");
    assert_eq!(broker.tidelog("apply - --prune").input(file).run(), "");
}

#[test]
fn a_prune_keeps_the_fallbacks_of_all_that_stays_and_leaves_nothing_for_a_second_run() {
    let broker = Ephemeral::start(&[]);
    let jobs = "{name: jobs, protocol: amqp, arguments: {x-dead-letter-exchange: amq.fanout}}";
    let all = format!(
        "queues: [{jobs}, {{name: dead, protocol: amqp}}, {{name: rest, protocol: amqp}}]\n\
         exchanges: [{{name: in, type: direct, arguments: {{alternate-exchange: other}}}}, {{name: other, type: fanout}}]\n\
         bindings: [{{exchange: amq.fanout, queue: dead}}, {{exchange: other, queue: rest}}]"
    );
    broker.tidelog("apply -").input(all).run();
    let prune = |file: &str| broker.tidelog("apply - --prune").input(file).run();
    assert_eq!(prune("bindings: []"), "");
    assert_eq!(prune(&format!("{{queues: [{jobs}], bindings: []}}")), "");
    let replaced = format!(
        "{{queues: [{jobs}, {{name: new, protocol: amqp}}], bindings: [{{exchange: amq.fanout, queue: new}}]}}"
    );
    let output = prune(&replaced);
    assert!(output.ends_with("deleted queue dead\n") && !output.contains("rest"), "{output}");
    assert_eq!(prune(&replaced), "");
}

#[test]
fn the_bindings_of_dead_letter_and_alternate_exchanges_are_pruned_only_if_the_file_lists_others() {
    let broker = Ephemeral::start(&[]);
    let jobs = "{name: jobs, protocol: amqp, arguments: {x-dead-letter-exchange: failed}}";
    let all = format!(
        "queues: [{jobs}, {{name: dead, protocol: amqp}}, {{name: rest, protocol: amqp}}]\n\
         exchanges: [{{name: failed, type: direct, arguments: {{alternate-exchange: other}}}}, {{name: other, type: fanout}}]\n\
         bindings: [{{exchange: failed, queue: dead, key: old}}, {{exchange: other, queue: rest}}]"
    );
    broker.tidelog("apply -").input(all).run();
    let prune = |bindings: &str| {
        let file = format!("{{queues: [{jobs}], exchanges: [], bindings: [{bindings}]}}");
        broker.tidelog("apply - --prune").input(file).run()
    };
    assert_eq!(prune(""), "");
    let binding = "binding from failed to dead with the key";
    let replaced = format!("created {binding} \"new\"\ndeleted {binding} \"old\"\n");
    assert_eq!(prune("{exchange: failed, queue: dead, key: new}"), replaced);
}

#[test]
fn a_queue_can_read_the_topic_of_a_later_one() {
    let broker = Ephemeral::start(&[]);
    let file = "queues: [{name: a, protocol: kafka, topic: b-dead}, {name: b, protocol: kafka, topic: c-messages}, \
                {name: d, protocol: kafka, topic: e}, {name: c, protocol: kafka}, {name: e, protocol: amqp}]";
    let expected = ["c", "b", "a", "e", "d"].map(|name| format!("created queue {name}\n")).concat();
    assert_eq!(broker.tidelog("apply -").input(file).run(), expected);
    let pruned = broker.tidelog("apply - --prune").input("queues: []").run();
    assert_eq!(pruned, ["d", "b", "a", "c", "e"].map(|name| format!("deleted queue {name}\n")).concat());
}

#[test]
fn an_export_keeps_the_meaning_of_references_and_names_what_it_omits() {
    let [source, target] = [(); 2].map(|()| Ephemeral::start(&[]));
    let base = |field: &str| {
        format!(
            "{{subject: base, compatibility: none, schema: {{type: record, name: Base, fields: [{{name: {field}, type: int}}]}}}}"
        )
    };
    let user = "{subject: user, references: [{name: Base, subject: base, version: 2}], \
                schema: {type: record, name: User, fields: [{name: base, type: Base}]}}";
    source
        .tidelog("apply -")
        .input(format!("schemas: [{}, {user}]", ["one", "two", "three"].map(base).join(", ")))
        .run();
    source.tidelog("schema delete base --version 1").run();
    source.tidelog("apply -").input(format!("schemas: [{}]", base("three").replace("none", "full"))).run();
    source
        .tidelog("apply -")
        .input("{topics: [{name: q, settings: {retention.ms: 5000}}], queues: [{name: q, protocol: amqp}]}")
        .run();
    let exported = source.tidelog("export").run();
    assert!(exported.starts_with("# Omitted: settings of the queue's topic q: retention.ms=5000\n"), "{exported}");
    assert_eq!(source.tidelog("export queues").run().lines().next(), exported.lines().next());
    assert_eq!(source.tidelog("apply -").input(&*exported).run(), "");
    target.tidelog("apply -").input(exported).run();
    target.tidelog("produce users --schema user").input(r#"{"base": {"two": 2}}"#).run();
}

#[test]
fn a_queue_is_created_although_its_worker_has_started_first() {
    let broker = Ephemeral::start(&[]);
    broker.tidelog("topic create jobs other").run();
    let mut worker = broker.tidelog("consume jobs --share q").spawn();
    let deadline = std::time::Instant::now() + LIMIT;
    while !broker.tidelog("group list").run().contains("Stable") {
        assert!(std::time::Instant::now() < deadline);
    }
    let file = |topic: &str| {
        format!(
            "{{queues: [{{name: q, protocol: kafka, topic: {topic}}}], topics: [{{name: jobs, records: [value: first]}}]}}"
        )
    };
    assert!(error_of(broker.tidelog("apply -").input(file("other"))).contains("q has members"));
    broker.tidelog("apply -").input(file("jobs")).run();
    worker.wait_for_lines("first", 1, LIMIT).unwrap();
}

#[test]
fn a_topic_is_exported_and_compared_with_its_lowest_replica_count() {
    let cluster = Cluster::start(3).unwrap();
    let address = cluster.addresses();
    let run = |line: &str| tidelog(&address, line);
    create_replicated_topic(&address, "mixed", 2, 3);
    let plan = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&plan, r#"{"version":1,"partitions":[{"topic":"mixed","partition":1,"replicas":[2]}]}"#).unwrap();
    let command = "reassign.ReassignPartitionsCommand @ --execute --reassignment-json-file";
    Tools::at(address.clone()).run(&format!("{command} {}", plan.path().display()));

    // Each command may ask another broker, so all of them must know that the move has ended.
    for broker in cluster.brokers() {
        let deadline = Instant::now() + LIMIT;
        while !tidelog(&broker.address(), "export topics").run().contains("replication-factor: 1") {
            assert!(Instant::now() < deadline, "the export has another replication factor");
        }
    }
    let file = |replicas| format!("topics: [{{name: mixed, replication-factor: {replicas}}}]");
    assert_eq!(run("apply -").input(file(1)).run(), "");
    assert!(error_of(run("apply -").input(file(3))).contains("the topic mixed has 1 replica;"));
}

#[test]
fn an_export_names_the_settings_of_a_queue_that_it_omits() {
    let broker = Ephemeral::start(&[]);
    broker.tidelog("queue create jobs").run();
    assert!(!broker.tidelog("export").run().contains("Omitted"));
    broker.tidelog("config set group jobs share.isolation.level=read_committed").run();
    broker.tidelog("topic alter jobs-messages --partitions 4").run();
    let exported = broker.tidelog("export").run();
    for omitted in ["group jobs: share.isolation.level=read_committed", "topic jobs-messages: 4 partitions"] {
        assert!(exported.contains(&format!("# Omitted: settings of the queue's {omitted}\n")), "{exported}");
    }
}
