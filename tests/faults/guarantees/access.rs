//! Passwords, ACLs, the audit log and quotas.

use std::fs;
use std::time::Instant;

use rustix::process::Signal;
use serde_json::json;
use support::{Program, jvm_of_tools};
use tempfile::TempDir;
use testkit::process::{Cluster, Finished};
use testkit::sqs::SqsClient;

use super::*;
use crate::bucket::wait_until;

const ADMIN_PASSWORD: &str = "the-admins-password";
const PASSWORD: &str = "tea-and-biscuits";

fn launch() -> Launch {
    with_all_ports(Broker::launch())
        .set("listener.security.protocol.map", "PLAINTEXT:SASL_PLAINTEXT")
        .set("sasl.enabled.mechanisms", "SCRAM-SHA-256")
        .set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer")
        .set("super.users", "User:admin")
        .set("access.key.secret", "of this test")
        .set("http.plaintext.login.enable", true)
        .env("TIDELOG_ADMIN_PASSWORD", ADMIN_PASSWORD)
}

/// Runs a command as the administrator.
fn administer(broker: &Broker, line: &str) -> Finished {
    let login = format!("ScramLoginModule required username=\"admin\" password=\"{ADMIN_PASSWORD}\";");
    let settings =
        format!("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\nsasl.jaas.config={login}\n");
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, settings).unwrap();
    command(broker, &format!("{line} --command-config {}", file.path().display())).finish()
}

/// Creates an access key, and returns its id and its secret.
fn add_key(broker: &Broker, user: &str) -> Option<(String, String)> {
    let printed = administer(broker, &format!("user key add {user}")).success().unwrap().stdout;
    let mut values = printed.lines().map(|line| line.split_once('=').unwrap().1.to_owned());
    values.next().zip(values.next())
}

/// A broker with logins and ACLs. The user `shop` may do anything with the topics of the front ends.
struct Secured {
    broker: Broker,
    target: Target,
    files: TempDir,
}

impl Secured {
    fn start(settings: &[(&str, u128)]) -> Self {
        let launch = settings.iter().fold(launch(), |launch, (name, value)| launch.set(name, value));
        // The administrator is created only if SCRAM is the only mechanism, and this librdkafka has only PLAIN.
        let mut broker = launch.clone().start().unwrap();
        broker.stop().unwrap();
        broker.restart_as(&launch.set("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256")).unwrap();

        let target = Target { login: Some(("shop", PASSWORD)), ..Target::of(&mut broker) };
        let mut secured = Secured { broker, target, files: tempfile::tempdir().unwrap() };
        secured.administer(&format!("topic create {} --partitions 1", names().join(" ")));
        secured.administer(amqp::CREATE_RELAYED_QUEUE);
        secured.administer(&format!("user add shop --new-password-file {}", secured.file(PASSWORD)));
        secured.change_acls("add shop --allow all");
        secured.target.key = add_key(&secured.broker, "shop");
        secured
    }

    /// Returns the path of a new file.
    fn file(&self, content: &str) -> String {
        let path = self.files.path().join(crc32fast::hash(content.as_bytes()).to_string());
        fs::write(&path, content).unwrap();
        path.display().to_string()
    }

    fn administer(&self, line: &str) -> String {
        administer(&self.broker, line).success().unwrap().stdout
    }

    /// Runs `tidelog acl` for the topics of all front ends.
    fn change_acls(&self, arguments: &str) {
        self.administer(&format!("acl {arguments} --topic {}*", names().join("* --topic ")));
    }

    /// Returns clients that have written a value.
    fn connect(&self) -> Vec<Client> {
        let mut clients = connect_all(&self.target);
        each(&mut clients, |client| client.write("allowed"));
        clients
    }

    fn wait_for_audit(&mut self, parts: &[&str]) {
        let has_all = |line: &str| (line.contains("audit") && parts.iter().all(|it| line.contains(it))).then_some(());
        self.broker.process().wait_for_line(&format!("log {parts:?}"), LIMIT, has_all).unwrap();
    }
}

/// Checks that a client gets no value, and adds none.
fn check_locked_out(client: &mut Client, at: &Target) {
    client.fail_to_write("denied");
    let mut values = Vec::new();
    client.front_end.read(at, 0, &mut values).ok();
    assert_eq!(values, [""; 0]);
}

#[test]
fn a_wrong_password_is_rejected_after_the_login_delay_and_is_audited() {
    let delay = Duration::from_secs(2);
    let mut secured = Secured::start(&[("connection.failed.authentication.delay.ms", delay.as_millis())]);
    let target = secured.target.clone();
    each(&mut secured.connect(), |client| {
        let key = Some((client.front_end.name().to_owned(), "a-wrong-guess".to_owned()));
        let wrong = Target { key, login: Some((client.front_end.name(), "a-wrong-guess")), ..target.clone() };
        let begun = Instant::now();
        client.read(&wrong).unwrap_err();
        assert!(begun.elapsed() >= delay, "rejected after {:?}", begun.elapsed());
    });
    names().iter().for_each(|name| secured.wait_for_audit(&["connection rejected", &format!("'{name}'")]));
    assert!(!secured.broker.printed().contains("a-wrong-guess"));
}

#[test]
fn a_revoked_acl_applies_to_open_connections_and_is_audited() {
    let mut secured = Secured::start(&[]);
    let mut clients = secured.connect();
    for definition in ["declared queue 'amqp'", "declared queue 'management-allowed'"] {
        secured.wait_for_audit(&["changed", "User:shop", definition]);
    }
    secured.change_acls("remove shop --allow all");
    each(&mut clients, |client| check_locked_out(client, &secured.target));
    names().iter().for_each(|name| secured.wait_for_audit(&["denied", "User:shop", &format!("name=\"{name}")]));
}

#[test]
fn a_removed_user_is_locked_out_at_once() {
    let secured = Secured::start(&[]);
    let mut clients = secured.connect();
    secured.administer("user remove shop --yes");
    each(&mut clients, |client| check_locked_out(client, &secured.target));
}

#[test]
fn a_connection_outlives_its_login_only_while_its_password_is_valid() {
    let lifetime = Duration::from_secs(2);
    let secured = Secured::start(&[("connections.max.reauth.ms", lifetime.as_millis())]);
    let mut clients = secured.connect();
    let begun = Instant::now();
    each(&mut clients, |client| {
        wait_until("a renewal", || {
            let is_later = begun.elapsed() > 2 * lifetime;
            client.write("again");
            is_later
        })
    });

    secured.administer(&format!("user passwd shop --new-password-file {}", secured.file("another-password")));
    secured.administer(&format!("user key remove {}", secured.target.key.as_ref().unwrap().0));
    each(&mut clients, |client| {
        wait_until("the end of the login", || client.try_write("again", SHORT_WAIT).is_err());
        check_locked_out(client, &secured.target);
    });
}

/// The test has only lower bounds on times, so a slow machine can't fail it.
#[test]
fn quotas_delay_writes_and_reads() {
    // At 10,000 bytes per second, a value takes 4 s. A window of at most 2 s allows a burst of half of it.
    let value = "x".repeat(40_000);
    let min_delay = Duration::from_secs(2);
    let run = |front_end: &dyn FrontEnd| {
        let mut broker = with_all_ports(Broker::launch()).set("quota.window.num", 2).start().unwrap();
        prepare(&broker, "");
        Program::from(jvm_of_tools())
            .args(["org.apache.kafka.tools.ConfigCommand", "--bootstrap-server", &broker.address(), "--alter"])
            .args(
                "--entity-type users --entity-default --add-config producer_byte_rate=10000,consumer_byte_rate=10000"
                    .split(' '),
            )
            .run();
        let target = Target::of(&mut broker);
        let mut writer = front_end.connect(&target).unwrap();
        let begun = Instant::now();
        [&value, "next"].into_iter().for_each(|value| writer.write(value, LIMIT).unwrap());
        assert!(begun.elapsed() >= min_delay, "{} writes too fast", front_end.name());
        let begun = Instant::now();
        (0..2).for_each(|_| front_end.read(&target, 0, &mut Vec::new()).unwrap());
        assert!(begun.elapsed() >= min_delay, "{} reads too fast", front_end.name());
    };
    // They would share the user's quota on one broker.
    std::thread::scope(|scope| {
        FRONT_ENDS.into_iter().filter(|it| it.has_records()).for_each(|it| drop(scope.spawn(move || run(it))));
    });
}

#[test]
fn a_worker_over_the_quota_of_its_client_id_waits_before_it_takes_a_message() {
    let launch = Broker::launch().set("quota.window.num", 2).set("group.share.min.record.lock.duration.ms", 1000);
    let broker = launch.start().unwrap();
    command(&broker, "queue create jobs --lock 3s").run();
    command(&broker, "queue send jobs").input(format!("{}\n", "x".repeat(60_000)).repeat(2)).run();
    Program::from(jvm_of_tools())
        .args(["org.apache.kafka.tools.ConfigCommand", "--bootstrap-server", &broker.address(), "--alter"])
        .args("--entity-type clients --entity-name tidelog --add-config consumer_byte_rate=10000".split(' '))
        .run();
    let begun = Instant::now();
    let received = command(&broker, "queue receive jobs --count 3 --wait 1s --output json").run();
    assert!(begun.elapsed() >= Duration::from_secs(4), "it reads too fast");
    assert_eq!((received.lines().count(), received.matches(r#""attempt":1"#).count()), (2, 2));
}

#[tokio::test]
async fn an_acl_covers_one_virtual_host_and_a_deny_for_its_former_name_still_applies() {
    let secured = Secured::start(&[]);
    let declare = async |vhost| {
        let stream = tokio::net::TcpStream::connect(&secured.target.amqp).await.unwrap();
        let mut client = support::amqp::Client::open_as(stream, "shop", PASSWORD, vhost).await.unwrap();
        client.declare("jobs", &[]).await.is_ok()
    };
    let open = async || [declare("tasks").await, declare("/tasks").await, declare("tasks.prod").await];
    secured.administer("acl add shop --allow all --topic tasks.*");
    assert_eq!(open().await, [true, false, false]);
    secured.administer("acl add shop --allow all --vhost /tasks --vhost tasks.prod");
    assert_eq!(open().await, [true, true, true]);
    secured.administer("acl add shop --deny all --topic tasks.prod.*");
    assert_eq!(open().await, [true, true, false]);
}

#[test]
fn an_acl_for_a_name_that_nothing_can_have_is_rejected() {
    let broker = launch().start().unwrap();
    for name in ["shop*secret", "*secret*", "secret\t"] {
        let rejected = administer(&broker, &format!("acl add * --deny all --topic {name}"));
        assert!(
            !rejected.status.success() && rejected.stderr.contains("no name of a topic or a queue"),
            "{rejected:?}"
        );
    }
    assert_eq!(administer(&broker, "acl list").success().unwrap().stdout, "");
}

#[tokio::test]
async fn a_thawed_broker_rejects_a_key_that_was_revoked_meanwhile() {
    let mut cluster = Cluster::start_as(&[launch(), launch(), launch()]).unwrap();
    for action in ["SendMessage", "PurgeQueue", "ListQueues"] {
        let key = add_key(cluster.broker(1), "admin");
        let mut client = SqsClient::connect(&cluster.broker(3).sqs_address().unwrap(), "jobs").await.unwrap();
        client.key.clone_from(&key);
        client.create(json!({})).await.unwrap();
        cluster.broker(3).process().signal(Signal::STOP).unwrap();
        administer(cluster.broker(1), &format!("user key remove {}", key.unwrap().0)).success().unwrap();
        // The request is in the socket before the broker runs again.
        let thaw = async { cluster.broker(3).process().signal(Signal::CONT).unwrap() };
        let (answer, ()) = tokio::join!(biased; client.call(action, json!({ "MessageBody": "1" })), thaw);
        answer.expect_err(action);
    }
}
