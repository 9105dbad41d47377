//! Redrives dead letters: writes them back to the topics that they came from, and then deletes them from the
//! dead-letter topic.

use std::collections::BTreeMap;

use client::{Client, ClientError, OffsetAt, Producer, ProducerOptions, Reader, ReaderOptions, Record, TopicPartition};
use config::redrive_group;
use model::ErrorCode;
use record::Header;

use super::dead_letters::{
    DeadLetter, PendingDeadLetters, check_space, dead_letters_left, delete_done, exclusively, mark_done,
    parse_dead_letter, topic_of,
};

/// The number of records after which the progress is saved and reported.
const RECORDS_PER_SAVE: u64 = 1_000;

/// The header that delays a record, relative to its timestamp. A redriven record gets a new timestamp and should be due
/// immediately, so this header is removed.
const DELAY_HEADER: &[u8] = b"queue.delay.ms";

/// The counts of dead letters that a redrive has processed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Redriven {
    /// The dead letters that were written back.
    pub moved: u64,
    /// The dead letters that have no content and whose original records are gone. They stay in the dead-letter topic.
    pub skipped: u64,
}

/// Writes up to `limit` dead letters back to their source topics, so that the queue redelivers them. Calls `report` with
/// the counts so far, and with a message for each dead letter that can't be redriven.
///
/// # Errors
/// Returns the cluster's error, or an error if the queue has no dead-letter topic.
pub(super) async fn redrive(
    client: &Client,
    queue: &str,
    limit: Option<u64>,
    mut report: impl FnMut(Redriven, Option<String>),
) -> Result<Redriven, ClientError> {
    let topic = topic_of(client, queue).await?;
    let all = async {
        let mut done = Redriven::default();
        // Only the dead letters that exist now are redriven. Otherwise this might never end, because a record that fails
        // again becomes a new dead letter.
        for ((_, partition), pending) in dead_letters_left(client, queue, &topic).await? {
            let redrive = Redrive { client, queue, topic: &topic, partition, limit };
            redrive.run(pending, &mut done, &mut report).await?;
        }
        Ok(done)
    };
    exclusively(client, queue, all).await
}

/// Redrives one dead letter. Returns false if the original record is gone, and the dead letter has no copy of it.
///
/// # Errors
/// Returns the cluster's error, or an error if the dead letter is no longer pending.
pub async fn redrive_one(client: &Client, queue: &str, partition: i32, offset: i64) -> Result<bool, ClientError> {
    exclusively(client, queue, write_one(client, queue, partition, offset)).await
}

async fn write_one(client: &Client, queue: &str, partition: i32, offset: i64) -> Result<bool, ClientError> {
    let topic = topic_of(client, queue).await?;
    let pending =
        dead_letters_left(client, queue, &topic).await?.remove(&(topic.clone(), partition)).unwrap_or_default();
    let mut letter = None;
    if pending.has(offset) {
        check_space(&pending)?;
        for fetched in client.fetch_now(&client.topic(&topic).await?, &BTreeMap::from([(partition, offset)])).await? {
            fetched.for_each(|record| {
                if record.offset == offset {
                    letter = parse_dead_letter(queue, &record);
                }
                Ok::<(), ClientError>(())
            })?;
        }
    }
    let letter = letter.ok_or_else(|| {
        ClientError::Invalid(format!("{queue} has no dead letter at offset {offset} of {topic}-{partition} any more"))
    })?;
    commit(client, queue, (topic.clone(), partition), &pending).await?; // as in `run`
    let mut producers = BTreeMap::new();
    if !write(client, &mut producers, letter).await? {
        return Ok(false);
    }
    for producer in producers.values_mut() {
        producer.flush().await?;
    }
    mark_done(client, queue, &topic, partition, offset).await?;
    Ok(true)
}

/// A redrive of one partition of the dead-letter topic.
struct Redrive<'a> {
    client: &'a Client,
    queue: &'a str,
    topic: &'a str,
    partition: i32,
    limit: Option<u64>,
}

impl Redrive<'_> {
    /// Redrives the pending dead letters, until the end of `left.range` or until `limit` are redriven.
    async fn run(
        &self,
        pending: PendingDeadLetters,
        done: &mut Redriven,
        report: &mut impl FnMut(Redriven, Option<String>),
    ) -> Result<(), ClientError> {
        let Redrive { client, queue, topic, partition, limit } = *self;
        let range = &pending.range;
        let positions = BTreeMap::from([(partition, range.start)]);
        let mut reader = Reader::new(client.clone(), client.topic(topic).await?, positions, ReaderOptions::default());
        let mut producers: BTreeMap<String, Producer> = BTreeMap::new();
        self.save(&mut producers, &pending).await?; // if this fails only later, each run writes the same records again
        let mut next = range.start;
        let mut failed = None;
        let has_more = |next: i64, moved: u64| next < range.end && limit.is_none_or(|limit| moved < limit);
        while failed.is_none() && has_more(next, done.moved) {
            let mut letters: Vec<(i64, DeadLetter)> = Vec::new();
            let mut read = next;
            let reading = async {
                for fetched in reader.next().await? {
                    fetched.for_each(|record| {
                        letters.extend(parse_dead_letter(queue, &record).map(|letter| (record.offset, letter)));
                        read = record.offset + 1;
                        Ok::<(), ClientError>(())
                    })?;
                    read = fetched.next_offset();
                }
                Ok(())
            };
            failed = reading.await.err(); // the dead letters before the error are still redriven
            for (offset, letter) in letters {
                if !has_more(offset, done.moved) {
                    read = offset; // the next run continues with this letter
                    break;
                }
                if !pending.has(offset) {
                    continue; // somebody has sent it back alone
                }
                let (source, index, at) = letter.source.clone();
                if !write(client, &mut producers, letter).await? {
                    done.skipped += 1;
                    let reason = format!(
                        "the dead letter at offset {offset} of {topic}-{partition} can't be redriven: it has no \
                         content, and its record at offset {at} of {source}-{index} was deleted"
                    );
                    report(*done, Some(reason));
                    continue;
                }
                done.moved += 1;
                if done.moved.is_multiple_of(RECORDS_PER_SAVE) {
                    self.save(&mut producers, &pending.starting_at(offset + 1)).await?;
                    report(*done, None);
                }
            }
            next = read;
        }
        let remaining = pending.starting_at(next);
        self.save(&mut producers, &remaining).await?;
        let error = failed.filter(|_| has_more(next, done.moved));
        let deleted = delete_done(client, queue, topic, partition, remaining.range.start).await;
        error.map_or(deleted, |error| Err(self.stopped_at(next, error)))
    }

    /// Adds the way to continue to the error for a corrupt dead letter.
    fn stopped_at(&self, offset: i64, error: ClientError) -> ClientError {
        let Redrive { topic, partition, .. } = self;
        let give_up = match error {
            ClientError::Unreadable { skip_to, .. } => {
                format!("delete-records {topic} --partition {partition} --before {skip_to}")
            }
            _ if error.code() == Some(ErrorCode::CorruptMessage) => {
                format!("accept-loss {topic} --partition {partition}")
            }
            _ => return error,
        };
        ClientError::Invalid(format!(
            "the redrive has stopped at offset {offset} of {topic}-{partition}, which is corrupt; repair it (see `tidelog \
             cluster status`), or give it up with `tidelog topic {give_up}`"
        ))
    }

    /// Waits until all sent records are acknowledged, and then commits the progress. In the other order, an
    /// interrupted redrive could lose records.
    async fn save(
        &self,
        producers: &mut BTreeMap<String, Producer>,
        remaining: &PendingDeadLetters,
    ) -> Result<(), ClientError> {
        for producer in producers.values_mut() {
            producer.flush().await?;
        }
        commit(self.client, self.queue, (self.topic.to_owned(), self.partition), remaining).await
    }
}

/// Stores which dead letters of a partition are pending.
async fn commit(
    client: &Client,
    queue: &str,
    at: TopicPartition,
    pending: &PendingDeadLetters,
) -> Result<(), ClientError> {
    client.commit_with_metadata(&redrive_group(queue), &BTreeMap::from([(at, pending.to_commit())])).await
}

/// Writes a dead letter's record to its source topic. Returns false if the original record is gone, and the dead letter
/// has no copy of it.
async fn write(
    client: &Client,
    producers: &mut BTreeMap<String, Producer>,
    mut letter: DeadLetter,
) -> Result<bool, ClientError> {
    let (topic, partition, _) = letter.source.clone();
    if letter.key.is_none() && letter.value.is_none() {
        // The queue does not copy content into dead letters, or the record was too large. The source topic may still
        // have the record.
        let Some(original) = read_original(client, letter).await? else { return Ok(false) };
        letter = original;
    }
    if !producers.contains_key(&topic) {
        let producer = Producer::start(client.clone(), client.topic(&topic).await?, ProducerOptions::default()).await?;
        producers.insert(topic.clone(), producer);
    }
    let headers = letter.headers.iter().filter(|(key, _)| key != DELAY_HEADER);
    let headers: Vec<Header<'_>> = headers.map(|(key, value)| Header { key, value: value.as_deref() }).collect();
    let record = Record {
        partition: Some(partition),
        timestamp: None,
        key: letter.key.as_deref(),
        value: letter.value.as_deref(),
        headers: &headers,
    };
    if let Some(producer) = producers.get_mut(&topic) {
        producer.send(record).await?;
    }
    Ok(true)
}

/// Reads the record that a dead letter stands for. Returns `None` if the topic no longer has it.
async fn read_original(client: &Client, letter: DeadLetter) -> Result<Option<DeadLetter>, ClientError> {
    let (topic, partition, offset) = &letter.source;
    let described = client.topic(topic).await?;
    let start = client.list_offsets(&described, &[*partition], OffsetAt::Start).await?;
    let end = client.list_offsets(&described, &[*partition], OffsetAt::End).await?;
    if start.get(partition).is_none_or(|start| start > offset) || end.get(partition).is_none_or(|end| end <= offset) {
        return Ok(None);
    }
    let positions = BTreeMap::from([(*partition, *offset)]);
    let mut reader = Reader::new(client.clone(), described, positions, ReaderOptions::default());
    let mut found = None;
    // A response may be empty while the client is throttled.
    while reader.positions().get(partition).is_some_and(|position| position <= offset) {
        for fetched in reader.next().await? {
            fetched.for_each(|record| {
                if record.offset == *offset {
                    let headers = record.headers.iter().map(|it| (it.key.to_vec(), it.value.map(<[u8]>::to_vec)));
                    found = Some(DeadLetter {
                        source: letter.source.clone(),
                        reason: letter.reason.clone(),
                        attempts: letter.attempts,
                        key: record.key.map(<[u8]>::to_vec),
                        value: record.value.map(<[u8]>::to_vec),
                        headers: headers.collect(),
                    });
                }
                Ok::<(), ClientError>(())
            })?;
        }
    }
    Ok(found)
}
