//! Transactions: InitProducerId (key 22) with a transactional id, AddPartitionsToTxn (24), AddOffsetsToTxn (25), EndTxn
//! (26), TxnOffsetCommit (28), DescribeTransactions (65), ListTransactions (66), and what readers see.
//!
//! These scenarios also run on Apache Kafka, which must answer alike (see `main.rs`). `call` records a response for
//! this comparison, and `call_unrecorded` omits one that may differ between two runs.

use std::collections::BTreeSet;

use model::ErrorCode;
use record::{BatchBuilder, BatchView};
use wire::messages::add_partitions_to_txn_request::{AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction};
use wire::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use wire::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use wire::messages::update_features_request::FeatureUpdateKey;
use wire::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, DeleteGroupsRequest, DescribeTransactionsRequest, EndTxnRequest,
    FindCoordinatorRequest, GroupId, InitProducerIdRequest, ListGroupsRequest, ListTransactionsRequest,
    OffsetFetchRequest, ProducerId, TransactionalId, TxnOffsetCommitRequest, UpdateFeaturesRequest,
};

use crate::support::records::fill;
use crate::support::requests::{fetch, list_offsets, produce, produced, str_bytes, topic_name};
use crate::support::{Connection, Target, Topic, a_moment, error};

/// The versions in which a client sends InitProducerId, Produce, EndTxn and TxnOffsetCommit.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Versions {
    init: i16,
    produce: i16,
    end: i16,
    offsets: i16,
    /// True if the client adds partitions to its transactions itself.
    adds: bool,
}

/// Clients before KIP-890.
const OLD: Versions = Versions { init: 4, produce: 11, end: 4, offsets: 4, adds: true };

/// Clients since KIP-890. The first Produce adds a partition, and each transaction has its own producer epoch.
pub(crate) const NEW: Versions = Versions { init: 5, produce: 12, end: 5, offsets: 5, adds: false };

/// A transactional producer, as its requests.
pub(crate) struct Producer {
    pub(crate) connection: Connection,
    versions: Versions,
    id: TransactionalId,
    /// The producer id and its epoch.
    pub(crate) producer: (ProducerId, i16),
    /// The sequence number of the next record.
    sequence: i32,
}

fn transactional(id: &str) -> TransactionalId {
    TransactionalId(str_bytes(id))
}

/// Connects to the coordinator of transactions, and waits until it is ready.
async fn coordinator(target: &Target, id: &str) -> Connection {
    let mut connection = target.connect().await;
    let request = FindCoordinatorRequest::default().with_key_type(1).with_coordinator_keys(vec![str_bytes(id)]);
    while connection.call_unrecorded(6, &request).await.coordinators[0].error_code != 0 {
        a_moment().await;
    }
    connection
}

fn init(id: &str) -> InitProducerIdRequest {
    InitProducerIdRequest::default()
        .with_transactional_id(Some(transactional(id)))
        .with_transaction_timeout_ms(60_000)
        .with_producer_id(ProducerId(-1))
        .with_producer_epoch(-1)
}

impl Producer {
    pub(crate) async fn new(target: &Target, id: &str, versions: Versions) -> Producer {
        let mut connection = coordinator(target, id).await;
        let mut told = connection.call_unrecorded(versions.init, &init(id)).await;
        while error(told.error_code).is_retriable() {
            a_moment().await;
            told = connection.call_unrecorded(versions.init, &init(id)).await;
        }
        assert_eq!(error(told.error_code), ErrorCode::None);
        let producer = (told.producer_id, told.producer_epoch);
        Producer { connection, versions, id: transactional(id), producer, sequence: 0 }
    }

    async fn add(&mut self, topic: &str) -> ErrorCode {
        let topic = AddPartitionsToTxnTopic::default().with_name(topic_name(topic)).with_partitions(vec![0]);
        let transaction = AddPartitionsToTxnTransaction::default()
            .with_transactional_id(self.id.clone())
            .with_producer_id(self.producer.0)
            .with_producer_epoch(self.producer.1)
            .with_topics(vec![topic]);
        let request = AddPartitionsToTxnRequest::default().with_transactions(vec![transaction]);
        let response = self.connection.call_unrecorded(3, &request).await;
        error(response.results_by_transaction[0].topic_results[0].results_by_partition[0].partition_error_code)
    }

    /// Sends a record to partition 0, once.
    async fn try_to_send(&mut self, topic: &Topic, value: &str) -> ErrorCode {
        let (id, epoch) = self.producer;
        let batch = fill(BatchBuilder::new().producer(id.0, epoch, self.sequence).transactional(), &[value]);
        let request = produce(self.versions.produce, topic, 0, batch).with_transactional_id(Some(self.id.clone()));
        produced(&self.connection.call_unrecorded(self.versions.produce, &request).await).0
    }

    /// Sends a record to partition 0. Waits while the transaction before still ends.
    pub(crate) async fn send(&mut self, topic: &Topic, value: &str) {
        while self.versions.adds && self.add(&topic.name).await != ErrorCode::None {
            a_moment().await;
        }
        let mut sent = self.try_to_send(topic, value).await;
        while sent.is_retriable() {
            a_moment().await;
            sent = self.try_to_send(topic, value).await;
        }
        assert_eq!(sent, ErrorCode::None);
        self.sequence += 1;
    }

    /// Sends an offset of partition 0 to a group.
    async fn send_offset(&mut self, coordinator: &mut Connection, group: &GroupId, topic: &Topic, offset: i64) {
        if self.versions.adds {
            let request = AddOffsetsToTxnRequest::default()
                .with_transactional_id(self.id.clone())
                .with_producer_id(self.producer.0)
                .with_producer_epoch(self.producer.1)
                .with_group_id(group.clone());
            while error(self.connection.call_unrecorded(3, &request).await.error_code).is_retriable() {
                a_moment().await;
            }
        }
        let partition = OffsetCommitRequestPartition::default()
            .with_partition_index(0)
            .with_committed_offset(offset)
            .with_committed_metadata(Some(str_bytes("")));
        let offsets =
            OffsetCommitRequestTopic::default().with_name(topic_name(&topic.name)).with_partitions(vec![partition]);
        let request = TxnOffsetCommitRequest {
            transactional_id: self.id.clone(),
            group_id: group.clone(),
            producer_id: self.producer.0,
            producer_epoch: self.producer.1,
            generation_id: -1,
            topics: vec![offsets],
            ..TxnOffsetCommitRequest::default()
        };
        loop {
            let sent = coordinator.call_unrecorded(self.versions.offsets, &request).await;
            match error(sent.topics[0].partitions[0].error_code) {
                ErrorCode::None => break,
                retriable if retriable.is_retriable() => a_moment().await,
                rejected => panic!("{rejected:?}"),
            }
        }
    }

    pub(crate) async fn try_to_end(&mut self, commits: bool) -> ErrorCode {
        let request = EndTxnRequest::default()
            .with_transactional_id(self.id.clone())
            .with_producer_id(self.producer.0)
            .with_producer_epoch(self.producer.1)
            .with_committed(commits);
        let ended = self.connection.call_unrecorded(self.versions.end, &request).await;
        if ended.error_code == 0 && !self.versions.adds {
            (self.producer, self.sequence) = ((ended.producer_id, ended.producer_epoch), 0);
        }
        error(ended.error_code)
    }

    pub(crate) async fn end(&mut self, commits: bool) {
        while let ended = self.try_to_end(commits).await
            && ended != ErrorCode::None
        {
            assert!(ended.is_retriable(), "{ended:?}");
            a_moment().await;
        }
    }
}

/// Waits until the last stable offset is `offset`, so that `read_committed` consumers may read up to it.
async fn stable(connection: &mut Connection, topic: &Topic, offset: i64) {
    let request = list_offsets(&topic.name, 0, -1).with_isolation_level(1);
    while connection.call_unrecorded(7, &request).await.topics[0].partitions[0].offset != offset {
        a_moment().await;
    }
}

pub(crate) async fn a_committed_transaction_is_read_and_an_aborted_one_is_listed(target: Target) {
    for (name, versions) in [("old", OLD), ("new", NEW)] {
        let topic = target.topic(name).await;
        let mut producer = Producer::new(&target, &target.name(name), versions).await;
        let mut reader = target.connect().await;
        producer.send(&topic, "a").await;
        producer.send(&topic, "b").await;
        let open = reader.call(12, &fetch(12, &topic, 0, 0).with_isolation_level(1)).await;
        let open = &open.responses[0].partitions[0];
        assert_eq!((open.high_watermark, open.last_stable_offset), (2, 0));
        assert!(open.records.as_deref().unwrap_or_default().is_empty());
        // The end of a transaction is a marker in the log, which takes an offset.
        producer.end(true).await;
        stable(&mut reader, &topic, 3).await;
        producer.send(&topic, "c").await;
        producer.end(false).await;
        stable(&mut reader, &topic, 5).await;

        for start in [0, 3, 4] {
            // A response may end before the last stable offset.
            let (mut next, mut aborted) = (start, BTreeSet::new());
            while next < 5 {
                let read = reader.call_unrecorded(12, &fetch(12, &topic, 0, next).with_isolation_level(1)).await;
                let read = &read.responses[0].partitions[0];
                assert_eq!((read.high_watermark, read.last_stable_offset), (5, 5));
                aborted.extend(read.aborted_transactions.iter().flatten().map(|aborted| aborted.first_offset));
                let mut rest = read.records.as_deref().unwrap_or_default();
                while let Ok((batch, behind)) = BatchView::split_first(rest) {
                    (next, rest) = (batch.last_offset() + 1, behind);
                }
            }
            assert_eq!(aborted, BTreeSet::from([3]), "{name} from {start}");
        }
        let read = reader.call_unrecorded(12, &fetch(12, &topic, 0, 0)).await;
        assert_eq!(read.responses[0].partitions[0].aborted_transactions, None);
    }
}

pub(crate) async fn a_new_producer_fences_the_old_one(target: Target) {
    for (name, versions) in [("old", OLD), ("new", NEW)] {
        let topic = target.topic(name).await;
        let id = target.name(name);
        let mut old = Producer::new(&target, &id, versions).await;
        old.send(&topic, "lost").await;
        let mut new = Producer::new(&target, &id, versions).await;
        assert_eq!(new.producer.0, old.producer.0);
        assert!(new.producer.1 > old.producer.1);
        assert_eq!(old.try_to_end(true).await, ErrorCode::ProducerFenced);
        let sent = old.try_to_send(&topic, "late").await;
        assert_eq!(sent, ErrorCode::InvalidProducerEpoch);
        new.send(&topic, "kept").await;
        new.end(true).await;
        stable(&mut target.connect().await, &topic, 4).await;
    }
}

pub(crate) async fn a_producer_goes_on_after_its_transaction_has_timed_out(target: Target) {
    let topic = target.topic("a").await;
    let id = target.name("a");
    let mut connection = coordinator(&target, &id).await;
    let told = connection.call_unrecorded(4, &init(&id).with_transaction_timeout_ms(2_000)).await;
    assert_eq!(error(told.error_code), ErrorCode::None);
    let producer = (told.producer_id, told.producer_epoch);
    let mut late = Producer { connection, versions: OLD, id: transactional(&id), producer, sequence: 0 };
    late.send(&topic, "lost").await;
    // The marker of the abort comes some seconds later.
    stable(&mut target.connect().await, &topic, 2).await;
    assert_eq!(late.try_to_end(true).await, ErrorCode::ProducerFenced);
    let again = init(&id).with_producer_id(late.producer.0).with_producer_epoch(late.producer.1);
    let mut told = late.connection.call_unrecorded(4, &again).await;
    while error(told.error_code) == ErrorCode::ConcurrentTransactions {
        a_moment().await;
        told = late.connection.call_unrecorded(4, &again).await;
    }
    assert_eq!(error(told.error_code), ErrorCode::None);
    assert_eq!((told.producer_id, told.producer_epoch), (late.producer.0, late.producer.1 + 1));
    (late.producer, late.sequence) = ((told.producer_id, told.producer_epoch), 0);
    late.send(&topic, "kept").await;
    late.end(true).await;
    stable(&mut target.connect().await, &topic, 4).await;
}

pub(crate) async fn transactions_need_no_level_of_their_feature(target: Target) {
    let level = |level| {
        let update = FeatureUpdateKey::default().with_feature(str_bytes("transaction.version"));
        let update = update.with_max_version_level(level).with_upgrade_type(if level == 0 { 3 } else { 1 });
        UpdateFeaturesRequest::default().with_timeout_ms(30_000).with_feature_updates(vec![update])
    };
    let mut connection = target.connect().await;
    assert_eq!(error(connection.call(2, &level(0)).await.error_code), ErrorCode::None);
    let topic = target.topic("a").await;
    let mut producer = Producer::new(&target, &target.name("a"), OLD).await;
    producer.send(&topic, "a").await;
    producer.end(true).await;
    stable(&mut connection, &topic, 2).await;
    assert_eq!(error(connection.call(2, &level(2)).await.error_code), ErrorCode::None);
}

pub(crate) async fn what_is_not_part_of_a_transaction_is_rejected(target: Target) {
    let topic = target.topic("a").await;
    let mut old = Producer::new(&target, &target.name("old"), OLD).await;
    let rejected = old.try_to_send(&topic, "not added").await;
    assert_eq!(rejected, ErrorCode::TransactionAbortable);
    assert_eq!(old.add(&target.name("nobody")).await, ErrorCode::UnknownTopicOrPartition);
    assert_eq!(old.try_to_end(true).await, ErrorCode::InvalidTxnState, "nothing was begun");

    let mut new = Producer::new(&target, &target.name("new"), NEW).await;
    assert_eq!(new.try_to_end(true).await, ErrorCode::InvalidTxnState, "nothing was begun");
    let epoch = new.producer.1;
    assert_eq!(new.try_to_end(false).await, ErrorCode::None);
    assert_eq!(new.producer.1, epoch + 1, "an abort gives a new epoch");
    new.producer.0 = ProducerId(999_999);
    let mut rejected = new.try_to_end(true).await;
    while rejected == ErrorCode::ConcurrentTransactions {
        a_moment().await; // Kafka still tells the partitions of the abort
        rejected = new.try_to_end(true).await;
    }
    assert_eq!(rejected, ErrorCode::InvalidProducerIdMapping);
}

pub(crate) async fn the_timeout_has_bounds(target: Target) {
    let mut connection = coordinator(&target, &target.name("a")).await;
    for timeout_ms in [-1, 0, 900_001] {
        for version in 0..=5 {
            let request = init(&target.name("a")).with_transaction_timeout_ms(timeout_ms);
            let rejected = connection.call(version, &request).await;
            assert_eq!(error(rejected.error_code), ErrorCode::InvalidTransactionTimeout);
        }
    }
}

pub(crate) async fn offsets_count_when_their_transaction_is_committed(target: Target) {
    let topic = target.topic("a").await;
    for (name, versions) in [("old", OLD), ("new", NEW)] {
        let group = GroupId(str_bytes(&target.name(name)));
        let mut coordinator = target.coordinator(&group).await;
        let mut producer = Producer::new(&target, &target.name(name), versions).await;
        for (offset, commits) in [(7, true), (9, false)] {
            producer.send_offset(&mut coordinator, &group, &topic, offset).await;
            let wanted =
                OffsetFetchRequestTopics::default().with_name(topic_name(&topic.name)).with_partition_indexes(vec![0]);
            let wanted =
                OffsetFetchRequestGroup::default().with_group_id(group.clone()).with_topics(Some(vec![wanted]));
            let request = OffsetFetchRequest::default().with_groups(vec![wanted]).with_require_stable(true);
            let open = coordinator.call_unrecorded(8, &request).await;
            let open = &open.groups[0].topics[0].partitions[0];
            assert_eq!(error(open.error_code), ErrorCode::UnstableOffsetCommit);
            producer.end(commits).await;
            loop {
                let found = coordinator.call_unrecorded(8, &request).await;
                let found = &found.groups[0].topics[0].partitions[0];
                if found.error_code == 0 {
                    assert_eq!(found.committed_offset, 7, "{name}");
                    break;
                }
                a_moment().await;
            }
        }
    }
}

pub(crate) async fn a_deleted_group_does_not_come_back_when_a_transaction_is_committed(target: Target) {
    let (topic, group) = (target.topic("a").await, GroupId(str_bytes(&target.name("g"))));
    let mut coordinator = target.coordinator(&group).await;
    let mut producer = Producer::new(&target, &target.name("a"), NEW).await;
    producer.send_offset(&mut coordinator, &group, &topic, 7).await;
    let delete = DeleteGroupsRequest::default().with_groups_names(vec![group.clone()]);
    // Tidelog deletes the group once the transaction has ended.
    let mut deleted = error(coordinator.call_unrecorded(2, &delete).await.results[0].error_code);
    producer.end(true).await;
    while deleted != ErrorCode::None {
        assert!(deleted.is_retriable(), "{deleted:?}");
        a_moment().await;
        deleted = error(coordinator.call_unrecorded(2, &delete).await.results[0].error_code);
    }
    // The end of the next transaction comes after that of the first.
    producer.send(&topic, "x").await;
    producer.end(true).await;
    stable(&mut target.connect().await, &topic, 2).await;
    let listed = coordinator.call_unrecorded(4, &ListGroupsRequest::default()).await;
    assert!(listed.groups.iter().all(|listed| listed.group_id != group));
}

pub(crate) async fn transactions_are_described_and_listed(target: Target) {
    let topic = target.topic("a").await;
    let id = target.name("a");
    let mut producer = Producer::new(&target, &id, NEW).await;
    producer.send(&topic, "x").await;
    let describe = DescribeTransactionsRequest::default()
        .with_transactional_ids(vec![transactional(&id), transactional("nobody")]);
    let described = producer.connection.call_unrecorded(0, &describe).await;
    let state = &described.transaction_states[0];
    assert_eq!((error(state.error_code), &*state.transaction_state), (ErrorCode::None, "Ongoing"));
    assert_eq!(
        (state.producer_id, state.producer_epoch, state.transaction_timeout_ms),
        (producer.producer.0, producer.producer.1, 60_000)
    );
    assert_eq!((state.topics[0].topic.as_str(), &state.topics[0].partitions[..]), (topic.name.as_str(), &[0][..]));
    assert_eq!(error(described.transaction_states[1].error_code), ErrorCode::TransactionalIdNotFound);

    let all = || ListTransactionsRequest::default().with_duration_filter(-1);
    for (request, is_listed) in [
        (all().with_producer_id_filters(vec![producer.producer.0]), true),
        (all().with_state_filters(vec![str_bytes("Ongoing"), str_bytes("Odd")]), true),
        (all().with_state_filters(vec![str_bytes("Empty")]), false),
        (all().with_duration_filter(3_600_000), false),
        (all().with_transactional_id_pattern(Some(str_bytes(&format!("{id}|x+")))), true),
        (all().with_transactional_id_pattern(Some(str_bytes("other"))), false),
    ] {
        let listed = producer.connection.call_unrecorded(2, &request).await;
        let found = listed.transaction_states.iter().any(|state| *state.transactional_id == *id);
        assert_eq!((error(listed.error_code), found), (ErrorCode::None, is_listed), "{request:?}");
        assert_eq!(listed.unknown_state_filters.len(), usize::from(request.state_filters.len() == 2));
    }
    // An id without a transaction counts as old.
    let idle = Producer::new(&target, &target.name("idle"), NEW).await.producer.0;
    let listed = all().with_duration_filter(3_600_000).with_producer_id_filters(vec![idle]);
    assert_eq!(producer.connection.call_unrecorded(2, &listed).await.transaction_states.len(), 1);
    let rejected = producer.connection.call(2, &all().with_transactional_id_pattern(Some(str_bytes("(")))).await;
    assert_eq!(error(rejected.error_code), ErrorCode::InvalidRegularExpression);
    producer.end(true).await;
}

scenarios! {
    a_committed_transaction_is_read_and_an_aborted_one_is_listed
    a_deleted_group_does_not_come_back_when_a_transaction_is_committed
    a_new_producer_fences_the_old_one
    a_producer_goes_on_after_its_transaction_has_timed_out
    transactions_need_no_level_of_their_feature
    offsets_count_when_their_transaction_is_committed
    the_timeout_has_bounds
    transactions_are_described_and_listed
    what_is_not_part_of_a_transaction_is_rejected
}
