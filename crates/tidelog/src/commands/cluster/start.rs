//! `tidelog cluster start`: several brokers on this machine, to try out a cluster.

use std::error::Error;
use std::fs::{self, File};
use std::net::{Ipv4Addr, TcpListener};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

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
        let mut processes = Vec::new();
        for node in &nodes {
            processes.push(self.spawn(node, &nodes, new_login.as_ref())?);
        }
        let started = tokio::select! {
            () = stop.next_signal() => Ok(false),
            ready = ready(&nodes, &mut processes) => ready.map(|()| true),
        };
        if let Ok(true) = started {
            print(&nodes, self.output)?;
            if let Some(login) = new_login {
                print_login(&login);
            }
            report_exits(&nodes, &mut processes, &mut stop).await;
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

    fn spawn(&self, node: &Node, nodes: &[Node], new_login: Option<&NewLogin>) -> Result<Child, Failure> {
        match fs::remove_file(&node.ready) {
            Err(err) if err.kind() != std::io::ErrorKind::NotFound => return Err(err.into()),
            _ => {}
        }
        let log = File::options().create(true).append(true).open(&node.log)?;
        let mut command = Command::new(std::env::current_exe()?);
        command.arg("serve").args(["--node-id", &node.id.to_string(), "--cluster", &self.founders(nodes)?]);
        command.args(["--listen", &node.clients]).arg("--data-dir").arg(&node.dir).arg("--ready-file").arg(&node.ready);
        // The user's settings follow, so they override this one.
        command.args(["--set", &format!("http={}", node.http.as_deref().unwrap_or("off"))]);
        command.args(self.secure.then_some("--secure"));
        command.envs(new_login.map(|login| (secure::PASSWORD, &login.password)));
        command.args(self.set.iter().flat_map(|setting| ["--set", setting]));
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log).kill_on_drop(true);
        Ok(command.spawn()?)
    }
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

fn print(nodes: &[Node], output: Output) -> Result<(), Failure> {
    let mut table = Table::new("brokers", &["broker", "clients", "data", "log", "http"]);
    for node in nodes {
        let path = |path: &Path| path.display().to_string();
        let http = node.http.as_deref().into();
        table.row([node.id.into(), node.clients.as_str().into(), path(&node.dir).into(), path(&node.log).into(), http]);
    }
    output.print_table(&table)?;
    if !output.is_json() {
        let all: Vec<&str> = nodes.iter().map(|node| node.clients.as_str()).collect();
        eprintln!("\nTry, in another terminal:");
        eprintln!(
            "  tidelog topic create greetings --replication-factor {} --bootstrap {}",
            nodes.len().min(3),
            all[0]
        );
        eprintln!("  tidelog cluster info --bootstrap {}", all.join(","));
    }
    Ok(())
}

/// Prints the administrator's new password. Each start generates a new one, which replaces the stored one.
fn print_login(NewLogin { user, password }: &NewLogin) {
    eprintln!("\nFirst log in as the administrator. This password is valid until the next start:");
    eprintln!("  export TIDELOG_USER={user} TIDELOG_PASSWORD={password}");
}

/// Reports each broker that exits, until the user stops the command or all brokers have exited.
async fn report_exits(nodes: &[Node], processes: &mut [Child], stop: &mut Stop) {
    let mut running: FuturesUnordered<_> =
        nodes.iter().zip(processes).map(|(node, process)| async move { (node, process.wait().await) }).collect();
    loop {
        tokio::select! {
            () = stop.next_signal() => return,
            next = running.next() => match next {
                Some((node, Ok(status))) => eprintln!("{}", exit_message(node, status)),
                Some((node, Err(err))) => eprintln!("broker {}: {err}", node.id),
                None => return,
            },
        }
    }
}

fn exit_message(node: &Node, status: ExitStatus) -> String {
    format!("broker {} has exited ({status}){}", node.id, last_log_line(&node.log))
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
