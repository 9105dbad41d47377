//! Reads a topic for a page, without side effects: it never fetches from a queue.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use admin::{Decoder, Encoded, SchemaUse};
use client::{Client, ClientError, Fetched, OffsetAt, Outcome, Topic};
use http_common::{Failure, RequestContext, reject_queue};
use tokio::time::{Instant, sleep};

use super::reading::Reading;
use super::row::{Decoded, Row};
use crate::web::format::id_list;

/// The time for which a page waits for missing leaders, such as those of a new topic, and the backoff meanwhile.
const LEADER_TIMEOUT: Duration = Duration::from_secs(1);
const LEADER_BACKOFF: Duration = Duration::from_millis(200);

/// The maximum number of fetches in a search for a consumer's next record.
const MAX_FETCHES: usize = 32;

/// A topic that is not a queue.
pub(crate) struct TopicReader {
    client: Client,
    pub(crate) topic: Topic,
    /// The start and end offsets of the partitions whose leaders have responded.
    pub(crate) bounds: BTreeMap<i32, (i64, i64)>,
    pub(crate) decoder: Decoder,
    /// The readings of keys and of values.
    pub(crate) readings: [Reading; 2],
    /// The reason why records with a schema id are not decoded.
    pub(crate) schema_error: Option<ClientError>,
}

impl TopicReader {
    pub(crate) async fn open(context: &RequestContext, name: &str) -> Result<Self, Failure> {
        let decoder = Decoder::new(context.client.clone(), context.site.schemas.clone());
        TopicReader::new(&context.client, decoder, name).await
    }

    pub(super) async fn new(client: &Client, decoder: Decoder, name: &str) -> Result<Self, Failure> {
        let (started, mut topic) = (Instant::now(), client.topic(name).await?);
        reject_queue(client, name).await?;
        loop {
            let offsets = |at| client.known_offsets(std::slice::from_ref(&topic), at);
            let (starts, ends) = tokio::join!(offsets(OffsetAt::Start), offsets(OffsetAt::End));
            let bounds = starts.iter().filter_map(|(at, start)| Some((at.1, (*start, *ends.get(at)?.max(start)))));
            let bounds: BTreeMap<_, _> = bounds.collect();
            if bounds.len() == topic.partitions.len() || started.elapsed() > LEADER_TIMEOUT {
                // Fetches get the full timeout, because tiered storage may be slow.
                let client = client.with_retry_timeout(client.options().timeout);
                return Ok(TopicReader {
                    client,
                    topic,
                    bounds,
                    decoder,
                    readings: Default::default(),
                    schema_error: None,
                });
            }
            sleep(LEADER_BACKOFF).await;
            topic = client.topic(name).await?;
        }
    }

    /// Returns the start and end offset of a partition. Fails if it does not exist, or is unavailable.
    pub(crate) fn bounds_of(&self, partition: i32) -> Result<(i64, i64), Failure> {
        self.topic.partition(partition)?;
        self.bounds.get(&partition).copied().ok_or_else(|| Failure::Unavailable(self.unavailable(&[partition])))
    }

    /// Returns the message for partitions that can't be read.
    pub(crate) fn unavailable(&self, partitions: &[i32]) -> String {
        let (noun, verb) = if partitions.len() == 1 { ("partition", "is") } else { ("partitions", "are") };
        format!("{noun} {} of {} {verb} unavailable, because no leader responds", id_list(partitions), self.topic.name)
    }

    /// Fetches the first records of these offset ranges, and loads their schemas.
    pub(crate) async fn fetch(&mut self, ranges: &BTreeMap<i32, (i64, i64)>) -> Result<Vec<Fetched>, ClientError> {
        let positions = ranges.iter().map(|(partition, (from, _))| (*partition, *from)).collect();
        let mut fetched = self.client.fetch_with_outcomes(&self.topic, &positions).await?;
        fetched.iter_mut().for_each(|it| it.truncate(ranges[&it.partition()].1));
        if self.schema_error.is_none() {
            self.schema_error = self.decoder.learn(&self.topic.name, &schemas_in(&fetched, self.readings)).await.err();
        }
        Ok(fetched)
    }

    /// Calls `each` for the records of a fetch.
    pub(crate) fn for_each(&self, fetched: &Fetched, each: &mut dyn FnMut(&Decoded<'_>)) -> Result<(), ClientError> {
        fetched.for_each_with_outcome(&mut |record, outcome| {
            each(&Decoded::new(self, fetched.partition(), record, outcome))
        })
    }

    /// Returns the whole record at an offset.
    pub(crate) async fn record(&mut self, partition: i32, offset: i64) -> Result<Row, Failure> {
        let (start, end) = self.bounds_of(partition)?;
        let mut found = None;
        if (start..end).contains(&offset) {
            for fetched in self.fetch(&BTreeMap::from([(partition, (offset, offset + 1))])).await? {
                self.for_each(&fetched, &mut |it| found = Some(it.to_row(usize::MAX)))?;
            }
        }
        let reason = match offset {
            _ if offset < start => format!("the partition now starts at offset {start}"),
            _ if offset >= end => "it has not been written yet".to_owned(),
            _ => "this offset is a transaction marker, or compaction has removed its record".to_owned(),
        };
        let name = &self.topic.name;
        found.ok_or_else(|| {
            Failure::Missing(format!("partition {partition} of {name} has no record at offset {offset}: {reason}"))
        })
    }

    /// Returns the first record from `offset` on that is not aborted, without its content.
    pub(crate) async fn next_record(&self, partition: i32, offset: i64) -> Result<Option<Row>, Failure> {
        let mut offset = offset.max(self.bounds_of(partition)?.0);
        // A page looks up hundreds of partitions, and the first batch usually has the record.
        if let Some(batch) = self.client.fetch_batch(&self.topic, partition, offset).await? {
            if let Some(row) = self.first_row(&batch)? {
                return Ok(Some(row));
            }
            offset = batch.next_offset();
        }
        for _ in 0..MAX_FETCHES {
            let position = BTreeMap::from([(partition, offset)]);
            let Some(fetched) = self.client.fetch_with_outcomes(&self.topic, &position).await?.pop() else {
                return Ok(None);
            };
            if let Some(row) = self.first_row(&fetched)? {
                return Ok(Some(row));
            }
            offset = fetched.next_offset();
        }
        let name = &self.topic.name;
        Err(Failure::Unavailable(format!("{name}-{partition} has too many aborted records before offset {offset}")))
    }

    fn first_row(&self, fetched: &Fetched) -> Result<Option<Row>, ClientError> {
        let mut found = None;
        self.for_each(fetched, &mut |it| {
            if found.is_none() && it.outcome != Some(Outcome::Aborted) {
                found = Some(it.to_row(0));
            }
        })?;
        Ok(found)
    }
}

/// Returns the schemas that records use, including aborted records.
fn schemas_in(fetched: &[Fetched], readings: [Reading; 2]) -> BTreeSet<SchemaUse> {
    let mut schemas = BTreeSet::new();
    for fetched in fetched {
        let read = fetched.for_each_with_outcome(&mut |record, _| {
            let decoded = Encoded::in_record(&record).into_iter().zip(readings).filter(|(_, it)| *it == Reading::Auto);
            schemas.extend(decoded.filter_map(|(encoded, _)| Some(encoded?.schema)));
        });
        read.ok(); // corruption is reported when the records are shown
    }
    schemas
}
