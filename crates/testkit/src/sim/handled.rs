//! A check at the end of a run: the share group has handled each record. A member has accepted it, or there is a dead
//! letter for it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use record::{BatchView, MAX_DECOMPRESSED_BATCH_BYTES, RecordView, Records};
use tokio::time::{Instant, sleep};
use wire::messages::fetch_request::{FetchPartition, FetchTopic};
use wire::messages::{BrokerId, FetchRequest};

use super::client::{Contacts, Context, REQUEST_TIMEOUT};
use super::heal::RECOVERY_TIMEOUT;
use super::promises::{Record, Rule};
use super::topics::{SimPartition, Topic};
use crate::history::{Event, Partition};

/// The first version of Fetch with topic ids.
const FIRST_WITH_IDS: i16 = 13;

/// Waits until the share group has handled all acknowledged records of a topic. Reports a finding if the group makes no
/// progress for [`RECOVERY_TIMEOUT`].
pub(crate) async fn expect_all_handled(context: &Context, topic: &Topic, dead_letters: SimPartition) {
    let mut left = acknowledged(context, topic);
    let mut letters = RecordReader::new(context, dead_letters);
    let (mut before, mut end) = (left.len(), Instant::now() + RECOVERY_TIMEOUT);
    while Instant::now() < end {
        let dead = BTreeSet::from_iter(letters.read(source).await);
        context.world.count_many("dead letters", dead.len() as u64);
        left.retain(|record| !dead.contains(record));
        context.world.promises(|promises| left.retain(|record| !promises.deliveries.may_be_accepted(record)));
        if left.is_empty() {
            return;
        }
        if left.len() != before {
            (before, end) = (left.len(), Instant::now() + RECOVERY_TIMEOUT);
        }
        sleep(Duration::from_millis(500)).await;
    }
    let first = left.first().map(|(at, offset)| format!("offset {offset} of {at}")).unwrap_or_default();
    let what = format!("{} records are neither accepted nor dead letters, the first is {first}", left.len());
    context.world.report(Rule::NotHandled, what);
}

/// Returns the acknowledged records of a topic, without those whose deletion a client requested.
fn acknowledged(context: &Context, topic: &Topic) -> BTreeSet<Record> {
    let (mut sent, mut records) = (BTreeMap::new(), BTreeSet::new());
    let mut removed_below: BTreeMap<Partition, i64> = BTreeMap::new();
    for event in context.world.history.history().events {
        match event {
            Event::Send { at, value, .. } if at.topic == topic.name => drop(sent.insert(value, at)),
            Event::Acknowledged { value, offset } => {
                records.extend(sent.remove(&value).map(|at| (at, offset)));
            }
            Event::Removed { at, below } => {
                let known = removed_below.entry(at).or_default();
                *known = below.max(*known);
            }
            _ => {}
        }
    }
    records.retain(|(at, offset)| removed_below.get(at).is_none_or(|below| offset >= below));
    records
}

/// A reader of records that the broker has written, such as dead letters. It does not record them in the history.
pub(crate) struct RecordReader {
    contacts: Contacts,
    place: SimPartition,
    /// The offset of the next fetch.
    next: i64,
    /// The end of the partition, as of the last fetch.
    end: Option<i64>,
}

impl RecordReader {
    pub(crate) fn new(context: &Context, place: SimPartition) -> Self {
        RecordReader { contacts: Contacts::new(context, "record-reader"), place, next: 0, end: None }
    }

    pub(crate) fn is_at_end(&self) -> bool {
        self.end.is_some_and(|end| self.next >= end)
    }

    /// Reads more records, and returns what `extract` finds in them.
    pub(crate) async fn read<T>(&mut self, extract: fn(&RecordView<'_>) -> Option<T>) -> Vec<T> {
        let mut found = Vec::new();
        let Some(leader) = self.contacts.leader(&self.place).await else { return found };
        let partition = FetchPartition::default()
            .with_partition(self.place.index)
            .with_current_leader_epoch(-1)
            .with_fetch_offset(self.next)
            .with_partition_max_bytes(i32::MAX);
        let topic = FetchTopic::default().with_topic_id(self.place.topic.id.0).with_partitions(vec![partition]);
        let mut request =
            FetchRequest::default().with_max_bytes(i32::MAX).with_session_epoch(-1).with_topics(vec![topic]);
        request.replica_state.replica_id = BrokerId(-1);
        let versions = (FIRST_WITH_IDS, i16::MAX);
        let response = self.contacts.call(&leader.address, versions, |_| request, REQUEST_TIMEOUT).await;
        let answer = response.ok().and_then(|(_, response)| response.responses.into_iter().next()?.partitions.pop());
        let Some(answer) = answer.filter(|answer| answer.error_code == 0) else {
            self.contacts.forget_leader(&self.place);
            return found;
        };
        self.end = Some(answer.high_watermark);
        let bytes = answer.records.unwrap_or_default();
        for batch in BatchView::all(&bytes) {
            let Ok(records) = Records::of(&batch, MAX_DECOMPRESSED_BATCH_BYTES) else { break };
            found.extend(records.iter().flatten().filter_map(|record| extract(&record)));
            self.next = batch.head().last_offset() + 1;
        }
        found
    }
}

/// Returns the record that a dead letter is for, as its headers say.
fn source(letter: &RecordView<'_>) -> Option<Record> {
    let header = |name: &str| {
        let header = letter.headers.iter().find(|header| header.key == name.as_bytes())?;
        std::str::from_utf8(header.value?).ok()
    };
    let partition = header("__dlq.errors.partition")?.parse().ok()?;
    let at = Partition::new(header("__dlq.errors.topic")?, partition);
    Some((at, header("__dlq.errors.offset")?.parse().ok()?))
}
