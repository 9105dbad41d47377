//! Killed and frozen brokers.

use rustix::process::Signal;
use serde_json::json;
use support::{LIMIT, Program};
use testkit::process::{Broker, Cluster, binary};
use testkit::sqs::SqsClient;

use crate::launch;

async fn connect(broker: &mut Broker) -> SqsClient {
    SqsClient::connect(&broker.sqs_address().unwrap(), "steps.fifo").await.unwrap()
}

async fn send(client: &mut SqsClient, body: &str) {
    client.call("SendMessage", json!({ "MessageBody": body, "MessageGroupId": "g" })).await.unwrap();
}

#[tokio::test]
async fn timeouts_counts_handles_and_deduplication_outlast_the_kill_of_each_broker() {
    let mut cluster = Cluster::start_as(&vec![launch(); 3]).unwrap();
    let mut client = connect(cluster.broker(1)).await;
    client.create(json!({ "FifoQueue": "true", "ContentBasedDeduplication": "true" })).await.unwrap();
    send(&mut client, "first").await;
    for id in 1..=3 {
        let held = client.receive(1, 3600, 0).await.unwrap().remove(0);
        assert_eq!((&*held.body, held.count as usize), ("first", id));
        send(&mut client, &id.to_string()).await;
        cluster.broker(id).kill().unwrap();
        cluster.broker(id).restart().unwrap();

        client = connect(cluster.broker(id % 3 + 1)).await;
        send(&mut client, &id.to_string()).await;
        assert!(client.receive(10, 0, 0).await.unwrap().is_empty());
        client
            .call("ChangeMessageVisibility", json!({ "ReceiptHandle": held.handle, "VisibilityTimeout": 0 }))
            .await
            .unwrap();
    }
    let bodies: Vec<String> = client.receive(10, 0, 0).await.unwrap().into_iter().map(|it| it.body).collect();
    assert_eq!(bodies, ["first", "1", "2", "3"]);
}

#[tokio::test]
async fn a_fifo_queue_gets_each_dead_letter_once_although_the_broker_is_killed() {
    let mut broker = launch().start().unwrap();
    let dead =
        async |broker: &mut Broker| SqsClient::connect(&broker.sqs_address().unwrap(), "dead.fifo").await.unwrap();
    dead(&mut broker).await.create(json!({ "FifoQueue": "true" })).await.unwrap();
    let redrive = json!({ "deadLetterTargetArn": "arn:aws:sqs:::dead.fifo", "maxReceiveCount": 1 }).to_string();
    let attributes = json!({ "FifoQueue": "true", "ContentBasedDeduplication": "true", "RedrivePolicy": redrive });
    connect(&mut broker).await.create(attributes).await.unwrap();
    for body in ["1", "2", "3", "4"] {
        let mut client = connect(&mut broker).await;
        send(&mut client, body).await;
        assert_eq!(client.receive(1, 0, 20).await.unwrap()[0].body, body);
        // This returns when the letter is stored, and before the queue has saved that.
        assert!(client.receive(1, 0, 0).await.unwrap().is_empty());
        broker.restart().unwrap();
    }
    let letters = dead(&mut broker).await.receive(3, 0, 0).await.unwrap();
    assert_eq!(Vec::from_iter(letters.into_iter().map(|it| it.body)), ["1", "2", "3"]);
}

#[tokio::test]
async fn a_lambda_worker_keeps_its_message_hidden_although_its_broker_is_frozen() {
    let mut cluster = Cluster::start_as(&vec![launch(); 3]).unwrap();
    let mut client = connect(cluster.broker(2)).await;
    let attributes = json!({ "FifoQueue": "true", "ContentBasedDeduplication": "true", "VisibilityTimeout": "18" });
    client.create(attributes).await.unwrap();
    send(&mut client, "slow").await;
    let work = "queue work steps.fifo --format lambda --bootstrap".split(' ');
    let job = ["--", "sh", "-c", "echo begun >&2; while kill -0 $PPID; do sleep 1; done"];
    let mut worker = Program::new(binary()).args(work).arg(cluster.broker(1).address()).args(job).spawn();
    worker.wait_for_lines("begun", 1, LIMIT).unwrap();
    cluster.broker(1).process().signal(Signal::STOP).unwrap();
    assert!(client.receive(1, 0, 20).await.unwrap().is_empty());
}
