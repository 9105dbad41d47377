//! Explains the lag of one consumer group.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use admin::PartitionProgress;
use client::{Client, Group, OffsetAt, Topic, TopicPartition, Transaction};
use http_common::RequestContext;

use super::stuck::{
    MAX_SUSPECTS, NextRecord, NextRecords, Waiting, incomplete, member_for, stuck_members, too_many_suspects,
};
use super::{Ends, Warning};
use crate::web::History;
use crate::web::format::{now_ms, number, rate, span};
use crate::web::lag_history::Speed;

/// The maximum number of partitions that can't be stuck, but whose next record is fetched for its age: those with the highest lag.
const MAX_AGES: usize = 16;

/// The minimum time over which rates are measured before they are reported as a cause. Consumers commit at intervals.
const MIN_RATE_SPAN: Duration = Duration::from_secs(15);

/// The fraction of the total lag above which a single partition is reported as a cause.
const UNEVEN: f64 = 0.5;

/// Returns a warning if a committed offset is beyond the end of its partition, which would look like no lag.
pub(crate) fn beyond_end(
    group: &str,
    (topic, partition): &TopicPartition,
    committed: i64,
    end: i64,
) -> Option<Warning> {
    (committed > end).then(|| {
        let what = format!("the offset {committed} of the group {group} is beyond the end of {topic}-{partition}");
        Warning::new(what, "its consumers may skip records: reset the offset")
    })
}

/// Returns the number of records that were deleted before a group read them. A single offset is not reported: a group
/// that has read all of a transactional topic stays before the last marker.
pub(super) fn lost_records(committed: i64, start: i64) -> Option<i64> {
    Some(start - committed).filter(|records| *records > 1)
}

/// Returns a message if retention has deleted records before the group read them.
pub(crate) async fn lost(
    client: &Client,
    topics: &[Topic],
    progress: &BTreeMap<TopicPartition, PartitionProgress>,
) -> Option<String> {
    let starts = client.known_offsets(topics, OffsetAt::Start).await;
    let overtaken = progress.iter().filter_map(|(at, it)| Some((at, lost_records(it.committed?, *starts.get(at)?)?)));
    let overtaken: Vec<(&TopicPartition, i64)> = overtaken.collect();
    let (first, _) = overtaken.first()?;
    let records: i64 = overtaken.iter().map(|(_, records)| records).sum();
    Some(format!(
        "{} records were deleted before the group read them, in {}-{}{}. Increase retention.ms or \
         retention.bytes, or consume faster.",
        number(records),
        first.0,
        first.1,
        if overtaken.len() > 1 { " and other partitions" } else { "" }
    ))
}

/// The records that a group reads next, in the partitions with the highest lag.
#[derive(Default)]
pub(crate) struct Unread {
    pub(crate) next: BTreeMap<TopicPartition, NextRecord>,
    /// One warning for each member that is stuck.
    pub(crate) stuck: Vec<Warning>,
    /// The message if some partitions that may be stuck were not checked.
    pub(crate) unchecked: Option<String>,
    /// The partitions that have lag, but no record to read.
    caught_up: BTreeSet<TopicPartition>,
    /// Of the partitions that are not known to be stuck, but whose offsets have not moved recently, the one with the oldest record.
    idle: Option<TopicPartition>,
}

impl Unread {
    pub(crate) async fn find(
        context: &RequestContext,
        history: &History,
        group: &Group,
        progress: &BTreeMap<TopicPartition, PartitionProgress>,
        ends: &Ends,
    ) -> Self {
        let behind = progress.iter().filter(|(_, it)| it.lag() > Some(0));
        let behind: Vec<_> = behind.filter_map(|(at, it)| Some((at.clone(), it.committed?))).collect();
        let mut stalls = history.stalls.observe(&group.id, &behind, ends);
        stalls.sort_by_key(|(at, _)| Reverse(progress[at].lag()));
        let unchecked = stalls.iter_mut().filter(|(_, stall)| !stall.is_caught_up).map(|(at, stall)| (&*at, stall));
        let (suspects, others): (Vec<_>, Vec<_>) =
            unchecked.partition(|(at, stall)| stall.is_suspect() && progress[at].member.is_some());
        let mut skipped = too_many_suspects(suspects.len());
        let mut records = NextRecords::default();
        let mut waiting = Vec::new();
        for it in suspects.into_iter().take(MAX_SUSPECTS) {
            match records.waiting(context, &history.stalls, &group.id, it).await {
                Ok(found) => waiting.extend(found),
                Err(failure) => skipped = Some(failure.message()),
            }
        }
        for it in others.into_iter().take(MAX_AGES) {
            waiting.extend(records.waiting(context, &history.stalls, &group.id, it).await.unwrap_or(None));
        }
        let is_idle = |it: &&Waiting| it.stall.is_idle(it.next) && member_for(group, &it.at).is_some();
        Unread {
            stuck: stuck_members(group, &waiting),
            unchecked: skipped.map(incomplete),
            caught_up: stalls.into_iter().filter(|(_, stall)| stall.is_caught_up).map(|(at, _)| at).collect(),
            idle: waiting.iter().filter(is_idle).min_by_key(|it| it.oldest_first()).map(|it| it.at.clone()),
            next: waiting.into_iter().map(|it| (it.at, it.next)).collect(),
        }
    }
}

/// Returns the open transactions that block the group: it has reached the last stable offset in one of their
/// partitions.
pub(crate) async fn transactions_ahead(
    client: &Client,
    topics: &[Topic],
    progress: &BTreeMap<TopicPartition, PartitionProgress>,
) -> Vec<Transaction> {
    let Ok(open) = client.open_transactions().await else { return Vec::new() };
    let is_read = |at: &TopicPartition| progress.contains_key(at);
    let open: Vec<Transaction> = open.into_iter().filter(|it| it.partitions.iter().any(is_read)).collect();
    if open.is_empty() {
        return open;
    }
    let stable = client.known_offsets(topics, OffsetAt::LastStable).await;
    let waits = |at: &TopicPartition| {
        let committed = progress.get(at).and_then(|it| it.committed);
        committed.zip(stable.get(at)).is_some_and(|(committed, stable)| committed >= *stable)
    };
    open.into_iter().filter(|it| it.partitions.iter().any(waits)).collect()
}

/// Returns true if rates cover enough time to explain a lag.
pub(crate) fn is_measured(speed: &Speed) -> bool {
    speed.span >= MIN_RATE_SPAN
}

/// Returns the causes of a lag, as far as they can be told.
pub(crate) fn causes(
    group: &Group,
    progress: &BTreeMap<TopicPartition, PartitionProgress>,
    unread: &Unread,
    speed: Option<Speed>,
    held_up: &[Transaction],
) -> Vec<String> {
    let mut causes = Vec::new();
    let lag =
        |(at, it): (_, &PartitionProgress)| (at, it.lag().filter(|_| !unread.caught_up.contains(at)).unwrap_or(0));
    let mut lags: BTreeMap<&TopicPartition, i64> = progress.iter().map(lag).collect();
    let lagging: BTreeSet<&String> = lags.iter().filter(|(_, lag)| **lag > 0).map(|(&at, _)| &at.0).collect();
    if lagging.is_empty() {
        if !unread.caught_up.is_empty() {
            causes.push(
                "No record is waiting. The lag counts only transaction markers, and aborted or deleted records."
                    .to_owned(),
            );
        }
        return causes;
    }
    if group.members.is_empty() {
        causes.push("The group has no members. Start a consumer with this group.id.".to_owned());
        return causes;
    }
    for transaction in held_up {
        let age = transaction.started_ms.map(|ms| format!(" for {}", span(now_ms() - ms))).unwrap_or_default();
        causes
            .push(format!("The transaction of {} is open{age}, and blocks read_committed consumers.", transaction.id));
    }
    if group.state.contains("Rebalance") || matches!(group.state.as_str(), "Assigning" | "Reconciling") {
        causes.push(
            "The group is rebalancing, and may not consume until the rebalance ends. If it never ends, members keep \
             joining and leaving: look for restarts, and for processing that takes longer than max.poll.interval.ms."
                .to_owned(),
        );
    }
    if let Some((topic, partition)) = &unread.idle {
        causes.push(format!(
            "No recent commit was seen in partition {partition} of {topic}. Its consumer may be slow, or fail on a record."
        ));
    }
    // The advice is for consumers that make progress. More of them don't help a blocked partition.
    if !causes.is_empty() || !unread.stuck.is_empty() {
        return causes;
    }
    let read: BTreeSet<&String> = group.members.iter().flat_map(|it| &it.partitions).map(|(topic, _)| topic).collect();
    if let Some(topic) = lagging.difference(&read).next() {
        causes.push(format!("No member reads {topic}, but the group has offsets for it, which count towards its lag."));
    }
    lags.retain(|at, _| read.contains(&at.0));
    causes.extend(advice(group, &lags, speed));
    causes
}

/// Returns the causes of the lag of consumers that are not blocked. `lags` has all partitions of the topics that they read.
fn advice(group: &Group, lags: &BTreeMap<&TopicPartition, i64>, speed: Option<Speed>) -> Vec<String> {
    let mut causes = Vec::new();
    let lag: i64 = lags.values().sum();
    if lag == 0 {
        return causes;
    }
    if let Some((at, &max_lag)) = lags.iter().max_by_key(|(_, lag)| **lag)
        && lags.len() >= 3
        && max_lag as f64 > lag as f64 * UNEVEN
    {
        causes.push(format!(
            "Partition {} of {} has {}% of the lag. It may have a hot key, or its consumer may be slow or stuck.",
            at.1,
            at.0,
            max_lag * 100 / lag
        ));
    }
    let is_uneven = !causes.is_empty();
    if let Some(Speed { read, written, span: over }) = speed.filter(is_measured) {
        let over = span(i64::try_from(over.as_millis()).unwrap_or(i64::MAX));
        if read == 0.0 {
            causes.push(format!(
                "No offset was committed in the last {over}, although the group has members: they hang, fail, or don't commit."
            ));
        } else if read <= written {
            let advice = if is_uneven {
                "More consumers or partitions don't help with one key: spread the keys, or make that consumer faster."
            } else if group.members.len() < lags.len() {
                "Add consumers, up to one per partition."
            } else {
                "Each partition has a consumer, so make them faster, or add partitions."
            };
            let (written, read) = (rate(written), rate(read));
            causes.push(format!("Producers write {written} records per second, and the group reads {read}. {advice}"));
        } else {
            let remaining = span((lag as f64 / (read - written) * 1000.0) as i64);
            causes.push(format!("At this rate, the group catches up in {remaining}."));
        }
    }
    causes
}

#[cfg(test)]
mod tests {
    use client::GroupMember;
    use model::BrokerId;

    use super::*;

    #[test]
    fn lag_in_a_topic_that_no_member_reads_is_not_blamed_on_the_members() {
        let at = |topic: &str, partition| (topic.to_owned(), partition);
        let partitions = vec![at("new", 0), at("new", 1)];
        let member = GroupMember { id: "m".into(), client_id: "c".into(), host: "h".into(), partitions };
        let group = Group {
            id: "g".into(),
            state: "Stable".into(),
            assignor: "range".into(),
            coordinator: BrokerId(1),
            members: vec![member],
        };
        let lag = |end| PartitionProgress { committed: Some(0), end: Some(end), member: None };
        let progress = BTreeMap::from([(at("new", 0), lag(0)), (at("new", 1), lag(0)), (at("old", 0), lag(900))]);
        let speed = Speed { read: 0.0, written: 0.0, span: MIN_RATE_SPAN };
        assert_eq!(
            causes(&group, &progress, &Unread::default(), Some(speed), &[]),
            ["No member reads old, but the group has offsets for it, which count towards its lag."]
        );
    }
}
