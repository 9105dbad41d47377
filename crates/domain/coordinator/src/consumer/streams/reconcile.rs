//! The steps of one member towards its target. As in a consumer group (`consumer/reconcile.rs`), a member first
//! releases the tasks that it must no longer have. `tests/search.rs` checks every order of events in a small group.
//!
//! A task whose role changes stays at the member, so that the member does not lose the task's state:
//!
//! | from | to | when |
//! |---|---|---|
//! | copy (standby or warm-up) | active | no other member processes the task any more; until then, the member keeps the copy |
//! | active | copy | at once; the next member may process the task when this one says that it has stopped |
//! | standby | warm-up, and back | at once; the client does the same for both |

use std::collections::{BTreeMap, BTreeSet};

use crate::store::{CurrentAssignment, MemberState, Role, Task};

/// The target of a member.
pub(super) struct Goal<'a> {
    /// The epoch of the target assignment.
    pub(super) epoch: i32,
    /// The member's tasks in the target assignment.
    pub(super) tasks: &'a BTreeSet<Task>,
}

/// Returns a member's next assignment. `owned` are the tasks that the member reports as owned, or `None` if it did not
/// report them. `is_taken` returns true for a task that the member can't get until another member releases it.
pub(super) fn reconcile(
    current: &CurrentAssignment,
    goal: &Goal<'_>,
    owned: Option<&BTreeSet<Task>>,
    is_taken: impl Fn(&Task) -> bool,
) -> CurrentAssignment {
    let still_has_any = |tasks: &BTreeMap<Task, i32>| match owned {
        Some(owned) => tasks.keys().any(|task| owned.contains(task)),
        None => !tasks.is_empty(),
    };
    let epoch = match current.state {
        MemberState::Stable if current.epoch == goal.epoch => return current.clone(),
        MemberState::Unrevoked if still_has_any(&current.revoking_tasks) => return current.clone(),
        // The member has revoked everything, so its epoch advances, but never beyond the target epoch.
        MemberState::Unrevoked => current.epoch.saturating_add(1).min(goal.epoch),
        MemberState::Stable | MemberState::Unreleased | MemberState::Unknown => current.epoch,
    };
    let (mut tasks, revoking_tasks) = keep(&current.tasks, goal.tasks);
    if still_has_any(&revoking_tasks) {
        return next_assignment(current, epoch, MemberState::Unrevoked, tasks, revoking_tasks);
    }
    let mut state = MemberState::Stable;
    for task in goal.tasks {
        if tasks.contains_key(task) {
            continue;
        }
        if is_taken(task) {
            state = MemberState::Unreleased;
            continue;
        }
        tasks.retain(|copy, _| !copy.is_twin_of(task)); // the copy becomes this task
        tasks.insert(task.clone(), if task.role == Role::Active { goal.epoch } else { 0 }); // copies have no epoch
    }
    next_assignment(current, goal.epoch, state, tasks, BTreeMap::new())
}

/// Returns the tasks that a member keeps, possibly in a new role, and the tasks that it must revoke.
fn keep(current: &BTreeMap<Task, i32>, goal: &BTreeSet<Task>) -> (BTreeMap<Task, i32>, BTreeMap<Task, i32>) {
    let (mut kept, mut revoking) = (BTreeMap::new(), BTreeMap::new());
    let roles: BTreeMap<(&str, i32), Role> =
        goal.iter().map(|task| ((&*task.subtopology, task.partition), task.role)).collect();
    for (task, &since) in current {
        match (task.role, roles.get(&(&*task.subtopology, task.partition))) {
            (role, Some(&wanted)) if role == wanted => drop(kept.insert(task.clone(), since)),
            (Role::Active, Some(&copy)) => {
                revoking.insert(task.clone(), since);
                kept.insert(task.in_role(copy), 0);
            }
            (_, Some(Role::Active)) => drop(kept.insert(task.clone(), since)),
            (_, Some(&copy)) => drop(kept.insert(task.in_role(copy), 0)),
            (_, None) => drop(revoking.insert(task.clone(), since)),
        }
    }
    (kept, revoking)
}

/// Builds the assignment that follows `current`. `previous_epoch` changes only if the epoch does.
fn next_assignment(
    current: &CurrentAssignment,
    epoch: i32,
    state: MemberState,
    tasks: BTreeMap<Task, i32>,
    revoking_tasks: BTreeMap<Task, i32>,
) -> CurrentAssignment {
    let previous_epoch = if epoch == current.epoch { current.previous_epoch } else { current.epoch };
    CurrentAssignment { epoch, previous_epoch, state, tasks, revoking_tasks, ..CurrentAssignment::default() }
}
