//! A queue on a log in memory, with owners that change.

use bytes::Bytes;
use model::Verdict;

use super::*;
use crate::protocol::{Command, Consumer, ConsumerId, Credit, Delivery};

const GATEWAYS: [BrokerId; 2] = [BrokerId(1), BrokerId(2)];

/// A queue with its log and its stored progress.
struct Stored {
    queue: Queue,
    options: Options,
    log: Vec<Message>,
    /// The end and the horizon of the last snapshot.
    snapshot: (i64, i64),
    blocks: BTreeMap<i64, Bytes>,
    letters: Vec<DeadLetter>,
}

impl Stored {
    fn new(options: Options, messages: usize) -> Self {
        let log = vec![Message::new(0, b"", b"body", std::iter::empty()); messages];
        let queue = Queue::in_memory(Options::default(), 0);
        let mut stored = Stored { queue, options, log, snapshot: (0, 0), blocks: BTreeMap::new(), letters: Vec::new() };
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
        self.queue = Queue::stored(self.options.clone(), progress, horizon, log_end, GATEWAYS.into(), 0);
    }

    fn attach(&mut self, gateway: BrokerId, held: &[i64]) -> Vec<Delivery> {
        self.command(gateway, Command::Attach { consumers: Vec::new(), held: held.to_vec() })
    }

    fn consume(&mut self, gateway: BrokerId, messages: u64) -> Vec<Delivery> {
        let consumer =
            Consumer { limit: Credit { messages, bytes: u64::MAX }, ..Consumer::new(ConsumerId(1), 0, false) };
        self.command(gateway, Command::Request { id: 0, client: None, request: Request::Subscribe(consumer) })
    }

    /// Settles messages, and waits until that is stored.
    fn settle(&mut self, gateway: BrokerId, offsets: &[i64], verdict: Verdict) -> Vec<Delivery> {
        self.queue.handle(gateway, 0, Command::Settle { id: 0, client: None, offsets: offsets.to_vec(), verdict }, 0);
        self.command(gateway, Command::Request { id: 0, client: None, request: Request::Flush })
    }

    /// Applies a command, does the queue's I/O, and returns the deliveries.
    fn command(&mut self, gateway: BrokerId, command: Command) -> Vec<Delivery> {
        self.queue.handle(gateway, 0, command, 0);
        loop {
            if let Some(from) = self.queue.step(0) {
                let offsets = from..(from + 100).min(self.log.len() as i64);
                self.queue.load(offsets.clone(), offsets.map(|it| (it, self.log[it as usize].clone())).collect(), 0);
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
        let delivery = |(_, _, event)| if let Event::Deliver { delivery, .. } = event { Some(delivery) } else { None };
        self.queue.take_events().filter_map(delivery).collect()
    }
}

fn offsets(deliveries: &[Delivery]) -> Vec<i64> {
    deliveries.iter().map(|delivery| delivery.offset).collect()
}

#[test]
fn a_new_owner_delivers_nothing_until_all_gateways_have_said_what_they_hold() {
    let ([first, second], mut stored) = (GATEWAYS, Stored::new(Options::default(), 5));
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
    let mut stored = Stored::new(Options::default(), 5000);
    assert!(stored.consume(GATEWAYS[0], 300).iter().all(|delivery| !delivery.is_redelivered));
    stored.change_owner();
    GATEWAYS.into_iter().for_each(|gateway| drop(stored.attach(gateway, &[])));
    let again = stored.consume(GATEWAYS[0], 5000);
    assert!(again[..300].iter().all(|delivery| delivery.is_redelivered) && !again[4999].is_redelivered);
}

#[test]
fn one_held_message_keeps_one_block_however_many_pass() {
    let mut stored = Stored::new(Options::default(), 5000);
    let delivered = offsets(&stored.consume(GATEWAYS[0], 5000));
    stored.settle(GATEWAYS[0], &delivered[1..], Verdict::Accept);
    assert_eq!(stored.blocks.keys().collect::<Vec<_>>(), [&0]);
}

#[test]
fn a_message_stays_until_its_dead_letter_is_stored() {
    let options = Options { has_dead_letters: true, ..Options::default() };
    for (is_forwarded, expected) in [(false, vec![0, 1]), (true, vec![1])] {
        let mut stored = Stored::new(options.clone(), 2);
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
    let mut stored = Stored::new(Options { ttl_ms: Some(1000), ..Options::default() }, 0);
    stored.log.push(Message::new(-5000, b"", b"old", std::iter::empty()));
    stored.queue.set_log_end(1);
    assert_eq!(stored.consume(GATEWAYS[0], 1), []);
    assert_eq!(
        offsets(&stored.command(GATEWAYS[0], Command::Request { id: 0, client: None, request: Request::Seek(0) })),
        [0]
    );
}
