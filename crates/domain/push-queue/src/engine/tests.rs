//! A queue on a log in memory, with owners that change.

mod leases;
mod lists;

use bytes::Bytes;
use model::Verdict;

use super::*;
use crate::options::{Order, Overflow};
use crate::protocol::{Command, Consumer, ConsumerId, Credit, Delivery, QueueError, Reply};

const GATEWAYS: [BrokerId; 2] = [BrokerId(1), BrokerId(2)];

/// A queue with its log and its stored progress.
struct Fixture {
    queue: Queue,
    options: Options,
    log: Vec<Message>,
    /// The end and the horizon of the last snapshot.
    snapshot: (i64, i64),
    blocks: BTreeMap<i64, Bytes>,
    letters: Vec<DeadLetter>,
    /// The offsets that can't be read.
    corrupt: Range<i64>,
    /// The offsets of an open transaction.
    open: Range<i64>,
    /// The result of the last request.
    reply: Option<Result<Reply, QueueError>>,
    now_ms: i64,
}

impl Fixture {
    fn new(options: Options, messages: usize) -> Self {
        let log = vec![Message::new(0, b"", b"body", std::iter::empty()); messages];
        let queue = Queue::temporary(Options::default(), 0);
        let mut stored = Fixture {
            queue,
            options,
            log,
            snapshot: (0, 0),
            blocks: BTreeMap::new(),
            letters: Vec::new(),
            corrupt: 0..0,
            open: 0..0,
            reply: None,
            now_ms: 0,
        };
        stored.change_owner();
        for gateway in GATEWAYS {
            stored.attach(gateway, &[]);
        }
        stored
    }

    /// Replaces the queue by one that knows only what is stored.
    fn change_owner(&mut self) {
        let ((end, horizon), log_end) = (self.snapshot, self.log.len() as i64);
        let progress = Progress::restore(end, &Vec::from_iter(self.blocks.clone())).unwrap();
        let is_from_gateway = |message: &Message| message.key().is_empty();
        let stored =
            Stored { id: QueueId(1), created_ms: 0, progress, horizon, log_end, known_end: log_end, is_from_gateway };
        self.queue = Queue::stored(self.options.clone(), stored, GATEWAYS.into(), self.now_ms);
    }

    fn attach(&mut self, gateway: BrokerId, held: &[i64]) -> Vec<Delivery> {
        self.command(gateway, Command::Attach { consumers: Vec::new(), held: held.to_vec(), polls: Vec::new() })
    }

    fn consume(&mut self, gateway: BrokerId, messages: u64) -> Vec<Delivery> {
        let consumer =
            Consumer { limit: Credit { messages, bytes: u64::MAX }, ..Consumer::new(ConsumerId(1), 0, false) };
        self.command(gateway, Command::Request { id: 0, client: None, request: Request::Subscribe(consumer) })
    }

    /// Settles messages, and waits until that is stored.
    fn settle(&mut self, gateway: BrokerId, offsets: &[i64], verdict: Verdict) -> Vec<Delivery> {
        let settle = Command::Settle { id: 0, client: None, offsets: offsets.to_vec(), verdict, is_return: false };
        self.queue.handle(gateway, 0, settle, self.now_ms);
        self.command(gateway, Command::Request { id: 0, client: None, request: Request::Flush })
    }

    fn request(&mut self, request: Request) -> Result<Reply, QueueError> {
        self.command(GATEWAYS[0], Command::Request { id: 0, client: None, request });
        self.reply.take().unwrap()
    }

    fn count(&mut self) -> u64 {
        self.request(Request::Count { is_use: false }).unwrap().ready
    }

    /// Applies a command, does the queue's I/O, and returns the deliveries.
    fn command(&mut self, gateway: BrokerId, command: Command) -> Vec<Delivery> {
        self.queue.handle(gateway, 0, command, self.now_ms);
        loop {
            if let Some(Range { start, end }) = self.queue.step(self.now_ms) {
                if self.corrupt.contains(&start) {
                    self.queue.set_aside(start..self.corrupt.end.min(end), "corrupt".to_owned());
                    continue;
                }
                if self.open.contains(&start) {
                    self.queue.pass_uncommitted(start..self.open.end.min(end));
                    continue;
                }
                let end = if start < self.open.start { end.min(self.open.start) } else { end };
                let end = end.min(start + 100).min(if start < self.corrupt.start { self.corrupt.start } else { end });
                let messages = (start..end).map(|it| (it, self.log[it as usize].clone())).collect();
                self.queue.load(start..end, messages, self.now_ms);
            } else if let Some(snapshot) = self.queue.take_snapshot(0) {
                self.snapshot = (snapshot.end, snapshot.horizon);
                for (key, block) in snapshot.blocks {
                    self.blocks.remove(&key);
                    self.blocks.extend(block.map(|block| (key, block)));
                }
                self.queue.saved();
            } else {
                break;
            }
        }
        self.letters.extend(self.queue.take_dead_letters());
        let mut deliveries = Vec::new();
        for (_, _, event) in self.queue.take_events() {
            match event {
                Event::Deliver { delivery, .. } => deliveries.push(delivery),
                Event::Reply { result, .. } => self.reply = Some(result),
                _ => {}
            }
        }
        deliveries
    }
}

fn offsets(deliveries: &[Delivery]) -> Vec<i64> {
    deliveries.iter().map(|delivery| delivery.offset).collect()
}

#[test]
fn a_new_owner_delivers_nothing_until_all_gateways_have_said_what_they_hold() {
    let ([first, second], mut stored) = (GATEWAYS, Fixture::new(Options::default(), 5));
    assert_eq!(offsets(&stored.consume(first, 3)), [0, 1, 2]);
    stored.settle(first, &[1], Verdict::Accept);
    stored.change_owner();
    stored.attach(second, &[]);
    assert_eq!(stored.consume(second, 10), []);
    assert_eq!(offsets(&stored.attach(first, &[2])), [0, 3, 4]);
    assert_eq!(offsets(&stored.settle(first, &[2], Verdict::Release)), [2]);
}

#[test]
fn after_a_crash_each_message_that_was_delivered_is_marked() {
    let mut stored = Fixture::new(Options::default(), 5000);
    assert!(stored.consume(GATEWAYS[0], 300).iter().all(|delivery| !delivery.is_redelivered));
    stored.change_owner();
    GATEWAYS.into_iter().for_each(|gateway| drop(stored.attach(gateway, &[])));
    let again = stored.consume(GATEWAYS[0], 5000);
    assert!(again[..300].iter().all(|delivery| delivery.is_redelivered) && !again[4999].is_redelivered);
}

#[test]
fn one_held_message_keeps_one_block_however_many_pass() {
    let mut stored = Fixture::new(Options::default(), 5000);
    let delivered = offsets(&stored.consume(GATEWAYS[0], 5000));
    stored.settle(GATEWAYS[0], &delivered[1..], Verdict::Accept);
    assert_eq!(stored.blocks.keys().collect::<Vec<_>>(), [&0]);
}

#[test]
fn dead_messages_wait_in_the_log_while_the_loaded_letters_are_at_their_limit() {
    let mut stored = Fixture::new(Options { has_dead_letters: true, ..Options::default() }, 5);
    stored.queue.limit_letters(2 * stored.log[0].size_bytes(), false);
    stored.consume(GATEWAYS[0], 5);
    stored.settle(GATEWAYS[0], &[0, 1, 2, 3, 4], Verdict::Reject);
    for expected in [&[0, 1][..], &[2, 3], &[4]] {
        stored.count();
        let letters = std::mem::take(&mut stored.letters);
        assert_eq!(letters.iter().filter_map(|letter| letter.offset).collect::<Vec<_>>(), expected);
        stored.queue.forwarded(&letters);
    }
    assert_eq!(stored.queue.letter_bytes(), 0);
}

#[test]
fn beyond_the_limit_of_letters_a_rejection_is_delayed_or_its_message_counts_as_dropped() {
    for (may_delay, letter_count, immediate) in [(true, 5, 2), (false, 2, 5)] {
        let overflow = Overflow::RejectToDeadLetters;
        let options = Options { has_dead_letters: true, max_messages: Some(1), overflow, ..Options::default() };
        let Fixture { mut queue, log, .. } = Fixture::new(options, 1);
        let max_bytes = 2 * log[0].size_bytes();
        queue.limit_letters(max_bytes, may_delay);
        for id in 0..5 {
            let publish = Command::Publish { id, message: log[0].clone(), rest: Vec::new(), is_retried: false };
            queue.handle(GATEWAYS[0], 0, publish, 0);
        }
        assert!(queue.take_batch(usize::MAX, 0).is_none());
        let count_rejections = |queue: &mut Queue| {
            queue.limit_letters(max_bytes, may_delay);
            let is_rejection = |event: &Event| matches!(event, Event::Published { result: Err(QueueError::Full), .. });
            queue.take_events().filter(|(_, _, event)| is_rejection(event)).count()
        };
        let letters = queue.take_dead_letters();
        assert_eq!((letters.len(), count_rejections(&mut queue)), (letter_count, immediate));
        assert_eq!(queue.take_drops().discarded.values().sum::<u64>(), 5 - letter_count as u64);
        queue.forwarded(&letters);
        assert_eq!(count_rejections(&mut queue), 5 - immediate);
    }
}

#[test]
fn a_message_stays_until_its_dead_letter_is_stored() {
    let options = Options { has_dead_letters: true, ..Options::default() };
    for (is_forwarded, expected) in [(false, vec![0, 1]), (true, vec![1])] {
        let mut stored = Fixture::new(options.clone(), 2);
        stored.consume(GATEWAYS[0], 1);
        stored.settle(GATEWAYS[0], &[0], Verdict::Reject);
        assert_eq!(stored.letters.iter().map(|it| it.reason).collect::<Vec<_>>(), [DeadReason::Rejected]);
        if is_forwarded {
            stored.queue.forwarded(&stored.letters);
            stored.settle(GATEWAYS[0], &[], Verdict::Accept);
        }
        stored.change_owner();
        GATEWAYS.into_iter().for_each(|gateway| drop(stored.attach(gateway, &[])));
        assert_eq!(offsets(&stored.consume(GATEWAYS[1], 10)), expected);
    }
}

#[test]
fn a_replay_restarts_the_ttl() {
    let mut stored = Fixture::new(Options { ttl_ms: Some(1000), ..Options::default() }, 0);
    stored.log.push(Message::new(-5000, b"", b"old", std::iter::empty()));
    stored.queue.set_log_end(1, 0);
    stored.now_ms = 5000;
    assert_eq!(stored.consume(GATEWAYS[0], 1), []);
    assert_eq!(
        offsets(&stored.command(GATEWAYS[0], Command::Request { id: 0, client: None, request: Request::Seek(0) })),
        [0]
    );
}

#[test]
fn the_next_owner_counts_the_ttl_from_a_stored_replay() {
    for stores_replay in [false, true] {
        let mut stored = Fixture::new(Options { ttl_ms: Some(1000), stores_replay, ..Options::default() }, 1);
        stored.now_ms = 5000;
        stored.request(Request::Seek(0)).unwrap();
        stored.request(Request::Flush).unwrap();
        stored.now_ms = 5999;
        stored.change_owner();
        GATEWAYS.into_iter().for_each(|gateway| drop(stored.attach(gateway, &[])));
        assert_eq!(stored.count(), u64::from(stores_replay));
        stored.now_ms = 6000;
        assert_eq!(stored.count(), 0);
    }
}

#[test]
fn the_ttl_of_another_writers_message_counts_from_its_arrival_whatever_its_timestamp() {
    for changes_owner in [false, true] {
        let mut stored = Fixture::new(Options { ttl_ms: Some(1000), ..Options::default() }, 0);
        stored.log = [-5000, i64::MAX].map(|time_ms| Message::new(time_ms, b"key", b"", std::iter::empty())).into();
        stored.queue.set_log_end(2, 0);
        if changes_owner {
            stored.change_owner();
            GATEWAYS.into_iter().for_each(|gateway| drop(stored.attach(gateway, &[])));
        }
        stored.now_ms = 999;
        assert_eq!(stored.count(), 2);
        stored.now_ms = 1000;
        assert_eq!(stored.count(), 0);
        assert_eq!(stored.queue.take_drops().discarded, [(DeadReason::Expired, 2)].into());
    }
}

#[test]
fn only_releases_count_towards_the_delivery_limit() {
    let mut stored = Fixture::new(Options { max_releases: Some(1), ..Options::default() }, 1);
    stored.consume(GATEWAYS[0], 100);
    for returns in 1..=5 {
        let again = stored.settle(GATEWAYS[0], &[0], Verdict::Return).remove(0);
        assert_eq!((again.is_redelivered, again.releases, again.returns), (true, 0, returns));
    }
    assert_eq!(offsets(&stored.settle(GATEWAYS[0], &[0], Verdict::Release)), [0]);
    assert_eq!(stored.settle(GATEWAYS[0], &[0], Verdict::Release), []);
    assert_eq!(stored.queue.take_drops().discarded, [(DeadReason::ReleasedTooOften, 1)].into());
}

#[test]
fn messages_overtake_unreadable_ones_unless_the_queue_has_a_single_active_consumer() {
    for (is_single, early, late) in [(false, vec![0, 3, 4], vec![1, 2]), (true, vec![0], vec![1, 2, 3, 4])] {
        let mut stored = Fixture::new(Options { has_single_active_consumer: is_single, ..Options::default() }, 5);
        stored.corrupt = 1..3;
        stored.change_owner();
        GATEWAYS.into_iter().for_each(|gateway| drop(stored.attach(gateway, &[])));
        assert_eq!(offsets(&stored.consume(GATEWAYS[0], 10)), early);
        assert!(stored.request(Request::Take).unwrap_err().to_string().ends_with("corrupt"));
        assert_eq!((stored.count(), stored.queue.stats().unreadable), (late.len() as u64, 2));

        stored.corrupt = 0..0;
        stored.queue.resume(stored.queue.next_unreadable(0).unwrap().start);
        assert_eq!(offsets(&stored.settle(GATEWAYS[0], &[0], Verdict::Accept)), late);
    }
}

#[test]
fn each_message_is_finished_once_whatever_becomes_unreadable() {
    for seed in 0..300 {
        let mut random = fastrand::Rng::with_seed(seed);
        let order = if random.bool() { Order::Arrival } else { Order::Priority(1) };
        let mut stored = Fixture::new(Options { order, has_dead_letters: true, ..Options::default() }, 250);
        let (mut ready, mut held): (BTreeSet<i64>, Vec<i64>) = ((0..250).collect(), Vec::new());
        for round in 0..600 {
            let is_last_phase = round >= 300;
            match random.u32(0..100) {
                _ if round == 300 => {
                    stored.corrupt = 0..0;
                    while let Some(offsets) = stored.queue.next_unreadable(0) {
                        stored.queue.resume(offsets.start);
                    }
                }
                0..5 if !is_last_phase => {
                    let start = random.i64(0..250);
                    stored.corrupt = start..start + random.i64(0..80);
                    stored.queue.trim_cache();
                }
                5..10 => {
                    let offsets = stored.queue.next_unreadable(random.i64(0..250));
                    offsets.into_iter().for_each(|offsets| stored.queue.resume(offsets.start));
                }
                10 if random.u32(0..5) == 0 => {
                    stored.request(Request::Purge).unwrap();
                    ready.clear();
                }
                11..40 if !held.is_empty() && !is_last_phase => {
                    let offset = held.swap_remove(random.usize(0..held.len()));
                    let verdict = random.choice([Verdict::Accept, Verdict::Release, Verdict::Reject]).unwrap();
                    stored.settle(GATEWAYS[0], &[offset], verdict);
                    let letters = std::mem::take(&mut stored.letters);
                    stored.queue.forwarded(&letters);
                    ready.extend((verdict != Verdict::Accept && letters.is_empty()).then_some(offset));
                }
                _ => match stored.request(Request::Take).map(|reply| reply.delivery) {
                    Ok(Some(Delivery { offset, .. })) => {
                        assert!(ready.remove(&offset), "seed {seed}: {offset} is not ready");
                        held.push(offset);
                    }
                    Ok(None) => assert!(ready.is_empty(), "seed {seed}"),
                    Err(error) => assert!(!is_last_phase && !ready.is_empty(), "seed {seed}: {error}"),
                },
            }
            assert_eq!(stored.count(), ready.len() as u64, "seed {seed}, round {round}");
        }
        assert!(ready.is_empty(), "seed {seed}");
    }
}

#[test]
fn messages_overtake_an_open_transaction_which_is_neither_counted_nor_purged() {
    let mut stored = Fixture::new(Options::default(), 600);
    stored.open = 300..310;
    for _ in 0..2 {
        stored.change_owner();
        stored.queue.set_last_stable(300);
        GATEWAYS.into_iter().for_each(|gateway| drop(stored.attach(gateway, &[])));
        assert_eq!(stored.count(), 590);
    }
    stored.request(Request::Seek(305)).unwrap();
    assert_eq!(stored.request(Request::Purge).unwrap().ready, 290);
    assert_eq!(stored.count(), 0);
    stored.open = 0..0;
    stored.queue.set_last_stable(600);
    assert_eq!(offsets(&stored.consume(GATEWAYS[0], 99)), Vec::from_iter(300..310));
}

#[test]
fn a_message_whose_dead_letter_is_on_its_way_is_not_replayed() {
    let mut stored = Fixture::new(Options { has_dead_letters: true, ..Options::default() }, 3);
    assert_eq!(offsets(&stored.consume(GATEWAYS[0], 2)), [0, 1]);
    stored.settle(GATEWAYS[0], &[0], Verdict::Accept);
    stored.settle(GATEWAYS[0], &[1], Verdict::Reject);
    stored.request(Request::Seek(0)).unwrap();
    assert_eq!(stored.count(), 2);
    stored.queue.forwarded(&std::mem::take(&mut stored.letters));
    assert_eq!(offsets(&stored.consume(GATEWAYS[1], 9)), [0, 2]);
}

#[test]
fn a_new_ttl_expires_ready_and_released_messages_once() {
    let options = Options { has_dead_letters: true, ..Options::default() };
    let mut stored = Fixture::new(options.clone(), 4);
    assert_eq!(offsets(&stored.consume(GATEWAYS[0], 2)), [0, 1]);
    stored.settle(GATEWAYS[0], &[0], Verdict::Reject);
    stored.now_ms = 2000;
    stored.queue.set_options(Options { ttl_ms: Some(1000), ..options }, 0);
    assert_eq!((stored.count(), stored.queue.stats().held), (0, 1));
    stored.settle(GATEWAYS[0], &[1], Verdict::Release);
    let dead: Vec<_> = stored.letters.iter().map(|letter| (letter.offset.unwrap(), letter.reason)).collect();
    let expired = [2, 3, 1].map(|offset| (offset, DeadReason::Expired));
    assert_eq!(dead, [&[(0, DeadReason::Rejected)][..], &expired].concat());
}
