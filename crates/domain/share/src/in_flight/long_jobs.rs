//! Tests of records that members hold for a long time, of deleted records, and of jumps of the wall clock.

use super::tests::{LIMITS, acquirer, at, batch_of_one};
use super::*;

const DAY_MS: i64 = 86_400_000;
const LONG: ShareLimits = ShareLimits { records: 300, lock_ms: 3 * DAY_MS, ..LIMITS };

/// Reads ahead by one record, whose rank is its offset modulo 1,000, and acquires the first choice.
fn take(flight: &mut InFlight, member: &str, now_ms: i64, limits: ShareLimits) -> Option<i64> {
    flight.next(at(now_ms), &limits);
    let order = if limits.by_key { Order::Key } else { Order::Log };
    while flight.choose(order, 1).is_empty() && flight.has_space(&limits) {
        let offset = flight.known();
        flight.learn(offset, Traits { due_ms: 0, rank: 1 + (offset % 1000) as u32 }, at(now_ms));
        flight.next(at(now_ms), &limits);
    }
    let offset = flight.choose(order, 1).pop()?;
    flight.acquire_one(offset, &mut acquirer(member, now_ms, 1, limits)).map(|acquired| acquired.first)
}

fn accept(flight: &mut InFlight, member: &str, offset: i64) {
    flight.acknowledge(member, &batch_of_one(offset, Acknowledgement::Accept), at(0), &LONG).unwrap();
}

/// Returns an `InFlight` in which the member "slow" holds every tenth of 2,000 records, and the rest are accepted.
fn with_held_records(limits: ShareLimits) -> InFlight {
    let mut flight = InFlight::begin(0);
    for offset in 0..2000 {
        let member = if offset % 10 == 0 { "slow" } else { "fast" };
        assert_eq!(take(&mut flight, member, offset, limits), Some(offset));
        if member == "fast" {
            accept(&mut flight, member, offset);
        }
        assert!(flight.stored(&[]).batches.len() <= 42 && flight.ranks.len() <= 21, "the window stays small");
    }
    assert_eq!(flight.count(at(0)), [0, 200, 0, 0]);
    flight
}

#[test]
fn a_held_record_costs_one_slot() {
    let mut flight = with_held_records(LONG);
    assert_eq!(std::iter::from_fn(|| take(&mut flight, "other", 2000, LONG)).count(), 100);
    accept(&mut flight, "slow", 0);
    assert_eq!(std::iter::from_fn(|| take(&mut flight, "other", 2000, LONG)).count(), 1);
}

#[test]
fn records_that_are_set_aside_keep_their_locks_and_survive_a_change_of_leader() {
    let mut flight = with_held_records(LONG);
    let rejected = flight.acknowledge("fast", &batch_of_one(10, Acknowledgement::Accept), at(0), &LONG);
    assert_eq!(rejected, Err(model::ErrorCode::InvalidRecordState));
    flight.acknowledge("slow", &batch_of_one(0, Acknowledgement::Renew), at(DAY_MS), &LONG).unwrap();
    assert_eq!(flight.next_expiry_in(at(0)), Some(3 * DAY_MS + 10));
    assert_eq!(take(&mut flight, "other", 3 * DAY_MS + 10, LONG), Some(10));
    assert!(flight.release("slow", at(0), &LONG));
    assert_eq!(flight.count(at(0)), [199, 1, 0, 0]);

    let Stored { start, batches, later, .. } = flight.stored(&[]);
    let later = later.into_iter().filter_map(|(offset, record)| Some((offset, record?)));
    let mut successor =
        InFlight::restore(&ShareState { start_offset: start, batches, ..ShareState::default() }, later, &LONG);
    let taken: Vec<i64> = std::iter::from_fn(|| take(&mut successor, "new", 0, LONG)).take(201).collect();
    assert_eq!(taken, (0..=2000).step_by(10).collect::<Vec<i64>>());
}

#[test]
fn a_held_record_blocks_only_its_own_key() {
    let (mut flight, limits) = (InFlight::begin(0), ShareLimits { by_key: true, ..LONG });
    assert_eq!(take(&mut flight, "slow", 0, limits), Some(0));
    for offset in (0..50_000).filter(|offset| offset % 1000 != 0) {
        assert_eq!(take(&mut flight, "fast", 0, limits), Some(offset));
        accept(&mut flight, "fast", offset);
    }
    assert!(flight.start() > 0);
    accept(&mut flight, "slow", 0);
    assert_eq!(flight.choose(Order::Key, 3), [1000, 2000, 3000]);
}

#[test]
fn unfinished_records_that_the_log_deletes_are_counted_once() {
    let mut flight = InFlight::begin(0);
    flight.learn(0, Traits { due_ms: 5, rank: 0 }, at(0));
    flight.acquire(1, 3, &mut acquirer("a", 0, 3, LONG));
    accept(&mut flight, "a", 2);
    for deleted in [9, 0] {
        flight.forget_before(10);
        assert_eq!((flight.take_failures().deleted, flight.start()), (deleted, 10));
    }
}

#[test]
fn setting_the_clock_moves_delays_but_no_locks() {
    let mut flight = InFlight::begin(0);
    flight.learn(0, Traits { due_ms: 500, rank: 0 }, at(0));
    flight.acquire(1, 1, &mut acquirer("a", 0, 1, LIMITS));
    assert_eq!(flight.next(Now { wall_ms: 500, steady_ms: 1 }, &LIMITS), Some(0));
    assert_eq!(flight.count(at(0)), [1, 1, 0, 0]);
    flight.next(Now { wall_ms: -500, steady_ms: LIMITS.lock_ms }, &LIMITS);
    assert_eq!(flight.count(at(0)), [2, 0, 0, 0]);
}

#[test]
fn a_pause_is_not_stretched_when_the_clock_is_set_back() {
    let limits = ShareLimits { pause: Pause { first_ms: 20_000, factor: 1, max_ms: 20_000 }, ..LONG };
    let (mut flight, ahead) = (InFlight::begin(0), Now { wall_ms: 1_800_000, steady_ms: 0 });
    flight.learn(0, Traits { due_ms: 1_900_000, rank: 0 }, ahead);
    flight.acquire(1, 1, &mut acquirer("a", 0, 1, limits));
    flight.next(ahead, &limits);
    flight.release("a", ahead, &limits);
    flight.next(at(5000), &limits);
    assert_eq!(flight.next_expiry_in(at(5000)), Some(20_000));
    assert_eq!(flight.next(at(25_000), &limits), Some(1));
    assert_eq!(flight.count(at(0)), [1, 0, 1, 0], "the delayed record keeps its time");
}
