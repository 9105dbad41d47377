//! Topic viewers can't take the records of a queue.

use client::{Client, ClientError, OffsetAt, ProducerOptions, Topic};
use model::ErrorCode;

use crate::support::{Seen, TestBroker, create, producer, read, value};

const VIEWERS: [&str; 5] =
    ["tidelog-console", "kafdrop-consumer", "redpanda-console", "kafbat-ui-consumer-17", "kafka-ui-consumer-17"];

/// Creates a queue with two lanes and two records, and returns its source topic and the queue.
async fn create_queue(client: &Client) -> (Topic, Topic) {
    let source = create(client, "jobs", 1, &[]).await;
    let queue = create(client, "work", 2, &[("queue.topic", "jobs")]).await;
    client.move_share_group("work", &[(("jobs".to_owned(), 0), 0)].into()).await.unwrap();
    let mut producer = producer(client, &source, ProducerOptions::default()).await;
    for job in ["a", "b"] {
        producer.send(value(job)).await.unwrap();
    }
    producer.flush().await.unwrap();
    (source, queue)
}

/// Takes a record like a worker that uses `assign()` and has never committed.
async fn take(worker: &Client, queue: &Topic, lane: i32) -> Seen {
    read(worker, queue, [(lane, 0)].into(), 1).await.remove(&lane).unwrap().remove(0)
}

#[tokio::test]
async fn a_viewer_neither_locks_nor_releases_records() {
    let broker = TestBroker::start().await;
    let worker = broker.client_with_id("tidelog-console-worker");
    let (source, queue) = create_queue(&worker).await;
    assert_eq!(take(&worker, &queue, 0).await.value, "a");
    for id in VIEWERS {
        let viewer = broker.client_with_id(id);
        let error = viewer.fetch_now(&queue, &[(0, 0), (1, 0)].into()).await.err();
        assert_eq!(error.as_ref().and_then(ClientError::code), Some(ErrorCode::TopicAuthorizationFailed), "{id}");
        assert_eq!(viewer.fetch_now(&source, &[(0, 0)].into()).await.unwrap().len(), 1, "{id}");
    }
    let next = take(&worker, &queue, 1).await;
    assert_eq!((next.offset, &*next.value), (0, "b"));
    assert_eq!(next.headers, [("queue.attempt".to_owned(), Some("1".to_owned()))]);
}

#[tokio::test]
async fn a_queue_looks_empty_only_to_a_viewer_that_retries_errors() {
    let broker = TestBroker::start().await;
    let worker = broker.client();
    let (source, queue) = create_queue(&worker).await;
    take(&worker, &queue, 0).await;
    for id in VIEWERS {
        let viewer = broker.client_with_id(id);
        let end = async |topic| viewer.list_offsets(topic, &[0], OffsetAt::End).await.unwrap()[&0];
        assert_eq!((end(&queue).await, end(&source).await), (i64::from(id != "redpanda-console"), 2), "{id}");
    }
}
