//! Counts the records written over time. The log's offset is looked up for the start of each bar, so the plot also covers
//! the hours before the console was started. Such a lookup trusts the records' timestamps, and skips those that compaction
//! or retention has removed. So the end offsets that a broker has sampled correct it.

use std::collections::BTreeMap;

use client::{Client, OffsetAt, Topic, TopicPartition};
use futures::FutureExt;
use futures::future::{BoxFuture, join};
use maud::Html;
use model::{Mutex, TopicId};
use serde::Serialize;

use crate::web::History;
use crate::web::format::{count, span};
use crate::web::plot::{BARS, bar_plot};

/// The time span of one bar. All bars together cover the last three hours.
const SPAN_MS: i64 = 180_000;

/// The maximum number of partitions for which the offsets of all times are looked up.
const MAX_PARTITIONS: usize = 3_000;

/// The maximum number of remembered offsets. They take up to about 15 MB.
const MAX_OFFSETS: usize = MAX_PARTITIONS * BARS as usize;

type Offsets = BTreeMap<TopicPartition, i64>;

/// The records that were written in equal spans of time.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Written {
    /// The length of each span.
    span_ms: i64,
    /// The end of the last span, which is not over yet, in ms since the epoch.
    until_ms: i64,
    /// The number of records in each span, the oldest first.
    records: Vec<i64>,
    /// The number of unavailable partitions, whose records are not counted.
    unavailable: usize,
}

impl Written {
    /// Counts the records of these topics in the last `BARS` spans, up to the `ends` of their partitions. Returns `None` if
    /// there are too many partitions.
    pub(crate) async fn count(
        client: &Client,
        history: &History,
        topics: &[Topic],
        ends: &Offsets,
        now_ms: i64,
    ) -> Option<Self> {
        let partitions: usize = topics.iter().map(|topic| topic.partitions.len()).sum();
        if partitions > MAX_PARTITIONS {
            return None;
        }
        // Bars start at fixed times, so that their offsets can be remembered.
        let until_ms = (now_ms / SPAN_MS + 1) * SPAN_MS;
        let times: Vec<i64> = (0..BARS).map(|bar| until_ms - (BARS - bar) * SPAN_MS).collect();
        history.bars.forget_before(times[0]);
        let starts = client.known_offsets(topics, OffsetAt::Start).await;
        let offsets = history.bars.bisect(client, topics, &times, &starts, ends).await;
        let of_topic = |topic: &Topic, time: i64, at: &Offsets| {
            let own = at.range((topic.name.clone(), 0)..=(topic.name.clone(), i32::MAX)).map(|(_, offset)| offset);
            let (found, is_whole) = (own.clone().sum::<i64>(), own.count() == topic.partitions.len());
            let (before, after) = history.broker.as_ref().map(|it| it.ends_around(topic.id, time)).unwrap_or_default();
            // The samples include the partitions that are unavailable now.
            found.max(before.filter(|_| is_whole).unwrap_or(0)).min(after.unwrap_or(i64::MAX))
        };
        let sum = |(time, at)| topics.iter().map(|topic| of_topic(topic, time, at)).sum();
        let mut sums: Vec<i64> = times.into_iter().zip(&offsets).map(sum).collect();
        sums.push(ends.values().sum());
        let records = sums.windows(2).map(|pair| (pair[1] - pair[0]).max(0)).collect();
        Some(Written { span_ms: SPAN_MS, until_ms, records, unavailable: partitions.saturating_sub(ends.len()) })
    }

    pub(crate) fn plot(&self) -> Html {
        let without =
            (self.unavailable > 0).then(|| format!(", without {}", count(self.unavailable, "unavailable partition")));
        let title = format!("Records written per {}{}", span(self.span_ms), without.unwrap_or_default());
        bar_plot(&title, &self.records, self.span_ms, self.until_ms)
    }
}

/// The offsets at which bars start, by time and partition. Each lookup makes the broker read a batch, and new records
/// don't change its result.
#[derive(Default)]
pub(crate) struct BarOffsets(Mutex<BTreeMap<(i64, TopicId, i32), i64>>);

impl BarOffsets {
    /// Returns, for each of the ascending `times`, the offsets of the first records at or after it. They are known to be
    /// between `lowest` and `highest`, which is also the result for a partition without such a record. So a partition
    /// whose bounds are equal needs no lookup.
    fn bisect<'a>(
        &'a self,
        client: &'a Client,
        topics: &'a [Topic],
        times: &'a [i64],
        lowest: &'a Offsets,
        highest: &'a Offsets,
    ) -> BoxFuture<'a, Vec<Offsets>> {
        async move {
            let (earlier, [time, later @ ..]) = times.split_at(times.len() / 2) else { return Vec::new() };
            let open =
                with_partitions(topics, |at| highest.get(at).is_some_and(|offset| lowest.get(at) != Some(offset)));
            let mut middle = highest.clone();
            for (at, found) in self.look_up(client, &open, *time).await {
                // Retention may have deleted the record at a remembered offset.
                let found = lowest.get(&at).map_or(found, |lowest| found.max(*lowest));
                middle.entry(at).and_modify(|offset| *offset = found.min(*offset));
            }
            let (earlier, later) = join(
                self.bisect(client, &open, earlier, lowest, &middle),
                self.bisect(client, &open, later, &middle, highest),
            )
            .await;
            earlier.into_iter().chain([middle]).chain(later).collect()
        }
        .boxed()
    }

    /// Returns the offsets of the first records at or after a time. Asks the brokers only for those that are not known.
    async fn look_up(&self, client: &Client, topics: &[Topic], time: i64) -> Offsets {
        // Without an id, a topic can't be told from an earlier one with its name.
        let keys = || {
            topics.iter().filter(|topic| topic.id != TopicId::NIL).flat_map(|topic| {
                topic.partitions.iter().map(|it| ((time, topic.id, it.index), (topic.name.clone(), it.index)))
            })
        };
        let mut known: Offsets = {
            let all = self.0.lock();
            keys().filter_map(|(key, at)| Some((at, *all.get(&key)?))).collect()
        };
        let unknown = with_partitions(topics, |at| !known.contains_key(at));
        let found = client.known_offsets(&unknown, OffsetAt::Timestamp(time)).await;
        let mut all = self.0.lock();
        let room = MAX_OFFSETS - all.len();
        all.extend(keys().filter_map(|(key, at)| Some((key, *found.get(&at)?))).take(room));
        known.extend(found);
        known
    }

    fn forget_before(&self, time: i64) {
        let mut all = self.0.lock();
        *all = all.split_off(&(time, TopicId::NIL, 0));
    }
}

/// Returns the topics with only the chosen partitions.
fn with_partitions(topics: &[Topic], is_chosen: impl Fn(&TopicPartition) -> bool) -> Vec<Topic> {
    let mut topics = topics.to_vec();
    for Topic { name, partitions, .. } in &mut topics {
        partitions.retain(|it| is_chosen(&(name.clone(), it.index)));
    }
    topics.retain(|topic| !topic.partitions.is_empty());
    topics
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_title_says_that_partitions_are_not_counted() {
        let drawn =
            |unavailable| Written { span_ms: 60_000, until_ms: 0, records: vec![3], unavailable }.plot().into_string();
        assert!(drawn(2).contains(", without 2 unavailable partitions</strong>"));
        assert!(!drawn(0).contains("without"));
    }
}
