//! `tidelog serve`: the broker as a process.

use std::error::Error;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use admin::plain_value;
use broker::{Env, Running};
use clap::Args;
use config::{BrokerConfig, Flags, Sources};
use httpd::HttpPort;
use sd_notify::NotifyState;
use tokio::signal::unix::{SignalKind, signal};

use crate::cluster_secret;
use crate::console;
use crate::container::Container;
use crate::greeting::greet;
use crate::log_levels::LogLevels;
use crate::log_writer::{self, LogWriter};
use crate::restore::Restore;
use crate::secure;
use crate::text;
use crate::watchdog::Watchdog;

/// The configuration file without `--config`.
const CONFIG_FILE: &str = "tidelog.toml";

/// Arguments of `tidelog serve`.
#[derive(Args)]
pub(crate) struct Serve {
    #[command(flatten)]
    settings: Settings,
    /// File with the password of the administrator, the first one in super.users [default: TIDELOG_ADMIN_PASSWORD, or a
    /// new one is shown once]
    #[arg(long, value_name = "PATH")]
    admin_password_file: Option<PathBuf>,
    #[command(flatten)]
    restore: Restore,
    /// Write the address for clients to this file when the broker is ready
    #[arg(long, value_name = "PATH")]
    ready_file: Option<PathBuf>,
}

/// The arguments for settings.
#[derive(Args, Default)]
pub(crate) struct Settings {
    /// The data directory [default: ./tidelog-data]
    #[arg(long, value_name = "DIR")]
    data_dir: Option<String>,
    /// Address on which clients connect; may be given several times [default: localhost:9092]
    #[arg(long, value_name = "HOST:PORT")]
    listen: Vec<String>,
    /// Address that clients are told to connect to, one for each --listen [default: the same address]
    #[arg(long, value_name = "HOST:PORT")]
    advertise: Vec<String>,
    /// fsync: an acknowledged record is on disk; relaxed: an acknowledged record is in memory
    #[arg(long, value_name = "fsync|relaxed")]
    durability: Option<String>,
    /// This broker's id [default: 1]
    #[arg(long, value_name = "ID")]
    node_id: Option<String>,
    /// Bootstrap a cluster of these nodes; give each node the same list, in the order of their ids
    #[arg(long, value_name = "HOST:PORT,...", conflicts_with = "join")]
    cluster: Option<String>,
    /// Join the cluster of the broker at this cluster port
    #[arg(long, value_name = "HOST:PORT")]
    join: Option<String>,
    /// Address on which other brokers connect [default: this node's address in --cluster]
    #[arg(long, value_name = "HOST:PORT")]
    cluster_listen: Option<String>,
    /// Address for the console, metrics and health checks over HTTP, or off [default: localhost:9644]
    #[arg(long, value_name = "HOST:PORT")]
    http: Option<String>,
    /// Address on which RabbitMQ's clients connect, or off [default: localhost:5672, or off with --listen or in a cluster]
    #[arg(long, value_name = "HOST:PORT")]
    amqp: Option<String>,
    /// Address on which the clients of Amazon SQS connect, or off [default: localhost:9324, or off with --listen or in a cluster]
    #[arg(long, value_name = "HOST:PORT")]
    sqs: Option<String>,
    /// Address on which Redis clients use queues as lists, such as localhost:6379 [default: off]
    #[arg(long, value_name = "HOST:PORT")]
    redis: Option<String>,
    /// Enable TLS, authentication and ACLs; a certificate and an administrator are created if they are missing
    #[arg(long)]
    secure: bool,
    /// Use the container image's defaults, and read the environment variables of Kafka's images, such as KAFKA_LISTENERS
    #[arg(long)]
    container: bool,
    /// A setting, with Kafka's name; may be given several times
    #[arg(long = "set", value_name = "KEY=VALUE")]
    set: Vec<String>,
    /// A setting whose value is the content of a file, for secrets; may be given several times
    #[arg(long, value_name = "KEY=PATH")]
    set_file: Vec<String>,
    /// Configuration file [default: ./tidelog.toml, if it exists]
    #[arg(long, value_name = "PATH")]
    config: Option<PathBuf>,
}

impl Settings {
    /// Returns the arguments `--secure`, `--cluster` and `--set` of the first node of a cluster.
    pub(crate) fn of_secure_cluster(cluster: String, set: &[String]) -> Self {
        let node_id = Some("1".to_owned());
        Settings { secure: true, node_id, cluster: Some(cluster), set: set.to_vec(), ..Settings::default() }
    }

    /// Merges flags, the environment and the configuration file. If a certificate or the cluster secret is needed but
    /// not configured, uses the files in the user's config directory, and creates them if they are missing.
    pub(crate) fn load(&self) -> Result<BrokerConfig, Box<dyn Error>> {
        self.load_with_container().map(|(config, _)| config)
    }

    /// Like [`Settings::load`]. With `--container`, it also returns what else the container asks of the broker.
    fn load_with_container(&self) -> Result<(BrokerConfig, Option<Container>), Box<dyn Error>> {
        let mut sources = self.sources()?;
        let container = self.container.then(|| Container::configure(&mut sources, Path::new("/"))).transpose()?;
        let config = BrokerConfig::load(&sources)?;
        let mut created =
            if config.is_secure() { secure::missing_settings(&config, &sources.host_name)? } else { Vec::new() };
        if config.cluster_config().is_some() && config.cluster_secret().is_none() {
            let secret = cluster_secret::read_or_create(config.cluster_secret_file())?;
            created.push(format!("cluster.secret={}", secret.trim()));
        }
        if created.is_empty() {
            return Ok((config, container));
        }
        sources.set.extend(created);
        Ok((BrokerConfig::load(&sources)?, container))
    }

    fn sources(&self) -> Result<Sources, String> {
        let mut set = self.set_file.iter().map(|setting| with_file_content(setting)).collect::<Result<Vec<_>, _>>()?;
        set.extend(self.set.iter().map(|setting| with_plain_value(setting)));
        Ok(Sources {
            flags: Flags {
                data_dir: self.data_dir.clone(),
                durability: self.durability.clone(),
                node_id: self.node_id.clone(),
                cluster: self.cluster.clone(),
                join: self.join.clone(),
                cluster_listen: self.cluster_listen.clone(),
                http: self.http.clone(),
                amqp: self.amqp.clone(),
                sqs: self.sqs.clone(),
                redis: self.redis.clone(),
                listen: self.listen.clone(),
                advertise: self.advertise.clone(),
                secure: self.secure,
            },
            set,
            environment: std::env::vars_os()
                .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
                .collect(),
            file: self.read_file()?,
            host_name: rustix::system::uname().nodename().to_string_lossy().into_owned(),
            ..Sources::default()
        })
    }

    /// Returns the configuration file: the one in `--config`, or else `./tidelog.toml` unless it is missing.
    fn config_file(&self) -> Option<&Path> {
        let default = Path::new(CONFIG_FILE);
        self.config.as_deref().or_else(|| default.try_exists().unwrap_or(true).then_some(default))
    }

    fn read_file(&self) -> Result<Option<(String, String)>, String> {
        let Some(path) = self.config_file() else { return Ok(None) };
        match text::read(path) {
            Ok(text) => Ok(Some((path.display().to_string(), text))),
            Err(err) => Err(format!("cannot read {}: {err}", path.display())),
        }
    }
}

/// Lets users write `log.retention.ms=7d` and `log.retention.bytes=1GB`.
fn with_plain_value(setting: &str) -> String {
    match setting.split_once('=') {
        Some((key, value)) => format!("{key}={}", plain_value(key, value)),
        None => setting.to_owned(),
    }
}

/// Converts an argument of `--set-file` to one of `--set`. Errors omit the path, which may be the secret by mistake.
fn with_file_content(setting: &str) -> Result<String, String> {
    let (key, path) = setting.split_once('=').ok_or("--set-file must be KEY=PATH")?;
    let value =
        text::read(Path::new(path)).map_err(|err| format!("cannot read the file of --set-file {key}: {err}"))?;
    Ok(format!("{key}={}", value.trim_end_matches('\n')))
}

impl Serve {
    pub(crate) fn run(mut self) -> Result<(), Box<dyn Error>> {
        if let Some(url) = self.restore.url() {
            self.settings.set.push(format!("remote.storage.url={url}"));
        }
        let log = Arc::new(LogWriter::start(std::io::stderr())?);
        let levels = LogLevels::log_to_stderr(log.clone());
        let (config, container) = self.settings.load_with_container()?;
        let config = Arc::new(config);
        broker::raise_descriptor_limit();
        let mut runtime = tokio::runtime::Builder::new_multi_thread();
        if std::env::var_os("TOKIO_WORKER_THREADS").is_none() {
            runtime.worker_threads(broker::Memory::new(&config, Env::real().memory_limit).threads);
        }
        let runtime = runtime.enable_all().build()?;
        let done = runtime.block_on(self.serve(config, container, levels));
        // A thread may still block on the disk. It must not delay the exit: its data is already durable, or no client
        // waits for it.
        runtime.shutdown_background();
        log.finish();
        done
    }

    async fn serve(
        self,
        config: Arc<BrokerConfig>,
        container: Option<Container>,
        levels: Arc<LogLevels>,
    ) -> Result<(), Box<dyn Error>> {
        // Signal handlers are registered first, so that no signal is lost during startup.
        let mut interrupt = signal(SignalKind::interrupt())?;
        let mut terminate = signal(SignalKind::terminate())?;
        // The HTTP port opens first, so that health checks can tell a starting broker from one that is down.
        let port = HttpPort::open(&config, &Env::real()).await?;
        let start = async {
            self.restore.run(&config).await?;
            let is_new = !Env::real().disk.exists(&config.data_dir().join("tidelog.meta")).unwrap_or(true);
            Ok::<_, Box<dyn Error>>((Running::start(config.clone(), Env::real()).await?, is_new))
        };
        let (running, is_new) = tokio::select! {
            biased;
            started = start => started?,
            _ = interrupt.recv() => return Ok(()),
            _ = terminate.recv() => return Ok(()),
        };
        running.broker.settings.set_loggers(levels);
        if let Some(port) = &port {
            port.show(&running.broker, console::router(&config, &running, port));
        }
        let administrator =
            secure::administrator(&config, &running.broker, self.admin_password_file.as_deref()).await?;
        let mut banner = String::new();
        greet(&mut banner, &config, self.settings.config_file(), &running, port.as_ref(), administrator, is_new)?;
        log_writer::print(&banner)?;
        if let Some(container) = container {
            container.finish_start(&running.broker).await?;
        }
        if let Some(path) = &self.ready_file {
            let address = running.broker.listeners().first().map(|l| l.address()).unwrap_or_default();
            let unfinished = path.with_extension("unfinished");
            std::fs::write(&unfinished, address)?;
            std::fs::rename(&unfinished, path)?;
        }
        tell_systemd(NotifyState::Ready);
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
        }
        tell_systemd(NotifyState::Stopping);
        let watchdog = config.stateful_set().map(|_| Watchdog::start()).transpose()?;
        if let Some(watchdog) = &watchdog {
            tokio::select! {
                biased;
                // A second signal skips this step and goes straight to the shutdown.
                _ = interrupt.recv() => {}
                _ = terminate.recv() => {}
                () = stateful_set::leave_stateful_set(&running.broker.health) => {}
                never = watchdog.send_heartbeats() => match never {},
            }
        }
        running.stop().await;
        Ok(())
    }
}

/// Does nothing if systemd has not started this process.
fn tell_systemd(state: NotifyState<'_>) {
    if let Err(err) = sd_notify::notify(&[state]) {
        tracing::warn!("cannot notify systemd, which may then think that this broker hangs: {err}");
    }
}
