//! Tests of streams groups: single rules in [`rules`], and every order of events in a small group in [`search`].

mod rules;
mod search;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::assignor::{Worker, assign};
use super::topology::{ConfiguredSubtopology, configure};
use crate::consumer::tests::Topics;
use crate::reply::StreamsStatus;
use crate::store::{CopartitionGroup, InternalTopic, Role, Subtopology, Task, Topology};

fn task(role: Role, subtopology: &str, partition: i32) -> Task {
    Task { role, subtopology: subtopology.into(), partition }
}

/// Returns an application that counts the words of a topic: one subtopology groups them again, the other counts.
pub(super) fn word_count() -> Topology {
    let internal = |name: &str| InternalTopic { name: name.into(), ..InternalTopic::default() };
    let split = Subtopology {
        id: "0".into(),
        source_topics: vec!["t".into()],
        repartition_sinks: vec!["words".into()],
        ..Subtopology::default()
    };
    let count = Subtopology {
        id: "1".into(),
        repartition_sources: vec![internal("words")],
        changelogs: vec![internal("counts")],
        ..Subtopology::default()
    };
    Topology { epoch: 0, subtopologies: vec![split, count] }
}

#[test]
fn internal_topics_get_the_size_of_their_source() {
    let configured = configure(&word_count(), &Topics::new(&[("t", 4)])).unwrap();
    assert_eq!(configured.problem.unwrap().0, StreamsStatus::MissingInternalTopics);
    let missing: Vec<_> = configured.missing.iter().map(|topic| (&*topic.name, topic.partitions)).collect();
    assert_eq!(missing, [("counts", 4), ("words", 4)]);

    let configured = configure(&word_count(), &Topics::new(&[("t", 4), ("words", 4), ("counts", 4)])).unwrap();
    assert_eq!(configured.problem, None);
    assert_eq!(configured.subtopologies.values().map(|known| known.tasks).collect::<Vec<_>>(), [4, 4]);
}

#[test]
fn topics_that_do_not_fit_are_told_with_kafkas_words() {
    let problem = |topology: &Topology, topics: &[(&'static str, i32)]| {
        configure(topology, &Topics::new(topics)).unwrap().problem.unwrap()
    };
    assert_eq!(
        problem(&word_count(), &[]),
        (StreamsStatus::MissingSourceTopics, "Source topics t are missing.".into())
    );
    let grown = problem(&word_count(), &[("t", 4), ("words", 4), ("counts", 2)]);
    assert_eq!(grown.0, StreamsStatus::IncorrectlyPartitionedTopics);
    assert_eq!(grown.1, "Existing topic counts has different number of partitions: expected 4, found 2");

    let join = Subtopology {
        id: "0".into(),
        source_topics: vec!["t".into(), "u".into()],
        copartition_groups: vec![CopartitionGroup { source_topics: vec![0, 1], ..CopartitionGroup::default() }],
        ..Subtopology::default()
    };
    let join = Topology { epoch: 0, subtopologies: vec![join] };
    let (status, detail) = problem(&join, &[("t", 4), ("u", 2)]);
    assert_eq!(status, StreamsStatus::IncorrectlyPartitionedTopics);
    assert_eq!(detail, "Following topics do not have the same number of partitions: [{t=4, u=2}]");
    assert!(configure(&join, &Topics::new(&[("t", 4), ("u", 4)])).unwrap().problem.is_none());
}

#[test]
fn a_repartition_topic_that_nobody_writes_is_rejected() {
    let mut topology = word_count();
    topology.subtopologies[0].repartition_sinks.clear();
    let rejection = configure(&topology, &Topics::new(&[("t", 4)])).unwrap_err();
    assert_eq!(rejection.error, model::ErrorCode::StreamsInvalidTopology);
}

fn workers(processes: &[&str], previous: &[BTreeSet<Task>]) -> Vec<Worker> {
    let worker = |(at, process): (usize, &&str)| Worker {
        process: (*process).to_owned(),
        previous: Arc::new(previous.get(at).cloned().unwrap_or_default()),
        ..Worker::default()
    };
    processes.iter().enumerate().map(worker).collect()
}

fn stateful(tasks: i32) -> BTreeMap<Arc<str>, ConfiguredSubtopology> {
    [("0".into(), ConfiguredSubtopology { tasks, is_stateful: true })].into()
}

#[test]
fn tasks_stay_where_they_are_when_a_member_joins() {
    let before = assign(&workers(&["p", "q"], &[]), &stateful(6), 0);
    assert_eq!(before.iter().map(BTreeSet::len).collect::<Vec<_>>(), [3, 3]);
    let after = assign(&workers(&["p", "q", "r"], &before), &stateful(6), 0);
    assert_eq!(after.iter().map(BTreeSet::len).collect::<Vec<_>>(), [2, 2, 2]);
    assert!(after[0].is_subset(&before[0]) && after[1].is_subset(&before[1]));
}

#[test]
fn a_copy_takes_over_when_the_member_before_it_is_gone() {
    let before = assign(&workers(&["p", "q", "r"], &[]), &stateful(3), 1);
    let gone = before[0].iter().find(|task| task.role == Role::Active).unwrap();
    let after = assign(&workers(&["q", "r"], &before[1..]), &stateful(3), 1);
    let had_copy = (0..2).find(|&at| before[at + 1].contains(&gone.in_role(Role::Standby))).unwrap();
    assert!(after[had_copy].contains(gone), "{before:?} {after:?}");
}

#[test]
fn no_process_has_a_task_twice_and_copies_prefer_other_racks() {
    let mut workers = workers(&["p", "p", "q", "r"], &[]);
    for (worker, rack) in workers.iter_mut().zip(["a", "a", "a", "b"]) {
        worker.tags = vec![Some(rack.to_owned())];
    }
    let assigned = assign(&workers, &stateful(4), 1);
    let copies = assigned.iter().flatten().filter(|task| task.role == Role::Standby).count();
    assert_eq!(copies, 4);
    for (at, task) in (0..4).flat_map(|at| assigned[at].iter().map(move |task| (at, task))) {
        let other =
            (0..4).filter(|&other| other != at).find(|&other| assigned[other].iter().any(|copy| copy.is_twin_of(task)));
        let other = other.unwrap_or_else(|| panic!("{task:?} is there once"));
        assert_ne!(workers[at].process, workers[other].process);
        assert_ne!(workers[at].tags, workers[other].tags, "{assigned:?}");
    }
}
