//! Consumer groups: their members, and reading and changing their committed offsets.

use std::collections::BTreeMap;

use model::{BrokerId, ErrorCode};
use wire::StrBytes;
use wire::messages::consumer_group_describe_response::Member;
use wire::messages::describe_groups_response::{DescribedGroup, DescribedGroupMember};
use wire::messages::list_groups_response::ListedGroup;
use wire::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use wire::messages::offset_fetch_request::OffsetFetchRequestGroup;
use wire::messages::offset_fetch_response::OffsetFetchResponseGroup;
use wire::messages::streams_groups;
use wire::messages::{
    ConsumerGroupDescribeRequest, DeleteGroupsRequest, DescribeGroupsRequest, FindCoordinatorRequest, GroupId,
    ListGroupsRequest, OffsetCommitRequest, OffsetCommitResponse, OffsetFetchRequest, Request,
    StreamsGroupDescribeRequest, TopicName,
};

use crate::connection::Connection;
use crate::member::partition_counts;
use crate::member::protocol::read_assignment;
use crate::topics::text;
use crate::{Client, ClientError};

/// FindCoordinator's key type for groups.
pub(crate) const GROUP: i8 = 0;

/// The generation in a commit from outside the group.
const NO_GENERATION: i32 = -1;

/// A partition: the topic's name and the partition's index.
pub type TopicPartition = (String, i32);

/// An offset that a group has committed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Committed {
    /// The offset of the next record that the group wants.
    pub offset: i64,
    /// The metadata string that the client committed with the offset.
    pub metadata: String,
}

/// An entry in the list of groups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupListing {
    /// The group's `group.id`.
    pub id: String,
    /// Kafka's name for the group's state: `Stable`, `Empty`, ...
    pub state: String,
    /// Kafka's name for the group's type: `classic`, `consumer`, `share` or `streams`.
    pub kind: String,
}

/// A group and its members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Group {
    /// The group's `group.id`.
    pub id: String,
    /// Kafka's name for the group's state: `Stable`, `Empty`, ...
    pub state: String,
    /// The assignor that the members agreed on. Empty if the group has no members.
    pub assignor: String,
    /// The broker that coordinates the group.
    pub coordinator: BrokerId,
    /// The members, by id.
    pub members: Vec<GroupMember>,
}

/// A member of a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupMember {
    /// The member's id, as the coordinator chose it.
    pub id: String,
    /// `client.id`
    pub client_id: String,
    /// The member's address, as the coordinator sees it.
    pub host: String,
    /// The assigned partitions. For a member of a streams group, these are the partitions that its active tasks read.
    /// Empty if the assignment cannot be parsed.
    pub partitions: Vec<TopicPartition>,
}

impl Client {
    /// Returns all groups of the cluster, by id.
    ///
    /// # Errors
    /// Fails if any broker cannot be reached, because its groups would be missing.
    pub async fn groups(&self) -> Result<Vec<GroupListing>, ClientError> {
        // A frozen broker stays in the list of brokers until its session ends, so the request is retried.
        self.retry().run(|| self.try_groups()).await
    }

    async fn try_groups(&self) -> Result<Vec<GroupListing>, ClientError> {
        let mut groups = Vec::new();
        for broker in self.live_brokers().await? {
            let connection = self.broker(broker).await?;
            let response = connection.call(&ListGroupsRequest::default()).await?;
            check(response.error_code, || format!("listing the groups of broker {broker}"), None)?;
            groups.extend(response.groups.iter().map(listing));
        }
        groups.sort_by(|one, other| one.id.cmp(&other.id));
        Ok(groups)
    }

    /// Returns a classic, consumer or streams group with its members.
    ///
    /// # Errors
    /// Returns `GROUP_ID_NOT_FOUND` if the group does not exist, or if it is a share group.
    pub async fn group(&self, id: &str) -> Result<Group, ClientError> {
        let unknown = match self.classic_group(id).await {
            Err(err) if is_of_another_type(&err) => err,
            described => return described,
        };
        match self.consumer_group(id).await {
            Err(err) if is_of_another_type(&err) => {}
            described => return described,
        }
        match self.streams_group(id).await {
            Err(err) if is_of_another_type(&err) => {}
            described => return described,
        }
        if self.share_group(id).await.is_err() {
            return Err(unknown);
        }
        let hint = format!("it is a share group; describe it with `tidelog queue describe {id}`");
        Err(ClientError::rejected(format!("describing group {id}"), ErrorCode::GroupIdNotFound, Some(hint)))
    }

    /// Returns a group for which the broker assigns partitions (KIP-848).
    async fn consumer_group(&self, id: &str) -> Result<Group, ClientError> {
        let request = ConsumerGroupDescribeRequest::default().with_group_ids(vec![group_id(id)]);
        self.call_coordinator(id, &request, |coordinator, response| {
            let described = response.groups.into_iter().next().ok_or_else(|| empty("ConsumerGroupDescribe"))?;
            check(described.error_code, || format!("describing group {id}"), described.error_message.as_ref())?;
            Ok(Group {
                id: described.group_id.to_string(),
                state: described.group_state.to_string(),
                assignor: described.assignor_name.to_string(),
                coordinator,
                members: described.members.into_iter().map(consumer).collect(),
            })
        })
        .await
    }

    /// Returns a group of Kafka Streams (KIP-1071).
    async fn streams_group(&self, id: &str) -> Result<Group, ClientError> {
        let request =
            StreamsGroupDescribeRequest { group_ids: vec![text(id)], ..StreamsGroupDescribeRequest::default() };
        let described = self.call_coordinator(id, &request, |coordinator, response| {
            let described = response.groups.into_iter().next().ok_or_else(|| empty("StreamsGroupDescribe"))?;
            check(described.error_code, || format!("describing group {id}"), described.error_message.as_ref())?;
            Ok((coordinator, described))
        });
        let (coordinator, described) = described.await?;
        let sources = sources(described.topology);
        let counts = partition_counts(self, sources.values().flatten()).await?;
        Ok(Group {
            id: described.group_id.to_string(),
            state: described.group_state.to_string(),
            assignor: described.assignor_name.map(|name| name.to_string()).unwrap_or_default(),
            coordinator,
            members: described.members.iter().map(|member| streams_member(member, &sources, &counts)).collect(),
        })
    }

    async fn classic_group(&self, id: &str) -> Result<Group, ClientError> {
        let request = DescribeGroupsRequest::default().with_groups(vec![group_id(id)]);
        let what = || format!("describing group {id}");
        self.call_coordinator(id, &request, |coordinator, response| {
            let described = response.groups.into_iter().next().ok_or_else(|| empty("DescribeGroups"))?;
            check(described.error_code, what, described.error_message.as_ref())?;
            // Older versions have no error for an unknown group, and return the state "Dead".
            if described.group_state.as_str() == "Dead" {
                return Err(ClientError::rejected(what(), ErrorCode::GroupIdNotFound, None));
            }
            Ok(group(coordinator, described))
        })
        .await
    }

    /// Returns the offsets that a group has committed, for all topics.
    ///
    /// # Errors
    /// Returns the coordinator's error.
    pub async fn committed(&self, id: &str) -> Result<BTreeMap<TopicPartition, i64>, ClientError> {
        let committed = self.committed_with_metadata(id).await?;
        Ok(committed.into_iter().map(|(partition, committed)| (partition, committed.offset)).collect())
    }

    /// Returns the offsets that a group has committed, each with its metadata.
    ///
    /// # Errors
    /// Returns the coordinator's error.
    pub async fn committed_with_metadata(&self, id: &str) -> Result<BTreeMap<TopicPartition, Committed>, ClientError> {
        let group = OffsetFetchRequestGroup::default().with_group_id(group_id(id)).with_topics(None);
        let request = OffsetFetchRequest::default().with_groups(vec![group]);
        let what = || format!("reading the offsets of group {id}");
        self.call_coordinator(id, &request, |_, response| {
            let group = response.groups.into_iter().next().ok_or_else(|| empty("OffsetFetch"))?;
            check(group.error_code, what, None)?;
            Ok(committed_in(&group).collect())
        })
        .await
    }

    /// Commits offsets for a group without members.
    ///
    /// # Errors
    /// Returns `UNKNOWN_MEMBER_ID` if the group has members.
    pub async fn commit(&self, id: &str, offsets: &BTreeMap<TopicPartition, i64>) -> Result<(), ClientError> {
        let committed = |offset: &i64| Committed { offset: *offset, metadata: String::new() };
        let offsets = offsets.iter().map(|(partition, offset)| (partition.clone(), committed(offset)));
        self.commit_with_metadata(id, &offsets.collect()).await
    }

    /// Commits offsets for a group without members, each with its metadata.
    ///
    /// # Errors
    /// Returns `UNKNOWN_MEMBER_ID` if the group has members, and `OFFSET_METADATA_TOO_LARGE` for metadata that is
    /// longer than the broker's `offset.metadata.max.bytes`.
    pub async fn commit_with_metadata(
        &self,
        id: &str,
        offsets: &BTreeMap<TopicPartition, Committed>,
    ) -> Result<(), ClientError> {
        let offsets = offsets.iter().map(|(partition, it)| (partition, it.offset, it.metadata.as_str()));
        let request = commit_request(id, None, offsets);
        self.call_coordinator(id, &request, |_, response| check_commit(id, &response)).await
    }

    /// Deletes a group without members, and its offsets.
    ///
    /// # Errors
    /// Returns `NON_EMPTY_GROUP` if the group has members, and `GROUP_ID_NOT_FOUND` if it does not exist.
    pub async fn delete_group(&self, id: &str) -> Result<(), ClientError> {
        let request = DeleteGroupsRequest::default().with_groups_names(vec![group_id(id)]);
        self.call_coordinator(id, &request, |_, response| {
            let result = response.results.first().ok_or_else(|| empty("DeleteGroups"))?;
            check(result.error_code, || format!("deleting group {id}"), result.error_message.as_ref())
        })
        .await
    }

    /// Sends a request to a group's coordinator, and passes the response to `read`. Retries transient errors from the
    /// request or from `read`, for example while the coordinator changes.
    pub(crate) async fn call_coordinator<R: Request, T>(
        &self,
        group: &str,
        request: &R,
        read: impl Fn(BrokerId, R::Response) -> Result<T, ClientError>,
    ) -> Result<T, ClientError> {
        let attempt = || async {
            let (coordinator, connection) = self.coordinator(group).await?;
            read(coordinator, connection.call(request).await?)
        };
        self.retry().run(attempt).await
    }

    /// Opens a separate connection to a group's coordinator.
    pub(crate) async fn own_coordinator_connection(&self, group: &str) -> Result<Connection, ClientError> {
        let (id, _) = self.coordinator(group).await?;
        self.own_connection(id).await
    }

    async fn coordinator(&self, group: &str) -> Result<(BrokerId, Connection), ClientError> {
        let request = FindCoordinatorRequest::default().with_key_type(GROUP).with_coordinator_keys(vec![text(group)]);
        let response = self.call_any(&request).await?;
        let found = response.coordinators.into_iter().next().ok_or_else(|| empty("FindCoordinator"))?;
        if ErrorCode::from_code(found.error_code) == ErrorCode::CoordinatorNotAvailable {
            self.metadata(Some(&[]), false).await?; // stores the other brokers' addresses, in case this one is cut off
        }
        check(found.error_code, || format!("finding the coordinator of group {group}"), found.error_message.as_ref())?;
        let id = BrokerId(found.node_id.0);
        Ok((id, self.known_broker(id).await?))
    }

    /// Returns the connection to a broker whose id came from a response. Looks up the broker's address if it is not
    /// known yet.
    pub(crate) async fn known_broker(&self, id: BrokerId) -> Result<Connection, ClientError> {
        if let Ok(connection) = self.broker(id).await {
            return Ok(connection);
        }
        self.live_brokers().await?; // stores the brokers' addresses
        self.broker(id).await
    }
}

/// Builds a commit: by a member in a generation, or from outside the group.
pub(crate) fn commit_request<'a>(
    group: &str,
    member: Option<(&str, i32)>,
    offsets: impl Iterator<Item = (&'a TopicPartition, i64, &'a str)>,
) -> OffsetCommitRequest {
    let mut topics: BTreeMap<&str, Vec<OffsetCommitRequestPartition>> = BTreeMap::new();
    for ((topic, index), offset, metadata) in offsets {
        let partition = OffsetCommitRequestPartition::default()
            .with_partition_index(*index)
            .with_committed_offset(offset)
            .with_committed_metadata(Some(text(metadata)));
        topics.entry(topic).or_default().push(partition);
    }
    let topics = topics.into_iter().map(|(name, partitions)| {
        OffsetCommitRequestTopic::default().with_name(TopicName(text(name))).with_partitions(partitions)
    });
    let (member, generation) = member.unwrap_or(("", NO_GENERATION));
    OffsetCommitRequest::default()
        .with_group_id(group_id(group))
        .with_member_id(text(member))
        .with_generation_id_or_member_epoch(generation)
        .with_topics(topics.collect())
}

/// Returns the offsets that a group has committed.
pub(crate) fn committed_in(group: &OffsetFetchResponseGroup) -> impl Iterator<Item = (TopicPartition, Committed)> {
    let partitions = group.topics.iter().flat_map(|topic| topic.partitions.iter().map(move |it| (topic, it)));
    partitions.filter(|(_, partition)| partition.committed_offset >= 0).map(|(topic, partition)| {
        let metadata = partition.metadata.as_ref().map(|metadata| metadata.to_string()).unwrap_or_default();
        let committed = Committed { offset: partition.committed_offset, metadata };
        ((topic.name.to_string(), partition.partition_index), committed)
    })
}

/// Returns the error of the first partition that was not committed.
pub(crate) fn check_commit(group: &str, response: &OffsetCommitResponse) -> Result<(), ClientError> {
    for topic in &response.topics {
        for partition in &topic.partitions {
            let place = || format!("committing {}-{} for group {group}", *topic.name, partition.partition_index);
            check(partition.error_code, place, None)?;
        }
    }
    Ok(())
}

pub(crate) fn group_id(id: &str) -> GroupId {
    GroupId(text(id))
}

pub(crate) fn empty(api: &str) -> ClientError {
    ClientError::Invalid(format!("an empty response to {api}"))
}

fn check(code: i16, what: impl FnOnce() -> String, message: Option<&StrBytes>) -> Result<(), ClientError> {
    // The errors with which the coordinator rejects a non-member's change to a group that has members.
    const HAS_MEMBERS: [ErrorCode; 2] = [ErrorCode::NonEmptyGroup, ErrorCode::UnknownMemberId];
    let hint = StrBytes::from_static_str("the group has members: stop them first");
    let hint = HAS_MEMBERS.contains(&ErrorCode::from_code(code)).then_some(&hint);
    ClientError::check(code, what, message.or(hint))
}

/// Returns true if a group may exist with another type. Older brokers do not know the newer types.
fn is_of_another_type(reason: &ClientError) -> bool {
    matches!(reason, ClientError::Unsupported { .. })
        || matches!(reason.code(), Some(ErrorCode::GroupIdNotFound | ErrorCode::UnsupportedVersion))
}

fn listing(listed: &ListedGroup) -> GroupListing {
    GroupListing {
        id: listed.group_id.to_string(),
        state: listed.group_state.to_string(),
        kind: listed.group_type.to_string(),
    }
}

fn consumer(member: Member) -> GroupMember {
    let topics = member.assignment.topic_partitions.into_iter();
    let partitions = topics.flat_map(|topic| {
        let name = topic.topic_name.to_string();
        topic.partitions.into_iter().map(move |partition| (name.clone(), partition))
    });
    GroupMember {
        id: member.member_id.to_string(),
        client_id: member.client_id.to_string(),
        host: member.client_host.trim_start_matches('/').to_owned(),
        partitions: partitions.collect(),
    }
}

/// Returns the topics that each subtopology of an application reads.
fn sources(topology: Option<streams_groups::DescribedTopology>) -> BTreeMap<String, Vec<String>> {
    let subtopologies = topology.and_then(|topology| topology.subtopologies).unwrap_or_default();
    let topics = subtopologies.into_iter().map(|subtopology| {
        let repartitioned = subtopology.repartition_source_topics.iter().map(|topic| &topic.name);
        let topics = subtopology.source_topics.iter().chain(repartitioned).map(StrBytes::to_string);
        (subtopology.subtopology_id.to_string(), topics.collect())
    });
    topics.collect()
}

/// Converts a member of a streams group. A task reads the partition with its number from each topic of its subtopology.
/// Some of these topics may have fewer partitions.
fn streams_member(
    member: &streams_groups::Member,
    sources: &BTreeMap<String, Vec<String>>,
    counts: &BTreeMap<String, usize>,
) -> GroupMember {
    let mut partitions = Vec::new();
    for tasks in &member.assignment.active_tasks {
        for topic in sources.get(tasks.subtopology_id.as_str()).into_iter().flatten() {
            let count = counts.get(topic).copied().unwrap_or_default();
            let exists = |partition: &i32| usize::try_from(*partition).is_ok_and(|partition| partition < count);
            let read = tasks.partitions.iter().copied().filter(exists);
            partitions.extend(read.map(|partition| (topic.clone(), partition)));
        }
    }
    GroupMember {
        id: member.member_id.to_string(),
        client_id: member.client_id.to_string(),
        host: member.client_host.trim_start_matches('/').to_owned(),
        partitions,
    }
}

fn group(coordinator: BrokerId, described: DescribedGroup) -> Group {
    let mut members: Vec<GroupMember> = described.members.into_iter().map(member).collect();
    members.sort_by(|one, other| one.id.cmp(&other.id));
    Group {
        id: described.group_id.to_string(),
        state: described.group_state.to_string(),
        assignor: described.protocol_data.to_string(),
        coordinator,
        members,
    }
}

fn member(described: DescribedGroupMember) -> GroupMember {
    GroupMember {
        id: described.member_id.to_string(),
        client_id: described.client_id.to_string(),
        host: described.client_host.trim_start_matches('/').to_owned(),
        partitions: read_assignment(described.member_assignment).unwrap_or_default(),
    }
}
