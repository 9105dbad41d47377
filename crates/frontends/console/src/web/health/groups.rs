//! Checks consumer groups: for stuck partitions, and for unread records that retention deletes.

use std::collections::{BTreeMap, BTreeSet};

use client::{Client, ClientError, GroupListing, OffsetAt, Topic, TopicPartition};
use http_common::{Failure, RequestContext};

use super::lag::{beyond_end, lost_records};
use super::stuck::{
    MAX_SUSPECTS, NextRecords, Verdict, Waiting, incomplete, member_for, stuck_members, too_many_suspects,
};
use super::{Attention, Ends, MAX_LISTED, RETENTION_SETTINGS, SOON, Stalls, Warning, retention_ms};
use crate::web::format::{count, now_ms, number, span};
use crate::web::pages::groups::Row;

/// The maximum number of topics whose settings are looked up in one request.
const TOPICS_PER_REQUEST: usize = 500;

/// A group that has lag.
struct GroupLag<'a> {
    listing: &'a GroupListing,
    /// The committed offsets in the partitions with lag.
    offsets: Vec<(TopicPartition, i64)>,
    lag: i64,
}

impl GroupLag<'_> {
    fn has_members(&self) -> bool {
        !matches!(self.listing.state.as_str(), "Empty" | "Dead" | "")
    }
}

/// Checks these groups, and adds the results to `found`.
pub(super) async fn check(
    context: &RequestContext,
    stalls: &Stalls,
    groups: &[GroupListing],
    found: &mut Attention,
) -> Result<(), ClientError> {
    let client = &context.client;
    let ids: Vec<String> = groups.iter().map(|group| group.id.clone()).collect();
    let committed = client.committed_by(&ids, None).await?;
    if committed.len() < ids.len() {
        found
            .unchecked
            .push(format!("the offsets of {} could not be read", count(ids.len() - committed.len(), "group")));
    }
    let names: BTreeSet<&String> = committed.values().flat_map(|it| it.keys().map(|(topic, _)| topic)).collect();
    let mut topics = if names.is_empty() { Vec::new() } else { client.topics().await? };
    topics.retain(|topic| names.contains(&topic.name));
    let ends = client.known_offsets(&topics, OffsetAt::End).await;
    if ends.len() < topics.iter().map(|topic| topic.partitions.len()).sum() {
        found.unchecked.push("the lag in unavailable partitions is unknown".to_owned());
    }
    let behind = groups.iter().filter_map(|listing| {
        let offsets = committed.get(&listing.id)?.iter().filter(|(at, offset)| ends.get(at) > Some(offset));
        let offsets: Vec<_> = offsets.map(|(at, offset)| (at.clone(), *offset)).collect();
        let lag = offsets.iter().map(|(at, offset)| ends[at] - offset).sum();
        (lag > 0).then_some(GroupLag { listing, offsets, lag })
    });
    let mut behind: Vec<GroupLag<'_>> = behind.collect();
    behind.sort_by_key(|it| -it.lag);
    let row = |it: &GroupLag<'_>| Row::of(it.listing, committed.get(&it.listing.id), Some(it.lag));
    found.behind = behind.iter().take(MAX_LISTED).map(row).collect();
    found.visible = Some(ids.into_iter().collect());

    let unread: BTreeSet<&String> = behind.iter().flat_map(|it| &it.offsets).map(|(at, _)| &at.0).collect();
    topics.retain(|topic| unread.contains(&topic.name));
    let starts = client.known_offsets(&topics, OffsetAt::Start).await;
    let expiring = expiring(client, &topics, &ends, &mut found.unchecked).await?;
    let (mut records, unread_ends) = (NextRecords::default(), Ends::new(&topics, &ends));
    let is_expiring = |at: &TopicPartition, offset| expires_within(at, offset, &starts, &expiring).is_some();
    omit_markers(context, &mut records, stalls, &mut behind, &unread_ends, is_expiring).await;
    // Losses that can still be prevented come first.
    found.warnings.extend(behind.iter().filter_map(|it| about_to_lose(it, &starts, &expiring)));
    find_stuck(context, &mut records, stalls, &behind, &unread_ends, found).await;
    found.warnings.extend(behind.iter().filter_map(|it| has_lost(it, &starts)));
    for (group, offsets) in &committed {
        let invalid = offsets.iter().find_map(|(at, offset)| beyond_end(group, at, *offset, *ends.get(at)?));
        found.warnings.extend(invalid.map(|warning| warning.about_group(group)));
    }
    found.more += found.warnings.len().saturating_sub(MAX_LISTED);
    found.warnings.truncate(MAX_LISTED);
    Ok(())
}

/// Omits the partitions in which only transaction markers are about to expire unread, up to a group's first partition
/// with a record, which its warning is about.
async fn omit_markers(
    context: &RequestContext,
    records: &mut NextRecords,
    stalls: &Stalls,
    behind: &mut [GroupLag<'_>],
    ends: &Ends,
    is_expiring: impl Fn(&TopicPartition, i64) -> bool,
) {
    for GroupLag { listing, offsets, .. } in behind {
        let expiring: Vec<_> = offsets.iter().filter(|(at, offset)| is_expiring(at, *offset)).cloned().collect();
        let mut markers = BTreeSet::new();
        for (at, mut stall) in stalls.observe(&listing.id, &expiring, ends) {
            if !stall.is_caught_up {
                // After a failure, the offsets count as records.
                drop(records.waiting(context, stalls, &listing.id, (&at, &mut stall)).await);
            }
            if !stall.is_caught_up {
                break;
            }
            markers.insert(at);
        }
        offsets.retain(|(at, _)| !markers.contains(at));
    }
}

/// Adds a warning for each group that has a stuck member.
async fn find_stuck(
    context: &RequestContext,
    records: &mut NextRecords,
    stalls: &Stalls,
    behind: &[GroupLag<'_>],
    ends: &Ends,
    found: &mut Attention,
) {
    let mut suspects = Vec::new();
    for it in behind.iter().filter(|it| it.has_members()) {
        let observed = stalls.observe(&it.listing.id, &it.offsets, ends).into_iter();
        let observed = observed.filter(|(_, stall)| stall.is_suspect() && !stall.is_caught_up);
        suspects.extend(observed.map(|(at, stall)| (&it.listing.id, at, stall)));
    }
    suspects.sort_by_key(|(_, at, stall)| ends.offset(at).map(|end| stall.offset - end));
    let mut skipped = too_many_suspects(suspects.len());
    let mut by_group: BTreeMap<&String, Vec<Waiting>> = BTreeMap::new();
    for (id, at, mut stall) in suspects.into_iter().take(MAX_SUSPECTS) {
        match records.waiting(context, stalls, id, (&at, &mut stall)).await {
            Ok(Some(it)) if stall.verdict(it.next) != Verdict::NotStuck => by_group.entry(id).or_default().push(it),
            Ok(_) => {}
            Err(failure) => skipped = Some(failure.message()),
        }
    }
    for (id, waiting) in behind.iter().filter_map(|it| by_group.remove_entry(&it.listing.id)) {
        match context.client.group(id).await {
            Ok(group) => {
                let assigned = waiting.iter().filter(|it| member_for(&group, &it.at).is_some()).count();
                if let Some(warning) = stuck_members(&group, &waiting).into_iter().next() {
                    found.warnings.push(warning.about_group(id));
                } else if assigned < waiting.len() && !matches!(group.state.as_str(), "Stable" | "Empty") {
                    skipped = Some(format!("the group {id} is rebalancing"));
                } else {
                    found.is_undecided |= assigned > 0;
                }
            }
            Err(error) => skipped = Some(Failure::from(error).message()),
        }
    }
    found.unchecked.extend(skipped.map(incomplete));
}

/// Returns, for each partition, the offset below which retention will soon delete all records, and how soon in
/// milliseconds.
async fn expiring(
    client: &Client,
    topics: &[Topic],
    ends: &BTreeMap<TopicPartition, i64>,
    unchecked: &mut Vec<String>,
) -> Result<BTreeMap<TopicPartition, (i64, i64)>, ClientError> {
    let mut settings = BTreeMap::new();
    for names in topics.iter().map(|topic| topic.name.clone()).collect::<Vec<_>>().chunks(TOPICS_PER_REQUEST) {
        settings.extend(client.settings_of_topics(names, RETENTION_SETTINGS).await?);
    }
    if let Some(topic) = topics.iter().find(|topic| !settings.contains_key(&topic.name)) {
        unchecked.push(format!("the retention of {} was not checked: its settings can't be read", topic.name));
    }
    let mut by_retention: BTreeMap<i64, Vec<Topic>> = BTreeMap::new();
    for topic in topics {
        if let Some(ms) = settings.get(&topic.name).and_then(retention_ms) {
            by_retention.entry(ms).or_default().push(topic.clone());
        }
    }
    let mut expiring = BTreeMap::new();
    for (retention_ms, topics) in by_retention {
        let soon_ms = retention_ms / SOON;
        let first_retained =
            client.known_offsets(&topics, OffsetAt::Timestamp(now_ms() - retention_ms + soon_ms)).await;
        for topic in &topics {
            for partition in &topic.partitions {
                let at = (topic.name.clone(), partition.index);
                // If a partition has no record that is recent enough, all its records expire.
                if let Some(offset) = first_retained.get(&at).or_else(|| ends.get(&at)) {
                    expiring.insert(at, (*offset, soon_ms));
                }
            }
        }
    }
    Ok(expiring)
}

/// Returns the time in milliseconds within which retention deletes an offset that still exists, if that is soon.
fn expires_within(
    at: &TopicPartition,
    offset: i64,
    starts: &BTreeMap<TopicPartition, i64>,
    expiring: &BTreeMap<TopicPartition, (i64, i64)>,
) -> Option<i64> {
    let (before, soon_ms) = expiring.get(at)?;
    (offset < *before && starts.get(at).is_none_or(|start| offset >= *start)).then_some(*soon_ms)
}

/// Returns a warning if retention will soon delete a group's unread records.
fn about_to_lose(
    it: &GroupLag<'_>,
    starts: &BTreeMap<TopicPartition, i64>,
    expiring: &BTreeMap<TopicPartition, (i64, i64)>,
) -> Option<Warning> {
    let (topic, soon) = it
        .offsets
        .iter()
        .find_map(|(at, offset)| Some((&at.0, span(expires_within(at, *offset, starts, expiring)?))))?;
    let group = &it.listing.id;
    let what = format!(
        "the group {group} will lose records of {topic} within {soon} at most: retention is about to delete them"
    );
    let hint = if it.has_members() {
        format!("make {group} consume faster, or increase retention.ms of {topic}")
    } else {
        format!(
            "start a consumer of {group}, or increase retention.ms of {topic}; if the group is no longer needed, \
             delete it"
        )
    };
    Some(Warning::new(what, &hint).about_group(group))
}

/// Returns a warning if records were deleted before a group read them.
fn has_lost(it: &GroupLag<'_>, starts: &BTreeMap<TopicPartition, i64>) -> Option<Warning> {
    let lost = it.offsets.iter().filter_map(|(at, offset)| Some((&at.0, lost_records(*offset, *starts.get(at)?)?)));
    let (topic, _) = lost.clone().next()?;
    let (records, group) = (lost.filter(|it| it.0 == topic).map(|it| it.1).sum::<i64>(), &it.listing.id);
    let what = format!("{} records of {topic} were deleted before the group {group} read them", number(records));
    let hint =
        "increase retention.ms or retention.bytes, or consume faster; if the group is no longer needed, delete it";
    Some(Warning::new(what, hint).about_group(group))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn warnings(start: i64, expiring: i64) -> Vec<String> {
        let at = ("orders".to_owned(), 0);
        let listing = GroupListing { id: "billing".into(), state: "Empty".into(), kind: "consumer".into() };
        let behind = GroupLag { listing: &listing, offsets: vec![(at.clone(), 50)], lag: 1_000 };
        let (starts, expiring) = (BTreeMap::from([(at.clone(), start)]), BTreeMap::from([(at, (expiring, 3_600_000))]));
        let all = [about_to_lose(&behind, &starts, &expiring), has_lost(&behind, &starts)];
        all.into_iter().flatten().map(|it| it.what).collect()
    }

    #[test]
    fn retention_is_reported_before_and_after_it_deletes_unread_records() {
        assert!(warnings(0, 50).is_empty());
        assert!(warnings(51, 51).is_empty(), "this may be a marker");
        let soon =
            "the group billing will lose records of orders within 60 min at most: retention is about to delete them";
        assert_eq!(warnings(50, 51), [soon]);
        assert_eq!(warnings(60, 70), ["10 records of orders were deleted before the group billing read them"]);
    }
}
