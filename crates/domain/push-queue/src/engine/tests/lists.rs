//! Selections, the direction of a list, and its deletion when it is empty.

use super::*;
use crate::{END_HEADER, End, Selected, Selection};

const TIMEOUT_MS: i64 = 60_000;

fn message(body: u8, end: End) -> Message {
    Message::new(0, b"", &[body], [(END_HEADER, end.name().as_bytes())].into_iter())
}

impl Fixture {
    /// Returns the length of the list, or `None` if the push gets no answer.
    fn push(&mut self, end: End, bodies: &[u8]) -> Option<Result<u64, QueueError>> {
        let rest = bodies[1..].iter().map(|body| message(*body, end)).collect();
        self.command(
            GATEWAYS[0],
            Command::Publish { id: 0, message: message(bodies[0], end), rest, is_retried: false },
        );
        if let Some(batch) = self.queue.take_batch(1, self.now_ms) {
            let first = self.log.len() as i64;
            self.log.extend_from_slice(batch.messages());
            self.queue.appended(batch, Ok(first), self.now_ms);
        }
        let (_, _, Event::Published { result, position, .. }) = self.queue.take_events().next()? else { return None };
        Some(result.map(|()| position.length))
    }

    /// Returns the bodies, and the number of held messages, which it finishes.
    fn select(&mut self, selection: Selection) -> Result<(Vec<u8>, usize), QueueError> {
        let Selected { held, messages } = self.request(Request::Select(selection))?.selected;
        self.settle(GATEWAYS[0], &held, Verdict::Accept);
        Ok((messages.iter().map(|message| message.body()[0]).collect(), held.len()))
    }

    /// Lets time pass, and returns true if the queue then asks for its deletion.
    fn expires_at(&mut self, now_ms: i64) -> bool {
        self.now_ms = now_ms;
        self.command(GATEWAYS[1], Command::Absent);
        self.queue.must_be_deleted()
    }
}

#[test]
fn a_list_behaves_like_a_deque_or_rejects_the_request_while_owners_change() {
    for seed in 0..40 {
        let mut random = fastrand::Rng::with_seed(seed);
        let mut list = Fixture::new(Options::default(), 0);
        let mut model: VecDeque<u8> = VecDeque::new();
        let mut push_end = End::Left;
        for _ in 0..200 {
            let end = if random.bool() { End::Left } else { End::Right };
            let size = random.choice([1, 1, 1, 2, 3, 700 * (seed as usize % 2) + 1]).unwrap();
            let length = model.len() as i64;
            match random.u8(0..10) {
                0..3 => {
                    let bodies: Vec<u8> = (0..size).map(|_| random.u8(0..5)).collect();
                    let expected = if length > 1 && end != push_end {
                        Err(QueueError::WrongEnd(push_end))
                    } else {
                        push_end = end;
                        let push = if end == End::Left { VecDeque::push_front } else { VecDeque::push_back };
                        bodies.iter().for_each(|body| push(&mut model, *body));
                        Ok(model.len() as u64)
                    };
                    assert_eq!(list.push(end, &bodies), Some(expected), "seed {seed}");
                }
                3..6 => {
                    let expected = if length > 1 && end == push_end {
                        Err(QueueError::WrongEnd(end))
                    } else {
                        let pop = if end == End::Left { VecDeque::pop_front } else { VecDeque::pop_back };
                        let bodies: Vec<u8> = (0..size).map_while(|_| pop(&mut model)).collect();
                        Ok((bodies.clone(), bodies.len()))
                    };
                    assert_eq!(list.select(Selection::Next { from: end, count: size as u64 }), expected, "seed {seed}");
                }
                6 | 7 => {
                    let [first, last] = [(); 2].map(|()| random.i64(-length - 2..length + 2));
                    let from_left = |position: i64| if position < 0 { position + length } else { position };
                    let is_within = |(at, _): &(i64, u8)| (from_left(first)..=from_left(last)).contains(at);
                    let expected = (0..).zip(model.clone()).filter(is_within).map(|(_, body)| body).collect();
                    assert_eq!(list.select(Selection::Range { first, last }), Ok((expected, 0)), "seed {seed}");
                }
                8 => {
                    let (body, count) = (random.u8(0..5), random.i64(-2..3));
                    let mut matches: Vec<usize> = (0..model.len()).filter(|at| model[*at] == body).collect();
                    if count < 0 {
                        matches.reverse();
                    }
                    matches.truncate(if count == 0 { usize::MAX } else { count.unsigned_abs() as usize });
                    matches.sort_unstable();
                    matches.iter().rev().for_each(|at| assert_eq!(model.remove(*at), Some(body)));
                    let removed = list.select(Selection::Equal { like: message(body, end), count });
                    assert_eq!(removed, Ok((Vec::new(), matches.len())), "seed {seed}");
                }
                _ => list.fail_over(),
            }
        }
    }
}

#[test]
fn a_search_leaves_the_backlog_out_of_the_index() {
    let mut list = Fixture::new(Options::default(), 20_000);
    assert_eq!(list.select(Selection::Equal { like: message(0, End::Left), count: 0 }), Ok((Vec::new(), 0)));
    assert!(list.queue.ready.len() <= 100);
}

#[test]
fn a_range_fails_only_if_it_has_an_unreadable_message() {
    let mut list = Fixture::new(Options::default(), 0);
    list.push(End::Right, &[0, 1, 2, 3]);
    list.corrupt = 0..2;
    list.fail_over();
    assert!(matches!(list.select(Selection::Range { first: 1, last: -1 }), Err(QueueError::NotStored(_))));
    assert_eq!(list.select(Selection::Range { first: 2, last: 2 }), Ok((vec![2], 0)));
}

#[test]
fn an_empty_list_is_deleted_after_its_timeout_or_after_as_long_as_it_was_in_use() {
    for used_ms in [0, 5 * TIMEOUT_MS] {
        let mut list = Fixture::new(Options { empty_timeout_ms: Some(TIMEOUT_MS), ..Options::default() }, 1);
        assert!(!list.expires_at(used_ms), "it has a message");
        list.request(Request::Purge).unwrap();
        let due_ms = used_ms + used_ms.max(TIMEOUT_MS);
        assert!(!list.expires_at(due_ms - 1));
        assert!(list.expires_at(due_ms));
    }
}

#[test]
fn no_later_owner_accepts_a_message_once_the_deletion_may_be_on_its_way() {
    let mut list = Fixture::new(Options { empty_timeout_ms: Some(TIMEOUT_MS), ..Options::default() }, 0);
    assert!(list.expires_at(TIMEOUT_MS));
    list.fail_over();
    assert_eq!(list.push(End::Left, &[1]), None);
    assert!(list.queue.must_be_deleted());
}

#[test]
fn a_consumer_that_leaves_before_its_subscription_is_answered_is_gone() {
    let mut list = Fixture::new(Options::default(), 0);
    list.change_owner();
    list.attach(GATEWAYS[0], &[]);
    list.consume(GATEWAYS[0], 1);
    list.command(GATEWAYS[0], Command::Request { id: 0, client: None, request: Request::Unsubscribe(ConsumerId(1)) });
    list.attach(GATEWAYS[1], &[]);
    assert_eq!(list.queue.stats().consumers, 0);
}
