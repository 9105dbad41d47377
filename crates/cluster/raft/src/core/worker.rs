//! The life of a Raft group: replay, start, elect, watch, stop. openraft is configured here.

use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use journal::Journal;
use model::{BrokerId, Executor, Mutex, RaftGroupId};
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::Fatal;
use openraft::storage::RaftLogStorage;
use openraft::{SnapshotPolicy, StepDownPolicy};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::unconstrained;
use tokio::time::{Instant, sleep_until, timeout};

use super::applier::{Applier, State};
use super::erased::ErasedMachine;
use super::fsm::{CheckpointWaiter, Machine};
use super::log_store::LogStore;
use super::network::Network;
use super::types::log_id;
use super::{Raft, SharedMember, catch_up, election, followers, is_in_lease, runtime};
use crate::{Config, MemberId, RaftError, Status, Timings};

/// The pauses before the next calls to a member that can't be reached, in the notation of openraft's configuration.
const BACK_OFF: &str = "20ms 40ms ... 320ms";
/// The maximum number of messages queued to openraft's core, and to its state machine. The core answers no heartbeat while it
/// waits for such a queue, so [`flow_control`](super::flow_control) and the budget for proposals must run out long before.
const MAX_QUEUED_MESSAGES: u64 = 1 << 20;

/// The maximum number of entries in one append. The payloads are already bounded by the size of one log read. This
/// limit bounds the rest of the append.
const MAX_ENTRIES_PER_APPEND: u64 = 4096;

/// The maximum time for the journal to write what an earlier run of the group has queued.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(1);

/// The maximum time for openraft to report why a group ends.
const REASON_TIMEOUT: Duration = Duration::from_secs(1);

/// The time without a lease after which a leader is no longer [ready](Status::ready). The other members may have elected
/// a new one by then.
const CUT_OFF_AFTER: Duration = Duration::from_millis(500);

/// openraft's election timeout in milliseconds. Its timer is off, so this only limits how long it waits for the disk of the
/// member that is to take over a leadership, and how long it accepts proposals without hearing from a majority.
const ELECTION_TIMEOUT_MS: u64 = 30_000;

/// The maximum number of callers that wait for one checkpoint. Callers take turns, so there is more than one only if
/// earlier callers stopped waiting.
const CHECKPOINT_WAITERS: usize = 16;

/// A running group, as its handle needs it.
pub(crate) struct Running {
    pub(crate) raft: Raft,
    pub(crate) shared: Arc<SharedMember>,
    pub(crate) status: watch::Receiver<Status>,
    /// Takes the callers that wait for the next checkpoint.
    pub(super) checkpoints: mpsc::Sender<CheckpointWaiter>,
    /// Held by the caller of a checkpoint, so that only one runs at a time.
    pub(super) checkpointing: tokio::sync::Mutex<()>,
    /// Ends the group when set to true or dropped. The group has ended when the sender of `status` is dropped.
    pub(crate) stop: watch::Sender<bool>,
}

/// Starts the group on a worker, and resolves once the group runs or has failed to start. The group's future is boxed
/// here so that it is compiled only once (see the module `calls`).
pub(crate) fn start(
    config: Config,
    journal: Journal,
    machine: ErasedMachine,
    executor: Arc<dyn Executor>,
) -> impl Future<Output = Result<Running, RaftError>> {
    let group = config.group;
    let (started, outcome) = oneshot::channel();
    let worker = executor.clone();
    let work = async move {
        let (term_started, terms) = watch::channel(0);
        let Some(state) = State::new(machine, term_started) else {
            return drop(started.send(Err(RaftError::Unreadable { group, what: "membership" })));
        };
        let (checkpoints, waiters) = mpsc::channel(CHECKPOINT_WAITERS);
        let (alive, all_gone) = mpsc::channel(1);
        let shared = Arc::new(SharedMember::new(&config, journal.group(group)));
        let log = LogStore::new(journal.group(group), executor.clone(), shared.clone());
        let checkpointed = Arc::new(Mutex::new(state.position()));
        let (applier, applying) = Applier::new(state, shared.backlog.clone());
        let runs = Arc::default();
        let seed = shared.seed();
        let machine = Machine { applier, executor, log, checkpointed, waiters, runs, alive: alive.clone(), shared };
        let thread = config.replication_thread.clone().unwrap_or_else(Handle::current);
        let replicating = run(config, journal, machine, Channels { started, terms, checkpoints, all_gone });
        let replicating = model::spawn_in(&thread, runtime::seeded(seed, replicating));
        applying.await;
        drop(alive);
        replicating.await.ok(); // a panic was already logged
    };
    worker.worker(&format!("raft-{group}"), Box::pin(work));
    async move { outcome.await.map_err(|_| RaftError::Stopped { group })? }
}

/// The channels that connect a group's replication with its caller and its state machine.
struct Channels {
    started: oneshot::Sender<Result<Running, RaftError>>,
    /// The latest term whose first entry has gone to the state machine.
    terms: watch::Receiver<u64>,
    checkpoints: mpsc::Sender<CheckpointWaiter>,
    /// Closed when the last apply and the last checkpoint have released the state machine's files.
    all_gone: mpsc::Receiver<()>,
}

/// Runs openraft until the group ends.
async fn run(config: Config, journal: Journal, machine: Machine, channels: Channels) {
    let Channels { started, terms, checkpoints, mut all_gone } = channels;
    let shared = machine.shared.clone();
    let (raft, is_new) = match open(&config, machine).await {
        Ok(opened) => opened,
        Err(error) => {
            all_gone.recv().await;
            return drop(started.send(Err(error)));
        }
    };
    let (status, for_handles) = watch::channel(Status::default());
    let (stop, stopping) = watch::channel(false);
    let checkpointing = tokio::sync::Mutex::default();
    let running =
        Running { raft: raft.clone(), shared: shared.clone(), status: for_handles, checkpoints, checkpointing, stop };
    // Report the start without waiting for the disk, so that the caller can start other groups meanwhile. But a new
    // group's initial membership must be written before another member can request a vote, since a member that has
    // voted may no longer write it. So `take_part` is polled first, and `unconstrained` keeps tokio from postponing
    // that poll. If the caller has gone, its handle is dropped here, which ends the group.
    let taking_part = unconstrained(take_part(&raft, &config, is_new));
    let (taken_part, ()) = futures::join!(taking_part, async { drop(started.send(Ok(running))) });
    if let Err(reason) = taken_part {
        tracing::error!("raft group {} does not take part in elections: {reason}", config.group);
    }
    let first_leader = config.first_leader.filter(|_| is_new);
    Watcher { shared, raft, journal, terms, status: &status, lease_lost: None }.run(first_leader, stopping).await;
    all_gone.recv().await;
    drop(status); // handles wait for this
}

/// Applies all entries that are known to be committed, then starts openraft. Returns openraft's handle, and true if the
/// group has no history at all.
async fn open(config: &Config, machine: Machine) -> Result<(Raft, bool), RaftError> {
    let mut store = machine.log.clone();
    let group = config.group;
    let failed = |error: &dyn std::fmt::Display| RaftError::Storage { group, reason: error.to_string().into() };
    let gap = || gap_in_history(store.log(), machine.checkpointed_id().map(|id| id.index));
    if let Some(what) = store.log().corruption().map(|corruption| corruption.to_string()).or_else(gap) {
        return Err(RaftError::Lost { group, what: what.into() });
    }
    settle(&mut store).await.map_err(|error| failed(&error))?;
    machine.replay().await.map_err(|error| failed(&error))?;

    let is_new = store.log().state() == journal::GroupState::default() && machine.checkpointed_id().is_none();
    let network = Network { shared: machine.shared.clone() };
    let settings = openraft_config(group, config.timings).map_err(|reason| RaftError::Config { group, reason })?;
    let runs = machine.runs.clone();
    let raft = Raft::new(config.me, settings, network, store, machine).await.map_err(|error| failed(&error))?;
    runs.store(true, Ordering::Release);
    Ok((raft, is_new))
}

/// Writes the first members of a new group. Then stands for election, if this member is the only voter.
async fn take_part(raft: &Raft, config: &Config, is_new: bool) -> Result<(), String> {
    if is_new && !config.bootstrap.is_empty() {
        raft.initialize(config.bootstrap.clone()).await.map_err(|error| error.to_string())?;
    }
    let me = config.me;
    let alone = raft.with_raft_state(move |state| state.membership_state.effective().voter_ids().eq([me])).await;
    if alone.map_err(|error| error.to_string())? {
        // Each start begins a new term. With no other voter there is no timeout to wait for.
        raft.trigger().elect(false).await.map_err(|error| error.to_string())?;
    }
    Ok(())
}

/// Returns the reason why a group's log in the journal does not belong with its manifest, which ends with the entry at index
/// `applied`. A member does not start with such a log.
pub fn gap_in_history(log: &journal::GroupLog, applied: Option<u64>) -> Option<String> {
    let state = log.state();
    if let Some(purged) = state.purged.map(|id| id.index).filter(|purged| applied < Some(*purged)) {
        let end = applied.map_or("is missing or corrupt".to_owned(), |index| format!("ends with entry {index}"));
        return Some(format!("the journal begins after entry {purged}, but the manifest {end}"));
    }
    // Before anything was applied, a leader was elected, and votes are always synced. A corrupt log may have lost its vote.
    let index = applied.filter(|_| state.vote.is_none() && log.corruption().is_none())?;
    Some(format!("the manifest ends with entry {index}, but the journal knows nothing of the group"))
}

/// Waits until the journal has written what an earlier run of this group in the same process has queued. openraft
/// assumes that all entries in the log are durable, and would acknowledge them to a leader.
async fn settle(store: &mut LogStore) -> io::Result<()> {
    if !store.log().has_unwritten() {
        return Ok(());
    }
    // This truncation removes nothing. It serves as a barrier, since it is written after all earlier requests.
    let last = store.log().state().last.map(log_id);
    let written = timeout(SETTLE_TIMEOUT, store.truncate_after(last)).await;
    written.unwrap_or_else(|_| Err(io::Error::other("the journal has no space for earlier entries of this group")))
}

fn openraft_config(group: RaftGroupId, timings: Timings) -> Result<Arc<openraft::Config>, Arc<str>> {
    let config = openraft::Config {
        cluster_name: group.to_string(),
        // `election` and `lease` have the timers of elections, and `Watcher::run` triggers the heartbeats.
        enable_tick: false,
        enable_elect: false,
        enable_heartbeat: false,
        enable_pre_vote: Some(false),
        election_timeout_min: ELECTION_TIMEOUT_MS,
        election_timeout_max: ELECTION_TIMEOUT_MS + 1,
        // openraft only logs a heartbeat that takes longer. `Network` ends it.
        heartbeat_interval: timings.election_min_ms,
        // A leader that openraft makes step down would not call `SharedMember::end_own_lease`. `change::set_members`
        // transfers its leadership instead.
        removed_leader_step_down: StepDownPolicy::Never,
        backoff: Some(BACK_OFF.to_owned()),
        // A leader that crashed before flushing its own entries, and then resumed its term, would write a different
        // entry at an index that it has already used.
        enable_leader_restore: Some(false),
        // Members that did not wait for their disks may come back with fewer entries than they confirmed. The leader
        // must send them the missing entries, and must not fail.
        allow_log_reversion: Some(true),
        // Callers ask for checkpoints, and only `catch_up::purge` purges the log after them.
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: u64::MAX,
        api_channel_size: Some(MAX_QUEUED_MESSAGES),
        state_machine_channel_size: Some(MAX_QUEUED_MESSAGES),
        max_payload_entries: MAX_ENTRIES_PER_APPEND,
        ..openraft::Config::default()
    };
    config.validate().map(Arc::new).map_err(|error| error.to_string().into())
}

/// Publishes the state of openraft as a [`Status`], until the group ends.
struct Watcher<'a> {
    shared: Arc<SharedMember>,
    raft: Raft,
    journal: Journal,
    /// The latest term whose first entry has gone to the state machine.
    terms: watch::Receiver<u64>,
    status: &'a watch::Sender<Status>,
    /// The time since which this member has led without a lease.
    lease_lost: Option<Instant>,
}

impl Watcher<'_> {
    async fn run(mut self, first_leader: Option<BrokerId>, mut stopping: watch::Receiver<bool>) {
        let mut server = self.raft.server_metrics();
        let (raft, shared) = (self.raft.clone(), self.shared.clone());
        let mut elections = pin!(election::run(&raft, &shared, first_leader));
        let mut next_heartbeat = Instant::now();
        while !*stopping.borrow() {
            let sends_heartbeats = self.publish();
            let ended = tokio::select! {
                biased;
                changed = server.changed() => changed.is_err(),
                changed = self.terms.changed() => changed.is_err(),
                changed = stopping.changed() => changed.is_err(),
                () = sleep_until(next_heartbeat), if sends_heartbeats => {
                    next_heartbeat = self.shared.cadence.next(Duration::from_millis(self.shared.timings.heartbeat_ms));
                    self.note_progress();
                    (!self.gives_way() && self.raft.trigger().heartbeat().await.is_err())
                        || catch_up::purge_given_up(&self.raft, &self.shared).await.is_err()
                }
                () = &mut elections => true,
            };
            if ended {
                break;
            }
        }
        // Published first, so that calls that are under way end at once (`Running::while_it_runs`).
        self.status.send_modify(|status| (status.ready, status.stopped) = (false, true));
        drop(self.shared.installation.lock().take()); // ends the copying of a leader's state
        if !*stopping.borrow() {
            // A state machine that fails ends before openraft. A shutdown in between would hide the reason.
            let ended = async { while server.changed().await.is_ok() {} };
            timeout(REASON_TIMEOUT, ended).await.ok();
        }
        // The result does not matter: a panic was already logged.
        raft.shutdown().await.ok();
        let ended = raft.metrics().borrow_watched().running_state.clone();
        if let Err(err @ (Fatal::StorageError(_) | Fatal::Panicked)) = &ended
            && !self.journal.is_shut_down()
        {
            tracing::error!(group = %self.shared.group, %err, "this broker's replica of a Raft group has failed");
        }
        let failed = matches!(ended, Err(Fatal::StorageError(_)));
        self.status.send_modify(|status| status.failed = failed);
    }

    /// Publishes the status. Returns true if this member leads others.
    fn publish(&mut self) -> bool {
        let (leader, term, members) = {
            let server = self.raft.server_metrics();
            let server = server.borrow_watched();
            (server.current_leader, server.vote.leader_id.term, server.membership_config.nodes().count())
        };
        let leads = leader == Some(self.shared.me);
        let has_begun = leads && *self.terms.borrow() == term;
        let lacks_lease = leads && members > 1 && !is_in_lease(&self.raft, &self.shared);
        self.lease_lost = lacks_lease.then(|| self.lease_lost.unwrap_or_else(Instant::now));
        let ready = if leads { has_begun && self.cut_off_for().is_none() } else { leader.is_some() };
        let now = Status { leader: leader.map(MemberId::broker), term, ready, stopped: false, failed: false };
        self.status.send_if_modified(|status| std::mem::replace(status, now) != now);
        leads && members > 1
    }

    /// Returns how long this leader has been cut off from its majority, if it is.
    fn cut_off_for(&self) -> Option<Duration> {
        self.lease_lost?.elapsed().checked_sub(CUT_OFF_AFTER + self.shared.lateness.time_limit())
    }

    /// Returns true if this leader must send no heartbeats now. A leader that reaches some members but no majority falls
    /// silent, so that these members can elect another leader. After each silence it tries again for as long.
    fn gives_way(&self) -> bool {
        let phase_ms = u128::from(3 * self.shared.timings.election_max_ms);
        self.cut_off_for().is_some_and(|time| (time.as_millis() / phase_ms).is_multiple_of(2))
    }

    /// On the leader: records the followers' progress, which determines the in-sync replicas and the entries that
    /// journals must retain.
    fn note_progress(&self) {
        let term = self.raft.server_metrics().borrow_watched().vote.leader_id.term;
        let (followers, end) = followers(&self.raft, &self.shared);
        self.shared.note_needed(&followers, end);
        self.shared.progress.lock().note(term, Instant::now(), self.shared.purged()..end, &followers);
    }
}
