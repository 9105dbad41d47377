//! Leases, order by key and deduplication.

use super::*;
use crate::{DEDUPLICATION_HEADER, DUE_HEADER, Deduplication, LeaseAction, LeaseRequest, Receipt};

const DURATION_MS: i64 = 10_000;

fn poll(token: u64, max_messages: usize) -> LeaseRequest {
    LeaseRequest { token, attempt: token, max_messages, max_bytes: usize::MAX, duration_ms: DURATION_MS, wait_ms: 0 }
}

impl Fixture {
    fn fifo() -> Self {
        let deduplication = Some(Deduplication { window_ms: DURATION_MS, is_per_key: false });
        Fixture::new(Options { order: Order::Key, deduplication, ..Options::default() }, 0)
    }

    fn publish(&mut self, key: &[u8], header: (&[u8], &[u8]), result: Result<(), QueueError>) {
        self.publish_message(Message::new(self.now_ms, key, b"body", [header].into_iter()), result);
    }

    /// The message enters the log, even if the append reports an error.
    fn publish_message(&mut self, message: Message, result: Result<(), QueueError>) {
        self.command(GATEWAYS[0], Command::Publish { id: 0, message, rest: Vec::new(), is_retried: false });
        if let Some(batch) = self.queue.take_batch(1, self.now_ms) {
            self.log.extend_from_slice(batch.messages());
            self.queue.appended(batch, result.map(|()| self.log.len() as i64 - 1), self.now_ms);
            self.queue.set_log_end(self.log.len() as i64, self.now_ms);
        }
    }

    fn lease(&mut self, token: u64, max_messages: usize) -> Vec<Receipt> {
        let request = poll(token, max_messages);
        self.request(Request::Lease(request)).unwrap().leased.iter().map(|leased| leased.receipt).collect()
    }

    fn change(&mut self, receipt: Receipt, action: LeaseAction) -> bool {
        self.request(Request::ChangeLeases(vec![(receipt, action)])).unwrap().changes[0].is_ok()
    }

    pub(super) fn fail_over(&mut self) {
        self.change_owner();
        GATEWAYS.into_iter().for_each(|gateway| drop(self.attach(gateway, &[])));
    }
}

#[test]
fn leases_and_delays_follow_a_plain_model_across_owners() {
    for seed in 0..20 {
        let (mut random, mut stored) = (fastrand::Rng::with_seed(seed), Fixture::new(Options::default(), 250));
        // The time at which each unfinished message is visible, and its last receipt.
        let mut model: BTreeMap<i64, (i64, Option<Receipt>)> = (0..250).map(|offset| (offset, (0, None))).collect();
        for token in 0..300 {
            stored.now_ms += random.i64(0..200);
            let now_ms = stored.now_ms;
            match (random.u8(..10), random.choice(model.values().filter_map(|it| it.1).collect::<Vec<_>>())) {
                (0, _) => stored.fail_over(),
                (1, _) => {
                    model.insert(stored.log.len() as i64, (now_ms + 5000, None));
                    stored.publish(b"", (DUE_HEADER, (now_ms + 5000).to_string().as_bytes()), Ok(()));
                }
                (2..5, Some(receipt)) => {
                    assert!(stored.change(receipt, LeaseAction::Finish));
                    model.remove(&receipt.offset);
                }
                (5, Some(receipt)) => {
                    assert!(stored.change(receipt, LeaseAction::Renew(300)));
                    model.insert(receipt.offset, (now_ms + 300, Some(receipt)));
                }
                _ => {
                    let visible = model.iter().filter(|(_, it)| it.0 <= now_ms).take(10);
                    let expected: Vec<_> =
                        visible.map(|(offset, it)| (*offset, it.1.map_or(1, |it| it.number + 1))).collect();
                    let receipts = stored.lease(token, 10);
                    assert_eq!(
                        Vec::from_iter(receipts.iter().map(|it| (it.offset, it.number))),
                        expected,
                        "seed {seed}"
                    );
                    model.extend(receipts.into_iter().map(|it| (it.offset, (now_ms + DURATION_MS, Some(it)))));
                }
            }
            assert_eq!(stored.queue.stats().messages(), model.len() as u64, "seed {seed}");
        }
        stored.request(Request::Purge).unwrap();
        assert_eq!(stored.blocks, BTreeMap::new());
    }
}

#[test]
fn a_new_owner_repeats_a_poll_and_a_withdrawn_one_does_not_count() {
    let mut stored = Fixture::new(Options::default(), 5);
    let first = stored.lease(1, 2);
    stored.fail_over();
    assert_eq!(stored.lease(1, 2), first);
    stored.request(Request::Withdraw(1)).unwrap();
    assert!(matches!(stored.lease(2, 1)[..], [Receipt { offset: 0, number: 1, .. }]));
}

#[test]
fn a_poll_without_a_response_does_not_count_although_its_lease_has_ended() {
    for has_new_owner in [true, false] {
        let mut stored = Fixture::new(Options { max_releases: Some(0), ..Options::default() }, 1);
        stored.lease(1, 1);
        stored.now_ms += DURATION_MS;
        assert_eq!(stored.count(), 1);
        if has_new_owner {
            stored.change_owner();
            stored.attach(GATEWAYS[1], &[]);
        }
        stored.command(GATEWAYS[0], Command::Attach { consumers: Vec::new(), held: Vec::new(), polls: vec![1] });
        assert!(matches!(stored.lease(2, 1)[..], [Receipt { offset: 0, number: 1, .. }]));
    }
}

#[test]
fn a_poll_that_is_sent_again_while_it_takes_messages_keeps_their_order() {
    let mut stored = Fixture::fifo();
    (0..3).for_each(|_| stored.publish(b"a", (b"", b""), Ok(())));
    stored.count();
    stored.queue.trim_cache();
    let request = Request::Lease(poll(1, 10));
    stored.queue.handle(GATEWAYS[0], 0, Command::Request { id: 0, client: None, request }, 0);
    assert_eq!(stored.queue.step(0).unwrap().start, 0);
    stored.queue.load(0..1, vec![(0, stored.log[0].clone())], 0);
    assert_eq!(stored.queue.step(0).unwrap().start, 1);
    stored.command(GATEWAYS[0], Command::Attach { consumers: Vec::new(), held: Vec::new(), polls: vec![1] });
    assert_eq!(Vec::from_iter(stored.lease(1, 10).iter().map(|it| (it.offset, it.number))), [(0, 1), (1, 1), (2, 1)]);
}

#[test]
fn leases_change_while_a_new_owner_waits_for_a_gateway() {
    let mut stored = Fixture::fifo();
    [b"a", b"b", b"c"].into_iter().for_each(|key| stored.publish(key, (b"", b""), Ok(())));
    let receipts = stored.lease(1, 3);
    stored.change_owner();
    stored.attach(GATEWAYS[0], &[]);
    let actions = [LeaseAction::Finish, LeaseAction::Renew(2 * DURATION_MS), LeaseAction::Undo];
    assert!(receipts.into_iter().zip(actions).all(|(receipt, action)| stored.change(receipt, action)));
    stored.now_ms += DURATION_MS;
    stored.attach(GATEWAYS[1], &[]);
    assert!(matches!(stored.lease(2, 10)[..], [Receipt { offset: 2, number: 1, .. }]));
    assert_eq!(stored.queue.stats().messages(), 2);
}

#[test]
fn a_new_owner_confirms_no_deletion_before_its_step() {
    let mut stored = Fixture::fifo();
    stored.publish(b"a", (b"", b""), Ok(()));
    let receipt = stored.lease(1, 1)[0];
    assert!(stored.change(receipt, LeaseAction::Finish));
    stored.change_owner();
    stored.attach(GATEWAYS[0], &[]);
    // The repetition needs no write, which would reveal a later owner.
    let request = Request::ChangeLeases(vec![(receipt, LeaseAction::Finish)]);
    stored.queue.handle(GATEWAYS[0], 0, Command::Request { id: 1, request, client: None }, stored.now_ms);
    assert_eq!(stored.queue.take_events().count(), 0);
    stored.queue.step(stored.now_ms);
    assert_eq!(stored.queue.take_events().count(), 1);
}

#[test]
fn an_id_outlasts_a_failed_append_its_owner_and_its_message_but_not_its_window() {
    let (mut stored, id) = (Fixture::fifo(), (DEDUPLICATION_HEADER, &b"id"[..]));
    stored.publish(b"a", id, Err(QueueError::Unavailable));
    stored.publish(b"a", id, Ok(()));
    stored.fail_over();
    stored.publish(b"a", id, Ok(()));
    let receipt = stored.lease(1, 10)[0];
    assert!(stored.change(receipt, LeaseAction::Finish));
    stored.fail_over();
    stored.publish(b"a", id, Ok(()));
    assert_eq!(stored.log.len(), 1);
    stored.now_ms += DURATION_MS;
    stored.publish(b"a", id, Ok(()));
    assert_eq!(stored.log.len(), 2);
}

#[test]
fn a_message_that_keeps_failing_starves_no_other_key() {
    let mut stored = Fixture::fifo();
    (0..2000).for_each(|_| stored.publish(b"a", (b"", b""), Ok(())));
    stored.publish(b"b", (b"", b""), Ok(()));
    let offsets = [1, 2, 3, 4].map(|token| {
        let receipt = stored.lease(token, 1)[0];
        assert!(stored.change(receipt, LeaseAction::Renew(0)));
        receipt.offset
    });
    assert_eq!(offsets, [0, 2000, 0, 2000]);
}

#[test]
fn a_stored_lease_keeps_its_format() {
    let bitmap = [&[0, 0, 0, 0, 0, 0, 0, 1][..], &[0; 56]].concat();
    let lease = Bytes::from_static(&[0x91, 0x92, 0, 0x96, 7, 2, 10, 20, 30, 0xc0]);
    let mut stored = Fixture::new(Options::default(), 1);
    (stored.snapshot, stored.blocks, stored.now_ms) = ((1, 1), [(0, bitmap.into()), (1 << 60, lease)].into(), 29);
    stored.fail_over();
    assert_eq!(stored.lease(1, 1), []);
    stored.now_ms = 30;
    assert_eq!(stored.lease(2, 1), [Receipt { offset: 0, secret: 7, number: 3 }]);
}

#[test]
fn a_new_owner_counts_the_delayed_messages_behind_a_backlog() {
    let mut stored = Fixture::new(Options::default(), 5000);
    let headers = [(DUE_HEADER, &b"9000"[..]), (crate::ID_HEADER, &[b'0'; 32])];
    stored.publish_message(Message::new(0, b"", b"", headers.into_iter()), Ok(()));
    stored.request(Request::Flush).unwrap();
    stored.fail_over();
    assert_eq!((stored.count(), stored.queue.stats().delayed), (5000, 1));
}

#[test]
fn a_letter_that_is_taken_back_is_delivered_with_its_count() {
    let mut stored = Fixture::new(Options { max_releases: Some(0), has_dead_letters: true, ..Options::default() }, 2);
    stored.lease(1, 1);
    stored.now_ms = DURATION_MS;
    assert_eq!(stored.lease(2, 1)[0].offset, 1);
    stored.queue.set_options(Options::default(), 0);
    stored.queue.take_back_letters(&stored.letters);
    assert!(matches!(stored.lease(3, 10)[..], [Receipt { offset: 0, number: 2, .. }]));
}
