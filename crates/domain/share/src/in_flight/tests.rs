//! Every order of events in a small world: two members, a few records, and a leader that may change.

use std::collections::BTreeSet;

use super::*;
use model::ErrorCode;

pub(super) const LIMITS: ShareLimits = ShareLimits {
    deliveries: 2,
    records: 3,
    lock_ms: 10,
    has_dead_letters: false,
    may_set_aside: true,
    may_pass_over: false,
    pause: Pause { first_ms: 0, factor: 1, max_ms: 0 },
    by_key: false,
};

/// The partition's records in flight, and everything that was confirmed to members.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct World {
    now_ms: i64,
    flight: InFlight,
    /// The stored records that are due later.
    later: BTreeMap<i64, LaterRecord>,
    /// The records whose acceptance was confirmed.
    accepted: BTreeSet<i64>,
    /// The records with a dead letter.
    dead: BTreeSet<i64>,
}

fn state_of(flight: &InFlight, offset: i64) -> Option<Run> {
    let due = flight.later.due().get(offset).cloned();
    due.or_else(|| flight.runs.overlapping(offset, offset).next().map(|(_, run)| run.clone()))
}

pub(super) fn at(now_ms: i64) -> Now {
    Now { wall_ms: now_ms, steady_ms: now_ms }
}

pub(super) fn acquirer(member: &str, now_ms: i64, remaining: i64, limits: ShareLimits) -> Acquirer {
    Acquirer { member: member.into(), now: at(now_ms), limits, remaining, has_some: false }
}

/// Fetches like a leader: from the first record that is available, whole batches of one record.
fn fetch(flight: &mut InFlight, to: &mut Acquirer, records: i64) -> Vec<Acquired> {
    let Some(from) = flight.next(to.now, &to.limits) else { return Vec::new() };
    if !flight.has_later() {
        return (from..records).flat_map(|offset| flight.acquire(offset, offset, to)).collect();
    }
    let known = flight.known();
    (known..records).for_each(|offset| flight.learn(offset, Traits::default(), to.now));
    flight.learned(known.max(records));
    flight
        .choose(Order::Log, records as usize)
        .into_iter()
        .filter_map(|offset| flight.acquire_one(offset, to))
        .collect()
}

pub(super) fn batch_of_one(offset: i64, what: Acknowledgement) -> Vec<AcknowledgedBatch> {
    vec![AcknowledgedBatch { first: offset, last: offset, each: vec![what] }]
}

impl World {
    fn begin() -> Self {
        World {
            now_ms: 0,
            flight: InFlight::begin(0),
            later: BTreeMap::new(),
            accepted: BTreeSet::new(),
            dead: BTreeSet::new(),
        }
    }

    /// Another leader continues from the stored state.
    fn succeed(&self, limits: &ShareLimits) -> World {
        let mut after = self.clone();
        let Stored { start, batches, later, .. } = self.flight.stored(&[]);
        for (offset, record) in later {
            match record {
                Some(record) => drop(after.later.insert(offset, record)),
                None => drop(after.later.remove(&offset)),
            }
        }
        let stored = ShareState { start_offset: start, batches, ..ShareState::default() };
        after.flight = InFlight::restore(&stored, after.later.clone(), limits);
        after
    }

    fn successors(&self, records: i64, end_ms: i64, limits: ShareLimits) -> Vec<World> {
        let mut next = Vec::new();
        for (member, other) in [("a", "b"), ("b", "a")] {
            for remaining in [1, records] {
                let mut after = self.clone();
                for acquired in fetch(&mut after.flight, &mut acquirer(member, self.now_ms, remaining, limits), records)
                {
                    for offset in acquired.first..=acquired.last {
                        let before = state_of(&self.flight, offset);
                        let was_locked = before.as_ref().is_some_and(
                            |run| matches!(&run.state, State::Acquired { until_ms, .. } if *until_ms > self.now_ms),
                        );
                        assert!(!was_locked, "a lock is exclusive");
                        assert!(!self.accepted.contains(&offset), "an accepted record is not delivered again");
                        assert!(!self.dead.contains(&offset), "nor is a dead one");
                        assert!(acquired.deliveries <= limits.deliveries);
                    }
                }
                next.push(after);
            }
            for offset in 0..records {
                use Acknowledgement::{Accept, Reject, Release, Renew};
                for what in [Accept, Release, Reject, Renew] {
                    let mut after = self.clone();
                    let has_it = state_of(&after.flight, offset).is_some_and(|run| {
                        matches!(&run.state, State::Acquired { member: has, until_ms } if **has == *member && *until_ms > self.now_ms)
                    });
                    let answer =
                        after.flight.acknowledge(member, &batch_of_one(offset, what), at(self.now_ms), &limits);
                    if !has_it && answer.is_ok() {
                        let is_open = after.flight.later.waits_in(offset, offset)
                            || state_of(&after.flight, offset).is_some_and(|run| !run.state.is_terminal());
                        assert!(!is_open, "only for a finished record, nobody minds");
                    }
                    assert!(answer.is_ok() || !has_it);
                    if has_it && what == Accept {
                        after.accepted.insert(offset);
                    }
                    next.push(after);
                }
            }
            let mut after = self.clone();
            after.flight.release(member, at(self.now_ms), &limits);
            assert!(after.flight.runs.iter().all(|(_, run)| !run.is_acquired_by(member)));
            let theirs = |flight: &InFlight| flight.runs.iter().filter(|(_, run)| run.is_acquired_by(other)).count();
            assert!((theirs(&after.flight) == 0) == (theirs(&self.flight) == 0), "another's locks stay");
            next.push(after);
        }
        let dying = self.flight.undeliverable(1);
        if !dying.is_empty() {
            let mut after = self.clone();
            after.flight.archive(&dying);
            assert_eq!(after.flight.stored(&[]), self.flight.stored(&dying));
            after.dead.extend(dying.iter().map(|dead| dead.offset));
            next.push(after);
        }
        if self.now_ms < end_ms {
            next.push(World { now_ms: self.now_ms + 10, ..self.clone() });
        }
        next.push(self.succeed(&limits));
        for world in &mut next {
            world.flight.take_failures(); // they only count
        }
        next
    }
}

/// Looks at every state that can be reached up to a time, and returns their number.
fn search(records: i64, end_ms: i64, limits: ShareLimits) -> usize {
    let (mut seen, mut next) = (BTreeSet::from([World::begin()]), vec![World::begin()]);
    while let Some(world) = next.pop() {
        let runs = &world.flight.runs;
        let mut end = runs.start();
        for (first, run) in runs.iter() {
            assert!(first == end && run.last >= first, "runs have no gaps");
            end = run.last + 1;
        }
        assert_eq!(end, runs.end());
        let unfinished = runs.iter().filter(|(_, run)| !run.state.is_terminal());
        assert_eq!(runs.unfinished(), unfinished.map(|(first, run)| run.last + 1 - first).sum::<i64>());
        assert!(runs.iter().next().is_none_or(|(_, run)| !run.state.is_terminal()), "the start moves on");
        if limits.has_dead_letters && world.flight.later.len() == 0 {
            let finished = (0..runs.start()).all(|at| world.accepted.contains(&at) || world.dead.contains(&at));
            assert!(finished, "a record ends with an acknowledgement or a dead letter");
        }
        for after in world.successors(records, end_ms, limits) {
            assert!(after.flight.runs.start() >= runs.start());
            if seen.insert(after.clone()) {
                next.push(after);
            }
        }
    }
    seen.len()
}

#[test]
fn no_order_of_events_delivers_an_accepted_record_or_breaks_a_lock() {
    let states = search(3, 10, LIMITS);
    assert!(states > 500, "{states} states");
}

#[test]
fn no_order_of_events_loses_a_record_that_failed() {
    let pause = Pause { first_ms: 5, factor: 2, max_ms: 10 };
    let states = search(2, 20, ShareLimits { has_dead_letters: true, pause, ..LIMITS });
    assert!(states > 500, "{states} states");
}

#[test]
fn a_record_that_has_failed_often_comes_alone_at_last() {
    for (limit, expected, start) in [(5, &[100, 100, 50, 12, 1][..], 1), (2, &[100, 100], 100), (1, &[100], 100)] {
        let limits = ShareLimits { deliveries: limit, records: 2_000, ..LIMITS };
        let mut flight = InFlight::begin(0);
        let mut sizes = Vec::new();
        for attempt in 0..limit {
            let mut to = acquirer("a", 0, 1_000, limits);
            let from = flight.next(at(0), &limits).unwrap();
            assert_eq!(from, 0);
            let acquired = flight.acquire(0, 99, &mut to);
            assert_eq!(acquired[0].deliveries, attempt + 1);
            sizes.push(acquired.iter().map(|run| run.last - run.first + 1).sum::<i64>());
            flight.release("a", at(0), &limits);
        }
        assert_eq!((&sizes[..], flight.start()), (expected, start), "the first records were delivered too often");
    }
}

#[test]
fn a_record_that_has_not_left_the_broker_keeps_its_attempts() {
    let mut flight = InFlight::begin(0);
    flight.learn(1, Traits { due_ms: 5, rank: 0 }, at(0));
    flight.learned(2);
    for _ in 0..10 {
        flight.next(at(5), &LIMITS);
        for offset in [0, 1] {
            let acquired = flight.acquire_one(offset, &mut acquirer("a", 5, 1, LIMITS)).unwrap();
            assert_eq!(acquired.deliveries, 1);
            for member in ["b", "a"] {
                flight.settle_one(member, offset, model::Verdict::Undelivered, at(5), &LIMITS);
            }
        }
    }
    assert_eq!(flight.take_failures(), Failures::default());
}

#[test]
fn a_verdict_counts_after_the_lock_has_expired_unless_another_member_holds_the_record() {
    use model::Verdict::{Accept, Reject};
    for (verdict, dead_letters) in [(Accept, 0), (Reject, 1)] {
        for (backoff_ms, is_taken) in [(0, false), (100, false), (0, true)] {
            let pause = Pause { first_ms: backoff_ms, factor: 1, max_ms: backoff_ms };
            let limits = ShareLimits { deliveries: 5, has_dead_letters: true, pause, ..LIMITS };
            let mut flight = InFlight::begin(0);
            fetch(&mut flight, &mut acquirer("a", 0, 1, limits), 1);
            if is_taken {
                fetch(&mut flight, &mut acquirer("b", 10, 1, limits), 1);
            }
            flight.settle_one("a", 0, verdict, at(10), &limits);
            let expected = if is_taken { [0, 1, 0, 0] } else { [0, 0, 0, dead_letters] };
            assert_eq!(flight.count(at(0)), expected, "{verdict:?} with a backoff of {backoff_ms} ms");
        }
    }
}

#[test]
fn failures_are_told_once() {
    let mut flight = InFlight::begin(0);
    for (attempt, dropped) in [(1, 0), (2, 3)] {
        flight.acquire(0, 2, &mut acquirer("a", 0, 10, ShareLimits { deliveries: 4, ..LIMITS }));
        flight.next(at(10 * attempt), &LIMITS);
        let last_dropped = (dropped > 0).then_some(2);
        assert_eq!(flight.take_failures(), Failures { any: true, dropped, last_dropped, deleted: 0 });
        assert_eq!(flight.take_failures(), Failures::default());
    }
    flight.acquire(3, 4, &mut acquirer("a", 0, 10, LIMITS));
    flight.acknowledge("a", &batch_of_one(4, Acknowledgement::Reject), at(0), &LIMITS).unwrap();
    assert_eq!(flight.take_failures(), Failures { any: true, dropped: 1, last_dropped: Some(4), deleted: 0 });
}

#[test]
fn one_wrong_record_rejects_all_batches_of_a_request() {
    let mut flight = InFlight::begin(0);
    flight.acquire(0, 2, &mut acquirer("a", 0, 10, LIMITS));
    flight.acknowledge("a", &batch_of_one(1, Acknowledgement::Accept), at(0), &LIMITS).unwrap();
    let before = flight.clone();
    for (wrong, error) in [(1, ErrorCode::InvalidRecordState), (3, ErrorCode::InvalidRequest)] {
        let batches = [batch_of_one(0, Acknowledgement::Accept), batch_of_one(wrong, Acknowledgement::Accept)].concat();
        assert_eq!(flight.acknowledge("a", &batches, at(0), &LIMITS), Err(error));
        assert_eq!(flight, before);
    }
}

/// Returns a window with these ranks, of which a member has got one record already.
fn ranked(ranks: &[u32], taken: i64) -> InFlight {
    let mut flight = InFlight::begin(0);
    for (offset, &rank) in (0..).zip(ranks) {
        flight.learn(offset, Traits { due_ms: 0, rank }, at(0));
    }
    flight.acquire_one(taken, &mut acquirer("a", 0, 1, LIMITS)).unwrap();
    flight
}

#[test]
fn the_records_of_a_key_are_with_one_member_at_a_time() {
    let mut flight = ranked(&[7, 8, 7, 0, 8, 7], 0);
    assert_eq!(flight.choose(Order::Key, 10), [1, 3, 4], "the others have the key of a record that a member has");
    assert_eq!(flight.choose(Order::Log, 2), [1, 2]);
    let limits = ShareLimits { pause: Pause { first_ms: 5, factor: 1, max_ms: 5 }, ..LIMITS };
    flight.release("a", at(0), &limits);
    assert_eq!(flight.choose(Order::Key, 10), [1, 3, 4], "or of one that is tried again later");
    flight.next(at(5), &limits);
    assert_eq!(flight.choose(Order::Key, 10), [0, 1, 2, 3, 4, 5]);
}

#[test]
fn a_delayed_record_blocks_only_those_behind_it_with_the_same_key() {
    let mut flight = InFlight::begin(0);
    for (offset, due_ms) in [(0, 0), (1, 100), (2, 0), (3, 200), (4, 0)] {
        flight.learn(offset, Traits { due_ms, rank: 7 }, at(0));
    }
    assert_eq!(flight.choose(Order::Key, 10), [0]);
    flight.next(at(100), &LIMITS);
    assert_eq!(flight.choose(Order::Key, 10), [0, 1, 2]);
}

#[test]
fn records_behind_a_waiting_one_of_their_key_take_no_space_from_others() {
    let limits = ShareLimits { by_key: true, pause: Pause { first_ms: 500, factor: 1, max_ms: 500 }, ..LIMITS };
    let mut flight = InFlight::begin(0);
    for (offset, due_ms, rank) in [(0, 200, 7), (1, 100, 7), (2, 100, 7), (3, 100, 7), (4, 150, 8), (5, 150, 8)] {
        flight.learn(offset, Traits { due_ms, rank }, at(0));
    }
    flight.next(at(100), &limits);
    assert_eq!(flight.choose(Order::Key, 10), []);
    flight.next(at(200), &limits);
    assert_eq!(flight.choose(Order::Key, 10), [0, 4, 5], "as many as may be due at a time");

    // The first one of key 7 fails. Those behind it wait with it, and block nobody else.
    flight.acquire_one(0, &mut acquirer("a", 200, 1, limits)).unwrap();
    flight.release("a", at(200), &limits);
    flight.learn(6, Traits { due_ms: 250, rank: 9 }, at(200));
    for offset in [4, 5] {
        flight.acquire_one(offset, &mut acquirer("a", 200, 1, limits)).unwrap();
        flight.acknowledge("a", &batch_of_one(offset, Acknowledgement::Accept), at(200), &limits).unwrap();
    }
    flight.next(at(300), &limits);
    assert_eq!(flight.choose(Order::Key, 10), [6]);
    flight.next(at(700), &limits);
    assert_eq!(flight.choose(Order::Key, 10), [0, 1, 6]);
}

#[test]
fn a_high_priority_comes_first_and_a_low_one_does_not_wait_for_ever() {
    let mut ranks = vec![0, 0, 0];
    ranks.extend([9; 20]);
    ranks.push(5);
    let flight = ranked(&ranks, 0);
    let order = flight.choose(Order::Priority, 30);
    assert_eq!(order[..9], [3, 4, 5, 6, 7, 8, 1, 9, 10], "with the one that is taken, 1 is the eighth");
    assert_eq!(order.len(), ranks.len() - 1);
    let last = |offset| order.iter().position(|at| *at == offset);
    assert!(last(22) < last(23), "9 comes before 5");
}

#[test]
fn every_eighth_record_is_the_oldest_though_each_request_gets_one() {
    let mut ranks = vec![0, 0, 0];
    ranks.extend([9; 20]);
    let limits = ShareLimits { records: 100, ..LIMITS };
    let mut flight = ranked(&ranks, 3);
    let mut taken = Vec::new();
    for _ in 0..16 {
        let next = flight.choose(Order::Priority, 1)[0];
        flight.acquire_one(next, &mut acquirer("a", 0, 1, limits)).unwrap();
        taken.push(next);
    }
    assert_eq!(taken, [4, 5, 6, 7, 8, 9, 0, 10, 11, 12, 13, 14, 15, 16, 1, 17]);
}

#[test]
fn a_delayed_record_waits_outside_of_the_window() {
    let mut flight = InFlight::begin(0);
    for offset in 0..900 {
        flight.learn(offset, Traits { due_ms: 100 + offset % 2, rank: 0 }, at(0));
    }
    flight.learned(900);
    assert_eq!(flight.start(), 900);
    assert!(flight.has_space(&LIMITS));
    assert_eq!((flight.next(at(99), &LIMITS), flight.next_expiry_in(at(0))), (Some(900), Some(100)));
    flight.next(at(100), &LIMITS);
    assert_eq!(flight.choose(Order::Log, 10), [0, 2, 4], "no more than the limit are due at once");
    assert_eq!(flight.next_expiry_in(at(0)), None, "nobody needs to look again before one of them is done");
    let mut to = acquirer("a", 100, 10, LIMITS);
    assert_eq!(flight.acquire_one(0, &mut to), Some(Acquired { first: 0, last: 0, deliveries: 1 }));
    assert_eq!(
        flight.acknowledge("a", &batch_of_one(1, Acknowledgement::Accept), at(100), &LIMITS),
        Err(ErrorCode::InvalidRecordState)
    );
    flight.acknowledge("a", &batch_of_one(0, Acknowledgement::Accept), at(100), &LIMITS).unwrap();
    assert_eq!(flight.stored(&[]).later[0], (0, None));
}

#[test]
fn locks_name_who_has_the_oldest_records() {
    let mut flight = InFlight::begin(0);
    flight.learn(0, Traits { due_ms: 5, rank: 0 }, at(0)); // delayed, so it waits outside of the window
    flight.learned(1);
    flight.acquire(1, 9, &mut acquirer("a", 0, 3, LIMITS));
    flight.next(at(5), &LIMITS);
    flight.acquire_one(0, &mut acquirer("b", 5, 1, LIMITS)).unwrap();
    let shown = |most| {
        let locks = flight.locks(most).into_iter();
        locks.map(|it| (it.records.first, it.records.last, it.member.to_string(), it.until_ms)).collect::<Vec<_>>()
    };
    let until = |now_ms| now_ms + LIMITS.lock_ms;
    assert_eq!(shown(9), [(0, 0, "b".to_owned(), until(5)), (1, 3, "a".to_owned(), until(0))]);
    assert_eq!(shown(1).len(), 1);
}

#[test]
fn a_partition_has_no_more_delayed_records_than_memory_allows() {
    let mut flight = InFlight::begin(0);
    let most = MAX_LATER as i64;
    for offset in 0..most {
        assert!(flight.has_space(&LIMITS));
        flight.learn(offset, Traits { due_ms: 100 + offset, rank: 0 }, at(0));
        flight.learned(offset + 1);
    }
    assert!(flight.is_later_full(&LIMITS) && !flight.has_space(&LIMITS));
    flight.next(at(100), &LIMITS);
    flight.acquire_one(0, &mut acquirer("a", 100, 1, LIMITS)).unwrap();
    flight.acknowledge("a", &batch_of_one(0, Acknowledgement::Accept), at(100), &LIMITS).unwrap();
    assert!(flight.has_space(&LIMITS), "there is room again when one is done");
}

#[test]
fn delayed_records_beyond_the_limit_block_no_others_and_survive_a_leader_change() {
    let limits = ShareLimits { may_pass_over: true, ..LIMITS };
    let traits = Traits { due_ms: 100, rank: 0 };
    let limit = MAX_LATER as i64;
    let mut flight = InFlight::begin(0);
    for offset in 0..limit + 2 {
        assert_eq!(flight.pass_over(offset, &limits), offset >= limit);
        if offset < limit {
            flight.learn(offset, traits, at(0));
        }
    }
    assert!(flight.has_space(&limits) && !flight.has_space(&LIMITS));
    flight.learn(limit + 2, Traits::default(), at(0));
    assert_eq!(flight.choose(Order::Log, 9), [limit + 2]);

    let Stored { start, batches, later, .. } = flight.stored(&[]);
    let state = ShareState { start_offset: start, batches, ..ShareState::default() };
    let mut flight = InFlight::restore(&state, later.into_iter().map(|(at, it)| (at, it.unwrap())), &limits);
    assert_eq!((flight.count(at(0)), flight.passed_over()), ([1, 0, limit + 2, 0], None));
    flight.settle_one("a", 0, model::Verdict::Accept, at(100), &limits);
    assert_eq!(flight.passed_over(), Some(limit..limit + 3));
    flight.take_back(limit, traits);
    flight.took_back_to(limit + 3);
    assert_eq!((flight.count(at(0)), flight.count_passed_over()), ([1, 0, limit, 0], None));
    assert_eq!(flight.take_failures().deleted, 1, "the second pass has missed one");
    assert_eq!(flight.stored(&[]).later.last(), Some(&(OVERFLOW_OFFSET, None)));
}
