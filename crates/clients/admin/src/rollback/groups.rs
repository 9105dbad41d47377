//! The offsets of the groups that read a topic.

use std::collections::{BTreeMap, BTreeSet};

use client::{Client, ClientError, Committed, GroupCommits, Topic};
use mirror_api::{GroupCommit, Request, Response, Step, TopicFact, TopicPlan};
use model::ErrorCode;

use super::{Mode, RollbackError};

/// Returns the offsets of all groups in a topic of the mirror. Fails if something still reads it.
pub(super) async fn read_local(client: &Client, mirror: &str, topic: &str) -> Result<Vec<GroupCommit>, RollbackError> {
    match client.mirror(&Request::Commits { name: mirror.to_owned(), topic: topic.to_owned() }).await? {
        Response::Commits(commits) => Ok(commits),
        _ => Err(RollbackError::Refused("the broker's response does not fit the request".to_owned())),
    }
}

/// Returns the offsets that the same groups have at the source.
pub(super) async fn read_source(
    source: &Client,
    topic: &Topic,
    local: &[GroupCommit],
) -> Result<GroupCommits, RollbackError> {
    let groups = Vec::from_iter(local.iter().map(|commit| commit.group.clone()).collect::<BTreeSet<_>>());
    let (all, mut errors) = source.commits_of(&groups, Some(topic)).await;
    errors.pop().map_or(Ok(all), |err| Err(RollbackError::Source(err)))
}

/// Returns the share groups that have read a topic. They lose their progress if it is copied again.
///
/// # Errors
/// The groups can't be listed or described.
pub async fn share_groups_of(client: &Client, topic: &str) -> Result<Vec<TopicFact>, ClientError> {
    let mut found = Vec::new();
    for group in client.groups().await?.into_iter().filter(|group| group.kind.eq_ignore_ascii_case("share")) {
        let partitions = match client.share_group(&group.id).await {
            Err(err) if err.code() == Some(ErrorCode::GroupIdNotFound) => continue,
            partitions => partitions?,
        };
        if partitions.iter().any(|partition| partition.topic == topic) {
            found.push(TopicFact::ShareGroup(group.id));
        }
    }
    Ok(found)
}

/// Returns the offsets that a plan commits at the source, with their metadata from this cluster.
pub(super) fn moves(plan: &TopicPlan, local: &[GroupCommit]) -> GroupCommits {
    let metadata: BTreeMap<_, _> = local.iter().map(|it| ((&it.group, it.partition), &it.metadata)).collect();
    let mut all = GroupCommits::new();
    for (index, step) in &plan.steps {
        if let Step::MoveAtSource { group, to, .. } = step {
            let commit = Committed { offset: *to, metadata: metadata[&(group, *index)].clone() };
            all.entry(group.clone()).or_default().insert((plan.topic.clone(), *index), commit);
        }
    }
    all
}

/// Commits offsets at the source, or checks that it would accept them.
pub(super) async fn commit(source: &Client, commits: &GroupCommits, mode: Mode) -> Result<(), RollbackError> {
    for (group, offsets) in commits {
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
    }
    Ok(())
}
