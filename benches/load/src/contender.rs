//! The measured brokers.

use std::fmt;
use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};
use testkit::process::{Broker, Cluster, ProcessError, Usage};
use tokio::runtime::Runtime;

use crate::Failure;
use crate::kafka::Kafka;
use crate::rows::warm_up_java;

/// The meaning of an acknowledgement.
#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
pub(crate) enum Durability {
    /// The record is on the disk.
    Fsync,
    /// The record is in the operating system's memory.
    Relaxed,
}

impl Durability {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Durability::Fsync => "fsync",
            Durability::Relaxed => "relaxed",
        }
    }
}

/// The number of brokers in a measured cluster. Each has a replica of every partition.
pub(crate) const CLUSTER_SIZE: u16 = 3;

/// Returns the given executable of Tidelog, or the one beside this program.
pub(crate) fn binary_or_own(given: Option<&Path>) -> Result<PathBuf, Failure> {
    match given {
        Some(binary) => Ok(binary.to_owned()),
        None => Ok(std::env::current_exe()?.with_file_name("tidelog")),
    }
}

/// A broker to measure, or a cluster.
#[derive(Clone, Debug)]
pub(crate) enum Contender {
    /// An executable of Tidelog, which is started.
    Tidelog(PathBuf, Durability),
    /// Apache Kafka 4.4.0, which is started. By itself it does not wait for the disk.
    Kafka(Durability),
    /// A cluster of this executable of Tidelog.
    TidelogCluster(PathBuf, Durability),
    /// A cluster of Apache Kafka 4.4.0, which does not wait for the disk.
    KafkaCluster,
    /// A running broker at this address. Its CPU time and memory are unknown.
    Running(String),
}

/// The arguments that select the brokers to measure.
#[derive(Args)]
pub(crate) struct Selection {
    /// The meaning of an acknowledgement [default: a broker for each]
    #[arg(long)]
    durability: Option<Durability>,
    /// Executable of Tidelog; several are compared with the first
    #[arg(long, value_name = "PATH")]
    binary: Vec<PathBuf>,
    /// Compares with Apache Kafka 4.4.0, too (needs Java and Maven); it syncs only with --durability fsync
    #[arg(long)]
    against_kafka: bool,
    /// Clusters of three, with a replica of each partition on every broker
    #[arg(long)]
    pub(crate) cluster: bool,
    /// A running broker to measure, instead of starting one
    #[arg(long, value_name = "HOST:PORT", conflicts_with_all = ["binary", "against_kafka", "cluster", "durability"])]
    bootstrap: Option<String>,
}

impl Selection {
    /// Returns the brokers to measure. All are compared with the first.
    pub(crate) fn contenders(&self) -> Result<Vec<Contender>, Failure> {
        if let Some(address) = &self.bootstrap {
            return Ok(vec![Contender::Running(address.clone())]);
        }
        let own = binary_or_own(None)?;
        let binaries = if self.binary.is_empty() { std::slice::from_ref(&own) } else { &self.binary };
        let durabilities: &[Durability] = match &self.durability {
            Some(one) => std::slice::from_ref(one),
            None => &[Durability::Relaxed, Durability::Fsync],
        };
        let (kafka, tidelog): (_, fn(_, _) -> _) = if self.cluster {
            (Contender::KafkaCluster, Contender::TidelogCluster)
        } else {
            (Contender::Kafka(self.durability.unwrap_or(Durability::Relaxed)), Contender::Tidelog)
        };
        let tidelogs = durabilities
            .iter()
            .flat_map(|&durability| binaries.iter().map(move |binary| tidelog(binary.clone(), durability)));
        Ok(self.against_kafka.then_some(kafka).into_iter().chain(tidelogs).collect())
    }
}

/// The brokers to measure. They are started when the first row needs them, and run until the end.
pub(crate) struct StartedContenders {
    pub(crate) contenders: Vec<Contender>,
    started: Vec<Started>,
}

impl StartedContenders {
    pub(crate) fn new(contenders: Vec<Contender>) -> Self {
        StartedContenders { contenders, started: Vec::new() }
    }

    pub(crate) fn brokers(&mut self, runtime: &Runtime) -> Result<&mut [Started], Failure> {
        for contender in &self.contenders[self.started.len()..] {
            let mut broker = contender.start()?;
            if contender.is_java() {
                runtime.block_on(warm_up_java(&mut broker))?;
            }
            self.started.push(broker);
        }
        Ok(&mut self.started)
    }
}

/// A running broker or cluster. Dropping it ends the broker, unless the broker ran before.
pub(crate) enum Started {
    Tidelog(Broker),
    Kafka(Kafka),
    TidelogCluster(Cluster),
    KafkaCluster(Vec<Kafka>),
    Running(String),
}

impl Contender {
    /// Returns true for a single broker of Tidelog that syncs before it acknowledges.
    pub(crate) fn is_synced_tidelog(&self) -> bool {
        matches!(self, Contender::Tidelog(_, Durability::Fsync))
    }

    pub(crate) fn is_java(&self) -> bool {
        matches!(self, Contender::Kafka(_) | Contender::KafkaCluster)
    }

    pub(crate) fn start(&self) -> Result<Started, Failure> {
        let launch = |binary: &PathBuf, durability: &Durability| {
            Broker::launch().binary(binary).http(None).argument("--durability").argument(durability.name())
        };
        Ok(match self {
            Contender::Tidelog(binary, durability) => Started::Tidelog(launch(binary, durability).start()?),
            Contender::TidelogCluster(binary, durability) => {
                let launches = vec![launch(binary, durability); usize::from(CLUSTER_SIZE)];
                Started::TidelogCluster(Cluster::start_as(&launches)?)
            }
            Contender::KafkaCluster => Started::KafkaCluster(Kafka::start_cluster(CLUSTER_SIZE)?),
            Contender::Kafka(durability) => Started::Kafka(Kafka::start(*durability == Durability::Fsync)?),
            Contender::Running(address) => Started::Running(address.clone()),
        })
    }
}

impl fmt::Display for Contender {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Contender::Tidelog(binary, durability) => write!(f, "{}, {}", binary.display(), durability.name()),
            Contender::Kafka(Durability::Relaxed) => write!(f, "Apache Kafka 4.4.0 as it comes"),
            Contender::Kafka(Durability::Fsync) => write!(f, "Apache Kafka 4.4.0, flush.messages=1"),
            Contender::TidelogCluster(binary, durability) => {
                write!(f, "{CLUSTER_SIZE} brokers of {}, {}", binary.display(), durability.name())
            }
            Contender::KafkaCluster => write!(f, "{CLUSTER_SIZE} brokers of Apache Kafka 4.4.0, min.insync.replicas=2"),
            Contender::Running(address) => write!(f, "the broker at {address}"),
        }
    }
}

impl Started {
    /// Returns the `host:port` of the broker, or of a cluster's first one.
    pub(crate) fn address(&self) -> String {
        match self {
            Started::Tidelog(broker) => broker.address(),
            Started::Kafka(kafka) => kafka.address(),
            Started::TidelogCluster(cluster) => cluster.brokers()[0].address(),
            Started::KafkaCluster(nodes) => nodes[0].address(),
            Started::Running(address) => address.clone(),
        }
    }

    /// Returns the resources that the brokers' processes have used, if they are known.
    pub(crate) fn usage(&mut self) -> Option<Usage> {
        match self {
            Started::Tidelog(broker) => Usage::of(broker.process().id()),
            Started::Kafka(kafka) => kafka.usage(),
            Started::TidelogCluster(cluster) => {
                cluster.brokers_mut().iter_mut().map(|broker| Usage::of(broker.process().id())).sum()
            }
            Started::KafkaCluster(nodes) => nodes.iter().map(Kafka::usage).sum(),
            Started::Running(_) => None,
        }
    }

    /// Kills the broker with SIGKILL.
    pub(crate) fn kill(&mut self) -> Result<(), Failure> {
        match self {
            Started::Tidelog(broker) => Ok(broker.kill()?),
            Started::Kafka(kafka) => Ok(kafka.kill()?),
            Started::TidelogCluster(_) | Started::KafkaCluster(_) => Err("starts are measured of one broker".into()),
            Started::Running(address) => Err(format!("{address} is not ours to kill").into()),
        }
    }

    /// Starts the broker again on the same directory.
    pub(crate) fn restart(&mut self) -> Result<(), ProcessError> {
        match self {
            Started::Tidelog(broker) => broker.restart(),
            Started::Kafka(kafka) => kafka.restart(),
            // `kill` has rejected these, so they still run.
            Started::TidelogCluster(_) | Started::KafkaCluster(_) | Started::Running(_) => Ok(()),
        }
    }
}
