//! ShareGroupHeartbeat (key 76).
//!
//! These scenarios also run on Apache Kafka, which must answer alike (see `main.rs`). `call` records a response for
//! this comparison, and `call_unrecorded` omits one that may differ between two runs.

use model::ErrorCode;
use wire::messages::{GroupId, ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse, TopicName};

use crate::support::requests::str_bytes;
use crate::support::{Connection, Target, a_moment, error};

/// The newest version of the API.
const NEWEST: i16 = 1;

/// The id of a member. Kafka takes only a UUID in its own form.
pub(crate) const MEMBER: &str = "bWVtYmVyLW9mLWEtdGVhbQ";

/// Builds the first heartbeat of a member.
pub(crate) fn join(group: &str, member: &str, topics: &[&str]) -> ShareGroupHeartbeatRequest {
    let topics = topics.iter().map(|topic| TopicName(str_bytes(topic))).collect();
    stay(group, member, 0).with_subscribed_topic_names(Some(topics))
}

/// Builds a heartbeat that tells nothing new. Its epoch can also be 0 to join, and -1 to leave.
pub(crate) fn stay(group: &str, member: &str, epoch: i32) -> ShareGroupHeartbeatRequest {
    ShareGroupHeartbeatRequest::default()
        .with_group_id(GroupId(str_bytes(group)))
        .with_member_id(str_bytes(member))
        .with_member_epoch(epoch)
}

/// Joins, and waits for a partition. Kafka assigns it a moment after the member has joined. Each heartbeat names the
/// topics, since the response has the assignment only then, or when it changes.
pub(crate) async fn settle(
    connection: &mut Connection,
    request: &ShareGroupHeartbeatRequest,
) -> ShareGroupHeartbeatResponse {
    let mut response = connection.call_unrecorded(NEWEST, request).await;
    assert_eq!(error(response.error_code), ErrorCode::None, "{response:?}");
    while response.assignment.as_ref().is_none_or(|assignment| assignment.topic_partitions.is_empty()) {
        a_moment().await;
        let again = request.clone().with_member_epoch(response.member_epoch);
        response = connection.call_unrecorded(NEWEST, &again).await;
        assert_eq!(error(response.error_code), ErrorCode::None, "{response:?}");
    }
    response
}

pub(crate) async fn a_member_joins_and_stays_and_leaves(target: Target) {
    let (group, topic) = (target.name("g"), target.topic("a").await);
    let mut connection = target.coordinator(&group).await;
    let joined = settle(&mut connection, &join(&group, MEMBER, &[&topic.name])).await;
    // The numbers of epochs are up to the broker.
    connection.record(format!("{:?}", joined.clone().with_member_epoch(0)));
    let stays = connection.call_unrecorded(NEWEST, &stay(&group, MEMBER, joined.member_epoch)).await;
    connection.record(format!("{:?}", stays.clone().with_member_epoch(0)));
    assert_eq!((error(stays.error_code), stays.assignment), (ErrorCode::None, None));
    // A member that has missed a response names its topics again, and gets its whole assignment.
    let again = join(&group, MEMBER, &[&topic.name]).with_member_epoch(joined.member_epoch);
    let again = connection.call_unrecorded(NEWEST, &again).await;
    assert_eq!(again.assignment, joined.assignment);
    let left = connection.call(NEWEST, &stay(&group, MEMBER, -1)).await;
    assert_eq!((error(left.error_code), left.member_epoch), (ErrorCode::None, -1));
    let gone = connection.call(NEWEST, &stay(&group, MEMBER, joined.member_epoch)).await;
    assert_eq!(error(gone.error_code), ErrorCode::UnknownMemberId);
}

pub(crate) async fn requests_without_sense_are_rejected(target: Target) {
    let group = target.name("g");
    let mut connection = target.coordinator(&group).await;
    let first = || join(&group, MEMBER, &["a"]);
    for (request, expected) in [
        (first().with_group_id(GroupId(str_bytes(""))), ErrorCode::InvalidRequest),
        (first().with_member_id(str_bytes("")), ErrorCode::InvalidRequest),
        (first().with_rack_id(Some(str_bytes(""))), ErrorCode::InvalidRequest),
        (first().with_subscribed_topic_names(None), ErrorCode::InvalidRequest),
        (first().with_member_epoch(-2), ErrorCode::InvalidRequest),
        (stay(&group, MEMBER, 1), ErrorCode::GroupIdNotFound),
        (stay(&group, MEMBER, -1), ErrorCode::GroupIdNotFound),
    ] {
        let rejected = connection.call_unrecorded(NEWEST, &request).await;
        connection.record(format!("{:?}", error(rejected.error_code)));
        assert_eq!(error(rejected.error_code), expected, "{request:?}: {rejected:?}");
    }
}

pub(crate) async fn strangers_are_fenced(target: Target) {
    let (group, topic) = (target.name("g"), target.topic("a").await);
    let mut connection = target.coordinator(&group).await;
    let epoch = settle(&mut connection, &join(&group, MEMBER, &[&topic.name])).await.member_epoch;
    for (member, epoch, expected) in [
        (MEMBER, epoch + 1, ErrorCode::FencedMemberEpoch),
        ("YW5vdGhlci1vZi10aGVtIQ", epoch, ErrorCode::UnknownMemberId),
        ("YW5vdGhlci1vZi10aGVtIQ", -1, ErrorCode::UnknownMemberId),
    ] {
        let rejected = connection.call_unrecorded(NEWEST, &stay(&group, member, epoch)).await;
        assert_eq!(error(rejected.error_code), expected);
    }
}

scenarios! {
    a_member_joins_and_stays_and_leaves
    requests_without_sense_are_rejected
    strangers_are_fenced
}
