//! A member of a share group (KIP-932): it gets records, and acknowledges each.
//!
//! ```text
//! loop {
//!     let fetched = member.next().await?;
//!     process the records, then member.finish(|topic, partition, offset| true if it is processed)
//! }
//! member.leave()
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::time::Duration;

use bytes::BytesMut;
use model::{BrokerId, ErrorCode, Random, SystemRandom, TopicId};
use tokio::time::{Instant, sleep};
use wire::messages::share_acknowledge_request::{AcknowledgePartition, AcknowledgeTopic};
use wire::messages::share_fetch_request::{FetchPartition, FetchTopic};
use wire::messages::{
    ShareAcknowledgeRequest, ShareFetchRequest, ShareFetchResponse, ShareGroupHeartbeatRequest,
    share_acknowledge_request, share_fetch_request,
};

use crate::connection::Connection;
use crate::groups::group_id;
use crate::topics::text;
use crate::{Client, ClientError, Fetched, Topic};

/// The maximum time that a fetch waits for records at one leader. Then the member fetches from the other leaders.
const MAX_WAIT: Duration = Duration::from_millis(500);

/// The limits for records and bytes in one response. [`ShareMember::with_max_records`] lowers the number of records.
const MAX_RECORDS: i32 = 500;
const MAX_BYTES: i32 = 16 << 20;

/// The `share_acquire_mode` in which the broker never returns more than `max_records` records. In the other mode it
/// may, to return whole batches.
const RECORD_LIMIT: i8 = 1;

/// The epochs that begin and end a membership (in heartbeats) and a share session (in fetches).
const BEGIN: i32 = 0;
const END: i32 = -1;

/// Kafka's acknowledgement types: the record was processed, or is released to another member.
const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;

/// The records of one partition that this member has acquired and not yet finished.
struct AcquiredRecords {
    leader: BrokerId,
    topic: TopicId,
    name: String,
    partition: i32,
    offsets: Vec<RangeInclusive<i64>>,
}

/// The share session with a leader, on a dedicated connection. Ending the session releases all its records.
struct Session {
    connection: Connection,
    /// The session epoch, which grows with each request.
    epoch: i32,
}

/// A member of a share group. Call [`leave`](ShareMember::leave) before dropping it, or others wait for its records.
pub struct ShareMember {
    client: Client,
    group: String,
    topics: BTreeMap<TopicId, Topic>,
    id: String,
    /// The member epoch from the coordinator. [`BEGIN`] if the next heartbeat has to join the group.
    epoch: i32,
    assigned: BTreeSet<(TopicId, i32)>,
    next_heartbeat: Instant,
    max_records: i32,
    sessions: BTreeMap<BrokerId, Session>,
    acquired: Vec<AcquiredRecords>,
    /// The acknowledgements for the next request to each leader.
    acknowledgements: BTreeMap<BrokerId, Vec<Acknowledgement>>,
}

/// An acknowledgement: the topic, the partition, the offset, and [`ACCEPT`] or [`RELEASE`].
type Acknowledgement = (TopicId, i32, i64, i8);

impl ShareMember {
    /// Creates a member of `group` that reads `topics`. It does not connect yet.
    pub fn new(client: Client, group: &str, topics: Vec<Topic>) -> Self {
        ShareMember {
            client,
            group: group.to_owned(),
            topics: topics.into_iter().map(|topic| (topic.id, topic)).collect(),
            id: member_id(SystemRandom.bytes()),
            epoch: BEGIN,
            assigned: BTreeSet::new(),
            next_heartbeat: Instant::now(),
            max_records: MAX_RECORDS,
            sessions: BTreeMap::new(),
            acquired: Vec::new(),
            acknowledgements: BTreeMap::new(),
        }
    }

    /// Takes at most this number of records from a leader at a time, so that other members get the rest.
    #[must_use]
    pub fn with_max_records(self, max_records: i32) -> Self {
        ShareMember { max_records, ..self }
    }

    /// Returns records for this member. The result is empty if no record came for a while.
    ///
    /// # Errors
    /// Returns permanent errors, such as a group of another type.
    pub async fn next(&mut self) -> Result<Vec<Fetched>, ClientError> {
        if Instant::now() >= self.next_heartbeat {
            self.heartbeat(self.epoch).await?;
        }
        let mut leaders: BTreeMap<BrokerId, Vec<(TopicId, i32)>> = BTreeMap::new();
        for &(id, partition) in &self.assigned {
            if let Some(leader) = self.topics.get(&id).and_then(|topic| topic.leader(partition).ok()) {
                leaders.entry(leader).or_default().push((id, partition));
            }
        }
        if leaders.is_empty() {
            sleep(MAX_WAIT).await;
        }
        let mut all = Vec::new();
        for (leader, partitions) in leaders {
            match self.fetch(leader, &partitions, if all.is_empty() { MAX_WAIT } else { Duration::ZERO }).await {
                Ok(fetched) => all.extend(fetched),
                // The next call begins a new session, maybe with another leader. The records of the old session go to
                // other members, so their acknowledgements are dropped.
                Err(error) if error.is_passing() => {
                    self.sessions.remove(&leader);
                    self.acknowledgements.remove(&leader);
                    for topic in self.topics.values_mut() {
                        *topic = self.client.topic(&topic.name).await?;
                    }
                }
                Err(error) => return Err(error),
            }
        }
        Ok(all)
    }

    /// Finishes all records that [`next`](ShareMember::next) has returned. `is_done` gets the topic, the partition and
    /// the offset of each, and returns false for a record that another member shall get. This only prepares the
    /// acknowledgements. The next call of [`next`](ShareMember::next) or [`acknowledge`](ShareMember::acknowledge)
    /// sends them.
    pub fn finish(&mut self, is_done: impl Fn(&str, i32, i64) -> bool) {
        for AcquiredRecords { leader, topic, name, partition, offsets } in self.acquired.drain(..) {
            let acknowledgements = self.acknowledgements.entry(leader).or_default();
            for offset in offsets.into_iter().flatten() {
                let outcome = if is_done(&name, partition, offset) { ACCEPT } else { RELEASE };
                acknowledgements.push((topic, partition, offset, outcome));
            }
        }
    }

    /// Sends the acknowledgements of [`finish`](ShareMember::finish), and waits until the broker has stored them.
    ///
    /// # Errors
    /// Fails if a record could not be acknowledged. Another member gets it then.
    pub async fn acknowledge(&mut self) -> Result<(), ClientError> {
        for (leader, acknowledgements) in std::mem::take(&mut self.acknowledgements) {
            let Some(session) = self.sessions.get_mut(&leader) else { continue };
            let topics = by_partition(acknowledgements).into_iter().map(|((topic, partition), records)| {
                let batch = |(offset, outcome)| {
                    let batch = share_acknowledge_request::AcknowledgementBatch::default();
                    batch.with_first_offset(offset).with_last_offset(offset).with_acknowledge_types(vec![outcome])
                };
                let batches = records.into_iter().map(batch).collect();
                let partition = AcknowledgePartition::default().with_partition_index(partition);
                let partitions = vec![partition.with_acknowledgement_batches(batches)];
                AcknowledgeTopic::default().with_topic_id(topic.0).with_partitions(partitions)
            });
            let request = ShareAcknowledgeRequest::default()
                .with_group_id(Some(text(&self.group).into()))
                .with_member_id(Some(text(&self.id)))
                .with_share_session_epoch(session.epoch)
                .with_topics(topics.collect());
            let response = session.connection.call(&request).await?;
            session.epoch += 1;
            let what = || format!("acknowledging records of the share group {}", self.group);
            ClientError::check(response.error_code, what, response.error_message.as_ref())?;
            let mut partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
            partitions.try_for_each(|partition| ClientError::check(partition.error_code, what, None))?;
        }
        Ok(())
    }

    /// Sends the last acknowledgements, and leaves the group. Other members get the records that are not finished.
    ///
    /// # Errors
    /// Fails if a record could not be acknowledged. Another member gets it then.
    pub async fn leave(&mut self) -> Result<(), ClientError> {
        self.finish(|_, _, _| false);
        let mut result = Ok(());
        for leader in self.sessions.keys().copied().collect::<Vec<_>>() {
            result = self.request(leader, END, &[], Duration::ZERO).await.map(drop).and(result);
        }
        self.sessions.clear();
        if self.epoch != BEGIN {
            self.heartbeat(END).await?;
        }
        result
    }

    /// Sends a heartbeat with this member epoch, and applies the response.
    async fn heartbeat(&mut self, epoch: i32) -> Result<(), ClientError> {
        let joins = epoch == BEGIN;
        let names = self.topics.values().map(|topic| wire::messages::TopicName(text(&topic.name))).collect();
        let request = ShareGroupHeartbeatRequest::default()
            .with_group_id(group_id(&self.group))
            .with_member_id(text(&self.id))
            .with_member_epoch(epoch)
            .with_subscribed_topic_names(joins.then_some(names));
        let what = || format!("reading as a member of the share group {}", self.group);
        let answer = self.client.call_coordinator(&self.group, &request, |_, response| {
            ClientError::check(response.error_code, what, response.error_message.as_ref())?;
            Ok(response)
        });
        let response = match answer.await {
            // The group has removed this member. It joins again with the next call.
            Err(error)
                if !joins
                    && matches!(error.code(), Some(ErrorCode::UnknownMemberId | ErrorCode::FencedMemberEpoch)) =>
            {
                (self.epoch, self.assigned) = (BEGIN, BTreeSet::new());
                return Ok(());
            }
            answer => answer?,
        };
        self.epoch = response.member_epoch;
        let pause_ms = u64::try_from(response.heartbeat_interval_ms).unwrap_or(0);
        self.next_heartbeat = Instant::now() + Duration::from_millis(pause_ms);
        if let Some(assignment) = response.assignment {
            let topics = assignment.topic_partitions.iter();
            let assigned =
                topics.flat_map(|topic| topic.partitions.iter().map(|partition| (TopicId(topic.topic_id), *partition)));
            self.assigned = assigned.collect();
        }
        if joins && self.assigned.is_empty() {
            // The coordinator assigns partitions soon after a join, and says so only in the response to another
            // heartbeat.
            self.next_heartbeat = Instant::now();
        }
        Ok(())
    }

    /// Fetches records from one leader, in the share session with it. Begins a session if there is none.
    async fn fetch(
        &mut self,
        leader: BrokerId,
        partitions: &[(TopicId, i32)],
        wait: Duration,
    ) -> Result<Vec<Fetched>, ClientError> {
        if !self.sessions.get(&leader).is_some_and(|session| session.connection.is_open()) {
            self.acknowledgements.remove(&leader); // the end of the old connection has released the records
            let connection = self.client.own_connection(leader).await?;
            self.sessions.insert(leader, Session { connection, epoch: BEGIN });
        }
        let epoch = self.sessions.get(&leader).map_or(BEGIN, |session| session.epoch);
        let response = self.request(leader, epoch, partitions, wait).await?;
        if let Some(session) = self.sessions.get_mut(&leader) {
            session.epoch += 1;
        }
        let mut all = Vec::new();
        for topic in response.responses {
            let id = TopicId(topic.topic_id);
            let Some(name) = self.topics.get(&id).map(|topic| topic.name.clone()) else { continue };
            for partition in topic.partitions {
                let (index, data) = (partition.data.partition_index, partition.data);
                ClientError::check(data.error_code, || format!("reading {name}-{index}"), None)?;
                ClientError::check(data.acknowledge_error_code, || format!("acknowledging {name}-{index}"), None)?;
                let acquired = data.acquired_records.iter().map(|run| run.first_offset..=run.last_offset);
                let offsets: Vec<RangeInclusive<i64>> = acquired.collect();
                let mut records = BytesMut::new();
                partition
                    .records
                    .iter()
                    .filter_map(|chunk| chunk.in_memory())
                    .for_each(|bytes| records.extend_from_slice(bytes));
                if let Some(fetched) = Fetched::new(&name, index, 0, -1, records.freeze())? {
                    all.push(fetched.only(offsets.clone()));
                }
                self.acquired.push(AcquiredRecords {
                    leader,
                    topic: id,
                    name: name.clone(),
                    partition: index,
                    offsets,
                });
            }
        }
        Ok(all)
    }

    /// Sends a ShareFetch request, together with the acknowledgements for this leader. With the epoch [`END`] it ends
    /// the session.
    async fn request(
        &mut self,
        leader: BrokerId,
        epoch: i32,
        partitions: &[(TopicId, i32)],
        wait: Duration,
    ) -> Result<ShareFetchResponse, ClientError> {
        let acknowledgements = self.acknowledgements.remove(&leader).unwrap_or_default();
        let mut requested = by_partition(acknowledgements);
        for partition in partitions {
            requested.entry(*partition).or_default();
        }
        let topics = requested.into_iter().map(|((topic, partition), records)| {
            let batch = |(offset, outcome)| {
                let batch = share_fetch_request::AcknowledgementBatch::default();
                batch.with_first_offset(offset).with_last_offset(offset).with_acknowledge_types(vec![outcome])
            };
            let batches = records.into_iter().map(batch).collect();
            let partition =
                FetchPartition::default().with_partition_index(partition).with_acknowledgement_batches(batches);
            FetchTopic::default().with_topic_id(topic.0).with_partitions(vec![partition])
        });
        let request = ShareFetchRequest {
            group_id: Some(text(&self.group)),
            member_id: Some(text(&self.id)),
            share_session_epoch: epoch,
            max_wait_ms: i32::try_from(wait.as_millis()).unwrap_or(i32::MAX),
            min_bytes: 1,
            max_bytes: MAX_BYTES,
            max_records: self.max_records,
            share_acquire_mode: RECORD_LIMIT,
            topics: topics.collect(),
            ..ShareFetchRequest::default()
        };
        let session = self.sessions.get(&leader);
        let session = session.ok_or_else(|| ClientError::Invalid("there is no session with the leader".to_owned()))?;
        let limit = wait + self.client.options().timeout;
        let response = session.connection.call_within(&request, limit).await?;
        let what = || format!("reading as a member of the share group {}", self.group);
        ClientError::check(response.error_code, what, response.error_message.as_ref())?;
        Ok(response)
    }
}

/// Sorts acknowledgements by partition: each record's offset, and [`ACCEPT`] or [`RELEASE`].
fn by_partition(acknowledgements: Vec<Acknowledgement>) -> BTreeMap<(TopicId, i32), Vec<(i64, i8)>> {
    let mut sorted: BTreeMap<(TopicId, i32), Vec<(i64, i8)>> = BTreeMap::new();
    for (topic, partition, offset, outcome) in acknowledgements {
        sorted.entry((topic, partition)).or_default().push((offset, outcome));
    }
    sorted
}

/// Returns a member id in Kafka's format: 16 bytes in URL-safe base64, without padding.
fn member_id(bytes: [u8; 16]) -> String {
    const DIGITS: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    let number = u128::from_be_bytes(bytes);
    let digit = |place: u32| match place {
        0..21 => number >> (122 - 6 * place),
        _ => number << 4,
    };
    (0..22).map(|place| char::from(DIGITS[(digit(place) & 63) as usize])).collect()
}

#[cfg(test)]
mod tests {
    use super::member_id;

    #[test]
    fn a_member_is_named_as_kafka_names_it() {
        assert_eq!(member_id([0; 16]), "AAAAAAAAAAAAAAAAAAAAAA");
        assert_eq!(member_id([0xff; 16]), "_____________________w");
        let bytes = [0x60, 0x9b, 0x81, 0x8f, 0x5d, 0x47, 0x43, 0x7e, 0x9d, 0x3c, 0x24, 0x5d, 0x01, 0xa7, 0x4a, 0x71];
        assert_eq!(member_id(bytes), "YJuBj11HQ36dPCRdAadKcQ");
    }
}
