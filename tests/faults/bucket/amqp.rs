//! The backup's guarantees for AMQP clients.

use rustix::process::Signal;
use support::amqp::{connect, publish_confirmed};
use testkit::process::Launch;

use super::{Nas, wait_for_problem};

fn with_amqp(launch: Launch) -> Launch {
    launch.set("amqp", "127.0.0.1:0").set("remote.sync.ms", 0)
}

#[tokio::test]
async fn a_confirmed_queue_and_its_binding_are_in_the_backup() {
    let nas = Nas::new();
    let mut lost = with_amqp(nas.launch()).start().unwrap();
    let mut client = connect(&mut lost).await;
    client.declare("jobs", &[]).await.unwrap();
    client.bind_to_fanout("jobs").await.unwrap();
    lost.kill().unwrap();

    let mut restored = with_amqp(nas.restoring()).start().unwrap();
    let mut client = connect(&mut restored).await;
    assert!(publish_confirmed(&mut client, "amq.fanout", "", b"job").await);
    assert_eq!(client.count("jobs").await.unwrap(), 1);
}

#[tokio::test]
async fn a_fenced_broker_confirms_no_declaration_binding_commit_or_close() {
    let nas = Nas::new();
    let mut old = with_amqp(nas.launch()).start().unwrap();
    let mut declaring = connect(&mut old).await;
    let mut binding = connect(&mut old).await;
    declaring.declare("jobs", &[]).await.unwrap();
    assert!(publish_confirmed(&mut declaring, "", "jobs", b"job").await);
    let stream = tokio::net::TcpStream::connect(old.amqp_address().unwrap()).await.unwrap();
    let mut worker = support::amqp::Client::open(stream).await.unwrap();
    worker.enable_transactions().await.unwrap();
    worker.consume("jobs", 1, false).await.unwrap();
    let tag = worker.delivery().await.unwrap().tag;
    assert!(publish_confirmed(&mut declaring, "", "jobs", b"another").await);
    let mut closing = connect(&mut old).await;
    closing.consume("jobs", 1, false).await.unwrap();
    let other_tag = closing.delivery().await.unwrap().tag;

    old.process().signal(Signal::STOP).unwrap();
    let _standby = with_amqp(nas.restoring()).start().unwrap();
    old.process().signal(Signal::CONT).unwrap();
    wait_for_problem(&old, "another broker was restored");

    worker.ack(tag).await.unwrap();
    closing.ack(other_tag).await.unwrap();
    let results = [
        declaring.declare("more", &[]).await.map(drop),
        binding.bind_to_fanout("jobs").await,
        worker.commit().await,
        closing.close().await,
    ];
    for result in results {
        assert!(result.unwrap_err().to_string().contains("taken over this one's backup"));
    }
}
