//! Reads and writes share-partition states at their coordinator. `__share_group_state` keeps all states of one group in one
//! partition, whose leader is the coordinator.
//!
//! The leaders of a group's partitions send states to the coordinator, which responds with the states that are stored
//! after the write. The coordinator ignores a state from an earlier leader, and a duplicate. So the sender must compare
//! the response with what it sent.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use internal_topic::{KeyValue, RecordStore};
use model::{ErrorCode, PartitionId, TopicName};
use node::{Outcome, PartitionBatch, PeerRequest, kinds};
use peer::BoxFuture;
use serde::{Deserialize, Serialize};
use share::schema::{
    ShareRecord, decode_later_record, decode_share_key, decode_share_state, encode_later_record, encode_share_key,
    encode_share_leader, encode_share_state,
};
use share::{LaterRecord, ShareKey, ShareState};
use tokio::time::{Instant, sleep, timeout_at};

use crate::service::Queues;

/// The maximum number of delayed records in one response.
const DELAYED_PER_ANSWER: usize = 10_000;

/// Changes to the delayed records of a share partition, by offset. `None` removes one.
pub(super) type LaterChanges = Vec<(i64, Option<LaterRecord>)>;

/// The pause before another attempt, while the coordinator changes.
const RETRY_BACKOFF: Duration = Duration::from_millis(20);

/// Asks the coordinator of a share group to write or to read the group's states.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct ShareStates {
    group: String,
    /// The records to write. If it is empty, the response has all states of the group.
    records: Vec<Record>,
    /// If set, requests the delayed records of one state instead, or its blocks. Holds the key of the state or of a
    /// block, and the first offset to return.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    later: Option<(serde_bytes::ByteBuf, i64)>,
}

/// A record of `__share_group_state`.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Record {
    #[serde(with = "serde_bytes")]
    key: Vec<u8>,
    #[serde(with = "serde_bytes")]
    value: Option<Vec<u8>>,
}

impl PeerRequest for ShareStates {
    const KIND: u8 = kinds::SHARE_STATE;
    type Service = Queues;
    /// The stored states or delayed records.
    type Response = Outcome<Vec<Record>>;

    fn answer(self, service: Arc<Queues>) -> BoxFuture<Outcome<Vec<Record>>> {
        Box::pin(async move { service.answer_as_share_coordinator(self).await.into() })
    }
}

impl Queues {
    /// Returns the states of a group in all its partitions, without unreadable ones.
    pub async fn share_states(self: &Arc<Self>, group: &str) -> Result<Vec<(PartitionId, ShareState)>, ErrorCode> {
        let records = self.ask_share_coordinator(group, Vec::new(), None).await?;
        Ok(records.iter().filter_map(|record| decode(record).ok().flatten()).collect())
    }

    /// Returns, for each share group that this broker coordinates, the partitions in which the group has a state.
    pub fn coordinated_share_partitions(&self) -> BTreeMap<String, Vec<PartitionId>> {
        let mut partitions: BTreeMap<String, Vec<PartitionId>> = BTreeMap::new();
        for of_states in self.led_of(TopicName::SHARE_GROUP_STATE) {
            for key in of_states.share_states().iter().flat_map(|store| store.share_partitions()) {
                partitions.entry(key.group.to_string()).or_default().push(key.partition);
            }
        }
        partitions
    }

    /// Registers the partition's new leader epoch with the coordinator, which fences earlier leaders. Returns the
    /// group's state, and its delayed records.
    pub(super) async fn claim_share_state(
        self: &Arc<Self>,
        key: &ShareKey,
        leader_epoch: i32,
    ) -> Result<(ShareState, Vec<(i64, LaterRecord)>), ErrorCode> {
        let (state, entries) = self.claim(key, leader_epoch, ShareRecord::Snapshot).await?;
        let decode = |(offset, value): (i64, Bytes)| Some((offset, decode_later_record(&value).ok()?));
        Ok((state, entries.into_iter().map(decode).collect::<Option<_>>().ok_or(ErrorCode::UnknownServerError)?))
    }

    /// Like [`Queues::claim_share_state`], for an AMQP queue. Returns its state and its blocks.
    pub(crate) async fn claim_share_blocks(
        self: &Arc<Self>,
        key: &ShareKey,
        leader_epoch: i32,
    ) -> Result<(ShareState, Vec<(i64, Bytes)>), ErrorCode> {
        self.claim(key, leader_epoch, ShareRecord::Block(0)).await
    }

    /// Claims a state, and reads its entries by offset: its blocks if `kind` is a block, and otherwise its delayed
    /// records.
    async fn claim(
        self: &Arc<Self>,
        key: &ShareKey,
        leader_epoch: i32,
        kind: ShareRecord,
    ) -> Result<(ShareState, Vec<(i64, Bytes)>), ErrorCode> {
        let record = (encode_share_key(ShareRecord::Update, key), Some(encode_share_leader(0, leader_epoch)));
        let state = self.write_records(&key.group, vec![record]).await?.pop().flatten();
        // With another epoch, a later leader has claimed the state.
        let state = state.filter(|state| state.leader_epoch == leader_epoch).ok_or(ErrorCode::NotLeaderOrFollower)?;
        let name = encode_share_key(kind, key);
        let mut entries = Vec::<(i64, Bytes)>::new();
        loop {
            let from = entries.last().map_or(0, |(last, _)| last + 1);
            let request = Some((serde_bytes::ByteBuf::from(&name[..]), from));
            let more = self.ask_share_coordinator(&key.group, Vec::new(), request).await?;
            if more.is_empty() {
                return Ok((state, entries));
            }
            for record in more {
                match (decode_share_key(&record.key), record.value) {
                    (Ok(Some((ShareRecord::Later(offset) | ShareRecord::Block(offset), _))), Some(value)) => {
                        entries.push((offset, value.into()));
                    }
                    _ => return Err(ErrorCode::UnknownServerError),
                }
            }
        }
    }

    /// Writes the state of an AMQP queue with the changes to its blocks. Returns the state that is stored afterwards.
    pub(crate) async fn write_share_blocks(
        self: &Arc<Self>,
        key: &ShareKey,
        state: &ShareState,
        blocks: &[(i64, Option<Bytes>)],
    ) -> Result<Option<ShareState>, ErrorCode> {
        let mut records = vec![(encode_share_key(ShareRecord::Snapshot, key), Some(encode_share_state(state)))];
        records
            .extend(blocks.iter().map(|(at, block)| (encode_share_key(ShareRecord::Block(*at), key), block.clone())));
        self.write_records(&key.group, records).await.map(|mut stored| stored.swap_remove(0))
    }

    /// Writes a group's state, the changes to its delayed records, and optionally a batch for another partition. They
    /// all go into one Raft entry if this broker is the coordinator and both partitions belong to the same shard.
    /// Otherwise the batch is written first. Returns the state that is stored afterwards.
    pub(super) async fn write_share_state(
        self: &Arc<Self>,
        key: &ShareKey,
        state: &ShareState,
        later: &LaterChanges,
        batch: Option<PartitionBatch>,
    ) -> Result<Option<ShareState>, ErrorCode> {
        let mut records = vec![(encode_share_key(ShareRecord::Snapshot, key), Some(encode_share_state(state)))];
        records.extend(later.iter().map(|(offset, record)| {
            (encode_share_key(ShareRecord::Later(*offset), key), record.as_ref().map(encode_later_record))
        }));
        if let Some(batch) = batch {
            if let Ok(lead) = self.lead_in(TopicName::SHARE_GROUP_STATE, &key.group)
                && lead.is_in_shard_of(self, batch.partition)
            {
                let (_, batch) = self.partitions.check_own(batch).map_err(|rejected| rejected.code)?;
                lead.propose(self, &records, None, Some(batch)).await.await?;
                let store = lead.share_states().ok_or(ErrorCode::NotCoordinator)?;
                return Ok(store.get(key).cloned());
            }
            self.partitions.append_own(batch).await.map_err(|rejected| rejected.code)?;
        }
        // The response has one state, since it omits delayed records.
        self.write_records(&key.group, records).await.map(|mut stored| stored.swap_remove(0))
    }

    /// Writes states of a group, and returns the states that are stored afterwards. `None` removes a state.
    pub(crate) async fn put_share_states(
        self: &Arc<Self>,
        group: &str,
        states: impl IntoIterator<Item = (PartitionId, Option<&ShareState>)>,
    ) -> Result<Vec<Option<ShareState>>, ErrorCode> {
        let record = |(partition, state): (PartitionId, Option<&ShareState>)| {
            let key = encode_share_key(ShareRecord::Snapshot, &ShareKey { group: group.into(), partition });
            (key, state.map(encode_share_state))
        };
        self.write_records(group, states.into_iter().map(record).collect()).await
    }

    /// Writes records of a group to `__share_group_state`. Returns the stored state for each of them, except for
    /// delayed records.
    async fn write_records(
        self: &Arc<Self>,
        group: &str,
        records: Vec<KeyValue>,
    ) -> Result<Vec<Option<ShareState>>, ErrorCode> {
        if records.is_empty() {
            return Ok(Vec::new()); // a request without records would ask for all states
        }
        let record = |(key, value): KeyValue| Record { key: key.into(), value: value.map(Vec::from) };
        let answer = self.ask_share_coordinator(group, records.into_iter().map(record).collect(), None).await?;
        answer.iter().map(|record| Ok(decode(record)?.map(|(_, state)| state))).collect()
    }

    /// Asks the group's coordinator, which may be this broker. Creates `__share_group_state` if it does not exist.
    /// Asks again while the coordinator changes, so a write may arrive twice.
    async fn ask_share_coordinator(
        self: &Arc<Self>,
        group: &str,
        records: Vec<Record>,
        later: Option<(serde_bytes::ByteBuf, i64)>,
    ) -> Result<Vec<Record>, ErrorCode> {
        self.ensure_internal(TopicName::SHARE_GROUP_STATE).await;
        let request = ShareStates { group: group.to_owned(), records, later };
        let max_ms = u64::try_from(self.config().share_state_write_timeout_ms()).unwrap_or(0);
        let deadline = Instant::now() + Duration::from_millis(max_ms);
        loop {
            let asked = timeout_at(deadline, self.ask_share_coordinator_once(request.clone())).await;
            match asked.unwrap_or(Err(ErrorCode::CoordinatorNotAvailable)) {
                Err(ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable) if Instant::now() < deadline => {
                    sleep(RETRY_BACKOFF).await;
                }
                answer => return answer,
            }
        }
    }

    async fn ask_share_coordinator_once(self: &Arc<Self>, request: ShareStates) -> Result<Vec<Record>, ErrorCode> {
        let coordinator = self.coordinator_in(TopicName::SHARE_GROUP_STATE, &request.group);
        let coordinator = coordinator.ok_or(ErrorCode::CoordinatorNotAvailable)?;
        let answer = request.send(self, coordinator).await;
        answer.map_err(|_| ErrorCode::CoordinatorNotAvailable)?.into_result()
    }

    /// Writes the records of a request, and answers it. This broker must be the coordinator.
    async fn answer_as_share_coordinator(self: &Arc<Self>, request: ShareStates) -> Result<Vec<Record>, ErrorCode> {
        let lead = self.lead_in(TopicName::SHARE_GROUP_STATE, &request.group)?;
        if let Some((name, from)) = request.later {
            let store = lead.share_states().ok_or(ErrorCode::NotCoordinator)?;
            let (kind, key) = decode_share_key(&name).ok().flatten().ok_or(ErrorCode::InvalidRequest)?;
            if let ShareRecord::Block(_) = kind {
                let record = |(offset, block): (i64, &Bytes)| Record {
                    key: encode_share_key(ShareRecord::Block(offset), &key).into(),
                    value: Some(block.to_vec()),
                };
                return Ok(store.blocks(&key, from).take(DELAYED_PER_ANSWER).map(record).collect());
            }
            let later = store.later(&key, from).take(DELAYED_PER_ANSWER);
            let record = |(offset, record): (i64, &LaterRecord)| Record {
                key: encode_share_key(ShareRecord::Later(offset), &key).into(),
                value: Some(encode_later_record(record).into()),
            };
            return Ok(later.map(record).collect());
        }
        let is_about_all = request.records.is_empty();
        let records = request.records.into_iter();
        let records: Vec<KeyValue> = records.map(|record| (record.key.into(), record.value.map(Bytes::from))).collect();
        if !is_about_all {
            lead.append(self, &records).await?;
        }
        let store = lead.share_states().ok_or(ErrorCode::NotCoordinator)?;
        let all = store.of_group(&request.group).map(|(partition, _)| {
            encode_share_key(ShareRecord::Snapshot, &ShareKey { group: request.group.as_str().into(), partition })
        });
        let keys: Vec<Bytes> = if is_about_all {
            all.collect()
        } else {
            // A delayed record takes effect only if the state before it does, so the response needs only the states.
            records.into_iter().map(|(key, _)| key).filter(is_state).collect()
        };
        let record = |key: Bytes| Record { value: store.record(&key).map(|(_, value)| value.into()), key: key.into() };
        Ok(keys.into_iter().map(record).collect())
    }
}

fn is_state(key: &Bytes) -> bool {
    !matches!(decode_share_key(key), Ok(Some((ShareRecord::Later(_) | ShareRecord::Block(_), _))))
}

fn decode(record: &Record) -> Result<Option<(PartitionId, ShareState)>, ErrorCode> {
    let key = decode_share_key(&record.key).ok().flatten().ok_or(ErrorCode::UnknownServerError)?.1;
    let Some(value) = &record.value else { return Ok(None) };
    let state = decode_share_state(value).map_err(|err| {
        tracing::error!(group = %key.group, partition = %key.partition, %err, "the state of a share group can't be read");
        ErrorCode::UnknownServerError
    })?;
    Ok(Some((key.partition, state)))
}
