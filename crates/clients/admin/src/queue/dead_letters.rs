//! The pending dead letters of a queue: those that were neither redriven (written back to their source topic) nor
//! dropped.
//!
//! Progress is tracked in the committed offsets of a consumer group, which the broker's metrics read too. Dead letters
//! that were redriven out of order are listed in the offset's metadata, as distances from the committed offset: `2 5`.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use client::{Client, ClientError, Committed, OffsetAt, Resource, Topic, TopicPartition};
use config::{DEAD_LETTER_TOPIC, DEAD_LETTERS_SETTING, redrive_group};
use model::ErrorCode;
use record::RecordView;

use super::{offsets_at, source_topic};

/// The name prefix of the headers that describe a dead letter's origin. The header names are Kafka's.
const HEADER_PREFIX: &str = "__dlq.";

/// The header of a dead letter that names its queue.
const QUEUE_HEADER: &str = "__dlq.errors.group";

/// The maximum length of the offset metadata, in characters. Brokers accept 4,096 (`offset.metadata.max.bytes`).
const MAX_NOTE: usize = 4_000;

/// A dead letter of a queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeadLetter {
    /// Topic, partition and offset of the original record.
    pub source: (String, i32, i64),
    /// The failure reason, as written by the broker that dead-lettered the record.
    pub reason: String,
    /// The number of times that the record was delivered.
    pub attempts: Option<i64>,
    /// The key of the original record.
    pub key: Option<Vec<u8>>,
    /// The value of the original record.
    pub value: Option<Vec<u8>>,
    /// The headers of the original record.
    pub headers: Vec<(Vec<u8>, Option<Vec<u8>>)>,
}

/// The pending dead letters in one partition of the dead-letter topic.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PendingDeadLetters {
    /// The offsets from the first pending dead letter to the end of the partition.
    pub range: Range<i64>,
    /// The offsets in the range that were already redriven out of order.
    done: BTreeSet<i64>,
}

impl PendingDeadLetters {
    /// Returns the number of pending dead letters.
    pub fn count(&self) -> i64 {
        self.range.end - self.range.start - i64::try_from(self.done.len()).unwrap_or(0)
    }

    /// Returns true if the dead letter at an offset is pending.
    pub fn has(&self, offset: i64) -> bool {
        self.range.contains(&offset) && !self.done.contains(&offset)
    }

    fn of(start: i64, end: i64, committed: Option<&Committed>) -> Self {
        let begin = committed.map_or(start, |committed| committed.offset.max(start));
        let range = begin..end.max(begin);
        // Metadata that is not a list of numbers was written by another application, and is ignored.
        let distances = committed.and_then(|it| {
            let numbers = it.metadata.split_whitespace().map(|number| number.parse::<i64>().ok());
            Some((it.offset, numbers.collect::<Option<Vec<i64>>>()?))
        });
        let done = distances.into_iter().flat_map(|(from, all)| all.into_iter().map(move |it| from.saturating_add(it)));
        let done = done.filter(|offset| range.contains(offset)).collect();
        let mut pending = PendingDeadLetters { range, done };
        pending.move_start();
        pending
    }

    /// Marks the dead letter at an offset as redriven.
    fn take(&mut self, offset: i64) {
        self.done.insert(offset);
        self.move_start();
    }

    /// Returns the dead letters that are still pending when all before `offset` are done.
    pub(super) fn starting_at(&self, offset: i64) -> Self {
        let done = self.done.range(offset..).copied().collect();
        let mut remaining = PendingDeadLetters { range: offset..self.range.end.max(offset), done };
        remaining.move_start();
        remaining
    }

    fn move_start(&mut self) {
        while self.done.remove(&self.range.start) {
            self.range.start += 1;
        }
    }

    /// Returns the offset to commit, with metadata that lists the later dead letters that are already redriven.
    pub(super) fn to_commit(&self) -> Committed {
        let distances: Vec<String> = self.done.iter().map(|offset| (offset - self.range.start).to_string()).collect();
        Committed { offset: self.range.start, metadata: distances.join(" ") }
    }
}

/// Returns the topic for the dead letters of a queue, if it has one.
///
/// # Errors
/// Returns the cluster's error.
pub async fn dead_letter_topic(client: &Client, queue: &str) -> Result<Option<String>, ClientError> {
    let setting = client.setting(&Resource::Group(queue.to_owned()), DEAD_LETTERS_SETTING).await?;
    Ok(setting.and_then(|setting| setting.value).filter(|topic| !topic.is_empty()))
}

/// Returns a queue's dead-letter topic, or an error if the queue has none.
pub(super) async fn topic_of(client: &Client, queue: &str) -> Result<String, ClientError> {
    let topic = dead_letter_topic(client, queue).await?;
    let topic = topic.ok_or_else(|| ClientError::Invalid(format!("{queue} has no dead-letter topic")))?;
    match client.topic(&topic).await {
        Err(ClientError::UnknownTopic { .. }) => {
            let settings = DEAD_LETTER_TOPIC.map(|(name, value)| format!("--config {name}={value}")).join(" ");
            let advice = format!("run `tidelog topic create {topic} {settings}`");
            Err(ClientError::Invalid(format!("the dead-letter topic of {queue} does not exist; {advice}")))
        }
        _ => Ok(topic),
    }
}

/// Returns the pending dead letters for each partition of the dead-letter topic.
///
/// # Errors
/// Returns the cluster's error.
pub async fn dead_letters_left(
    client: &Client,
    queue: &str,
    topic: &str,
) -> Result<BTreeMap<TopicPartition, PendingDeadLetters>, ClientError> {
    pending_in(client, queue, &client.topic(topic).await?).await
}

async fn pending_in(
    client: &Client,
    queue: &str,
    topic: &Topic,
) -> Result<BTreeMap<TopicPartition, PendingDeadLetters>, ClientError> {
    let committed = client.committed_with_metadata(&redrive_group(queue)).await?;
    let starts = offsets_at(client, topic, OffsetAt::Start).await?;
    let ends = offsets_at(client, topic, OffsetAt::End).await?;
    let pending = starts.into_iter().map(|(partition, start)| {
        let end = ends.get(&partition).copied().unwrap_or(start);
        let pending = PendingDeadLetters::of(start, end, committed.get(&partition));
        (partition, pending)
    });
    Ok(pending.collect())
}

/// Returns the number of pending dead letters. The count includes those of other queues with the same dead-letter
/// topic.
///
/// # Errors
/// Returns the cluster's error.
pub(super) async fn count_dead_letters(client: &Client, queue: &str, topic: &str) -> Result<i64, ClientError> {
    let found = client.topic(topic).await?;
    // A list of queues would wait for the client's whole timeout at each of them.
    if found.partitions.iter().any(|partition| partition.leader.is_none()) {
        return Err(ClientError::Invalid(format!(
            "a partition of {topic} has no leader: see `tidelog cluster status`"
        )));
    }
    Ok(pending_in(client, queue, &found).await?.values().map(PendingDeadLetters::count).sum())
}

/// Excludes all current dead letters from future redrives. They stay in the dead-letter topic.
///
/// # Errors
/// Returns the cluster's error.
pub async fn drop_dead_letters(client: &Client, queue: &str) -> Result<(), ClientError> {
    let topic = client.topic(&topic_of(client, queue).await?).await?;
    let skip = async { client.commit(&redrive_group(queue), &offsets_at(client, &topic, OffsetAt::End).await?).await };
    exclusively(client, queue, skip).await
}

/// Runs a change of the pending dead letters. Two at once would write the same ones, or undo each other's progress.
pub(super) async fn exclusively<T>(
    client: &Client,
    queue: &str,
    change: impl Future<Output = Result<T, ClientError>>,
) -> Result<T, ClientError> {
    let group = redrive_group(queue);
    match client.with_group_lock(&group, change).await {
        Err(error) if source_topic(client, &group).await.is_ok_and(|source| source.is_some()) => {
            let reason = format!("{error}; {queue} stores its redrives in the group {group}, which is another queue");
            Err(ClientError::Invalid(reason))
        }
        result => result,
    }
}

/// Returns an error if the offset metadata has no space to list another dead letter that is redriven out of order.
pub(super) fn check_space(pending: &PendingDeadLetters) -> Result<(), ClientError> {
    // One more number has at most 20 digits.
    if pending.to_commit().metadata.len() + 20 > MAX_NOTE {
        Err(ClientError::Invalid(
            "too many dead letters after the oldest one were redriven: redrive the oldest ones, or all of them"
                .to_owned(),
        ))
    } else {
        Ok(())
    }
}

/// Removes one dead letter from the pending ones, after its record was redriven.
///
/// # Errors
/// Returns the cluster's error.
pub async fn take_dead_letter(client: &Client, queue: &str, partition: i32, offset: i64) -> Result<(), ClientError> {
    let topic = topic_of(client, queue).await?;
    exclusively(client, queue, mark_done(client, queue, &topic, partition, offset)).await
}

pub(super) async fn mark_done(
    client: &Client,
    queue: &str,
    topic: &str,
    partition: i32,
    offset: i64,
) -> Result<(), ClientError> {
    let at = (topic.to_owned(), partition);
    let mut pending = dead_letters_left(client, queue, topic).await?.remove(&at).unwrap_or_default();
    if !pending.has(offset) {
        return Ok(());
    }
    check_space(&pending)?;
    pending.take(offset);
    let committed = pending.to_commit();
    let before = committed.offset;
    client.commit_with_metadata(&redrive_group(queue), &BTreeMap::from([(at, committed)])).await?;
    delete_done(client, queue, topic, partition, before).await
}

/// Deletes the redriven dead letters before the offset `before`. Stops at the first dead letter that may still be
/// needed: one that belongs to another queue, or has neither key nor value. Deletes nothing if the user lacks the
/// permission, or if a queue may deliver the topic's records.
pub(super) async fn delete_done(
    client: &Client,
    queue: &str,
    topic: &str,
    partition: i32,
    before: i64,
) -> Result<(), ClientError> {
    let described = client.topic(topic).await?;
    let start = client.list_offsets(&described, &[partition], OffsetAt::Start).await?;
    let mut next = start.get(&partition).copied().unwrap_or(before);
    if next >= before || client.is_read_by_queue(topic).await? != Some(false) {
        return Ok(());
    }
    while next < before {
        let (mut read, mut first_retained) = (before, None);
        for fetched in client.fetch_now(&described, &BTreeMap::from([(partition, next)])).await? {
            read = fetched.next_offset().min(before);
            let visited = fetched.for_each(|record| {
                let letter = parse_dead_letter(queue, &record);
                if letter.is_none_or(|letter| letter.key.is_none() && letter.value.is_none()) {
                    first_retained.get_or_insert(record.offset);
                }
                Ok(())
            });
            match visited {
                Err(ClientError::Unreadable { offset, .. }) => drop(first_retained.get_or_insert(offset)),
                visited => visited?,
            }
        }
        let end = first_retained.map_or(read, |offset| read.min(offset));
        if end > next {
            match client.delete_records(&described, &BTreeMap::from([(partition, end)])).await {
                Err(err) if err.code() == Some(ErrorCode::TopicAuthorizationFailed) => return Ok(()),
                deleted => deleted.map(drop)?,
            }
        }
        if end < read {
            return Ok(());
        }
        next = read;
    }
    Ok(())
}

/// Returns the name of the queue that a dead letter came from, given its headers.
pub fn queue_of_dead_letter<'a>(headers: impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)>) -> Option<String> {
    let (_, name) = headers.into_iter().find(|(key, _)| *key == QUEUE_HEADER.as_bytes())?;
    String::from_utf8(name?.to_vec()).ok()
}

/// Parses a dead letter. Returns `None` if it belongs to another queue.
pub fn parse_dead_letter(queue: &str, record: &RecordView<'_>) -> Option<DeadLetter> {
    let text = |name: &str| {
        let header = record.headers.iter().find(|header| header.key == name.as_bytes())?;
        std::str::from_utf8(header.value?).ok()
    };
    let headers = record.headers.iter().filter(|header| !header.key.starts_with(HEADER_PREFIX.as_bytes()));
    (text(QUEUE_HEADER)? == queue).then_some(())?;
    let number = |name: &str| text(name)?.parse::<i64>().ok();
    let partition = i32::try_from(number("__dlq.errors.partition")?).ok()?;
    Some(DeadLetter {
        source: (text("__dlq.errors.topic")?.to_owned(), partition, number("__dlq.errors.offset")?),
        reason: text("__dlq.errors.message").unwrap_or_default().to_owned(),
        attempts: number("__dlq.errors.delivery.count"),
        key: record.key.map(<[u8]>::to_vec),
        value: record.value.map(<[u8]>::to_vec),
        headers: headers.map(|header| (header.key.to_vec(), header.value.map(<[u8]>::to_vec))).collect(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pending(offset: i64, metadata: &str) -> PendingDeadLetters {
        PendingDeadLetters::of(0, 10, Some(&Committed { offset, metadata: metadata.to_owned() }))
    }

    #[test]
    fn dead_letters_done_out_of_order_are_remembered_until_the_older_ones_are_done() {
        let mut now = pending(2, "");
        assert_eq!(now.count(), 8);
        for (offset, committed) in [(4, (2, "2")), (7, (2, "2 5")), (2, (3, "1 4")), (3, (5, "2"))] {
            now.take(offset);
            let to_commit = now.to_commit();
            assert_eq!((to_commit.offset, to_commit.metadata.as_str()), committed);
            assert_eq!(pending(to_commit.offset, &to_commit.metadata), now, "it is read as it was written");
        }
        assert_eq!((now.count(), now.has(6), now.has(7)), (4, true, false));
        assert_eq!(pending(2, "of another program").count(), 8);
        assert_eq!(pending(2, "99 -5 0").range, 3..10);
    }

    #[test]
    fn a_partial_redrive_remembers_later_dead_letters_that_are_already_done() {
        assert_eq!(pending(2, "1 5").starting_at(3), pending(4, "3"));
    }

    #[test]
    fn what_is_remembered_fits_into_the_metadata_of_an_offset() {
        let mut now = PendingDeadLetters { range: 0..1_000_000, done: BTreeSet::new() };
        let mut next = 500_000;
        while check_space(&now).is_ok() {
            now.take(next);
            next += 2;
        }
        assert!((MAX_NOTE - 30..=MAX_NOTE).contains(&now.to_commit().metadata.len()));
    }
}
