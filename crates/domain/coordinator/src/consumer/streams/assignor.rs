//! The `sticky` assignor of streams groups. Tasks stay with the members that have their state, as long as the load
//! stays balanced. A *copy* is a standby task. Only the coordinator computes an assignment, and it writes the result,
//! so the algorithm may change between versions.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::topology::ConfiguredSubtopology;
use crate::store::{Role, Task};

/// The assignor's name.
pub(in crate::consumer) const NAME: &str = "sticky";

/// A member, as the assignor sees it.
#[derive(Debug, Clone, Default)]
pub(super) struct Worker {
    /// The id of the member's process.
    pub(super) process: String,
    /// The member's previous target.
    pub(super) previous: Arc<BTreeSet<Task>>,
    /// Other tasks whose state the member has on disk from before it joined.
    pub(super) on_disk: BTreeSet<(Arc<str>, i32)>,
    /// The member's value for each of the client tags across which standby tasks are spread.
    pub(super) tags: Vec<Option<String>>,
}

/// Returns the tasks for each member, in the order of `workers`. Each task is active on one member, and each stateful
/// task has up to `standbys` standby replicas in other processes.
pub(super) fn assign(
    workers: &[Worker],
    subtopologies: &BTreeMap<Arc<str>, ConfiguredSubtopology>,
    standbys: usize,
) -> Vec<BTreeSet<Task>> {
    let mut assignment = Assignment::new(workers);
    let tasks = |of: (&Arc<str>, &ConfiguredSubtopology)| {
        let subtopology = of.0.clone();
        (0..of.1.tasks).map(move |partition| Task { role: Role::Active, subtopology: subtopology.clone(), partition })
    };
    let all: Vec<Task> = subtopologies.iter().flat_map(tasks).collect();
    assignment.assign_active(&all);
    let stateful = all.iter().filter(|task| subtopologies[&task.subtopology].is_stateful);
    let copies: Vec<Task> = stateful.map(|task| task.in_role(Role::Standby)).collect();
    let max = (all.len() + copies.len() * standbys).div_ceil(workers.len().max(1));
    for _ in 0..standbys {
        copies.iter().for_each(|copy| assignment.assign_copy(copy, max));
    }
    assignment.assigned
}

/// Returns true if a member should get a task.
type Preference<'a> = &'a dyn Fn(&Worker, &Task) -> bool;

struct Assignment<'a> {
    workers: &'a [Worker],
    assigned: Vec<BTreeSet<Task>>,
    /// For each process, the number of its members and the number of tasks assigned to them.
    processes: BTreeMap<&'a str, (usize, usize)>,
}

impl<'a> Assignment<'a> {
    fn new(workers: &'a [Worker]) -> Self {
        let mut processes: BTreeMap<&str, (usize, usize)> = BTreeMap::new();
        workers.iter().for_each(|worker| processes.entry(&worker.process).or_default().0 += 1);
        Assignment { workers, assigned: vec![BTreeSet::new(); workers.len()], processes }
    }

    fn give(&mut self, at: usize, task: Task) {
        self.processes.entry(&self.workers[at].process).or_default().1 += 1;
        self.assigned[at].insert(task);
    }

    /// Returns the load of a member's process: its tasks per member, scaled to keep precision in integer division.
    fn load(&self, at: usize) -> usize {
        let (members, tasks) = self.processes[&*self.workers[at].process];
        tasks * self.workers.len() / members
    }

    /// Assigns each task to one member. The task counts of any two members differ by at most one.
    fn assign_active(&mut self, tasks: &[Task]) {
        if self.workers.is_empty() {
            return;
        }
        let least = tasks.len() / self.workers.len();
        let mut with_one_more = tasks.len() % self.workers.len();
        let mut waiting: Vec<&Task> = tasks.iter().collect();
        // Prefer the member that ran the task before, then a member that has its state, then any member.
        let had = |worker: &Worker, task: &Task| worker.previous.contains(task);
        let has_state = |worker: &Worker, task: &Task| {
            let is_known = worker.on_disk.contains(&(task.subtopology.clone(), task.partition));
            is_known || worker.previous.contains(&task.in_role(Role::Standby))
        };
        let preferences: [Preference<'_>; 3] = [&had, &has_state, &|_, _| true];
        for prefers in preferences {
            waiting.retain(|task| {
                let has_space = |at: &usize| self.assigned[*at].len() < least + usize::from(with_one_more > 0);
                let fitting = (0..self.workers.len()).filter(has_space).filter(|&at| prefers(&self.workers[at], task));
                let Some(at) = fitting.min_by_key(|&at| (self.assigned[at].len(), self.load(at))) else { return true };
                with_one_more -= usize::from(self.assigned[at].len() == least);
                self.give(at, (*task).clone());
                false
            });
        }
    }

    /// Assigns a standby task to a member whose process does not have the task yet. A member that had the task before
    /// is preferred while it has fewer than `max` tasks. If every process has the task, the standby is not assigned.
    fn assign_copy(&mut self, copy: &Task, max: usize) {
        let has = |at: &usize| self.assigned[*at].iter().any(|task| task.is_twin_of(copy));
        let holders: Vec<usize> = (0..self.workers.len()).filter(has).collect();
        let is_free =
            |at: &usize| holders.iter().all(|&holder| self.workers[holder].process != self.workers[*at].process);
        let best = (0..self.workers.len()).filter(is_free).min_by_key(|&at| {
            let worker = &self.workers[at];
            let alike = |holder: &usize| {
                let both = self.workers[*holder].tags.iter().zip(&worker.tags);
                both.filter(|(theirs, own)| theirs == own).count()
            };
            let has_state = worker.previous.iter().any(|task| task.is_twin_of(copy))
                || worker.on_disk.contains(&(copy.subtopology.clone(), copy.partition));
            let tasks = self.assigned[at].len();
            (holders.iter().map(alike).sum::<usize>(), Reverse(has_state && tasks < max), self.load(at), tasks)
        });
        if let Some(at) = best {
            self.give(at, copy.clone());
        }
    }
}
