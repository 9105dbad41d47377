//! Applies the records in the files to the state of the Raft groups, in order, and finds corruption.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::RaftGroupId;

use super::scan::{FoundRecord, FoundWrite};
use crate::Corruption;
use crate::files::{Dir, OpenFile};
use crate::format::write::Tag;
use crate::format::{PAGE_BYTES, Position};
use crate::group::{Group, GroupCorruption, GroupLogState};
use crate::index::Terms;
use crate::written::{Change, WrittenState};

/// The state of a group after the records that were read so far.
struct ReplayedGroup {
    written: WrittenState,
    terms: Terms,
    /// Entries below this index were in files that no longer exist. Unless a later purge covers them, that is corruption.
    absent_below: u64,
    /// The unreadable entries, by index.
    bad_entries: BTreeMap<u64, Corruption>,
    bad_vote: Option<Corruption>,
    /// A gap in the log's indexes.
    gap: Option<Corruption>,
    /// The generation of the file with the group's latest record.
    generation: u32,
}

/// The state of all groups.
pub(super) struct Replay<'a> {
    dir: &'a Dir,
    groups: BTreeMap<RaftGroupId, ReplayedGroup>,
}

impl<'a> Replay<'a> {
    pub(super) fn new(dir: &'a Dir) -> Self {
        Replay { dir, groups: BTreeMap::new() }
    }

    /// Applies a write. Bad payloads are recorded as corruption.
    pub(super) fn apply(&mut self, write: FoundWrite) {
        for found in write.records {
            self.apply_record(write.head.position, found);
        }
    }

    fn apply_record(&mut self, write: Position, found: FoundRecord) {
        let FoundRecord { record, is_checksum_ok, vote } = found;
        let dir = self.dir;
        let corruption = |what: String| {
            let file = dir.file_path(write.generation());
            Corruption { file, position: write.offset(), group: Some(record.group), what }
        };
        let group = self.groups.entry(record.group).or_insert_with(ReplayedGroup::new);
        group.generation = write.generation();
        let index = record.id.index;
        match record.tag {
            Tag::Entry if index < group.written.first() => {} // already purged
            Tag::Entry => {
                if index != group.written.next {
                    let next = group.written.next;
                    group.gap.get_or_insert_with(|| corruption(format!("entry {index} follows where {next} should")));
                } else if !is_checksum_ok {
                    group.bad_entries.insert(index, corruption(format!("entry {index} has a wrong checksum")));
                }
                group.terms.push(record.id);
                group.written.apply(&Change::Appended { first: index, last: index }, write);
            }
            Tag::Vote if is_checksum_ok => {
                group.bad_vote = None;
                group.written.apply(&Change::Vote(vote), write);
            }
            Tag::Vote => group.bad_vote = Some(corruption("the vote has a wrong checksum".to_owned())),
            Tag::Committed => group.written.apply(&Change::Committed(record.id), write),
            Tag::Purged => {
                group.terms.purge(index + 1);
                group.written.apply(&Change::Purged(record.id), write);
            }
            Tag::Truncated => group.truncate(index, write),
            // The entries up to this one were in earlier files, or are purged.
            Tag::Last if index >= group.written.next => {
                group.written.next = index + 1;
                group.absent_below = index + 1;
            }
            Tag::Last => {}
            Tag::Forgotten => *group = ReplayedGroup::new(),
        }
    }

    /// Returns the number of entries that are not purged.
    pub(super) fn entries(&self) -> u64 {
        let entries = self.groups.values().map(|group| group.written.next.saturating_sub(group.written.first()));
        entries.fold(0, u64::saturating_add) // a record with a valid checksum can still have an absurd index
    }

    /// Returns the groups that have a state, but no record in a file. They were corrupt when that file was started.
    pub(super) fn omitted_from(&self, generation: u32) -> Vec<RaftGroupId> {
        let has_state = |written: &WrittenState| written.vote.is_some() || written.next > 0;
        let omitted =
            self.groups.iter().filter(|(_, group)| group.generation < generation && has_state(&group.written));
        omitted.map(|(id, _)| *id).collect()
    }

    /// Returns the groups and all corruption. `first_read` is the file at which reading began. For a corrupt group,
    /// all writes from `start` on must be kept.
    pub(super) fn finish(
        self,
        first_read: &OpenFile,
        start: Position,
    ) -> (BTreeMap<RaftGroupId, Arc<Group>>, Vec<Corruption>) {
        let mut all_corruption = Vec::new();
        let mut groups = BTreeMap::new();
        for (id, mut group) in self.groups {
            let file = self.dir.file_path(first_read.generation);
            let absent = group.absent(|what| Corruption { file, position: PAGE_BYTES, group: Some(id), what });
            let unpurged_bad_entries = group.bad_entries.split_off(&group.written.first());
            let only_entries_are_bad = group.bad_vote.is_none() && group.gap.is_none() && absent.is_none();
            let bad_entries = only_entries_are_bad.then(|| unpurged_bad_entries.keys().copied().collect());
            let corruption: Vec<Corruption> =
                unpurged_bad_entries.into_values().chain(group.bad_vote).chain(group.gap).chain(absent).collect();
            let group_corruption =
                corruption.first().map(|first| GroupCorruption { first: first.clone(), start, bad_entries });
            let state = GroupLogState::recovered(group.written, group.terms, group_corruption);
            groups.insert(id, Arc::new(Group::new(id, state)));
            all_corruption.extend(corruption);
        }
        (groups, all_corruption)
    }
}

impl ReplayedGroup {
    fn new() -> Self {
        ReplayedGroup {
            written: WrittenState::new(),
            terms: Terms::new(),
            absent_below: 0,
            bad_entries: BTreeMap::new(),
            bad_vote: None,
            gap: None,
            generation: 0,
        }
    }

    fn truncate(&mut self, from: u64, write: Position) {
        let from = from.max(self.written.first());
        self.terms.truncate(from);
        self.bad_entries.split_off(&from);
        self.absent_below = self.absent_below.min(from);
        self.written.apply(&Change::Truncated(from), write);
    }

    /// Returns corruption if a needed entry was in a file that no longer exists.
    fn absent(&self, corruption: impl FnOnce(String) -> Corruption) -> Option<Corruption> {
        let (first, below) = (self.written.first(), self.absent_below.min(self.written.next));
        (first < below).then(|| {
            corruption(format!("entries {first} to {} are missing, with the files before this one", below - 1))
        })
    }
}
