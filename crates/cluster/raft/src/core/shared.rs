//! The state that a Raft group's handle, its transport and its worker share.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use journal::{EntryId, GroupLog};
use model::{Cadence, Clock, Histogram, Mutex, RaftGroupId, TimerDelay};
use tokio::time::Instant;

use super::backlog::Backlog;
use super::flow_control::FlowControl;
use super::follower_lag::FollowerLag;
use super::install_snapshot::Installation;
use super::lease::Lease;
use super::progress::Progress;
use crate::transport::{Append, ElectionRequest, Request, TermVote, Transport};
use crate::{CatchUp, Config, Follower, LeaderProcess, MemberId, Timings};

/// The time without progress after which a state machine counts as hung.
const HUNG_AFTER: Duration = Duration::from_secs(2);

/// The shared state of one member of a group.
#[derive(Debug)]
pub(crate) struct SharedMember {
    pub(crate) group: RaftGroupId,
    pub(crate) me: MemberId,
    pub(crate) incarnation: u64,
    pub(crate) timings: Timings,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) cadence: Cadence,
    pub(super) lateness: Arc<TimerDelay>,
    pub(crate) transport: Arc<dyn Transport>,
    /// Held during a membership change, so that only one runs at a time.
    pub(crate) changing: tokio::sync::Mutex<()>,
    /// The leader's record of its followers' progress.
    pub(super) progress: Mutex<Progress>,
    /// The index below which no member needs entries any more. The leader computes it and sends it to the followers.
    needed_from: AtomicU64,
    /// The index below which this leader no longer sends entries, because the journal has retained them for too long or
    /// can't read them, or a member has no space for them. A member that lacks them must install the leader's state.
    given_up: AtomicU64,
    /// The index up to which the last checkpoint asked openraft to purge.
    purging: AtomicU64,
    /// The leader's state that this member is installing.
    pub(super) installation: Mutex<Option<Installation>>,
    /// Held during an installation, so that only one runs at a time.
    pub(super) installing: tokio::sync::Mutex<()>,
    /// The last logged reason why a leader's state could not be installed.
    logged_problem: Mutex<String>,
    pub(super) catch_up: Arc<dyn CatchUp>,
    pub(super) max_retained_bytes: u64,
    /// The latest term in which this member was the leader and ended its own lease, to transfer its leadership.
    own_lease_ended: AtomicU64,
    /// The last leader that this member has heard from since it started.
    followed: Mutex<Option<Followed>>,
    /// See [`Config::followed`].
    followed_before: Option<LeaderProcess>,
    pub(super) lease: Lease,
    /// The lag of this member behind the leader.
    lag: Mutex<FollowerLag>,
    /// The group's part of the journal.
    pub(super) log: GroupLog,
    /// True if a leader's log conflicts with entries that are committed here.
    contradicted: AtomicBool,
    /// True once the error about a missed repair (see `has_missed_repair`) has been logged.
    has_logged_missed_repair: AtomicBool,
    pub(crate) backlog: Arc<Backlog>,
    pub(super) flow: FlowControl,
    /// Apply durations, with one sample for each batch of committed entries.
    pub(crate) applies: Histogram,
}

impl SharedMember {
    pub(super) fn new(config: &Config, log: GroupLog) -> Self {
        SharedMember {
            group: config.group,
            me: config.me,
            incarnation: config.incarnation,
            timings: config.timings,
            clock: config.clock.clone(),
            cadence: config.cadence,
            lateness: config.lateness.clone(),
            transport: config.transport.clone(),
            changing: tokio::sync::Mutex::default(),
            progress: Mutex::default(),
            needed_from: AtomicU64::new(0),
            given_up: AtomicU64::new(0),
            purging: AtomicU64::new(0),
            installation: Mutex::default(),
            installing: tokio::sync::Mutex::default(),
            logged_problem: Mutex::default(),
            catch_up: config.catch_up.clone(),
            max_retained_bytes: config.max_retained_bytes,
            own_lease_ended: AtomicU64::new(0),
            followed: Mutex::new(None),
            followed_before: config.followed,
            lease: Lease::new(config.me, log.state().vote.as_deref()),
            lag: Mutex::default(),
            log,
            contradicted: AtomicBool::new(false),
            has_logged_missed_repair: AtomicBool::new(false),
            backlog: Arc::default(),
            flow: FlowControl::new(config.budget_bytes()),
            applies: Histogram::default(),
        }
    }

    /// Fails while the state machine hangs, for example on a disk. The member then neither sends nor answers requests, as if
    /// it were frozen. Otherwise it could keep or win a leadership in which it answers no client.
    pub(super) fn check_not_hung(&self) -> Result<(), String> {
        let stall = self.backlog.stall();
        if stall < HUNG_AFTER + self.lateness.time_limit() {
            return Ok(());
        }
        Err(format!("broker {} has applied nothing for {} s", self.me.broker, stall.as_secs()))
    }

    /// See [`Group::is_applying`](crate::Group::is_applying).
    pub(crate) fn is_applying(&self) -> bool {
        self.log.state().committed.is_some_and(|id| id.index >= self.backlog.reached())
    }

    /// Frees the memory of the entries up to one that is being applied, except for those that a follower still lacks.
    pub(super) fn release_entries(&self, applied: EntryId) {
        let lacked_from = self.progress.lock().confirmed_by_all(applied.term).unwrap_or(u64::MAX);
        self.log.release(lacked_from.min(applied.index + 1));
    }

    /// Returns true if the candidate was repaired after the loss of a majority (its log has a membership from
    /// `force_voters`), and this member was not.
    pub(super) fn has_missed_repair(&self, candidacy: &ElectionRequest) -> bool {
        let has_missed = super::stopped::lacks_forced_voters(self.last_entry(), candidacy.last);
        if has_missed && !self.has_logged_missed_repair.swap(true, Ordering::Relaxed) {
            tracing::error!(
                raft_group = %self.group, repaired = candidacy.term_vote.candidate.broker,
                "another broker was repaired with --lost-brokers, and this one was not; stop this one, and repair it too"
            );
        }
        has_missed
    }

    /// Returns true if the sender's log [conflicts](super::conflict) with entries that are committed here, and records
    /// that for [`Self::is_contradicted`].
    pub(super) fn contradicts(&self, request: &Request) -> bool {
        if super::conflict::contradicts(&self.log, self.leader_process(), request) {
            self.note_contradicted();
        }
        self.is_contradicted()
    }

    /// Makes this member stop at the next request.
    pub(super) fn note_contradicted(&self) {
        if !self.contradicted.swap(true, Ordering::SeqCst) {
            tracing::error!(raft_group = %self.group, "the leader has other entries than those that are committed here");
        }
    }

    /// See [`Group::leader_process`](crate::Group::leader_process).
    pub(crate) fn leader_process(&self) -> Option<LeaderProcess> {
        let heard =
            self.followed.lock().map(|it| LeaderProcess { term: it.term_vote.term, incarnation: it.incarnation });
        heard.or(self.followed_before)
    }

    /// Returns the last entry in the log, which need not be on the disk yet.
    pub(super) fn last_entry(&self) -> Option<EntryId> {
        self.log.state().last.map(super::messages::comparable)
    }

    /// Returns the seed for random numbers. It differs between members: two members with the same election timeouts
    /// would stand against each other in every term. It is the same in each run of a simulation.
    pub(super) fn seed(&self) -> u64 {
        let (high, low) = self.me.directory.as_u64_pair();
        let parts = [high, low, u64::from(self.me.broker.cast_unsigned()), u64::from(self.group.0)];
        parts.into_iter().fold(0, |seed: u64, part| (seed ^ part).wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(29))
    }

    pub(crate) fn is_contradicted(&self) -> bool {
        self.contradicted.load(Ordering::SeqCst)
    }

    /// Notes the parts of an append that openraft does not keep: the leader's process, its commit index, and the index
    /// from which members need entries.
    pub(super) fn heard(&self, append: &Append) {
        let mut followed = self.followed.lock();
        if followed.is_none_or(|before| before.term_vote.term <= append.term_vote.term) {
            let at = Instant::now();
            *followed = Some(Followed { term_vote: append.term_vote, incarnation: append.incarnation, at });
            self.needed_from.store(append.needed_from, Ordering::Relaxed);
            if let Some(committed) = append.committed {
                self.lag.lock().heard(at, committed.index + 1);
            }
        }
    }

    /// Returns the time since this follower had applied all entries that the leader reported as committed.
    pub(crate) fn kept_up_ago(&self) -> Option<Duration> {
        self.lag.lock().kept_up(self.backlog.reached()).map(|at| at.elapsed())
    }

    /// Returns the vote of the last leader heard from, if that leader's process is `incarnation`. Call this only for a
    /// process that is known to be dead. The caller must also check that the vote names the dead process's broker.
    ///
    /// If this member has not heard from a leader since it started, returns the leader from before the restart, whose
    /// incarnation is unknown. This is safe: the dead process was alive after this member started. So if the brokers
    /// match, that leader was either the dead process or an earlier one, and is dead too.
    pub(super) fn dead_leader(&self, incarnation: u64) -> Option<TermVote> {
        match *self.followed.lock() {
            Some(last) => (last.incarnation == incarnation).then_some(last.term_vote),
            None => self.lease.before_start,
        }
    }

    /// Returns the last leader that was heard since the start, and the time of its last message.
    pub(super) fn leader_heard(&self) -> Option<(TermVote, Instant)> {
        self.followed.lock().map(|last| (last.term_vote, last.at))
    }

    pub(super) fn needed_from(&self) -> u64 {
        self.needed_from.load(Ordering::Relaxed)
    }

    pub(super) fn given_up(&self) -> u64 {
        self.given_up.load(Ordering::Relaxed)
    }

    /// Stops sending the entry at `index` and all earlier entries to followers, because the journal can't read that
    /// entry.
    pub(super) fn give_up_unreadable(&self, index: u64, error: &io::Error) {
        if self.given_up.fetch_max(index + 1, Ordering::Relaxed) <= index {
            tracing::error!(
                raft_group = %self.group,
                index,
                %error,
                "an entry can't be read from the journal; members that lack it must install a snapshot"
            );
        }
    }

    /// Stops sending the committed entry at `index` and all earlier entries, because `member` has
    /// [no space](super::full_disk) for it.
    pub(super) fn give_up_refused(&self, index: u64, member: MemberId) {
        if self.given_up.fetch_max(index + 1, Ordering::Relaxed) <= index {
            let broker = member.broker;
            tracing::info!(raft_group = %self.group, broker, "a member's disk or journal is full, and it must install a snapshot");
        }
    }

    /// Records that the entries below `end` are to be purged. openraft postpones a purge while it is sending some of
    /// the affected entries to a member. If the previous checkpoint's purge is still postponed, that member is too slow
    /// and would keep the journal full. The leader then stops sending the entries of that purge (see `given_up`).
    pub(super) fn begin_purge(&self, end: u64) {
        let asked = self.purging.swap(end, Ordering::Relaxed);
        if self.purged() < asked && self.given_up.fetch_max(asked, Ordering::Relaxed) < asked {
            tracing::info!(
                raft_group = %self.group,
                end = asked,
                "a slow member keeps the journal full, and must install a snapshot"
            );
        }
    }

    /// Returns the index after the last purged entry.
    pub(super) fn purged(&self) -> u64 {
        EntryId::index_after(self.log.state().purged)
    }

    /// On the leader: records the lowest index that any follower still needs. `end` is the index after the log's last
    /// entry.
    pub(super) fn note_needed(&self, followers: &[Follower], end: u64) {
        let needed_from = followers.iter().map(Follower::needed_from).fold(end, u64::min);
        self.needed_from.store(needed_from, Ordering::Relaxed);
    }

    /// Logs why a leader's state can't be installed. The same reason is logged only once, since the installation is
    /// retried every few seconds.
    pub(super) fn log_problem(&self, reason: Option<&String>) {
        let mut logged = self.logged_problem.lock();
        match reason {
            Some(reason) if *reason != *logged => {
                tracing::warn!(raft_group = %self.group, reason, "the leader's state can't be copied; the broker retries");
                logged.clone_from(reason);
            }
            Some(_) => {}
            None => logged.clear(),
        }
    }

    /// Ends this leader's lease for the rest of its term, even if nobody else is elected. Call it before other members
    /// hear of the leadership transfer: from then on they may vote for another leader at any time.
    pub(super) fn end_own_lease(&self, term: u64) {
        self.own_lease_ended.fetch_max(term, Ordering::SeqCst);
    }

    pub(crate) fn has_ended_own_lease(&self, term: u64) -> bool {
        self.own_lease_ended.load(Ordering::SeqCst) >= term
    }
}

/// The last leader that was heard.
#[derive(Debug, Clone, Copy)]
struct Followed {
    term_vote: TermVote,
    /// The number of the leader's process.
    incarnation: u64,
    at: Instant,
}
