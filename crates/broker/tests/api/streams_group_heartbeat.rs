//! StreamsGroupHeartbeat (key 88).
//!
//! These scenarios also run on Apache Kafka, which must answer alike (see `main.rs`). `call` records a response for
//! this comparison, and `call_unrecorded` omits one that may differ between two runs.

use model::ErrorCode;
use wire::messages::streams_groups::{KeyValue, Subtopology, TaskIds, TopicInfo, Topology};
use wire::messages::{StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse};

use crate::consumer_group_heartbeat;
use crate::incremental_alter_configs::{DONE, GROUP, SET, TOPIC, alter, value};
use crate::support::requests::str_bytes;
use crate::support::{Connection, Target, a_moment, error};

/// The newest version of the API.
pub(crate) const NEWEST: i16 = 1;

/// Returns an application that counts the words of a topic. It has two subtopologies, and so two tasks for each
/// partition of the topic. Its internal topics begin with the name of the group.
pub(crate) fn word_count(group: &str, source: &str) -> Topology {
    let setting = KeyValue { key: str_bytes("cleanup.policy"), value: str_bytes("compact") };
    let internal = |name: &str, topic_configs: Vec<KeyValue>| TopicInfo {
        name: str_bytes(&format!("{group}-{name}")),
        topic_configs,
        ..TopicInfo::default()
    };
    let words = internal("words-repartition", Vec::new());
    let split = Subtopology {
        subtopology_id: str_bytes("0"),
        source_topics: vec![str_bytes(source)],
        repartition_sink_topics: vec![words.name.clone()],
        ..Subtopology::default()
    };
    let count = Subtopology {
        subtopology_id: str_bytes("1"),
        repartition_source_topics: vec![words],
        state_changelog_topics: vec![internal("counts-changelog", vec![setting])],
        ..Subtopology::default()
    };
    Topology { epoch: 0, subtopologies: vec![split, count] }
}

/// Builds a heartbeat that tells nothing new. Its epoch can also be 0 to join, -1 to leave, and -2 for a static member
/// that leaves for a while.
pub(crate) fn stay(group: &str, member: &str, epoch: i32) -> StreamsGroupHeartbeatRequest {
    StreamsGroupHeartbeatRequest {
        group_id: str_bytes(group),
        member_id: str_bytes(member),
        member_epoch: epoch,
        rebalance_timeout_ms: -1,
        ..StreamsGroupHeartbeatRequest::default()
    }
}

/// Builds the first heartbeat of a member.
pub(crate) fn join(group: &str, member: &str, source: &str) -> StreamsGroupHeartbeatRequest {
    StreamsGroupHeartbeatRequest {
        rebalance_timeout_ms: 60_000,
        topology: Some(word_count(group, source)),
        active_tasks: Some(Vec::new()),
        standby_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new()),
        process_id: Some(str_bytes(&format!("process of {member}"))),
        client_tags: Some(Vec::new()),
        ..stay(group, member, 0)
    }
}

/// Returns the number of tasks. Each partition of a subtopology is one.
fn count(tasks: &Option<Vec<TaskIds>>) -> usize {
    tasks.iter().flatten().map(|of| of.partitions.len()).sum()
}

/// Joins, and waits for the active tasks. The broker creates the internal topics first.
pub(crate) async fn settle(
    connection: &mut Connection,
    request: &StreamsGroupHeartbeatRequest,
    tasks: usize,
) -> StreamsGroupHeartbeatResponse {
    let mut response = connection.call_unrecorded(NEWEST, request).await;
    assert_eq!(error(response.error_code), ErrorCode::None, "{response:?}");
    while count(&response.active_tasks) != tasks {
        a_moment().await;
        let again = StreamsGroupHeartbeatRequest {
            instance_id: request.instance_id.clone(),
            ..stay(&request.group_id, &request.member_id, response.member_epoch)
        };
        let next = connection.call_unrecorded(NEWEST, &again).await;
        assert_eq!(error(next.error_code), ErrorCode::None, "{next:?}");
        let active_tasks = next.active_tasks.clone().or(response.active_tasks);
        response = StreamsGroupHeartbeatResponse { active_tasks, ..next };
    }
    response
}

pub(crate) async fn an_application_gets_its_topics_and_its_tasks(target: Target) {
    let (group, topic) = (target.name("g"), target.topic_with("a", 2, &[]).await);
    let mut connection = target.coordinator(&group).await;
    let joined = settle(&mut connection, &join(&group, "m", &topic.name), 4).await;
    connection.record(format!("{:?}", joined.active_tasks));
    let changelog = format!("{group}-counts-changelog");
    assert_eq!(value(&mut connection, TOPIC, &changelog, "cleanup.policy").await.0, "compact");
    for version in 0..=NEWEST {
        let stays = connection.call_unrecorded(version, &stay(&group, "m", joined.member_epoch)).await;
        connection.record(format!("{:?}", StreamsGroupHeartbeatResponse { member_epoch: 0, ..stays.clone() }));
        assert_eq!((error(stays.error_code), stays.active_tasks), (ErrorCode::None, None));
    }
    let left = connection.call(NEWEST, &stay(&group, "m", -1)).await;
    assert_eq!((error(left.error_code), left.member_epoch), (ErrorCode::None, -1));
    let gone = connection.call(NEWEST, &stay(&group, "m", joined.member_epoch)).await;
    assert_eq!(error(gone.error_code), ErrorCode::UnknownMemberId);
}

pub(crate) async fn a_copy_of_each_state_is_in_another_process(target: Target) {
    let (group, topic) = (target.name("g"), target.topic_with("a", 2, &[]).await);
    let mut connection = target.coordinator(&group).await;
    let settings = [("streams.num.standby.replicas", SET, Some("1"))];
    assert_eq!(alter(&mut connection, GROUP, &group, &settings).await, DONE);
    settle(&mut connection, &join(&group, "one", &topic.name), 4).await;
    let mut one = stay(&group, "one", 0);
    let mut two = join(&group, "two", &topic.name);
    let (mut copies, mut active) = ([0; 2], [4, 0]);
    one.member_epoch = connection.call_unrecorded(NEWEST, &join(&group, "one", &topic.name)).await.member_epoch;
    while copies.iter().sum::<usize>() != 2 || active != [2, 2] {
        for (at, member) in [&mut one, &mut two].into_iter().enumerate() {
            let response = connection.call_unrecorded(NEWEST, member).await;
            assert_eq!(error(response.error_code), ErrorCode::None, "{response:?}");
            let id = member.member_id.clone();
            *member = stay(&group, &id, response.member_epoch);
            if response.active_tasks.is_some() {
                (active[at], copies[at]) = (count(&response.active_tasks), count(&response.standby_tasks));
                // The member does at once what it is told.
                member.active_tasks = response.active_tasks;
                member.standby_tasks = response.standby_tasks;
                member.warmup_tasks = response.warmup_tasks;
            }
        }
        a_moment().await;
    }
}

pub(crate) async fn topics_that_are_missing_or_do_not_fit_are_told(target: Target) {
    let group = target.name("g");
    let mut connection = target.coordinator(&group).await;
    let source = target.name("later");
    let joined = connection.call_unrecorded(NEWEST, &join(&group, "m", &source)).await;
    assert_eq!(error(joined.error_code), ErrorCode::None, "{joined:?}");
    let status = joined.status.unwrap().into_iter().find(|status| status.status_code == 1).unwrap();
    connection.record(format!("{status:?}"));
    assert_eq!(&*status.status_detail, format!("Source topics {source} are missing."));

    let (group, topic) = (target.name("h"), target.topic_with("a", 2, &[]).await);
    let other = target.topic_with("h-counts-changelog", 3, &[]).await;
    let mut connection = target.coordinator(&group).await;
    // Kafka's coordinator learns of a new topic later than its Metadata API, and reports it as missing until then.
    let mut request = join(&group, "m", &topic.name);
    let status = loop {
        let response = connection.call_unrecorded(NEWEST, &request).await;
        assert_eq!(error(response.error_code), ErrorCode::None, "{response:?}");
        if let Some(status) = response.status.into_iter().flatten().find(|status| status.status_code == 2) {
            break status;
        }
        request = stay(&group, "m", response.member_epoch);
        a_moment().await;
    };
    connection.record(format!("{status:?}"));
    assert!(status.status_detail.contains(&other.name), "{status:?}");
}

pub(crate) async fn requests_without_sense_are_rejected(target: Target) {
    let group = target.name("g");
    let mut connection = target.coordinator(&group).await;
    let first = || join(&group, "m", "a");
    let topology = |change: fn(&mut Subtopology)| {
        let mut request = first();
        change(&mut request.topology.as_mut().unwrap().subtopologies[1]);
        request
    };
    let none = StreamsGroupHeartbeatRequest::default;
    let task = || Some(vec![TaskIds { subtopology_id: str_bytes("0"), partitions: vec![0] }]);
    for (request, expected) in [
        (StreamsGroupHeartbeatRequest { group_id: str_bytes(""), ..first() }, ErrorCode::InvalidRequest),
        (StreamsGroupHeartbeatRequest { member_id: str_bytes(""), ..first() }, ErrorCode::InvalidRequest),
        (StreamsGroupHeartbeatRequest { instance_id: Some(str_bytes("")), ..first() }, ErrorCode::InvalidRequest),
        (StreamsGroupHeartbeatRequest { rack_id: Some(str_bytes("")), ..first() }, ErrorCode::InvalidRequest),
        (StreamsGroupHeartbeatRequest { rebalance_timeout_ms: -1, ..first() }, ErrorCode::InvalidRequest),
        (StreamsGroupHeartbeatRequest { topology: None, ..first() }, ErrorCode::InvalidRequest),
        (StreamsGroupHeartbeatRequest { active_tasks: task(), ..first() }, ErrorCode::InvalidRequest),
        (StreamsGroupHeartbeatRequest { standby_tasks: None, ..first() }, ErrorCode::InvalidRequest),
        (StreamsGroupHeartbeatRequest { member_epoch: -3, ..first() }, ErrorCode::InvalidRequest),
        (StreamsGroupHeartbeatRequest { topology: None, ..stay(&group, "m", -2) }, ErrorCode::InvalidRequest),
        (
            StreamsGroupHeartbeatRequest { topology: first().topology, ..stay(&group, "m", 1) },
            ErrorCode::InvalidRequest,
        ),
        (topology(|part| part.source_topic_regex = vec![str_bytes("a.*")]), ErrorCode::InvalidRequest),
        (topology(|part| part.state_changelog_topics[0].partitions = 2), ErrorCode::StreamsInvalidTopology),
        (
            topology(|part| part.source_topics = vec![str_bytes("__consumer_offsets")]),
            ErrorCode::StreamsInvalidTopology,
        ),
        (topology(|part| part.source_topics = vec![str_bytes("a b")]), ErrorCode::StreamsInvalidTopology),
        (stay(&group, "m", 1), ErrorCode::GroupIdNotFound),
        (stay(&group, "m", -1), ErrorCode::GroupIdNotFound),
    ] {
        let rejected = connection.call_unrecorded(NEWEST, &request).await;
        connection.record(format!("{:?}", error(rejected.error_code)));
        assert_eq!(error(rejected.error_code), expected, "{request:?}: {rejected:?}");
        assert_eq!((rejected.member_epoch, rejected.active_tasks), (none().member_epoch, None));
    }
}

pub(crate) async fn strangers_are_fenced(target: Target) {
    let (group, topic) = (target.name("g"), target.topic("a").await);
    let mut connection = target.coordinator(&group).await;
    let epoch = settle(&mut connection, &join(&group, "m", &topic.name), 2).await.member_epoch;
    for (member, epoch, expected) in [
        ("m", epoch + 1, ErrorCode::FencedMemberEpoch),
        ("other", epoch, ErrorCode::UnknownMemberId),
        ("other", -1, ErrorCode::UnknownMemberId),
    ] {
        let rejected = connection.call_unrecorded(NEWEST, &stay(&group, member, epoch)).await;
        assert_eq!(error(rejected.error_code), expected);
    }
    let consumer = consumer_group_heartbeat::join(&group, "c", &[&topic.name]);
    assert_eq!(error(connection.call_unrecorded(1, &consumer).await.error_code), ErrorCode::GroupIdNotFound);
}

pub(crate) async fn a_static_member_keeps_its_tasks_while_it_is_away(target: Target) {
    let (group, topic) = (target.name("g"), target.topic("a").await);
    let mut connection = target.coordinator(&group).await;
    let one = || Some(str_bytes("one"));
    let named = |member: &str| StreamsGroupHeartbeatRequest { instance_id: one(), ..join(&group, member, &topic.name) };
    let first = settle(&mut connection, &named("first"), 2).await;
    let early = connection.call_unrecorded(NEWEST, &named("second")).await;
    assert_eq!(error(early.error_code), ErrorCode::UnreleasedInstanceId);
    let away = StreamsGroupHeartbeatRequest { instance_id: one(), ..stay(&group, "first", -2) };
    assert_eq!(connection.call(NEWEST, &away).await.member_epoch, -2);
    let back = settle(&mut connection, &named("second"), 2).await;
    assert_eq!(back.active_tasks, first.active_tasks);
    let fenced = StreamsGroupHeartbeatRequest { instance_id: one(), ..stay(&group, "first", first.member_epoch) };
    assert_eq!(error(connection.call_unrecorded(NEWEST, &fenced).await.error_code), ErrorCode::FencedInstanceId);
}

scenarios! {
    an_application_gets_its_topics_and_its_tasks
    a_copy_of_each_state_is_in_another_process
    topics_that_are_missing_or_do_not_fit_are_told
    requests_without_sense_are_rejected
    strangers_are_fenced
    a_static_member_keeps_its_tasks_while_it_is_away
}
