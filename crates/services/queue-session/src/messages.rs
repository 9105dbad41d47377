//! Sends, receives and settles messages for one connection.

use std::sync::Arc;
use std::time::Duration;

use access::Client;
use amqp_routing::Name;
use model::{ErrorCode, Verdict};
use push_queue::{Consumer, ConsumerId, Credit, Delivery, Message, Notice};
use queue_api::{ByteBuf, Outcome, QueueName, Received, Request, Response, SESSION_TIMEOUT};
use queues::{ClientError, Notices, QueueClient, Queues, Readable, SessionConsumer, Traffic, Unavailable};
use tokio::time::timeout;

use crate::failure::{Failure, invalid};
use crate::redrive::Redrive;

/// The longest wait for a message.
const MAX_WAIT: Duration = Duration::from_secs(20);

/// The state of a connection that has used a queue.
pub(crate) struct Open {
    service: Arc<Queues>,
    pub(crate) client: QueueClient,
    notices: Notices,
    source: Option<Source>,
    pub(crate) redrive: Option<Redrive>,
}

/// The queue from which a connection receives.
struct Source {
    readable: Readable,
    consumer: Option<ConsumerId>,
    /// The number of messages that the consumer may get, and that it has got.
    granted: u64,
    delivered: u64,
    held: Option<i64>,
}

impl Open {
    pub(crate) async fn connect(service: &Arc<Queues>, caller: Client<'_>) -> Result<Self, Failure> {
        let (client, notices) = service.connect(caller.peer.clone(), caller.id.map(str::to_owned)).await?;
        Ok(Open { service: service.clone(), client, notices, source: None, redrive: None })
    }

    /// Returns true if the connection receives from a queue that takes its messages back by itself.
    pub(crate) fn has_locks(&self) -> bool {
        self.source.as_ref().is_some_and(|source| self.client.lock_ms(&source.readable).is_some())
    }

    pub(crate) async fn answer(&mut self, request: Request) -> Result<Response, Failure> {
        let wait_ms = self.throttle_time(&request).as_millis() as u64;
        if wait_ms > 0 {
            return Ok(Response::Throttled { wait_ms });
        }
        match request {
            Request::Send(queue, messages) => self.send(name_of(queue), &messages).await?,
            Request::Receive { queue, wait_ms } => {
                let received = self.receive(name_of(queue), Duration::from_millis(wait_ms).min(MAX_WAIT)).await?;
                return Ok(received.map_or(Response::Done, Response::Received));
            }
            Request::Extend => {
                let (readable, offset) = self.held()?;
                // The message stays held, because its verdict may still count.
                if let Err(error) = self.client.extend(readable, offset).await {
                    return Ok(Response::Failed {
                        code: ErrorCode::InvalidRecordState.code(),
                        reason: error.to_string(),
                    });
                }
            }
            Request::Settle(outcome) => self.settle(outcome).await?,
            Request::Redrive { queue, from, limit } => return self.redrive(&name_of(queue), from, limit).await,
            Request::Lock(_)
            | Request::CreateShareQueue(_)
            | Request::DeleteShareQueue(_)
            | Request::IsReadByQueue(_) => {
                return Err(invalid("this request needs a connection that uses no queue"));
            }
        }
        Ok(Response::Done)
    }

    async fn send(&mut self, queue: Name, messages: &[queue_api::Message]) -> Result<(), Failure> {
        let now_ms = self.client.now_ms();
        let build = |queue_api::Message { key, body, headers }: &queue_api::Message| {
            Message::new(now_ms, key, body, headers.iter().map(|(name, value)| (&name[..], &value[..])))
        };
        self.store(&queue, messages.iter().map(build).collect()).await?.into_iter().collect()
    }

    /// Adds messages to a queue. Returns the result of each one, when all are durable or have failed.
    pub(crate) async fn store(
        &mut self,
        queue: &Name,
        messages: Vec<Message>,
    ) -> Result<Vec<Result<(), Failure>>, Failure> {
        if self.source.is_some() {
            return Err(invalid("a connection that receives can't send"));
        }
        let routed = messages.iter().map(|message| self.client.route_to(queue, message)).collect::<Result<_, _>>()?;
        let results = self.client.store(&mut self.notices, routed).await.into_iter();
        Ok(results.map(|result| result.map(drop).map_err(|error| ClientError::of_queue(queue, error).into())).collect())
    }

    async fn receive(&mut self, queue: Name, wait: Duration) -> Result<Option<Received>, Failure> {
        let Open { service, client, notices, source, .. } = self;
        let source = match source {
            Some(source) => source,
            None => source.insert(Source {
                readable: client.find_readable(&queue)?,
                consumer: None,
                granted: 0,
                delivered: 0,
                held: None,
            }),
        };
        if source.held.is_some() || *source.readable.queue().name() != queue {
            return Err(invalid("a connection receives from one queue, and holds one message at a time"));
        }
        if wait.is_zero() && source.consumer.is_none() {
            let delivery = client.take(&source.readable).await?.delivery;
            return Ok(delivery.map(|delivery| source.hold(client, &delivery)));
        }
        let consumer = source.consumer.unwrap_or_else(|| client.new_consumer_id());
        if source.consumer.replace(consumer).is_none() {
            let address = client.client().peer.address;
            let listed = SessionConsumer { queue: queue.clone(), address, member: service.relay_member(consumer) };
            service.session_consumers.lock().insert(consumer, listed);
            client.subscribe(&source.readable, Consumer::waiter(consumer)).await?;
        }
        source.granted = source.delivered + 1;
        client.grant(source.readable.queue().id(), consumer, Credit { messages: source.granted, bytes: u64::MAX });
        let notice = tokio::select! {
            biased;
            error = client.revoked() => return Err(error.into()),
            notice = timeout(wait, notices.recv()) => notice.ok().flatten(),
        };
        match notice {
            Some(Notice::Delivery(_, held)) => {
                source.delivered += 1;
                match client.receive(&source.readable, &held) {
                    Ok(delivery) => Ok(Some(source.hold(client, delivery))),
                    Err(error) => {
                        client.return_unopened(held);
                        Err(error.into())
                    }
                }
            }
            Some(Notice::Cancelled(_)) => Err(ClientError::NoQueue(queue).into()),
            Some(Notice::Lost) => Err(ClientError::from(Unavailable::Isolated).into()),
            _ => Ok(None),
        }
    }

    async fn settle(&mut self, outcome: Outcome) -> Result<(), Failure> {
        let (readable, offset) = self.held()?;
        let verdict = match outcome {
            Outcome::Done => Verdict::Accept,
            Outcome::Failed => Verdict::Release,
            Outcome::NotStarted => Verdict::Undelivered,
        };
        self.client.settle(readable, vec![offset], verdict)?;
        let queue = readable.queue();
        self.client.flush(queue.id()).await.map_err(|error| ClientError::of_queue(queue.name(), error))?;
        if let Some(source) = &mut self.source {
            source.held = None;
        }
        Ok(())
    }

    fn held(&self) -> Result<(&Readable, i64), Failure> {
        let held = self.source.as_ref().and_then(|source| Some((&source.readable, source.held?)));
        held.ok_or_else(|| {
            Failure(
                ErrorCode::InvalidRecordState,
                format!("its connection has ended, or was silent for {} s", SESSION_TIMEOUT.as_secs()),
            )
        })
    }

    /// A pause must not outlast a lock. So it comes before a message is taken, and never while one is held or on its way.
    fn throttle_time(&self, request: &Request) -> Duration {
        let of = |traffic| self.client.throttle_time(traffic);
        match request {
            Request::Send(..) => of(Traffic::Sent),
            Request::Receive { .. } if self.source.as_ref().is_none_or(|it| it.granted == it.delivered) => {
                of(Traffic::Received)
            }
            Request::Redrive { .. } => of(Traffic::Sent).max(of(Traffic::Received)),
            _ => Duration::ZERO,
        }
    }
}

impl Drop for Open {
    /// A message that has arrived after the last request must not use up an attempt.
    fn drop(&mut self) {
        if let Some(redrive) = self.redrive.take() {
            redrive.return_held(&self.client);
        }
        if let Some(consumer) = self.source.as_ref().and_then(|source| source.consumer) {
            self.service.session_consumers.lock().remove(&consumer);
        }
        self.notices.close();
        while let Ok(notice) = self.notices.try_recv() {
            if let Notice::Delivery(_, held) = notice {
                self.client.return_unopened(held);
            }
        }
    }
}

impl Source {
    fn hold(&mut self, client: &QueueClient, delivery: &Delivery) -> Received {
        self.held = Some(delivery.offset);
        let message = &delivery.message;
        let headers = message.headers().filter(|(name, _)| !amqp_routing::is_encoded_header(name));
        let headers = headers.map(|(name, value)| (ByteBuf::from(name), ByteBuf::from(value))).collect();
        Received {
            message: queue_api::Message {
                key: ByteBuf::from(message.key()),
                body: ByteBuf::from(message.body()),
                headers,
            },
            attempt: delivery.releases.saturating_add(delivery.returns).saturating_add(1),
            lock_ms: client.lock_ms(&self.readable),
        }
    }
}

fn name_of(QueueName { vhost, name }: QueueName) -> Name {
    Name { vhost: vhost.into(), name: name.into() }
}
