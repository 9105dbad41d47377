//! Takes the calls and the gossip that arrive on the connections with other brokers.
//!
//! The connections run on the replication threads, which must never block. Raft's messages are handled on their group's
//! thread, where they normally arrive. All other calls may touch the disk, compute for long or start tasks, so they
//! run on the async runtime.

use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, Weak};

use bytes::Bytes;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use model::{BrokerId, Mutex};
use peer::{BoxFuture, Identity, Message};
use raft::MemberId;
use raft::transport::{Request, decode_request, encode_reply};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot};

use crate::calls::kinds;
use crate::calls::links::Links;

type Answer = BoxFuture<Result<Message, String>>;

/// A calling broker, and the number of a replication thread, or `None` for the async runtime.
type Queue = (BrokerId, Option<usize>);

const STOPPED: &str = "this broker has stopped";
const PANICKED: &str = "the call has failed because of a bug; see the log of the broker that was called";

/// The service that the connections call.
pub(crate) struct PeerService {
    /// A weak reference, since the links own the connections and could otherwise never be dropped.
    links: Weak<Links>,
    runtime: Handle,
    /// The queues of the tasks that run calls. The windows of the callers' connections bound them.
    callers: Mutex<BTreeMap<Queue, mpsc::UnboundedSender<BoxFuture>>>,
}

impl PeerService {
    /// Call this on the async runtime.
    pub(crate) fn new(links: &Arc<Links>) -> Self {
        PeerService { links: Arc::downgrade(links), runtime: Handle::current(), callers: Mutex::default() }
    }

    fn on_runtime(&self, from: BrokerId, call: impl FnOnce() -> Answer + Send + 'static) -> Answer {
        self.on_thread((from, None), &self.runtime, call)
    }

    /// Runs a call on another thread. It begins after the earlier calls of the same `queue`, and ends when the returned future
    /// is dropped.
    fn on_thread(&self, queue: Queue, thread: &Handle, call: impl FnOnce() -> Answer + Send + 'static) -> Answer {
        let (mut sender, answer) = oneshot::channel();
        let call = async move {
            // A panic must not end the task, which runs all calls of that broker.
            let call = AssertUnwindSafe(async { call().await }).catch_unwind();
            tokio::select! {
                biased;
                () = sender.closed() => {}
                answer = call => drop(sender.send(answer.unwrap_or_else(|_| Err(PANICKED.to_owned())))),
            }
        };
        let start = || {
            let (queue, calls) = mpsc::unbounded_channel();
            model::spawn_in(thread, run_calls(calls));
            queue
        };
        self.callers.lock().entry(queue).or_insert_with(start).send(Box::pin(call)).ok(); // otherwise `sender` is dropped
        Box::pin(async { answer.await.unwrap_or_else(|_| Err(STOPPED.to_owned())) })
    }

    fn serve_raft(&self, links: &Links, from: BrokerId, body: Bytes) -> Result<Answer, String> {
        let (group, to, request) = decode_request(body).ok_or("a message that this version does not know")?;
        let member =
            links.member(group).ok_or_else(|| format!("group {group} has no member on broker {}", to.broker))?;
        let copies_files = matches!(request, Request::Install(_));
        let receive = move || -> Answer {
            let reply = member.receive(to, request);
            Box::pin(async { Ok(Message::from(encode_reply(&reply.await.map_err(|err| err.to_string())?))) })
        };
        Ok(match links.thread_of(group) {
            _ if copies_files => self.on_runtime(from, receive),
            Some((number, thread)) if thread.id() != Handle::current().id() => {
                self.on_thread((from, Some(number)), thread, receive)
            }
            _ => receive(),
        })
    }
}

/// Begins calls in their order, and runs them concurrently.
async fn run_calls(mut calls: mpsc::UnboundedReceiver<BoxFuture>) {
    let mut running = FuturesUnordered::new();
    loop {
        tokio::select! {
            biased;
            Some(()) = running.next() => {}
            call = calls.recv() => match call {
                Some(call) => running.push(call),
                None => return,
            },
        }
    }
}

impl peer::Service for PeerService {
    fn serve(&self, from: &Identity, kind: u8, body: Bytes) -> Answer {
        let (caller, incarnation) = (MemberId::new(from.broker, from.directory), from.incarnation);
        let answer = self.links.upgrade().ok_or_else(|| STOPPED.to_owned()).and_then(|links| match kind {
            kinds::RAFT => self.serve_raft(&links, from.broker, body),
            _ => Ok(self.on_runtime(from.broker, move || links.serve(caller, incarnation, kind, body))),
        });
        answer.unwrap_or_else(|reason| Box::pin(async { Err(reason) }))
    }

    fn gossip(&self) -> Bytes {
        self.links.upgrade().map_or_else(Bytes::new, |links| links.gossip.lock().clone())
    }

    fn on_gossip(&self, from: &Identity, gossip: Bytes) {
        if let Some(links) = self.links.upgrade().filter(|_| !gossip.is_empty()) {
            links.conditions.note_gossip(from.broker, &gossip);
            links.leaders.note_report(from.broker, &gossip);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use super::*;

    const CALLER: BrokerId = BrokerId(2);

    fn service() -> PeerService {
        PeerService { links: Weak::new(), runtime: Handle::current(), callers: Mutex::default() }
    }

    #[tokio::test]
    async fn a_call_that_panics_fails_alone() {
        let service = service();
        assert_eq!(service.on_runtime(CALLER, || panic!("asked to")).await, Err(PANICKED.to_owned()));
        assert!(service.on_runtime(CALLER, || Box::pin(async { Ok(Message::default()) })).await.is_ok());
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn calls_begin_in_their_order_do_not_wait_for_each_other_and_end_when_given_up() {
        let (service, (begun, mut order)) = (service(), mpsc::unbounded_channel());
        let call = |number: u32| {
            let begun = begun.clone();
            service.on_runtime(CALLER, move || {
                Box::pin(async move {
                    begun.send(number).unwrap();
                    pending().await
                })
            })
        };
        let calls: Vec<Answer> = (0..1000).map(call).collect();
        for number in 0..1000 {
            assert_eq!(order.recv().await, Some(number));
        }
        drop((calls, begun));
        assert_eq!(order.recv().await, None);
    }
}
