//! The steps of one member towards its target assignment. With each heartbeat, a member takes at most one step.
//!
//! A member first releases the partitions that it must no longer have. It gets new partitions only when no other member
//! has them. `tests/search.rs` checks that for every order of events in a small group.
//!
//! ```text
//!              new target                        gave all back
//!   Stable ───────────────▶ must give back? ─yes─▶ Unrevoked ───────┐
//!     ▲                         │ no                                ▼
//!     └──── all are free ───────┴──────────── others have some ─▶ Unreleased ─┐
//!     └───────────────────────────────── others gave them back ──────────────┘
//! ```

use std::collections::{BTreeMap, BTreeSet};

use crate::store::{CurrentAssignment, MemberState, TopicPartition};

/// The target of a member.
pub(super) struct Goal {
    /// The epoch of the target assignment.
    pub(super) epoch: i32,
    /// The member's partitions in the target assignment.
    pub(super) partitions: BTreeSet<TopicPartition>,
    /// True if the member has just changed its subscription. Partitions of unsubscribed topics are then revoked
    /// immediately.
    pub(super) has_changed: bool,
}

/// Returns a member's next assignment. `owned` are the partitions that the member reports as owned, or `None` if it did
/// not report them. `owned_by_others` filters the given partitions to those that other members still own.
pub(super) fn reconcile(
    current: &CurrentAssignment,
    goal: &Goal,
    owned: Option<&BTreeSet<TopicPartition>>,
    owned_by_others: impl FnOnce(&BTreeSet<TopicPartition>) -> BTreeSet<TopicPartition>,
) -> CurrentAssignment {
    let still_has_any = |partitions: &BTreeMap<TopicPartition, i32>| match owned {
        Some(owned) => partitions.keys().any(|partition| owned.contains(partition)),
        None => !partitions.is_empty(),
    };
    let epoch = match current.state {
        MemberState::Stable if current.epoch == goal.epoch && !goal.has_changed => return current.clone(),
        MemberState::Unrevoked if still_has_any(&current.revoking) => return still_revoking(current, goal),
        // The member has revoked everything, so its epoch advances. If it is already at the target epoch (it changed
        // its subscription in that epoch), the epoch stays the same.
        MemberState::Unrevoked => current.epoch.saturating_add(1).min(goal.epoch),
        MemberState::Stable | MemberState::Unreleased | MemberState::Unknown => current.epoch,
    };
    let stays = |partition: &TopicPartition| goal.partitions.contains(partition);
    let (mut assigned, revoking): (BTreeMap<_, _>, BTreeMap<_, _>) =
        current.assigned.iter().map(|(&partition, &epoch)| (partition, epoch)).partition(|(at, _)| stays(at));
    if still_has_any(&revoking) {
        return next_assignment(current, epoch, MemberState::Unrevoked, assigned, revoking);
    }
    let wanted: BTreeSet<TopicPartition> =
        goal.partitions.iter().filter(|partition| !assigned.contains_key(partition)).copied().collect();
    let unreleased = if wanted.is_empty() { BTreeSet::new() } else { owned_by_others(&wanted) };
    assigned.extend(wanted.difference(&unreleased).map(|&partition| (partition, goal.epoch)));
    let state = if unreleased.is_empty() { MemberState::Stable } else { MemberState::Unreleased };
    next_assignment(current, goal.epoch, state, assigned, BTreeMap::new())
}

/// Returns the assignment of a member that has not finished revoking. A new subscription may add partitions to revoke.
fn still_revoking(current: &CurrentAssignment, goal: &Goal) -> CurrentAssignment {
    let mut next = current.clone();
    if goal.has_changed {
        next.assigned.retain(|partition, _| goal.partitions.contains(partition));
        let more = current.assigned.iter().filter(|(partition, _)| !next.assigned.contains_key(partition));
        next.revoking.extend(more.map(|(&partition, &epoch)| (partition, epoch)));
    }
    next
}

/// Builds the assignment that follows `current`. `previous_epoch` changes only if the epoch does.
fn next_assignment(
    current: &CurrentAssignment,
    epoch: i32,
    state: MemberState,
    assigned: BTreeMap<TopicPartition, i32>,
    revoking: BTreeMap<TopicPartition, i32>,
) -> CurrentAssignment {
    let previous_epoch = if epoch == current.epoch { current.previous_epoch } else { current.epoch };
    CurrentAssignment { epoch, previous_epoch, state, assigned, revoking, ..CurrentAssignment::default() }
}
