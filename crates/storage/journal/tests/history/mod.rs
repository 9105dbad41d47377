//! Random requests of several Raft groups, and checks of the journal after any kind of stop.
//!
//! The requests of a group have one order. So the recovered state must be the state after the first n requests, where n
//! includes all acknowledged ones. A purge may overtake earlier requests, so purged entries are compared separately.

use std::collections::BTreeMap;
use std::future::Future;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use disk::{Disk, SimDisk};
use journal::{Done, Entry, EntryId, GroupLog, Journal, JournalError, Options, Recovery};
use model::{BoxFuture, Executor, Inline, RaftGroupId};

pub(crate) const DIR: &str = "data/journal";
pub(crate) const IDENTITY: [u8; 16] = *b"0123456789abcdef";
pub(crate) const GROUPS: u32 = 3;

/// Returns options with small files, so that a short script fills and recycles several.
pub(crate) fn options(sync: bool) -> Options {
    Options {
        file_bytes: 64 << 10,
        first_file_bytes: 32 << 10,
        spare_files: 2,
        sync,
        cache_bytes: 4 << 10,
        ..Options::default()
    }
}

pub(crate) fn open(disk: &SimDisk, options: Options) -> Result<(Journal, Recovery), JournalError> {
    Journal::open(Arc::new(disk.clone()), Path::new(DIR), IDENTITY, options, Arc::new(Inline))
}

/// Like [`open`], with background jobs that take this long.
pub(crate) fn open_with_delay(disk: &SimDisk, options: Options, ms: u64) -> Result<(Journal, Recovery), JournalError> {
    let executor = Arc::new(Delayed(Duration::from_millis(ms)));
    Journal::open(Arc::new(disk.clone()), Path::new(DIR), IDENTITY, options, executor)
}

/// Starts each background job after a delay, so that the writer goes on meanwhile.
struct Delayed(Duration);

impl Executor for Delayed {
    fn worker(&self, name: &str, work: BoxFuture) {
        Inline.worker(name, work);
    }

    fn blocking(&self, job: Box<dyn FnOnce() + Send>) {
        let delay = tokio::time::sleep(self.0);
        tokio::spawn(async move {
            delay.await;
            job();
        });
    }
}

/// Creates an empty disk with the data directory.
pub(crate) fn new_disk(seed: u64) -> SimDisk {
    let disk = SimDisk::new(seed);
    disk.create_dir_all(Path::new("data")).unwrap();
    disk.sync_dir(Path::new("")).unwrap();
    disk
}

/// Runs `work` in one thread and in simulated time. All tasks end when the function returns, as after `kill -9`.
pub(crate) fn in_one_thread<T>(work: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build().unwrap();
    runtime.block_on(work)
}

/// The random number generator SplitMix64.
pub(crate) struct Rng(pub(crate) u64);

impl Rng {
    pub(crate) fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        z ^ (z >> 31)
    }

    /// Returns a number below `n`.
    pub(crate) fn below(&mut self, n: u64) -> u64 {
        self.next() % n
    }
}

#[derive(Clone, Debug)]
enum Op {
    Append(Entry),
    Vote(Bytes),
    Committed(EntryId),
    Purge(EntryId),
    Truncate(Option<u64>),
}

/// The content of a group's log.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Contents {
    pub(crate) vote: Option<Bytes>,
    pub(crate) committed: Option<EntryId>,
    pub(crate) purged: Option<EntryId>,
    pub(crate) last: Option<EntryId>,
    pub(crate) entries: BTreeMap<u64, Entry>,
}

impl Contents {
    pub(crate) fn read(log: &GroupLog) -> Contents {
        let state = log.state();
        let mut entries = BTreeMap::new();
        let mut next = state.purged.map_or(0, |id| id.index + 1);
        let end = state.last.map_or(0, |id| id.index + 1);
        while next < end {
            for entry in log.read(next..end, 10_000).unwrap() {
                assert_eq!(entry.id.index, next, "entries come without gaps");
                assert_eq!(log.entry_id(next), Some(entry.id));
                entries.insert(next, entry);
                next += 1;
            }
        }
        let (vote, committed) = (state.vote, state.committed);
        Contents { vote, committed, purged: state.purged, last: state.last, entries }
    }

    fn apply(&mut self, op: &Op) {
        match op {
            Op::Append(entry) => drop(self.entries.insert(entry.id.index, entry.clone())),
            Op::Vote(vote) => self.vote = Some(vote.clone()),
            Op::Committed(id) => self.committed = Some(*id),
            Op::Purge(id) => {
                self.purged = Some(*id);
                self.entries.retain(|index, _| *index > id.index);
            }
            Op::Truncate(index) => self.entries.retain(|i, _| index.is_some_and(|index| *i <= index)),
        }
        self.last = self.entries.values().next_back().map(|entry| entry.id).or(self.purged);
    }

    /// Returns the same content after another purge.
    fn purged_to(&self, purged: Option<EntryId>) -> Contents {
        let mut contents = self.clone();
        if let Some(id) = purged.filter(|id| self.purged.is_none_or(|own| own.index < id.index)) {
            contents.apply(&Op::Purge(id));
        }
        contents
    }
}

/// The history of a group: its content at the start, and the requests since then.
#[derive(Default)]
pub(crate) struct History {
    start: Contents,
    /// The content after all requests.
    now: Contents,
    ops: Vec<Op>,
    /// The number of requests that must survive.
    acknowledged: Arc<AtomicUsize>,
    /// Entries below this index must be purged. The response to a purge promises nothing about the requests that the
    /// purge overtook.
    purged_below: Arc<AtomicU64>,
    term: u64,
}

impl History {
    fn at(&self, ops: usize) -> Contents {
        let mut contents = self.start.clone();
        self.ops[..ops].iter().for_each(|op| contents.apply(op));
        contents
    }

    pub(crate) fn all(&self) -> &Contents {
        &self.now
    }

    fn push(&mut self, op: Op) {
        self.now.apply(&op);
        self.ops.push(op);
    }

    /// Finds the number of requests that a recovered log includes, and continues from there.
    fn recovered(&mut self, found: Contents, at_least: usize) {
        let purge_known = found.purged.is_none()
            || found.purged == self.start.purged
            || self.ops.iter().any(|op| matches!(op, Op::Purge(id) if Some(*id) == found.purged));
        assert!(purge_known, "nobody purged to {:?}", found.purged);
        let purged_below = self.purged_below.load(Ordering::Relaxed);
        assert!(found.purged.map_or(0, |id| id.index + 1) >= purged_below, "not purged below {purged_below}");
        let fits = |ops: &usize| {
            let expected = self.at(*ops);
            let purge_is_kept = expected.purged.map(|id| id.index) <= found.purged.map(|id| id.index);
            purge_is_kept && expected.purged_to(found.purged) == found
        };
        let all = self.ops.len();
        let Some(_) = (at_least..=all).rev().find(fits) else {
            let (expected, last) = (self.at(at_least), self.at(all));
            panic!(
                "of {all} requests {at_least} were acknowledged; found {}, expected from {} to {}",
                brief(&found),
                brief(&expected),
                brief(&last)
            );
        };
        *self = History { now: found.clone(), start: found, term: self.term + 1, ..History::default() };
    }
}

fn brief(contents: &Contents) -> String {
    let Contents { vote, committed, purged, last, entries } = contents;
    let indexes = (entries.keys().next(), entries.keys().next_back());
    format!("[vote {vote:?} committed {committed:?} purged {purged:?} last {last:?} entries {indexes:?}]")
}

/// The histories of all groups.
pub(crate) struct Histories {
    pub(crate) groups: BTreeMap<RaftGroupId, History>,
    sync: bool,
}

impl Histories {
    pub(crate) fn new(sync: bool) -> Self {
        Histories { groups: (0..GROUPS).map(|id| (RaftGroupId(id), History::default())).collect(), sync }
    }

    /// Makes `steps` random requests, or fewer if the disk fails. Sometimes waits.
    pub(crate) async fn run(&mut self, journal: &Journal, disk: &SimDisk, rng: &mut Rng, steps: usize) {
        for _ in 0..steps {
            if disk.crashed() || journal.failed() {
                return;
            }
            let id = RaftGroupId(rng.below(u64::from(GROUPS)) as u32);
            let sync = self.sync;
            let history = self.groups.get_mut(&id).unwrap();
            history.make_request(&journal.group(id), rng, sync);
            for _ in 0..rng.below(3) {
                tokio::task::yield_now().await;
            }
            if rng.below(40) == 0 {
                journal.renew();
            }
            if rng.below(10) == 0 {
                // Long enough to write all requests and to make the next file.
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        }
    }

    /// Checks the content of a journal after a crash, or after the process was killed.
    pub(crate) fn check(&mut self, journal: &Journal, recovery: &Recovery) {
        assert_eq!(recovery.corruption, [], "a crash is no damage");
        for (id, history) in &mut self.groups {
            let at_least = history.acknowledged.load(Ordering::Relaxed);
            history.recovered(Contents::read(&journal.group(*id)), at_least);
        }
    }

    /// Checks that the state in memory includes all requests.
    pub(crate) fn check_in_memory(&self, journal: &Journal) {
        for (id, history) in &self.groups {
            assert_eq!(Contents::read(&journal.group(*id)), *history.all());
        }
    }
}

impl History {
    fn make_request(&mut self, log: &GroupLog, rng: &mut Rng, sync: bool) {
        let now = &self.now;
        let next = now.last.map_or(0, |id| id.index + 1);
        let first = now.purged.map_or(0, |id| id.index + 1);
        match rng.below(20) {
            0 => {
                self.term += 1;
                let vote = Bytes::from(self.term.to_string());
                self.push(Op::Vote(vote.clone()));
                log.save_vote(vote, self.done(true));
            }
            1 | 2 => {
                if let Some(id) = now.last {
                    self.push(Op::Committed(id));
                    log.save_committed(id);
                }
            }
            3 if next > first => {
                let keep = (first + rng.below(next - first + 1)).checked_sub(1);
                self.push(Op::Truncate(keep));
                log.truncate_after(keep, self.done(sync));
            }
            4..=6 if next > 0 => {
                // Usually purge a part of the log. Sometimes purge beyond its end, as when a snapshot is installed.
                let index = if rng.below(8) == 0 { next + 3 } else { first + rng.below((next - first).max(1)) };
                let term = now.entries.get(&index).map_or(self.term, |entry| entry.id.term);
                let id = EntryId { term, node: 1, index };
                self.push(Op::Purge(id));
                let purged_below = self.purged_below.clone();
                let done = move |result: io::Result<()>| {
                    if result.is_ok() && sync {
                        purged_below.fetch_max(index + 1, Ordering::Relaxed);
                    }
                };
                log.purge(id, Box::new(done));
            }
            _ => {
                let entries: Vec<Entry> = (0..=rng.below(3)).map(|i| entry(rng, self.term, next + i)).collect();
                // In relaxed mode, entries that follow a membership in the same append may be in a later write, which
                // is not synced.
                let promised = match entries.iter().rposition(|entry| entry.kind == Entry::MEMBERSHIP) {
                    _ if sync => entries.len(),
                    last_membership => last_membership.map_or(0, |at| at + 1),
                };
                entries[..promised].iter().for_each(|entry| self.push(Op::Append(entry.clone())));
                let done = self.done(promised > 0);
                entries[promised..].iter().for_each(|entry| self.push(Op::Append(entry.clone())));
                log.append(entries, done);
            }
        }
    }

    /// Returns a callback that marks all requests so far as acknowledged, if this mode guarantees it.
    fn done(&self, promise: bool) -> Done {
        let (count, acknowledged) = (self.ops.len(), self.acknowledged.clone());
        Box::new(move |result| {
            if result.is_ok() && promise {
                acknowledged.fetch_max(count, Ordering::Relaxed);
            }
        })
    }
}

fn entry(rng: &mut Rng, term: u64, index: u64) -> Entry {
    let len = match rng.below(30) {
        0 => 0,
        1 => 100_000, // more than a file
        2..=5 => 9_000,
        6..=12 => 1_000,
        _ => rng.below(200) as usize,
    };
    let payload = rng.next().to_le_bytes().repeat(len / 8);
    let kind = if rng.below(30) == 0 { Entry::MEMBERSHIP } else { Entry::NORMAL };
    Entry { id: EntryId { term, node: 1, index }, kind, payload: payload.into() }
}

/// Makes a request, and returns its result.
pub(crate) async fn and_wait(request: impl FnOnce(journal::Done)) -> std::io::Result<()> {
    let (done, result) = tokio::sync::oneshot::channel();
    request(Box::new(|result| done.send(result).unwrap_or_default()));
    result.await.unwrap()
}
