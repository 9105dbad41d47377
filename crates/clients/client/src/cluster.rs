//! A description of the whole cluster.

use model::{BrokerId, HostPort};
use wire::messages::DescribeClusterRequest;
use wire::messages::describe_cluster_response::DescribeClusterBroker;
use wire::{ApiKey, StrBytes};

use crate::{Client, ClientError};

/// The cluster as DescribeCluster and ApiVersions describe it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cluster {
    /// The cluster's id.
    pub id: String,
    /// The controller's leader. `None` during an election.
    pub controller: Option<BrokerId>,
    /// The live brokers, by id.
    pub brokers: Vec<ClusterBroker>,
    /// The fenced brokers, by id. Empty if the cluster is too old to report them.
    pub away: Vec<ClusterBroker>,
    /// The finalized features, by name.
    pub features: Vec<FinalizedFeature>,
}

/// A broker of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterBroker {
    /// The broker's id.
    pub id: BrokerId,
    /// The address for clients of the listener that answered.
    pub address: HostPort,
    /// The broker's rack (`broker.rack`).
    pub rack: Option<String>,
}

/// A feature (KIP-584) and the level at which the cluster runs it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FinalizedFeature {
    /// The feature's name, such as `metadata.version`.
    pub name: String,
    /// The feature's level, above 0.
    pub level: i16,
}

impl Client {
    /// Describes the cluster.
    ///
    /// # Errors
    /// If no broker can be reached.
    pub async fn describe_cluster(&self) -> Result<Cluster, ClientError> {
        let mut response = self.call_any(&DescribeClusterRequest::default()).await?;
        // From version 2 on, a client can ask for fenced brokers, too. An older version would reject that field.
        if self.any_broker().await?.served().best(ApiKey::DescribeCluster) >= Some(2) {
            response = self.call_any(&DescribeClusterRequest::default().with_include_fenced_brokers(true)).await?;
        }
        let what = || "describing the cluster".to_owned();
        ClientError::check(response.error_code, what, response.error_message.as_ref())?;
        let brokers = |fenced: bool| -> Vec<ClusterBroker> {
            let some = response.brokers.iter().filter(|broker| broker.is_fenced == fenced);
            let mut some: Vec<ClusterBroker> = some.map(broker).collect();
            some.sort_by_key(|broker| broker.id);
            some
        };
        let (serving, away) = (brokers(false), brokers(true));
        self.store_cluster(&serving).await;
        let connection = self.any_broker().await?;
        let features = connection.served().features.iter();
        Ok(Cluster {
            id: response.cluster_id.to_string(),
            controller: Some(BrokerId(response.controller_id.0)).filter(|id| id.0 >= 0),
            brokers: serving,
            away,
            features: features.map(|(name, level)| FinalizedFeature { name: name.clone(), level: *level }).collect(),
        })
    }

    /// Returns the live brokers, and stores their addresses. Kafka has DescribeCluster only since 2.8.
    ///
    /// # Errors
    /// If no broker can be reached.
    pub async fn live_brokers(&self) -> Result<Vec<BrokerId>, ClientError> {
        Ok(match self.describe_cluster().await {
            Err(ClientError::Unsupported { .. }) => {
                self.metadata(Some(&[]), false).await?.brokers.iter().map(|it| BrokerId(it.node_id.0)).collect()
            }
            cluster => cluster?.brokers.iter().map(|broker| broker.id).collect(),
        })
    }
}

fn broker(described: &DescribeClusterBroker) -> ClusterBroker {
    ClusterBroker {
        id: BrokerId(described.broker_id.0),
        address: HostPort { host: described.host.to_string(), port: u16::try_from(described.port).unwrap_or_default() },
        rack: described.rack.as_ref().map(StrBytes::to_string),
    }
}
