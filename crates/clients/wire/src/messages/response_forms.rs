//! Converts responses whose old versions have some values in other fields, or not at all.
//!
//! Only fields that Kafka's definitions do not mark as "ignorable" are handled here. The crate drops the others itself,
//! but refuses to encode these if they are set.

use std::mem::take;

use kafka_protocol::messages::add_partitions_to_txn_response::AddPartitionsToTxnResult;
use kafka_protocol::messages::find_coordinator_response::Coordinator;
use kafka_protocol::messages::offset_fetch_response::{
    OffsetFetchResponseGroup, OffsetFetchResponsePartition, OffsetFetchResponsePartitions, OffsetFetchResponseTopic,
    OffsetFetchResponseTopics,
};

use super::by_crate::Forms;
use super::*;

/// Kafka's value of `authorized_operations` if the client did not request them.
const NOT_REQUESTED: i32 = i32::MIN;

impl Forms for FetchResponse {
    fn downgrade(&mut self, version: i16) {
        if version < 7 {
            self.session_id = 0;
        }
        if version < 11 {
            let partitions = self.responses.iter_mut().flat_map(|topic| &mut topic.partitions);
            partitions.for_each(|partition| partition.preferred_read_replica = BrokerId(-1));
        }
    }
}

/// The first version that includes a token's requester, who may differ from its owner (KIP-373).
const REQUESTERS_SINCE: i16 = 3;

impl Forms for CreateDelegationTokenResponse {
    fn downgrade(&mut self, version: i16) {
        if version < REQUESTERS_SINCE {
            self.token_requester_principal_type = crate::StrBytes::default();
            self.token_requester_principal_name = crate::StrBytes::default();
        }
    }
}

impl Forms for DescribeDelegationTokenResponse {
    fn downgrade(&mut self, version: i16) {
        if version < REQUESTERS_SINCE {
            for token in &mut self.tokens {
                token.token_requester_principal_type = crate::StrBytes::default();
                token.token_requester_principal_name = crate::StrBytes::default();
            }
        }
    }
}

impl Forms for ListOffsetsResponse {
    fn downgrade(&mut self, version: i16) {
        if version < 4 {
            let partitions = self.topics.iter_mut().flat_map(|topic| &mut topic.partitions);
            partitions.for_each(|partition| partition.leader_epoch = -1);
        }
    }
}

/// Only versions 8 to 10 have the authorized operations of the cluster.
impl Forms for MetadataResponse {
    fn downgrade(&mut self, version: i16) {
        if !(8..=10).contains(&version) {
            self.cluster_authorized_operations = NOT_REQUESTED;
        }
        if version < 8 {
            self.topics.iter_mut().for_each(|topic| topic.topic_authorized_operations = NOT_REQUESTED);
        }
    }
}

/// Up to version 7 there is only one group. In version 1 the group's error is repeated for each partition.
impl Forms for OffsetFetchResponse {
    const OLD_UP_TO: i16 = 7;

    fn upgrade(&mut self) {
        let topics = take(&mut self.topics).into_iter().map(to_new).collect();
        self.groups =
            vec![OffsetFetchResponseGroup::default().with_topics(topics).with_error_code(take(&mut self.error_code))];
    }

    fn downgrade(&mut self, version: i16) {
        if version > Self::OLD_UP_TO {
            return;
        }
        let Some(group) = take(&mut self.groups).into_iter().next() else { return };
        self.error_code = group.error_code;
        self.topics = group.topics.into_iter().map(to_old).collect();
        if version == 1 && self.error_code != 0 {
            for partition in self.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
                partition.error_code = self.error_code;
                partition.committed_offset = -1;
                partition.metadata = Some(crate::StrBytes::default());
            }
        }
    }
}

fn to_new(topic: OffsetFetchResponseTopic) -> OffsetFetchResponseTopics {
    let partitions = topic.partitions.into_iter().map(|partition| {
        OffsetFetchResponsePartitions::default()
            .with_partition_index(partition.partition_index)
            .with_committed_offset(partition.committed_offset)
            .with_committed_leader_epoch(partition.committed_leader_epoch)
            .with_metadata(partition.metadata)
            .with_error_code(partition.error_code)
    });
    OffsetFetchResponseTopics::default().with_name(topic.name).with_partitions(partitions.collect())
}

fn to_old(topic: OffsetFetchResponseTopics) -> OffsetFetchResponseTopic {
    let partitions = topic.partitions.into_iter().map(|partition| {
        OffsetFetchResponsePartition::default()
            .with_partition_index(partition.partition_index)
            .with_committed_offset(partition.committed_offset)
            .with_committed_leader_epoch(partition.committed_leader_epoch)
            .with_metadata(partition.metadata)
            .with_error_code(partition.error_code)
    });
    OffsetFetchResponseTopic::default().with_name(topic.name).with_partitions(partitions.collect())
}

/// Up to version 3 there is only one coordinator.
impl Forms for FindCoordinatorResponse {
    const OLD_UP_TO: i16 = 3;

    fn upgrade(&mut self) {
        let coordinator = Coordinator::default()
            .with_node_id(take(&mut self.node_id))
            .with_host(take(&mut self.host))
            .with_port(take(&mut self.port))
            .with_error_code(take(&mut self.error_code))
            .with_error_message(self.error_message.take());
        self.coordinators = vec![coordinator];
    }

    fn downgrade(&mut self, version: i16) {
        if version > Self::OLD_UP_TO {
            return;
        }
        if let Some(coordinator) = take(&mut self.coordinators).into_iter().next() {
            self.node_id = coordinator.node_id;
            self.host = coordinator.host;
            self.port = coordinator.port;
            self.error_code = coordinator.error_code;
            self.error_message = coordinator.error_message;
        }
    }
}

/// Up to version 3 there is only one transaction.
impl Forms for AddPartitionsToTxnResponse {
    const OLD_UP_TO: i16 = 3;

    fn upgrade(&mut self) {
        let topics = take(&mut self.results_by_topic_v3_and_below);
        self.results_by_transaction = vec![AddPartitionsToTxnResult::default().with_topic_results(topics)];
    }

    fn downgrade(&mut self, version: i16) {
        if version > Self::OLD_UP_TO {
            return;
        }
        let transaction = take(&mut self.results_by_transaction).into_iter().next();
        self.results_by_topic_v3_and_below =
            transaction.map(|transaction| transaction.topic_results).unwrap_or_default();
        self.error_code = 0;
    }
}

/// The producer gets its new epoch from version 5 on (KIP-890).
impl Forms for EndTxnResponse {
    fn downgrade(&mut self, version: i16) {
        if version < 5 {
            self.producer_id = ProducerId(-1);
            self.producer_epoch = -1;
        }
    }
}

/// A group without a protocol has an empty protocol name before version 7, and null from then on.
impl Forms for JoinGroupResponse {
    fn downgrade(&mut self, version: i16) {
        if version < 7 {
            self.protocol_name.get_or_insert_default();
        }
        if version < 9 {
            self.skip_assignment = false;
        }
    }
}

/// Up to version 2 there is only one member, and its error is the response's top-level error.
impl Forms for LeaveGroupResponse {
    fn downgrade(&mut self, version: i16) {
        if version > 2 {
            return;
        }
        if let Some(member) = take(&mut self.members).into_iter().next()
            && self.error_code == 0
        {
            self.error_code = member.error_code;
        }
    }
}

impl Forms for DescribeGroupsResponse {
    fn downgrade(&mut self, version: i16) {
        for group in &mut self.groups {
            if version < 3 {
                group.authorized_operations = NOT_REQUESTED;
            }
            if version < 6 {
                group.error_message = None;
            }
        }
    }
}

/// The fields for open transactions are part of two-phase commit (KIP-939), which is not served.
impl Forms for InitProducerIdResponse {
    fn downgrade(&mut self, version: i16) {
        if version < 6 {
            self.ongoing_txn_producer_id = ProducerId(-1);
            self.ongoing_txn_producer_epoch = -1;
        }
    }
}

impl Forms for DescribeConfigsResponse {
    fn downgrade(&mut self, version: i16) {
        if version < 3 {
            for setting in self.results.iter_mut().flat_map(|result| &mut result.configs) {
                setting.config_type = 0;
                setting.documentation = None;
            }
        }
    }
}

impl Forms for DescribeClusterResponse {
    fn downgrade(&mut self, version: i16) {
        if version < 1 {
            self.endpoint_type = 1; // brokers
        }
        if version < 2 {
            self.brokers.iter_mut().for_each(|broker| broker.is_fenced = false);
        }
    }
}

impl Forms for ElectLeadersResponse {
    fn downgrade(&mut self, version: i16) {
        if version < 1 {
            self.error_code = 0;
        }
    }
}

/// Error messages, directory ids and node endpoints exist from version 2 (KIP-853), and timestamps from version 1
/// (KIP-836).
impl Forms for DescribeQuorumResponse {
    fn downgrade(&mut self, version: i16) {
        if version >= 2 {
            return;
        }
        self.error_message = None;
        self.nodes.clear();
        for partition in self.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
            partition.error_message = None;
            for replica in partition.current_voters.iter_mut().chain(&mut partition.observers) {
                replica.replica_directory_id = uuid::Uuid::nil();
                if version < 1 {
                    replica.last_fetch_timestamp = -1;
                    replica.last_caught_up_timestamp = -1;
                }
            }
        }
    }
}

/// The type of a member exists from version 1.
impl Forms for ConsumerGroupDescribeResponse {
    fn downgrade(&mut self, version: i16) {
        if version < 1 {
            for member in self.groups.iter_mut().flat_map(|group| &mut group.members) {
                member.member_type = -1; // the default, which stands for an unknown type
            }
        }
    }
}
