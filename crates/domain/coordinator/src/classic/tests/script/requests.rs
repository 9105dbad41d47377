//! Builds the requests of a script from its words.

use bytes::Bytes;
use model::TopicId;
use uuid::Uuid;

use super::Membership;
use crate::request::*;

/// The words after a command.
pub(super) struct Args<'a>(pub(super) &'a [&'a str]);

impl<'a> Args<'a> {
    pub(super) fn get(&self, name: &str) -> Option<&'a str> {
        self.0.iter().filter_map(|arg| arg.split_once('=')).find(|(key, _)| *key == name).map(|(_, value)| value)
    }

    pub(super) fn has(&self, flag: &str) -> bool {
        self.0.contains(&flag)
    }

    pub(super) fn number(&self, name: &str, default: i32) -> i32 {
        self.get(name).map_or(default, |value| value.parse().unwrap())
    }
}

pub(super) fn join(who: &str, membership: Membership, args: &Args<'_>) -> Request {
    let protocol = |text: &str| {
        let (name, metadata) = text.split_once(':').unwrap_or((text, ""));
        Protocol { name: name.into(), metadata: Bytes::copy_from_slice(metadata.as_bytes()) }
    };
    let protocols = args.get("protocols").unwrap_or("range").split(',').filter(|name| !name.is_empty());
    Request::Join(JoinRequest {
        group: "g".into(),
        member_id: membership.id,
        instance_id: membership.instance_id,
        client_id: who.into(),
        client_host: "/127.0.0.1".into(),
        session_timeout_ms: args.number("session", 10_000),
        rebalance_timeout_ms: args.number("rebalance", 20_000),
        protocol_type: args.get("type").unwrap_or("consumer").into(),
        protocols: protocols.map(protocol).collect(),
        member_id_required: args.has("v4"),
        can_skip_assignment: args.has("v9"),
        reason: None,
    })
}

pub(super) fn heartbeat(membership: Membership) -> Request {
    let Membership { id: member_id, instance_id, generation, .. } = membership;
    Request::Heartbeat(HeartbeatRequest { group: "g".into(), member_id, instance_id, generation })
}

pub(super) fn leave(members: Vec<(String, Option<String>)>) -> Request {
    let leaving = |(member_id, instance_id)| LeavingMember { member_id, instance_id, reason: None };
    Request::Leave(LeaveRequest { group: "g".into(), members: members.into_iter().map(leaving).collect() })
}

pub(super) fn commit(membership: Membership, args: &Args<'_>) -> Request {
    let metadata = args.get("meta");
    let topic = |arg: &&str| {
        let (partition, offset) = arg.split_once('=')?;
        let (topic, partition) = partition.rsplit_once('-')?;
        let partition = CommitPartition {
            partition: partition.parse().unwrap(),
            offset: offset.parse().unwrap(),
            leader_epoch: -1,
            metadata: metadata.map(str::to_owned),
        };
        Some(CommitTopic { name: topic.into(), id: topic_id(args.get("of")), partitions: vec![partition] })
    };
    Request::Commit(CommitRequest {
        group: "g".into(),
        member_id: membership.id,
        instance_id: membership.instance_id,
        generation: membership.generation,
        retention_ms: args.get("retention").map(|value| value.parse().unwrap()),
        knows_group_id_not_found: args.has("v9"),
        topics: args.0.iter().filter_map(topic).collect(),
        transaction: None,
    })
}

pub(super) fn topic_id(number: Option<&str>) -> TopicId {
    number.map_or(TopicId::NIL, |number| TopicId(Uuid::from_u128(number.parse().unwrap())))
}

pub(super) fn delete_offsets(args: &Args<'_>) -> Request {
    let topic = |arg: &&str| {
        let (topic, partition) = arg.rsplit_once('-').unwrap();
        (topic.to_owned(), vec![partition.parse().unwrap()])
    };
    Request::DeleteOffsets(DeleteOffsetsRequest { group: "g".into(), topics: args.0.iter().map(topic).collect() })
}
