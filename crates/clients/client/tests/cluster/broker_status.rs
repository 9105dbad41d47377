//! The client connections and the storage status of a broker.

use std::time::Duration;

use client::{BackupStatus, Client, Login, StorageStatus, Topic};
use model::{BrokerId, Clock, ErrorCode, SystemClock};
use record::BatchBuilder;
use wire::messages::broker_status::BrokerStatus;
use wire::messages::describe_quorum_request::TopicData;
use wire::messages::{DescribeQuorumRequest, MetadataRequest, TopicName};

use crate::requests::Requests;
use crate::support::{LIMIT, TestBroker, create};

async fn broker_id(client: &Client) -> BrokerId {
    client.describe_cluster().await.unwrap().brokers[0].id
}

/// Polls until `probe` returns a value.
async fn eventually<T>(probe: impl AsyncFn() -> Option<T>) -> T {
    let mut interval = tokio::time::interval(Duration::from_millis(10));
    let polling = async {
        loop {
            interval.tick().await;
            if let Some(found) = probe().await {
                return found;
            }
        }
    };
    tokio::time::timeout(LIMIT, polling).await.unwrap()
}

async fn storage_when(client: &Client, condition: impl Fn(&StorageStatus) -> bool) -> StorageStatus {
    let id = broker_id(client).await;
    eventually(async || client.storage_status(id).await.unwrap().filter(&condition)).await
}

/// Appends a batch that fills more than half of a 1 MiB segment, and returns its size.
async fn append_large_batch(client: &Client, topic: &Topic) -> u64 {
    let mut batch = BatchBuilder::new();
    batch.push(SystemClock.now_ms(), None, Some(&vec![7; 600_000]), &[]);
    let batch = batch.build().unwrap();
    client.append(topic, 0, batch.clone()).await.unwrap();
    batch.len() as u64
}

#[tokio::test]
async fn connections_are_listed_by_traffic_with_truncated_ids() {
    let broker = TestBroker::start().await;
    let admin = broker.client();
    let topic = create(&admin, "orders", 1, &[]).await;
    let shop = broker.client_with_id(&"€".repeat(1000));
    shop.topic("orders").await.unwrap();
    let bytes = append_large_batch(&shop, &topic).await;
    for _ in 0..2 {
        shop.fetch_now(&topic, &[(0, 0)].into()).await.unwrap();
    }
    let connections = admin.connections(broker_id(&admin).await).await.unwrap().unwrap();
    assert_eq!(connections.total, connections.listed.len());
    let first = &connections.listed[0];
    assert_eq!(first.client_id, "€".repeat(85));
    assert_eq!((&*first.user, &*first.host, &*first.listener), ("User:ANONYMOUS", "127.0.0.1", "PLAINTEXT"));
    assert_eq!(first.software, concat!("tidelog ", env!("CARGO_PKG_VERSION")));
    assert_eq!((first.bytes_in / bytes, first.bytes_out / bytes), (1, 2));
}

#[tokio::test]
async fn a_connection_is_listed_from_its_accept_until_it_closes() {
    let broker = TestBroker::start().await;
    let admin = broker.client();
    let id = broker_id(&admin).await;
    let unnamed = async || {
        let listed = admin.connections(id).await.unwrap().unwrap().listed;
        listed.into_iter().find(|connection| connection.client_id.is_empty())
    };
    let mut socket = Requests::connect(&broker.address).await;
    let before = eventually(async || unnamed().await.filter(|connection| connection.idle_ms > 0)).await;
    assert_eq!((before.requests, before.idle_ms, &*before.software), (0, before.age_ms, ""));

    socket.call(12, &MetadataRequest::default()).await;
    let sent = wire::encode_request(12, 0, None, &MetadataRequest::default()).unwrap().to_bytes();
    let after = unnamed().await.unwrap();
    assert_eq!((after.requests, after.bytes_in), (1, sent.len() as u64));
    assert!(after.age_ms - after.idle_ms >= before.age_ms, "{after:?}");

    drop(socket);
    eventually(async || unnamed().await.is_none().then_some(())).await;
}

#[tokio::test]
async fn the_status_requires_describe_on_the_cluster() {
    let settings = [
        "listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT",
        "sasl.enabled.mechanisms=PLAIN",
        "sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \
         user_admin=\"secret\" user_shop=\"secret\";",
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users=User:admin",
    ];
    let broker = TestBroker::with(&settings, None).await;
    let [admin, shop] = ["admin", "shop"].map(|user| {
        let login = Login { user: user.into(), password: "secret".into(), mechanism: "PLAIN".into(), by_token: false };
        broker.client().with_login(login)
    });
    let (id, denied) = (broker_id(&shop).await, Some(ErrorCode::ClusterAuthorizationFailed));
    assert_eq!(shop.connections(id).await.unwrap_err().code(), denied);
    assert_eq!(shop.storage_status(id).await.unwrap_err().code(), denied);
    let listed = admin.connections(id).await.unwrap().unwrap().listed;
    assert!(listed.iter().any(|connection| connection.user == "User:shop"), "{listed:?}");
    assert_eq!(admin.storage_status(id).await.unwrap(), Some(StorageStatus::default()));
}

#[tokio::test]
async fn the_response_for_an_unknown_pseudo_topic_has_no_status() {
    let broker = TestBroker::start().await;
    let topic = TopicData::default().with_topic_name(TopicName("__unknown".into()));
    let request = DescribeQuorumRequest::default().with_topics(vec![topic]);
    let response = Requests::connect(&broker.address).await.call(2, &request).await;
    assert_eq!((response.error_code, StorageStatus::from_response(&response)), (0, Ok(None)));
}

#[test]
fn a_malformed_status_is_an_error() {
    for malformed in [&[][..], &[2], &[0xff, 0xff, 0xff, 0xff, 0x07]] {
        let mut response = StorageStatus::default().to_response();
        response.unknown_tagged_fields.values_mut().for_each(|field| *field = malformed.to_vec().into());
        assert!(StorageStatus::from_response(&response).is_err());
    }
}

#[tokio::test]
async fn the_storage_status_follows_a_bucket_that_fails_and_recovers() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("bucket");
    std::fs::write(&path, "not a directory").unwrap();
    let url = format!("file://{}", path.display());
    let setting = format!("remote.storage.url={url}");
    let broker =
        TestBroker::with(&[&setting, "remote.sync.ms=100", "remote.log.manager.task.interval.ms=50"], None).await;
    let client = broker.client();
    let mut bytes = 0;
    for (name, is_tiered) in [("local", "false"), ("tiered", "true")] {
        let topic =
            create(&client, name, 1, &[("segment.bytes", "1048576"), ("remote.storage.enable", is_tiered)]).await;
        for _ in 0..3 {
            bytes = append_large_batch(&client, &topic).await;
        }
    }
    let failing = storage_when(&client, |status| status.problems.iter().any(|text| text.contains("the backup"))).await;
    assert_eq!((failing.bucket, failing.backup), (Some(url), Some(BackupStatus { age_ms: None })));
    assert_eq!((failing.tiered_bytes, failing.pending_bytes), (0, 2 * bytes));

    std::fs::remove_file(&path).unwrap();
    std::fs::create_dir_all(&path).unwrap();
    let recovered = storage_when(&client, |status| status.problems.is_empty() && status.pending_bytes == 0).await;
    assert_eq!(recovered.tiered_bytes, 2 * bytes);
    storage_when(&client, |status| status.backup.as_ref().is_some_and(|backup| backup.age_ms.is_some())).await;
}
