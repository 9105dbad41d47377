//! Moves the dead letters of a push queue back into it. Each is stored there before it leaves the dead-letter queue.

use amqp_routing::{Name, restore_dead_letter};
use model::Verdict;
use push_queue::{Options, QueueError};
use queue_api::Response;
use queues::{ClientError, QueueClient, Readable, Traffic};

use crate::failure::{Failure, invalid};
use crate::messages::Open;

/// The number and the size of the messages after which a request ends.
const MAX_MESSAGES: u64 = 500;
const MAX_BYTES: usize = 4 << 20;

/// The maximum number of other messages that a redrive holds to get past them.
const MAX_HELD: usize = 1_000_000;

/// A running redrive.
pub(crate) struct Redrive {
    from: Readable,
    /// The number of messages that are left of those at the start. Later ones stay, because they may have failed again.
    remaining: u64,
    /// The messages that were taken and not moved. They return to their places at the end.
    held: Vec<i64>,
}

impl Redrive {
    fn begin(client: &QueueClient, queue: &Name, from: Option<String>) -> Result<Self, Failure> {
        let topology = client.topology();
        client.check_route(&topology, &queue.sibling(""), std::slice::from_ref(&queue.name))?;
        let definition = topology.queue(queue).ok_or_else(|| ClientError::NoQueue(queue.clone()))?;
        let from = match (from, &topology.dead_letter_queues(definition)[..]) {
            (Some(from), _) => queue.sibling(from),
            (None, [only]) => (*only).clone(),
            (None, all) => {
                let names: Vec<&str> = all.iter().filter(|it| client.may_see(it)).map(|it| &*it.name).collect();
                return Err(invalid(format!("choose one of its dead-letter queues with --from: {}", names.join(", "))));
            }
        };
        Ok(Redrive { from: client.find_readable(&from)?, remaining: u64::MAX, held: Vec::new() })
    }

    pub(crate) fn return_held(self, client: &QueueClient) {
        client.settle(&self.from, self.held, Verdict::Undelivered).ok(); // a release needs no permission
    }
}

impl Open {
    pub(crate) async fn redrive(
        &mut self,
        queue: &Name,
        from: Option<String>,
        limit: u64,
    ) -> Result<Response, Failure> {
        let room = room_in(&self.client, queue).await?;
        let redrive = match &mut self.redrive {
            Some(running) => running,
            none => none.insert(Redrive::begin(&self.client, queue, from)?),
        };
        if redrive.held.len() >= MAX_HELD {
            return Err(invalid(format!(
                "{MAX_HELD} other messages are before its next dead letter; remove them first"
            )));
        }
        let mut offsets = Vec::new();
        let mut messages = Vec::new();
        let mut bytes = 0;
        let mut unreadable = Ok(());
        for _ in 0..MAX_MESSAGES {
            if redrive.remaining == 0 || offsets.len() as u64 >= limit.min(room.max(1)) || bytes >= MAX_BYTES {
                break;
            }
            let reply = match self.client.take(&redrive.from).await {
                Ok(reply) => reply,
                Err(error) => {
                    unreadable = Err(error); // those before it are still moved
                    break;
                }
            };
            redrive.remaining = reply.ready.min(redrive.remaining - u64::from(reply.delivery.is_some()));
            let Some(delivery) = reply.delivery else {
                if redrive.remaining > 0 && offsets.is_empty() {
                    return Err(invalid(format!(
                        "{} has {} more messages, of this queue or others, that wait behind earlier ones of their groups; \
                         those are in flight or from other queues, so move all with StartMessageMoveTask",
                        redrive.from.queue().name().name,
                        redrive.remaining
                    )));
                }
                break;
            };
            redrive.held.push(delivery.offset);
            if let Some(message) = restore_dead_letter(&delivery.message, &queue.name, self.client.now_ms()) {
                bytes += message.size_bytes();
                offsets.push(delivery.offset);
                messages.push(message);
            }
            if !self.client.throttle_time(Traffic::Received).is_zero() {
                break;
            }
        }
        let moved = offsets.len() as u64;
        let is_complete = redrive.remaining == 0 || moved >= limit;
        if moved > room {
            return Err(ClientError::of_queue(queue, QueueError::Full).into());
        }
        let results = self.store(queue, messages).await?;
        let stored = offsets.into_iter().zip(&results).filter(|(_, result)| result.is_ok()).map(|(offset, _)| offset);
        self.remove_dead_letters(stored.collect()).await?;
        results.into_iter().collect::<Result<(), _>>()?;
        unreadable?;
        if let Some(redrive) = self.redrive.take_if(|_| is_complete) {
            redrive.return_held(&self.client);
        }
        Ok(Response::Redriven { moved, is_complete })
    }

    /// Acknowledges messages that this request has taken from the dead-letter queue.
    async fn remove_dead_letters(&mut self, offsets: Vec<i64>) -> Result<(), Failure> {
        let Some(Redrive { from, held, .. }) = &mut self.redrive else { return Ok(()) };
        let mut recent = held.split_off(held.len().saturating_sub(MAX_MESSAGES as usize));
        recent.retain(|offset| !offsets.contains(offset));
        held.append(&mut recent);
        self.client.settle(from, offsets, Verdict::Accept)?;
        let queue = from.queue();
        self.client.flush(queue.id()).await.map_err(|error| ClientError::of_queue(queue.name(), error))?;
        Ok(())
    }
}

/// Returns the number of messages to send at once. Those beyond a length limit could become dead letters a second time.
async fn room_in(client: &QueueClient, name: &Name) -> Result<u64, Failure> {
    let queue = client.find(name)?;
    Ok(match queue.definition().map(|definition| &definition.options) {
        Some(Options { max_messages: Some(max), .. }) => max.saturating_sub(client.describe(&queue).await?.ready),
        Some(Options { max_bytes: Some(_), .. }) => 1,
        _ => MAX_MESSAGES,
    })
}
