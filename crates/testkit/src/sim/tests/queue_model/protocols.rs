//! The operations of each protocol, on a new connection to one broker.

use std::cell::Cell;
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use admin::Queue;
use broker::QueueProtocol;
use client::{Client, ManagementRequest, Options, QueueConnection};
use queue_api::{Message, Outcome, QueueName};
use queue_spec::{DeadLetterRoute, Kind, Name, QueueSpec, ShareSpec, Source};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, DuplexStream};
use tokio::time::timeout;

use super::plan::{Feature, Origin, Plan, TTL, Verdict, Via};
use crate::amqp::{AmqpClient, Argument};
use crate::sim::client::Context;
use crate::sim::fleet::Clients;
use crate::sim::node::Node;
use crate::sqs::SqsClient;

/// All messages have this key where the protocol has keys, so that a compaction would remove most of them.
pub(super) const KEY: &str = "key";

/// The queue or the topic for dead letters.
const DEAD: &str = "dead";

pub(super) type Answer<T> = Result<T, Box<dyn Error>>;

/// The clients of one broker.
pub(super) struct Protocols<'a> {
    pub(super) context: Context,
    node: Arc<Node>,
    plan: &'a Plan,
    pub(super) client: Client,
    /// The next connection, if it is open already.
    opened: Cell<Option<DuplexStream>>,
}

/// A message that a client has received.
pub(super) struct Held {
    pub(super) number: u64,
    pub(super) holder: Holder,
}

pub(super) enum Holder {
    /// A connection, and the delivery's tag.
    Amqp(Box<AmqpClient<DuplexStream>>, u64),
    /// A receipt handle.
    Sqs(String),
}

impl Held {
    pub(super) async fn settle(self, at: &Protocols<'_>, verdict: Verdict) -> Answer<()> {
        match self.holder {
            Holder::Amqp(mut amqp, tag) => {
                match verdict {
                    Verdict::Accept => amqp.ack(tag).await?,
                    _ => amqp.reject(tag, verdict == Verdict::Release).await?,
                }
                Ok(amqp.close().await?)
            }
            Holder::Sqs(handle) => {
                let action = if verdict == Verdict::Accept { "DeleteMessage" } else { "ChangeMessageVisibility" };
                Ok(at
                    .sqs()?
                    .call(action, json!({ "ReceiptHandle": handle, "VisibilityTimeout": 0 }))
                    .await
                    .map(drop)?)
            }
        }
    }
}

/// Returns the number in a message's body, or 0, which no confirmed message has.
pub(super) fn number_of(body: &[u8]) -> u64 {
    String::from_utf8_lossy(body).parse().unwrap_or(0)
}

impl<'a> Protocols<'a> {
    pub(super) fn new(context: &Context, broker: usize, plan: &'a Plan) -> Self {
        let fleet = &context.fleet;
        let (network, clock) = (Arc::new(Clients(fleet.clone())), context.world.clock.clone());
        let options = Options { network: Some(network), clock, ..Options::default() };
        let client = Client::new(vec![fleet.addresses()[broker].parse().unwrap()], options);
        Protocols {
            context: context.clone(),
            node: fleet.nodes()[broker].clone(),
            plan,
            client,
            opened: Cell::default(),
        }
    }

    /// Opens the connection for the next operation now.
    pub(super) fn connected_by(self, via: Via) -> Self {
        let protocol = match via {
            Via::Amqp => QueueProtocol::Amqp,
            Via::Sqs => QueueProtocol::Sqs,
            _ => QueueProtocol::Redis,
        };
        self.opened.set(self.node.connect_by(protocol));
        self
    }

    pub(super) fn name(&self) -> &'static str {
        if self.plan.has(Feature::OddName) { "shop:jobs" } else { "jobs" }
    }

    /// Returns the name of the topic with the queue's messages.
    pub(super) fn topic(&self) -> String {
        match self.plan.origin {
            Origin::Share => admin::own_topic_name(self.name()),
            _ => Name::in_default_vhost(self.name()).topic_name().to_string(),
        }
    }

    /// Returns the name of the group with the queue's progress.
    pub(super) fn group(&self) -> String {
        if self.plan.origin == Origin::Share { self.name().to_owned() } else { format!("queue:{}", self.topic()) }
    }

    pub(super) async fn queue(&self) -> Answer<Queue> {
        Ok(Queue::find(&self.client, None, self.name()).await?)
    }

    pub(super) async fn create(&self) -> Answer<()> {
        let (has_ttl, has_dead_letters) = (self.plan.has(Feature::Ttl), self.plan.has(Feature::DeadLetters));
        match self.plan.origin {
            Origin::Amqp => {
                let (mut amqp, mut arguments) = (self.amqp().await?, Vec::new());
                arguments.extend(has_ttl.then_some(("x-message-ttl", Argument::Int(TTL.as_millis() as i32))));
                if has_dead_letters {
                    amqp.declare(DEAD, &[]).await?;
                    arguments.push(("x-dead-letter-exchange", Argument::Text("")));
                    arguments.push(("x-dead-letter-routing-key", Argument::Text(DEAD)));
                }
                amqp.declare(self.name(), &arguments).await?;
            }
            Origin::AutoDelete => drop(self.http("PUT", "", json!({ "durable": true, "auto_delete": true })).await?),
            Origin::Sqs => {
                let mut attributes = json!({});
                if has_ttl {
                    attributes["MessageRetentionPeriod"] = TTL.as_secs().to_string().into();
                }
                if has_dead_letters {
                    SqsClient::new(self.connect(QueueProtocol::Sqs)?, DEAD).create(json!({})).await?;
                    let target = format!("arn:aws:sqs:us-east-1:000000000000:{DEAD}");
                    let policy = json!({ "deadLetterTargetArn": target, "maxReceiveCount": 10 });
                    attributes["RedrivePolicy"] = policy.to_string().into();
                }
                self.sqs()?.create(attributes).await?;
            }
            Origin::List => {}
            Origin::Share => {
                let share =
                    ShareSpec { source: Source::Own, workers: 2, prefetch: 1, backoff: Duration::ZERO, lock: None };
                let spec = QueueSpec {
                    max_attempts: Some(10),
                    dead_letters: has_dead_letters.then(|| DeadLetterRoute::Topic(DEAD.to_owned())),
                    ..QueueSpec::new(Name::in_default_vhost(self.name()), Kind::Share(share))
                };
                admin::create_queue(&self.client, &spec, true).await?;
            }
        }
        Ok(())
    }

    pub(super) async fn delete(&self) -> Answer<()> {
        Ok(self.queue().await?.delete(&self.client).await?)
    }

    /// Sends a message, and succeeds if it was confirmed.
    pub(super) async fn send(&self, via: Via, number: u64) -> Answer<()> {
        let (name, body) = (self.name(), &*number.to_string());
        match via {
            Via::Kafka | Via::ShareGroup => self.produce(body).await?,
            Via::Amqp => self.amqp().await?.publish_confirmed(name, body.as_bytes()).await?,
            Via::Sqs => drop(self.sqs()?.call("SendMessage", json!({ "MessageBody": body })).await?),
            Via::Redis => drop(self.redis(&["LPUSH", name, body]).await?),
            Via::Http => {
                let message =
                    json!({ "routing_key": name, "payload": body, "payload_encoding": "string", "properties": {} });
                let answer = self.manage("POST", "exchanges/%2F/amq.default/publish", message).await?;
                (answer["routed"] == true).then_some(()).ok_or("not routed")?;
            }
            Via::Cli => {
                let (key, body) = (KEY.as_bytes().to_vec().into(), body.as_bytes().to_vec().into());
                self.cli().send(vec![Message { key, body, headers: Vec::new() }]).await?;
            }
        }
        Ok(())
    }

    /// Receives a message by AMQP or SQS within `wait_s` seconds.
    pub(super) async fn hold(&self, via: Via, wait_s: u64) -> Answer<Option<Held>> {
        if via == Via::Sqs {
            let message = self.sqs()?.receive(1, 12 * 3600, wait_s).await?.pop();
            return Ok(message.map(|it| Held { number: number_of(it.body.as_bytes()), holder: Holder::Sqs(it.handle) }));
        }
        let mut amqp = self.amqp().await?;
        let delivery = if wait_s == 0 {
            amqp.get(self.name()).await?
        } else {
            amqp.consume(self.name(), 1, false).await?;
            timeout(Duration::from_secs(wait_s), amqp.delivery()).await.ok().transpose()?
        };
        let Some(delivery) = delivery else { return Ok(amqp.close().await.map(|()| None)?) };
        Ok(Some(Held { number: number_of(&delivery.body), holder: Holder::Amqp(Box::new(amqp), delivery.tag) }))
    }

    /// Receives a message within `wait_s` seconds, and settles it. Returns its number.
    pub(super) async fn receive(&self, via: Via, wait_s: u64, verdict: Verdict) -> Answer<Option<u64>> {
        let parse = |body: Option<String>| body.map(|body| number_of(body.as_bytes()));
        match via {
            Via::Amqp | Via::Sqs => {
                let Some(held @ Held { number, .. }) = self.hold(via, wait_s).await? else { return Ok(None) };
                held.settle(self, verdict).await.map(|()| Some(number))
            }
            Via::Redis if wait_s == 0 => self.redis(&["RPOP", self.name()]).await.map(parse),
            Via::Redis => self.redis(&["BRPOP", self.name(), &wait_s.to_string()]).await.map(parse),
            Via::Http => {
                let mode = match verdict {
                    Verdict::Accept => "ack_requeue_false",
                    Verdict::Release => "ack_requeue_true",
                    Verdict::Reject => "reject_requeue_false",
                };
                let got = self.http("POST", "/get", json!({ "count": 1, "ackmode": mode, "encoding": "auto" })).await?;
                Ok(parse(got[0]["payload"].as_str().map(str::to_owned)))
            }
            Via::Cli => {
                let cli = self.cli();
                let Some(received) = cli.receive(Duration::from_secs(wait_s)).await? else { return Ok(None) };
                cli.settle(if verdict == Verdict::Accept { Outcome::Done } else { Outcome::Failed }).await?;
                Ok(Some(number_of(&received.message.body)))
            }
            Via::Kafka => self.work_on_lane().await,
            Via::ShareGroup => self.work_in_share_group(verdict).await,
        }
    }

    /// Returns the number of the values that `LRANGE` shows.
    pub(super) async fn range(&self) -> Answer<usize> {
        Ok(self.redis_values(&["LRANGE", self.name(), "0", "-1"]).await?.len())
    }

    /// Returns the number of ready messages.
    pub(super) async fn count(&self, via: Via) -> Answer<usize> {
        let count = match via {
            Via::Amqp => Some(self.amqp().await?.count(self.name()).await?.to_string()),
            Via::Sqs => {
                let answer = self.sqs()?.call("GetQueueAttributes", json!({ "AttributeNames": ["All"] })).await?;
                answer["Attributes"]["ApproximateNumberOfMessages"].as_str().map(str::to_owned)
            }
            Via::Redis => self.redis(&["LLEN", self.name()]).await?,
            Via::Http => Some(self.http("GET", "", Value::Null).await?["messages_ready"].to_string()),
            Via::Cli => self.queue().await?.status(&self.client).await?.counts.ready.map(|it| it.to_string()),
            Via::Kafka | Via::ShareGroup => unreachable!("a topic has no count"),
        };
        Ok(count.ok_or("no count")?.parse()?)
    }

    pub(super) async fn purge(&self, via: Via) -> Answer<()> {
        match via {
            Via::Amqp => self.amqp().await?.purge(self.name()).await?,
            Via::Sqs => drop(self.sqs()?.call("PurgeQueue", json!({})).await?),
            Via::Redis => drop(self.redis(&["DEL", self.name()]).await?),
            Via::Http => drop(self.http("DELETE", "/contents", Value::Null).await?),
            Via::Cli => self.queue().await?.purge(&self.client).await?,
            Via::Kafka | Via::ShareGroup => unreachable!("a topic has no purge"),
        }
        Ok(())
    }

    fn connect(&self, protocol: QueueProtocol) -> Answer<DuplexStream> {
        Ok(self.opened.take().or_else(|| self.node.connect_by(protocol)).ok_or("the broker is down")?)
    }

    pub(super) async fn amqp(&self) -> Answer<AmqpClient<DuplexStream>> {
        Ok(AmqpClient::open(self.connect(QueueProtocol::Amqp)?).await?)
    }

    pub(super) fn sqs(&self) -> Answer<SqsClient> {
        Ok(SqsClient::new(self.connect(QueueProtocol::Sqs)?, self.name()))
    }

    fn cli(&self) -> QueueConnection {
        QueueConnection::new(&self.client, QueueName { vhost: "/".to_owned(), name: self.name().to_owned() })
    }

    /// Sends a request about the queue to the management API.
    async fn http(&self, method: &str, suffix: &str, body: Value) -> Answer<Value> {
        self.manage(method, &format!("queues/%2F/{}{suffix}", self.name()), body).await
    }

    async fn manage(&self, method: &str, target: &str, body: Value) -> Answer<Value> {
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let request = ManagementRequest { method: method.to_owned(), target: target.to_owned(), body: body.into() };
        let response = self.client.management(request).await?.ok_or("no management API")?;
        let body = serde_json::from_slice(&response.body).unwrap_or_default();
        if response.status < 300 { Ok(body) } else { Err(format!("{}: {body}", response.status).into()) }
    }

    /// Returns the last number or string of a command's reply, or `None` for a null.
    pub(super) async fn redis(&self, words: &[&str]) -> Answer<Option<String>> {
        Ok(self.redis_values(words).await?.pop())
    }

    async fn redis_values(&self, words: &[&str]) -> Answer<Vec<String>> {
        let mut stream = BufReader::new(self.connect(QueueProtocol::Redis)?);
        let strings: String = words.iter().map(|word| format!("${}\r\n{word}\r\n", word.len())).collect();
        stream.write_all(format!("*{}\r\n{strings}", words.len()).as_bytes()).await?;
        let (mut lines, mut missing, mut values) = (stream.lines(), 1, Vec::new());
        while missing > 0 {
            let line = lines.next_line().await?.ok_or("the connection was closed")?;
            missing -= 1;
            match line.split_at(1) {
                ("-", error) => return Err(error.into()),
                (_, "-1") => {}
                ("*", count) => missing += count.parse::<u32>()?,
                ("$", _) => values.extend(lines.next_line().await?),
                (_, number) => values.push(number.to_owned()),
            }
        }
        Ok(values)
    }
}
