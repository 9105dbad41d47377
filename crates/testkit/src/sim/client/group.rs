//! Requests to a group's coordinator, from members and from other clients.

use std::collections::BTreeMap;

use model::ErrorCode;
use wire::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use wire::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use wire::messages::{GroupId, OffsetCommitRequest, OffsetFetchRequest, OffsetFetchResponse, TopicName};
use wire::{ApiKey, StrBytes};

use super::Context;
use super::connection::{Connection, NoResponse};
use crate::sim::promises::Rule;
use crate::sim::topics::SimPartition;
use crate::sim::world::World;

/// Errors that tell a member to join again.
pub(super) const REJOIN: [ErrorCode; 5] = [
    ErrorCode::RebalanceInProgress,
    ErrorCode::IllegalGeneration,
    ErrorCode::UnknownMemberId,
    ErrorCode::NotCoordinator,
    ErrorCode::FencedInstanceId,
];

/// Errors that tell a member of a consumer or share group that it must join again or update its member epoch (KIP-848).
pub(super) const FENCED: [ErrorCode; 3] =
    [ErrorCode::StaleMemberEpoch, ErrorCode::FencedMemberEpoch, ErrorCode::UnknownMemberId];

/// The first version of OffsetFetch that waits for the end of transactions (KIP-447).
const FIRST_WITH_REQUIRE_STABLE: i16 = 7;

/// The first version of OffsetCommit that takes member epochs.
const FIRST_WITH_EPOCHS: i16 = 9;

pub(super) fn group_id(group: &str) -> GroupId {
    GroupId(text(group))
}

pub(super) fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

/// The sender of a commit: a member in a generation (classic group) or member epoch (consumer group).
pub(super) struct Committer<'a> {
    pub(super) context: &'a Context,
    pub(super) group: &'a str,
    pub(super) member: &'a str,
    pub(super) generation_or_epoch: i32,
    /// True for a member epoch.
    pub(super) has_epoch: bool,
}

impl Committer<'_> {
    /// Commits positions. The inner error is the coordinator's, for one of the positions.
    pub(super) async fn commit(
        &self,
        connection: &mut Connection,
        positions: &[(SimPartition, i64)],
    ) -> Result<Result<(), ErrorCode>, NoResponse> {
        let world = &self.context.world;
        // The commit's number is its metadata. So a later fetch of offsets shows which commit it found.
        let commit = world.next_number();
        let (least, expected) = if self.has_epoch { (FIRST_WITH_EPOCHS, &FENCED[..]) } else { (2, &REJOIN[..]) };
        // Version 10 names topics only by id.
        let version = connection.choose_version(ApiKey::OffsetCommit, least, 9);
        let topics = positions.iter().map(|(place, offset)| {
            world.promises(|promises| promises.commits.record_request(self.group, &place.at, commit, *offset));
            let partition = OffsetCommitRequestPartition::default()
                .with_partition_index(place.index)
                .with_committed_offset(*offset)
                .with_committed_leader_epoch(-1)
                .with_committed_metadata(Some(text(&commit.to_string())));
            let name = TopicName(text(&place.topic.name));
            OffsetCommitRequestTopic::default().with_name(name).with_partitions(vec![partition])
        });
        let request = OffsetCommitRequest::default()
            .with_group_id(group_id(self.group))
            .with_generation_id_or_member_epoch(self.generation_or_epoch)
            .with_member_id(text(self.member))
            .with_retention_time_ms(-1)
            .with_topics(topics.collect());
        let response = connection.call(version, &request).await?;
        let mut outcome = Ok(());
        for topic in response.topics {
            for answer in topic.partitions {
                let is_it = |(place, _): &&(SimPartition, i64)| {
                    place.index == answer.partition_index && place.topic.name == *topic.name.0
                };
                let Some((place, _)) = positions.iter().find(is_it) else { continue };
                let checked = connection.check_error(ApiKey::OffsetCommit, answer.error_code, expected);
                match checked {
                    Ok(()) => world.count("offsets committed"),
                    Err(error) => outcome = Err(error),
                }
                if checked.is_ok() || is_rejection(answer.error_code) {
                    let done = checked.is_ok();
                    world.promises(|promises| promises.commits.record_response(self.group, &place.at, commit, done));
                }
            }
        }
        Ok(outcome)
    }
}

/// Returns true if an error means that the offset was certainly not written. After other errors, it may have been.
fn is_rejection(code: i16) -> bool {
    use ErrorCode::{IllegalGeneration, RebalanceInProgress, StaleMemberEpoch, UnknownMemberId};
    matches!(ErrorCode::from_code(code), IllegalGeneration | RebalanceInProgress | StaleMemberEpoch | UnknownMemberId)
}

/// Returns the committed offsets of a group for some partitions, or -1 for a partition without one. Returns `None` if
/// the coordinator cannot answer now.
pub(crate) async fn committed(
    context: &Context,
    connection: &mut Connection,
    group: &str,
    places: &[SimPartition],
) -> Result<Option<Vec<i64>>, NoResponse> {
    // Version 10 names topics only by id.
    let version = connection.choose_version(ApiKey::OffsetFetch, 1, 9);
    fetch_offsets(context, connection, group, places, version, false).await
}

/// Does the same as [`committed`], with `require_stable`. So it also returns `None` while an open transaction has
/// offsets of the group.
pub(super) async fn committed_stable(
    context: &Context,
    connection: &mut Connection,
    group: &str,
    places: &[SimPartition],
) -> Result<Option<Vec<i64>>, NoResponse> {
    let version = connection.choose_version(ApiKey::OffsetFetch, FIRST_WITH_REQUIRE_STABLE, 9);
    fetch_offsets(context, connection, group, places, version, true).await
}

async fn fetch_offsets(
    context: &Context,
    connection: &mut Connection,
    group: &str,
    places: &[SimPartition],
    version: i16,
    require_stable: bool,
) -> Result<Option<Vec<i64>>, NoResponse> {
    let world = &context.world;
    let mut topics: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    places.iter().for_each(|place| topics.entry(&place.topic.name).or_default().push(place.index));
    let topics = topics.into_iter().map(|(name, indexes)| {
        OffsetFetchRequestTopics::default().with_name(TopicName(text(name))).with_partition_indexes(indexes)
    });
    let group_request = OffsetFetchRequestGroup::default()
        .with_group_id(group_id(group))
        .with_member_epoch(-1)
        .with_topics(Some(topics.collect()));
    let request = OffsetFetchRequest::default().with_groups(vec![group_request]).with_require_stable(require_stable);
    let since = world.promises(|promises| promises.commits.begin_read());
    let response = connection.call(version, &request).await?;
    let Some(found) = offsets(world, connection, &response) else { return Ok(None) };
    let mut positions = Vec::with_capacity(places.len());
    for place in places {
        let Some((offset, metadata)) = found.get(&(place.topic.name.clone(), place.index)) else {
            world.report(Rule::UnexpectedAnswer, format!("an offset fetch of {group} left out {}", place.at));
            return Ok(None);
        };
        let shown = (*offset >= 0).then(|| (metadata.parse().unwrap_or(u64::MAX), *offset));
        world.check(|promises| promises.commits.check_read(group, &place.at, since, shown));
        positions.push(*offset);
    }
    Ok(Some(positions))
}

/// Checks an error of OffsetFetch. A broker that does not coordinate the group must forward the request, and not name
/// that as the error: librdkafka would not retry.
fn check_fetch_error(world: &World, connection: &Connection, code: i16) -> Option<()> {
    let checked = connection.check_error(ApiKey::OffsetFetch, code, &[]);
    if let Err(error @ (ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable)) = checked {
        world.report(Rule::UnexpectedAnswer, format!("an offset fetch was answered with {error}"));
    }
    checked.ok()
}

/// Offsets and their metadata, by the topic's name and the partition.
type Offsets = BTreeMap<(String, i32), (i64, String)>;

/// Reads the offsets in a response. Returns `None` if there is an error.
fn offsets(world: &World, connection: &Connection, response: &OffsetFetchResponse) -> Option<Offsets> {
    let group = response.groups.first()?;
    check_fetch_error(world, connection, group.error_code)?;
    let mut found = Offsets::new();
    for topic in &group.topics {
        for answer in &topic.partitions {
            check_fetch_error(world, connection, answer.error_code)?;
            let metadata = answer.metadata.as_ref().map_or_else(String::new, ToString::to_string);
            found.insert((topic.name.to_string(), answer.partition_index), (answer.committed_offset, metadata));
        }
    }
    Some(found)
}
