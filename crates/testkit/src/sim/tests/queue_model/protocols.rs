//! The operations of each protocol, on a new connection to one broker.

use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use admin::Queue;
use broker::QueueProtocol;
use client::{Client, ManagementRequest, Options, Producer, ProducerOptions, QueueConnection, Record};
use model::Clock;
use queue_api::{Message, Outcome, QueueName};
use queue_spec::{Kind, Name, QueueSpec, ShareSpec, Source};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, DuplexStream};
use tokio::time::timeout;

use super::plan::{Origin, Via};
use crate::amqp::AmqpClient;
use crate::sim::fleet::{Clients, Fleet};
use crate::sim::node::Node;
use crate::sqs::SqsClient;

pub(super) const QUEUE: &str = "jobs";

/// All messages have this key where the protocol has keys, so that a compaction would remove most of them.
const KEY: &str = "key";

pub(super) type Answer<T> = Result<T, Box<dyn Error>>;

/// The clients of one broker.
pub(super) struct Protocols {
    node: Arc<Node>,
    origin: Origin,
    pub(super) client: Client,
}

impl Protocols {
    pub(super) fn new(fleet: &Arc<Fleet>, broker: usize, origin: Origin) -> Self {
        let options = Options { network: Some(Arc::new(Clients(fleet.clone()))), ..Options::default() };
        let client = Client::new(vec![fleet.addresses()[broker].parse().unwrap()], options);
        Protocols { node: fleet.nodes()[broker].clone(), origin, client }
    }

    /// Returns the name of the topic with the queue's messages.
    pub(super) fn topic(&self) -> String {
        if self.origin == Origin::Share { admin::own_topic_name(QUEUE) } else { QUEUE.to_owned() }
    }

    pub(super) async fn queue(&self) -> Answer<Queue> {
        Ok(Queue::find(&self.client, None, QUEUE).await?)
    }

    pub(super) async fn create(&self) -> Answer<()> {
        match self.origin {
            Origin::Amqp => drop(self.amqp().await?.declare(QUEUE, &[]).await?),
            Origin::AutoDelete => drop(self.http("PUT", "", json!({ "durable": true, "auto_delete": true })).await?),
            Origin::Sqs => self.sqs()?.create(json!({})).await?,
            Origin::List => {}
            Origin::Share => {
                let share =
                    ShareSpec { source: Source::Own, workers: 2, prefetch: 1, backoff: Duration::ZERO, lock: None };
                let spec = QueueSpec::new(Name::in_default_vhost(QUEUE), Kind::Share(share));
                admin::create_queue(&self.client, &QueueSpec { max_attempts: Some(10), ..spec }, false).await?;
            }
        }
        Ok(())
    }

    /// Sends a message, and succeeds if it was confirmed.
    pub(super) async fn send(&self, via: Via, body: &str, clock: &dyn Clock) -> Answer<()> {
        match via {
            Via::Kafka => {
                let topic = self.client.topic_or_create(&self.topic()).await?;
                let mut producer = Producer::start(self.client.clone(), topic, ProducerOptions::default()).await?;
                let (key, value, timestamp) = (Some(KEY.as_bytes()), Some(body.as_bytes()), Some(clock.now_ms()));
                producer.send(Record { partition: None, timestamp, key, value, headers: &[] }).await?;
                producer.flush().await?;
            }
            Via::Amqp => self.amqp().await?.publish_confirmed(QUEUE, body.as_bytes()).await?,
            Via::Sqs => drop(self.sqs()?.call("SendMessage", json!({ "MessageBody": body })).await?),
            Via::Redis => drop(self.redis(&["LPUSH", QUEUE, body]).await?),
            Via::Http => {
                let message =
                    json!({ "routing_key": QUEUE, "payload": body, "payload_encoding": "string", "properties": {} });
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

    /// Receives a message within `wait_s` seconds, and then finishes or releases it.
    pub(super) async fn receive(&self, via: Via, wait_s: u64, finishes: bool) -> Answer<Option<String>> {
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        match via {
            Via::Amqp => {
                let mut amqp = self.amqp().await?;
                let delivery = if wait_s == 0 {
                    amqp.get(QUEUE).await?
                } else {
                    amqp.consume(QUEUE, 1, false).await?;
                    timeout(Duration::from_secs(wait_s), amqp.delivery()).await.ok().transpose()?
                };
                let Some(delivery) = delivery else { return Ok(None) };
                if finishes {
                    amqp.ack(delivery.tag).await?
                } else {
                    amqp.nack(delivery.tag).await?
                }
                amqp.close().await?;
                Ok(Some(text(&delivery.body)))
            }
            Via::Sqs => {
                let mut sqs = self.sqs()?;
                let Some(message) = sqs.receive(1, 30, wait_s).await?.pop() else { return Ok(None) };
                let action = if finishes { "DeleteMessage" } else { "ChangeMessageVisibility" };
                sqs.call(action, json!({ "ReceiptHandle": message.handle, "VisibilityTimeout": 0 })).await?;
                Ok(Some(message.body))
            }
            Via::Redis if wait_s == 0 => self.redis(&["RPOP", QUEUE]).await,
            Via::Redis => self.redis(&["BRPOP", QUEUE, &wait_s.to_string()]).await,
            Via::Http => {
                let mode = format!("ack_requeue_{}", !finishes);
                let got = self.http("POST", "/get", json!({ "count": 1, "ackmode": mode, "encoding": "auto" })).await?;
                Ok(got[0]["payload"].as_str().map(str::to_owned))
            }
            Via::Cli => {
                let cli = self.cli();
                let Some(received) = cli.receive(Duration::from_secs(wait_s)).await? else { return Ok(None) };
                cli.settle(if finishes { Outcome::Done } else { Outcome::Failed }).await?;
                Ok(Some(text(&received.message.body)))
            }
            Via::Kafka => unreachable!("a read of the topic takes no message"),
        }
    }

    /// Returns the number of ready messages.
    pub(super) async fn count(&self, via: Via) -> Answer<usize> {
        let count = match via {
            Via::Amqp => Some(self.amqp().await?.count(QUEUE).await?.to_string()),
            Via::Sqs => {
                let answer = self.sqs()?.call("GetQueueAttributes", json!({ "AttributeNames": ["All"] })).await?;
                answer["Attributes"]["ApproximateNumberOfMessages"].as_str().map(str::to_owned)
            }
            Via::Redis => self.redis(&["LLEN", QUEUE]).await?,
            Via::Http => Some(self.http("GET", "", Value::Null).await?["messages_ready"].to_string()),
            Via::Cli => self.queue().await?.status(&self.client).await?.counts.ready.map(|it| it.to_string()),
            Via::Kafka => unreachable!("a topic has no count"),
        };
        Ok(count.ok_or("no count")?.parse()?)
    }

    pub(super) async fn purge(&self, via: Via) -> Answer<()> {
        match via {
            Via::Amqp => self.amqp().await?.purge(QUEUE).await?,
            Via::Sqs => drop(self.sqs()?.call("PurgeQueue", json!({})).await?),
            Via::Redis => drop(self.redis(&["DEL", QUEUE]).await?),
            Via::Http => drop(self.http("DELETE", "/contents", Value::Null).await?),
            Via::Cli => self.queue().await?.purge(&self.client).await?,
            Via::Kafka => unreachable!("a topic has no purge"),
        }
        Ok(())
    }

    fn connect(&self, protocol: QueueProtocol) -> Answer<DuplexStream> {
        Ok(self.node.connect_by(protocol).ok_or("the broker is down")?)
    }

    async fn amqp(&self) -> Answer<AmqpClient<DuplexStream>> {
        Ok(AmqpClient::open(self.connect(QueueProtocol::Amqp)?).await?)
    }

    fn sqs(&self) -> Answer<SqsClient> {
        Ok(SqsClient::new(self.connect(QueueProtocol::Sqs)?, QUEUE))
    }

    fn cli(&self) -> QueueConnection {
        QueueConnection::new(&self.client, QueueName { vhost: "/".to_owned(), name: QUEUE.to_owned() })
    }

    /// Sends a request about the queue to the management API.
    async fn http(&self, method: &str, suffix: &str, body: Value) -> Answer<Value> {
        self.manage(method, &format!("queues/%2F/{QUEUE}{suffix}"), body).await
    }

    async fn manage(&self, method: &str, target: &str, body: Value) -> Answer<Value> {
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let request = ManagementRequest { method: method.to_owned(), target: target.to_owned(), body: body.into() };
        let response = self.client.management(request).await?.ok_or("no management API")?;
        let body = serde_json::from_slice(&response.body).unwrap_or_default();
        if response.status < 300 { Ok(body) } else { Err(format!("{}: {body}", response.status).into()) }
    }

    /// Returns the last number or string of a command's reply, or `None` for a null.
    async fn redis(&self, words: &[&str]) -> Answer<Option<String>> {
        let mut stream = BufReader::new(self.connect(QueueProtocol::Redis)?);
        let strings: String = words.iter().map(|word| format!("${}\r\n{word}\r\n", word.len())).collect();
        stream.write_all(format!("*{}\r\n{strings}", words.len()).as_bytes()).await?;
        let (mut lines, mut missing, mut last) = (stream.lines(), 1, None);
        while missing > 0 {
            let line = lines.next_line().await?.ok_or("the connection was closed")?;
            missing -= 1;
            match line.split_at(1) {
                ("-", error) => return Err(error.into()),
                (_, "-1") => return Ok(None),
                ("*", count) => missing += count.parse::<u32>()?,
                ("$", _) => last = lines.next_line().await?,
                (_, number) => last = Some(number.to_owned()),
            }
        }
        Ok(last)
    }
}
