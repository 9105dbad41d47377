//! A service that does what a call's kind says.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use model::{BrokerId, Mutex};
use peer::{BoxFuture, Identity, Message, Service};
use tokio::sync::Notify;

/// Replies with the body of the call.
pub(crate) const ECHO: u8 = 1;
/// Replies when the test says so.
pub(crate) const WAIT: u8 = 2;
/// Rejects the call.
pub(crate) const FAIL: u8 = 3;
/// Replies with as many bytes as the body says.
pub(crate) const SEND: u8 = 4;
/// Replies after as many milliseconds as the body says.
pub(crate) const SLEEP: u8 = 5;

#[derive(Default)]
pub(crate) struct TestService {
    /// The calls, in their order.
    pub(crate) asked: Mutex<Vec<(BrokerId, u8, Bytes)>>,
    /// The gossip that this broker sends.
    pub(crate) gossip: Mutex<Bytes>,
    /// The gossip that other brokers have sent, in its order.
    pub(crate) heard: Mutex<Vec<(BrokerId, Bytes)>>,
    /// The number of [`WAIT`] calls that are being served. `waiting_bytes` is the length of their bodies.
    pub(crate) waiting: Arc<AtomicUsize>,
    pub(crate) waiting_bytes: Arc<AtomicUsize>,
    pub(crate) go_on: Arc<Notify>,
}

/// Counts a [`WAIT`] call and its bytes until it is dropped.
struct Held(Arc<AtomicUsize>, Arc<AtomicUsize>, usize);

impl Drop for Held {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
        self.1.fetch_sub(self.2, Ordering::Relaxed);
    }
}

impl Service for TestService {
    fn serve(&self, from: &Identity, kind: u8, body: Bytes) -> BoxFuture<Result<Message, String>> {
        self.asked.lock().push((from.broker, kind, body.clone()));
        let number = |body: &Bytes| std::str::from_utf8(body).unwrap().parse::<usize>().unwrap();
        match kind {
            ECHO => Box::pin(async move { Ok(body.into()) }),
            WAIT => {
                let (waiting, bytes, go_on) = (self.waiting.clone(), self.waiting_bytes.clone(), self.go_on.clone());
                waiting.fetch_add(1, Ordering::Relaxed);
                bytes.fetch_add(body.len(), Ordering::Relaxed);
                let held = Held(waiting, bytes, body.len());
                Box::pin(async move {
                    let _held = held;
                    go_on.notified().await;
                    Ok(Message::default())
                })
            }
            FAIL => Box::pin(async { Err("out of the question".to_owned()) }),
            SEND => Box::pin(async move { Ok(Bytes::from(vec![0; number(&body)]).into()) }),
            SLEEP => Box::pin(async move {
                tokio::time::sleep(Duration::from_millis(number(&body) as u64)).await;
                Ok(body.into())
            }),
            unknown => Box::pin(async move { Err(format!("kind {unknown}?")) }),
        }
    }

    fn gossip(&self) -> Bytes {
        self.gossip.lock().clone()
    }

    fn on_gossip(&self, from: &Identity, gossip: Bytes) {
        self.heard.lock().push((from.broker, gossip));
    }
}

impl TestService {
    pub(crate) fn asked(&self) -> Vec<(BrokerId, u8, Bytes)> {
        self.asked.lock().clone()
    }

    pub(crate) fn heard(&self) -> Vec<(BrokerId, Bytes)> {
        self.heard.lock().clone()
    }
}
