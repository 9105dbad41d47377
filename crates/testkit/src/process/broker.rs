//! The broker's binary, with its own directory and port.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use tempfile::TempDir;

use super::{Child, ProcessError};

/// The timeout for a start. It is far above the promised 200 ms, for busy machines.
pub const READY_LIMIT: Duration = Duration::from_secs(20);

/// The timeout for a stop by SIGTERM. The promise is one second.
pub const STOP_LIMIT: Duration = Duration::from_secs(10);

/// A broker process with its data directory. Dropping it kills the process and removes the directory.
#[derive(Debug)]
pub struct Broker {
    launch: Launch,
    child: Child,
    address: SocketAddr,
    started_in: Duration,
    // This is the last field, so the directory is removed after the process has ended.
    directory: TempDir,
}

/// The options for starting a [`Broker`].
#[derive(Debug, Clone)]
pub struct Launch {
    binary: Option<PathBuf>,
    arguments: Vec<String>,
    environment: Vec<(String, String)>,
    /// A program that runs the binary, with the program's arguments.
    under: Vec<String>,
    /// The parent of the broker's directory.
    within: PathBuf,
    /// The value of `--http`. `None` leaves the flag out.
    http: Option<String>,
}

impl Broker {
    /// Starts a broker with default settings on an empty directory. It is ready when this returns.
    ///
    /// # Errors
    /// Fails if the binary is missing, or if the broker ended or was not ready within [`READY_LIMIT`].
    pub fn start() -> Result<Self, ProcessError> {
        Self::launch().start()
    }

    /// Returns options for a broker with other settings.
    pub fn launch() -> Launch {
        Launch {
            binary: None,
            arguments: Vec::new(),
            environment: Vec::new(),
            under: Vec::new(),
            within: std::env::temp_dir(),
            http: Some("off".to_owned()),
        }
    }

    /// The `host:port` of the Kafka listener. It stays the same after a restart.
    pub fn address(&self) -> String {
        self.address.to_string()
    }

    /// Returns the URL with a scheme, such as `amqp` or `http`, that the broker has printed. It may have TLS.
    ///
    /// # Errors
    /// The errors of [`Child::wait_for_line`].
    pub fn url(&mut self, scheme: &str) -> Result<String, ProcessError> {
        let is_url = |word: &&str| word.split_once("://").is_some_and(|(it, _)| it.trim_end_matches('s') == scheme);
        let url = |line: &str| line.split(' ').find(is_url).filter(|_| line.starts_with("  ")).map(str::to_owned);
        self.child.wait_for_line(&format!("print a URL for {scheme}"), READY_LIMIT, url)
    }

    /// The host and the port of the AMQP listener.
    ///
    /// # Errors
    /// The errors of [`Child::wait_for_line`].
    pub fn amqp_address(&mut self) -> Result<String, ProcessError> {
        Ok(self.url("amqp")?.rsplit('/').next().unwrap_or_default().to_owned())
    }

    /// The host and the port of the Redis listener.
    ///
    /// # Errors
    /// If the broker does not print it.
    pub fn redis_address(&mut self) -> Result<String, ProcessError> {
        let address = |line: &str| Some(line.strip_prefix("  redis ")?.rsplit('/').next()?.to_owned());
        self.child.wait_for_line("print a URL for Redis", READY_LIMIT, address)
    }

    /// The host and the port of the SQS listener.
    ///
    /// # Errors
    /// The errors of [`Child::wait_for_line`].
    pub fn sqs_address(&mut self) -> Result<String, ProcessError> {
        let address = |line: &str| Some(line.strip_prefix("  sqs ")?.rsplit('/').next()?.to_owned());
        self.child.wait_for_line("print a URL for SQS", READY_LIMIT, address)
    }

    /// The broker's data directory.
    pub fn data_dir(&self) -> PathBuf {
        self.directory.path().join("data")
    }

    /// The time from the process's start to the line that reports a ready broker, at the latest start.
    pub fn started_in(&self) -> Duration {
        self.started_in
    }

    /// The output since the latest start.
    pub fn printed(&self) -> String {
        self.child.printed()
    }

    /// The broker's process, for sending signals or inspection.
    pub fn process(&mut self) -> &mut Child {
        &mut self.child
    }

    /// Kills the process with SIGKILL, and waits until it has ended.
    pub fn kill(&mut self) -> Result<(), ProcessError> {
        self.child.kill()
    }

    /// Stops the process with SIGTERM, and waits until it has ended. Returns the time that it took.
    ///
    /// # Errors
    /// Fails if the process does not end within [`STOP_LIMIT`], or ends with another exit code than 0.
    pub fn stop(&mut self) -> Result<Duration, ProcessError> {
        let begun = Instant::now();
        let status = self.child.terminate(STOP_LIMIT)?;
        if status.success() {
            return Ok(begun.elapsed());
        }
        Err(ProcessError::Ended {
            program: "tidelog".to_owned(),
            status: status.to_string(),
            what: "stop with exit code 0".to_owned(),
            output: self.printed(),
        })
    }

    /// Starts the broker again on the same directory and address. A running broker is killed first.
    ///
    /// # Errors
    /// The errors of [`Broker::start`].
    pub fn restart(&mut self) -> Result<(), ProcessError> {
        self.restart_as(&self.launch.clone())
    }

    /// Does the same as [`Broker::restart`], with another executable from now on.
    ///
    /// # Errors
    /// The errors of [`Broker::start`].
    pub fn restart_with(&mut self, binary: &Path) -> Result<(), ProcessError> {
        self.launch = self.launch.clone().binary(binary);
        self.restart()
    }

    /// Does the same as [`Broker::restart`], with other options for this start only.
    ///
    /// # Errors
    /// The errors of [`Broker::start`].
    pub fn restart_as(&mut self, launch: &Launch) -> Result<(), ProcessError> {
        self.kill()?;
        let begun = Instant::now();
        (self.child, self.address) = launch.spawn(&self.data_dir(), self.address)?;
        self.started_in = begun.elapsed();
        Ok(())
    }
}

impl Launch {
    /// Uses another executable than the one [`binary`] finds.
    #[must_use]
    pub fn binary(mut self, path: &Path) -> Self {
        self.binary = Some(path.to_owned());
        self
    }

    /// Adds a setting with Kafka's name, as `--set key=value`.
    #[must_use]
    pub fn set(self, key: &str, value: impl std::fmt::Display) -> Self {
        self.argument("--set").argument(&format!("{key}={value}"))
    }

    /// Adds an argument of `tidelog serve`.
    #[must_use]
    pub fn argument(mut self, argument: &str) -> Self {
        self.arguments.push(argument.to_owned());
        self
    }

    /// Sets an environment variable.
    #[must_use]
    pub fn env(mut self, name: &str, value: &str) -> Self {
        self.environment.push((name.to_owned(), value.to_owned()));
        self
    }

    /// Runs the binary under `program`, given with its arguments. The program must become the binary's process, as
    /// `strace -D` does, because signals go to that process.
    #[must_use]
    pub fn under<S: Into<String>>(mut self, program: impl IntoIterator<Item = S>) -> Self {
        self.under = program.into_iter().map(Into::into).collect();
        self
    }

    /// Creates the broker's directory in `folder`, not in the directory for temporary files.
    #[must_use]
    pub fn within(mut self, folder: &Path) -> Self {
        self.within = folder.to_owned();
        self
    }

    /// Sets the address for HTTP, which is off by default. `None` leaves the flag out, for versions that do not know
    /// it.
    #[must_use]
    pub fn http(mut self, address: Option<&str>) -> Self {
        self.http = address.map(str::to_owned);
        self
    }

    /// Starts the broker on its own empty directory.
    ///
    /// # Errors
    /// The errors of [`Broker::start`].
    pub fn start(self) -> Result<Broker, ProcessError> {
        self.start_at(own_loopback_address())
    }

    /// Starts the broker at an address that was chosen before.
    pub(super) fn start_at(self, listen: SocketAddr) -> Result<Broker, ProcessError> {
        let directory =
            tempfile::Builder::new().prefix("tidelog-").tempdir_in(&self.within).map_err(ProcessError::Directory)?;
        let begun = Instant::now();
        let (child, address) = self.spawn(&directory.path().join("data"), listen)?;
        Ok(Broker { launch: self, child, address, started_in: begun.elapsed(), directory })
    }

    fn spawn(&self, data: &Path, listen: SocketAddr) -> Result<(Child, SocketAddr), ProcessError> {
        let binary = self.binary.clone().unwrap_or_else(binary);
        if !binary.is_file() {
            return Err(ProcessError::NoBinary(binary));
        }
        let mut command = match self.under.split_first() {
            None => Command::new(binary),
            Some((program, arguments)) => {
                let mut command = Command::new(program);
                command.args(arguments).arg(binary);
                command
            }
        };
        command.arg("serve").arg("--data-dir").arg(data).arg("--listen").arg(listen.to_string());
        command.args(self.http.iter().flat_map(|address| ["--http", address]));
        command.envs(self.environment.iter().map(|(name, value)| (name, value)));
        let mut child = Child::spawn(command.args(&self.arguments).stdin(Stdio::null()))?;
        let address = child.wait_for_line("say which address it serves", READY_LIMIT, kafka_address)?;
        Ok((child, address))
    }
}

/// Returns the path of the executable under test: BROKER_BINARY, or the one that was built with the running test.
pub fn binary() -> PathBuf {
    std::env::var_os("BROKER_BINARY").map_or_else(|| profile_directory().join("tidelog"), PathBuf::from)
}

/// Returns `<target>/<profile>`. The path of the running test is `<target>/<profile>/build/<package>/<hash>/out/<name>`.
pub fn profile_directory() -> PathBuf {
    let own = std::env::current_exe().unwrap_or_default();
    own.ancestors().nth(5).unwrap_or(Path::new("target/debug")).to_owned()
}

/// Returns a loopback address that no other process uses. The system chooses the port.
///
/// The broker keeps its port over restarts, so no other process may take the port while the broker is down. On
/// 127.0.0.1 a client's outgoing connection could take it, even one to the same port. Outgoing connections never have a
/// source like 127.44.7.1.
pub(super) fn own_loopback_address() -> SocketAddr {
    static STARTED: AtomicU32 = AtomicU32::new(0);
    let process = std::process::id();
    let broker = STARTED.fetch_add(1, Ordering::Relaxed);
    // Octets of 1..=254 at the second and the last place avoid 127.0.0.1, .0 and .255.
    let octet = |number: u32| u8::try_from(number % 254 + 1).unwrap_or(1);
    SocketAddr::from(([127, octet(process / 254), octet(process), octet(broker)], 0))
}

/// Parses the address in the line that names the Kafka listener, such as `kafka      127.0.0.1:9092`.
fn kafka_address(line: &str) -> Option<SocketAddr> {
    if !line.to_ascii_lowercase().contains("kafka") {
        return None;
    }
    line.split(|c: char| c.is_whitespace() || c == ',' || c == '/').find_map(|word| word.parse().ok())
}
