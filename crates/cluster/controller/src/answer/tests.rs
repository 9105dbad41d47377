//! The bytes of the responses between brokers, which must stay as they are.

use std::sync::Arc;

use model::{ErrorCode, RaftGroupId, TopicId, TopicName};
use uuid::Uuid;

use super::*;
use crate::image::{PartitionImage, TopicImage};

fn topic() -> Arc<TopicImage> {
    let configs = [("retention.ms".to_owned(), "1000".to_owned())].into();
    let partitions = vec![PartitionImage { base_epoch: 4, ..PartitionImage::new(RaftGroupId(2)) }];
    let name = TopicName::parse("orders").unwrap();
    Arc::new(TopicImage { id: TopicId(Uuid::from_u128(1)), name, partitions, configs, mirror: None })
}

fn applied(outcome: Result<Outcome, Rejection>) -> CommandResponse {
    CommandResponse::Applied(Applied { index: 300, outcome })
}

/// One answer of each kind, one outcome of each sort, and their bytes in version 1. Brokers of different versions
/// exchange these bytes.
fn golden() -> Vec<(CommandResponse, &'static [u8])> {
    let rejection = || Rejection::new(ErrorCode::TopicAlreadyExists, "no");
    vec![
        (CommandResponse::NotLeader(NotLeader { leader: Some(BrokerId(3)) }), b"\x01\x02\x81\xa6leader\x03"),
        (CommandResponse::NotLeader(NotLeader { leader: None }), b"\x01\x02\x81\xa6leader\xc0"),
        (CommandResponse::Unknown(Unknown { reason: "late".into() }), b"\x01\x03\x81\xa6reason\xa4late"),
        (
            applied(Err(rejection())),
            b"\x01\x01\x82\xa5index\xcd\x01,\xa7outcome\x81\xa3Err\x82\xa4code$\xa7message\xa2no",
        ),
        (applied(Ok(Outcome::Bootstrapped)), b"\x01\x01\x82\xa5index\xcd\x01,\xa7outcome\x81\xa2Ok\xacbootstrapped"),
        (
            applied(Ok(Outcome::BrokerRegistered { epoch: 7 })),
            b"\x01\x01\x82\xa5index\xcd\x01,\xa7outcome\x81\xa2Ok\x81\xb1broker_registered\x81\xa5epoch\x07",
        ),
        (applied(Ok(Outcome::BrokerFenced)), b"\x01\x01\x82\xa5index\xcd\x01,\xa7outcome\x81\xa2Ok\xadbroker_fenced"),
        (
            applied(Ok(Outcome::Shards(vec![vec![RaftGroupId(1), RaftGroupId(2)]]))),
            b"\x01\x01\x82\xa5index\xcd\x01,\xa7outcome\x81\xa2Ok\x81\xa6shards\x91\x92\x01\x02",
        ),
        (
            applied(Ok(Outcome::TopicsCreated(vec![Ok(topic()), Err(rejection())]))),
            b"\x01\x01\x82\xa5index\xcd\x01,\xa7outcome\x81\xa2Ok\x81\xaetopics_created\x92\x81\xa2Ok\x84\xa2id\
              \xc4\x10\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\xa4name\xa6orders\xaapartit\
              ions\x91\x82\xa5shard\x02\xaabase_epoch\x04\xa7configs\x81\xacretention.ms\xa41000\x81\xa3Err\x82\
              \xa4code$\xa7message\xa2no",
        ),
        (
            applied(Ok(Outcome::TopicsDeleted(vec![]))),
            b"\x01\x01\x82\xa5index\xcd\x01,\xa7outcome\x81\xa2Ok\x81\xaetopics_deleted\x90",
        ),
        (
            applied(Ok(Outcome::PartitionsCreated(vec![]))),
            b"\x01\x01\x82\xa5index\xcd\x01,\xa7outcome\x81\xa2Ok\x81\xb2partitions_created\x90",
        ),
        (
            applied(Ok(Outcome::PartitionsMoving(vec![Ok(())]))),
            b"\x01\x01\x82\xa5index\xcd\x01,\xa7outcome\x81\xa2Ok\x81\xb1partitions_moving\x91\x81\xa2Ok\xc0",
        ),
        (
            applied(Ok(Outcome::PartitionsMoved(vec![Ok(())]))),
            b"\x01\x01\x82\xa5index\xcd\x01,\xa7outcome\x81\xa2Ok\x81\xb0partitions_moved\x91\x81\xa2Ok\xc0",
        ),
        (
            applied(Ok(Outcome::Settings(vec![Ok(()), Err(rejection())]))),
            b"\x01\x01\x82\xa5index\xcd\x01,\xa7outcome\x81\xa2Ok\x81\xa8settings\x92\x81\xa2Ok\xc0\x81\xa3Err\x82\
              \xa4code$\xa7message\xa2no",
        ),
        (
            applied(Ok(Outcome::ProducerIds(1000..2000))),
            b"\x01\x01\x82\xa5index\xcd\x01,\xa7outcome\x81\xa2Ok\x81\xacproducer_ids\x82\xa5start\xcd\x03\xe8\xa3\
              end\xcd\x07\xd0",
        ),
        (
            applied(Ok(Outcome::FeaturesSet { epoch: 9 })),
            b"\x01\x01\x82\xa5index\xcd\x01,\xa7outcome\x81\xa2Ok\x81\xacfeatures_set\x81\xa5epoch\t",
        ),
        (
            applied(Ok(Outcome::BrokerUnregistered)),
            b"\x01\x01\x82\xa5index\xcd\x01,\xa7outcome\x81\xa2Ok\xb3broker_unregistered",
        ),
        (applied(Ok(Outcome::BrokerDrained)), b"\x01\x01\x82\xa5index\xcd\x01,\xa7outcome\x81\xa2Ok\xaebroker_drained"),
        (
            applied(Ok(Outcome::MembersChanged(vec![Ok(())]))),
            b"\x01\x01\x82\xa5index\xcd\x01,\xa7outcome\x81\xa2Ok\x81\xafmembers_changed\x91\x81\xa2Ok\xc0",
        ),
        (
            applied(Ok(Outcome::ControllersSet)),
            b"\x01\x01\x82\xa5index\xcd\x01,\xa7outcome\x81\xa2Ok\xafcontrollers_set",
        ),
        (
            applied(Ok(Outcome::BrokerId(BrokerId(4)))),
            b"\x01\x01\x82\xa5index\xcd\x01,\xa7outcome\x81\xa2Ok\x81\xa9broker_id\x04",
        ),
        (
            applied(Ok(Outcome::ShardsRemoved(vec![Ok(())]))),
            b"\x01\x01\x82\xa5index\xcd\x01,\xa7outcome\x81\xa2Ok\x81\xaeshards_removed\x91\x81\xa2Ok\xc0",
        ),
        (
            applied(Ok(Outcome::UsersChanged(vec![Ok(())]))),
            b"\x01\x01\x82\xa5index\xcd\x01,\xa7outcome\x81\xa2Ok\x81\xadusers_changed\x91\x81\xa2Ok\xc0",
        ),
        (applied(Ok(Outcome::AclsChanged)), b"\x01\x01\x82\xa5index\xcd\x01,\xa7outcome\x81\xa2Ok\xacacls_changed"),
        (applied(Ok(Outcome::TokensChanged)), b"\x01\x01\x82\xa5index\xcd\x01,\xa7outcome\x81\xa2Ok\xaetokens_changed"),
        (
            applied(Ok(Outcome::TopologyChanged(Err(amqp_routing::ChangeError::NoQueue)))),
            b"\x01\x01\x82\xa5index\xcd\x01,\xa7outcome\x81\xa2Ok\x81\xb0topology_changed\x81\xa3Err\xa8no_queue",
        ),
        (applied(Ok(Outcome::QuotasChanged)), b"\x01\x01\x82\xa5index\xcd\x01,\xa7outcome\x81\xa2Ok\xaequotas_changed"),
    ]
}

#[test]
fn responses_hold_these_bytes() {
    for (answer, bytes) in golden() {
        let written = answer.encode();
        assert_eq!(written.escape_ascii().to_string(), bytes.escape_ascii().to_string(), "{answer:?}");
        assert_eq!(CommandResponse::decode(bytes), Ok(answer));
    }
}

#[test]
fn a_response_cut_short_anywhere_is_an_error() {
    for (_, bytes) in golden() {
        for end in 0..bytes.len() {
            CommandResponse::decode(&bytes[..end]).unwrap_err();
        }
    }
}

#[test]
fn responses_of_a_newer_build_are_rejected_with_the_reason() {
    let rejected = |answer: &[u8]| CommandResponse::decode(answer).unwrap_err().to_string();
    let newer = "a controller's answer has format version 2, this build reads up to 1: start a newer build";
    assert_eq!(rejected(&[2, 1, 0x80]), newer);
    assert_eq!(rejected(&[1, 9, 0x80]), "a controller's response is of the unknown kind 9: start a newer build");
    assert!(rejected(b"\x01\x01\x82\xa5index\x01\xa7outcome\x81\xa2Ok\xa8tomorrow").contains("tomorrow"));
}
