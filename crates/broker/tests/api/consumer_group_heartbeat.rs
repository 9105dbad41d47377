//! ConsumerGroupHeartbeat (key 68).
//!
//! These scenarios also run on Apache Kafka, which must answer alike (see `main.rs`). `call` records a response for
//! this comparison, and `call_unrecorded` omits one that may differ between two runs.

use model::ErrorCode;
use security::ResourceType;
use wire::messages::consumer_group_heartbeat_request::TopicPartitions;
use wire::messages::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, CreateAclsRequest, GroupId, TopicName,
};

use crate::access::acl;
use crate::support::groups::{self, Member};
use crate::support::requests::str_bytes;
use crate::support::{Connection, Target, Topic, a_moment, error};

/// The newest version of the API.
const NEWEST: i16 = 1;

/// Builds the first heartbeat of a member.
pub(crate) fn join(group: &str, member: &str, topics: &[&str]) -> ConsumerGroupHeartbeatRequest {
    let topics = topics.iter().map(|topic| TopicName(str_bytes(topic))).collect();
    stay(group, member, 0)
        .with_rebalance_timeout_ms(60_000)
        .with_subscribed_topic_names(Some(topics))
        .with_topic_partitions(Some(Vec::new()))
}

/// Builds a heartbeat that tells nothing new. Its epoch can also be 0 to join, -1 to leave, and -2 for a static member
/// that leaves for a while.
pub(crate) fn stay(group: &str, member: &str, epoch: i32) -> ConsumerGroupHeartbeatRequest {
    ConsumerGroupHeartbeatRequest::default()
        .with_group_id(GroupId(str_bytes(group)))
        .with_member_id(str_bytes(member))
        .with_member_epoch(epoch)
        .with_rebalance_timeout_ms(-1)
}

/// Joins, and waits for the partitions. Kafka assigns them a moment after the member has joined.
pub(crate) async fn settle(
    connection: &mut Connection,
    request: &ConsumerGroupHeartbeatRequest,
    partitions: usize,
) -> ConsumerGroupHeartbeatResponse {
    let mut response = connection.call_unrecorded(NEWEST, request).await;
    assert_eq!(error(response.error_code), ErrorCode::None, "{response:?}");
    loop {
        let topics = response.assignment.iter().flat_map(|assignment| &assignment.topic_partitions);
        if topics.map(|topic| topic.partitions.len()).sum::<usize>() == partitions {
            return response;
        }
        a_moment().await;
        let again = stay(&request.group_id, &request.member_id, response.member_epoch);
        let next = connection.call_unrecorded(NEWEST, &again.with_instance_id(request.instance_id.clone())).await;
        assert_eq!(error(next.error_code), ErrorCode::None, "{next:?}");
        let assignment = next.assignment.clone().or(response.assignment);
        response = next.with_assignment(assignment);
    }
}

fn owned(topic: &Topic, partitions: &[i32]) -> Option<Vec<TopicPartitions>> {
    Some(vec![TopicPartitions::default().with_topic_id(topic.id).with_partitions(partitions.to_vec())])
}

pub(crate) async fn a_member_joins_and_stays_and_leaves(target: Target) {
    let (group, topic) = (target.name("g"), target.topic("a").await);
    let mut connection = target.coordinator(&group).await;
    let joined = settle(&mut connection, &join(&group, "m", &[&topic.name]), 1).await;
    assert_eq!(joined.member_id.as_deref(), Some("m"));
    // The numbers of epochs are up to the broker.
    let note = |connection: &Connection, response: &ConsumerGroupHeartbeatResponse| {
        connection.record(format!("{:?}", response.clone().with_member_epoch(0)));
    };
    for version in 0..=NEWEST {
        let stays = connection.call_unrecorded(version, &stay(&group, "m", joined.member_epoch)).await;
        note(&connection, &stays);
        assert_eq!((error(stays.error_code), stays.assignment), (ErrorCode::None, None));
    }
    let all = join(&group, "m", &[&topic.name]).with_member_epoch(joined.member_epoch);
    let told = connection.call_unrecorded(NEWEST, &all.with_topic_partitions(owned(&topic, &[0]))).await;
    note(&connection, &told);
    assert!(told.assignment.is_some(), "who tells everything is told everything");
    let left = connection.call(NEWEST, &stay(&group, "m", -1)).await;
    assert_eq!((error(left.error_code), left.member_epoch), (ErrorCode::None, -1));
    let gone = connection.call(NEWEST, &stay(&group, "m", joined.member_epoch)).await;
    assert_eq!(error(gone.error_code), ErrorCode::UnknownMemberId);
}

pub(crate) async fn a_regular_expression_finds_only_topics_that_the_member_may_describe(target: Target) {
    let (group, own, _other) = (target.name("g"), target.topic("own-1").await, target.topic("own-2").await);
    let user = target.name("shop");
    let rules = vec![acl(ResourceType::Group, &group, &user), acl(ResourceType::Topic, &own.name, &user)];
    target.connect().await.call_unrecorded(3, &CreateAclsRequest::default().with_creations(rules)).await;
    target.coordinator(&group).await;
    let mut connection = target.connect_as(&user).await;
    // In RE2, a class of characters may stand before a hyphen.
    let pattern = format!(r"{}[\w-.]+", own.name.strip_suffix("own-1").unwrap());
    let request =
        join(&group, "m", &[]).with_subscribed_topic_names(None).with_subscribed_topic_regex(Some(str_bytes(&pattern)));
    // The rules count a moment after they were made.
    while connection.call_unrecorded(NEWEST, &request).await.error_code != 0 {
        a_moment().await;
    }
    let response = settle(&mut connection, &request, 1).await;
    let assigned = response.assignment.unwrap().topic_partitions;
    assert_eq!(assigned.iter().map(|topic| topic.topic_id).collect::<Vec<_>>(), [own.id]);
}

pub(crate) async fn requests_without_sense_are_rejected(target: Target) {
    let group = target.name("g");
    let mut connection = target.coordinator(&group).await;
    let first = || join(&group, "m", &["a"]);
    let text = |text: &str| Some(str_bytes(text));
    for (version, request, expected) in [
        (1, first().with_group_id(GroupId(str_bytes(""))), ErrorCode::InvalidRequest),
        (1, first().with_member_id(str_bytes("")), ErrorCode::InvalidRequest),
        (1, first().with_instance_id(text("")), ErrorCode::InvalidRequest),
        (1, first().with_rack_id(text("")), ErrorCode::InvalidRequest),
        (1, first().with_rebalance_timeout_ms(-1), ErrorCode::InvalidRequest),
        (1, first().with_topic_partitions(None), ErrorCode::InvalidRequest),
        (1, first().with_subscribed_topic_names(None), ErrorCode::InvalidRequest),
        (1, first().with_member_epoch(-3), ErrorCode::InvalidRequest),
        (1, first().with_member_epoch(-2), ErrorCode::InvalidRequest),
        (1, stay(&group, "", 1), ErrorCode::InvalidRequest),
        (1, first().with_server_assignor(text("mine")), ErrorCode::UnsupportedAssignor),
        (1, first().with_subscribed_topic_regex(text("(")), ErrorCode::InvalidRegularExpression),
        (1, stay(&group, "m", 1), ErrorCode::GroupIdNotFound),
        (1, stay(&group, "m", -1), ErrorCode::GroupIdNotFound),
    ] {
        let rejected = connection.call_unrecorded(version, &request).await;
        connection.record(format!("{:?}", error(rejected.error_code)));
        assert_eq!(error(rejected.error_code), expected, "{request:?}: {rejected:?}");
    }
}

pub(crate) async fn strangers_are_fenced(target: Target) {
    let (group, topic) = (target.name("g"), target.topic("a").await);
    let mut connection = target.coordinator(&group).await;
    let epoch = settle(&mut connection, &join(&group, "m", &[&topic.name]), 1).await.member_epoch;
    for (member, epoch, expected) in [
        ("m", epoch + 1, ErrorCode::FencedMemberEpoch),
        ("other", epoch, ErrorCode::UnknownMemberId),
        ("other", -1, ErrorCode::UnknownMemberId),
    ] {
        let rejected = connection.call_unrecorded(NEWEST, &stay(&group, member, epoch)).await;
        assert_eq!(error(rejected.error_code), expected);
    }
}

pub(crate) async fn a_static_member_keeps_its_place_while_it_is_away(target: Target) {
    let (group, topic) = (target.name("g"), target.topic("a").await);
    let mut connection = target.coordinator(&group).await;
    let named = |member: &str| join(&group, member, &[&topic.name]).with_instance_id(Some(str_bytes("one")));
    let first = settle(&mut connection, &named("first"), 1).await;
    let early = connection.call_unrecorded(NEWEST, &named("second")).await;
    assert_eq!(error(early.error_code), ErrorCode::UnreleasedInstanceId);
    let away = stay(&group, "first", -2).with_instance_id(Some(str_bytes("one")));
    assert_eq!(connection.call(NEWEST, &away).await.member_epoch, -2);
    let back = connection.call_unrecorded(NEWEST, &named("second")).await;
    assert_eq!((error(back.error_code), back.assignment), (ErrorCode::None, first.assignment));
    let fenced = stay(&group, "first", first.member_epoch).with_instance_id(Some(str_bytes("one")));
    assert_eq!(error(connection.call_unrecorded(NEWEST, &fenced).await.error_code), ErrorCode::FencedInstanceId);
}

pub(crate) async fn a_group_whose_members_speak_no_known_protocol_stays_classic(target: Target) {
    let group = target.name("g");
    let mut member = Member::alone(&target, &group).await; // its subscription is not a consumer's
    let rejected = member.connection.call_unrecorded(NEWEST, &join(&group, "m", &["a"])).await;
    assert_eq!(error(rejected.error_code), ErrorCode::GroupIdNotFound);
    assert_eq!(member.heartbeat().await, ErrorCode::None);
}

pub(crate) async fn a_classic_group_stays_one_if_its_assignor_has_data_of_its_own(target: Target) {
    // A subscription without topics, and assignments without partitions, with and without data.
    const SUBSCRIPTION: &[u8] = b"\0\0\0\0\0\0\xff\xff\xff\xff";
    for (name, assignment, expected) in [
        ("streams", &b"\0\0\0\0\0\0\0\0\0\x01x"[..], ErrorCode::GroupIdNotFound),
        ("consumers", &b"\0\0\0\0\0\0\0\0\0\0"[..], ErrorCode::None),
    ] {
        let group = target.name(name);
        let mut member = Member::pending(&target, &group).await;
        let id = member.id.clone();
        let joining = groups::join(&group, &id).with_protocols(vec![groups::protocol("range", SUBSCRIPTION)]);
        member.generation = member.connection.call_unrecorded(groups::JOIN, &joining).await.generation_id;
        assert_eq!(member.sync(&[(&id, assignment)]).await.0, ErrorCode::None);
        let answer = member.connection.call_unrecorded(NEWEST, &join(&group, "m", &["a"])).await;
        assert_eq!(error(answer.error_code), expected, "{name}: {answer:?}");
        if expected != ErrorCode::None {
            assert_eq!(member.heartbeat().await, ErrorCode::None, "the others go on");
        }
    }
}

pub(crate) async fn administrators_remove_members(target: Target) {
    let (group, topic) = (target.name("g"), target.topic("a").await);
    let mut connection = target.coordinator(&group).await;
    let joined = settle(&mut connection, &join(&group, "m", &[&topic.name]), 1).await;
    let removed = connection.call(groups::LEAVE, &groups::leave(&group, &[("m", None), ("nobody", None)])).await;
    let errors: Vec<_> = removed.members.iter().map(|member| error(member.error_code)).collect();
    assert_eq!(errors, [ErrorCode::None, ErrorCode::UnknownMemberId]);
    let gone = connection.call(NEWEST, &stay(&group, "m", joined.member_epoch)).await;
    assert_eq!(error(gone.error_code), ErrorCode::UnknownMemberId);
}

pub(crate) async fn the_session_of_a_classic_member_has_bounds(target: Target) {
    let (group, topic) = (target.name("g"), target.topic("a").await);
    let mut connection = target.coordinator(&group).await;
    settle(&mut connection, &join(&group, "m", &[&topic.name]), 1).await;
    for timeout_ms in [1, i32::MAX] {
        let request = groups::join(&group, "").with_session_timeout_ms(timeout_ms);
        let rejected = connection.call(groups::JOIN, &request).await;
        assert_eq!(error(rejected.error_code), ErrorCode::InvalidSessionTimeout);
    }
}

scenarios! {
    a_classic_group_stays_one_if_its_assignor_has_data_of_its_own
    administrators_remove_members
    the_session_of_a_classic_member_has_bounds
    a_regular_expression_finds_only_topics_that_the_member_may_describe
    a_member_joins_and_stays_and_leaves
    requests_without_sense_are_rejected
    strangers_are_fenced
    a_static_member_keeps_its_place_while_it_is_away
    a_group_whose_members_speak_no_known_protocol_stays_classic
}
