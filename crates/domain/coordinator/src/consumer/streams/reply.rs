//! Builds the status list and the endpoint information of a StreamsGroupHeartbeat reply.

use super::topology::ConfiguredTopology;
use crate::cluster::Cluster;
use crate::consumer::draft::Draft;
use crate::reply::{MemberPartitions, StreamsStatus};
use crate::store::{Role, StreamsMember, Task, Topology};

impl Draft<'_> {
    /// Returns the status entries for a member, such as missing topics. Moves `configured.problem` into the result.
    pub(super) fn status(
        &self,
        member: &StreamsMember,
        topology: &Topology,
        configured: &mut ConfiguredTopology,
        knows_tags: bool,
    ) -> Vec<(StreamsStatus, String)> {
        let mut status = Vec::new();
        let (own, current) = (member.topology_epoch, topology.epoch);
        if own < current {
            let detail = format!("The member's topology epoch {own} is behind the group's topology epoch {current}.");
            status.push((StreamsStatus::StaleTopology, detail));
        }
        if self.group.epoch != self.group.target_epoch {
            let is_first = self.streams.first_assignment_in_ms(self.now_ms) > 0;
            let cause = if is_first { "initial rebalance delay" } else { "assignment interval" };
            let detail = format!("Assignment delayed due to the configured {cause}.");
            status.push((StreamsStatus::AssignmentDelayed, detail));
        }
        status.extend(configured.problem.take());
        if let Some(member) = &self.streams.stopped_by {
            let detail = format!(
                "Streams group member {member} encountered a fatal error and requested a shutdown for the entire \
                 application."
            );
            status.push((StreamsStatus::ShutdownApplication, detail));
        }
        let tags = &self.streams.settings.rack_aware_tags;
        let missing: Vec<&str> = tags.iter().filter(|tag| !member.tags.contains_key(*tag)).map(|tag| &**tag).collect();
        if knows_tags && !missing.is_empty() {
            let detail = format!(
                "Missing required client tags for rack-aware standby assignment: [{}]. Configure them via \
                 'client.tag.<tagKey>' in your Streams config.",
                missing.join(", ")
            );
            status.push((StreamsStatus::MissingClientTags, detail));
        }
        status
    }

    /// Returns the partitions of each member that has an endpoint for interactive queries, so that any member can find
    /// the owner of a key.
    pub(super) fn partitions_by_endpoint(&self, topology: &Topology) -> Vec<MemberPartitions> {
        let members = self.group.members.values().filter_map(|member| {
            let endpoint = member.profile.streams.as_ref()?.endpoint.clone()?;
            let tasks = || member.current.tasks.keys();
            Some(MemberPartitions {
                endpoint,
                active: partitions(topology, self.cluster, tasks().filter(|task| task.role == Role::Active)),
                standby: partitions(topology, self.cluster, tasks().filter(|task| task.role != Role::Active)),
            })
        });
        members.collect()
    }
}

/// Returns the partitions that the tasks read, by topic. A topic with fewer partitions than there are tasks has none
/// for the highest-numbered tasks.
fn partitions<'a>(
    topology: &Topology,
    cluster: &dyn Cluster,
    tasks: impl Iterator<Item = &'a Task>,
) -> Vec<(String, Vec<i32>)> {
    let tasks: Vec<&Task> = tasks.collect();
    let mut topics = Vec::new();
    for subtopology in &topology.subtopologies {
        for topic in subtopology.sources() {
            let size = cluster.topic(topic).map_or(0, |(_, size)| size);
            let own = tasks.iter().filter(|task| task.subtopology == subtopology.id && task.partition < size);
            let partitions: Vec<i32> = own.map(|task| task.partition).collect();
            if !partitions.is_empty() {
                topics.push((topic.to_owned(), partitions));
            }
        }
    }
    topics
}
