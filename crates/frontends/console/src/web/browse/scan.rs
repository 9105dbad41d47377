//! Finding records in a topic, from its newest or its oldest end.
//!
//! A scan reads part of the topic in chunks of growing size, and returns the matching records together with the offset
//! ranges that remain. The next request continues with those ranges. So a search can cover the whole requested range,
//! no single request takes long, and the server keeps no state between requests.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::time::Duration;

use client::{ClientError, Fetched};
use tokio::time::Instant;

use super::filter::Filter;
use super::reader::TopicReader;
use super::row::{Decoded, Row};

/// The initial and the maximum number of offsets in one chunk of a partition. A search uses large chunks, because few
/// records match.
const STEPS: (i64, i64) = (10, 10_000);
const SEARCH_STEPS: (i64, i64) = (1_000, 200_000);

/// The offset range of each partition that has not been scanned yet: from the first offset (inclusive) to the second
/// (exclusive).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct RemainingRanges(pub(crate) BTreeMap<i32, (i64, i64)>);

impl RemainingRanges {
    pub(crate) fn count(&self) -> i64 {
        self.0.values().fold(0, |sum: i64, (low, high)| sum.saturating_add(high.saturating_sub(*low).max(0)))
    }

    /// Reads the form that `Display` writes.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let window = |text: &str| {
            let (partition, offsets) = text.split_once(':')?;
            let (low, high) = offsets.split_once('-')?;
            Some((partition.parse().ok()?, (low.parse().ok()?, high.parse().ok()?)))
        };
        text.split('.').filter(|part| !part.is_empty()).map(window).collect::<Option<_>>().map(RemainingRanges)
    }
}

impl fmt::Display for RemainingRanges {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (position, (partition, (low, high))) in self.0.iter().filter(|(_, (low, high))| low < high).enumerate() {
            write!(f, "{}{partition}:{low}-{high}", if position > 0 { "." } else { "" })?;
        }
        Ok(())
    }
}

/// The result of a scan.
pub(crate) struct Found {
    /// In the order of the scan.
    pub(crate) rows: Vec<Row>,
    pub(crate) left: RemainingRanges,
    /// A message for each batch that can't be read.
    pub(crate) corruption: Vec<String>,
}

/// The parameters of a scan.
pub(crate) struct Scan<'a> {
    pub(crate) reader: &'a mut TopicReader,
    pub(crate) filter: &'a Filter,
    pub(crate) newest_first: bool,
    /// The maximum number of records to return.
    pub(crate) limit: usize,
    /// Returns the part of a matching record that is kept.
    pub(crate) to_row: &'a (dyn Fn(&Decoded<'_>) -> Row + Sync),
    /// The time after which the scan returns what it has found so far.
    pub(crate) time: Duration,
}

/// The state of one partition.
struct Partition {
    low: i64,
    high: i64,
    step: i64,
    /// The timestamp of the record furthest along in the scan's direction that has been read.
    edge: Option<i64>,
    /// The matching records, in the order of the scan.
    found: Vec<Row>,
}

impl Scan<'_> {
    /// Scans the ranges in `left` until it has enough records, the ranges are exhausted, or the time is up.
    pub(crate) async fn run(&mut self, left: RemainingRanges) -> Result<Found, ClientError> {
        let (started, mut has_read) = (Instant::now(), false);
        let (first_step, largest_step) = if self.filter.is_empty() { STEPS } else { SEARCH_STEPS };
        let mut partitions: BTreeMap<i32, Partition> = left
            .0
            .into_iter()
            .map(|(index, (low, high))| {
                (index, Partition { low, high, step: first_step, edge: None, found: Vec::new() })
            })
            .collect();
        let mut corruption = Vec::new();
        loop {
            let shown = self.merge(&partitions);
            let last = shown.get(self.limit - 1).map(|(index, position)| partitions[index].found[*position].timestamp);
            // Once the page is full, read only partitions whose next records could sort before the page's last record.
            let may_have = |partition: &Partition| match (partition.edge, last) {
                (Some(edge), Some(last)) => {
                    if self.newest_first {
                        edge > last
                    } else {
                        edge < last
                    }
                }
                _ => true,
            };
            let open: Vec<i32> =
                partitions.iter().filter(|(_, it)| it.low < it.high && may_have(it)).map(|(index, _)| *index).collect();
            // Always read at least one chunk, so that a search makes progress even on a very slow machine.
            if open.is_empty() || (has_read && started.elapsed() > self.time) {
                return Ok(self.result(partitions, &shown, corruption));
            }
            has_read = true;
            let mut chunks = BTreeMap::new();
            for index in open {
                let chunk = partitions.get_mut(&index).map(|it| it.next_chunk(self.newest_first));
                chunks.extend(chunk.map(|chunk| (index, chunk)));
            }
            self.read_chunks(&chunks, &mut partitions, &mut corruption).await?;
            for index in chunks.keys() {
                if let Some(partition) = partitions.get_mut(index) {
                    partition.step = (partition.step * 2).min(largest_step);
                }
            }
        }
    }

    /// Reads one chunk of each partition in `chunks`, and adds the matching records to `partitions`.
    async fn read_chunks(
        &mut self,
        chunks: &BTreeMap<i32, (i64, i64)>,
        partitions: &mut BTreeMap<i32, Partition>,
        corruption: &mut Vec<String>,
    ) -> Result<(), ClientError> {
        let mut unread = chunks.clone();
        let mut seen: BTreeMap<i32, (VecDeque<Row>, Option<i64>)> = BTreeMap::new();
        while !unread.is_empty() {
            let all = self.reader.fetch(&unread).await?;
            if all.is_empty() {
                corruption.push("records were deleted during the search, so it may have skipped others".to_owned());
                break;
            }
            for fetched in all {
                let index = fetched.partition();
                let Some((_, end)) = chunks.get(&index) else { continue };
                let (rows, edge) = seen.entry(index).or_default();
                let next = self.collect_matches(&fetched, rows, edge, corruption)?;
                tokio::task::yield_now().await;
                if next < *end {
                    unread.insert(index, (next, *end))
                } else {
                    unread.remove(&index)
                };
            }
        }
        for (index, (mut rows, edge)) in seen {
            if self.newest_first {
                rows.make_contiguous().reverse();
            }
            if let Some(partition) = partitions.get_mut(&index) {
                partition.edge = edge.or(partition.edge);
                partition.found.extend(rows);
            }
        }
        Ok(())
    }

    /// Adds the matching records to `rows`, and returns the offset of the next fetch.
    fn collect_matches(
        &self,
        fetched: &Fetched,
        rows: &mut VecDeque<Row>,
        edge: &mut Option<i64>,
        corruption: &mut Vec<String>,
    ) -> Result<i64, ClientError> {
        let read = self.reader.for_each(fetched, &mut |it| {
            // The edge is the chunk's first record when scanning newest first, and otherwise its last record.
            *edge = edge.filter(|_| self.newest_first).or(Some(it.record.timestamp));
            // One row more than a page is enough: it marks where the next scan continues.
            if (self.newest_first || rows.len() <= self.limit) && self.filter.matches(it) {
                rows.drain(..rows.len().saturating_sub(self.limit));
                rows.push_back((self.to_row)(it));
            }
        });
        match read {
            Err(error @ ClientError::Unreadable { skip_to, .. }) => {
                corruption.push(error.to_string());
                Ok(skip_to)
            }
            read => read.map(|()| fetched.next_offset()),
        }
    }

    /// Merges the matches of all partitions by timestamp, and returns the first `limit` as pairs of a partition and an
    /// index into its `found`. Records of one partition stay in their order, whatever their timestamps.
    fn merge(&self, partitions: &BTreeMap<i32, Partition>) -> Vec<(i32, usize)> {
        let mut heads: BTreeMap<i32, usize> = partitions.keys().map(|index| (*index, 0)).collect();
        let mut merged = Vec::new();
        while merged.len() < self.limit {
            let head =
                |(index, position): (&i32, &usize)| Some((partitions[index].found.get(*position)?.timestamp, *index));
            let heads_now = heads.iter().filter_map(head);
            let next = if self.newest_first { heads_now.max() } else { heads_now.min() };
            let Some((_, index)) = next else { break };
            let position = heads.entry(index).or_default();
            merged.push((index, *position));
            *position += 1;
        }
        merged
    }

    fn result(&self, partitions: BTreeMap<i32, Partition>, shown: &[(i32, usize)], corruption: Vec<String>) -> Found {
        let rows = shown.iter().map(|(index, position)| partitions[index].found[*position].clone()).collect();
        let left = partitions.iter().map(|(index, partition)| {
            let taken = shown.iter().filter(|(other, _)| other == index).count();
            // A record that was found and doesn't fit is left for the next scan.
            let window = match partition.found.get(taken) {
                Some(row) if self.newest_first => (partition.low, row.offset + 1),
                Some(row) => (row.offset, partition.high),
                None => (partition.low, partition.high),
            };
            (*index, window)
        });
        Found { rows, left: RemainingRanges(left.collect()), corruption }
    }
}

impl Partition {
    /// Takes the next offsets to look at.
    fn next_chunk(&mut self, newest_first: bool) -> (i64, i64) {
        if newest_first {
            let from = self.high.saturating_sub(self.step).max(self.low);
            (from, std::mem::replace(&mut self.high, from))
        } else {
            let to = self.low.saturating_add(self.step).min(self.high);
            (std::mem::replace(&mut self.low, to), to)
        }
    }
}

#[cfg(test)]
mod tests;
