//! Checks an application's topology against the cluster's topics: how many tasks there are, which topics are missing,
//! and which have mismatched partition counts. The *size* of a topic is its number of partitions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::ErrorCode;

use crate::cluster::Cluster;
use crate::consumer::rejection::{Rejection, reject};
use crate::reply::StreamsStatus;
use crate::store::{CopartitionGroup, InternalTopic, Subtopology, Task, Topology};

/// A topology with the sizes that follow from the cluster's topics.
#[derive(Debug, Default)]
pub(super) struct ConfiguredTopology {
    /// The subtopologies by their ids. Empty unless all topics are there.
    pub(super) subtopologies: BTreeMap<Arc<str>, ConfiguredSubtopology>,
    /// The reason why the application can't run yet.
    pub(super) problem: Option<(StreamsStatus, String)>,
    /// The topics that the broker must create.
    pub(super) missing: Vec<InternalTopic>,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct ConfiguredSubtopology {
    /// The number of tasks, which is the partition count of the subtopology's largest source topic.
    pub(super) tasks: i32,
    /// True if the tasks are stateful, and so can have standby replicas.
    pub(super) is_stateful: bool,
}

/// The reason why a topology can't be configured.
enum Failure {
    /// No cluster could run the topology.
    Invalid(String),
    /// Topics have the wrong number of partitions.
    Mismatch(String),
}

impl ConfiguredTopology {
    /// Checks the tasks that a member reports.
    pub(super) fn check_tasks<'a>(&self, mut tasks: impl Iterator<Item = &'a Task>) -> Result<(), Rejection> {
        let wrong = |task: &Task| match self.subtopologies.get(&task.subtopology) {
            None => Some(format!("Subtopology {} does not exist in the topology.", task.subtopology)),
            Some(known) if (0..known.tasks).contains(&task.partition) => None,
            Some(known) => Some(format!(
                "Task {} for subtopology {} is invalid. Number of tasks for this subtopology: {}",
                task.partition, task.subtopology, known.tasks
            )),
        };
        match tasks.find_map(wrong).filter(|_| self.problem.is_none()) {
            Some(message) => reject(ErrorCode::InvalidRequest, message),
            None => Ok(()),
        }
    }
}

/// Configures a topology.
///
/// # Errors
/// STREAMS_INVALID_TOPOLOGY if no cluster could run it.
pub(super) fn configure(topology: &Topology, cluster: &dyn Cluster) -> Result<ConfiguredTopology, Rejection> {
    let problem =
        |status, detail| ConfiguredTopology { problem: Some((status, detail)), ..ConfiguredTopology::default() };
    let sources = topology.subtopologies.iter().flat_map(|subtopology| &subtopology.source_topics);
    let missing: BTreeSet<&str> = sources.map(String::as_str).filter(|name| cluster.topic(name).is_none()).collect();
    if !missing.is_empty() {
        let detail = format!("Source topics {} are missing.", some_of(missing));
        return Ok(problem(StreamsStatus::MissingSourceTopics, detail));
    }
    match configure_sizes(topology, cluster) {
        Ok(mut configured) if !configured.missing.is_empty() => {
            let names = some_of(configured.missing.iter().map(|topic| &*topic.name).collect());
            let detail = format!("Internal topics are missing: {names}");
            configured.problem = Some((StreamsStatus::MissingInternalTopics, detail));
            Ok(configured)
        }
        Ok(configured) => Ok(configured),
        Err(Failure::Mismatch(detail)) => Ok(problem(StreamsStatus::IncorrectlyPartitionedTopics, detail)),
        Err(Failure::Invalid(message)) => reject(ErrorCode::StreamsInvalidTopology, message),
    }
}

fn configure_sizes(topology: &Topology, cluster: &dyn Cluster) -> Result<ConfiguredTopology, Failure> {
    let mut sizes = Sizes { cluster, decided: repartition_sizes(topology, cluster)? };
    for subtopology in &topology.subtopologies {
        subtopology.copartition_groups.iter().try_for_each(|group| sizes.copartition(subtopology, group))?;
    }
    let mut configured = ConfiguredTopology::default();
    let mut missing: BTreeMap<&str, InternalTopic> = BTreeMap::new();
    for subtopology in &topology.subtopologies {
        let tasks = subtopology.sources().filter_map(|topic| sizes.of(topic)).max();
        let tasks = tasks
            .ok_or_else(|| Failure::Invalid(format!("No source topics found for subtopology {}", subtopology.id)))?;
        let is_stateful = !subtopology.changelogs.is_empty();
        configured.subtopologies.insert(subtopology.id.clone(), ConfiguredSubtopology { tasks, is_stateful });
        let decided = |topic: &str| sizes.decided.get(topic).copied().unwrap_or(tasks);
        let repartitions = subtopology.repartition_sources.iter().map(|topic| (topic, decided(&topic.name)));
        for (topic, partitions) in repartitions.chain(subtopology.changelogs.iter().map(|topic| (topic, tasks))) {
            let name = &*topic.name;
            match cluster.topic(name) {
                None => drop(missing.insert(name, InternalTopic { partitions, ..topic.clone() })),
                Some((_, found)) if found == partitions => {}
                Some((_, found)) => {
                    return Err(Failure::Mismatch(format!(
                        "Existing topic {name} has different number of partitions: expected {partitions}, found {found}"
                    )));
                }
            }
        }
    }
    configured.missing = missing.into_values().collect();
    Ok(configured)
}

/// Returns the number of partitions of each repartition topic. The topology either specifies the number, or it is
/// derived from the source topics of the subtopology that writes the repartition topic.
fn repartition_sizes<'a>(topology: &'a Topology, cluster: &dyn Cluster) -> Result<BTreeMap<&'a str, i32>, Failure> {
    const LOOP: &str = "Failed to compute number of partitions for all repartition topics. There may be loops in the \
                        topology that cannot be resolved.";
    const NO_SINK: &str = "Failed to compute number of partitions for all repartition topics, because a repartition \
                           source topic is never used as a sink topic.";
    let internal = || topology.subtopologies.iter().flat_map(|subtopology| &subtopology.repartition_sources);
    let given = internal().filter(|topic| topic.partitions != 0).map(|topic| (&*topic.name, topic.partitions));
    let mut sizes: BTreeMap<&str, i32> = given.collect();
    loop {
        let (before, mut is_complete) = (sizes.len(), true);
        for writer in &topology.subtopologies {
            for sink in &writer.repartition_sinks {
                if sizes.contains_key(&**sink) {
                    continue;
                }
                let read = writer.repartition_sources.iter().filter_map(|topic| sizes.get(&*topic.name).copied());
                let external = writer.source_topics.iter().filter_map(|topic| Some(cluster.topic(topic)?.1));
                match read.chain(external).max() {
                    Some(size) => drop(sizes.insert(sink, size)),
                    None => is_complete = false,
                }
            }
        }
        match is_complete {
            true if internal().all(|topic| sizes.contains_key(&*topic.name)) => return Ok(sizes),
            true => return Err(Failure::Invalid(NO_SINK.into())),
            false if sizes.len() == before => return Err(Failure::Invalid(LOOP.into())),
            false => {}
        }
    }
}

/// The number of partitions of each topic.
struct Sizes<'a> {
    cluster: &'a dyn Cluster,
    /// The sizes that the repartition topics must have, whether they exist yet or not.
    decided: BTreeMap<&'a str, i32>,
}

impl<'a> Sizes<'a> {
    /// Returns the size that a topic has, or must get.
    fn of(&self, topic: &str) -> Option<i32> {
        self.cluster.topic(topic).map(|(_, size)| size).or_else(|| self.decided.get(topic).copied())
    }

    /// Gives all repartition topics of a copartition group the same partition count. The count comes from the group's
    /// source topics or, if there are none, from its repartition topics with a specified count. If there are none of
    /// those either, the largest count in the group is used.
    fn copartition(&mut self, subtopology: &'a Subtopology, group: &CopartitionGroup) -> Result<(), Failure> {
        let unknown = || {
            let id = &subtopology.id;
            Failure::Invalid(format!("A copartition group of subtopology {id} has a topic that the subtopology lacks."))
        };
        let at = |position: &i16| usize::try_from(*position).unwrap_or(usize::MAX);
        let mut external: BTreeMap<&str, i32> = BTreeMap::new();
        for position in &group.source_topics {
            let name = subtopology.source_topics.get(at(position)).ok_or_else(unknown)?;
            external.insert(name, self.of(name).ok_or_else(unknown)?);
        }
        let internal = group
            .repartition_sources
            .iter()
            .map(|position| subtopology.repartition_sources.get(at(position)).ok_or_else(unknown));
        let internal: Vec<&InternalTopic> = internal.collect::<Result<_, _>>()?;
        let sizes_of = |topics: &[&'a InternalTopic]| -> BTreeMap<&'a str, i32> {
            topics.iter().filter_map(|topic| Some((&*topic.name, self.of(&topic.name)?))).collect()
        };
        let given: Vec<&InternalTopic> = internal.iter().copied().filter(|topic| topic.partitions != 0).collect();
        let may_differ = external.is_empty() && given.is_empty();
        let deciding =
            if external.is_empty() { sizes_of(if may_differ { &internal } else { &given }) } else { external };
        let Some(&size) = deciding.values().max() else { return Ok(()) };
        if !may_differ && deciding.values().any(|&other| other != size) {
            let sizes: Vec<String> = deciding.iter().map(|(name, size)| format!("{name}={size}")).collect();
            return Err(Failure::Mismatch(format!(
                "Following topics do not have the same number of partitions: [{{{}}}]",
                sizes.join(", ")
            )));
        }
        for topic in internal {
            let own = self.of(&topic.name).unwrap_or(size);
            if topic.partitions != 0 && own != size {
                return Err(Failure::Mismatch(format!(
                    "Number of partitions [{own}] of repartition topic [{}] doesn't match number of partitions [{size}] \
                     of the source topic.",
                    topic.name
                )));
            }
            self.decided.insert(&topic.name, size);
        }
        Ok(())
    }
}

/// Lists up to three topics for an error message, as Kafka does.
fn some_of(names: BTreeSet<&str>) -> String {
    const MAX_NAMES: usize = 3;
    let more = names.len().saturating_sub(MAX_NAMES);
    let named = names.into_iter().take(MAX_NAMES).collect::<Vec<_>>().join(", ");
    if more == 0 { named } else { format!("{named} and {more} additional topics") }
}
