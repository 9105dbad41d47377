//! Tests of the broker that answers calls: what it answers, in which order, and how much it keeps ready.

use std::task::Waker;

use model::{BrokerId, HostPort};
use uuid::Uuid;

use super::*;

/// Replies a MiB at once to calls of kind 1, and never to others.
struct Mebibytes;

impl Service for Mebibytes {
    fn serve(&self, _: &Identity, kind: u8, _: Bytes) -> BoxFuture<Result<Message, String>> {
        match kind {
            1 => Box::pin(async { Ok(Bytes::from(vec![0; 1 << 20]).into()) }),
            _ => Box::pin(std::future::pending()),
        }
    }

    fn gossip(&self) -> Bytes {
        Bytes::new()
    }

    fn on_gossip(&self, _: &Identity, _: Bytes) {}
}

fn server(window_bytes: usize) -> (CallServer, Identity) {
    let address = HostPort { host: "a".to_owned(), port: 1 };
    let directory = Uuid::nil();
    let from = Identity { broker: BrokerId(1), directory, incarnation: 1, address, cluster: None };
    (CallServer::new(Arc::new(Mebibytes), [window_bytes; 2]), from)
}

#[test]
fn replies_that_nobody_takes_are_bounded_and_the_rest_follows_without_a_wake() {
    let (mut server, from) = server(1 << 20);
    let mut cx = Context::from_waker(Waker::noop());
    for call in 0..100 {
        server.take(&from, (call, 1), Urgency::Bulk, Bytes::new()).unwrap();
    }
    server.poll(&from, &mut cx);
    assert_eq!(server.reply_bytes, MAX_REPLY_BYTES);
    let mut taken = 0;
    while !server.is_empty() {
        assert!(server.next_reply(Urgency::Bulk).is_some(), "stuck after {taken}");
        taken += 1;
        server.poll(&from, &mut cx);
        assert!(server.reply_bytes <= MAX_REPLY_BYTES);
    }
    assert_eq!(taken, 100);
}

#[test]
fn bulk_calls_that_take_long_block_neither_urgent_calls_nor_other_kinds() {
    let (mut server, from) = server(1 << 20);
    let mut cx = Context::from_waker(Waker::noop());
    for call in 0..MAX_BULK_AT_ONCE as u64 + 50 {
        server.take(&from, (call, 2), Urgency::Bulk, Bytes::new()).unwrap();
    }
    server.poll(&from, &mut cx);
    assert_eq!((server.running[1].len(), server.bulk[&2].held.len()), (MAX_BULK_AT_ONCE, 50));
    server.take(&from, (1000, 1), Urgency::Urgent, Bytes::new()).unwrap();
    assert!(server.poll(&from, &mut cx));
    server.take(&from, (1001, 1), Urgency::Bulk, Bytes::new()).unwrap();
    assert!(server.poll(&from, &mut cx));
    server.cancel(0);
    server.cancel(MAX_BULK_AT_ONCE as u64 + 49);
    server.poll(&from, &mut cx);
    assert_eq!(
        (server.running[1].len(), server.bulk[&2].held.len()),
        (MAX_BULK_AT_ONCE, 48),
        "each takes another's place"
    );
}

#[test]
fn calls_beyond_the_window_and_repeated_numbers_are_violations() {
    let (mut server, from) = server(10_000);
    let mut take = |call, bytes| server.take(&from, (call, 2), Urgency::Bulk, Bytes::from(vec![0; bytes]));
    assert_eq!(take(1, 4000), Ok(()));
    assert_eq!(take(1, 4000), Err(Violation::OutOfPlace));
    assert_eq!(take(2, 4000), Err(Violation::Window));
    let (mut server, from) = self::server(10_000);
    let alone = server.take(&from, (1, 2), Urgency::Bulk, Bytes::from(vec![0; 20_000]));
    assert_eq!(alone, Ok(()));
}
