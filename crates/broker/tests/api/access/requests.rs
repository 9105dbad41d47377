//! One request of each API, to compare with Kafka which of them a user may send. A new API gets a line here, too.

use std::fmt::Debug;

use model::ErrorCode;
use security::ResourceType;
use wire::messages::add_partitions_to_txn_request::{AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction};
use wire::messages::alter_configs_request::{AlterConfigsResource, AlterableConfig};
use wire::messages::alter_replica_log_dirs_request::{AlterReplicaLogDir, AlterReplicaLogDirTopic};
use wire::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use wire::messages::alter_user_scram_credentials_request::ScramCredentialDeletion;
use wire::messages::create_partitions_request::CreatePartitionsTopic;
use wire::messages::create_topics_request::CreatableTopic;
use wire::messages::delete_acls_request::DeleteAclsFilter;
use wire::messages::delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic;
use wire::messages::delete_topics_request::DeleteTopicState;
use wire::messages::describe_configs_request::DescribeConfigsResource;
use wire::messages::describe_producers_request::TopicRequest;
use wire::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use wire::messages::describe_user_scram_credentials_request::UserName;
use wire::messages::offset_delete_request::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic};
use wire::messages::offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic};
use wire::messages::update_features_request::FeatureUpdateKey;
use wire::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use wire::messages::*;

use super::acl;
use crate::consumer_group_heartbeat::join as join_consumer_group;
use crate::incremental_alter_configs::{BROKER, DELETE, GROUP, SET, TOPIC, change, request as alter};
use crate::offset_commit::commit;
use crate::offset_fetch::fetch_offsets;
use crate::support::groups::{heartbeat, join, leave, sync};
use crate::support::records::batch;
use crate::support::requests::{delete_records, fetch, list_offsets, metadata, produce, str_bytes, topic_name};
use crate::support::{Connection, Target, Topic, a_moment, error};
use crate::{describe_log_dirs, streams_group_heartbeat};

/// The id of a member of a share group. Kafka takes only a UUID in its own form.
const MEMBER: &str = "bWVtYmVyLW9mLWEtdGVhbQ";

/// The names that the requests are about.
pub(super) struct Names {
    pub(super) topic: Topic,
    pub(super) group: String,
    pub(super) transaction: String,
}

/// Sends a request, and notes the error codes in the response.
async fn ask<R: Request>(connection: &mut Connection, version: i16, request: R) -> String
where
    R::Response: Debug,
{
    let response = format!("{:?}", connection.call_unrecorded(version, &request).await);
    let codes = response.split("error_code: ").skip(1);
    let codes: Vec<&str> = codes.map(|rest| rest.split([',', ' ']).next().unwrap_or_default()).collect();
    let line = format!("{:?} {version}: {}", R::API, codes.join(" "));
    connection.record(line.clone());
    line
}

async fn ask_about_topics(connection: &mut Connection, names: &Names) {
    let Names { topic, group, .. } = names;
    let name = || topic_name(&topic.name);
    ask(connection, 12, produce(12, topic, 0, batch(&["a"]))).await;
    ask(connection, 13, produce(13, topic, 0, batch(&["a"]))).await;
    ask(connection, 12, fetch(12, topic, 0, 0)).await;
    ask(connection, 13, fetch(13, topic, 0, 0)).await;
    ask(connection, 7, list_offsets(&topic.name, 0, -1)).await;
    ask(connection, 12, metadata(&[&topic.name])).await;
    ask(connection, 12, metadata(&[&format!("{}-missing", topic.name)])).await;
    let epoch = OffsetForLeaderPartition::default().with_partition(0).with_current_leader_epoch(-1);
    let epoch = OffsetForLeaderTopic::default().with_topic(name()).with_partitions(vec![epoch]);
    ask(connection, 4, OffsetForLeaderEpochRequest::default().with_replica_id(BrokerId(-1)).with_topics(vec![epoch]))
        .await;
    let producers = TopicRequest::default().with_name(name()).with_partition_indexes(vec![0]);
    ask(connection, 0, DescribeProducersRequest::default().with_topics(vec![producers])).await;
    ask(connection, 2, delete_records(&topic.name, 0, 0)).await;
    let more = CreatePartitionsTopic::default().with_name(name()).with_count(1).with_assignments(None);
    ask(connection, 3, CreatePartitionsRequest::default().with_topics(vec![more]).with_timeout_ms(30_000)).await;
    for (kind, name) in [(TOPIC, topic.name.as_str()), (BROKER, "1"), (GROUP, group)] {
        let resource = DescribeConfigsResource::default().with_resource_type(kind).with_resource_name(str_bytes(name));
        let resource = resource.with_configuration_keys(Some(Vec::new()));
        ask(connection, 4, DescribeConfigsRequest::default().with_resources(vec![resource])).await;
    }
    ask(connection, 1, alter(vec![change(TOPIC, &topic.name, &[("retention.ms", SET, Some("99999999"))])])).await;
    let setting =
        AlterableConfig::default().with_name(str_bytes("retention.ms")).with_value(Some(str_bytes("99999999")));
    let resource = AlterConfigsResource::default().with_resource_type(TOPIC).with_resource_name(str_bytes(&topic.name));
    let settings = AlterConfigsRequest::default().with_resources(vec![resource.with_configs(vec![setting])]);
    ask(connection, 2, settings.with_validate_only(true)).await;
    let described = describe_topic_partitions_request::TopicRequest::default().with_name(name());
    let described = DescribeTopicPartitionsRequest::default().with_topics(vec![described]);
    ask(connection, 0, described.with_response_partition_limit(10)).await;
    let moved = AlterReplicaLogDirTopic::default().with_name(name()).with_partitions(vec![0]);
    let moved = AlterReplicaLogDir::default().with_path(str_bytes("/nowhere")).with_topics(vec![moved]);
    ask(connection, 2, AlterReplicaLogDirsRequest::default().with_dirs(vec![moved])).await;
    let new = CreatableTopic::default().with_name(name()).with_num_partitions(1).with_replication_factor(1);
    ask(connection, 7, CreateTopicsRequest::default().with_topics(vec![new]).with_timeout_ms(30_000)).await;
}

async fn ask_about_groups(connection: &mut Connection, names: &Names) {
    let Names { topic, group, .. } = names;
    let id = || GroupId(str_bytes(group));
    let coordinator = FindCoordinatorRequest::default().with_coordinator_keys(vec![str_bytes(group)]);
    ask(connection, 4, coordinator).await;
    ask(connection, 3, FindCoordinatorRequest::default().with_key(str_bytes(group))).await;
    ask(connection, 9, join(group, "")).await;
    ask(connection, 5, sync(group, "unknown", 1, &[])).await;
    ask(connection, 4, heartbeat(group, "unknown", 1)).await;
    ask(connection, 5, leave(group, &[("unknown", None)])).await;
    ask(connection, 9, commit(9, group, topic, 0, 5)).await;
    ask(connection, 9, fetch_offsets(9, group, Some(&[(topic, 0)]))).await;
    ask(connection, 7, fetch_offsets(7, group, Some(&[(topic, 0)]))).await;
    ask(connection, 5, DescribeGroupsRequest::default().with_groups(vec![id()])).await;
    ask(connection, 0, ConsumerGroupDescribeRequest::default().with_group_ids(vec![id()])).await;
    ask(connection, 0, join_consumer_group(&format!("{group}-2"), "", &[&topic.name])).await;
    let partition = OffsetDeleteRequestPartition::default().with_partition_index(0);
    let offsets =
        OffsetDeleteRequestTopic::default().with_name(topic_name(&topic.name)).with_partitions(vec![partition]);
    ask(connection, 0, OffsetDeleteRequest::default().with_group_id(id()).with_topics(vec![offsets])).await;
    ask(connection, 2, DeleteGroupsRequest::default().with_groups_names(vec![GroupId(str_bytes("missing"))])).await;
}

/// Asks for a share group and a group of Kafka Streams, although the group is of another kind.
async fn ask_about_other_groups(connection: &mut Connection, names: &Names) {
    let Names { topic, group, .. } = names;
    let id = || GroupId(str_bytes(group));
    let (name, session) = (|| topic_name(&topic.name), || (Some(str_bytes(group)), Some(str_bytes(MEMBER))));
    let heartbeat = ShareGroupHeartbeatRequest::default().with_group_id(id()).with_member_id(str_bytes(MEMBER));
    ask(connection, 1, heartbeat.with_member_epoch(5)).await;
    ask(connection, 1, ShareGroupDescribeRequest::default().with_group_ids(vec![id()])).await;
    let (group_id, member_id) = session();
    ask(connection, 1, ShareFetchRequest { group_id, member_id, share_session_epoch: 5, ..Default::default() }).await;
    let (group_id, member_id) = session();
    ask(
        connection,
        1,
        ShareAcknowledgeRequest::default()
            .with_group_id(group_id.map(Into::into))
            .with_member_id(member_id)
            .with_share_session_epoch(5),
    )
    .await;
    let offsets = DescribeShareGroupOffsetsRequestGroup::default().with_group_id(id()).with_topics(None);
    ask(connection, 0, DescribeShareGroupOffsetsRequest::default().with_groups(vec![offsets])).await;
    let offsets = AlterShareGroupOffsetsRequestTopic::default().with_topic_name(name());
    let offsets = offsets.with_partitions(vec![AlterShareGroupOffsetsRequestPartition::default()]);
    ask(connection, 0, AlterShareGroupOffsetsRequest::default().with_group_id(id()).with_topics(vec![offsets])).await;
    let offsets = DeleteShareGroupOffsetsRequestTopic::default().with_topic_name(name());
    ask(connection, 0, DeleteShareGroupOffsetsRequest::default().with_group_id(id()).with_topics(vec![offsets])).await;
    ask(connection, 1, streams_group_heartbeat::stay(group, "unknown", 5)).await;
    let group_ids = vec![str_bytes(group)];
    ask(connection, 1, StreamsGroupDescribeRequest { group_ids, ..StreamsGroupDescribeRequest::default() }).await;
}

async fn ask_about_transactions(connection: &mut Connection, names: &Names) {
    let id = || TransactionalId(str_bytes(&names.transaction));
    let producer = InitProducerIdRequest::default().with_transactional_id(None);
    ask(connection, 4, producer.with_producer_id(ProducerId(-1)).with_producer_epoch(-1)).await;
    let coordinator = FindCoordinatorRequest::default().with_key_type(1).with_coordinator_keys(vec![id().0]);
    ask(connection, 4, coordinator).await;
    ask(connection, 0, DescribeTransactionsRequest::default().with_transactional_ids(vec![id()])).await;
    ask(connection, 3, EndTxnRequest::default().with_transactional_id(id()).with_producer_id(ProducerId(7))).await;
    let offsets = AddOffsetsToTxnRequest::default().with_transactional_id(id()).with_producer_id(ProducerId(7));
    ask(connection, 3, offsets.with_group_id(GroupId(str_bytes(&names.group)))).await;
    let topic = AddPartitionsToTxnTopic::default().with_name(topic_name(&names.topic.name)).with_partitions(vec![0]);
    let added = AddPartitionsToTxnTransaction::default().with_transactional_id(id()).with_topics(vec![topic]);
    let added = added.with_producer_id(ProducerId(7));
    ask(connection, 3, AddPartitionsToTxnRequest::default().with_transactions(vec![added])).await;
    let offsets = TxnOffsetCommitRequest {
        transactional_id: id(),
        group_id: GroupId(str_bytes(&names.group)),
        producer_id: ProducerId(7),
        generation_id: -1,
        topics: commit(8, &names.group, &names.topic, 0, 5).topics,
        ..TxnOffsetCommitRequest::default()
    };
    ask(connection, 3, offsets).await;
    ask(connection, 1, ListTransactionsRequest::default()).await;
    let topic =
        WritableTxnMarkerTopic::default().with_name(topic_name(&names.topic.name)).with_partition_indexes(vec![0]);
    let marker = WritableTxnMarker::default().with_producer_id(ProducerId(7)).with_topics(vec![topic]);
    let markers = vec![marker];
    ask(connection, 1, WriteTxnMarkersRequest::default().with_markers(markers)).await;
}

/// Waits until the coordinator of a transactional id is ready.
pub(super) async fn wait_for_transactions(target: &Target, id: &str) {
    let mut connection = target.connect().await;
    let find = FindCoordinatorRequest::default().with_key_type(1).with_coordinator_keys(vec![str_bytes(id)]);
    while connection.call_unrecorded(4, &find).await.coordinators[0].error_code != 0 {
        a_moment().await;
    }
    let producer = InitProducerIdRequest::default().with_transactional_id(None);
    let producer = producer.with_producer_id(ProducerId(-1)).with_producer_epoch(-1);
    while connection.call_unrecorded(4, &producer).await.error_code != 0 {
        a_moment().await;
    }
    let describe = DescribeTransactionsRequest::default().with_transactional_ids(vec![TransactionalId(str_bytes(id))]);
    let unknown = ErrorCode::TransactionalIdNotFound;
    while error(connection.call_unrecorded(0, &describe).await.transaction_states[0].error_code) != unknown {
        a_moment().await;
    }
}

async fn ask_about_the_cluster(connection: &mut Connection, user: &str) {
    ask(connection, 1, DescribeClusterRequest::default()).await;
    ask(
        connection,
        3,
        DescribeAclsRequest::default()
            .with_resource_type_filter(2)
            .with_pattern_type_filter(3)
            .with_operation(1)
            .with_permission_type(1),
    )
    .await;
    let rule = acl(ResourceType::Topic, "never", user);
    ask(connection, 3, CreateAclsRequest::default().with_creations(vec![rule])).await;
    let filter = DeleteAclsFilter::default().with_resource_type_filter(2).with_pattern_type_filter(3);
    let filter = filter.with_resource_name_filter(Some(str_bytes("nothing"))).with_operation(1).with_permission_type(1);
    ask(connection, 3, DeleteAclsRequest::default().with_filters(vec![filter])).await;
    let described = UserName::default().with_name(str_bytes(user));
    ask(connection, 0, DescribeUserScramCredentialsRequest::default().with_users(Some(vec![described]))).await;
    let part = alter_client_quotas_request::EntityData::default().with_entity_type(str_bytes("user"));
    let part = part.with_entity_name(Some(str_bytes(user)));
    let quota = alter_client_quotas_request::EntryData::default().with_entity(vec![part]);
    ask(connection, 1, AlterClientQuotasRequest::default().with_entries(vec![quota])).await;
    ask(connection, 1, DescribeClientQuotasRequest::default().with_strict(true)).await;
    ask(connection, 0, ListPartitionReassignmentsRequest::default().with_topics(None).with_timeout_ms(30_000)).await;
    ask(connection, 0, AlterPartitionReassignmentsRequest::default().with_timeout_ms(30_000)).await;
    ask(connection, 2, ElectLeadersRequest::default().with_topic_partitions(Some(Vec::new())).with_timeout_ms(30_000))
        .await;
    ask(connection, 0, ListConfigResourcesRequest::default()).await;
    ask(connection, 1, alter(vec![change(BROKER, "", &[("log.retention.ms", DELETE, None)])])).await;
    ask(connection, 4, describe_log_dirs::request(&[])).await;
    let partition = describe_quorum_request::PartitionData::default();
    let quorum = describe_quorum_request::TopicData::default().with_topic_name(topic_name("__cluster_metadata"));
    ask(connection, 2, DescribeQuorumRequest::default().with_topics(vec![quorum.with_partitions(vec![partition])]))
        .await;
    ask(connection, 0, UnregisterBrokerRequest::default().with_broker_id(BrokerId(99))).await;
    let feature = FeatureUpdateKey::default().with_feature(str_bytes("nothing")).with_max_version_level(1);
    let features = UpdateFeaturesRequest::default().with_feature_updates(vec![feature.with_upgrade_type(1)]);
    ask(connection, 1, features.with_timeout_ms(30_000).with_validate_only(true)).await;
    let nobody = ScramCredentialDeletion::default().with_name(str_bytes("nobody")).with_mechanism(2);
    ask(connection, 0, AlterUserScramCredentialsRequest::default().with_deletions(vec![nobody])).await;
    ask(connection, 5, ListGroupsRequest::default()).await;
}

/// Asks about delegation tokens, which everybody may do who has logged in.
async fn ask_about_tokens(connection: &mut Connection) {
    ask(connection, 3, CreateDelegationTokenRequest::default().with_max_lifetime_ms(-1)).await;
    ask(connection, 2, RenewDelegationTokenRequest::default().with_hmac(b"unknown"[..].into())).await;
    ask(connection, 2, ExpireDelegationTokenRequest::default().with_hmac(b"unknown"[..].into())).await;
    ask(connection, 3, DescribeDelegationTokenRequest::default().with_owners(Some(Vec::new()))).await;
}

/// Sends a request of each API. Those of ApiVersions, SASL and telemetry need no right.
pub(super) async fn ask_for_everything(connection: &mut Connection, names: &Names, user: &str) {
    ask_about_topics(connection, names).await;
    ask_about_groups(connection, names).await;
    ask_about_other_groups(connection, names).await;
    ask_about_transactions(connection, names).await;
    ask_about_the_cluster(connection, user).await;
    ask_about_tokens(connection).await;
    let topic = DeleteTopicState::default().with_name(Some(topic_name(&names.topic.name)));
    ask(connection, 6, DeleteTopicsRequest::default().with_topics(vec![topic]).with_timeout_ms(30_000)).await;
}
