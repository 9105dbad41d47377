//! ShareFetch (key 78) and ShareAcknowledge (key 79).
//!
//! These scenarios also run on Apache Kafka, which must answer alike (see `main.rs`). `call` records a response for
//! this comparison, and `call_unrecorded` omits one that may differ between two runs.

use std::time::Duration;

use model::ErrorCode;
use tokio::time::Instant;
use wire::messages::share_acknowledge_request::{
    AcknowledgePartition, AcknowledgeTopic, AcknowledgementBatch as Acknowledged,
};
use wire::messages::share_fetch_request::{AcknowledgementBatch, FetchPartition, FetchTopic};
use wire::messages::share_fetch_response::PartitionData;
use wire::messages::{ShareAcknowledgeRequest, ShareFetchRequest, ShareFetchResponse};

use crate::incremental_alter_configs::{DONE, GROUP, SET, alter};
use crate::share_group_heartbeat::{MEMBER, join, settle, stay};
use crate::support::requests::{append, metadata, str_bytes};
use crate::support::{Connection, Target, Topic, a_moment, error};

/// The newest version of the API.
const NEWEST: i16 = 2;

// The types of acknowledgements.
pub(crate) const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;

/// A member of a share group that reads the only partition of a topic.
pub(crate) struct Sharer {
    pub(crate) connection: Connection,
    group: String,
    topic: Topic,
    version: i16,
    /// The number of the next request in the share session. 0 opens a session.
    session_epoch: i32,
    max_records: i32,
    min_bytes: i32,
    max_wait: Duration,
}

impl Sharer {
    /// Joins a new group, which begins with the first record.
    pub(crate) async fn join(target: &Target, group: &str, topic: &Topic, version: i16) -> Sharer {
        let mut connection = target.coordinator(group).await;
        let earliest = [("share.auto.offset.reset", SET, Some("earliest"))];
        assert_eq!(alter(&mut connection, GROUP, group, &earliest).await, DONE);
        settle(&mut connection, &join(group, MEMBER, &[&topic.name])).await;
        Sharer {
            connection,
            group: group.to_owned(),
            topic: topic.clone(),
            version,
            session_epoch: 0,
            max_records: 100,
            min_bytes: 1,
            max_wait: Duration::from_millis(500),
        }
    }

    /// Builds a ShareFetch that also acknowledges records: the offset of each, and the type of its acknowledgement.
    fn request(&self, acknowledgements: &[(i64, i8)]) -> ShareFetchRequest {
        let batch = |(offset, kind): &(i64, i8)| {
            AcknowledgementBatch::default()
                .with_first_offset(*offset)
                .with_last_offset(*offset)
                .with_acknowledge_types(vec![*kind])
        };
        let batches = acknowledgements.iter().map(batch).collect();
        let partition = FetchPartition::default().with_acknowledgement_batches(batches);
        ShareFetchRequest {
            group_id: Some(str_bytes(&self.group)),
            member_id: Some(str_bytes(MEMBER)),
            share_session_epoch: self.session_epoch,
            max_wait_ms: self.max_wait.as_millis() as i32,
            min_bytes: self.min_bytes,
            max_bytes: 1 << 20,
            max_records: self.max_records,
            batch_size: 100,
            topics: vec![FetchTopic::default().with_topic_id(self.topic.id).with_partitions(vec![partition])],
            ..ShareFetchRequest::default()
        }
    }

    async fn ask(&mut self, acknowledgements: &[(i64, i8)]) -> ShareFetchResponse {
        let response = self.connection.call_unrecorded(self.version, &self.request(acknowledgements)).await;
        self.session_epoch += 1;
        response
    }

    /// Acknowledges records, and fetches until there are others. Returns the first and last offset of each run of
    /// records, and the number of their deliveries. Kafka begins with a partition after its first answer.
    pub(crate) async fn take(&mut self, acknowledgements: &[(i64, i8)]) -> Vec<(i64, i64, i16)> {
        let mut response = self.ask(acknowledgements).await;
        loop {
            assert_eq!(error(response.error_code), ErrorCode::None, "{response:?}");
            let all = response.responses.iter().flat_map(|topic| &topic.partitions).map(|partition| &partition.data);
            for data in all {
                assert_eq!((data.error_code, data.acknowledge_error_code), (0, 0), "{data:?}");
                if !data.acquired_records.is_empty() {
                    self.connection.record(format!("{:?}", data.acquired_records));
                    let runs = data.acquired_records.iter();
                    return runs.map(|run| (run.first_offset, run.last_offset, run.delivery_count)).collect();
                }
            }
            response = self.ask(&[]).await;
        }
    }

    /// Acknowledges a record by ShareAcknowledge. Returns the error of the request, and that of the partition.
    async fn acknowledge(&mut self, offset: i64, kind: i8) -> (ErrorCode, ErrorCode) {
        let batch = Acknowledged::default().with_first_offset(offset).with_last_offset(offset);
        let partition = AcknowledgePartition::default()
            .with_acknowledgement_batches(vec![batch.with_acknowledge_types(vec![kind])]);
        let topic = AcknowledgeTopic::default().with_topic_id(self.topic.id).with_partitions(vec![partition]);
        let request = ShareAcknowledgeRequest::default()
            .with_group_id(Some(str_bytes(&self.group).into()))
            .with_member_id(Some(str_bytes(MEMBER)))
            .with_share_session_epoch(self.session_epoch)
            .with_topics(vec![topic]);
        let response = self.connection.call_unrecorded(self.version, &request).await;
        let partition = response.responses.first().map_or(0, |topic| topic.partitions[0].error_code);
        let errors = (error(response.error_code), error(partition));
        self.connection.record(format!("{errors:?}"));
        if errors.0 == ErrorCode::None {
            self.session_epoch += 1;
        }
        errors
    }

    /// Ends the session, if there is one, and leaves the group.
    pub(crate) async fn leave(mut self) -> Connection {
        let last = ShareFetchRequest {
            share_session_epoch: -1,
            max_wait_ms: 0,
            min_bytes: 0,
            max_bytes: 0,
            max_records: 0,
            topics: Vec::new(),
            ..self.request(&[])
        };
        if self.session_epoch > 0 {
            assert_eq!(self.connection.call_unrecorded(self.version, &last).await.error_code, 0);
        }
        self.connection.call_unrecorded(1, &stay(&self.group, MEMBER, -1)).await;
        self.connection
    }
}

pub(crate) async fn records_come_again_until_they_are_accepted_or_rejected(target: Target) {
    for version in 1..=NEWEST {
        let topic = target.topic(&format!("a{version}")).await;
        let mut sharer = Sharer::join(&target, &target.name(&format!("g{version}")), &topic, version).await;
        append(&mut sharer.connection, &topic, 0, &[&["a", "b", "c"]]).await;
        assert_eq!(sharer.take(&[]).await, [(0, 2, 1)]);
        assert_eq!(sharer.take(&[(0, ACCEPT), (1, RELEASE), (2, REJECT)]).await, [(1, 1, 2)]);
        assert_eq!(sharer.acknowledge(1, ACCEPT).await, (ErrorCode::None, ErrorCode::None));
        append(&mut sharer.connection, &topic, 0, &[&["d"]]).await;
        assert_eq!(sharer.take(&[]).await, [(3, 3, 1)]);
    }
}

pub(crate) async fn a_record_that_the_member_does_not_have_is_rejected(target: Target) {
    let topic = target.topic("a").await;
    let mut sharer = Sharer::join(&target, &target.name("g"), &topic, NEWEST).await;
    append(&mut sharer.connection, &topic, 0, &[&["a", "b"]]).await;
    sharer.take(&[]).await;
    assert_eq!(sharer.acknowledge(7, ACCEPT).await, (ErrorCode::None, ErrorCode::InvalidRequest));
    assert_eq!(sharer.acknowledge(1, ACCEPT).await, (ErrorCode::None, ErrorCode::None));
    assert_eq!(sharer.acknowledge(1, ACCEPT).await, (ErrorCode::None, ErrorCode::InvalidRecordState));
    let data = |response: ShareFetchResponse| -> PartitionData { response.responses[0].partitions[0].data.clone() };
    let rejected = data(sharer.ask(&[(1, RELEASE)]).await);
    assert_eq!(error(rejected.acknowledge_error_code), ErrorCode::InvalidRecordState);
}

pub(crate) async fn each_request_of_a_session_has_its_number(target: Target) {
    let topic = target.topic("a").await;
    let mut sharer = Sharer::join(&target, &target.name("g"), &topic, NEWEST).await;
    sharer.session_epoch = 1;
    assert_eq!(sharer.acknowledge(0, ACCEPT).await.0, ErrorCode::ShareSessionNotFound);
    assert_eq!(error(sharer.ask(&[]).await.error_code), ErrorCode::ShareSessionNotFound);
    sharer.session_epoch = 0;
    assert_eq!(sharer.acknowledge(0, ACCEPT).await.0, ErrorCode::InvalidShareSessionEpoch);
    assert_eq!(error(sharer.ask(&[(0, ACCEPT)]).await.error_code), ErrorCode::InvalidRequest);
    sharer.session_epoch = 0;
    assert_eq!(error(sharer.ask(&[]).await.error_code), ErrorCode::None);
    sharer.session_epoch = 5;
    assert_eq!(error(sharer.ask(&[]).await.error_code), ErrorCode::InvalidShareSessionEpoch);
}

pub(crate) async fn a_group_locks_no_more_records_than_it_may(target: Target) {
    let (group, topic) = (target.name("g"), target.topic("a").await);
    let mut sharer = Sharer::join(&target, &group, &topic, NEWEST).await;
    let limit = [("share.partition.max.record.locks", SET, Some("100"))];
    assert_eq!(alter(&mut sharer.connection, GROUP, &group, &limit).await, DONE);
    for _ in 0..5 {
        append(&mut sharer.connection, &topic, 0, &[&["x"; 40]]).await;
    }
    sharer.max_records = 1_000;
    let taken = sharer.take(&[]).await;
    assert_eq!(taken.iter().map(|(first, last, _)| last - first + 1).sum::<i64>(), 120, "whole batches");
}

pub(crate) async fn a_member_waits_for_min_bytes_but_not_beyond_its_time(target: Target) {
    let topic = target.topic("a").await;
    let mut sharer = Sharer::join(&target, &target.name("g"), &topic, NEWEST).await;
    let mut producer = target.connect().await;
    append(&mut producer, &topic, 0, &[&["a"]]).await;
    assert_eq!(sharer.take(&[]).await, [(0, 0, 1)]);

    sharer.min_bytes = 1_000;
    append(&mut producer, &topic, 0, &[&["few"]]).await;
    let begun = Instant::now();
    assert_eq!(sharer.take(&[]).await, [(1, 1, 1)]);
    assert!(begun.elapsed() >= sharer.max_wait * 9 / 10, "{:?}", begun.elapsed());

    sharer.max_wait = Duration::from_secs(20);
    append(&mut producer, &topic, 0, &[&["few"]]).await;
    let (begun, many) = (Instant::now(), "x".repeat(1_000));
    let produce = async {
        append(&mut producer, &topic, 0, &[&[&many]]).await;
        // Kafka unlocks the partition after it has answered the previous fetch. If that is late, it looks at the waiting
        // fetch again only at the end of another request.
        loop {
            a_moment().await;
            producer.call_unrecorded(12, &metadata(&[])).await;
        }
    };
    let taken = tokio::select! {
        biased;
        taken = sharer.take(&[]) => taken,
        never = produce => never,
    };
    assert_eq!(taken, [(2, 3, 1)]);
    assert!(begun.elapsed() < sharer.max_wait, "the records have not ended the wait");
}

scenarios! {
    a_member_waits_for_min_bytes_but_not_beyond_its_time
    a_group_locks_no_more_records_than_it_may
    records_come_again_until_they_are_accepted_or_rejected
    a_record_that_the_member_does_not_have_is_rejected
    each_request_of_a_session_has_its_number
}
