//! Moving partitions between brokers, and draining brokers.

use std::collections::BTreeSet;

use model::ErrorCode;
use tokio::time::sleep;
use wire::messages::alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic};
use wire::messages::describe_quorum_request::TopicData;
use wire::messages::describe_quorum_response::PartitionData;
use wire::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use wire::messages::{
    AlterPartitionReassignmentsRequest, BrokerId, DescribeQuorumRequest, IncrementalAlterConfigsRequest,
    ListPartitionReassignmentsRequest, TopicName,
};
use wire::{ApiKey, StrBytes};

use super::admin::Admin;
use super::connection::{NoResponse, REQUEST_TIMEOUT};
use super::contacts::metadata_request;
use crate::sim::topics::SimPartition;

/// The resource types of brokers, where a resource without a name means all of them, and of groups.
const BROKERS: i8 = 4;
const GROUPS: i8 = 32;

/// Operations on a setting. The last two are for lists.
const SET: i8 = 0;
const APPEND: i8 = 2;
const SUBTRACT: i8 = 3;

impl Admin {
    /// Requests the replicas of a partition on these brokers, or cancels a move if `replicas` is `None`. Tries once.
    pub(crate) async fn reassign(&mut self, place: &SimPartition, replicas: Option<Vec<i32>>) {
        self.try_reassign(place, replicas).await.ok(); // either outcome is allowed
    }

    async fn try_reassign(&mut self, place: &SimPartition, replicas: Option<Vec<i32>>) -> Result<(), NoResponse> {
        let brokers = replicas.map(|ids| ids.into_iter().map(BrokerId).collect());
        let partition = ReassignablePartition::default().with_partition_index(place.index).with_replicas(brokers);
        let name = TopicName(StrBytes::from_string(place.topic.name.clone()));
        let topic = ReassignableTopic::default().with_name(name).with_partitions(vec![partition]);
        let request = AlterPartitionReassignmentsRequest::default().with_topics(vec![topic]).with_timeout_ms(10_000);
        let address = self.contacts.any_broker().await;
        let (_, response) = self.contacts.call(&address, (0, i16::MAX), |_| request, REQUEST_TIMEOUT).await?;
        let answers = response.responses.iter().flat_map(|topic| &topic.partitions);
        let code = answers.map(|answer| answer.error_code).next().unwrap_or(response.error_code);
        // There may be no move to cancel, or the chosen broker may not have joined yet.
        let expected = [ErrorCode::NoReassignmentInProgress, ErrorCode::InvalidReplicaAssignment];
        if self.check_error(ApiKey::AlterPartitionReassignments, code, &expected).is_ok() {
            self.context.world.count("moves of partitions");
        }
        Ok(())
    }

    /// Returns the number of partitions that are moving. Asks one broker once.
    pub(crate) async fn count_moving_partitions(&mut self, address: &str) -> Result<usize, NoResponse> {
        let request = ListPartitionReassignmentsRequest::default().with_topics(None).with_timeout_ms(10_000);
        let (_, response) = self.contacts.call(address, (0, i16::MAX), |_| request, REQUEST_TIMEOUT).await?;
        self.check_error(ApiKey::ListPartitionReassignments, response.error_code, &[]).map_err(|_| NoResponse)?;
        Ok(response.topics.iter().map(|topic| topic.partitions.len()).sum())
    }

    /// Returns true if each shard has a leader and all of its members. Asks one broker once.
    pub(crate) async fn shards_are_whole(&mut self) -> Result<bool, NoResponse> {
        // A whole shard has one or three members. One with two members lacks the third.
        let is_whole = |shard: &PartitionData| shard.error_code == 0 && shard.current_voters.len() % 2 == 1;
        let shards = self.shards().await?;
        Ok(!shards.is_empty() && shards.iter().all(is_whole))
    }

    /// Returns the shards. Brokers describe them as partitions of a topic `__shard`, which does not exist.
    async fn shards(&mut self) -> Result<Vec<PartitionData>, NoResponse> {
        let all = TopicData::default().with_topic_name(TopicName(StrBytes::from_static_str("__shard")));
        let request = DescribeQuorumRequest::default().with_topics(vec![all]);
        let address = self.contacts.any_broker().await;
        let (_, response) = self.contacts.call(&address, (0, i16::MAX), |_| request, REQUEST_TIMEOUT).await?;
        if response.error_code != 0 {
            return Err(NoResponse);
        }
        Ok(response.topics.into_iter().flat_map(|topic| topic.partitions).collect())
    }

    /// Returns the shards of which a broker is a member. Asks one broker once.
    pub(crate) async fn shards_of(&mut self, broker: i32) -> Result<BTreeSet<String>, NoResponse> {
        let shards = self.shards().await?;
        let is_member = |shard: &&PartitionData| shard.current_voters.iter().any(|voter| voter.replica_id.0 == broker);
        Ok(shards.iter().filter(is_member).map(|shard| shard.partition_index.to_string()).collect())
    }

    /// Returns the brokers that have a replica of a partition. Asks one broker once.
    pub(crate) async fn replicas(&mut self, place: &SimPartition) -> Result<Vec<i32>, NoResponse> {
        let address = self.contacts.any_broker().await;
        let request = |_| metadata_request(&place.topic.name);
        let (_, response) = self.contacts.call(&address, (10, i16::MAX), request, REQUEST_TIMEOUT).await?;
        let topic = response.topics.first().filter(|topic| topic.topic_id == place.topic.id.0).ok_or(NoResponse)?;
        let partition = topic.partitions.iter().find(|it| it.partition_index == place.index).ok_or(NoResponse)?;
        Ok(partition.replica_nodes.iter().map(|id| id.0).collect())
    }

    /// Drains a broker, or ends its draining. Retries until the setting is changed, or the drain is rejected because
    /// there are too few other brokers.
    pub(crate) async fn drain(&mut self, broker: i32, is_drained: bool) {
        let (operation, expected) =
            if is_drained { (APPEND, &[ErrorCode::InvalidConfig][..]) } else { (SUBTRACT, &[][..]) };
        let id = broker.to_string();
        loop {
            let response = self.try_configure((BROKERS, ""), &[("drained.brokers", &id)], operation).await;
            match response.map(|code| self.check_error(ApiKey::IncrementalAlterConfigs, code, expected)) {
                Ok(Ok(())) => break,
                Ok(Err(ErrorCode::InvalidConfig)) => return,
                _ => sleep(self.rng.millis(20..200)).await,
            }
        }
        if is_drained {
            self.context.world.count("drains of brokers");
        }
    }

    /// Changes settings of a group. Retries until they are changed.
    pub(crate) async fn configure_group(&mut self, group: &str, settings: &[(&str, &str)]) {
        loop {
            let response = self.try_configure((GROUPS, group), settings, SET).await;
            if response.is_ok_and(|code| self.check_error(ApiKey::IncrementalAlterConfigs, code, &[]).is_ok()) {
                return;
            }
            sleep(self.rng.millis(20..200)).await;
        }
    }

    /// Changes settings, and returns the error code. Tries once.
    async fn try_configure(
        &mut self,
        (kind, name): (i8, &str),
        settings: &[(&str, &str)],
        operation: i8,
    ) -> Result<i16, NoResponse> {
        let setting = |(name, value): &(&str, &str)| {
            AlterableConfig::default()
                .with_name(StrBytes::from_string((*name).to_owned()))
                .with_config_operation(operation)
                .with_value(Some(StrBytes::from_string((*value).to_owned())))
        };
        let resource = AlterConfigsResource::default()
            .with_resource_type(kind)
            .with_resource_name(StrBytes::from_string(name.to_owned()))
            .with_configs(settings.iter().map(setting).collect());
        let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
        let address = self.contacts.any_broker().await;
        let (_, response) = self.contacts.call(&address, (0, i16::MAX), |_| request, REQUEST_TIMEOUT).await?;
        Ok(response.responses.first().map_or(ErrorCode::UnknownServerError.code(), |answer| answer.error_code))
    }
}
