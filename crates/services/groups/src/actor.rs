//! The task of one group coordinator. It passes requests, finished writes and timeouts to the state machine, in order,
//! and carries out the resulting replies and writes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use coordinator::{CallerId, Effects, Reply, Write, WriteId};
use futures::future::BoxFuture;
use futures::stream::FuturesOrdered;
use futures::{FutureExt, StreamExt};
use model::ErrorCode;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep_until};

use crate::service::{Command, Groups};
use crate::state_machine::StateMachine;
use crate::topics::find_deleted_topics;

/// The maximum number of groups that are checked for expired offsets at a time, so that requests do not wait for long.
const GROUPS_PER_EXPIRY: usize = 100;

/// A write in progress. Resolves to its id and result.
type PendingWrite = BoxFuture<'static, (WriteId, Result<(), ErrorCode>)>;

/// The state of a coordinator's task.
struct Actor {
    service: Arc<Groups>,
    /// The state machine.
    state: Arc<StateMachine>,
    /// The requests without a reply.
    callers: BTreeMap<CallerId, oneshot::Sender<Reply>>,
    next_caller: u64,
    /// The writes to `__consumer_offsets` that are not applied yet. The state machine gets their results in order.
    writes: FuturesOrdered<PendingWrite>,
    /// The progress of the search for expired offsets: the last group checked, and the time of the next check.
    expiry: (Option<String>, Instant),
}

fn check_interval(service: &Groups) -> Duration {
    Duration::from_millis(service.config().offsets_retention_check_interval_ms().max(1) as u64)
}

/// Coordinates groups until the term ends, the partition moves to another shard, the wall clock jumps, or the broker
/// stops.
pub(crate) async fn run(service: Arc<Groups>, state: Arc<StateMachine>, mut commands: mpsc::Receiver<Command>) {
    let expiry = (None, Instant::now() + check_interval(&service));
    let callers = BTreeMap::new();
    let writes = FuturesOrdered::new();
    let mut actor = Actor { service, state, callers, next_caller: 0, writes, expiry };
    model::spawn(find_deleted_topics(actor.service.clone(), actor.state.clone()));
    actor.coordinate(&mut commands).await;
    let effects = actor.state.end(); // only replies: all waiting clients look for the next coordinator
    actor.reply(effects);
    actor.finish_writes(&mut commands).await;
}

impl Actor {
    async fn coordinate(&mut self, commands: &mut mpsc::Receiver<Command>) {
        let here = &self.state.partition.here;
        let mut status = here.status.clone();
        let mut partitions = here.shard.view().changes();
        let stopping = self.service.clone();
        let mut stopping = std::pin::pin!(stopping.stop.requested());
        while self.state.partition.holds(&self.service) && self.state.is_on_time(&self.service) {
            let expiry = self.expiry.1;
            let deadline = self.state.next_deadline(&self.service).map_or(expiry, |deadline| deadline.min(expiry));
            let effects = tokio::select! {
                biased;
                () = &mut stopping => return,
                changed = status.changed() => match changed {
                    Ok(()) => continue,
                    Err(_) => return,
                },
                // The partition may have moved away. Members that are waiting for other members must be told
                // immediately.
                changed = partitions.changed() => match changed {
                    Ok(()) => continue,
                    Err(_) => return,
                },
                Some((id, result)) = self.writes.next() => {
                    let written = self.state.consult(&self.service, |groups, context| groups.written(context, id, result));
                    written.unwrap_or_default()
                }
                () = self.state.deletions.added() => self.forget_topics(),
                ask = commands.recv() => match ask {
                    Some(ask) => self.handle(ask),
                    None => return,
                },
                () = sleep_until(deadline) => if self.state.is_on_time(&self.service) { self.expire() } else { return; },
            };
            self.execute(effects).await;
        }
    }

    /// Waits for the writes in progress. This broker may lead again in the same term, and the next coordinator must
    /// then find all writes of this one in the store. The next coordinator is not started as long as `commands` is open.
    async fn finish_writes(&mut self, commands: &mut mpsc::Receiver<Command>) {
        loop {
            tokio::select! {
                biased;
                () = self.service.stop.requested() => return,
                written = self.writes.next() => if written.is_none() { return },
                Some(_) = commands.recv() => {} // dropped, so the client gets NOT_COORDINATOR and looks for the next one
            }
        }
    }

    fn handle(&mut self, ask: Command) -> Effects {
        let Self { service, state, callers, next_caller, .. } = self;
        let effects = state.consult(service, |groups, context| {
            if !state.partition.is_open() {
                return None; // the partition moves to another shard, whose leader coordinates from now on
            }
            // If the client has gone, nobody receives the response, and it is dropped.
            match ask {
                Command::Request(request, answer) => {
                    let caller = CallerId(*next_caller);
                    *next_caller += 1;
                    callers.insert(caller, answer);
                    return Some(groups.handle(context, caller, request));
                }
                Command::Describe(group, answer) => drop(answer.send(groups.describe(context.store, &group))),
                Command::DescribeConsumer(group, answer) => {
                    drop(answer.send(groups.describe_consumer(context.store, &group)));
                }
                Command::List(filter, answer) => drop(answer.send(groups.list(context.store, &filter))),
            }
            None
        });
        effects.flatten().unwrap_or_default()
    }

    fn forget_topics(&mut self) -> Effects {
        let is_deleted = self.state.deletions.take_all();
        let effects = self.state.consult(&self.service, |groups, context| groups.forget_topics(context, is_deleted));
        effects.unwrap_or_default()
    }

    /// Expires sessions and rebalance phases that have timed out. Periodically also looks for expired offsets.
    fn expire(&mut self) -> Effects {
        let Self { state, expiry: (after, due), .. } = self;
        let is_due = Instant::now() >= *due;
        if is_due && after.is_none() {
            // Search for deleted topics again: removing their offsets may have failed, or a commit may have followed
            // the removal.
            model::spawn(find_deleted_topics(self.service.clone(), state.clone()));
        }
        let passed = state.consult(&self.service, |groups, context| {
            let mut effects = groups.expire(context);
            let next = is_due.then(|| {
                let (more, next) = groups.expire_offsets(context, after.as_deref(), GROUPS_PER_EXPIRY);
                effects.append(more);
                next
            });
            (effects, next)
        });
        let Some((effects, next)) = passed else { return Effects::default() };
        if let Some(next) = next {
            let pause = if next.is_some() { Duration::from_millis(1) } else { check_interval(&self.service) };
            self.expiry = (next, Instant::now() + pause);
        }
        effects
    }

    /// Sends the replies, and proposes the writes in order.
    async fn execute(&mut self, effects: Effects) {
        for Write { id, records, transaction, .. } in self.reply(effects) {
            let written = self.state.partition.propose(&self.service, &records, transaction, None).await;
            self.writes.push_back(written.map(move |result| (id, result)).boxed());
        }
    }

    /// Sends the replies, and returns the writes.
    fn reply(&mut self, effects: Effects) -> Vec<Write> {
        for (caller, reply) in effects.replies {
            if let Some(waiting) = self.callers.remove(&caller) {
                drop(waiting.send(reply)); // the client may have gone
            }
        }
        effects.writes
    }
}
