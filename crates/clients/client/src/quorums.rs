//! Raft groups, and administration of brokers: DescribeQuorum, UnregisterBroker, and the setting that drains brokers.

use model::{BrokerId, ErrorCode, HostPort};
use wire::messages::admin::AdminRequest;
use wire::messages::describe_quorum_response::{Node, PartitionData, ReplicaState};
use wire::messages::{DescribeQuorumResponse, UnregisterBrokerRequest};

use crate::settings::{Change, Resource};
use crate::{Client, ClientError};

/// The cluster-wide setting that lists the drained brokers.
const DRAINED: &str = "drained.brokers";

/// A Raft group, as its leader describes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Quorum {
    /// The shard's number, or 0 for the controller.
    pub group: i32,
    /// The leader. `None` during an election.
    pub leader: Option<BrokerId>,
    /// The term, which grows with each election.
    pub term: i32,
    /// The members that vote.
    pub voters: Vec<QuorumMember>,
    /// The non-voting members. In the controller's group they stay observers permanently, in a shard only until they
    /// have caught up.
    pub observers: Vec<QuorumMember>,
    /// The names of the shard's partitions if all of its replicas are lost. `None` if some broker still has the shard.
    pub lost_partitions: Option<Vec<String>>,
}

/// A member of a Raft group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuorumMember {
    /// The broker's id.
    pub id: BrokerId,
    /// The number of entries by which the member is behind the leader, if known.
    pub lag: Option<i64>,
    /// The last time at which the member had all of the leader's entries, in ms since the epoch.
    pub caught_up_ms: Option<i64>,
}

impl Client {
    /// Returns the controller's group. Returns `None` if it has no leader.
    ///
    /// # Errors
    /// Fails if no broker can be reached.
    pub async fn controller(&self) -> Result<Option<Quorum>, ClientError> {
        match self.quorums(AdminRequest::Controller).await {
            Err(err) if err.code() == Some(ErrorCode::NotLeaderOrFollower) => Ok(None),
            found => Ok(found?.pop()),
        }
    }

    /// Returns the groups of all shards. The result is empty if the broker does not have shards.
    ///
    /// # Errors
    /// Fails if no broker can be reached.
    pub async fn shards(&self) -> Result<Vec<Quorum>, ClientError> {
        self.quorums(AdminRequest::Shards(Vec::new())).await
    }

    async fn quorums(&self, request: AdminRequest) -> Result<Vec<Quorum>, ClientError> {
        let response = self.describe_quorums(request).await?;
        Ok(response.topics.iter().flat_map(|topic| &topic.partitions).map(quorum).collect())
    }

    pub(crate) async fn describe_quorums(&self, request: AdminRequest) -> Result<DescribeQuorumResponse, ClientError> {
        let response = self.call_any(&request.encode()).await?;
        let what = || "describing Raft groups".to_owned();
        ClientError::check(response.error_code, what, response.error_message.as_ref())?;
        Ok(response)
    }

    /// Returns the addresses at which the brokers reach each other, sorted by id. A broker without a cluster port is
    /// omitted.
    ///
    /// # Errors
    /// Fails if no broker can be reached.
    pub async fn cluster_ports(&self) -> Result<Vec<(BrokerId, HostPort)>, ClientError> {
        let response = self.describe_quorums(AdminRequest::Shards(Vec::new())).await?; // this works even without a controller
        let port = |node: &Node| {
            let place = node.listeners.iter().find(|listener| listener.name.as_str() == "CLUSTER")?;
            Some((BrokerId(node.node_id.0), HostPort { host: place.host.to_string(), port: place.port }))
        };
        let mut ports: Vec<(BrokerId, HostPort)> = response.nodes.iter().filter_map(port).collect();
        ports.sort_by_key(|(id, _)| *id);
        Ok(ports)
    }

    /// Removes a broker from the cluster permanently. The broker must not hold any replicas.
    ///
    /// # Errors
    /// Returns the cluster's error, which names the fix.
    pub async fn unregister_broker(&self, id: BrokerId) -> Result<(), ClientError> {
        let request = UnregisterBrokerRequest::default().with_broker_id(wire::messages::BrokerId(id.0));
        let response = self.call_any(&request).await?;
        ClientError::check(response.error_code, || format!("removing broker {id}"), response.error_message.as_ref())
    }

    /// Returns the brokers that are drained or being drained.
    ///
    /// # Errors
    /// Fails if no broker can be reached.
    pub async fn drained_brokers(&self) -> Result<Vec<BrokerId>, ClientError> {
        let settings = self.settings(&Resource::AllBrokers).await?;
        let list = settings.into_iter().find(|setting| setting.name == DRAINED).and_then(|setting| setting.value);
        let ids = list.unwrap_or_default();
        Ok(ids.split(',').filter_map(|id| id.trim().parse().ok()).map(BrokerId).collect())
    }

    /// Drains a broker, or ends its draining. Other brokers take over its replicas in the background.
    ///
    /// # Errors
    /// Returns the cluster's error, for example for an unknown broker.
    pub async fn drain_broker(&self, id: BrokerId, is_drained: bool) -> Result<(), ClientError> {
        let change = if is_drained { Change::Append(id.to_string()) } else { Change::Subtract(id.to_string()) };
        match self.alter_settings(&Resource::AllBrokers, &[(DRAINED.to_owned(), change)], false).await {
            Err(ClientError::Rejected { code, message, .. }) => {
                let action = if is_drained { "draining" } else { "ending the drain of" };
                Err(ClientError::rejected(format!("{action} broker {id}"), code, message))
            }
            result => result,
        }
    }
}

fn quorum(described: &PartitionData) -> Quorum {
    let leader = Some(BrokerId(described.leader_id.0))
        .filter(|id| id.0 >= 0 && ErrorCode::from_code(described.error_code) == ErrorCode::None);
    let all = described.current_voters.iter().chain(&described.observers);
    let end = all.filter(|state| Some(BrokerId(state.replica_id.0)) == leader).map(|state| state.log_end_offset).max();
    let members = |states: &[ReplicaState]| {
        let mut members: Vec<QuorumMember> = states.iter().map(|state| member(state, end)).collect();
        members.sort_by_key(|member| member.id);
        members
    };
    Quorum {
        group: described.partition_index,
        leader,
        term: described.leader_epoch,
        voters: members(&described.current_voters),
        observers: members(&described.observers),
        lost_partitions: described
            .error_message
            .as_ref()
            .filter(|_| ErrorCode::from_code(described.error_code) == ErrorCode::KafkaStorageError)
            .map(|names| names.split(", ").filter(|name| !name.is_empty()).map(str::to_owned).collect()),
    }
}

fn member(state: &ReplicaState, end: Option<i64>) -> QuorumMember {
    let known = |value: i64| Some(value).filter(|value| *value >= 0);
    QuorumMember {
        id: BrokerId(state.replica_id.0),
        lag: end.zip(known(state.log_end_offset)).map(|(end, own)| (end - own).max(0)),
        caught_up_ms: known(state.last_caught_up_timestamp),
    }
}

impl Quorum {
    /// Returns all members, voters first.
    pub fn members(&self) -> impl Iterator<Item = &QuorumMember> {
        self.voters.iter().chain(&self.observers)
    }
}
