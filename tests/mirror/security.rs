//! Sources with TLS, SASL and ACLs, and the protection of their credentials.

use support::librdkafka::create_topic;
use support::{Kafka, Program};
use testkit::process::binary;

use crate::common::*;

#[test]
fn the_missing_permissions_in_kafka_are_named_and_its_acls_follow() {
    let kafka = Kafka::start(|port| {
        let sasl = format!("SASL_PLAINTEXT://127.0.0.1:{}", port + 2);
        let users = "org.apache.kafka.common.security.plain.PlainLoginModule required user_reader=\"top-secret\";";
        vec![
            format!("listeners=PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{},{sasl}", port + 1),
            format!("listener.name.sasl_plaintext.plain.sasl.jaas.config={users}"),
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT"
                .into(),
            "sasl.enabled.mechanisms=PLAIN".into(),
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer".into(),
            "super.users=User:ANONYMOUS".into(),
            "offsets.topic.num.partitions=1".into(),
            "group.initial.rebalance.delay.ms=0".into(),
        ]
    });
    let (source, target) = (&kafka.address(), Secure::start());
    let (host, port) = source.split_once(':').unwrap();
    let sasl = format!("{host}:{}", port.parse::<u16>().unwrap() + 2);
    create_topic(source, "orders", 1, &[]);
    write(source, "orders", &["0", "1"]);
    tidelog(source, "consume orders --group billing --from-beginning --count 1");
    let create = |password: &str| {
        let jaas = format!("sasl.jaas.config=x required username='reader' password='{password}';");
        let file =
            target.file("kafka.properties", &format!("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n{jaas}"));
        target.admin(&format!("mirror create old --source {sasl} --source-config {file} --topics orders --acls"))
    };
    let expect_error = |expected: &[&str]| {
        eventually(|| {
            let error = create("top-secret").arg("--dry-run").finish().stderr;
            if expected.iter().all(|it| error.contains(it)) { Ok(()) } else { Err(error) }
        });
    };
    assert_fails(
        target.admin(&format!("mirror create old --source {sasl} --topics orders")),
        "requires authentication",
    );
    let rejected = assert_fails(create("wrong-secret"), "the source rejects the credentials");
    expect_error(&["grant its user Describe on the cluster"]);
    tidelog(source, "acl add reader --allow describe --cluster");
    tidelog(source, "acl add reader --allow describe --topic orders");
    expect_error(&[
        "lacks Read on the topic orders",
        "lacks DescribeConfigs on the topic orders",
        "Describe on the group",
    ]);
    tidelog(source, "acl add reader --allow read,describe-configs --topic orders");
    tidelog(source, "acl add reader --allow describe --group billing");
    tidelog(source, "acl add shop --allow write --topic orders");
    tidelog(source, "acl add shop --allow write --topic private");
    eventually(|| create("top-secret").finish().success().map(drop).map_err(|err| err.to_string()));

    let expect_acls_of_shop = |count: usize| {
        eventually(|| {
            let acls = target.admin("acl list").run();
            if acls.matches("shop").count() == count && acls.contains("billing") { Ok(()) } else { Err(acls) }
        });
    };
    expect_acls_of_shop(1);
    tidelog(source, "acl remove shop --allow write --topic orders");
    expect_acls_of_shop(0);
    let status = target.admin("mirror status old --wait --output json").run();
    assert_eq!(target.admin("consume orders --group billing --count 1").run(), "1\n");
    let shown = [rejected, status, target.broker.printed()].concat();
    assert!(shown.contains("created mirror old") && !shown.contains("-secret") && !shown.contains("reader"), "{shown}");
}

#[test]
fn a_source_with_tls_and_scram_is_copied_and_only_administrators_change_mirrors() {
    let (source, target) = (Secure::start(), Secure::start());
    source.admin("topic create orders").run();
    source.admin("produce orders").input("one\n").run();
    let file =
        target.file("source.properties", &source.admin("user add reader --consume orders --group g --for java").run());
    source.admin("acl add reader --allow describe-configs --topic orders").run();
    let untrusting = target.file("untrusting.properties", "security.protocol=SSL");
    let address = source.broker.address();
    let create = |file: &str| {
        target.admin(&format!("mirror create old --source {address} --source-config {file} --topics orders"))
    };
    assert_fails(create(&untrusting), "from a CA that this client does not trust; check the ssl settings");
    create(&file).run();
    assert_eq!(target.admin("consume orders --from-beginning --count 1").run(), "one\n");
    // The stored credentials are not sent to an address that is given without them.
    assert_fails(target.admin(&format!("mirror alter old --source {address}")), "security.protocol");

    let viewer =
        target.file("viewer.properties", &target.admin("user add viewer --consume orders --group g --for java").run());
    let as_viewer =
        |arguments: &str| Program::new(binary()).args(arguments.split(' ')).args(["--command-config", &viewer]);
    assert_fails(as_viewer("mirror status old"), "cluster authorization failed");
    target.admin("acl add viewer --allow describe --cluster").run();
    assert!(as_viewer("mirror status old").run().contains("orders\tcopying"));
    for change in ["pause old", "promote old --all --force", "delete old --delete-topics", "verify old"] {
        assert_fails(as_viewer(&format!("mirror {change}")), "cluster authorization failed");
    }
}

#[test]
fn credentials_in_a_file_on_the_brokers_are_not_stored_and_can_be_rotated() {
    let (source, mut broker) = (Secure::start(), launch().start().unwrap());
    let target = &broker.address();
    source.admin("topic create orders").run();
    let add_user = |name: &str| {
        let settings = source.admin(&format!("user add {name} --consume orders --group g --for java")).run();
        source.admin(&format!("acl add {name} --allow describe-configs --topic orders")).run();
        source.file("source.properties", &settings)
    };
    let file = add_user("first-reader");
    let create =
        |file: &str| command(target, &format!("mirror create old --source-config-on-brokers {file} --topics orders"));
    assert_fails(create("/no/such.properties"), "/no/such.properties");
    create(&file).run();
    assert_eq!(status(target)["source"], source.broker.address());

    std::fs::remove_file(&file).unwrap();
    broker.stop().unwrap();
    broker.restart().unwrap();
    wait_for_problem(target, &file);
    source.admin("user remove first-reader --yes").run();
    add_user("second-reader");
    source.admin("produce orders").input("one\n").run();
    wait_for_copy(target, "old");
    assert_eq!(values(target, "orders"), ["one"]);
    let found = Program::new("grep").args(["-rl", "--", "-reader"]).arg(broker.data_dir()).finish();
    assert_eq!((found.status.code(), &*found.stdout), (Some(1), ""));
}
