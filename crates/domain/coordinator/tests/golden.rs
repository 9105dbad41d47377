//! Compares the record formats with bytes written by Kafka's own classes. `golden/Golden.java` creates these bytes.

use std::collections::BTreeMap;

use bytes::Bytes;
use coordinator::schema::{
    Key, decode_consumer_group, decode_consumer_member, decode_current, decode_group, decode_offset, decode_pattern,
    decode_share_current, decode_share_group, decode_share_member, decode_streams_current, decode_streams_group,
    decode_streams_member, decode_target, decode_target_epoch, decode_task_target, decode_topology, decode_transaction,
    decode_transactional_id, encode_consumer_group, encode_consumer_member, encode_current, encode_group,
    encode_offset, encode_pattern, encode_share_current, encode_share_group, encode_share_member,
    encode_streams_current, encode_streams_group, encode_streams_member, encode_target, encode_target_epoch,
    encode_task_target, encode_topology, encode_transaction, encode_transactional_id, subscribed_topics,
};
use coordinator::store::{
    ClassicMember, ConsumerGroup, CopartitionGroup, CurrentAssignment, InternalTopic, MemberProfile, MemberState,
    ResolvedPattern, Role, StreamsMember, Subtopology, Task, Topology,
};
use coordinator::{
    CommittedOffset, GroupType, Producer, Protocol, StoredGroup, StoredMember, Transaction, TransactionStatus,
};
use model::{PartitionId, TopicId};
use share::schema::{
    ShareRecord, decode_share_key, decode_share_leader, decode_share_state, encode_share_key, encode_share_leader,
    encode_share_state,
};
use share::{Delivery, ShareKey, ShareState, StateBatch};

/// Returns Kafka's bytes of each record by its name in `golden/records.txt`.
fn golden() -> BTreeMap<&'static str, Vec<u8>> {
    let record = |line: &'static str| {
        let (name, hex) = line.split_once(' ').expect("a name and its bytes");
        let byte = |at: usize| u8::from_str_radix(&hex[at..at + 2], 16).expect("two hex digits");
        (name, (0..hex.len()).step_by(2).map(byte).collect())
    };
    include_str!("golden/records.txt").lines().map(record).collect()
}

fn offset() -> CommittedOffset {
    CommittedOffset {
        offset: 4_000_000_000,
        leader_epoch: 12,
        metadata: "so far ✓".into(),
        commit_timestamp: 1_700_000_000_123,
        expire_timestamp: None,
        topic_id: TopicId::NIL,
        record_offset: -1,
    }
}

fn member(id: &str, instance: Option<&str>, subscription: &[u8], assignment: &[u8]) -> StoredMember {
    StoredMember {
        member_id: id.into(),
        instance_id: instance.map(Into::into),
        client_id: "app".into(),
        client_host: "/127.0.0.1".into(),
        rebalance_timeout_ms: 300_000,
        session_timeout_ms: 45_000,
        subscription: Bytes::copy_from_slice(subscription),
        assignment: Bytes::copy_from_slice(assignment),
    }
}

fn group() -> StoredGroup {
    StoredGroup {
        protocol_type: Some("consumer".into()),
        generation: 5,
        protocol: Some("range".into()),
        leader: Some("a-1".into()),
        state_timestamp: Some(1_700_000_000_456),
        members: vec![member("a-1", None, &[1, 2], &[3]), member("b-2", Some("instance"), &[], &[0; 300])],
    }
}

fn empty_group() -> StoredGroup {
    StoredGroup { state_timestamp: Some(1_700_000_000_456), ..StoredGroup::default() }
}

#[test]
fn keys_are_kafkas() {
    let golden = golden();
    let offset = Key::Offset { group: "orders", topic: "in.voices", partition: 7 };
    assert_eq!(Key::decode(&golden["key-0-offset"]), Ok(offset));
    assert_eq!(Key::decode(&golden["key-1-offset"]), Ok(offset));
    assert_eq!(Key::decode(&golden["key-2-group"]), Ok(Key::Group("größe")));
    assert_eq!(offset.encode(), golden["key-1-offset"]);
    assert_eq!(Key::Group("größe").encode(), golden["key-2-group"]);
}

#[test]
fn the_keys_of_consumer_groups_are_kafkas() {
    let golden = golden();
    let (group, member) = ("orders", "a");
    for (name, key) in [
        ("key-3-consumer-group", Key::ConsumerGroup(group)),
        ("key-5-member", Key::ConsumerMember { group, member }),
        ("key-6-target", Key::TargetEpoch(group)),
        ("key-7-target", Key::Target { group, member }),
        ("key-8-current", Key::Current { group, member }),
        ("key-16-pattern", Key::Pattern { group, pattern: "in.*" }),
    ] {
        assert_eq!(Key::decode(&golden[name]), Ok(key));
        assert_eq!(key.encode(), golden[name], "{name}");
    }
}

#[test]
fn the_records_of_share_groups_are_kafkas() {
    let golden = golden();
    let (group, member) = ("orders", "a");
    for (name, key) in [
        ("key-10-share-member", Key::ConsumerMember { group, member }),
        ("key-11-share-group", Key::ConsumerGroup(group)),
        ("key-12-share-target", Key::TargetEpoch(group)),
        ("key-13-share-target", Key::Target { group, member }),
        ("key-14-share-current", Key::Current { group, member }),
    ] {
        assert_eq!((Key::group_type(&golden[name]), Key::decode(&golden[name])), (GroupType::Share, Ok(key)));
        assert_eq!(key.encode_for(GroupType::Share), golden[name], "{name}");
    }
    assert_eq!(decode_share_group(&golden["share-group"]), Ok((7, -5)));
    assert_eq!(encode_share_group(7, -5), golden["share-group"]);
    let member = MemberProfile {
        rack_id: Some("r".into()),
        client_id: "app".into(),
        client_host: "/127.0.0.1".into(),
        topics: ["in.voices".to_owned(), "out".to_owned()].into(),
        ..MemberProfile::default()
    };
    assert_eq!(encode_share_member(&member), golden["share-member"]);
    assert_eq!(decode_share_member(&golden["share-member"]), Ok(member));
    let topic = TopicId(uuid::Uuid::from_u64_pair(0x0102_0304_0506_0708, 0x090a_0b0c_0d0e_0f10));
    let assigned = [((topic, 0), 6), ((topic, 1), 6)].into();
    let current = CurrentAssignment { epoch: 6, previous_epoch: 5, assigned, ..CurrentAssignment::default() };
    assert_eq!(encode_share_current(&current), golden["share-current"]);
    assert_eq!(decode_share_current(&golden["share-current"]), Ok(current));

    let key = ShareKey { group: group.into(), partition: PartitionId { topic, index: 3 } };
    assert_eq!(encode_share_key(ShareRecord::Snapshot, &key), golden["share-state-key"]);
    assert_eq!(decode_share_key(&golden["share-state-key"]), Ok(Some((ShareRecord::Snapshot, key))));
    let batch = |first, last, delivery, deliveries| StateBatch { first, last, delivery, deliveries };
    let state = ShareState {
        log_epoch: None,
        snapshot_epoch: 4,
        state_epoch: 2,
        leader_epoch: 9,
        start_offset: 100,
        created_ms: 1_700_000_000_123,
        written_ms: 1_700_000_000_456,
        complete: 5,
        batches: vec![batch(100, 100, Delivery::Available, 2), batch(101, 105, Delivery::Acknowledged, 1)],
    };
    assert_eq!(encode_share_state(&state), golden["share-state"]);
    assert_eq!(decode_share_state(&golden["share-state"]), Ok(state));
    assert_eq!(encode_share_leader(4, 9), golden["share-leader"]);
    assert_eq!(decode_share_leader(&golden["share-leader"]), Ok(9));
}

#[test]
fn the_records_of_streams_groups_are_kafkas() {
    let golden = golden();
    let (group, member) = ("orders", "a");
    for (name, key) in [
        ("key-17-streams-group", Key::ConsumerGroup(group)),
        ("key-19-streams-member", Key::ConsumerMember { group, member }),
        ("key-20-streams-target", Key::TargetEpoch(group)),
        ("key-21-streams-target", Key::Target { group, member }),
        ("key-22-streams-current", Key::Current { group, member }),
        ("key-23-streams-topology", Key::Topology(group)),
    ] {
        assert_eq!((Key::group_type(&golden[name]), Key::decode(&golden[name])), (GroupType::Streams, Ok(key)));
        assert_eq!(key.encode_for(GroupType::Streams), golden[name], "{name}");
    }
    let mut group = ConsumerGroup { epoch: 7, metadata_hash: -5, ..ConsumerGroup::default() };
    group.streams.validated_epoch = Some(2);
    group.streams.configs = [("num.standby.replicas".to_owned(), "1".to_owned())].into();
    assert_eq!(encode_streams_group(&group), golden["streams-group"]);
    assert_eq!(decode_streams_group(&golden["streams-group"]), Ok(group));
    let streams = StreamsMember {
        topology_epoch: 2,
        process_id: "p".into(),
        endpoint: Some(("h".into(), 65_000)),
        tags: [("zone".to_owned(), "z".to_owned())].into(),
    };
    let member = MemberProfile {
        instance_id: Some("one".into()),
        rack_id: Some("r".into()),
        client_id: "app".into(),
        client_host: "/127.0.0.1".into(),
        rebalance_timeout_ms: 300_000,
        streams: Some(streams),
        ..MemberProfile::default()
    };
    assert_eq!(encode_streams_member(&member), golden["streams-member"]);
    assert_eq!(decode_streams_member(&golden["streams-member"]), Ok(member));

    let task = |role, subtopology: &str, partition| Task { role, subtopology: subtopology.into(), partition };
    let (first, second) = (task(Role::Active, "0", 0), task(Role::Active, "0", 1));
    let standby = task(Role::Standby, "1", 2);
    let target = [first.clone(), second.clone(), standby.clone()].into();
    assert_eq!(encode_task_target(&target), golden["streams-target"]);
    assert_eq!(decode_task_target(&golden["streams-target"]), Ok(target));
    let current = CurrentAssignment {
        epoch: 6,
        previous_epoch: 5,
        state: MemberState::Unrevoked,
        tasks: [(first, 3), (second, 4), (standby, 0)].into(),
        revoking_tasks: [(task(Role::Active, "0", 5), 2)].into(),
        ..CurrentAssignment::default()
    };
    assert_eq!(encode_streams_current(&current), golden["streams-current"]);
    assert_eq!(decode_streams_current(&golden["streams-current"]), Ok(current));

    let configs = vec![("cleanup.policy".to_owned(), "compact".to_owned())];
    let subtopology = Subtopology {
        id: "0".into(),
        source_topics: vec!["in.voices".into(), "out".into()],
        changelogs: vec![InternalTopic { name: "counts".into(), partitions: 0, replication_factor: 3, configs }],
        repartition_sinks: vec!["words".into()],
        repartition_sources: vec![InternalTopic { name: "again".into(), partitions: 4, ..InternalTopic::default() }],
        copartition_groups: vec![CopartitionGroup {
            source_topics: vec![0],
            repartition_sources: vec![0],
            ..CopartitionGroup::default()
        }],
        ..Subtopology::default()
    };
    let topology = Topology { epoch: 2, subtopologies: vec![subtopology] };
    assert_eq!(encode_topology(&topology), golden["streams-topology"]);
    assert_eq!(decode_topology(&golden["streams-topology"]), Ok(topology));
}

#[test]
fn the_records_of_transactions_are_kafkas() {
    let golden = golden();
    assert_eq!(decode_transactional_id(&golden["transaction-key"]), Ok(Some("shop")));
    assert_eq!(encode_transactional_id("shop"), golden["transaction-key"]);
    let transaction = Transaction {
        producer: Producer { id: 4_000_000_000, epoch: 3 },
        last_epoch: -1,
        previous_producer_id: 7,
        next_producer_id: 9,
        timeout_ms: 60_000,
        status: TransactionStatus::PrepareCommit,
        partitions: [("in.voices".to_owned(), [0, 7].into())].into(),
        updated_ms: 1_700_000_000_456,
        started_ms: 1_700_000_000_123,
        client_version: 2,
        number: -1,
    };
    assert_eq!(encode_transaction(&transaction), golden["transaction-1"]);
    assert_eq!(decode_transaction(&golden["transaction-1"]), Ok(transaction.clone()));
    let before = Transaction { previous_producer_id: -1, next_producer_id: -1, client_version: 0, ..transaction };
    assert_eq!(decode_transaction(&golden["transaction-0"]), Ok(before.clone()));
    let empty = Transaction {
        producer: Producer { id: 5, epoch: 0 },
        status: TransactionStatus::Empty,
        partitions: BTreeMap::new(),
        started_ms: -1,
        ..before
    };
    assert_eq!(encode_transaction(&empty), golden["transaction-empty"]);
    assert_eq!(decode_transaction(&golden["transaction-empty"]), Ok(empty));
}

#[test]
fn the_values_of_consumer_groups_are_kafkas() {
    let golden = golden();
    let topic = |start| TopicId(uuid::Uuid::from_u64_pair(start, 0x090a_0b0c_0d0e_0f10));
    let (first, second) = (topic(0x0102_0304_0506_0708), topic(0x1102_0304_0506_0708));
    assert_eq!(decode_consumer_group(&golden["consumer-group"]), Ok((7, -5)));
    assert_eq!(encode_consumer_group(7, -5), golden["consumer-group"]);
    let (epoch, timestamp) = decode_target_epoch(&golden["consumer-target-epoch"]).unwrap();
    assert_eq!((epoch, timestamp), (6, 1_700_000_000_123));
    assert_eq!(encode_target_epoch(epoch, timestamp), golden["consumer-target-epoch"]);

    let member = MemberProfile {
        instance_id: Some("one".into()),
        client_id: "app".into(),
        client_host: "/127.0.0.1".into(),
        topics: ["in.voices".to_owned(), "out".to_owned()].into(),
        pattern: Some("in.*".into()),
        rebalance_timeout_ms: 300_000,
        assignor: Some("range".into()),
        ..MemberProfile::default()
    };
    assert_eq!(encode_consumer_member(&member), golden["consumer-member"]);
    assert_eq!(decode_consumer_member(&golden["consumer-member"]), Ok(member.clone()));
    let protocols = vec![Protocol { name: "range".into(), metadata: Bytes::from_static(&[1, 2, 3]) }];
    let classic = MemberProfile {
        instance_id: None,
        rack_id: Some("r".into()),
        pattern: None,
        assignor: None,
        classic: Some(ClassicMember { session_timeout_ms: 45_000, protocols }),
        ..member
    };
    assert_eq!(encode_consumer_member(&classic), golden["consumer-member-classic"]);
    assert_eq!(decode_consumer_member(&golden["consumer-member-classic"]), Ok(classic));

    let target = [(first, 0), (first, 1), (first, 5), (second, 2)].into();
    assert_eq!(encode_target(&target), golden["consumer-target"]);
    assert_eq!(decode_target(&golden["consumer-target"]), Ok(target));
    let current = CurrentAssignment {
        epoch: 6,
        previous_epoch: 5,
        state: MemberState::Unrevoked,
        assigned: [((first, 0), 3), ((first, 1), 4)].into(),
        revoking: [((second, 2), 2)].into(),
        ..CurrentAssignment::default()
    };
    assert_eq!(encode_current(&current), golden["consumer-current"]);
    assert_eq!(decode_current(&golden["consumer-current"]), Ok(current.clone()));
    let assigned = [((first, 0), 6), ((first, 1), 6)].into();
    let before = CurrentAssignment { assigned, revoking: Default::default(), ..current };
    assert_eq!(decode_current(&golden["consumer-current-before-4-3"]), Ok(before));
    let pattern = ResolvedPattern { topics: ["in.voices".to_owned()].into(), version: 9, timestamp: 1_700_000_000_123 };
    assert_eq!(encode_pattern(&pattern), golden["consumer-pattern"]);
    assert_eq!(decode_pattern(&golden["consumer-pattern"]), Ok(pattern));
}

#[test]
fn offsets_of_all_versions_are_read() {
    let golden = golden();
    let before_3 = CommittedOffset { leader_epoch: -1, ..offset() };
    let expire_timestamp = Some(1_700_000_600_000);
    assert_eq!(decode_offset(&golden["offset-0"]), Ok(before_3.clone()));
    assert_eq!(decode_offset(&golden["offset-1"]), Ok(CommittedOffset { expire_timestamp, ..before_3.clone() }));
    assert_eq!(decode_offset(&golden["offset-2"]), Ok(before_3));
    assert_eq!(decode_offset(&golden["offset-3"]), Ok(offset()));
    assert_eq!(decode_offset(&golden["offset-4"]), Ok(offset()));
    let topic_id = TopicId(uuid::Uuid::from_u64_pair(0x0102_0304_0506_0708, 0x090a_0b0c_0d0e_0f10));
    assert_eq!(decode_offset(&golden["offset-4-topic-id"]), Ok(CommittedOffset { topic_id, ..offset() }));
}

#[test]
fn offsets_are_written_as_kafka_4_4_writes_them() {
    let golden = golden();
    let topic_id = TopicId(uuid::Uuid::from_u64_pair(0x0102_0304_0506_0708, 0x090a_0b0c_0d0e_0f10));
    assert_eq!(encode_offset(&offset()), golden["offset-4"]);
    assert_eq!(encode_offset(&CommittedOffset { topic_id, ..offset() }), golden["offset-4-topic-id"]);
    let expiring = CommittedOffset { expire_timestamp: Some(1_700_000_600_000), ..offset() };
    assert_eq!(encode_offset(&expiring), golden["offset-1"]);
}

#[test]
fn groups_of_all_versions_are_read() {
    let golden = golden();
    let mut expected = group();
    assert_eq!(decode_group(&golden["group-4"]), Ok(expected.clone()));
    assert_eq!(decode_group(&golden["group-3"]), Ok(expected.clone()));
    expected.members[1].instance_id = None;
    assert_eq!(decode_group(&golden["group-2"]), Ok(expected.clone()));
    expected.state_timestamp = None;
    assert_eq!(decode_group(&golden["group-1"]), Ok(expected.clone()));
    for member in &mut expected.members {
        member.rebalance_timeout_ms = member.session_timeout_ms;
    }
    assert_eq!(decode_group(&golden["group-0"]), Ok(expected));
}

#[test]
fn empty_groups_of_all_versions_are_read() {
    let golden = golden();
    for version in ["empty-group-2", "empty-group-3", "empty-group-4"] {
        assert_eq!(decode_group(&golden[version]), Ok(empty_group()), "{version}");
    }
    for version in ["empty-group-0", "empty-group-1"] {
        assert_eq!(decode_group(&golden[version]), Ok(StoredGroup::default()), "{version}");
    }
}

#[test]
fn groups_are_written_as_kafka_4_4_writes_them() {
    let golden = golden();
    assert_eq!(encode_group(&group()), golden["group-3"]);
    assert_eq!(encode_group(&empty_group()), golden["empty-group-3"]);
}

#[test]
fn fields_that_a_later_kafka_adds_are_skipped() {
    let golden = golden();
    let topic_id = TopicId(uuid::Uuid::from_u64_pair(1, 2));
    assert_eq!(decode_offset(&golden["offset-4-later-field"]), Ok(CommittedOffset { topic_id, ..offset() }));
    assert_eq!(decode_group(&golden["group-4-later-field"]), Ok(group()));
}

#[test]
fn subscriptions_of_all_versions_tell_their_topics() {
    let golden = golden();
    for version in ["subscription-0", "subscription-1", "subscription-2", "subscription-3"] {
        let mut topics = Vec::new();
        subscribed_topics(&golden[version], |topic| topics.push(topic.to_owned())).unwrap();
        assert_eq!(topics, ["in.voices", "out"], "{version}");
    }
}

#[test]
fn a_record_cut_anywhere_is_rejected() {
    for (name, bytes) in golden() {
        for end in 0..bytes.len() {
            let cut = &bytes[..end];
            let rejected = match name.split('-').next().unwrap() {
                "offset" => decode_offset(cut).is_err(),
                "group" | "empty" => decode_group(cut).is_err(),
                "key" => Key::decode(cut).is_err(),
                "transaction" if name == "transaction-key" => decode_transactional_id(cut).is_err(),
                "transaction" => decode_transaction(cut).is_err(),
                "consumer" => match name {
                    "consumer-group" => decode_consumer_group(cut).is_err(),
                    "consumer-target-epoch" => decode_target_epoch(cut).is_err(),
                    "consumer-target" => decode_target(cut).is_err(),
                    "consumer-pattern" => decode_pattern(cut).is_err(),
                    name if name.starts_with("consumer-current") => decode_current(cut).is_err(),
                    _ => decode_consumer_member(cut).is_err(),
                },
                "share" => match name {
                    "share-group" => decode_share_group(cut).is_err(),
                    "share-member" => decode_share_member(cut).is_err(),
                    "share-current" => decode_share_current(cut).is_err(),
                    "share-state-key" => decode_share_key(cut).is_err(),
                    "share-state" => decode_share_state(cut).is_err(),
                    // Only the leader epoch is read.
                    _ => decode_share_leader(cut).is_err() || end >= 10,
                },
                "streams" => match name {
                    "streams-group" => decode_streams_group(cut).is_err(),
                    "streams-member" => decode_streams_member(cut).is_err(),
                    "streams-target" => decode_task_target(cut).is_err(),
                    "streams-current" => decode_streams_current(cut).is_err(),
                    _ => decode_topology(cut).is_err(),
                },
                // The bytes after the topics are not read.
                _ => subscribed_topics(cut, |_| ()).is_err() || end >= 22,
            };
            assert!(rejected, "{name} cut to {end} bytes");
        }
    }
}
