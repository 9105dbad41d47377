//! Mirrored partitions: copied batches, their transactions, and changes of the role.

use record::{BatchView, Marker};

use super::transactions::{end, record};
use super::*;
use crate::entry::{Copies, CopyRange, Role, SetRoles};

fn role(as_of: u64, is_mirror: bool) -> Bytes {
    entry::set_roles(0, &SetRoles { as_of, partitions: vec![Role { id: partition(0), is_mirror, epoch_base: 100 }] })
}

fn mirror() -> Bench {
    let mut bench = Bench::new();
    bench.apply(role(1, true));
    bench
}

fn copy(from: i64, log_start: i64, batches: &[Bytes]) -> Bytes {
    Copies::encode(0, &[(partition(0), CopyRange { from, log_start, is_caught_up: false }, batches.concat().into())])
}

fn placed(offset: i64, batch: &[u8]) -> Bytes {
    [&offset.to_be_bytes()[..], &batch[8..]].concat().into()
}

fn transactional(offset: i64, producer: i64) -> Bytes {
    let batch = BatchBuilder::new().base_offset(offset).producer(producer, 0, 0).transactional();
    batch.record(1, None, Some(b"x")).build().unwrap()
}

fn marker(offset: i64, producer_id: i64, commits: bool) -> Bytes {
    placed(offset, &Marker { producer_id, producer_epoch: 0, commits, coordinator_epoch: 0 }.batch(1))
}

#[test]
fn batches_keep_their_bytes_and_only_an_entry_that_continues_the_log_is_applied() {
    let (mut bench, batches) = (mirror(), [placed(0, &batch(2, b"a")), placed(7, &batch(1, b"b"))]);
    bench.apply(copy(0, 0, &batches));
    bench.apply(copy(0, 0, &[placed(9, &batch(1, b"from a former leader"))]));
    assert_eq!(bench.append(0, &batch(1, b"from a client")), Err(ErrorCode::PolicyViolation));
    bench.checkpoint().unwrap();
    bench.restart(1);
    assert_eq!(bench.bytes(0), batches.concat());
    assert!(bench.partition(0).mirror().is_some());
    assert_eq!(bench.partition(0).epoch_base().epoch, 100);
}

#[test]
fn the_log_start_follows_the_source_also_into_a_batch_and_beyond_the_end() {
    let mut bench = mirror();
    let range = |bench: &Bench| bench.partition(0).log.log_start()..bench.partition(0).log.log_end();
    bench.apply(copy(0, 12, &[]));
    bench.apply(copy(12, 12, &[placed(10, &batch(5, b"a")), transactional(15, 7)]));
    assert_eq!((range(&bench), bench.partition(0).last_stable()), (12..16, 15));
    bench.apply(copy(16, 30, &[placed(30, &batch(1, b"b"))]));
    assert_eq!((range(&bench), bench.partition(0).last_stable()), (30..31, 31));
}

#[test]
fn transactions_follow_from_the_batches_and_a_promotion_aborts_the_open_ones() {
    let mut bench = mirror();
    let ended = [transactional(0, 1), transactional(1, 2), marker(2, 1, false), marker(3, 2, true)];
    bench.apply(copy(0, 0, &[&ended[..], &[transactional(4, 1)]].concat()));
    assert_eq!(bench.committed(0), (4, vec![0, 1, 2, 3], vec![(1, 0, 2)]));
    bench.apply(end(1, 0, 50, true)); // a local producer with the same id
    assert_eq!(bench.partition(0).log.log_end(), 5);
    bench.apply(role(2, false));
    assert_eq!(bench.committed(0), (6, vec![0, 1, 2, 3, 4, 5], vec![(1, 0, 2), (1, 4, 5)]));
    assert_eq!(BatchView::all(&bench.bytes(0)).last().and_then(|it| Marker::commits_of(&it)), Some(false));
}

#[test]
fn a_gap_ends_the_open_transactions_as_committed() {
    let mut bench = mirror();
    bench.apply(copy(0, 0, &[transactional(0, 1), transactional(2, 1), marker(3, 1, false)]));
    assert_eq!(bench.committed(0), (4, vec![0, 2, 3], vec![(1, 2, 3)]));
}

#[test]
fn after_a_promotion_a_producer_with_an_id_of_the_source_is_new_and_no_copy_or_older_role_is_applied() {
    let mut bench = mirror();
    bench.apply(copy(0, 0, &[idempotent(0)]));
    bench.apply(role(3, false));
    assert!(matches!(bench.apply(role(2, true)), Outcome::Rejected(ErrorCode::StaleControllerEpoch)));
    bench.apply(copy(1, 0, &[placed(1, &batch(1, b"late"))]));
    assert_eq!(bench.append(0, &idempotent(0)), at(1));
}

#[test]
fn a_transaction_that_is_open_when_a_partition_becomes_a_mirror_can_still_commit() {
    let mut bench = Bench::new();
    bench.apply(record(7, 0, 0, 100, 0));
    bench.apply(role(1, true));
    bench.apply(end(7, 0, 100, true));
    assert_eq!(bench.committed(0), (2, vec![0, 1], vec![]));
}

#[test]
fn a_copy_that_a_full_disk_interrupts_continues_where_it_was() {
    let batches: Vec<Bytes> = (0..40).map(|offset| placed(offset, &batch(1, &[7; 200]))).collect();
    let mut bench = mirror();
    bench.disk.set_capacity(Some(4_000));
    bench.apply(copy(0, 0, &batches));
    assert!((1..40).contains(&bench.partition(0).log.log_end()), "the disk takes a part");
    bench.disk.set_capacity(None);
    bench.apply_next().unwrap();
    assert_eq!(bench.bytes(0), batches.concat());
}
