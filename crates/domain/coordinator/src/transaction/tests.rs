//! Tests of the rules by Kafka's table, and a search through all histories of a small world.

use std::collections::{BTreeSet, VecDeque};

use TransactionStatus::*;

use super::*;

const TIMEOUT_MS: i32 = 1000;

fn producer(epoch: i16) -> Producer {
    Producer { id: 7, epoch }
}

/// Returns a transactional id of producer 7 with epoch 5. The epoch before it was 4.
fn at(status: TransactionStatus) -> Transaction {
    let first = Transaction::empty(producer(5), TIMEOUT_MS, 0);
    let partitions = match status {
        Empty | CompleteCommit | CompleteAbort => BTreeMap::new(),
        _ => BTreeMap::from([("t".to_owned(), BTreeSet::from([0]))]),
    };
    Transaction { status, partitions, last_epoch: 4, previous_producer_id: 7, ..first }
}

/// Returns the result of EndTxn in short: an error, `same` without a change, or the new status and epoch.
fn ended(status: TransactionStatus, epoch: i16, commits: bool, version: i16) -> String {
    match end(Some(&at(status)), producer(epoch), commits, version, 99, 0) {
        Err(error) => error.name().to_owned(),
        Ok(None) => "same".to_owned(),
        Ok(Some(next)) => format!("{} {}", next.status.name(), next.producer.epoch),
    }
}

#[test]
fn end_txn_follows_kafkas_table() {
    let (fenced, state, busy) = ("PRODUCER_FENCED", "INVALID_TXN_STATE", "CONCURRENT_TRANSACTIONS");
    // Version 2: abort with the old and with the present epoch, then commit with both. Kafka 4.4.0 has INVALID_TXN_STATE
    // for a commit with the old epoch after an abort.
    for (status, expected) in [
        (Empty, [fenced, "PrepareAbort 6", fenced, state]),
        (Ongoing, [fenced, "PrepareAbort 6", fenced, "PrepareCommit 6"]),
        (PrepareCommit, [state, fenced, busy, fenced]),
        (PrepareAbort, [busy, fenced, fenced, fenced]),
        (CompleteCommit, [state, "PrepareAbort 6", "same", state]),
        (CompleteAbort, ["same", "PrepareAbort 6", fenced, state]),
    ] {
        let found =
            [(4, false), (5, false), (4, true), (5, true)].map(|(epoch, commits)| ended(status, epoch, commits, 2));
        assert_eq!(found, expected, "{status:?}");
    }
    // Version 1: the epoch stays.
    for (status, expected) in [
        (Empty, [fenced, state, state]),
        (Ongoing, [fenced, "PrepareAbort 5", "PrepareCommit 5"]),
        (PrepareCommit, [fenced, state, busy]),
        (PrepareAbort, [fenced, busy, state]),
        (CompleteCommit, [fenced, state, "same"]),
        (CompleteAbort, [fenced, "same", state]),
    ] {
        let found = [(4, false), (5, false), (5, true)].map(|(epoch, commits)| ended(status, epoch, commits, 1));
        assert_eq!(found, expected, "{status:?}");
    }
}

#[test]
fn a_new_producer_fences_the_old_one_and_aborts_its_transaction() {
    let next = |current: &Transaction, expected| init(Some(current), expected, TIMEOUT_MS, 99, 0);
    assert_eq!(next(&at(Empty), None).unwrap().producer, producer(6));
    let aborted = next(&at(Ongoing), None).unwrap();
    assert_eq!((aborted.status, aborted.producer), (PrepareAbort, producer(6)));
    assert_eq!(next(&aborted, None), Err(ErrorCode::ConcurrentTransactions));
    let new = next(&aborted.completed(0), None).unwrap();
    assert_eq!((new.status, new.producer), (Empty, producer(7)));
    for epoch in [5, 6] {
        assert_eq!(next(&new, Some(producer(epoch))), Err(ErrorCode::ProducerFenced));
        assert_eq!(add(Some(&new), producer(epoch), &[], 2, 0), Err(ErrorCode::ProducerFenced));
    }
    assert_eq!(add(None, producer(5), &[], 2, 0), Err(ErrorCode::InvalidProducerIdMapping));
}

#[test]
fn a_repeated_init_gets_the_same_epoch() {
    let once = init(Some(&at(Empty)), Some(producer(5)), TIMEOUT_MS, 99, 0).unwrap();
    let again = init(Some(&once), Some(producer(5)), TIMEOUT_MS, 99, 0).unwrap();
    assert_eq!((once.producer, again.producer), (producer(6), producer(6)));
    let other = init(Some(&again), None, TIMEOUT_MS, 99, 0).unwrap();
    assert_eq!(init(Some(&other), Some(producer(5)), TIMEOUT_MS, 99, 0), Err(ErrorCode::ProducerFenced));
}

#[test]
fn a_producer_without_epochs_gets_a_new_id() {
    let last = i16::MAX - 1;
    let worn = |status| Transaction { producer: producer(last), ..at(status) };
    assert!(needs_producer_id(Some(&worn(Ongoing))) && needs_producer_id(None) && !needs_producer_id(Some(&at(Empty))));
    assert_eq!(init(Some(&worn(Empty)), None, TIMEOUT_MS, 99, 0).unwrap().producer, Producer { id: 99, epoch: 0 });
    let prepared = end(Some(&worn(Ongoing)), producer(last), true, 2, 99, 0).unwrap().unwrap();
    assert_eq!(prepared.producer, producer(i16::MAX), "the markers' epoch");
    let complete = prepared.completed(0);
    assert_eq!(complete.producer, Producer { id: 99, epoch: 0 });
    assert_eq!(end(Some(&complete), producer(last), true, 2, 100, 0), Ok(None), "the client repeats its request");
}

#[test]
fn an_open_transaction_is_aborted_when_its_time_is_up() {
    let open = add(Some(&at(Empty)), producer(5), &[("t".to_owned(), 1)], 2, 100).unwrap().unwrap();
    assert_eq!(open.timed_out(1100), None);
    let aborted = open.timed_out(1101).unwrap();
    assert_eq!((aborted.status, aborted.producer.epoch), (PrepareAbort, 6));
    assert!(!aborted.is_expired(i64::MAX, 0) && aborted.completed(0).is_expired(10, 10));
    for late in [&aborted, &aborted.completed(0)] {
        assert_eq!(end(Some(late), producer(5), true, 2, 99, 0), Err(ErrorCode::ProducerFenced));
    }
    let again = init(Some(&aborted.completed(0)), Some(producer(5)), TIMEOUT_MS, 99, 0).unwrap();
    assert_eq!((again.status, again.producer), (Empty, producer(6)), "the producer may go on");
    // No client may have the greatest epoch.
    let last = Transaction { producer: producer(i16::MAX - 1), ..open };
    let aborted = last.timed_out(1101).unwrap().completed(0);
    assert_eq!(init(Some(&aborted), Some(last.producer), TIMEOUT_MS, 99, 0), Err(ErrorCode::ProducerFenced));
}

/// A world of one transactional id and one partition, in which every message may be late, lost or sent twice.
///
/// A client writes the values 0, 1, ... each in its own transaction. The partition follows the rule of the crate
/// `shard`: a record belongs to the open transaction; a marker ends the transactions up to its number.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct World {
    /// The transactional id's epochs, last first, its status, true if the partition is in the transaction, and the
    /// transaction's number.
    coordinator: Option<([i16; 2], i8, bool, i64)>,
    /// The number of records in `__transaction_state`, which is the offset of the next one.
    records: i64,
    client: Client,
    /// The open transaction's number with its values, and the number of the last ended one.
    open: Option<(i64, Vec<u8>)>,
    ended: i64,
    /// The values that consumers of committed records see.
    committed: Vec<u8>,
    /// Messages on their way to the partition. They stay, since each may arrive again.
    sent: BTreeSet<Message>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct Client {
    epoch: i16,
    value: u8,
    is_written: bool,
    /// The values whose transactions were answered with success.
    acknowledged: u8,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Message {
    Record { number: i64, value: u8 },
    Marker { number: i64, commits: bool },
}

/// The number of values that the client writes.
const VALUES: u8 = 4;

impl World {
    fn state(&self) -> Option<Transaction> {
        let ([last_epoch, epoch], status, has_partition, number) = self.coordinator?;
        let status = TransactionStatus::ALL.into_iter().find(|known| *known as i8 == status).unwrap();
        let partitions = has_partition.then(|| ("t".to_owned(), BTreeSet::from([0]))).into_iter().collect();
        let first = Transaction::empty(producer(epoch), TIMEOUT_MS, 0);
        Some(Transaction { last_epoch, status, partitions, number, started_ms: 0, ..first })
    }

    /// Writes a state as the store keeps it.
    fn write(&mut self, next: &Transaction) {
        let began = next.status == Ongoing && self.state().is_none_or(|before| before.status != Ongoing);
        let number = if began { self.records } else { self.state().map_or(self.records, |before| before.number) };
        self.records += 1;
        let epochs = [next.last_epoch, next.producer.epoch];
        self.coordinator = Some((epochs, next.status as i8, !next.partitions.is_empty(), number));
    }

    /// Returns all worlds that one step leads to.
    fn next(&self, version: i16) -> Vec<World> {
        let (mut worlds, state) = (Vec::new(), self.state());
        let mut step = |change: &dyn Fn(&mut World)| {
            let mut world = self.clone();
            change(&mut world);
            worlds.push(world);
        };
        let client = self.client;
        let me = producer(client.epoch);
        // The client writes its value: the partition is added, then the record is on its way.
        if client.value < VALUES
            && let Ok(added) = add(state.as_ref(), me, &[("t".to_owned(), 0)], version, 0)
        {
            step(&|world| {
                added.iter().for_each(|next| world.write(next));
                let number = world.state().unwrap().number;
                world.sent.insert(Message::Record { number, value: client.value });
            });
        }
        // The client ends its transaction, once its record is there. It may give up and abort at any time.
        for commits in [true, false] {
            if (client.is_written || !commits)
                && let Ok(Some(next)) = end(state.as_ref(), me, commits, version, 99, 0)
            {
                step(&|world| {
                    world.write(&next);
                    let acknowledged = client.acknowledged | if commits { 1 << client.value } else { 0 };
                    let value = client.value + 1;
                    world.client = Client { epoch: next.producer.epoch, value, is_written: false, acknowledged };
                });
            }
        }
        if let Some(state) = &state {
            // Time is up.
            if let Some(next) = state.timed_out(i64::MAX) {
                step(&|world| world.write(&next));
            }
            // The coordinator sends the marker, and later sees that the partition has it.
            if state.status.is_prepared() {
                step(&|world| {
                    let commits = state.status == PrepareCommit;
                    world.sent.insert(Message::Marker { number: state.number, commits });
                });
                if self.ended >= state.number || state.partitions.is_empty() {
                    step(&|world| world.write(&state.completed(0)));
                }
            }
            // The client comes back after it was fenced, as a new one or with its old epoch.
            for expected in [None, Some(me)] {
                if state.producer.epoch != client.epoch
                    && let Ok(next) = init(Some(state), expected, TIMEOUT_MS, 99, 0)
                {
                    step(&|world| {
                        world.write(&next);
                        let value = client.value + 1;
                        world.client = Client { epoch: next.producer.epoch, value, is_written: false, ..client };
                    });
                }
            }
        }
        for message in &self.sent {
            step(&|world| world.receive(*message));
        }
        worlds
    }

    fn receive(&mut self, message: Message) {
        match message {
            Message::Record { number, value } => {
                let open = match &mut self.open {
                    Some((open, values)) if *open <= number => values,
                    Some(_) => return,
                    None if number <= self.ended => return,
                    None => &mut self.open.insert((number, Vec::new())).1,
                };
                // The producer's sequence number tells a record that comes again.
                if !open.contains(&value) {
                    open.push(value);
                }
                self.client.is_written |= value == self.client.value;
            }
            Message::Marker { number, commits } => {
                if number <= self.ended {
                    return;
                }
                self.ended = number;
                if let Some((_, values)) = self.open.take_if(|(open, _)| *open <= number)
                    && commits
                {
                    self.committed.extend(values);
                }
            }
        }
    }

    fn check(&self) {
        let distinct: BTreeSet<u8> = self.committed.iter().copied().collect();
        assert_eq!(distinct.len(), self.committed.len(), "a value is committed twice: {self:?}");
        for value in &self.committed {
            assert!(self.client.acknowledged & (1 << value) != 0, "an aborted value is committed: {self:?}");
        }
        let is_complete = self.state().is_none_or(|state| !state.status.is_prepared() && state.status != Ongoing);
        if is_complete {
            assert!(self.open.is_none(), "a transaction hangs: {self:?}");
            let all = (0..VALUES).filter(|value| self.client.acknowledged & (1 << value) != 0);
            assert_eq!(all.collect::<BTreeSet<u8>>(), distinct, "a committed value is lost: {self:?}");
        }
    }
}

#[test]
fn no_history_of_a_small_world_loses_tears_or_mixes_transactions() {
    for version in [1, 2] {
        let mut first = World {
            coordinator: None,
            records: 0,
            client: Client { epoch: 0, value: 0, is_written: false, acknowledged: 0 },
            open: None,
            ended: -1,
            committed: Vec::new(),
            sent: BTreeSet::new(),
        };
        first.write(&init(None, None, TIMEOUT_MS, 7, 0).unwrap());
        let (mut seen, mut queue) = (BTreeSet::from([first.clone()]), VecDeque::from([first]));
        while let Some(world) = queue.pop_front() {
            world.check();
            for next in world.next(version) {
                // Epochs and records only grow, so the world must be bounded.
                if next.client.value <= VALUES && next.records < 20 && seen.insert(next.clone()) {
                    queue.push_back(next);
                }
            }
        }
        assert!(seen.len() > 500, "version {version}: only {} worlds", seen.len());
    }
}
