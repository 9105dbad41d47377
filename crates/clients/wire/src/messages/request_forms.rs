//! Converts requests whose old versions have some values in other fields. Decoding moves them to the new fields, and
//! encoding moves them back.

use std::mem::{replace, take};

use kafka_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTransaction;
use kafka_protocol::messages::delete_topics_request::DeleteTopicState;
use kafka_protocol::messages::leave_group_request::MemberIdentity;
use kafka_protocol::messages::offset_fetch_request::{
    OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics,
};

use super::by_crate::Forms;
use super::*;

/// The values of `upgrade_type` in UpdateFeatures.
const UPGRADE: i8 = 1;
const SAFE_DOWNGRADE: i8 = 2;

/// The resource type of client metrics subscriptions.
const CLIENT_METRICS: i8 = 16;

/// Version 0 asks for all topics with an empty list, later versions with null.
impl Forms for MetadataRequest {
    const OLD_UP_TO: i16 = 0;

    fn upgrade(&mut self) {
        self.topics = self.topics.take().filter(|topics| !topics.is_empty());
    }

    fn downgrade(&mut self, _version: i16) {
        self.topics.get_or_insert_default();
    }
}

/// A client can ask for the documentation of settings from version 3 (KIP-569).
impl Forms for DescribeConfigsRequest {
    const OLD_UP_TO: i16 = 2;

    fn downgrade(&mut self, _version: i16) {
        self.include_documentation = false;
    }
}

/// The replica's id is in a struct from version 15 (KIP-903).
impl Forms for FetchRequest {
    const OLD_UP_TO: i16 = 14;

    fn upgrade(&mut self) {
        self.replica_state.replica_id = replace(&mut self.replica_id, BrokerId(-1));
    }

    fn downgrade(&mut self, _version: i16) {
        self.replica_id = take(&mut self.replica_state).replica_id;
    }
}

/// Up to version 7 there is only one group.
impl Forms for OffsetFetchRequest {
    const OLD_UP_TO: i16 = 7;

    fn upgrade(&mut self) {
        let to_new = |topic: OffsetFetchRequestTopic| {
            OffsetFetchRequestTopics::default()
                .with_name(topic.name)
                .with_partition_indexes(topic.partition_indexes)
                .with_unknown_tagged_fields(topic.unknown_tagged_fields)
        };
        let topics = self.topics.replace(Vec::new()).map(|topics| topics.into_iter().map(to_new).collect());
        let group = OffsetFetchRequestGroup::default().with_group_id(take(&mut self.group_id)).with_topics(topics);
        self.groups = vec![group];
    }

    fn downgrade(&mut self, _version: i16) {
        let to_old = |topic: OffsetFetchRequestTopics| {
            OffsetFetchRequestTopic::default()
                .with_name(topic.name)
                .with_partition_indexes(topic.partition_indexes)
                .with_unknown_tagged_fields(topic.unknown_tagged_fields)
        };
        if let Some(group) = take(&mut self.groups).into_iter().next() {
            self.group_id = group.group_id;
            self.topics = group.topics.map(|topics| topics.into_iter().map(to_old).collect());
        }
    }
}

/// Up to version 3 there is only one key.
impl Forms for FindCoordinatorRequest {
    const OLD_UP_TO: i16 = 3;

    fn upgrade(&mut self) {
        self.coordinator_keys = vec![take(&mut self.key)];
    }

    fn downgrade(&mut self, _version: i16) {
        if let Some(key) = take(&mut self.coordinator_keys).into_iter().next() {
            self.key = key;
        }
    }
}

/// Up to version 3 there is only one transaction.
impl Forms for AddPartitionsToTxnRequest {
    const OLD_UP_TO: i16 = 3;

    fn upgrade(&mut self) {
        let transaction = AddPartitionsToTxnTransaction::default()
            .with_transactional_id(take(&mut self.v3_and_below_transactional_id))
            .with_producer_id(take(&mut self.v3_and_below_producer_id))
            .with_producer_epoch(take(&mut self.v3_and_below_producer_epoch))
            .with_topics(take(&mut self.v3_and_below_topics));
        self.transactions = vec![transaction];
    }

    fn downgrade(&mut self, _version: i16) {
        if let Some(transaction) = take(&mut self.transactions).into_iter().next() {
            self.v3_and_below_transactional_id = transaction.transactional_id;
            self.v3_and_below_producer_id = transaction.producer_id;
            self.v3_and_below_producer_epoch = transaction.producer_epoch;
            self.v3_and_below_topics = transaction.topics;
        }
    }
}

/// Up to version 2 there is only one member.
impl Forms for LeaveGroupRequest {
    const OLD_UP_TO: i16 = 2;

    fn upgrade(&mut self) {
        self.members = vec![MemberIdentity::default().with_member_id(take(&mut self.member_id))];
    }

    fn downgrade(&mut self, _version: i16) {
        if let Some(member) = take(&mut self.members).into_iter().next() {
            self.member_id = member.member_id;
        }
    }
}

/// Up to version 5 there are only topic names.
impl Forms for DeleteTopicsRequest {
    const OLD_UP_TO: i16 = 5;

    fn upgrade(&mut self) {
        let by_name = |name| DeleteTopicState::default().with_name(Some(name));
        self.topics = take(&mut self.topic_names).into_iter().map(by_name).collect();
    }

    fn downgrade(&mut self, _version: i16) {
        if !self.topics.is_empty() {
            self.topic_names = take(&mut self.topics).into_iter().filter_map(|topic| topic.name).collect();
        }
    }
}

/// Version 0 specifies only whether a downgrade is allowed, not whether it may lose data.
impl Forms for UpdateFeaturesRequest {
    const OLD_UP_TO: i16 = 0;

    fn upgrade(&mut self) {
        for update in &mut self.feature_updates {
            update.upgrade_type = if take(&mut update.allow_downgrade) { SAFE_DOWNGRADE } else { UPGRADE };
        }
    }

    fn downgrade(&mut self, _version: i16) {
        for update in &mut self.feature_updates {
            update.allow_downgrade = replace(&mut update.upgrade_type, UPGRADE) != UPGRADE;
        }
    }
}

/// Version 0 asks only for client metrics subscriptions (KIP-714).
impl Forms for ListConfigResourcesRequest {
    const OLD_UP_TO: i16 = 0;

    fn upgrade(&mut self) {
        self.resource_types = vec![CLIENT_METRICS];
    }

    fn downgrade(&mut self, _version: i16) {
        self.resource_types.retain(|kind| *kind != CLIENT_METRICS);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::encode_request;

    #[test]
    fn a_broker_without_documentation_is_not_asked_for_it() {
        let encode = |version, wanted| {
            let request = DescribeConfigsRequest::default().with_include_documentation(wanted);
            encode_request(version, 1, None, &request).unwrap().to_bytes()
        };
        assert_eq!(encode(2, true), encode(2, false));
        assert_ne!(encode(3, true), encode(3, false));
    }
}
