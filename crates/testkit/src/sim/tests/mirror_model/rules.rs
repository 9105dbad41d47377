//! The history of the clients of both clusters, and the invariants that are checked against it.

use std::collections::{BTreeMap, BTreeSet};

use mirror_api::{Flag, Step, TopicPlan};

use super::side::{GROUPS, Id, Log, key_of};

/// The partitions of both sides at one time.
#[derive(Clone, Debug, Default)]
pub(super) struct View {
    pub(super) source: Vec<Log>,
    pub(super) local: Vec<Log>,
}

#[derive(Default)]
pub(super) struct Model {
    pub(super) is_compacted: bool,
    /// The partition of each record that was sent, and whether it was sent to the source.
    pub(super) sent: BTreeMap<Id, (i32, bool)>,
    /// The records that each group has read, or has no claim to.
    pub(super) read: BTreeMap<&'static str, BTreeSet<Id>>,
    /// The records that retention has deleted on each side.
    pub(super) deleted_at_source: BTreeSet<Id>,
    pub(super) deleted_here: BTreeSet<Id>,
    /// The records that the source has had since it was last restored, and that this cluster never had.
    pub(super) foreign: BTreeSet<Id>,
    copied: BTreeSet<Id>,
    /// The last record that the source may have twice, since the operator has accepted that.
    pub(super) doubled_up_to: Id,
    /// True once the source is told to follow this cluster.
    pub(super) is_reversed: bool,
}

fn ids(logs: &[Log]) -> BTreeSet<Id> {
    logs.iter().flat_map(|log| log.records.values().copied()).collect()
}

impl Model {
    pub(super) fn new(is_compacted: bool) -> Self {
        Model { is_compacted, ..Model::default() }
    }

    /// Notes that the source is back at an older state, with the offsets that its groups had then.
    pub(super) fn restored(&mut self, source: &[Log]) {
        self.foreign.clear();
        self.give_up_passed(source);
    }

    /// Notes that no group needs to read the records before its offset at the source.
    pub(super) fn give_up_passed(&mut self, source: &[Log]) {
        for log in source {
            for (group, offset) in &log.commits {
                self.read.entry(group).or_default().extend(log.records.range(..offset).map(|(_, id)| *id));
            }
        }
    }

    /// Returns the records that one side has deleted. A copy follows the source's deletions.
    pub(super) fn deleted(&self, at_source: bool, view: &View) -> BTreeSet<Id> {
        if at_source {
            return self.deleted_at_source.clone();
        }
        &self.deleted_here | &(&self.deleted_at_source - &ids(&view.local))
    }

    /// Notes that no group needs to read the records that the source has deleted.
    pub(super) fn give_up_deleted(&mut self) {
        GROUPS.iter().for_each(|group| self.read.entry(group).or_default().extend(&self.deleted_at_source));
    }

    /// Notes the deletions that a copy has followed during a command, which may have promoted it since.
    pub(super) fn follow_deletions(&mut self, before: &View, after: &View) {
        for (theirs, ours) in before.source.iter().zip(&after.local) {
            let passed = theirs.records.range(..ours.offsets.start).map(|(_, id)| id);
            self.copied.extend(passed.filter(|id| self.deleted_at_source.contains(id)));
        }
    }

    /// Checks that the records that were acknowledged during a command still exist.
    pub(super) fn check_stored(&self, acknowledged: &[Id], view: &View) {
        let kept = &ids(&view.source) | &ids(&view.local);
        acknowledged.iter().for_each(|id| assert!(kept.contains(id) || self.is_replaced(*id), "record {id} is lost"));
    }

    /// Returns true if compaction may have removed a record. A rollback puts this cluster's records last.
    fn is_replaced(&self, id: Id) -> bool {
        let (index, at_source) = self.sent[&id];
        let replaces = |(other, (there, side)): (&Id, &(i32, bool))| {
            key_of(*other) == key_of(id) && *there == index && (*other > id || *side != at_source)
        };
        self.is_compacted && self.sent.iter().any(replaces)
    }

    /// Checks the rules that hold after each step.
    pub(super) fn check(&mut self, view: &View, is_copy: bool) {
        self.copied.extend(ids(&view.local));
        self.foreign.extend(ids(&view.source));
        self.foreign.retain(|id| !self.copied.contains(id));
        if is_copy {
            self.copied.extend(&self.deleted_at_source);
        }
        for (is_source, log) in view.source.iter().map(|it| (true, it)).chain(view.local.iter().map(|it| (false, it))) {
            let mut seen = BTreeSet::new();
            for id in log.records.values().filter(|id| **id > self.doubled_up_to) {
                assert!(seen.insert(id), "record {id} is doubled");
            }
            // The copy of a reset takes a moment, and a promoted topic never gets it.
            let is_original = is_source && !self.is_reversed;
            for (group, offset) in log.commits.iter().filter(|(group, _)| is_original || **group != "stays") {
                for (at, id) in log.records.range(..offset).filter(|(_, id)| !self.is_replaced(**id)) {
                    let has_read = self.read.get(group).is_some_and(|read| read.contains(id));
                    assert!(has_read, "{group} skips record {id} at offset {at}; at the source: {is_source}");
                }
            }
        }
    }

    /// Checks that a command has dropped only records that its plan names, and that the operator has accepted as a loss.
    pub(super) fn check_kept(&self, before: &View, after: &View, plan: Option<&TopicPlan>, accepts: &[Flag]) {
        let kept = &ids(&after.source) | &ids(&after.local);
        let accepts_loss = accepts.contains(&Flag::AcceptLoss);
        for (index, log) in (0..).zip(&before.local) {
            for (offset, id) in log.records.iter().filter(|(_, id)| !kept.contains(id) && !self.is_replaced(**id)) {
                let is_named =
                    |(at, step): &(i32, Step)| matches!(step, Step::Discard(it) if *at == index && it.contains(offset));
                let is_accepted = accepts_loss && plan.is_none_or(|plan| plan.steps.iter().any(is_named));
                assert!(is_accepted || self.deleted_at_source.contains(id), "record {id} is lost");
            }
        }
    }

    /// Checks that no group has lost its offset or its unread records in a rollback that has succeeded.
    pub(super) fn check_moved(&self, before: &View, after: &View, accepts: &[Flag]) {
        let kept = ids(&after.source);
        for (here, there) in before.local.iter().zip(&after.source) {
            for (group, offset) in &here.commits {
                assert!(there.commits.contains_key(group), "{group} has no offset at the source");
                for (_, id) in here.records.range(offset..).filter(|(_, id)| !self.is_replaced(**id)) {
                    let has_read = self.read.get(group).is_some_and(|read| read.contains(id));
                    assert!(
                        kept.contains(id) || has_read || accepts.contains(&Flag::AcceptLoss),
                        "{group} misses {id}"
                    );
                }
            }
        }
    }

    /// Checks that one side has lost no records, except for those in `deleted`.
    pub(super) fn check_retained(&self, before: &[Log], after: &[Log], deleted: &BTreeSet<Id>) {
        let mut lost = &ids(before) - &ids(after);
        lost.retain(|id| !self.is_replaced(*id) && !deleted.contains(id));
        assert!(lost.is_empty(), "the records {lost:?} are lost");
    }

    /// Checks that a copy is equal from its own start on.
    pub(super) fn check_continued(&self, original: &[Log], copy: &[Log]) {
        let mut original = original.to_vec();
        for (original, copy) in original.iter_mut().zip(copy) {
            original.records = original.records.split_off(&copy.offsets.start);
        }
        self.check_equal(&original, copy);
    }

    /// Checks that a promoted topic has had all records of the source.
    pub(super) fn check_complete(&self) {
        let missing: Vec<&Id> = self.foreign.iter().filter(|id| !self.is_replaced(**id)).collect();
        assert!(missing.is_empty(), "the records {missing:?} are missing here");
    }

    pub(super) fn check_equal(&self, original: &[Log], copy: &[Log]) {
        let records = |logs: &[Log]| -> Vec<Vec<(i64, Id)>> {
            let latest = |log: &Log| log.records.clone().into_iter().filter(|(_, id)| !self.is_replaced(*id)).collect();
            logs.iter().map(latest).collect()
        };
        assert_eq!(records(original), records(copy), "the copy is not equal");
    }
}
