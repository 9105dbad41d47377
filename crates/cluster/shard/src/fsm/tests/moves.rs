//! Tests of a partition that moves from one shard to another. Each shard is a machine with its own disk.

use super::*;
use crate::entry::{Adopt, Depart, Departure, Expect, Import, Stay};
use crate::partition::MoveState;

/// The id of the move.
const MOVE: u64 = 40;

/// The version of the cluster image that begins the move.
const AS_OF: u64 = 41;

fn expect(bench: &mut Bench, id: u64, start_offset: i64) -> Outcome {
    let partition = OpenPartition { start_offset, ..opening(5) };
    bench.apply(entry::expect(0, &Expect { as_of: AS_OF, id, partition }))
}

/// Creates the source shard with partition 5, which holds `batches` batches of one record.
fn source(batches: usize) -> Bench {
    let mut bench = Bench::new();
    bench.apply(open(0, 1, &[5]));
    for number in 0..batches {
        bench.append(5, &batch(1, number.to_string().as_bytes())).unwrap();
    }
    bench
}

fn import(bench: &mut Bench, id: u64, log_start: i64, batches: &[Bytes]) -> Outcome {
    let mut rows = AppendEntry::default();
    batches.iter().for_each(|batch| rows.push(partition(5), batch));
    bench.apply(Import::encode(0, id, log_start, &rows))
}

fn batches(bench: &Bench, from: i64) -> Vec<Bytes> {
    bench.partition(5).log.read_checked(from, usize::MAX).unwrap()
}

fn depart(bench: &mut Bench) -> Departure {
    match bench.apply(entry::depart(0, &Depart { as_of: AS_OF, id: MOVE, partition: partition(5) })) {
        Outcome::Departed(departure) => *departure,
        other => panic!("{other:?}"),
    }
}

fn adopt(bench: &mut Bench, departure: &Departure) -> Outcome {
    let adopt = Adopt { id: MOVE, partition: partition(5), departure: departure.clone() };
    bench.apply(entry::adopt(0, &adopt))
}

fn stay(as_of: u64) -> Bytes {
    entry::stay(0, &Stay { as_of, id: Some(MOVE), partition: partition(5) })
}

fn arriving(outcome: &Outcome) -> Option<i64> {
    match outcome {
        Outcome::Arriving(end) => Some(*end),
        _ => None,
    }
}

#[test]
fn a_partition_arrives_with_its_records_offsets_and_producers_and_a_later_epoch() {
    let mut from = source(0);
    let first = idempotent(0);
    from.append(5, &first).unwrap();
    from.append(5, &batch(3, b"x")).unwrap();
    let mut to = Bench::new();
    assert_eq!(arriving(&expect(&mut to, MOVE, 0)), Some(0));
    assert_eq!(arriving(&import(&mut to, MOVE, 0, &batches(&from, 0))), Some(4));

    let departure = depart(&mut from);
    assert_eq!((departure.log_start, departure.log_end), (0, 4));
    let Outcome::Adopted(base) = adopt(&mut to, &departure) else { panic!("it is all there") };
    assert!(base.in_term(TERM) > departure.epoch);
    assert_eq!(to.bytes(5), from.bytes(5));
    assert_eq!(to.partition(5).move_state(), MoveState::Arrived(MOVE));
    to.apply(stay(AS_OF + 1));
    assert_eq!(to.partition(5).move_state(), MoveState::Serving);
    let again = to.append(5, &first).unwrap();
    assert_eq!(again.base_offset, 0, "its producer's batch is known to be a duplicate");
    assert_eq!(to.append(5, &batch(1, b"y")), at(4));
}

#[test]
fn an_epoch_has_one_leader_even_for_who_has_not_heard_of_the_move() {
    let (mut from, mut to) = (source(0), Bench::new());
    expect(&mut to, MOVE, 0);
    let Outcome::Adopted(new) = adopt(&mut to, &depart(&mut from)) else { panic!("it is all there") };
    let old = from.partition(5).epoch_base();
    assert!(old.in_term(TERM + 1000) < new.in_term(1));
}

#[test]
fn a_partition_on_its_way_takes_no_records_at_either_end() {
    let mut from = source(1);
    depart(&mut from);
    assert_eq!(from.append(5, &batch(1, b"late")), Err(ErrorCode::NotLeaderOrFollower));
    let mut to = Bench::new();
    expect(&mut to, MOVE, 0);
    assert_eq!(to.append(5, &batch(1, b"early")), Err(ErrorCode::NotLeaderOrFollower));
    let start = LogStart { id: partition(5), offset: 1 };
    from.apply(entry::advance_start(0, &AdvanceStart { partitions: vec![start] }));
    assert_eq!(from.partition(5).log.log_start(), 0, "what was told of it at its departure holds");
}

#[test]
fn partially_deleted_batches_are_moved() {
    let mut from = source(0);
    from.append(5, &batch(3, b"deleted up to its second")).unwrap();
    from.append(5, &batch(2, b"whole")).unwrap();
    let start = LogStart { id: partition(5), offset: 1 };
    from.apply(entry::advance_start(0, &AdvanceStart { partitions: vec![start] }));
    let departure = depart(&mut from);
    assert_eq!((departure.log_start, departure.log_end), (1, 5));
    // The records were deleted before the copy began (1), or during the copy (0).
    for began_at in [1, 0] {
        let mut to = Bench::new();
        expect(&mut to, MOVE, began_at);
        assert_eq!(arriving(&import(&mut to, MOVE, 1, &batches(&from, 1))), Some(5));
        assert!(matches!(adopt(&mut to, &departure), Outcome::Adopted(_)));
        assert_eq!((to.partition(5).log.log_start(), to.bytes(5)), (1, from.bytes(5)));
    }
}

#[test]
fn each_step_may_be_taken_again() {
    let mut from = source(4);
    let mut to = Bench::new();
    expect(&mut to, MOVE, 0);
    let all = batches(&from, 0);
    import(&mut to, MOVE, 0, &all[..3]);
    assert_eq!(arriving(&expect(&mut to, MOVE, 0)), Some(3), "a new leader goes on");
    assert_eq!(arriving(&import(&mut to, MOVE, 0, &all)), Some(4), "what is here is passed over");
    let departure = depart(&mut from);
    assert_eq!(depart(&mut from), departure);
    let (Outcome::Adopted(first), Outcome::Adopted(second)) = (adopt(&mut to, &departure), adopt(&mut to, &departure))
    else {
        panic!("adopted")
    };
    assert_eq!(first, second);
    assert!(matches!(expect(&mut to, MOVE, 0), Outcome::Adopted(base) if base == first));
    assert_eq!(to.bytes(5), from.bytes(5));
}

#[test]
fn a_partition_is_not_adopted_before_all_of_it_is_there() {
    let mut from = source(3);
    let mut to = Bench::new();
    expect(&mut to, MOVE, 0);
    import(&mut to, MOVE, 0, &batches(&from, 0)[..2]);
    let departure = depart(&mut from);
    assert!(matches!(adopt(&mut to, &departure), Outcome::Rejected(ErrorCode::OffsetNotAvailable)));
    import(&mut to, MOVE, 0, &batches(&from, 2));
    assert!(matches!(adopt(&mut to, &departure), Outcome::Adopted(_)));
}

#[test]
fn a_partition_that_was_to_go_and_stays_takes_records_again() {
    let mut from = source(1);
    depart(&mut from);
    let knows_less = from.apply(stay(AS_OF - 1));
    assert!(matches!(knows_less, Outcome::Rejected(ErrorCode::StaleControllerEpoch)));
    assert_eq!(from.append(5, &batch(1, b"b")), Err(ErrorCode::NotLeaderOrFollower));
    assert!(matches!(from.apply(stay(AS_OF + 1)), Outcome::Done));
    assert_eq!(from.append(5, &batch(1, b"b")), at(1));
}

#[test]
fn a_partition_that_departs_again_is_not_held_back_by_its_arrival() {
    let mut bench = Bench::new();
    expect(&mut bench, MOVE, 0);
    let departure = Departure {
        log_start: 0,
        log_end: 0,
        epoch: 0,
        producers: Default::default(),
        transactions: Default::default(),
        mirror: None,
    };
    assert!(matches!(adopt(&mut bench, &departure), Outcome::Adopted(_)));
    let next = Depart { as_of: AS_OF + 1, id: MOVE + 1, partition: partition(5) };
    assert!(matches!(bench.apply(entry::depart(0, &next)), Outcome::Departed(_)));
    bench.apply(stay(AS_OF + 1));
    assert_eq!(bench.partition(5).move_state(), MoveState::Leaving(MOVE + 1));
}

#[test]
fn a_later_move_begins_a_copy_of_its_own() {
    let from = source(2);
    let mut to = Bench::new();
    expect(&mut to, MOVE, 0);
    import(&mut to, MOVE, 0, &batches(&from, 0));
    let before = to.partition(5).log.dir().to_owned();
    assert_eq!(arriving(&expect(&mut to, MOVE + 9, 1)), Some(1));
    assert_ne!(to.partition(5).log.dir(), before);
    let late = import(&mut to, MOVE, 0, &batches(&from, 1));
    assert!(matches!(late, Outcome::Rejected(ErrorCode::NoReassignmentInProgress)));
    assert_eq!(arriving(&import(&mut to, MOVE + 9, 0, &batches(&from, 1))), Some(2));
}

#[test]
fn a_copy_of_a_move_that_was_called_off_at_its_very_end_makes_way_for_the_next() {
    let mut from = source(2);
    let mut to = Bench::new();
    expect(&mut to, MOVE, 0);
    import(&mut to, MOVE, 0, &batches(&from, 0));
    let departure = depart(&mut from);
    assert!(matches!(adopt(&mut to, &departure), Outcome::Adopted(_)));
    assert_eq!(arriving(&expect(&mut to, MOVE + 9, 1)), Some(1));
}

#[test]
fn a_copy_that_retention_overtook_resumes_where_the_records_begin() {
    let mut from = source(4);
    let mut to = Bench::new();
    expect(&mut to, MOVE, 0);
    import(&mut to, MOVE, 0, &batches(&from, 0)[..1]);
    let start = LogStart { id: partition(5), offset: 3 };
    from.apply(entry::advance_start(0, &AdvanceStart { partitions: vec![start] }));
    assert_eq!(arriving(&import(&mut to, MOVE, 3, &batches(&from, 3))), Some(4));
    let departure = depart(&mut from);
    assert!(matches!(adopt(&mut to, &departure), Outcome::Adopted(_)));
    assert_eq!((to.partition(5).log.log_start(), to.bytes(5)), (3, from.bytes(5)));
}

#[test]
fn a_partition_without_records_arrives_where_it_ended() {
    let mut from = source(3);
    let start = LogStart { id: partition(5), offset: 3 };
    from.apply(entry::advance_start(0, &AdvanceStart { partitions: vec![start] }));
    let mut to = Bench::new();
    expect(&mut to, MOVE, 0);
    let departure = depart(&mut from);
    assert!(matches!(adopt(&mut to, &departure), Outcome::Adopted(_)));
    assert_eq!(to.append(5, &batch(1, b"d")).map(|appended| appended.base_offset), Ok(3));
}

#[test]
fn a_power_cut_at_any_step_of_the_way_changes_nothing() {
    let (mut from, mut to) = (source(3), Bench::new());
    let mut seed = 0;
    let mut cut = |bench: &mut Bench, checkpoint: bool| {
        if checkpoint {
            bench.checkpoint().unwrap();
        }
        seed += 1;
        bench.restart(seed);
    };
    for checkpoint in [false, true] {
        expect(&mut to, MOVE, 0);
        cut(&mut to, checkpoint);
        import(&mut to, MOVE, 0, &batches(&from, 0)[..2]);
        cut(&mut to, checkpoint);
    }
    let departure = depart(&mut from);
    for checkpoint in [false, true] {
        cut(&mut from, checkpoint);
        assert_eq!(from.append(5, &batch(1, b"late")), Err(ErrorCode::NotLeaderOrFollower));
    }
    import(&mut to, MOVE, 0, &batches(&from, 2));
    cut(&mut to, true);
    assert!(matches!(adopt(&mut to, &departure), Outcome::Adopted(_)));
    for checkpoint in [false, true] {
        cut(&mut to, checkpoint);
        assert_eq!(to.bytes(5), from.bytes(5));
        assert_eq!(to.partition(5).move_state(), MoveState::Arrived(MOVE));
        assert!(matches!(adopt(&mut to, &departure), Outcome::Adopted(_)), "it is known by which move it came");
    }
    let dir = to.partition(5).log.dir().to_owned();
    assert_eq!(to.sweep(), [] as [PathBuf; 0]);
    assert!(to.disk.exists(&dir).unwrap());
}

#[test]
fn groups_of_a_partition_that_has_gone_do_not_come_back_with_a_later_move() {
    let mut bench = Bench::new();
    let offsets =
        |open: OpenPartition| OpenPartition { topic: TopicName::parse(TopicName::CONSUMER_OFFSETS).unwrap(), ..open };
    let opened = OpenPartitions { as_of: 1, partitions: vec![offsets(opening(5))] };
    bench.apply(entry::open(0, &opened));
    bench.append(5, &committed_offset()).unwrap();
    let known = |bench: &Bench| bench.partition(5).groups().map(|groups| groups.len());
    assert_eq!(known(&bench), Some(1));
    bench.checkpoint().unwrap();
    bench.apply(entry::close(0, &ClosePartitions { as_of: 2, ids: vec![partition(5)] }));
    let partition = offsets(opening(5));
    bench.apply(entry::expect(0, &Expect { as_of: AS_OF, id: MOVE, partition }));
    bench.checkpoint().unwrap();
    bench.restart(1);
    assert_eq!(known(&bench), Some(0));
}

/// Returns a batch as a coordinator writes it: group `g` has committed offset 3 for partition 0 of `t`.
fn committed_offset() -> Bytes {
    let key = coordinator::schema::Key::Offset { group: "g", topic: "t", partition: 0 }.encode();
    let value = [&[0, 3][..], &3_i64.to_be_bytes(), &(-1_i32).to_be_bytes(), &[0, 0], &1_i64.to_be_bytes()].concat();
    let mut batch = BatchBuilder::new();
    batch.push(1, Some(&key), Some(&value), &[]);
    batch.build().unwrap()
}
