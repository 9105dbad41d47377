//! The offsets of the groups that read a topic.

use std::collections::BTreeMap;

use client::{Client, Committed, Topic, TopicPartition};
use mirror_api::{Request, Response};
use model::ErrorCode;

use super::{Mode, RollbackError};

/// The offsets of a group in one topic, by partition.
pub(super) type Offsets = BTreeMap<i32, Committed>;

/// Returns the offsets of all groups in a topic. Fails if something still reads it.
pub(super) async fn read(
    client: &Client,
    mirror: &str,
    topic: &Topic,
) -> Result<BTreeMap<String, Offsets>, RollbackError> {
    let request = Request::CheckReaders { name: mirror.to_owned(), topic: topic.name.clone() };
    let Response::Groups(groups) = client.mirror(&request).await? else {
        return Err(RollbackError::Refused("the broker's response does not fit the request".to_owned()));
    };
    let groups = Vec::from_iter(groups);
    let mut all = client.commits_of(&groups, Some(topic)).await?;
    let mut found = BTreeMap::new();
    for group in groups {
        let commits = match all.remove(&group) {
            Some(commits) => commits,
            None => client.committed_with_metadata(&group).await?, // this request has an error
        };
        found.insert(group, in_topic(commits, &topic.name));
    }
    Ok(found)
}

/// Returns a warning for each share group that has read a topic.
pub(super) async fn warn_of_share_groups(client: &Client, topic: &str) -> Result<Vec<String>, RollbackError> {
    let mut warnings = Vec::new();
    for group in client.groups().await?.into_iter().filter(|group| group.kind.eq_ignore_ascii_case("share")) {
        let partitions = match client.share_group(&group.id).await {
            Err(err) if err.code() == Some(ErrorCode::GroupIdNotFound) => continue,
            partitions => partitions?,
        };
        if partitions.iter().any(|partition| partition.topic == topic) {
            warnings.push(format!(
                "the progress of the share group {} in {topic} is not moved, so it may repeat or skip records",
                group.id
            ));
        }
    }
    Ok(warnings)
}

fn in_topic(commits: BTreeMap<TopicPartition, Committed>, topic: &str) -> Offsets {
    commits.into_iter().filter(|((name, _), _)| name == topic).map(|((_, index), commit)| (index, commit)).collect()
}

/// Returns those of a group's offsets that are beyond its offsets at the source. A group is never set back: it may have
/// stayed at the source, or have moved back already.
pub(super) async fn advances(
    source: &Client,
    group: &str,
    topic: &str,
    offsets: Offsets,
    warnings: &mut Vec<String>,
) -> Result<BTreeMap<TopicPartition, Committed>, RollbackError> {
    let known = match source.committed_with_metadata(group).await {
        Err(err) if err.code() == Some(ErrorCode::GroupIdNotFound) => Offsets::new(),
        known => in_topic(known.map_err(RollbackError::Source)?, topic),
    };
    let at_source = |index: &i32| known.get(index).map_or(-1, |commit| commit.offset);
    if let Some((index, commit)) = offsets.iter().find(|(index, commit)| commit.offset < at_source(index)) {
        let (ours, theirs) = (commit.offset, at_source(index));
        warnings.push(format!(
            "the group {group} is further at the source, and stays there: in {topic}-{index} at {theirs}, not {ours}"
        ));
    }
    let ahead = offsets.into_iter().filter(|(index, commit)| commit.offset > at_source(index));
    Ok(ahead.map(|(index, commit)| ((topic.to_owned(), index), commit)).collect())
}

/// Commits offsets at the source, or checks that it would accept them.
pub(super) async fn commit(
    source: &Client,
    group: &str,
    offsets: &BTreeMap<TopicPartition, Committed>,
    mode: Mode,
) -> Result<(), RollbackError> {
    let has_members = match mode {
        Mode::Check => {
            source.check_may_commit(group).await.map_err(RollbackError::Source)?;
            match source.group(group).await {
                Err(err) if err.code() == Some(ErrorCode::GroupIdNotFound) => false,
                described => !described.map_err(RollbackError::Source)?.members.is_empty(),
            }
        }
        Mode::Write => match source.commit_with_metadata(group, offsets).await {
            Err(err) if err.code() == Some(ErrorCode::UnknownMemberId) => true,
            committed => committed.map(|()| false).map_err(RollbackError::Source)?,
        },
    };
    if has_members {
        return Err(RollbackError::Refused(format!(
            "the group {group} has members at the source; stop them, and try again"
        )));
    }
    Ok(())
}
