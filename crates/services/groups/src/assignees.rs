//! Finds the members to which any group of the cluster has assigned a partition. A fetch names neither a group nor a member,
//! so a queue asks this to tell whether a worker is still there.

use std::sync::Arc;

use futures::future::try_join_all;
use model::{BoxFuture, ErrorCode, PartitionId};
use node::{Outcome, PeerRequest, kinds};
use serde::{Deserialize, Serialize};

use crate::service::Groups;

/// Asks for the client ids of the members that have a partition, in the groups of these partitions of `__consumer_offsets`.
#[derive(Serialize, Deserialize)]
pub struct FindAssignees {
    partition: PartitionId,
    coordinators: Vec<PartitionId>,
}

impl PeerRequest for FindAssignees {
    const KIND: u8 = kinds::ASSIGNEES;
    type Service = Groups;
    type Response = Outcome<Vec<String>>;

    fn answer(self, service: Arc<Groups>) -> BoxFuture<Self::Response> {
        let find = |id: &PartitionId| {
            let state = service.coordinator(*id)?.state;
            let found = state.consult(&service, |groups, context| groups.assignees(context, self.partition));
            found.ok_or(ErrorCode::NotCoordinator)
        };
        let found: Result<Vec<_>, _> = self.coordinators.iter().map(find).collect();
        Box::pin(async move { found.map(|client_ids| client_ids.concat()).into() })
    }
}

impl Groups {
    /// Returns the client ids of the members that have a partition. Fails unless all coordinators answer.
    pub async fn assignees(self: &Arc<Self>, partition: PartitionId) -> Result<Vec<String>, ErrorCode> {
        let brokers = self.by_leader(self.group_partitions(), |id| *id);
        if !brokers.leaderless.is_empty() {
            return Err(ErrorCode::CoordinatorNotAvailable);
        }
        let ask = |(broker, coordinators)| async move {
            let response = FindAssignees { partition, coordinators }.send(self, broker).await;
            response.map_err(|_| ErrorCode::CoordinatorNotAvailable)?.into_result()
        };
        Ok(try_join_all(brokers.led.into_iter().map(ask)).await?.concat())
    }
}
