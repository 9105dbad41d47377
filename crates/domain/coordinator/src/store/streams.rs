//! The replicated state that only streams groups have (KIP-1071): the topology of the application, and the tasks of its
//! members.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// One partition of a subtopology, in one role.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Task {
    /// The role in which a member runs the task.
    pub role: Role,
    /// The id of the subtopology.
    pub subtopology: Arc<str>,
    /// The partition of the subtopology's topics.
    pub partition: i32,
}

/// The role in which a member runs a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Role {
    /// The member processes records. Only one member does at a time.
    Active,
    /// The member keeps a copy of the task's state.
    Standby,
    /// The member builds a copy of the task's state, to become active.
    Warmup,
}

impl Task {
    /// Returns true if both are the same task, whatever their roles are.
    pub fn is_twin_of(&self, other: &Task) -> bool {
        (&self.subtopology, self.partition) == (&other.subtopology, other.partition)
    }

    /// Returns the same task in another role.
    pub fn in_role(&self, role: Role) -> Task {
        Task { role, ..self.clone() }
    }
}

/// The state that only streams groups have.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct StreamsGroup {
    /// The application's topology, which the first member brings.
    pub topology: Option<Arc<Topology>>,
    /// The epoch of the topology, if all its topics existed with the right partition counts when last checked.
    pub validated_epoch: Option<i32>,
    /// The settings with which the target assignment was computed.
    pub configs: BTreeMap<String, String>,
    /// The target assignment: the tasks that each member should end up with.
    pub targets: BTreeMap<Arc<str>, Arc<BTreeSet<Task>>>,
}

impl StreamsGroup {
    /// Returns true if all topics of the current topology exist with the right partition counts.
    pub fn is_ready(&self) -> bool {
        self.topology.as_ref().is_some_and(|topology| self.validated_epoch == Some(topology.epoch))
    }

    /// Returns the subtopology that reads a topic.
    pub fn reader_of(&self, topic: &str) -> Option<&Subtopology> {
        let mut subtopologies = self.topology.iter().flat_map(|topology| &topology.subtopologies);
        subtopologies.find(|subtopology| subtopology.sources().any(|source| source == topic))
    }
}

/// The data that a member of a streams group has sent, besides that of all members.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct StreamsMember {
    /// The epoch of the member's topology.
    pub topology_epoch: i32,
    /// The id of the member's process, which may have several members.
    pub process_id: String,
    /// The host and port at which the process answers queries.
    pub endpoint: Option<(String, u16)>,
    /// The client tags across which standby tasks are spread.
    pub tags: BTreeMap<String, String>,
}

/// The topology of a Kafka Streams application.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Topology {
    /// The epoch, which grows with each change.
    pub epoch: i32,
    /// The parts that run independently of each other.
    pub subtopologies: Vec<Subtopology>,
}

impl Topology {
    /// Returns all topics that the application reads or that hold its state.
    pub fn topics(&self) -> impl Iterator<Item = &str> {
        self.subtopologies.iter().flat_map(|subtopology| {
            subtopology.sources().chain(subtopology.changelogs.iter().map(|topic| &*topic.name))
        })
    }
}

/// A part of a [`Topology`].
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Subtopology {
    /// The id.
    pub id: Arc<str>,
    /// The external input topics, as opposed to repartition topics.
    pub source_topics: Vec<String>,
    /// The regular expressions for further topics. Kafka does not support them yet.
    pub source_patterns: Vec<String>,
    /// The topics with the changes of the subtopology's state.
    pub changelogs: Vec<InternalTopic>,
    /// The repartition topics that this subtopology writes for other subtopologies.
    pub repartition_sinks: Vec<String>,
    /// The topics that other subtopologies write for this one.
    pub repartition_sources: Vec<InternalTopic>,
    /// Topics that must have the same number of partitions.
    pub copartition_groups: Vec<CopartitionGroup>,
}

impl Subtopology {
    /// Returns the topics that the subtopology reads. Their partitions determine its tasks.
    pub fn sources(&self) -> impl Iterator<Item = &str> {
        let internal = self.repartition_sources.iter().map(|topic| &*topic.name);
        self.source_topics.iter().map(String::as_str).chain(internal)
    }
}

/// A topic that the broker creates for an application.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct InternalTopic {
    /// The name.
    pub name: String,
    /// The number of partitions, or 0 if it follows from other topics.
    pub partitions: i32,
    /// The replication factor, or 0 for the broker's default.
    pub replication_factor: i16,
    /// The settings.
    pub configs: Vec<(String, String)>,
}

/// Topics that must have the same number of partitions, by their positions in the lists of the [`Subtopology`].
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct CopartitionGroup {
    /// Positions in `source_topics`.
    pub source_topics: Vec<i16>,
    /// Positions in `source_patterns`.
    pub source_patterns: Vec<i16>,
    /// Positions in `repartition_sources`.
    pub repartition_sources: Vec<i16>,
}
