//! `tidelog serve`: the broker as a process.
//!
//! | module | job |
//! |---|---|
//! | `settings` | the arguments for settings |
//! | `ephemeral` | the defaults of `--ephemeral` |
//! | `initial` | creates what must exist: `--apply`, `KAFKA_CREATE_TOPICS`, and RabbitMQ's definitions |
//! | `greeting`, `ready` | tell people and programs the addresses |

mod ephemeral;
mod greeting;
mod initial;
mod ready;
mod settings;

use std::error::Error;
use std::path::PathBuf;
use std::sync::Arc;

use broker::{Env, Running};
use clap::Args;
use cli::SetupFile;
use cli::stop::{Stop, terminal_closed};
use config::BrokerConfig;
use container::Container;
use disk::RealDisk;
use httpd::HttpPort;
use sd_notify::NotifyState;
pub(crate) use settings::Settings;

use self::greeting::{greet, suggest};
use self::initial::Initial;
use crate::log_levels::LogLevels;
use crate::log_writer::{self, LogWriter};
use crate::parent::Parent;
use crate::restore::Restore;
use crate::secure::Administrator;
use crate::temp_dir::TempDir;
use crate::watchdog::Watchdog;
use crate::{console, secure};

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
    /// Start a broker for tests: a temporary directory, free ports for all protocols, no fsync; it can be reset
    #[arg(long, conflicts_with_all = ["data_dir", "restore", "join"])]
    ephemeral: bool,
    /// The data directory of a broker that `tidelog fixture` runs, which outlives a restart
    #[arg(long, hide = true, requires = "ephemeral", value_parser = TempDir::parse_inside)]
    fixture_dir: Option<PathBuf>,
    /// Stop when the process that has started the broker ends
    #[arg(long)]
    exit_with_parent: bool,
    /// Create what this setup file lists before the broker is ready, as `tidelog apply` does
    #[arg(long, value_name = "FILE")]
    apply: Option<PathBuf>,
    /// Write the address for clients to this file when the broker is ready; with --json, all addresses
    #[arg(long, value_name = "PATH")]
    ready_file: Option<PathBuf>,
    /// Print all addresses as one line of JSON when the broker is ready, instead of the banner
    #[arg(long)]
    json: bool,
}

impl Serve {
    pub(crate) fn run(mut self) -> Result<(), Box<dyn Error>> {
        let parent = self.exit_with_parent.then(Parent::now);
        if let Some(url) = self.restore.url() {
            self.settings.set.push(format!("remote.storage.url={url}"));
        }
        let log = Arc::new(LogWriter::start(std::io::stderr())?);
        let levels = LogLevels::log_to_stderr(log.clone());
        let setup = self.apply.as_deref().map(SetupFile::read).transpose()?;
        let temp_dir = (self.ephemeral && self.fixture_dir.is_none()).then(TempDir::create).transpose()?;
        if let Some(dir) = temp_dir.as_ref().map(|dir| dir.path().join("data")).or(self.fixture_dir.clone()) {
            (self.settings.data_dir, self.settings.is_ephemeral) = (Some(dir.display().to_string()), true);
        }
        let (config, container) = self.settings.load_with_container()?;
        if self.ephemeral {
            ephemeral::check_is_isolated(&config, &self.settings.set, self.fixture_dir.is_some())?;
        }
        let config = Arc::new(config);
        broker::raise_descriptor_limit();
        let mut runtime = tokio::runtime::Builder::new_multi_thread();
        if std::env::var_os("TOKIO_WORKER_THREADS").is_none() {
            runtime.worker_threads(broker::Memory::new(&config, &Env::real()).threads);
        }
        let runtime = runtime.enable_all().build()?;
        let done = runtime.block_on(self.serve(config, container, setup, parent, levels));
        // A thread may still block on the disk. It must not delay the exit: its data is already durable, or no client
        // waits for it.
        runtime.shutdown_background();
        drop(temp_dir);
        log.finish();
        done
    }

    async fn serve(
        self,
        config: Arc<BrokerConfig>,
        container: Option<Container>,
        setup: Option<SetupFile>,
        parent: Option<Parent>,
        levels: Arc<LogLevels>,
    ) -> Result<(), Box<dyn Error>> {
        // Signal handlers are registered first, so that no signal is lost during startup.
        let mut signals = Stop::new()?;
        let mut stop_requested = async || {
            tokio::select! {
                () = signals.next_signal() => {}
                () = Parent::exited(parent) => {}
                () = terminal_closed(), if self.ephemeral => {}
            }
        };
        let env = if self.ephemeral { Env { disk: Arc::new(RealDisk::UNSYNCED), ..Env::real() } } else { Env::real() };
        // The HTTP port opens first, so that health checks can tell a starting broker from one that is down.
        let port = HttpPort::open(&config, &env).await?;
        let start = async {
            self.restore.run(&config).await?;
            let is_new = !env.disk.exists(&config.data_dir().join("tidelog.meta")).unwrap_or(true);
            Ok::<_, Box<dyn Error>>((Running::start_for_kafka(config.clone(), env).await?, is_new))
        };
        let (running, is_new) = tokio::select! {
            biased;
            started = start => started?,
            () = stop_requested() => return Ok(()),
        };
        running.broker.settings.set_loggers(levels);
        let finished = tokio::select! {
            biased;
            finished = self.finish_start(&running, port.as_ref(), container, setup, is_new) => Some(finished),
            () = stop_requested() => None,
        };
        if !matches!(finished, Some(Ok(()))) {
            running.stop().await;
            return finished.unwrap_or(Ok(()));
        }
        tell_systemd(NotifyState::Ready);
        let conflict = tokio::select! {
            biased;
            () = stop_requested() => None,
            problem = running.broker.until_controller_conflicts() => Some(problem),
        };
        tell_systemd(NotifyState::Stopping);
        if let Some(problem) = conflict {
            running.stop().await;
            return Err(format!("this broker stops: {}; {}", problem.what, problem.hint).into());
        }
        let watchdog = Watchdog::start()?;
        if config.stateful_set().is_some() {
            tokio::select! {
                biased;
                // A second signal skips this step and goes straight to the shutdown.
                () = signals.next_signal() => {}
                () = stateful_set::leave_stateful_set(&running.broker.health) => {}
                never = watchdog.send_heartbeats() => match never {},
            }
        }
        running.stop().await;
        Ok(())
    }

    /// Creates what must exist, and then announces the broker.
    async fn finish_start(
        &self,
        running: &Running,
        port: Option<&HttpPort>,
        mut container: Option<Container>,
        setup: Option<SetupFile>,
        is_new: bool,
    ) -> Result<(), Box<dyn Error>> {
        let (broker, config) = (&running.broker, running.broker.config());
        let topics = container.as_mut().map(Container::take_topics).unwrap_or_default();
        let rabbitmq = container.as_ref().and_then(|it| it.rabbitmq.as_ref());
        let administrator =
            secure::administrator(&config, broker, self.admin_password_file.as_deref(), rabbitmq).await?;
        let addresses = ready::addresses(running, port, administrator.as_ref());
        let definitions = rabbitmq.map(|it| it.definitions(broker)).transpose()?.unwrap_or_default();
        let initial = Initial::new(running, topics, definitions, setup, administrator.as_ref())?;
        let created = async {
            if let Some(container) = &container {
                container.finish_start(broker).await?;
            }
            // A fixture's brokers are restarted, and start together. So it has one of them apply the file, by a reset.
            if self.fixture_dir.is_none() {
                initial.clone().create().await?;
            }
            if let Some((rabbitmq, Administrator { name, password: Some(password), .. })) =
                rabbitmq.zip(administrator.as_ref())
            {
                rabbitmq.finish_start(broker, &addresses, name, password)?;
            }
            // Until now, their users and queues may have been missing.
            running.serve_queue_ports();
            Ok::<_, Box<dyn Error>>(())
        };
        let created = created.await;
        running.after_reset(Box::new(move || Box::pin(initial.clone().create())));
        // Until now, the health check has said that the broker is starting. Programs ask it as soon as they see the banner.
        if let Some(port) = port.filter(|_| created.is_ok()) {
            port.show(broker, console::router(&config, running, port));
        }
        // Even after a failure, the banner may have the only copy of a new password.
        let has_new_password = administrator.as_ref().is_some_and(|it| it.new_password().is_some());
        let has_banner = if created.is_ok() { !self.json } else { has_new_password };
        if has_banner {
            let mut banner = String::new();
            greet(&mut banner, &config, self.settings.config_file(), running, port, is_new)?;
            if rabbitmq.is_none() || has_new_password {
                suggest(&mut banner, &config, running, administrator)?;
            }
            log_writer::print(&banner)?;
        }
        created?;
        if let Some(container) = container.filter(|_| !self.json) {
            log_writer::print(&container.announcement(&config))?;
        }
        if let Some(path) = &self.ready_file {
            ready::write_file(path, &addresses, self.json)?;
        }
        if self.json {
            ready::print(&addresses)?;
        }
        Ok(())
    }
}

/// Does nothing if systemd has not started this process.
fn tell_systemd(state: NotifyState<'_>) {
    if let Err(err) = sd_notify::notify(&[state]) {
        tracing::warn!("cannot notify systemd, which may then think that this broker hangs: {err}");
    }
}
