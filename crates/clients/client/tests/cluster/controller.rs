//! Requests that Kafka with ZooKeeper accepts only at its controller.

use std::net::SocketAddr;

use bytes::Bytes;
use client::{Client, FeatureUpgrade};
use model::{ErrorCode, HostPort};
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream};
use wire::messages::alter_user_scram_credentials_response::AlterUserScramCredentialsResult;
use wire::messages::create_partitions_response::CreatePartitionsTopicResult;
use wire::messages::create_topics_response::CreatableTopicResult;
use wire::messages::delete_topics_response::DeletableTopicResult;
use wire::messages::elect_leaders_response::{PartitionResult, ReplicaElectionResult};
use wire::messages::{
    AlterPartitionReassignmentsResponse, AlterUserScramCredentialsResponse, CreatePartitionsResponse,
    CreateTopicsResponse, DeleteTopicsResponse, ElectLeadersResponse, UpdateFeaturesResponse,
};
use wire::{ApiKey, Incoming, RequestHeader, encode_response};

use crate::proxy::frame;
use crate::support::{TestBroker, client_of, create};

#[tokio::test(flavor = "multi_thread")]
async fn changes_reach_the_controller_from_any_other_broker() {
    let controller = TestBroker::start().await;
    let other = start_other_broker(&controller.address).await;
    // A new client for each request has no connection to the controller yet.
    let client = || -> Client { client_of(&other) };
    create(&client(), "orders", 1, &[]).await;
    client().add_partitions("orders", 2).await.unwrap();
    assert_eq!(client().topic("orders").await.unwrap().partitions.len(), 2);
    assert_eq!(client().accept_loss().await.unwrap(), []);
    client().raise_replication_factor(1).await.unwrap();
    client().delete_topic("orders").await.unwrap();
    assert_eq!(client().topics().await.unwrap(), []);

    client().set_password("shop", "a password").await.unwrap();
    let user = client().users().await.unwrap().remove(0);
    client().remove_user(&user).await.unwrap();
    assert_eq!(client().users().await.unwrap(), []);

    let unknown = FeatureUpgrade { name: "unknown.version".to_owned(), from: 0, to: 1 };
    let error = client().raise_features(&[unknown], false).await.unwrap_err();
    assert_eq!(error.code(), Some(ErrorCode::InvalidUpdateVersion), "{error}");
}

/// Starts a server that acts as a broker other than the controller. It forwards the requests that it does not reject.
async fn start_other_broker(controller: &HostPort) -> HostPort {
    let controller: SocketAddr = controller.to_string().parse().unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string().parse().unwrap();
    tokio::spawn(async move {
        loop {
            tokio::spawn(serve(listener.accept().await.unwrap().0, controller));
        }
    });
    address
}

async fn serve(mut client: TcpStream, controller: SocketAddr) -> Option<()> {
    let mut controller = TcpStream::connect(controller).await.ok()?;
    loop {
        let request = Bytes::from(frame(&mut client).await?);
        if let Ok(Incoming::Request(header, _)) = wire::parse_request(request.slice(4..))
            && let Some(response) = rejection(&header)
        {
            client.write_all(&response).await.ok()?;
        } else {
            controller.write_all(&request).await.ok()?;
            client.write_all(&frame(&mut controller).await?).await.ok()?;
        }
    }
}

/// Returns NOT_CONTROLLER in the field in which Kafka has it, or `None` for a request that any broker accepts.
fn rejection(header: &RequestHeader) -> Option<Bytes> {
    let (version, id, code) = (header.version, header.correlation_id, ErrorCode::NotController.code());
    let frame = match header.api {
        ApiKey::CreateTopics => {
            let result = CreatableTopicResult::default().with_error_code(code);
            encode_response(version, id, CreateTopicsResponse::default().with_topics(vec![result]))
        }
        ApiKey::DeleteTopics => {
            let result = DeletableTopicResult::default().with_error_code(code);
            encode_response(version, id, DeleteTopicsResponse::default().with_responses(vec![result]))
        }
        ApiKey::CreatePartitions => {
            let result = CreatePartitionsTopicResult::default().with_error_code(code);
            encode_response(version, id, CreatePartitionsResponse::default().with_results(vec![result]))
        }
        ApiKey::AlterUserScramCredentials => {
            let result = AlterUserScramCredentialsResult::default().with_error_code(code);
            encode_response(version, id, AlterUserScramCredentialsResponse::default().with_results(vec![result]))
        }
        ApiKey::ElectLeaders => {
            let partition = PartitionResult::default().with_error_code(code);
            let result = ReplicaElectionResult::default().with_partition_result(vec![partition]);
            encode_response(version, id, ElectLeadersResponse::default().with_replica_election_results(vec![result]))
        }
        ApiKey::AlterPartitionReassignments => {
            encode_response(version, id, AlterPartitionReassignmentsResponse::default().with_error_code(code))
        }
        ApiKey::UpdateFeatures => encode_response(version, id, UpdateFeaturesResponse::default().with_error_code(code)),
        _ => return None,
    };
    Some(frame.unwrap().to_bytes())
}
