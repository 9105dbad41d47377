//! `tidelog queue create`: makes a queue for the records of a topic.

use std::time::Duration;

use admin::{AmqpQueue, create_queue, own_topic_name, parse_duration};
use clap::{Args, ValueEnum};
use client::Client;
use queue_spec::{DeadLetterRoute, Kind, Name, QueueSpec, ShareSpec, Source};
use serde_json::json;

use super::super::Failure;
use super::super::connect::Connect;
use super::super::output::{Output, count};

/// Arguments of `tidelog queue create`.
#[derive(Args)]
pub struct Create {
    /// Name of the queue: the topic that workers read
    queue: String,
    /// The source topic, whose records the queue delivers [default: a new topic, QUEUE-messages]
    #[arg(long, value_name = "TOPIC")]
    topic: Option<String>,
    /// Maximum number of workers that can hold records at the same time
    #[arg(long, value_name = "N", default_value_t = ShareSpec::DEFAULT_WORKERS, value_parser = clap::value_parser!(i32).range(1..=10_000))]
    workers: i32,
    /// Maximum delivery attempts for a record, from 2 to the broker's limit, usually 10. After the last one, the record
    /// becomes a dead letter
    #[arg(long, value_name = "N", default_value_t = ShareSpec::DEFAULT_ATTEMPTS, value_parser = clap::value_parser!(u64).range(2..=25))]
    attempts: u64,
    /// Dead-letter topic for the records that were not processed; it is created if it does not exist [default:
    /// QUEUE-dead]
    #[arg(long, value_name = "TOPIC")]
    dead_letters: Option<String>,
    /// Drop the records that were not processed, instead of keeping them as dead letters
    #[arg(long, conflicts_with = "dead_letters")]
    no_dead_letters: bool,
    /// Backoff before the second delivery attempt. It doubles with each attempt [default: 5s]
    #[arg(long, value_name = "TIME", value_parser = parse_duration, visible_alias = "pause")]
    backoff: Option<Duration>,
    /// Time for which a record is locked for its worker, before another worker gets it; at least 15s [default: 30s]
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    lock: Option<Duration>,
    /// Has no effect, and is accepted for older scripts. Every new queue honours the header queue.delay.ms
    #[arg(long = "delays", hide = true)]
    _delays: bool,
    /// Order in which records are delivered
    #[arg(long, value_enum, default_value_t = Order::Log)]
    order: Order,
    /// Number of records that a worker gets before it acknowledges one. Increase it for clients that commit at
    /// intervals
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(i32).range(1..=10_000))]
    prefetch: i32,
    /// Also deliver the records that are already in the topic
    #[arg(long)]
    from_beginning: bool,
    /// Succeed if the queue already exists for this topic
    #[arg(long)]
    if_not_exists: bool,
    /// Create a permanent list for Redis clients instead, or make an existing list permanent. AMQP and SQS clients can use it too
    #[arg(long, conflicts_with_all = ["topic", "workers", "attempts", "dead_letters", "no_dead_letters", "backoff", "lock",
        "order", "prefetch", "from_beginning"])]
    list: bool,
    /// Redis database of the list [default: 0]
    #[arg(long = "database", value_name = "N", requires = "list", value_parser = parse_database)]
    vhost: Option<String>,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    pub(super) connect: Connect,
}

/// The values of `queue.order`.
#[derive(Clone, Copy, ValueEnum)]
enum Order {
    /// In the order in which they were written
    Log,
    /// One record at a time per key, in order
    Key,
    /// Records with a higher queue.priority header first
    Priority,
}

impl From<Order> for queue_spec::Order {
    fn from(order: Order) -> Self {
        match order {
            Order::Log => Self::Arrival,
            Order::Key => Self::Key,
            Order::Priority => Self::SHARE_PRIORITY,
        }
    }
}

impl Create {
    pub(super) async fn run(&self, client: Client) -> Result<(), Failure> {
        if self.list {
            return self.declare_list(&client).await;
        }
        let queue = &self.queue;
        let topic = self.topic.clone().unwrap_or_else(|| own_topic_name(queue));
        let dead_letters = self
            .dead_letters
            .clone()
            .or_else(|| (!self.no_dead_letters).then(|| ShareSpec::default_dead_letters(queue)));
        let mut report = self.output.step_report();
        if !create_queue(&client, &self.spec(dead_letters.clone()), self.if_not_exists).await? {
            let line = format!("{queue} exists, and delivers the records of {topic}");
            report.step(&line, json!({ "queue": queue, "topic": topic, "created": false }))?;
            return report.end(Ok(()));
        }
        let workers = count(self.workers, "worker");
        // The queue's share group has the queue's name, and clients give a confusing error for a group of the wrong
        // type.
        let mut line = format!(
            "created {queue}, which delivers the records of {topic} to up to {workers}; they share one consumer \
             group, with any name except {queue}"
        );
        if let Some(letters) = &dead_letters {
            line += &format!("\nrecords that fail {} times are kept in {letters}", self.attempts);
        }
        let created = json!({
            "queue": queue, "topic": topic, "workers": self.workers, "created": true, "dead_letters": dead_letters
        });
        report.step(&line, created)?;
        report.end(Ok(()))
    }

    async fn declare_list(&self, client: &Client) -> Result<(), Failure> {
        let queue = &self.queue;
        let vhost = self.vhost.as_deref().unwrap_or("/");
        if AmqpQueue::declare(client, vhost, queue).await?.is_none() {
            return Err(format!("{queue} is a queue for Kafka clients, which is no list; choose another name").into());
        }
        let mut report = self.output.step_report();
        report.step(
            &format!("{queue} is a list that stays when it is empty"),
            json!({ "queue": queue, "vhost": vhost }),
        )?;
        report.end(Ok(()))
    }

    fn spec(&self, dead_letters: Option<String>) -> QueueSpec {
        let Create { workers, prefetch, backoff, lock, from_beginning, .. } = *self;
        let backoff = backoff.unwrap_or(ShareSpec::DEFAULT_BACKOFF);
        let source = self.topic.clone().map_or(Source::Own, |name| Source::Topic { name, from_beginning });
        QueueSpec {
            name: Name::in_default_vhost(&self.queue),
            order: self.order.into(),
            max_attempts: Some(self.attempts),
            dead_letters: dead_letters.map(DeadLetterRoute::Topic),
            kind: Kind::Share(ShareSpec { source, workers, prefetch, backoff, lock }),
        }
    }
}

fn parse_database(number: &str) -> Result<String, &'static str> {
    let vhost = number.parse().ok().and_then(amqp_routing::vhost_of_database);
    vhost.map(|vhost| vhost.to_string()).ok_or("must be a number from 0 to 15")
}
