//! Applies the commands about shards and their members. Every replica must get the same result, using only the image
//! and the command.

use std::collections::BTreeSet;

use model::{BrokerId, ErrorCode, RaftGroupId};

use super::brokers::registered_broker;
use super::{Outcome, Rejection};
use crate::command::{ChangeShardMembers, CreateShards, MembersChange, RemoveShards, ShardRequest};
use crate::image::Draft;

/// The maximum number of shards of a cluster. Each costs heartbeats and about 142 KiB of memory on each of its members.
/// All replicas must agree on the number, so it can't change between versions.
pub(super) const MAX_SHARDS: usize = 4096;

/// The first id of a shard. Group 0 is the controller.
pub(super) const FIRST_SHARD: u32 = 1;

/// Creates shards until each `ShardRequest` has its `at_least` matching shards. Since `at_least` is a total, the limit
/// check counts existing matching shards twice, and may reject a command slightly below the limit.
pub(super) fn create(draft: &mut Draft, command: CreateShards) -> Result<Outcome, Rejection> {
    let mut requested = 0_usize;
    for wish in &command.wishes {
        check_members(draft, &wish.members)?;
        requested = requested.saturating_add(wish.at_least as usize);
    }
    if requested.saturating_add(draft.image().shards().count()) > MAX_SHARDS {
        let message = format!(
            "A cluster has at most {MAX_SHARDS} shards, and each distinct manual replica assignment takes one: use \
             fewer distinct assignments."
        );
        return Err(Rejection::new(ErrorCode::PolicyViolation, message));
    }
    Ok(Outcome::Shards(command.wishes.iter().map(|wish| create_missing(draft, wish)).collect()))
}

/// Removes empty shards. Their members then stop the Raft groups and delete their files. A later command that puts a
/// partition into a removed shard is rejected as stale, so its proposer finds or creates another shard.
pub(super) fn remove(draft: &mut Draft, command: &RemoveShards) -> Outcome {
    let mut empty = draft.image().empty_shards();
    let remove_one = |id: &RaftGroupId| {
        if !empty.remove(id) {
            return Err(Rejection::stale(format!("The {id} is gone, or is not empty.")));
        }
        draft.remove_shard(*id);
        Ok(())
    };
    Outcome::ShardsRemoved(command.shards.iter().map(remove_one).collect())
}

/// Changes the desired members of shards. The leader of each shard's Raft group then changes the actual membership to
/// match, adding new members as learners first.
pub(super) fn change_members(draft: &mut Draft, command: ChangeShardMembers) -> Outcome {
    Outcome::MembersChanged(command.shards.into_iter().map(|change| change_members_of_one(draft, change)).collect())
}

fn change_members_of_one(draft: &mut Draft, change: MembersChange) -> Result<(), Rejection> {
    let MembersChange { shard, from, to } = change;
    match draft.image().shard(shard) {
        None => return Err(Rejection::stale(format!("There is no {shard}."))),
        Some(existing) if existing.members != from => {
            return Err(Rejection::stale(format!("The {shard} has the members {:?} now.", existing.members)));
        }
        Some(_) => check_members(draft, &to)?,
    }
    draft.set_members(shard, to);
    Ok(())
}

fn check_members(draft: &Draft, members: &[BrokerId]) -> Result<(), Rejection> {
    let invalid = |message: String| Rejection::new(ErrorCode::InvalidReplicaAssignment, message);
    if members.is_empty() {
        return Err(invalid("A shard needs at least one member.".to_owned()));
    }
    let mut seen = BTreeSet::new();
    for member in members {
        if !seen.insert(member) {
            return Err(invalid(format!("A shard includes the broker {member} more than once.")));
        }
        registered_broker(draft, *member)?;
    }
    Ok(())
}

/// Creates shards until `at_least` of them match the wish, and returns all matching shards. The members, with their
/// current data directories, become a new shard's founders: the only replicas that may bootstrap its Raft group.
pub(super) fn create_missing(draft: &mut Draft, wish: &ShardRequest) -> Vec<RaftGroupId> {
    let mut shards: Vec<RaftGroupId> =
        draft.image().shards().filter(|shard| wish.matches(shard)).map(|shard| shard.id).collect();
    while shards.len() < wish.at_least as usize {
        let id = draft.image().next_shard();
        draft.set_next_shard(id + 1);
        let directory = |id: &BrokerId| draft.image().broker(*id).map(|broker| (*id, broker.directory));
        let founders = wish.members.iter().filter_map(directory).collect();
        draft.add_shard(RaftGroupId(id), wish.members.clone(), Some(founders), wish.pinned);
        shards.push(RaftGroupId(id));
    }
    shards
}
