//! One file for each API that is served, named for it. A file has what changed in each version, the guard, and the
//! handler. The guard checks the client's permissions before the handler runs ([`crate::guards`]). Handlers hold no
//! state. They read the cluster image and the partitions, and propose entries.
//!
//! Requests and responses have the newest form of their API, whatever version the client speaks ([`wire::messages`]).
//!
//! Each file begins with what changed for clients in each version of its API. Versions that are missing there changed
//! only the encoding, the waits of clients over their quota, or something that makes no difference here.
//!
//! Responses are as in Kafka: the scenarios in `crates/broker/tests/api` run on Apache Kafka, too (`tests/like_kafka`).
//!
//! A new API also needs its versions in [`wire::APIS`]. "Add an API" in `docs/contributing.md` has all steps.

use wire::{ApiKey, Malformed};

use crate::request::answer::RawRequest;
use crate::request::error::Close;
use crate::request::response::PendingResponse;

pub(crate) mod add_offsets_to_txn;
pub(crate) mod add_partitions_to_txn;
pub(crate) mod alter_client_quotas;
pub(crate) mod alter_configs;
pub(crate) mod alter_partition_reassignments;
pub(crate) mod alter_replica_log_dirs;
pub(crate) mod alter_share_group_offsets;
pub(crate) mod alter_user_scram_credentials;
pub(crate) mod api_versions;
pub(crate) mod consumer_group_describe;
pub(crate) mod consumer_group_heartbeat;
pub(crate) mod create_acls;
pub(crate) mod create_delegation_token;
pub(crate) mod create_partitions;
pub(crate) mod create_topics;
pub(crate) mod delete_acls;
pub(crate) mod delete_groups;
pub(crate) mod delete_records;
pub(crate) mod delete_share_group_offsets;
pub(crate) mod delete_topics;
pub(crate) mod describe_acls;
pub(crate) mod describe_client_quotas;
pub(crate) mod describe_cluster;
pub(crate) mod describe_configs;
pub(crate) mod describe_delegation_token;
pub(crate) mod describe_groups;
pub(crate) mod describe_log_dirs;
pub(crate) mod describe_producers;
pub(crate) mod describe_quorum;
pub(crate) mod describe_share_group_offsets;
pub(crate) mod describe_topic_partitions;
pub(crate) mod describe_transactions;
pub(crate) mod describe_user_scram_credentials;
pub(crate) mod elect_leaders;
pub(crate) mod end_txn;
pub(crate) mod expire_delegation_token;
pub(crate) mod fetch;
pub(crate) mod find_coordinator;
pub(crate) mod get_telemetry_subscriptions;
pub(crate) mod heartbeat;
pub(crate) mod incremental_alter_configs;
pub(crate) mod init_producer_id;
pub(crate) mod join_group;
pub(crate) mod leave_group;
pub(crate) mod list_config_resources;
pub(crate) mod list_groups;
pub(crate) mod list_offsets;
pub(crate) mod list_partition_reassignments;
pub(crate) mod list_transactions;
pub(crate) mod metadata;
pub(crate) mod offset_commit;
pub(crate) mod offset_delete;
pub(crate) mod offset_fetch;
pub(crate) mod offset_for_leader_epoch;
pub(crate) mod produce;
pub(crate) mod push_telemetry;
pub(crate) mod renew_delegation_token;
pub(crate) mod sasl_authenticate;
pub(crate) mod sasl_handshake;
pub(crate) mod share_acknowledge;
pub(crate) mod share_fetch;
pub(crate) mod share_group_describe;
pub(crate) mod share_group_heartbeat;
pub(crate) mod streams_group_describe;
pub(crate) mod streams_group_heartbeat;
pub(crate) mod streams_group_topology_description_update;
pub(crate) mod sync_group;
pub(crate) mod txn_offset_commit;
pub(crate) mod unregister_broker;
pub(crate) mod update_features;
pub(crate) mod write_txn_markers;

/// Defines `handle`, which passes a request to the guard and the handler in the file of its API.
macro_rules! handlers {
    ($($api:ident $file:ident)*) => {
        /// Starts the handler of a request.
        pub(crate) fn handle(request: RawRequest) -> Result<PendingResponse, Close> {
            match request.header.api {
                $(ApiKey::$api => request.answer($file::guard, $file::handle),)*
                other => Err(Close::Malformed(Malformed::UnknownApi(other.code()))),
            }
        }
    };
}

handlers! {
    AddOffsetsToTxn add_offsets_to_txn
    AddPartitionsToTxn add_partitions_to_txn
    AlterClientQuotas alter_client_quotas
    AlterConfigs alter_configs
    AlterPartitionReassignments alter_partition_reassignments
    AlterReplicaLogDirs alter_replica_log_dirs
    AlterShareGroupOffsets alter_share_group_offsets
    AlterUserScramCredentials alter_user_scram_credentials
    ApiVersions api_versions
    ConsumerGroupDescribe consumer_group_describe
    ConsumerGroupHeartbeat consumer_group_heartbeat
    CreateAcls create_acls
    CreateDelegationToken create_delegation_token
    CreatePartitions create_partitions
    CreateTopics create_topics
    DeleteAcls delete_acls
    DeleteGroups delete_groups
    DeleteRecords delete_records
    DeleteShareGroupOffsets delete_share_group_offsets
    DeleteTopics delete_topics
    DescribeAcls describe_acls
    DescribeClientQuotas describe_client_quotas
    DescribeCluster describe_cluster
    DescribeConfigs describe_configs
    DescribeDelegationToken describe_delegation_token
    DescribeGroups describe_groups
    DescribeLogDirs describe_log_dirs
    DescribeProducers describe_producers
    DescribeQuorum describe_quorum
    DescribeShareGroupOffsets describe_share_group_offsets
    DescribeTopicPartitions describe_topic_partitions
    DescribeTransactions describe_transactions
    DescribeUserScramCredentials describe_user_scram_credentials
    ElectLeaders elect_leaders
    EndTxn end_txn
    ExpireDelegationToken expire_delegation_token
    Fetch fetch
    FindCoordinator find_coordinator
    GetTelemetrySubscriptions get_telemetry_subscriptions
    Heartbeat heartbeat
    IncrementalAlterConfigs incremental_alter_configs
    InitProducerId init_producer_id
    JoinGroup join_group
    LeaveGroup leave_group
    ListConfigResources list_config_resources
    ListGroups list_groups
    ListOffsets list_offsets
    ListPartitionReassignments list_partition_reassignments
    ListTransactions list_transactions
    Metadata metadata
    OffsetCommit offset_commit
    OffsetDelete offset_delete
    OffsetFetch offset_fetch
    OffsetForLeaderEpoch offset_for_leader_epoch
    PushTelemetry push_telemetry
    RenewDelegationToken renew_delegation_token
    SaslAuthenticate sasl_authenticate
    SaslHandshake sasl_handshake
    ShareAcknowledge share_acknowledge
    ShareFetch share_fetch
    ShareGroupDescribe share_group_describe
    ShareGroupHeartbeat share_group_heartbeat
    StreamsGroupDescribe streams_group_describe
    StreamsGroupHeartbeat streams_group_heartbeat
    StreamsGroupTopologyDescriptionUpdate streams_group_topology_description_update
    SyncGroup sync_group
    TxnOffsetCommit txn_offset_commit
    UnregisterBroker unregister_broker
    UpdateFeatures update_features
    WriteTxnMarkers write_txn_markers
}
