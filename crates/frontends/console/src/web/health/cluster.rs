//! The state of brokers and partitions, as far as the user may see it.

use admin::{ClusterState, Problem};
use client::{Client, ClientError, OffsetAt};
use http_common::Failure;

use super::Warning;
use crate::web::format::count;

/// The cluster's state and its problems.
pub(crate) struct ClusterHealth {
    pub(crate) state: ClusterState,
    pub(crate) problems: Vec<Warning>,
    pub(crate) notices: Vec<Warning>,
    /// A message if only the brokers and the topics are known.
    pub(crate) unchecked: Option<String>,
}

impl ClusterHealth {
    pub(crate) async fn fetch(client: &Client) -> Result<Self, ClientError> {
        let warnings = |all: Vec<Problem>| all.into_iter().map(|it| Warning::new(it.what, &it.hint)).collect();
        let failure = match ClusterState::fetch(client).await {
            Ok(state) => {
                let (problems, notices) = (warnings(state.problems()), warnings(state.notices()));
                return Ok(ClusterHealth { state, problems, notices, unchecked: None });
            }
            Err(error) => Failure::from(error),
        };
        let reason = match failure.status().as_u16() {
            403 => "this needs the Describe and DescribeConfigs permissions on the cluster".to_owned(),
            _ => failure.message(),
        };
        // These two requests need no permissions.
        let (cluster, topics) = tokio::try_join!(client.describe_cluster(), client.topics())?;
        let state =
            ClusterState { cluster, topics, controller: None, shards: vec![], drained: vec![], reported: vec![] };
        let offline = state.cluster.away.iter().map(|it| format!("broker {} ({}) is offline", it.id, it.address));
        let leaderless = state.under_replicated().filter(|it| it.leader.is_none()).count();
        let leaderless = (leaderless > 0).then(|| format!("there is no leader for {}", count(leaderless, "partition")));
        let problems = offline.chain(leaderless).map(|what| Warning::new(what, "contact the cluster's administrator"));
        let unchecked = Some(format!("the health of the brokers was not fully checked: {reason}"));
        Ok(ClusterHealth { problems: problems.collect(), state, notices: Vec::new(), unchecked })
    }
}

/// Returns a warning if coordinators may be missing, so that no broker lists their groups or transactions. `topic` is
/// the internal topic with their state.
pub(crate) async fn missing_coordinators(client: &Client, topic: &str) -> Option<String> {
    let is_missing = match client.topic(topic).await {
        Ok(topic) => {
            client.known_offsets(std::slice::from_ref(&topic), OffsetAt::End).await.len() < topic.partitions.len()
        }
        Err(error) => Failure::from(error).status().is_server_error(),
    };
    is_missing.then(|| format!("this list may be incomplete, because a partition of {topic} is unavailable"))
}
