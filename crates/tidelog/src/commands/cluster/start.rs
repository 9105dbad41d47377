//! `tidelog cluster start`: several brokers on this machine, to try out a cluster.

use std::error::Error;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::ErrorKind;
use std::net::{Ipv4Addr, TcpListener};
use std::os::unix::fs::DirBuilderExt;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use broker::{Env, LOCK_FILE};
use clap::Args;
use cli::Failure;
use cli::output::{Output, Table};
use cli::stop::Stop;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use rustix::process::{Pid, Signal, kill_process};
use tokio::process::{Child, Command};
use tokio::time::{Instant, sleep};

use crate::secure;
use crate::serve::Settings;

/// The timeout for starting all brokers.
const START_LIMIT: Duration = Duration::from_secs(60);

/// The interval at which the ready files are checked.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Arguments of `tidelog cluster start`.
#[derive(Args)]
pub(crate) struct Start {
    /// Number of brokers
    #[arg(long, short = 'n', value_name = "COUNT", default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=9))]
    nodes: u16,
    /// Directory for the brokers' data directories and logs
    #[arg(long, value_name = "DIR", default_value = "./tidelog-cluster")]
    dir: PathBuf,
    /// Port of the first broker for clients; the other brokers use the next ports
    #[arg(long, value_name = "PORT", default_value_t = 9092)]
    port: u16,
    /// Cluster port of the first broker; the other brokers use the next ports [default: 100 above --port]
    #[arg(long, value_name = "PORT")]
    cluster_port: Option<u16>,
    /// Port of the first broker for metrics and health checks; the other brokers use the next ports
    #[arg(long, value_name = "PORT", default_value_t = 9644)]
    http_port: u16,
    /// Enable TLS, authentication and ACLs, as with `tidelog serve --secure`
    #[arg(long)]
    secure: bool,
    /// A setting for all brokers, with Kafka's name; may be given several times
    #[arg(long = "set", value_name = "KEY=VALUE")]
    set: Vec<String>,
    #[command(flatten)]
    output: Output,
}

/// A broker that this command starts.
struct Node {
    id: u16,
    /// The address for clients.
    clients: String,
    /// The address for metrics and health checks. `None` if its port is taken.
    http: Option<String>,
    /// The data directory.
    dir: PathBuf,
    log: PathBuf,
    /// The file that the broker writes when it is ready.
    ready: PathBuf,
}

/// The administrator's login that this command makes.
struct NewLogin {
    user: String,
    password: String,
}

impl Start {
    pub(crate) fn run(self) -> Result<(), Box<dyn Error>> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        runtime.block_on(self.supervise()).map_err(|err| -> Box<dyn Error> { err })
    }

    async fn supervise(self) -> Result<(), Failure> {
        let mut stop = Stop::new()?;
        let nodes = self.nodes()?;
        let new_login = self.new_login(&nodes)?;
        let founders = self.founders(&nodes)?;
        let mut processes = Vec::new();
        for node in &nodes {
            processes.push(spawn(node, &self.arguments(node, &founders), new_login.as_ref())?);
        }
        let started = tokio::select! {
            () = stop.next_signal() => Ok(false),
            ready = ready(&nodes, &mut processes) => ready.map(|()| true),
        };
        if let Ok(true) = started {
            print(&nodes, &processes, self.output)?;
            if let Some(login) = new_login {
                print_login(&login, &nodes);
            }
            if !self.output.is_json() {
                print_examples(&nodes);
            }
            report_exits(&nodes, &mut processes, &mut stop, |node| self.arguments(node, &founders)).await;
        }
        end(processes).await;
        started.map(drop)
    }

    fn nodes(&self) -> Result<Vec<Node>, Failure> {
        let nodes = (1..=self.nodes).map(|id| {
            let port = self.port.checked_add(id - 1).ok_or("--port is too high for this number of brokers")?;
            let dir = self.dir.join(format!("node-{id}"));
            fs::DirBuilder::new()
                .recursive(true)
                .mode(0o700)
                .create(&dir)
                .map_err(|err| format!("cannot create {}: {err}", dir.display()))?;
            // Otherwise another broker could join the running cluster, and change the administrator's password.
            if Env::real().disk.lock(&dir.join(LOCK_FILE)).is_err_and(|err| err.kind() == ErrorKind::WouldBlock) {
                return Err(format!(
                    "broker {id} of {} is still running; stop it first, or choose another --dir",
                    self.dir.display()
                )
                .into());
            }
            let log = self.dir.join(format!("node-{id}.log"));
            let ready = self.dir.join(format!("node-{id}.ready"));
            let http = self.http_port.checked_add(id - 1).filter(|port| is_free(*port));
            let http = http.map(|port| format!("localhost:{port}"));
            Ok(Node { id, clients: format!("localhost:{port}"), http, dir, log, ready })
        });
        nodes.collect()
    }

    /// Generates the administrator's credentials for a secure cluster, unless the user has chosen a password.
    fn new_login(&self, nodes: &[Node]) -> Result<Option<NewLogin>, Failure> {
        if !self.secure || secure::password_from_environment().is_some() {
            return Ok(None);
        }
        // The brokers read the environment and the configuration file, too, so this must do the same.
        let config = Settings::of_secure_cluster(self.founders(nodes)?, &self.set).load();
        let config = config.map_err(|err| err.to_string())?;
        Ok(secure::administrator_name(&config).map(|user| NewLogin { user, password: admin::random_password() }))
    }

    /// Returns the value of `--cluster`, which must be the same for each node: the cluster ports of all nodes, in the
    /// order of their ids.
    fn founders(&self, nodes: &[Node]) -> Result<String, Failure> {
        let first = self.cluster_port.or_else(|| self.port.checked_add(100));
        let addresses = nodes.iter().map(|node| {
            let port = first.and_then(|first| first.checked_add(node.id - 1));
            port.map(|port| format!("localhost:{port}")).ok_or("--cluster-port is too high for this number of brokers")
        });
        Ok(addresses.collect::<Result<Vec<_>, _>>()?.join(","))
    }

    /// Returns the arguments with which a broker starts.
    fn arguments(&self, node: &Node, founders: &str) -> Vec<OsString> {
        let (id, http) = (node.id.to_string(), format!("http={}", node.http.as_deref().unwrap_or("off")));
        // The user's settings follow, so they override the one for HTTP.
        let words = ["serve", "--node-id", &id, "--cluster", founders, "--listen", &node.clients, "--set", &http];
        let words = words.into_iter().chain(self.secure.then_some("--secure"));
        let words = words.chain(self.set.iter().flat_map(|setting| ["--set", setting])).chain(["--data-dir"]);
        words.map(OsString::from).chain([node.dir.clone().into()]).collect()
    }
}

fn spawn(node: &Node, arguments: &[OsString], new_login: Option<&NewLogin>) -> Result<Child, Failure> {
    match fs::remove_file(&node.ready) {
        Err(err) if err.kind() != ErrorKind::NotFound => return Err(err.into()),
        _ => {}
    }
    let log = File::options().create(true).append(true).open(&node.log)?;
    let mut command = Command::new(std::env::current_exe()?);
    command.args(arguments).arg("--ready-file").arg(&node.ready);
    command.envs(new_login.map(|login| (secure::PASSWORD, &login.password)));
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log).kill_on_drop(true);
    Ok(command.spawn()?)
}

/// Returns true if this port on localhost is free.
fn is_free(port: u16) -> bool {
    TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok()
}

/// Waits until all brokers are ready. Fails if a broker exits or times out.
async fn ready(nodes: &[Node], processes: &mut [Child]) -> Result<(), Failure> {
    let started = Instant::now();
    for (node, process) in nodes.iter().zip(processes) {
        while !node.ready.try_exists()? {
            if let Some(status) = process.try_wait()? {
                return Err(exit_message(node, status).into());
            }
            if started.elapsed() > START_LIMIT {
                let seconds = START_LIMIT.as_secs();
                return Err(
                    format!("broker {} is not ready after {seconds} s{}", node.id, last_log_line(&node.log)).into()
                );
            }
            sleep(POLL_INTERVAL).await;
        }
    }
    Ok(())
}

fn print(nodes: &[Node], processes: &[Child], output: Output) -> Result<(), Failure> {
    let mut table = Table::new("brokers", &["broker", "clients", "data", "log", "http", "pid"]).columns_in_pipe(5);
    for (node, process) in nodes.iter().zip(processes) {
        let path = |path: &Path| path.display().to_string();
        let http = node.http.as_deref().into();
        table.row([
            node.id.into(),
            node.clients.as_str().into(),
            path(&node.dir).into(),
            path(&node.log).into(),
            http,
            process.id().into(),
        ]);
    }
    output.print_table(&table)?;
    Ok(())
}

fn print_examples(nodes: &[Node]) {
    eprintln!("\nTry, in another terminal:");
    eprintln!(
        "  tidelog topic create greetings --replication-factor {} --bootstrap {}",
        nodes.len().min(3),
        nodes[0].clients
    );
    eprintln!("  tidelog cluster info --bootstrap {}", bootstrap(nodes));
}

/// Prints the administrator's new password. Each start generates a new one, which replaces the stored one.
fn print_login(NewLogin { user, password }: &NewLogin, nodes: &[Node]) {
    eprintln!("\nFirst log in as the administrator. This password is valid until the next start:");
    eprintln!("  export TIDELOG_USER={user} TIDELOG_PASSWORD={password}");
    eprintln!("  export TIDELOG_BOOTSTRAP={}", bootstrap(nodes));
}

fn bootstrap(nodes: &[Node]) -> String {
    nodes.iter().map(|node| node.clients.as_str()).collect::<Vec<_>>().join(",")
}

/// Reports each broker that exits, until the user stops the command or all brokers have exited.
async fn report_exits(
    nodes: &[Node],
    processes: &mut [Child],
    stop: &mut Stop,
    arguments: impl Fn(&Node) -> Vec<OsString>,
) {
    let mut running: FuturesUnordered<_> =
        nodes.iter().zip(processes).map(|(node, process)| async move { (node, process.wait().await) }).collect();
    loop {
        tokio::select! {
            () = stop.next_signal() => return,
            next = running.next() => match next {
                Some((node, Ok(status))) => eprintln!("{}\nto start it again: tidelog {}", exit_message(node, status), as_typed(&arguments(node))),
                Some((node, Err(err))) => eprintln!("broker {}: {err}", node.id),
                None => return,
            },
        }
    }
}

fn exit_message(node: &Node, status: ExitStatus) -> String {
    let reason = if status.signal() == Some(Signal::KILL.as_raw()) { String::new() } else { last_log_line(&node.log) };
    format!("broker {} has exited ({status}){reason}", node.id)
}

/// Returns arguments as a shell needs them. The value of a secret setting is left for the user to fill in.
fn as_typed(arguments: &[OsString]) -> String {
    let word = |argument: &OsString| {
        let text = argument.to_string_lossy();
        let is_plain = text.chars().all(|it| it.is_ascii_alphanumeric() || "-_.,:/=".contains(it));
        match text.split_once('=') {
            Some((name, _)) if config::is_secret(name) => format!("{name}=YOUR-SECRET"),
            _ if is_plain => text.into_owned(),
            _ => format!("'{}'", text.replace('\'', r"'\''")),
        }
    };
    arguments.iter().map(word).collect::<Vec<_>>().join(" ")
}

/// Returns the last line of a broker's log.
pub(in crate::commands) fn last_log_line(log: &Path) -> String {
    let text = fs::read_to_string(log).unwrap_or_default();
    let last = text.lines().rev().find(|line| !line.trim().is_empty());
    last.map_or_else(|| format!("; see {}", log.display()), |line| format!(": {line}"))
}

/// Stops all brokers, and waits for them to exit.
async fn end(mut processes: Vec<Child>) {
    for process in &processes {
        let pid = process.id().and_then(|id| Pid::from_raw(id.cast_signed()));
        // A broker that has already exited has no process id.
        if let Some(pid) = pid {
            kill_process(pid, Signal::TERM).ok();
        }
    }
    for process in &mut processes {
        process.wait().await.ok();
    }
}
