//! Apache Kafka, for comparison.

use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Duration;

use tempfile::TempDir;
use testkit::process::{Child, require};

use crate::Program;

/// The timeout for Kafka's start.
const START_LIMIT: Duration = Duration::from_secs(120);

/// The timeout for Kafka's stop.
const STOP_LIMIT: Duration = Duration::from_secs(60);

/// A running Kafka. Dropping it stops Kafka.
#[derive(Debug)]
pub struct Kafka {
    port: u16,
    process: Child,
    command: Command,
    data: TempDir,
}

impl Kafka {
    /// Starts Kafka on a free port. `settings` gets that port. The next one is the controller's, and the one after it is
    /// free, too.
    pub fn start(settings: impl FnOnce(u16) -> Vec<String>) -> Self {
        Kafka::start_with_plugins(&[], settings)
    }

    /// Starts three brokers, of which the first is the controller. Topics have three replicas.
    pub fn start_cluster(settings: &[&str]) -> [Self; 3] {
        let replicated =
            ["default.replication.factor=3", "offsets.topic.replication.factor=3", "min.insync.replicas=2"];
        let common = || replicated.iter().chain(settings).map(|setting| (*setting).to_owned());
        let first = Kafka::start(|_| common().collect());
        let voters = format!("controller.quorum.voters=1@127.0.0.1:{}", first.port + 1);
        let [second, third] = [2, 3].map(|id| {
            Kafka::start(|port| {
                let listeners = format!("listeners=PLAINTEXT://127.0.0.1:{port}");
                common()
                    .chain(["process.roles=broker".to_owned(), format!("node.id={id}"), listeners, voters.clone()])
                    .collect()
            })
        });
        [third, second, first] // they stop in this order, and need the controller for that
    }

    /// Like [`start`](Self::start), with classes that are compiled from these files in `tests/kafka`.
    pub fn start_with_plugins(sources: &[&str], settings: impl FnOnce(u16) -> Vec<String>) -> Self {
        let jars = require::tool("kafka").join("lib/*");
        let port = free_port();
        let mut command = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("kafka/run.sh"));
        let data = tempfile::tempdir().unwrap_or_else(|err| panic!("{err}"));
        command.arg(port.to_string()).arg(data.path().join("data")).args(settings(port));
        for source in sources {
            let plugins = data.path().join("plugins");
            let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("kafka").join(source);
            Program::new("javac").args(["-proc:none", "-cp"]).arg(&jars).arg("-d").arg(&plugins).arg(source).run();
            command.env("KAFKA_PLUGINS", plugins);
        }
        command.env("KAFKA_HEAP", "512m").stdin(Stdio::null());
        command.env("JDK_JAVA_OPTIONS", "-XX:TieredStopAtLevel=1"); // no test runs long enough to gain from more
        Kafka { port, process: spawn(&mut command), command, data }
    }

    /// Kills Kafka with SIGKILL, and starts it again with its data.
    pub fn kill_and_restart(&mut self) {
        self.kill_and_restart_after(|_| {});
    }

    /// Like [`kill_and_restart`](Self::kill_and_restart). `change` gets the data directory in between.
    pub fn kill_and_restart_after(&mut self, change: impl FnOnce(&Path)) {
        let launcher = self.process.id();
        let java = std::fs::read_to_string(format!("/proc/{launcher}/task/{launcher}/children"));
        Program::new("bash").args(["-c", &format!("kill -9 {}", java.unwrap_or_else(|err| panic!("{err}")))]).run();
        self.process.wait(STOP_LIMIT).unwrap_or_else(|err| panic!("{err}"));
        change(&self.data.path().join("data"));
        self.process = spawn(&mut self.command);
    }

    /// Returns the `host:port` for clients.
    pub fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }
}

fn spawn(command: &mut Command) -> Child {
    let mut process = Child::spawn(command).unwrap_or_else(|err| panic!("{err}"));
    let started = |line: &str| line.contains("Kafka Server started").then_some(());
    process.wait_for_line("start Kafka", START_LIMIT, started).unwrap_or_else(|err| panic!("{err}"));
    process
}

impl Drop for Kafka {
    /// The launcher stops Kafka when it gets SIGTERM.
    fn drop(&mut self) {
        if let Err(err) = self.process.terminate(STOP_LIMIT) {
            eprintln!("{err}");
        }
    }
}

/// Returns a free port. The next two ports are also free.
pub fn free_port() -> u16 {
    // Another test may not have bound its ports yet.
    static TRIED: AtomicU16 = AtomicU16::new(0);
    let is_free = |port: u16| std::net::TcpListener::bind(("127.0.0.1", port)).is_ok();
    let first = 20_000 + u16::try_from(std::process::id() % 10_000).unwrap_or_default();
    let mut candidates = std::iter::repeat_with(|| first + TRIED.fetch_add(3, Ordering::Relaxed));
    candidates.find(|port| (0..3).all(|more| is_free(port + more))).expect("three free ports")
}
