//! Finds the records at which a group's consumers are stuck.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use client::{Group, GroupMember, Outcome, TopicPartition};
use http_common::{Failure, RequestContext, queue_source};

use super::Warning;
use super::stalls::{Stall, Stalls};
use crate::web::browse::reader::TopicReader;
use crate::web::format::{now_ms, span};
use crate::web::urls::{part, record_url};

/// A partition is stuck if its committed offset has not moved, and its next record has waited, for this long. This is
/// the default `max.poll.interval.ms`.
const STUCK_AFTER: Duration = Duration::from_secs(5 * 60);

/// The time for which an offset is watched instead, if it was never seen to move: twice the default commit interval.
const MIN_OBSERVATION: Duration = Duration::from_secs(10);

/// The maximum number of partitions whose next record is fetched in one check: those with the highest lag.
pub(super) const MAX_SUSPECTS: usize = 200;

/// Returns the reason why a check of this many suspect partitions is incomplete, if it is.
pub(super) fn too_many_suspects(count: usize) -> Option<String> {
    (count > MAX_SUSPECTS).then(|| format!("more than {MAX_SUSPECTS} have lag and no recent commit"))
}

/// Returns the message for an incomplete check.
pub(super) fn incomplete(reason: String) -> String {
    format!("not all partitions were checked for stuck consumers: {reason}")
}

/// The record that a consumer reads next.
#[derive(Clone, Copy)]
pub(crate) struct NextRecord {
    pub(crate) offset: i64,
    /// `None` if it is missing or in the future.
    timestamp_ms: Option<i64>,
    /// True if the record's transaction is open, so that consumers may be waiting for it.
    is_uncommitted: bool,
}

/// A partition with a record that its group has not committed.
pub(crate) struct Waiting {
    pub(crate) at: TopicPartition,
    pub(crate) stall: Stall,
    pub(crate) next: NextRecord,
}

/// The result of checking a partition.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    NotStuck,
    /// The offset must be watched for longer.
    Undecided,
    Stuck,
}

/// Looks up next records, with one reader for each topic. A queue has none.
#[derive(Default)]
pub(crate) struct NextRecords(BTreeMap<String, Option<TopicReader>>);

impl NextRecords {
    /// Returns `None` for a queue, and if only transaction markers and aborted records follow the offset.
    async fn find(
        &mut self,
        context: &RequestContext,
        (topic, partition): &TopicPartition,
        committed: i64,
    ) -> Result<Option<NextRecord>, Failure> {
        if !self.0.contains_key(topic) {
            let is_queue = queue_source(&context.client, topic).await?.is_some();
            self.0.insert(topic.clone(), if is_queue { None } else { Some(TopicReader::open(context, topic).await?) });
        }
        let Some(Some(reader)) = self.0.get(topic) else { return Ok(None) };
        let row = reader.next_record(*partition, committed).await?;
        Ok(row.map(|row| NextRecord {
            offset: row.offset,
            timestamp_ms: Some(row.timestamp).filter(|ms| (0..=now_ms()).contains(ms)),
            is_uncommitted: row.transaction == Some(Outcome::Open),
        }))
    }

    /// Like [`find`](Self::find), for a group's offset. If no record is left, marks it as caught up, also in `stalls`.
    pub(super) async fn waiting(
        &mut self,
        context: &RequestContext,
        stalls: &Stalls,
        group: &str,
        (at, stall): (&TopicPartition, &mut Stall),
    ) -> Result<Option<Waiting>, Failure> {
        let next = self.find(context, at, stall.offset).await?;
        let is_queue = matches!(self.0.get(&at.0), Some(None));
        if next.is_none() && !is_queue {
            stalls.set_caught_up(group, at, *stall);
            stall.is_caught_up = true;
        }
        Ok(next.map(|next| Waiting { at: at.clone(), stall: *stall, next }))
    }
}

impl NextRecord {
    pub(crate) fn age_ms(&self) -> Option<i64> {
        self.timestamp_ms.map(|ms| (now_ms() - ms).max(0))
    }
}

impl Stall {
    /// Returns false if the offset has moved recently, so that its next record need not be looked up.
    pub(crate) fn is_suspect(&self) -> bool {
        !self.has_moved || self.since.elapsed() >= STUCK_AFTER
    }

    /// Returns true if the partition is not known to be stuck, but has waited for longer than consumers usually take to commit.
    pub(crate) fn is_idle(&self, next: NextRecord) -> bool {
        match self.verdict(next) {
            Verdict::NotStuck => self.since.elapsed() >= MIN_OBSERVATION && !next.is_uncommitted,
            Verdict::Undecided => true,
            Verdict::Stuck => false,
        }
    }

    pub(crate) fn verdict(&self, next: NextRecord) -> Verdict {
        let waited = next.age_ms().map_or(self.since.elapsed(), |ms| Duration::from_millis(ms.unsigned_abs()));
        match self.is_suspect() && waited >= STUCK_AFTER && !next.is_uncommitted {
            true if self.since.elapsed() >= MIN_OBSERVATION => Verdict::Stuck,
            true => Verdict::Undecided,
            false => Verdict::NotStuck,
        }
    }
}

impl Waiting {
    /// Returns a key that sorts the oldest record first, and those without a timestamp last.
    pub(crate) fn oldest_first(&self) -> (i64, &TopicPartition) {
        (self.next.timestamp_ms.unwrap_or(i64::MAX), &self.at)
    }

    /// Returns the warning for a stuck partition.
    fn warning(&self, group: &str) -> Warning {
        let Waiting { at: (topic, partition), stall, next } = self;
        let offset = next.offset;
        let what = format!("the group {group} is stuck at offset {offset} in partition {partition} of {topic}");
        let age = next.age_ms().map(|ms| format!("this record is {} old, and ", span(ms))).unwrap_or_default();
        let hint = format!(
            "{age}the committed offset has not moved for at least {}. The consumer may hang, or keep failing. Check its \
             log before you skip: the cause can also be another record of the same poll, or with automatic commits an earlier one",
            span(i64::try_from(stall.since.elapsed().as_millis()).unwrap_or(i64::MAX))
        );
        let skip = format!("/groups/{}/move?topic={topic}&partition={partition}&to={}", part(group), offset + 1);
        Warning::new(what, &hint).link("View the record", record_url(topic, *partition, offset)).link("Skip it…", skip)
    }
}

/// Returns one warning for each member that is stuck, the oldest record first. A consumer that hangs stops in all its
/// partitions, and the oldest of their records is the likeliest cause.
pub(crate) fn stuck_members(group: &Group, waiting: &[Waiting]) -> Vec<Warning> {
    let mut stuck: Vec<&Waiting> = waiting.iter().filter(|it| it.stall.verdict(it.next) == Verdict::Stuck).collect();
    stuck.sort_by_key(|it| it.oldest_first());
    let mut members = BTreeSet::new();
    stuck.retain(|it| member_for(group, &it.at).is_some_and(|member| members.insert(&member.id)));
    stuck.into_iter().map(|it| it.warning(&group.id)).collect()
}

/// Returns the member that should be reading a partition. A group keeps the offsets of topics that it no longer reads.
pub(crate) fn member_for<'a>(group: &'a Group, partition: &TopicPartition) -> Option<&'a GroupMember> {
    group.members.iter().find(|member| member.partitions.contains(partition))
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;
    use crate::web::health::Ends;

    #[tokio::test(start_paused = true)]
    async fn a_partition_is_stuck_only_if_an_old_record_waits_at_an_unchanged_offset() {
        let stalls = Stalls::default();
        let observe = |offset| stalls.observe("g", &[(("t".to_owned(), 0), offset)], &Ends::default())[0].1;
        let old = NextRecord { offset: 7, timestamp_ms: Some(now_ms() - 1_800_000), is_uncommitted: false };
        assert_eq!(observe(7).verdict(old), Verdict::Undecided);
        advance(MIN_OBSERVATION).await;
        assert_eq!(observe(7).verdict(old), Verdict::Stuck);
        assert_eq!(observe(8).verdict(old), Verdict::NotStuck);
        advance(STUCK_AFTER - MIN_OBSERVATION).await;
        assert_eq!(observe(8).verdict(old), Verdict::NotStuck, "it may be slow");
        advance(MIN_OBSERVATION).await;
        assert_eq!(observe(8).verdict(old), Verdict::Stuck);
        assert_eq!(observe(8).verdict(NextRecord { timestamp_ms: None, ..old }), Verdict::Stuck);
        assert_eq!(observe(8).verdict(NextRecord { timestamp_ms: Some(now_ms() - 1_000), ..old }), Verdict::NotStuck);
        assert_eq!(observe(8).verdict(NextRecord { is_uncommitted: true, ..old }), Verdict::NotStuck);
    }
}
