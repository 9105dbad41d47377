//! The figures of a queue of any kind, which the list and the queue's page both show.

use admin::{ConnectedWorkers, MessageCounts, Queue, QueueStatus};
use client::{Client, OffsetAt, SharePartition};
use futures::future::join_all;
use serde::Serialize;

use crate::web::History;
use crate::web::format::now_ms;
use crate::web::urls::{part, queue_url};

#[derive(Serialize)]
pub(super) struct Figures {
    /// The virtual host of an AMQP queue.
    pub(super) vhost: Option<String>,
    /// The URL of the queue's page.
    pub(super) url: String,
    pub(super) topics: Vec<String>,
    /// The maximum number of Kafka consumers. Only a queue from `tidelog queue create` has one.
    pub(super) workers: Option<usize>,
    pub(super) connected_workers: Option<u64>,
    #[serde(flatten)]
    pub(super) counts: MessageCounts,
    /// The age of the oldest unfinished message.
    pub(super) oldest_ms: Option<i64>,
    pub(super) written_per_second: Option<f64>,
    pub(super) finished_per_second: Option<f64>,
    /// The URL of the record browser at the oldest unfinished message. `None` if there is none, or if it is in no topic.
    pub(super) peek: Option<String>,
}

impl Figures {
    pub(super) async fn of(
        client: &Client,
        history: &History,
        queue: &Queue,
        status: &QueueStatus,
        connected: &ConnectedWorkers,
    ) -> Self {
        let (written_per_second, finished_per_second) = rates(client, history, queue, status).await.unzip();
        // Apache Kafka does not report the age of records.
        let unfinished = || status.partitions.iter().find(|partition| partition.lag > Some(0));
        Figures {
            vhost: queue.vhost().map(str::to_owned),
            url: queue_url(queue),
            topics: status.topics.clone(),
            workers: status.max_workers,
            connected_workers: connected.count(queue, status),
            counts: status.counts,
            oldest_ms: status.oldest().map(|(since_ms, _)| (now_ms() - since_ms).max(0)),
            written_per_second,
            finished_per_second,
            peek: status.oldest().map(|(_, partition)| partition).or_else(unfinished).map(peek_url),
        }
    }
}

/// Returns the URL of the record browser at the first unfinished message of a partition. The browser reads the topic
/// and not the queue, so it locks nothing.
pub(super) fn peek_url(partition: &SharePartition) -> String {
    let from = partition.start.unwrap_or(0);
    format!("/topics/{}?partition={}&from={from}&order=oldest", part(&partition.topic), partition.partition)
}

/// Returns the messages per second that are written and finished. The broker measures them for an AMQP queue. For a
/// share group, they cover the time for which it was viewed, up to ten minutes, and are unknown during the first seconds.
async fn rates(client: &Client, history: &History, queue: &Queue, status: &QueueStatus) -> Option<(f64, f64)> {
    if let Queue::Amqp(queue) = queue {
        let rate = |key: &str| queue.details["message_stats"][key]["rate"].as_f64();
        return rate("publish_details").zip(rate("ack_details"));
    }
    let topics = join_all(status.topics.iter().map(|name| client.topic(name))).await;
    let ends = client.known_offsets(&topics.into_iter().flatten().collect::<Vec<_>>(), OffsetAt::End).await;
    let end: Option<i64> = status.partitions.iter().map(|it| ends.get(&(it.topic.clone(), it.partition))).sum();
    let speed = history.lags.add_queue(queue.name(), status.counts.left?, end?)?;
    Some((speed.written, speed.read))
}
