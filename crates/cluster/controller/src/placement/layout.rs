//! Parses and validates the partitions and replicas that a request specifies. The checks and the messages are Kafka's.

use std::collections::{BTreeMap, BTreeSet};

use model::{BrokerId, ErrorCode, TopicName};

use crate::apply::Rejection;
use crate::image::{ClusterImage, Settings, TopicImage};

/// A topic to create.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TopicSpec {
    /// The topic's name.
    pub name: TopicName,
    /// The partitions and their replicas.
    pub layout: Layout,
    /// The topic's settings, already checked.
    pub configs: Settings,
}

/// The number of partitions, and their replicas.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Layout {
    /// The cluster chooses the replicas.
    Spread {
        /// The number of partitions, at least 1.
        partitions: usize,
        /// The number of replicas of each partition, at least 1.
        replication_factor: usize,
    },
    /// The request names the replicas of each partition, the preferred leader first.
    Assigned(Vec<Vec<BrokerId>>),
}

/// The defaults that -1 in a request stands for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Defaults {
    /// The setting `num.partitions`.
    pub partitions: usize,
    /// The setting `default.replication.factor`.
    pub replication_factor: usize,
}

/// More partitions for a topic (CreatePartitions).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Growth {
    /// The topic.
    pub topic: TopicName,
    /// The new total number of partitions.
    pub count: i32,
    /// The replicas of the new partitions, if the request names them. `None` if the cluster chooses.
    pub assignments: Option<Vec<Vec<BrokerId>>>,
}

impl Layout {
    /// Reads the fields of a CreateTopics request, where -1 stands for the default.
    ///
    /// `assignments` are partition numbers with their replicas, in any order.
    pub fn from_request(
        partitions: i32,
        replication_factor: i16,
        assignments: Vec<(i32, Vec<BrokerId>)>,
        defaults: Defaults,
    ) -> Result<Layout, Rejection> {
        if !assignments.is_empty() {
            return Layout::from_assignments(partitions, replication_factor, assignments);
        }
        let replication_factor = count_or_default(i32::from(replication_factor), defaults.replication_factor);
        let replication_factor = replication_factor.ok_or_else(|| {
            let message = "Replication factor must be larger than 0, or -1 to use the default value.";
            Rejection::new(ErrorCode::InvalidReplicationFactor, message)
        })?;
        let partitions = count_or_default(partitions, defaults.partitions).ok_or_else(|| {
            let message = "Number of partitions was set to an invalid non-positive value.";
            Rejection::new(ErrorCode::InvalidPartitions, message)
        })?;
        Ok(Layout::Spread { partitions, replication_factor })
    }

    fn from_assignments(
        partitions: i32,
        factor: i16,
        assignments: Vec<(i32, Vec<BrokerId>)>,
    ) -> Result<Layout, Rejection> {
        let unset = |what| format!("A manual partition assignment was specified, but {what} was not set to -1.");
        if factor != -1 {
            return Err(Rejection::invalid_request(unset("replication factor")));
        }
        if partitions != -1 {
            return Err(Rejection::invalid_request(unset("numPartitions")));
        }
        let mut by_number = BTreeMap::new();
        for (number, replicas) in assignments {
            if by_number.insert(number, replicas).is_some() {
                return Err(invalid(format!("Found multiple manual partition assignments for partition {number}")));
            }
        }
        if !by_number.keys().copied().eq((0..).take(by_number.len())) {
            return Err(invalid("partitions should be a consecutive 0-based integer sequence".to_owned()));
        }
        Ok(Layout::Assigned(by_number.into_values().collect()))
    }

    /// Returns the number of partitions.
    pub fn partitions(&self) -> usize {
        match self {
            Layout::Spread { partitions, .. } => *partitions,
            Layout::Assigned(replicas) => replicas.len(),
        }
    }
}

impl Growth {
    /// Returns the layout of the new partitions. As in Kafka, they must have the same replication factor as the
    /// existing ones.
    pub(crate) fn layout(
        &self,
        image: &ClusterImage,
        topic: &TopicImage,
        replication_factor: usize,
    ) -> Result<Layout, Rejection> {
        let current = topic.partitions.len();
        let more = usize::try_from(self.count).ok().and_then(|count| count.checked_sub(current)).unwrap_or(0);
        if more == 0 {
            return Err(Rejection::new(ErrorCode::InvalidPartitions, self.not_an_increase(current)));
        }
        let Some(assignments) = &self.assignments else {
            return Ok(Layout::Spread { partitions: more, replication_factor });
        };
        if assignments.len() != more {
            let attempt = format!("Attempted to add {more} additional partition(s)");
            return Err(invalid(format!("{attempt}, but only {} assignment(s) were specified.", assignments.len())));
        }
        for replicas in assignments {
            check_replicas(image, replicas)?;
            if replicas.len() != replication_factor {
                return Err(invalid(inconsistent(replicas.len(), replication_factor)));
            }
        }
        Ok(Layout::Assigned(assignments.clone()))
    }

    fn not_an_increase(&self, current: usize) -> String {
        if usize::try_from(self.count) == Ok(current) {
            return format!("Topic already has {current} partition(s).");
        }
        let (topic, count) = (&self.topic, self.count);
        format!("The topic {topic} currently has {current} partition(s); {count} would not be an increase.")
    }
}

fn count_or_default(count: i32, default: usize) -> Option<usize> {
    match count {
        -1 => Some(default),
        count => usize::try_from(count).ok().filter(|count| *count > 0),
    }
}

/// Returns INVALID_REPLICATION_FACTOR 38 if there are not enough brokers.
pub(super) fn check_replication_factor(image: &ClusterImage, replication_factor: usize) -> Result<(), Rejection> {
    let reject = |reason: String| {
        let message = format!("Unable to replicate the partition {replication_factor} time(s): {reason}");
        Err(Rejection::new(ErrorCode::InvalidReplicationFactor, message))
    };
    let registered = image.brokers().count();
    if image.live_brokers().next().is_none() {
        return reject("All brokers are currently fenced.".to_owned());
    }
    if replication_factor > registered {
        let target = format!("The target replication factor of {replication_factor} cannot be reached");
        return reject(format!("{target} because only {registered} broker(s) are registered."));
    }
    Ok(())
}

/// Returns INVALID_REPLICA_ASSIGNMENT 39 if the replicas that a request names are not possible.
pub(super) fn check_assigned(image: &ClusterImage, partitions: &[Vec<BrokerId>]) -> Result<(), Rejection> {
    let factor = partitions.first().map_or(0, Vec::len);
    for (number, replicas) in partitions.iter().enumerate() {
        check_replicas(image, replicas)?;
        if replicas.len() != factor {
            return Err(invalid(inconsistent(replicas.len(), factor)));
        }
        if let Some(id) = replicas.iter().find(|id| image.broker(**id).is_some_and(|broker| broker.drained)) {
            let what = format!("The manual partition assignment includes broker {id}, which is drained");
            return Err(invalid(format!("{what}; choose another, or run `tidelog cluster undrain {id}`.")));
        }
        let is_live = |id: &BrokerId| image.broker(*id).is_some_and(|broker| !broker.fenced);
        if !replicas.iter().any(is_live) {
            let which = format!("All brokers specified in the manual partition assignment for partition {number}");
            return Err(invalid(format!("{which} are fenced or in controlled shutdown.")));
        }
    }
    Ok(())
}

/// Checks the replicas of a partition: at least one, each registered, and none twice. Otherwise returns
/// INVALID_REPLICA_ASSIGNMENT 39.
pub fn check_replicas(image: &ClusterImage, replicas: &[BrokerId]) -> Result<(), Rejection> {
    // Kafka checks them in this order too, so its message names the same broker.
    let mut ascending = replicas.to_vec();
    ascending.sort_unstable();
    let mut seen = BTreeSet::new();
    for id in ascending {
        if image.broker(id).is_none() {
            let what = format!("The manual partition assignment includes broker {id}");
            return Err(invalid(format!("{what}, but no such broker is registered.")));
        }
        if !seen.insert(id) {
            return Err(invalid(format!("The manual partition assignment includes the broker {id} more than once.")));
        }
    }
    if seen.is_empty() {
        Err(invalid("The manual partition assignment includes an empty replica list.".to_owned()))
    } else {
        Ok(())
    }
}

fn inconsistent(found: usize, expected: usize) -> String {
    let found = format!("The manual partition assignment includes a partition with {found} replica(s)");
    format!("{found}, but this is not consistent with previous partitions, which have {expected} replica(s).")
}

fn invalid(message: String) -> Rejection {
    Rejection::new(ErrorCode::InvalidReplicaAssignment, message)
}
