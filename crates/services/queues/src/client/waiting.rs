//! Waits for the first message of several lists. The client is a consumer of each meanwhile, with credit for one message.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::{Pin, pin};

use amqp_routing::Name;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use push_queue::{Consumer, ConsumerId, Credit, End, Held, Notice, QueueError, Request, Selected};
use tokio::time::sleep;

use super::error::ClientError;
use super::lists::{DELETION_BACKOFF, Popped};
use super::receive::Readable;
use super::{Notices, QueueClient};

/// The list of each consumer.
type Consumers = BTreeMap<ConsumerId, Readable>;

/// The end of a wait.
enum Outcome {
    Delivered(Popped),
    GivenUp,
    /// A list was deleted and may be created again, or its topic has appeared.
    Deleted,
}

impl QueueClient {
    /// Takes a message from the first list that has one, or waits for one until `give_up` returns. Don't cancel it in another way.
    /// The client must expect no other notices.
    pub async fn pop_first(
        &self,
        notices: &mut Notices,
        names: &[Name],
        from: End,
        give_up: impl Future<Output = ()> + Send,
    ) -> Result<Option<Popped>, ClientError> {
        let mut give_up = pin!(give_up);
        loop {
            for name in names {
                if let Some(popped) = self.pop(name, from, 1).await? {
                    return Ok(Some(popped));
                }
            }
            let mut consumers = Consumers::new();
            let outcome = self.await_delivery(notices, names, &mut consumers, give_up.as_mut()).await;
            let outcome = self.end_wait(notices, &consumers, from, outcome).await;
            match outcome? {
                Outcome::Delivered(popped) => return Ok(Some(popped)),
                Outcome::GivenUp => return Ok(None),
                Outcome::Deleted => sleep(DELETION_BACKOFF).await,
            }
        }
    }

    /// Subscribes to each list as soon as it exists.
    async fn await_delivery(
        &self,
        notices: &mut Notices,
        names: &[Name],
        consumers: &mut Consumers,
        mut give_up: Pin<&mut (dyn Future<Output = ()> + Send)>,
    ) -> Result<Outcome, ClientError> {
        let mut appearing = FuturesUnordered::new();
        for name in BTreeSet::from_iter(names) {
            appearing.push(
                self.service
                    .wait_for_queue(name, |image| self.may_adopt(image, name))
                    .map(move |waiter| (name, waiter)),
            );
        }
        let mut subscribing = FuturesUnordered::new();
        loop {
            tokio::select! {
                biased;
                () = &mut give_up => return Ok(Outcome::GivenUp),
                Some((name, _waiter)) = appearing.next() => {
                    let Some(list) = self.readable_list(name)? else { return Ok(Outcome::Deleted) };
                    let limit = Credit { messages: 1, bytes: u64::MAX };
                    let consumer = Consumer { limit, ..Consumer::waiter(self.new_consumer_id()) };
                    let queue = list.queue().id;
                    consumers.insert(consumer.id, list);
                    subscribing.push(self.request(queue, Request::Subscribe(consumer)).map(move |reply| (name, reply)));
                }
                Some((name, reply)) = subscribing.next() => match reply {
                    Ok(_) => {}
                    Err(QueueError::Deleted) => return Ok(Outcome::Deleted),
                    Err(error) => return Err(ClientError::Queue(name.clone(), error)),
                },
                Some(notice) = notices.recv() => match notice {
                    Notice::Delivery(consumer, held) => return self.open(&consumers[&consumer], held).map(Outcome::Delivered),
                    Notice::Cancelled(_) => return Ok(Outcome::Deleted),
                    _ => {}
                },
            }
        }
    }

    fn open(&self, list: &Readable, held: Held) -> Result<Popped, ClientError> {
        let opened = self.receive(list, &held).and_then(|delivery| {
            let selected = Selected { held: vec![delivery.offset], messages: vec![delivery.message.clone()] };
            Ok(Popped { from: self.readable(list.queue().clone())?, selected })
        });
        opened.inspect_err(|_| self.return_unopened(held))
    }

    /// Removes the consumers, and returns their surplus messages. Fails if the delivered one was not at the wanted end.
    async fn end_wait(
        &self,
        notices: &mut Notices,
        consumers: &Consumers,
        from: End,
        mut outcome: Result<Outcome, ClientError>,
    ) -> Result<Outcome, ClientError> {
        let mut requests = Vec::new();
        for (consumer, list) in consumers {
            requests.push(self.unsubscribe(list.queue().id, *consumer));
        }
        let replies = join_all(requests).await;
        while let Ok(notice) = notices.try_recv() {
            let Notice::Delivery(consumer, held) = notice else { continue };
            if let Ok(Outcome::GivenUp | Outcome::Deleted) = outcome {
                // Other clients have seen it leave the list, and may have taken the next one.
                outcome = self.open(&consumers[&consumer], held).map(Outcome::Delivered);
            } else {
                self.return_unopened(held);
                self.await_deliveries(&consumers[&consumer]).await.ok();
            }
        }
        let Ok(Outcome::Delivered(popped)) = outcome else { return outcome };
        let is_stack = consumers.values().zip(replies).any(|(list, reply)| {
            list.queue().id == popped.from.queue().id && reply.is_ok_and(|it| it.ready > 0 && it.push_end == Some(from))
        });
        if is_stack {
            let error = ClientError::Queue(popped.name().clone(), QueueError::WrongEnd(from));
            self.put_back(popped).await.ok();
            return Err(error);
        }
        Ok(Outcome::Delivered(popped))
    }
}
