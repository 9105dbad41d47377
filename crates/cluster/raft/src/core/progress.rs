//! The leader's record of its followers: when each last had all entries, and when it last answered. The in-sync
//! replicas and the leader's lease depend on it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use journal::EntryId;
use model::Clock;
use tokio::time::Instant;

use crate::{Follower, MemberId};

/// A point in time on both the monotonic (`steady`) clock and the wall clock. Neither is enough alone: the monotonic
/// clock stops while a machine is suspended, and the wall clock can be adjusted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Moment {
    steady: Instant,
    wall_ms: i64,
}

impl Moment {
    pub(super) fn now(clock: &dyn Clock) -> Self {
        Moment { steady: Instant::now(), wall_ms: clock.now_ms() }
    }

    /// Returns the longer of the times that have passed on the two clocks.
    pub(super) fn since(self, earlier: Moment) -> Duration {
        let on_the_wall = u64::try_from(self.wall_ms.saturating_sub(earlier.wall_ms)).unwrap_or(0);
        (self.steady - earlier.steady).max(Duration::from_millis(on_the_wall))
    }
}

/// The progress of all followers in one term. It is forgotten in the next.
#[derive(Debug, Default)]
pub(crate) struct Progress {
    term: u64,
    followers: BTreeMap<MemberId, FollowerProgress>,
}

/// The progress of one follower.
#[derive(Debug, Clone, Copy, Default)]
struct FollowerProgress {
    /// The time at which the latest answered append was sent.
    heard: Option<Moment>,
    /// The index after the last entry that the follower has confirmed.
    confirmed: u64,
    /// See [`Follower::caught_up`].
    caught_up: Option<Instant>,
    /// See [`Follower::died`].
    died: Option<Instant>,
    /// See [`Follower::offered_end`].
    offered_end: Option<u64>,
    /// The follower's catch-up target: a time, and the index after the log's last entry at that time. Once the follower
    /// has reached this index, it counts as caught up as of that time, even if the log has grown since.
    mark: Option<(Instant, u64)>,
}

impl Progress {
    /// Notes the progress of all followers. `log` has the indexes of the leader's entries.
    pub(super) fn note(&mut self, term: u64, now: Instant, log: Range<u64>, followers: &[Follower]) {
        let end = log.end;
        self.begin(term);
        let members: BTreeSet<MemberId> = followers.iter().map(|follower| follower.member).collect();
        self.followers.retain(|member, _| members.contains(member));
        for follower in followers {
            let has = EntryId::index_after(follower.matched);
            let reached = self.followers.entry(follower.member).or_default();
            if has >= end {
                // Use the time of the last response, not the current time. Otherwise a dead follower would stay in sync
                // for as long as nothing is written.
                reached.caught_up = reached.caught_up.max(follower.heard);
                reached.mark = None;
            } else if has < log.start {
                // It must copy the state, and is out of sync until it also has the entries after that.
                (reached.caught_up, reached.mark) = (None, None);
            } else if !follower.has_answered() {
                reached.mark = None; // the next process must reach the end that the log has when it returns
            } else if let Some((marked, _)) = reached.mark.filter(|(_, marked_end)| has >= *marked_end) {
                reached.caught_up = reached.caught_up.max(Some(marked));
                reached.mark = Some((now, end));
            } else if reached.mark.is_none() {
                reached.mark = Some((now, end));
            }
        }
    }

    /// Notes that a follower has answered a message that the leader of this term sent at this time, and has confirmed the
    /// entries below an index. A late answer to a message of an earlier term is ignored.
    pub(super) fn answered(&mut self, term: u64, member: MemberId, sent: Moment, confirmed: u64) {
        if let Some(reached) = self.reached_mut(term, member) {
            reached.heard = reached.heard.max(Some(sent));
            reached.confirmed = reached.confirmed.max(confirmed);
        }
    }

    /// Notes that the leader of this term offers a follower its state, with the entries below an index.
    pub(super) fn offered(&mut self, term: u64, member: MemberId, end: u64) {
        if let Some(reached) = self.reached_mut(term, member) {
            reached.offered_end = Some(end);
        }
    }

    /// Returns the index below which all followers have confirmed the entries, or `None` if this member has no followers in
    /// this term.
    pub(super) fn confirmed_by_all(&self, term: u64) -> Option<u64> {
        self.followers.values().map(|follower| follower.confirmed).min().filter(|_| self.term == term)
    }

    /// Notes that the process of a broker is dead.
    pub(super) fn note_death(&mut self, broker: i32, now: Instant) {
        self.followers.iter_mut().filter(|(member, _)| member.broker == broker).for_each(|(_, it)| it.died = Some(now));
    }

    /// Returns the progress of a follower that has the entries up to `matched`.
    pub(super) fn follower(&self, term: u64, member: MemberId, matched: Option<EntryId>) -> Follower {
        let FollowerProgress { heard, caught_up, died, offered_end, .. } =
            self.reached(term, member).copied().unwrap_or_default();
        Follower { member, matched, caught_up, heard: heard.map(|sent| sent.steady), died, offered_end }
    }

    /// Returns the time at which the latest answered message to a follower was sent.
    pub(super) fn answered_at(&self, term: u64, member: MemberId) -> Option<Moment> {
        self.reached(term, member)?.heard
    }

    fn reached(&self, term: u64, member: MemberId) -> Option<&FollowerProgress> {
        self.followers.get(&member).filter(|_| self.term == term)
    }

    fn reached_mut(&mut self, term: u64, member: MemberId) -> Option<&mut FollowerProgress> {
        self.begin(term.max(self.term));
        (term == self.term).then(|| self.followers.entry(member).or_default())
    }

    /// Forgets the progress of another term.
    fn begin(&mut self, term: u64) {
        if self.term != term {
            *self = Progress { term, followers: BTreeMap::new() };
        }
    }
}

#[cfg(test)]
mod tests {
    use journal::EntryId;
    use uuid::Uuid;

    use super::*;

    fn follower(has: u64, heard: Instant) -> Follower {
        let member = MemberId { broker: 2, directory: Uuid::nil() };
        let matched = has.checked_sub(1).map(|index| EntryId { term: 1, node: 1, index });
        Follower { member, matched, caught_up: None, heard: Some(heard), died: None, offered_end: None }
    }

    fn caught_up(progress: &Progress, term: u64) -> Option<Instant> {
        progress.follower(term, follower(0, Instant::now()).member, None).caught_up
    }

    #[tokio::test(start_paused = true)]
    async fn one_that_keeps_pace_with_a_growing_log_is_caught_up_as_of_its_last_mark() {
        let start = Instant::now();
        let at = |second| start + Duration::from_secs(second);
        let mut progress = Progress::default();
        progress.note(1, at(0), 0..10, &[follower(0, at(0))]);
        assert_eq!(caught_up(&progress, 1), None);
        progress.note(1, at(1), 0..20, &[follower(9, at(1))]);
        assert_eq!(caught_up(&progress, 1), None);
        progress.note(1, at(2), 0..30, &[follower(10, at(2))]);
        assert_eq!(caught_up(&progress, 1), Some(at(0)));
        progress.note(1, at(3), 0..40, &[follower(30, at(3))]);
        assert_eq!(caught_up(&progress, 1), Some(at(2)));
        progress.note(1, at(4), 0..40, &[follower(40, at(4))]);
        assert_eq!(caught_up(&progress, 1), Some(at(4)));
        assert_eq!(caught_up(&progress, 2), None, "of another term");
    }

    #[tokio::test(start_paused = true)]
    async fn one_that_needs_the_state_is_caught_up_only_with_the_entries_after_it() {
        let start = Instant::now();
        let at = |second| start + Duration::from_secs(second);
        let mut progress = Progress::default();
        let steps = [(0..10, 10), (0..20, 10), (15..30, 10), (25..40, 22), (25..50, 45), (25..60, 50)];
        let seen = (0..).zip(steps).map(|(second, (log, has))| {
            progress.note(1, at(second), log, &[follower(has, at(second))]);
            caught_up(&progress, 1)
        });
        assert_eq!(Vec::from_iter(seen), [Some(0), Some(0), None, None, None, Some(4)].map(|second| second.map(at)));
    }

    #[tokio::test(start_paused = true)]
    async fn one_that_is_gone_falls_behind_though_nothing_is_written() {
        let start = Instant::now();
        let mut progress = Progress::default();
        for second in 0..5 {
            progress.note(1, start + Duration::from_secs(second), 0..10, &[follower(10, start)]);
        }
        assert_eq!(caught_up(&progress, 1), Some(start));
    }
}
