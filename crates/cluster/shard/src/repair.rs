//! Repairs a shard whose journal has corrupt entries, for the case that no other replica has these entries.
//!
//! A corrupt shard is not started, so that nothing gets worse while its data may still be restored. If the data cannot
//! be restored, an operator accepts the loss: the shard then continues without the first unreadable entry and all later
//! ones.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::Range;
use std::sync::Arc;

use journal::{Entry, GroupLog, Journal};
use model::{Inline, PartitionId, RaftGroupId, TopicId, TopicName};
use raft::{EntryId, StateMachine};
use record::BatchView;
use tokio::sync::oneshot;

use crate::entry::{self, Command};
use crate::fsm::Machine;
use crate::restore::ShardStorage;
use crate::{Options, ShardError};

/// The byte limit of a journal read. A read returns at least one entry, so this limit reads entries one by one.
const READ_BYTES: usize = 1;

/// The corruption of a shard, and the data that a repair would lose.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Loss {
    /// The shard.
    pub group: RaftGroupId,
    /// The corruption in words, with file and position.
    pub corruption: String,
    /// Lost entries that cannot be read. Their content is unknown.
    pub unreadable_entries: u64,
    /// Lost entries that can be read. They come after an unreadable entry, and entries are applied in order.
    pub readable_entries: u64,
    /// The partitions of the shard, as they would be after the repair.
    pub partitions: Vec<LostRecords>,
    /// The last entry that the manifest covers. The journal's entries up to here are not needed.
    checkpointed: Option<EntryId>,
    /// The first lost entry. `None` if the manifest covers all corrupt entries, so that none is lost.
    from: Option<u64>,
}

/// The loss of one partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LostRecords {
    /// The topic's name, or its id if no readable entry has the name.
    pub topic: String,
    /// The partition.
    pub partition: i32,
    /// The offset after the last record that stays.
    pub kept_below: i64,
    /// Known number of lost records. Unreadable entries may have held more.
    pub known_records: u64,
}

impl Loss {
    /// Returns the number of lost entries.
    pub fn entries(&self) -> u64 {
        self.unreadable_entries + self.readable_entries
    }
}

/// Returns the loss that a repair of the shard would cause, or `None` if nothing is corrupt. The shard must not be
/// running. No entry is removed, but the intact entries are applied to the partition logs, as at startup.
///
/// # Errors
/// The errors of starting a shard; [`ShardError::BeyondRepair`] if the corruption is not limited to journal entries.
pub fn examine(options: Options, journal: &Journal) -> Result<Option<Loss>, ShardError> {
    let group = options.raft.group;
    let log = journal.group(group);
    let mut machine = restore(options)?;
    let beyond = |reason: &str| ShardError::BeyondRepair { group, reason: reason.to_owned() };
    if let Some(gap) = raft::gap_in_history(&log, machine.applied().map(|applied| applied.id.index)) {
        return Err(beyond(&gap));
    }
    let Some(corruption) = log.corruption() else { return Ok(None) };
    let bad = log.corrupt_entries().ok_or_else(|| beyond(&corruption.to_string()))?;
    let checkpointed = machine.applied().map(|applied| applied.id);
    let first = EntryId::index_after(checkpointed);
    let end = EntryId::index_after(log.state().last);
    let from = bad.into_iter().find(|index| *index >= first);
    if from == Some(0) {
        return Err(beyond(&format!("{corruption}, and with it the group's members")));
    }
    replay(&mut machine, &log, first..from.unwrap_or(end))?;
    let mut loss = Loss {
        group,
        corruption: corruption.to_string(),
        unreadable_entries: 0,
        readable_entries: 0,
        partitions: Vec::new(),
        checkpointed,
        from,
    };
    let mut lost = LostContent::default();
    for index in from.unwrap_or(end)..end {
        match read(&log, index) {
            Ok(entry) => {
                loss.readable_entries += 1;
                lost.add(&entry);
            }
            Err(_) => loss.unreadable_entries += 1,
        }
    }
    loss.partitions = partitions(&machine, &lost);
    Ok(Some(loss))
}

/// Returns the time of a replica's newest entry, and the log end offsets of its partitions. Like [`examine`], this
/// function applies the journal's entries.
///
/// # Errors
/// The errors of starting a shard.
pub fn newest_state(options: Options, journal: &Journal) -> Result<(i64, Vec<LostRecords>), ShardError> {
    let log = journal.group(options.raft.group);
    let mut machine = restore(options)?;
    let first = EntryId::index_after(machine.applied().map(|applied| applied.id));
    replay(&mut machine, &log, first..EntryId::index_after(log.state().last))?;
    Ok((machine.clock_ms, partitions(&machine, &LostContent::default())))
}

fn replay(machine: &mut Machine, log: &GroupLog, indexes: Range<u64>) -> Result<(), ShardError> {
    let group = machine.group;
    let beyond = |reason: String| ShardError::BeyondRepair { group, reason };
    for index in indexes {
        let entry = read(log, index).map_err(|reason| beyond(format!("entry {index} can't be read: {reason}")))?;
        if entry.kind == Entry::NORMAL {
            let applied = machine.apply(entry.id, &entry.payload);
            applied.ok_or_else(|| beyond(format!("the disk rejects entry {index}: {}", machine.health.reason())))?;
        }
    }
    Ok(())
}

/// Returns the partitions of a shard, sorted by name. They include those that only lost entries know.
fn partitions(machine: &Machine, lost: &LostContent) -> Vec<LostRecords> {
    let ids: BTreeSet<&PartitionId> = machine.partitions.keys().chain(lost.records.keys()).collect();
    let describe = |id: &PartitionId| {
        let kept = machine.partitions.get(id).map(|state| &state.partition);
        let name = kept.map(|partition| &partition.topic).or(lost.names.get(&id.topic));
        LostRecords {
            topic: name.map_or_else(|| format!("(id {})", id.topic), TopicName::to_string),
            partition: id.index,
            kept_below: kept.map_or(0, |partition| partition.log.log_end()),
            known_records: lost.records.get(id).copied().unwrap_or(0),
        }
    };
    let mut partitions: Vec<LostRecords> = ids.into_iter().map(describe).collect();
    partitions.sort_by(|a, b| (&a.topic, a.partition).cmp(&(&b.topic, b.partition)));
    partitions
}

/// Removes the entries that [`examine`] found to be lost. The next start finds the shard without corruption.
///
/// # Errors
/// Errors of the journal.
pub async fn accept(loss: &Loss, journal: &Journal) -> io::Result<()> {
    let log = journal.group(loss.group);
    let end = EntryId::index_after(log.state().last);
    let mut results = Vec::new();
    let mut callback = || {
        let (sender, receiver) = oneshot::channel();
        results.push(receiver);
        Box::new(move |result| drop(sender.send(result))) // the receivers are awaited below
    };
    log.discard_corrupt_from(loss.from.unwrap_or(end), callback());
    if let Some(upto) = loss.checkpointed {
        log.purge(upto, callback());
    }
    for result in results {
        result.await.map_err(io::Error::other)??;
    }
    Ok(())
}

fn read(log: &GroupLog, index: u64) -> io::Result<Entry> {
    log.read(index..index + 1, READ_BYTES)?.pop().ok_or_else(|| io::ErrorKind::NotFound.into())
}

/// The content of the lost entries that can be read.
#[derive(Default)]
struct LostContent {
    /// The number of records of each partition.
    records: BTreeMap<PartitionId, u64>,
    /// The names of the topics of which these entries open partitions.
    names: BTreeMap<TopicId, TopicName>,
}

impl LostContent {
    fn add(&mut self, entry: &Entry) {
        if entry.kind != Entry::NORMAL {
            return;
        }
        let mut count = |partition: PartitionId, batches: &[u8]| {
            let counts = BatchView::all(batches).map(|batch| u64::try_from(batch.count()).unwrap_or(0));
            *self.records.entry(partition).or_default() += counts.sum::<u64>();
        };
        match entry::decode(&entry.payload) {
            Ok((_, Command::Append(appends) | Command::AppendInTerm(_, appends))) => {
                appends.for_each(|(partition, batch)| count(partition, &batch))
            }
            Ok((_, Command::Copy(copies))) => copies.for_each(|(partition, _, batches)| count(partition, &batches)),
            Ok((_, Command::Open(open))) => {
                for partition in open.partitions {
                    count(partition.id, &[]);
                    self.names.insert(partition.id.topic, partition.topic);
                }
            }
            _ => {}
        }
    }
}

/// Restores the state of a shard that does not run.
fn restore(Options { raft, disk, files, dir, topics }: Options) -> Result<Machine, ShardError> {
    Machine::restore(raft.group, ShardStorage { disk, files, executor: Arc::new(Inline), dir, topics })
}
