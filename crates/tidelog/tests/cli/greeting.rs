//! The commands that a broker suggests when it starts, and `tidelog --version`.

use std::path::Path;
use std::process::{Command, Stdio};

use testkit::process::{Broker, Child};

use crate::support::{LIMIT, TIDELOG, start_broker, write};

#[test]
fn what_the_greeting_suggests_works_as_printed() {
    let mut broker = start_broker();
    let suggested = broker.process().wait_for_lines("greetings", 2, LIMIT).unwrap_or_else(|error| panic!("{error}"));
    let [produce, consume] = [suggested[0].trim(), suggested[1].trim()];
    shell(produce).finish(LIMIT).unwrap().success().unwrap();
    let hello = shell(consume).wait_for_line("print the greeting", LIMIT, |line| (line == "hello").then_some(()));
    hello.unwrap_or_else(|error| panic!("{error}"));
}

/// A broker with the settings of a Kafka broker, where clients log in by SCRAM, has no user at first.
#[test]
fn a_broker_with_kafkas_settings_shows_its_first_administrator_how_to_log_in() {
    let launch = Broker::launch().binary(Path::new(TIDELOG)).set("sasl.enabled.mechanisms", "SCRAM-SHA-256");
    let launch = launch.set("listener.security.protocol.map", "PLAINTEXT:SASL_PLAINTEXT");
    let launch = launch.set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    let mut broker = launch.set("super.users", "User:root").start().unwrap();
    let suggested = |line: &str| line.contains("--command-config").then(|| line.trim().to_owned());
    let found = broker.process().wait_for_line("suggest a command", LIMIT, suggested).unwrap();
    let folder = tempfile::tempdir().unwrap();
    let printed = broker.printed();
    let settings = printed.lines().filter(|line| line.starts_with("  s")).map(str::trim);
    let file = folder.path().join("client.properties");
    std::fs::write(&file, settings.collect::<Vec<_>>().join("\n")).unwrap();
    let found = found.replace("client.properties", &file.display().to_string());
    shell(&found.replace("topic list", "topic create orders")).finish(LIMIT).unwrap().success().unwrap();
}

#[test]
fn a_password_for_no_administrator_is_rejected() {
    let rejected = Broker::launch().binary(Path::new(TIDELOG)).argument("--admin-password-file").argument("/dev/null");
    let rejected = rejected.start().map(|_| ()).unwrap_err().to_string();
    assert!(rejected.contains("there is no administrator; start with --secure"), "{rejected}");
}

/// Topics seem to be gone if the broker starts in another folder, or before its disk is mounted.
#[test]
fn a_start_says_what_is_in_the_data_directory() {
    let mut broker = start_broker();
    let dir = broker.data_dir().display().to_string();
    assert!(broker.printed().contains(&format!("  data        {dir} (new, empty)\n")), "{}", broker.printed());
    write(&broker.address(), "orders", "one\n");
    broker.stop().unwrap();
    broker.restart().unwrap();
    assert!(broker.printed().contains(&format!("{dir} (1 topic, ")), "{}", broker.printed());
}

/// Runs a line in a shell that finds the binary.
fn shell(line: &str) -> Child {
    let folder = Path::new(TIDELOG).parent().unwrap().display();
    let path = format!("{folder}:{}", std::env::var("PATH").unwrap_or_default());
    let mut command = Command::new("sh");
    command.args(["-c", &format!("exec {}", line.replace("| ", "| exec "))]);
    Child::spawn(command.env("PATH", path).env_remove("TIDELOG_BOOTSTRAP").stdin(Stdio::null())).unwrap()
}

/// A report of a fault names the commit; sources without Git have only their version.
#[test]
fn the_version_names_the_commit() {
    let output = |command: &mut Command| {
        let output = command.output().ok()?;
        output.status.success().then(|| String::from_utf8(output.stdout).unwrap().trim().to_owned())
    };
    let version = output(Command::new(TIDELOG).arg("--version")).unwrap();
    let expected = match output(Command::new("git").args(["rev-parse", "--short=10", "HEAD"])) {
        Some(commit) => format!("tidelog {} ({commit})", env!("CARGO_PKG_VERSION")),
        None => format!("tidelog {}", env!("CARGO_PKG_VERSION")),
    };
    assert_eq!(version, expected);
}

#[test]
fn a_start_says_which_configuration_file_it_has_read() {
    assert!(!start_broker().printed().contains("  config  "));
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().canonicalize().unwrap().join("tidelog.toml");
    std::fs::write(&file, "\"num.partitions\" = 3\n").unwrap();
    let mut command = Command::new(TIDELOG);
    command.current_dir(folder.path()).args(["--listen", "127.0.0.1:0", "--http", "off"]);
    let lines = Child::spawn(&mut command).unwrap().wait_for_lines("  config  ", 1, LIMIT).unwrap();
    assert_eq!(lines[0].trim_end(), format!("  config      {}", file.display()));
}
