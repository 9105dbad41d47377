//! A secure broker, and the users of the command line.

use std::io::{ErrorKind, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Command, Stdio};

use rcgen::{CertificateParams, KeyPair};
use tempfile::TempDir;
use testkit::process::{Broker, Child, Finished, Launch};

use crate::support::{LIMIT, TIDELOG, command, failure, nobody};

/// A secure broker, and the home directory of its user.
struct Secure {
    broker: Broker,
    home: TempDir,
    password: String,
}

impl Secure {
    fn start() -> Self {
        Self::start_as(Broker::launch())
    }

    fn start_as(launch: Launch) -> Self {
        let home = tempfile::tempdir().unwrap();
        let config = home.path().join("config").display().to_string();
        let launch = launch.binary(Path::new(TIDELOG)).argument("--secure").env("XDG_CONFIG_HOME", &config);
        let mut broker = launch.start().unwrap_or_else(|err| panic!("{err}"));
        // The only line with five groups of letters.
        let password = |line: &str| Some(line.trim().to_owned()).filter(|word| word.split('-').count() == 5);
        let password = |line: &str| password(line).filter(|word| !word.contains(' '));
        let password = broker.process().wait_for_line("show the password", LIMIT, password).unwrap();
        Secure { broker, home, password }
    }

    /// Builds a command of a user.
    fn command(&self, user: &str, password: &str, arguments: &[&str]) -> Command {
        let mut command = command(&self.broker.address(), arguments);
        command.env("XDG_CONFIG_HOME", self.home.path().join("config"));
        command.env("TIDELOG_USER", user).env("TIDELOG_PASSWORD", password);
        command
    }

    #[track_caller]
    fn finish(&self, user: &str, password: &str, arguments: &[&str]) -> Finished {
        let child = Child::spawn(&mut self.command(user, password, arguments)).unwrap();
        child.finish(LIMIT).unwrap_or_else(|err| panic!("{err}"))
    }

    /// Runs a command of the administrator, which must succeed.
    #[track_caller]
    fn admin(&self, arguments: &[&str]) -> String {
        self.finish("admin", &self.password, arguments).success().unwrap_or_else(|err| panic!("{err}")).stdout
    }
}

#[test]
fn a_new_user_may_read_schemas_if_its_topics_have_one() {
    let secure = Secure::start();
    let file = secure.home.path().join("order.avsc");
    std::fs::write(&file, r#""long""#).unwrap();
    secure.admin(&["schema", "register", "orders-value", file.to_str().unwrap()]);
    for (user, rights, may_read) in
        [("a", ["--consume", "orders"], true), ("b", ["--produce", "ord*"], true), ("c", ["--consume", "order"], false)]
    {
        let created = secure.admin(&[&["user", "add", user, "--json"], &rights[..]].concat());
        let created: serde_json::Value = serde_json::from_str(&created).unwrap();
        let succeeds =
            |command: &[&str]| secure.finish(user, created[0]["password"].as_str().unwrap(), command).status.success();
        assert_eq!(succeeds(&["schema", "show", "orders-value"]), may_read, "{user}");
        assert!(!succeeds(&["schema", "delete", "orders-value"]), "{user}");
    }
}

#[test]
fn a_new_user_can_do_what_it_was_created_for_and_nothing_else() {
    let secure = Secure::start();
    secure.admin(&["topic", "create", "orders", "other"]);
    let rights = ["--produce", "orders", "--consume", "orders", "--group", "shop", "--for", "shell"];
    let printed = secure.admin(&[&["user", "add", "shop"], &rights[..]].concat());
    let run = |text: &str| {
        let folder = Path::new(TIDELOG).parent().unwrap().display().to_string();
        let mut shell = Command::new("bash");
        shell.args(["-euc", text]).env("PATH", format!("{folder}:{}", std::env::var("PATH").unwrap()));
        let shown = Child::spawn(shell.stdin(Stdio::null())).unwrap().finish(LIMIT).unwrap();
        shown.success().unwrap().stdout
    };
    assert_eq!(run(&printed), "", "the examples are comments");
    assert_eq!(run(&printed.replace("\n# ", "\n")), "hello\n");

    let password = printed.split_once("TIDELOG_PASSWORD=").unwrap().1.split_whitespace().next().unwrap();
    let topics = secure.finish("shop", password, &["topic", "list"]).success().unwrap().stdout;
    assert_eq!(topics, "orders\t1\t1\n");
    let rejected = failure(secure.finish("shop", password, &["topic", "delete", "orders", "--yes"]));
    assert!(rejected.contains("an administrator can allow it with `tidelog acl add`"), "{rejected}");

    assert_eq!(
        secure.admin(&["user", "list"]),
        "admin\tSCRAM-SHA-256,SCRAM-SHA-512\nshop\tSCRAM-SHA-256,SCRAM-SHA-512\n"
    );
    assert_eq!(secure.admin(&["acl", "list", "shop"]).lines().count(), 4);
    secure.admin(&["user", "remove", "shop", "--yes"]);
    assert_eq!(secure.admin(&["acl", "list"]), "");
    let rejected = failure(secure.finish("shop", password, &["topic", "list"]));
    assert!(
        rejected.starts_with("authenticating as 'shop' failed") && rejected.contains("check the user's name"),
        "{rejected}"
    );
}

#[test]
fn a_worker_may_read_the_topic_behind_its_queue() {
    let secure = Secure::start();
    secure.admin(&["topic", "create", "orders"]);
    secure.admin(&["queue", "create", "work", "--topic", "orders"]);
    let worker = ["user", "add", "worker", "--consume", "work", "--group", "workers", "--for", "shell"];
    let printed = secure.admin(&worker);
    let (settings, example) = printed.trim_end().rsplit_once("\n# tidelog ").unwrap();
    assert_eq!(example, "consume work --group workers --count 1");
    let password = settings.split_once("TIDELOG_PASSWORD=").unwrap().1.trim();
    let mut write = secure.command("admin", &secure.password, &["produce", "orders"]);
    let mut write = Child::spawn(write.stdin(Stdio::piped())).unwrap();
    write.stdin().unwrap().write_all(b"one\n").unwrap();
    write.finish(LIMIT).unwrap().success().unwrap();
    let example: Vec<&str> = example.split(' ').collect();
    assert_eq!(secure.finish("worker", password, &example).success().unwrap().stdout, "one\n");
}

#[test]
fn a_worker_keeps_its_message_when_its_login_expires() {
    let secure = Secure::start_as(Broker::launch().set("connections.max.reauth.ms", 3000));
    secure.admin(&["queue", "create", "jobs", "--backoff", "0s"]);
    secure.admin(&["queue", "send", "jobs", "first", "second"]);
    let job = r#"echo "begun $(cat) $QUEUE_ATTEMPT"; sleep 4"#; // outlasts the login
    let mut work = secure.command("admin", &secure.password, &["queue", "work", "jobs", "--", "sh", "-c", job]);
    let mut worker = Child::spawn(&mut work).unwrap();
    worker.wait_for_lines("begun", 2, LIMIT).unwrap();
    assert!(worker.terminate(LIMIT).unwrap().success());
    assert_eq!(worker.printed().trim_end(), "begun first 1\nbegun second 1");
    assert_eq!(secure.admin(&["queue", "receive", "jobs"]), "");
}

#[test]
fn a_user_that_cannot_be_created_leaves_nothing() {
    let secure = Secure::start();
    secure.admin(&["acl", "add", "shop", "--allow", "read", "--topic", "orders"]);
    let rules = secure.admin(&["acl", "list"]);
    let rights = ["--consume", "orders", "--consume", "bills", "--produce", ""];
    let rejected = failure(secure.finish("admin", &secure.password, &[&["user", "add", "shop"], &rights[..]].concat()));
    assert!(rejected.contains("empty resource name"), "{rejected}");
    assert_eq!(secure.admin(&["user", "list"]), "admin\tSCRAM-SHA-256,SCRAM-SHA-512\n");
    assert_eq!(secure.admin(&["acl", "list"]), rules, "only the rule from before is there");
}

#[test]
fn an_unauthenticated_client_is_told_to_log_in() {
    let secure = Secure::start();
    let mut without = secure.command("", "", &["topic", "list", "--tls"]);
    let rejected = failure(Child::spawn(without.env_remove("TIDELOG_USER")).unwrap().finish(LIMIT).unwrap());
    assert!(rejected.contains("requires authentication; specify a user with --user"), "{rejected}");
    let mut open = secure.command("", "", &["topic", "list"]);
    let rejected = failure(Child::spawn(open.env_remove("TIDELOG_USER")).unwrap().finish(LIMIT).unwrap());
    assert!(rejected.contains("if it uses TLS, the client must use it, too"), "{rejected}");
    let mut stranger = secure.command("admin", &secure.password, &["topic", "list"]);
    let elsewhere = tempfile::tempdir().unwrap();
    let rejected =
        failure(Child::spawn(stranger.env("XDG_CONFIG_HOME", elsewhere.path())).unwrap().finish(LIMIT).unwrap());
    assert!(rejected.contains("--ca") || rejected.contains("check the CA certificate"), "{rejected}");
    // The environment has the administrator's password, which is not for others.
    let rejected = failure(secure.finish("admin", &secure.password, &["topic", "list", "--user", "shop"]));
    assert!(rejected.starts_with("there is no password for 'shop'"), "{rejected}");
}

#[test]
fn a_client_without_tls_gets_no_response_that_it_could_misread() {
    let secure = Secure::start();
    let mut stream = TcpStream::connect(secure.broker.address()).unwrap();
    stream.set_read_timeout(Some(LIMIT)).unwrap();
    stream.write_all(&[0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 0, 0, 0]).unwrap();
    let mut answer = Vec::new();
    let closed = stream.read_to_end(&mut answer);
    assert!(answer.is_empty(), "Kafka's Java clients read an alert as a length: {answer:?}");
    assert!(closed.as_ref().err().is_none_or(|reason| reason.kind() == ErrorKind::ConnectionReset), "{closed:?}");
}

#[test]
fn a_start_that_opens_a_secure_broker_says_so() {
    let mut secure = Secure::start();
    const WARNING: &str = "any client that reaches this broker has full access";
    assert!(!secure.broker.printed().contains(WARNING));
    secure.broker.restart_as(&Broker::launch().binary(Path::new(TIDELOG))).unwrap();
    let printed = secure.broker.printed();
    assert!(printed.contains(WARNING) && printed.contains("--secure"), "{printed}");
    let status = crate::support::finish(&secure.broker.address(), &["cluster", "status"]);
    assert!(!status.status.success() && status.stdout.contains(WARNING), "{}", status.stdout);

    let launch = Broker::launch().binary(Path::new(TIDELOG)).set("allow.everyone.if.no.acl.found", true);
    secure
        .broker
        .restart_as(&launch.set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"))
        .unwrap();
    let status = crate::support::finish(&secure.broker.address(), &["cluster", "status"]);
    assert!(!status.status.success() && status.stdout.contains("without authentication"), "{}", status.stdout);

    secure.broker.restart_as(&Broker::launch().binary(Path::new(TIDELOG)).set("secure", false)).unwrap();
    crate::support::run(&secure.broker.address(), &["cluster", "status"]);
}

#[test]
fn users_are_managed_on_an_open_broker_too() {
    use crate::support::run;
    let broker = crate::support::start_broker();
    let at = &broker.address();
    run(at, &["user", "add", "shop"]);
    run(at, &["cluster", "status"]);
    assert!(run(at, &["user", "show", "shop"]).contains("SCRAM"));
    assert!(run(at, &["user", "remove", "shop", "--yes"]).starts_with("removed shop"));
    assert_eq!(run(at, &["user", "list"]), "");
}

#[test]
fn the_administrator_stays_over_restarts_and_can_get_another_password() {
    let mut secure = Secure::start();
    secure.broker.restart().unwrap();
    assert!(!secure.broker.printed().contains("shown only now"));
    secure.admin(&["topic", "create", "orders"]);
    let file = secure.home.path().join("password");
    std::fs::write(&file, "another one\n").unwrap();
    let config = secure.home.path().join("config").display().to_string();
    let launch = Broker::launch().binary(Path::new(TIDELOG)).argument("--secure").env("XDG_CONFIG_HOME", &config);
    let launch = launch.argument("--admin-password-file").argument(&file.display().to_string());
    secure.broker.restart_as(&launch).unwrap();
    secure.password = "another one".to_owned();
    assert_eq!(secure.admin(&["topic", "list"]), "orders\t1\t1\n");
}

/// Returns the first of nine ports in a row that nobody listens on.
fn free_ports() -> u16 {
    let is_free = |port: u16| TcpListener::bind(("127.0.0.1", port)).is_ok();
    let first = 20_000 + u16::try_from(std::process::id() % 1_000).unwrap() * 10;
    (first..32_000).step_by(10).find(|first| (*first..first + 9).all(is_free)).unwrap()
}

#[test]
fn a_secure_cluster_on_one_machine_shows_the_login_to_all_its_brokers() {
    let home = tempfile::tempdir().unwrap();
    let config = home.path().join("config").display().to_string();
    let first = free_ports();
    let [clients, brokers, http] = [first, first + 3, first + 6].map(|port| port.to_string());
    let ports = ["--port", &clients, "--cluster-port", &brokers, "--http-port", &http];
    let ops = ["--set", "super.users=User:ops"];
    let mut start = command("", &[&["cluster", "start", "--secure", "--output", "table"], &ports[..], &ops].concat());
    let mut cluster = Child::spawn(start.env("XDG_CONFIG_HOME", &config).current_dir(home.path())).unwrap();
    let password = |line: &str| line.split_once("TIDELOG_USER=ops TIDELOG_PASSWORD=").map(|(_, it)| it.to_owned());
    let password = cluster.wait_for_line("show the password", LIMIT, password).unwrap();
    let run = |broker: u16, arguments: &[&str]| {
        let mut command = command(&format!("localhost:{}", first + broker), arguments);
        command.env("XDG_CONFIG_HOME", &config).env("TIDELOG_USER", "ops").env("TIDELOG_PASSWORD", &password);
        Child::spawn(&mut command).unwrap().finish(LIMIT).unwrap().success().unwrap().stdout
    };
    run(0, &["topic", "create", "orders", "--replication-factor", "3"]);
    let value = home.path().join("value");
    std::fs::write(&value, "coffee").unwrap();
    run(1, &["produce", "orders", &value.display().to_string()]);
    assert_eq!(run(2, &["consume", "orders", "--from-beginning", "--no-follow"]), "coffee\n");
    let settings = run(0, &["user", "add", "shop", "--for", "java"]);
    assert!((first..first + 3).all(|port| settings.contains(&format!("localhost:{port}"))), "{settings}");

    // A second start must not let the missing broker join with a new password.
    let pid = |line: &str| line.split_whitespace().last().filter(|_| line.contains("node-1.log")).map(str::to_owned);
    let pid = cluster.wait_for_line("show the process id", LIMIT, pid).unwrap();
    assert!(Command::new("kill").args(["-9", &pid]).status().unwrap().success());
    cluster.wait_for_lines("to start it again: tidelog serve --node-id 1", 1, LIMIT).unwrap();
    let mut again =
        command("", &[&["cluster", "start", "--secure", "--port", &free_ports().to_string()], &ops[..]].concat());
    let again =
        Child::spawn(again.env("XDG_CONFIG_HOME", &config).current_dir(home.path())).unwrap().finish(LIMIT).unwrap();
    assert!(again.stderr.contains("still running"), "{}", again.stderr);
    run(1, &["user", "list"]);
    cluster.terminate(LIMIT).unwrap();
}

#[test]
fn a_file_of_a_kafka_client_has_the_login_and_wins_over_the_environment() {
    let secure = Secure::start();
    let properties = secure.admin(&["user", "add", "ops", "--for", "java"]);
    secure.admin(&["acl", "add", "ops", "--allow", "all", "--cluster", "--topic", "*"]);
    let file = secure.home.path().join("client.properties");
    std::fs::write(&file, properties).unwrap();
    let run = |arguments: &[&str]| {
        let mut ops = command("localhost:1", arguments);
        ops.env("TIDELOG_USER", "admin").env("TIDELOG_PASSWORD", "wrong").env("TIDELOG_CA", "/nowhere");
        Child::spawn(ops.arg("--command-config").arg(&file)).unwrap().finish(LIMIT).unwrap().success().unwrap().stdout
    };
    assert_eq!(run(&["topic", "create", "made"]), "created made: 1 partition, 1 replica\n");
    // The settings for a new user lead to the same place.
    let printed = run(&["user", "add", "shop", "--for", "shell"]);
    let authority = secure.home.path().join("config/tidelog/authority.pem");
    let place =
        format!("export TIDELOG_BOOTSTRAP={}\nexport TIDELOG_CA={}\n", secure.broker.address(), authority.display());
    assert!(printed.starts_with(&place), "{printed}");
}

#[test]
fn a_file_of_a_kafka_client_can_allow_a_certificate_for_another_host() {
    let (home, at) = (tempfile::tempdir().unwrap(), nobody());
    let config = home.path().join("config");
    // The certificate names the advertised host, and not the one that clients connect to here.
    let mut serve = command("", &["serve", "--secure", "--http", "off", "--listen", &at, "--advertise", "localhost:1"]);
    serve.env("XDG_CONFIG_HOME", &config).env("TIDELOG_ADMIN_PASSWORD", "secret");
    let mut broker = Child::spawn(serve.arg("--data-dir").arg(home.path().join("data"))).unwrap();
    broker.wait_for_lines("kafka", 1, LIMIT).unwrap();
    let file = home.path().join("client.properties");
    let authority = config.join("tidelog/authority.pem");
    let settings = format!(
        "security.protocol=SASL_SSL\nsasl.mechanism=SCRAM-SHA-512\nssl.truststore.location={}\n\
         sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username=\"admin\" \
         password=\"secret\";\n",
        authority.display()
    );
    let list = |settings: &str| {
        std::fs::write(&file, settings).unwrap();
        let mut list = command(&at, &["topic", "list", "--command-config"]);
        Child::spawn(list.arg(&file)).unwrap().finish(LIMIT).unwrap()
    };
    let rejected = failure(list(&settings));
    assert!(rejected.contains("not valid for name"), "{rejected}");
    assert_eq!(list(&(settings + "ssl.endpoint.identification.algorithm=\n")).success().unwrap().stdout, "");
}

#[test]
fn a_connection_that_is_lost_in_the_tls_handshake_is_not_blamed_on_the_ca() {
    let home = tempfile::tempdir().unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let at = listener.local_addr().unwrap().to_string();
    let server = std::thread::spawn(move || listener.accept().unwrap().0.read_exact(&mut [0; 8]).unwrap());
    let run = |arguments: &[&str]| {
        let mut command = command(&at, arguments);
        command.env("XDG_CONFIG_HOME", home.path()).current_dir(home.path());
        Child::spawn(&mut command).unwrap().finish(LIMIT).unwrap()
    };
    // This makes a CA to trust.
    run(&["user", "certificate", "shop"]).success().unwrap();
    let lost = failure(run(&["topic", "list", "--tls"]));
    let said = "it closed the connection in the TLS handshake; does the listener use TLS?";
    assert_eq!(lost, format!("cannot reach {at}: {said}"));
    server.join().unwrap();
}

#[test]
fn a_client_is_known_by_its_certificate() {
    let home = tempfile::tempdir().unwrap();
    let config = home.path().join("config").display().to_string();
    let launch = Broker::launch().binary(Path::new(TIDELOG)).argument("--secure").env("XDG_CONFIG_HOME", &config);
    let launch = launch.set("listener.security.protocol.map", "SASL_SSL:SSL").set("ssl.client.auth", "required");
    let broker = launch.start().unwrap_or_else(|err| panic!("{err}"));
    let run = |certificate: &str, arguments: &[&str]| {
        let mut command = command(&broker.address(), arguments);
        command.env("XDG_CONFIG_HOME", &config).current_dir(home.path());
        if !certificate.is_empty() {
            command.env("TIDELOG_CERTIFICATE", certificate);
        }
        Child::spawn(&mut command).unwrap().finish(LIMIT).unwrap()
    };
    let made = run("", &["user", "certificate", "admin"]).success().unwrap().stdout;
    assert_eq!(made, "the client certificate of admin is in admin.pem\n");
    run("", &["user", "certificate", "shop", "--out", "s.pem"]).success().unwrap();
    let rejected = failure(run("", &["user", "certificate", "shop", "--out", "s.pem"]));
    assert!(rejected.contains("choose another file with --out"), "{rejected}");
    run("admin.pem", &["topic", "create", "orders", "other"]).success().unwrap();
    run("admin.pem", &["acl", "add", "shop", "--allow", "describe", "--topic", "orders"]).success().unwrap();
    assert_eq!(run("s.pem", &["topic", "list"]).success().unwrap().stdout, "orders\t1\t1\n");
    let rejected = failure(run("", &["topic", "list", "--tls"]));
    assert!(rejected.contains("it requires a client certificate; specify one with --certificate"), "{rejected}");
    let mut foreign = command("", &["user", "certificate", "admin", "--out", "foreign.pem"]);
    foreign.env("XDG_CONFIG_HOME", home.path().join("elsewhere")).current_dir(home.path());
    Child::spawn(&mut foreign).unwrap().finish(LIMIT).unwrap().success().unwrap();
    let rejected = failure(run("foreign.pem", &["topic", "list"]));
    assert!(rejected.contains("it does not trust the CA of the client certificate"), "{rejected}");
}

/// Kafka's operators renew certificates like this.
#[test]
fn a_listener_gets_another_certificate_while_the_broker_runs() {
    let secure = Secure::start();
    let file = secure.home.path().join("new.pem");
    let set = |path: &Path| format!("listener.name.sasl_ssl.ssl.keystore.location={}", path.display());
    let change = |setting: &str| secure.finish("admin", &secure.password, &["config", "set", "broker", "1", setting]);
    let rejected = failure(change(&set(&file)));
    assert!(rejected.contains("cannot read") && rejected.contains("new.pem"), "{rejected}");
    let key = KeyPair::generate().unwrap();
    let address = secure.broker.address();
    let new = CertificateParams::new([address.split(':').next().unwrap().to_owned()]).unwrap();
    std::fs::write(&file, key.serialize_pem() + &new.self_signed(&key).unwrap().pem()).unwrap();
    change(&set(&file)).success().unwrap();
    let trusts = |authority: &Path| {
        let mut command = secure.command("admin", &secure.password, &["topic", "list", "--timeout", "1s"]);
        Child::spawn(command.env("TIDELOG_CA", authority)).unwrap().finish(LIMIT).unwrap().status.success()
    };
    while !trusts(&file) {}
    assert!(!trusts(&secure.home.path().join("config/tidelog/authority.pem")));
}

#[test]
fn the_log_says_who_was_rejected_what_and_who_changed_what() {
    let mut secure = Secure::start();
    secure.admin(&["topic", "create", "orders"]);
    let password = secure.home.path().join("password");
    std::fs::write(&password, "a secret").unwrap();
    secure.admin(&["user", "add", "shop", "--new-password-file", &password.display().to_string()]);
    secure.admin(&["acl", "add", "shop", "--allow", "describe", "--topic", "orders"]);
    failure(secure.finish("shop", "a secret", &["topic", "delete", "orders", "--yes"]));
    failure(secure.finish("shop", "wrong", &["topic", "list"]));
    secure.admin(&["user", "remove", "shop", "--yes"]);
    for words in [
        &["changed", "\"User:admin\"", "\"created topic orders\""][..],
        &["changed", "allow User:shop from * to describe topic orders"],
        &["changed", "\"created user shop\""],
        &["changed", "\"removed user shop\""],
        &["denied", "\"User:shop\"", "operation=\"delete\"", "name=\"orders\""],
        &["connection rejected", "127.0.0.1", "user 'shop' is unknown, or the password is wrong"],
    ] {
        let has_all = |line: &str| words.iter().all(|word| line.contains(word)).then_some(());
        secure.broker.process().wait_for_line(&format!("log {words:?}"), LIMIT, has_all).unwrap();
    }
    assert!(!secure.broker.printed().contains("a secret"));
}
