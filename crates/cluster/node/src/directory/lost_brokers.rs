//! Offline recovery for Raft groups that have permanently lost their majority: chooses the surviving replicas that
//! become the only voters. No broker may be running on the data directory. Afterwards the leaders add new replicas, as
//! they do for any broker with an empty directory.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;

use disk::Disk;
use journal::Journal;
use model::RaftGroupId;
use raft::{MemberId, Members};

use crate::directory::{checkpointed, group_dir, stored_groups};

const NOT_A_MEMBER: &str =
    "is in none of the Raft groups here: check the id; if this directory is repaired already, start the broker";

/// Returns the new voters of each group that has lost its majority, if they include `me`. `lost` are the ids of the
/// brokers whose disks are lost. Skips corrupt replicas.
pub(super) fn survivors(
    disk: &dyn Disk,
    dir: &Path,
    journal: &Journal,
    me: MemberId,
    lost: &BTreeSet<i32>,
) -> io::Result<BTreeMap<RaftGroupId, BTreeSet<MemberId>>> {
    let mut groups = BTreeMap::new();
    for group in stored_groups(disk, dir, journal)? {
        let log = journal.group(group);
        let Ok(checkpoint) = checkpointed(disk, dir, group) else { continue };
        if log.corruption().is_none() && !shard::is_left(disk, &group_dir(dir, group))? {
            groups.insert(group, raft::stored_members(&log, checkpoint.as_ref())?);
        }
    }
    let known: BTreeSet<MemberId> = groups.values().flat_map(Members::all).collect();
    if let Some(id) = lost.iter().find(|id| **id == me.broker || known.iter().all(|member| member.broker != **id)) {
        let problem = if *id == me.broker { "owns this directory" } else { NOT_A_MEMBER };
        return Err(io::Error::new(io::ErrorKind::InvalidInput, format!("broker {id} {problem}")));
    }
    let gone = lost_members(groups.get(&RaftGroupId::CONTROLLER), known, lost);
    let forced = groups.iter().filter_map(|(group, members)| Some((*group, new_voters(members, &gone)?)));
    Ok(forced.filter(|(_, voters)| voters.contains(&me)).collect())
}

/// Returns the `known` members that were on lost disks. If the controller has kept its majority, a lost broker may have
/// registered again with an empty directory. The members in that new directory are not lost.
fn lost_members(
    controller: Option<&Members>,
    mut known: BTreeSet<MemberId>,
    lost: &BTreeSet<i32>,
) -> BTreeSet<MemberId> {
    known.retain(|member| lost.contains(&member.broker));
    let has_other_directory = |it: &MemberId| known.iter().any(|other| other.broker == it.broker && other != it);
    let registered = controller.filter(|members| new_voters(members, &known).is_none()).map(Members::all);
    &known - &registered.into_iter().flatten().filter(has_other_directory).collect()
}

/// Returns the voters with which a group can continue, or `None` if it still has its majority.
fn new_voters(members: &Members, gone: &BTreeSet<MemberId>) -> Option<BTreeSet<MemberId>> {
    if members.voters.iter().all(|voters| (voters - gone).len() > voters.len() / 2) {
        return None;
    }
    let voters = &members.all_voters() - gone;
    Some(if voters.is_empty() { &members.learners - gone } else { voters })
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;

    /// Returns members. The tens of a number are the broker, so 21 is broker 2 with another directory than 20.
    fn set(numbers: &[u8]) -> BTreeSet<MemberId> {
        numbers
            .iter()
            .map(|it| MemberId { broker: i32::from(it / 10), directory: Uuid::from_bytes([*it; 16]) })
            .collect()
    }

    fn group(voters: &[&[u8]], learners: &[u8]) -> Members {
        Members { voters: voters.iter().map(|it| set(it)).collect(), learners: set(learners), committed: false }
    }

    #[test]
    fn only_groups_without_a_majority_get_new_voters() {
        let gone = set(&[20, 30]);
        assert_eq!(new_voters(&group(&[&[10, 20, 40]], &[30]), &gone), None);
        assert_eq!(new_voters(&group(&[&[10, 20, 30]], &[40]), &gone), Some(set(&[10])));
        assert_eq!(new_voters(&group(&[&[10, 20, 30], &[10, 20, 40]], &[]), &gone), Some(set(&[10, 40])));
        assert_eq!(new_voters(&group(&[&[20]], &[10, 30]), &gone), Some(set(&[10])));
    }

    #[test]
    fn a_broker_that_has_registered_again_keeps_its_new_replicas() {
        let (known, lost) = (set(&[10, 20, 21, 30, 40, 50]), BTreeSet::from([2, 3]));
        assert_eq!(lost_members(Some(&group(&[&[10, 40, 50]], &[21, 30])), known.clone(), &lost), set(&[20, 30]));
        assert_eq!(lost_members(Some(&group(&[&[10, 21, 30]], &[])), known, &lost), set(&[20, 21, 30]));
    }
}
