//! Starts the message brokers.

use std::fmt;
use std::path::{Path, PathBuf};
use std::process::Command;

use clap::ValueEnum;
use tempfile::TempDir;
use testkit::process::{Broker, ProcessError, Usage};

use crate::Failure;
use crate::contender::{Contender, Durability, Started};
use crate::redis;
use crate::server::Server;

/// A message broker, and the kind of its queues.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum System {
    Tidelog,
    TidelogRelaxed,
    TidelogAmqp,
    Kafka,
    Nats,
    RabbitmqQuorum,
    RabbitmqClassic,
    RedisStream,
    RedisList,
}

/// A running message broker. Dropping it ends the server.
pub(super) enum Running {
    /// A broker that knows Kafka's protocol, and the address for the load. The cell is there because [`Started::usage`] needs
    /// `&mut`.
    Kafka(std::cell::RefCell<Started>, String),
    Other {
        server: Server,
        address: String,
        _directory: TempDir,
    },
}

impl Running {
    pub(super) fn address(&self) -> &str {
        match self {
            Running::Kafka(_, address) | Running::Other { address, .. } => address,
        }
    }

    pub(super) fn usage(&self) -> Option<Usage> {
        match self {
            Running::Kafka(broker, _) => broker.borrow_mut().usage(),
            Running::Other { server, .. } => server.usage(),
        }
    }
}

impl System {
    /// Starts the server on an empty directory. Returns `None` if it is not installed.
    pub(super) fn start(self, tidelog: &Path) -> Result<Option<Running>, Failure> {
        let contender = match self {
            System::Tidelog => Contender::Tidelog(tidelog.to_owned(), Durability::Fsync),
            System::TidelogRelaxed => Contender::Tidelog(tidelog.to_owned(), Durability::Relaxed),
            System::Kafka => Contender::Kafka(Durability::Relaxed),
            System::TidelogAmqp => {
                let mut broker = Broker::launch().binary(tidelog).http(None).set("amqp", "127.0.0.1:0").start()?;
                let address = broker.amqp_address()?;
                return Ok(Some(Running::Kafka(Started::Tidelog(broker).into(), address)));
            }
            _ => return self.start_other(),
        };
        let started = contender.start()?;
        let address = started.address();
        Ok(Some(Running::Kafka(started.into(), address)))
    }

    pub(super) fn is_tidelog(self) -> bool {
        matches!(self, System::Tidelog | System::TidelogRelaxed | System::TidelogAmqp)
    }

    pub(super) fn speaks_amqp(self) -> bool {
        matches!(self, System::TidelogAmqp | System::RabbitmqQuorum | System::RabbitmqClassic)
    }

    fn start_other(self) -> Result<Option<Running>, Failure> {
        let directory = tempfile::Builder::new().prefix("messages-").tempdir()?;
        let data = directory.path();
        let (port, ready, mut command) = match self {
            System::Nats => {
                let mut command = Command::new("nats-server");
                command.args(["--addr", "127.0.0.1", "--port", "19222", "--jetstream", "--store_dir"]).arg(data);
                (19_222, "Server is ready", command)
            }
            System::RabbitmqClassic | System::RabbitmqQuorum => (19_672, "completed with", rabbitmq(data)),
            _ => (redis::PORT, redis::READY, redis::server(Path::new("redis-server"), data)),
        };
        let mut server = match Server::run(&mut command) {
            Ok(server) => server,
            Err(ProcessError::Start { source, .. }) if source.kind() == std::io::ErrorKind::NotFound => {
                return Ok(None);
            }
            Err(error) => return Err(error.into()),
        };
        server.wait_for(ready)?;
        Ok(Some(Running::Other { server, address: format!("127.0.0.1:{port}"), _directory: directory }))
    }
}

/// Returns the command for a RabbitMQ with all its files in this directory.
fn rabbitmq(data: &Path) -> Command {
    let bin = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../target/tools/rabbitmq/bin"); // from `./test.sh`
    let mut command = Command::new(bin.join("rabbitmq-server"));
    command.env("PATH", format!("{}:{}", bin.display(), std::env::var("PATH").unwrap_or_default()));
    let file = |name: &str| -> PathBuf { data.join(name) };
    command.env("RABBITMQ_NODE_IP_ADDRESS", "127.0.0.1").env("RABBITMQ_NODE_PORT", "19672");
    command.env("RABBITMQ_NODENAME", "load@localhost").env("RABBITMQ_DIST_PORT", "19673");
    command.env("RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS", "-kernel inet_dist_use_interface {127,0,0,1}");
    command.env("ERL_EPMD_ADDRESS", "127.0.0.1");
    command.env("RABBITMQ_MNESIA_BASE", file("data")).env("RABBITMQ_LOG_BASE", file("logs")).env("HOME", data);
    command.env("RABBITMQ_ENABLED_PLUGINS_FILE", file("plugins")).env("RABBITMQ_CONF_ENV_FILE", file("environment"));
    command
}

impl fmt::Display for System {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            System::Tidelog => "Tidelog",
            System::TidelogRelaxed => "Tidelog, relaxed",
            System::TidelogAmqp => "Tidelog, AMQP",
            System::Kafka => "Apache Kafka 4.4.0",
            System::Nats => "NATS JetStream, file store",
            System::RabbitmqQuorum => "RabbitMQ, quorum queue",
            System::RabbitmqClassic => "RabbitMQ, classic queue",
            System::RedisStream => "Redis stream, appendfsync always",
            System::RedisList => "Redis list, appendfsync always",
        })
    }
}
