//! Transactions: what readers see of them, late and repeated messages, and restarts at any moment.

use coordinator::CommittedOffset;
use coordinator::schema::{Key, encode_offset};
use log::{AbortedTransaction, ReadRange};

use super::*;
use crate::entry::EndTransaction;

/// Creates an entry with a record of a producer's transaction.
pub(super) fn record(producer: i64, epoch: i16, sequence: i32, number: i64, index: i32) -> Bytes {
    let value = format!("{producer}.{number}.{sequence}");
    let batch = BatchBuilder::new().producer(producer, epoch, sequence).transactional();
    let batch = batch.record(1, None, Some(value.as_bytes())).build().unwrap();
    let mut entry = AppendEntry::default();
    entry.push(partition(index), &batch);
    entry.in_transaction(number);
    entry.encode(0)
}

/// Creates an entry that ends a transaction in both partitions.
pub(super) fn end(producer_id: i64, producer_epoch: i16, number: i64, commits: bool) -> Bytes {
    let partitions = vec![partition(0), partition(1)];
    entry::end_transaction(
        0,
        &EndTransaction { producer_id, producer_epoch, number, commits, coordinator_epoch: 3, partitions },
    )
}

impl Bench {
    fn appended(&mut self, entry: Bytes) -> Result<i64, ErrorCode> {
        match self.apply(entry) {
            Outcome::Appended(results) => results[0].map(|appended| appended.base_offset),
            other => panic!("{other:?}"),
        }
    }

    fn end(&mut self, entry: Bytes) -> Vec<Result<(), ErrorCode>> {
        match self.apply(entry) {
            Outcome::Ended(results) => results,
            other => panic!("{other:?}"),
        }
    }

    /// Returns the last stable offset, the offsets of the batches before it, and the aborted transactions.
    pub(super) fn committed(&self, index: i32) -> (i64, Vec<i64>, Vec<(i64, i64, i64)>) {
        let committed = self
            .partition(index)
            .fetch_committed(&ReadRange {
                from: 0,
                to: i64::MAX,
                max_bytes: u64::MAX,
                min_one_batch: true,
                may_wait: true,
            })
            .unwrap();
        let bytes: Vec<u8> = committed.fetched.chunks.iter().flat_map(|chunk| chunk.read().unwrap()).collect();
        let (mut offsets, mut rest) = (Vec::new(), &bytes[..]);
        while let Ok((batch, after)) = record::BatchView::split_first(rest) {
            offsets.push(batch.base_offset());
            rest = after;
        }
        let aborted = committed.aborted.iter().map(|it| (it.producer_id, it.first_offset, it.last_offset));
        (committed.last_stable, offsets, aborted.collect())
    }
}

#[test]
fn readers_see_records_up_to_the_first_open_transaction() {
    let mut bench = Bench::new();
    assert_eq!(bench.appended(record(7, 0, 0, 100, 0)), Ok(0));
    assert_eq!(bench.appended(record(8, 0, 0, 101, 0)), Ok(1));
    bench.append(0, &batch(1, b"plain")).unwrap();
    assert_eq!(bench.committed(0), (0, vec![], vec![]));
    assert_eq!(bench.end(end(7, 1, 100, false)), [Ok(()), Ok(())]);
    assert_eq!(bench.committed(0), (1, vec![0], vec![(7, 0, 3)]));
    assert_eq!(bench.end(end(8, 1, 101, true)), [Ok(()), Ok(())]);
    assert_eq!(bench.committed(0), (5, vec![0, 1, 2, 3, 4], vec![(7, 0, 3)]));
    assert_eq!(bench.committed(1), (2, vec![0, 1], vec![]), "markers come even where nothing was written");
}

#[test]
fn the_last_stable_offset_is_not_before_the_log_start() {
    let mut bench = Bench::new();
    bench.appended(record(7, 0, 0, 100, 0)).unwrap();
    for _ in 0..3 {
        bench.append(0, &batch(1, b"plain")).unwrap();
    }
    let moves = AdvanceStart { partitions: vec![LogStart { id: partition(0), offset: 2 }] };
    bench.apply(entry::advance_start(0, &moves));
    assert_eq!(bench.partition(0).last_stable(), 2, "a consumer that begins there finds the offset");
}

#[test]
fn late_and_repeated_messages_change_nothing() {
    let mut bench = Bench::new();
    for version in [1, 2] {
        // In version 1 all transactions of a producer have the same epoch.
        let (producer, next) = (version, if version == 1 { 0 } else { 1 });
        bench.appended(record(producer, 0, 0, 100, 0)).unwrap();
        bench.end(end(producer, next, 100, true));
        let late = bench.appended(record(producer, 0, 1, 100, 0));
        assert!(matches!(late, Err(ErrorCode::InvalidTxnState | ErrorCode::InvalidProducerEpoch)), "{late:?}");
        bench.appended(record(producer, next, if version == 1 { 1 } else { 0 }, 105, 0)).unwrap();
        let before = bench.partition(0).log.log_end();
        assert_eq!(bench.end(end(producer, next, 100, false)), [Ok(()), Ok(())]);
        assert_eq!(bench.partition(0).log.log_end(), before, "no second marker");
        assert_eq!(bench.partition(0).open_transaction(producer).unwrap().number, 105);
        bench.end(end(producer, next + 1, 105, true));
        assert_eq!(bench.partition(0).open_transaction(producer), None);
    }
}

#[test]
fn a_producer_with_an_open_transaction_writes_nothing_else() {
    let mut bench = Bench::new();
    bench.appended(record(7, 0, 0, 100, 0)).unwrap();
    let plain = BatchBuilder::new().producer(7, 0, 1).record(1, None, Some(b"v")).build().unwrap();
    assert_eq!(bench.append(0, &plain), Err(ErrorCode::InvalidTxnState));
    bench.end(end(7, 1, 100, true));
    assert_eq!(bench.appended(record(7, 1, 5, 101, 0)), Err(ErrorCode::OutOfOrderSequenceNumber));
}

#[test]
fn transactions_are_the_same_after_a_restart_at_any_moment() {
    let entries = [
        record(7, 0, 0, 100, 0),
        record(8, 0, 0, 101, 0),
        end(7, 1, 100, false),
        record(7, 1, 0, 102, 0),
        end(8, 1, 101, true),
        end(7, 2, 102, false),
        record(8, 1, 0, 103, 0),
    ];
    let expected = {
        let mut bench = Bench::new();
        entries.iter().for_each(|entry| drop(bench.apply(entry.clone())));
        bench.committed(0)
    };
    assert_eq!(expected, (6, vec![0, 1, 2, 3, 4, 5], vec![(7, 0, 2), (7, 3, 5)]));
    for (checkpoint, cut) in (0..=entries.len()).flat_map(|cut| (0..=cut).map(move |checkpoint| (checkpoint, cut))) {
        let mut bench = Bench::new();
        for (number, entry) in entries.iter().enumerate() {
            if number == checkpoint {
                bench.checkpoint().unwrap();
            }
            if number == cut {
                bench.restart(number as u64);
            }
            bench.apply(entry.clone());
        }
        assert_eq!(bench.committed(0), expected, "checkpoint before {checkpoint}, power cut before {cut}");
    }
}

#[test]
fn an_aborted_transaction_is_forgotten_with_its_records() {
    let mut bench = Bench::new();
    bench.appended(record(7, 0, 0, 100, 0)).unwrap();
    bench.end(end(7, 1, 100, false));
    bench.checkpoint().unwrap();
    let known = bench.partition(0).known_producers();
    let aborted = AbortedTransaction { producer_id: 7, first_offset: 0, last_offset: 1 };
    assert_eq!((known.below, &known.aborted[..]), (2, &[aborted][..]));
    bench.append(0, &batch(1, b"plain")).unwrap();
    bench.apply(entry::advance_start(0, &AdvanceStart { partitions: vec![LogStart { id: partition(0), offset: 2 }] }));
    bench.checkpoint().unwrap();
    assert!(bench.partition(0).known_producers().aborted.is_empty());
}

#[test]
fn offsets_in_a_transaction_reach_the_group_with_its_marker() {
    let mut bench = Bench::new();
    let offsets = OpenPartition { topic: TopicName::parse(TopicName::CONSUMER_OFFSETS).unwrap(), ..opening(5) };
    bench.apply(entry::open(0, &OpenPartitions { as_of: 0, partitions: vec![offsets] }));
    let committed =
        |bench: &Bench| bench.partition(5).groups().unwrap().offset("g", "t", 0).map(|committed| committed.offset);
    for (number, commits, expected) in [(100, false, None), (101, true, Some(42))] {
        let value = CommittedOffset {
            offset: 42,
            leader_epoch: -1,
            metadata: "".into(),
            commit_timestamp: 1,
            expire_timestamp: None,
            topic_id: TopicId::NIL,
            record_offset: -1,
        };
        let key = Key::Offset { group: "g", topic: "t", partition: 0 }.encode();
        let batch = BatchBuilder::new().producer(7, 0, -1).transactional();
        let batch = batch.record(1, Some(&key), Some(&encode_offset(&value))).build().unwrap();
        let mut sent = AppendEntry::default();
        sent.push(partition(5), &batch);
        sent.in_transaction(number);
        bench.appended(sent.encode_in_term(0, TERM)).unwrap();
        assert_eq!(committed(&bench), None);
        assert!(bench.partition(5).groups().unwrap().is_unstable("g", "t", 0));
        bench.checkpoint().unwrap();
        bench.restart(number as u64);
        let partitions = vec![partition(5)];
        let end =
            EndTransaction { producer_id: 7, producer_epoch: 0, number, commits, coordinator_epoch: 0, partitions };
        bench.end(entry::end_transaction(0, &end));
        assert_eq!(committed(&bench), expected);
    }
    assert!(bench.partition(5).coordinator_store().unwrap().keys().len() == 1);
}
