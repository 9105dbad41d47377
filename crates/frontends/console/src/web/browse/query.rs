//! The parameters of a record search, and the offset ranges that they select.

use std::collections::BTreeMap;

use admin::{Target, check_offset};
use client::OffsetAt;
use http_common::{Failure, RequestContext};
use serde::Deserialize;

use super::filter::Filter;
use super::reader::TopicReader;
use super::reading::Reading;
use super::scan::RemainingRanges;
use crate::web::form::{optional, position};
use crate::web::urls::{part, record_url, with_query};

/// A time range ends at the first record after it, but late records may follow. They are searched without being asked
/// for if at most this many offsets follow.
const MAX_LATE_OFFSETS: i64 = 200_000;

/// The records that a query selects.
pub(crate) struct Selection {
    pub(crate) filter: Filter,
    pub(crate) ranges: RemainingRanges,
    /// The selected partitions that can't be read.
    pub(crate) unavailable: Vec<i32>,
    /// True if the offsets after a time range are not searched for late records.
    pub(crate) omits_late: bool,
}

/// The query parameters of a search or a download. The URL holds the whole search, so users can share it.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct RecordQuery {
    /// A search term for the key, the value and the headers.
    pub(crate) find: String,
    pub(crate) key: String,
    pub(crate) exact_key: String,
    pub(crate) value: String,
    /// Conditions on the fields of the value.
    pub(crate) filter: String,
    /// A header name, optionally with a search term for its value: `trace-id=4f`.
    pub(crate) header: String,
    pub(crate) partition: String,
    /// The start of the range: `start`, an offset, or a time. Empty for the start of the topic.
    pub(crate) from: String,
    /// The end of the range. Empty for the end of the topic.
    pub(crate) until: String,
    /// `oldest` to begin with the oldest records.
    pub(crate) order: String,
    /// The fields of the value that get columns of their own.
    pub(crate) columns: String,
    pub(crate) key_as: Reading,
    pub(crate) value_as: Reading,
    /// The offset ranges that an earlier request has not scanned yet.
    pub(crate) left: String,
    /// The number of offsets in the whole search, if `left` is set.
    pub(crate) of: i64,
    /// True if an earlier request of this search could not read everything.
    pub(crate) incomplete: bool,
    /// True to search for the records of a time range up to the end of the topic, however far that is.
    pub(crate) late: bool,
    /// True to download the records of aborted and open transactions too.
    pub(crate) uncommitted: bool,
}

impl RecordQuery {
    /// Opens a topic with the chosen readings.
    pub(crate) async fn open(&self, context: &RequestContext, topic: &str) -> Result<TopicReader, Failure> {
        let mut reader = TopicReader::open(context, topic).await?;
        reader.readings = [self.key_as, self.value_as];
        Ok(reader)
    }

    pub(crate) async fn select(&self, context: &RequestContext, reader: &TopicReader) -> Result<Selection, Failure> {
        let target = |field, text: &str, default| match text.trim() {
            "" => Ok(Target::Offset(default)),
            text => {
                let target = position(context, field, text)?;
                if let Target::Offset(offset) = target {
                    let ends = reader.bounds.values().map(|(_, end)| *end);
                    check_offset(offset, ends).map_err(|reason| Failure::Field(field, reason))?;
                }
                Ok::<_, Failure>(target)
            }
        };
        let (from, until) = (target("from", &self.from, 0)?, target("until", &self.until, i64::MAX)?);
        let time = |target| if let Target::Lookup(OffsetAt::Timestamp(ms)) = target { Some(ms) } else { None };
        let (mut filter, mut omits_late) = (Filter::new(self)?, false);
        filter.times = time(until).map(|until| time(from).unwrap_or(i64::MIN)..until);
        if context.is_browser && filter.times.as_ref().is_some_and(|times| times.is_empty()) {
            return Err(Failure::Field("until", "the end is exclusive, and must be after the start".to_owned()));
        }
        let selected = reader.topic.choose(optional("partition", &self.partition)?.as_slice())?;
        let (available, unavailable): (Vec<i32>, _) = selected.iter().partition(|it| reader.bounds.contains_key(it));
        let ranges = if self.left.is_empty() {
            let from = resolve(context, reader, &available, from).await?;
            let mut until = resolve(context, reader, &available, until).await?;
            if filter.times.is_some() {
                let following: i64 = until.iter().filter_map(|(it, at)| Some(reader.bounds.get(it)?.1 - at)).sum();
                omits_late = !self.late && following > MAX_LATE_OFFSETS;
                until.retain(|_, _| omits_late);
            }
            // A missing offset stands for the end.
            let offset = |offsets: &BTreeMap<i32, i64>, partition| offsets.get(partition).copied().unwrap_or(i64::MAX);
            available.iter().map(|it| (*it, (offset(&from, it), offset(&until, it)))).collect()
        } else {
            RemainingRanges::parse(&self.left).ok_or_else(|| Failure::Invalid("the URL is truncated".to_owned()))?.0
        };
        let existing = ranges.into_iter().filter_map(|(partition, (from, until))| {
            let &(start, end) = reader.bounds.get(&partition)?;
            Some((partition, (from.clamp(start, end), until.clamp(start, end))))
        });
        Ok(Selection { filter, ranges: RemainingRanges(existing.collect()), unavailable, omits_late })
    }

    /// Returns the URL of the same search under another path. `changes` replace or add parameters.
    pub(crate) fn url(&self, path: &str, changes: &[(&str, &str)]) -> String {
        let mut fields = [&[("find", self.find.as_str())], &self.advanced_fields()[..]].concat();
        fields.extend(self.late.then_some(("late", "true")));
        fields.retain(|(name, _)| changes.iter().all(|(changed, _)| changed != name));
        with_query(path, &[&fields, changes].concat())
    }

    /// Returns the URL of a record's page, with the chosen readings.
    pub(crate) fn record_url(&self, topic: &str, partition: i32, offset: i64) -> String {
        let url = with_query(&record_url(topic, partition, offset), &self.reading_fields());
        url.trim_end_matches('?').to_owned()
    }

    /// Returns the URL of the form that sends a copy of a record, in the same readings.
    pub(crate) fn copy_url(&self, topic: &str, partition: i32, offset: i64) -> String {
        let [key_as, value_as] = self.reading_fields();
        with_query(
            &format!("/topics/{}/send", part(topic)),
            &[("like", &format!("{partition}:{offset}")), key_as, value_as],
        )
    }

    fn reading_fields(&self) -> [(&'static str, &'static str); 2] {
        [("key_as", self.key_as.name()), ("value_as", self.value_as.name())]
    }

    /// Returns the fields that the search form shows only on demand.
    pub(crate) fn advanced_fields(&self) -> [(&str, &str); 12] {
        let [key_as, value_as] = self.reading_fields();
        [
            ("key", &self.key),
            ("exact_key", &self.exact_key),
            ("value", &self.value),
            ("filter", &self.filter),
            ("header", &self.header),
            ("partition", &self.partition),
            ("from", &self.from),
            ("until", &self.until),
            ("order", &self.order),
            ("columns", &self.columns),
            key_as,
            value_as,
        ]
    }
}

/// Resolves a position to an offset in each partition. Omits partitions without a record at or after the given time.
async fn resolve(
    context: &RequestContext,
    reader: &TopicReader,
    partitions: &[i32],
    target: Target,
) -> Result<BTreeMap<i32, i64>, Failure> {
    Ok(match target {
        Target::Lookup(at) => context.client.list_offsets(&reader.topic, partitions, at).await?,
        Target::Offset(offset) => partitions.iter().map(|partition| (*partition, offset)).collect(),
    })
}
