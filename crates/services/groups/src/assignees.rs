//! Finds the members to which any group of the cluster has assigned partitions. A fetch names neither a group nor a member,
//! so a queue asks this to tell whether a worker is still there.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::future::try_join_all;
use model::{BoxFuture, ErrorCode, PartitionId};
use node::{Outcome, PeerRequest, kinds};
use serde::{Deserialize, Serialize};

use crate::service::Groups;

/// Partitions, each with the client id of a member that has it.
type Assignees = Vec<(PartitionId, String)>;

/// Asks for the members that have partitions, in the groups of the `coordinators`: partitions of `__consumer_offsets`.
#[derive(Serialize, Deserialize)]
pub struct FindAssignees {
    partitions: BTreeSet<PartitionId>,
    coordinators: Vec<PartitionId>,
}

impl PeerRequest for FindAssignees {
    const KIND: u8 = kinds::ASSIGNEES;
    type Service = Groups;
    type Response = Outcome<Assignees>;

    fn answer(self, service: Arc<Groups>) -> BoxFuture<Self::Response> {
        let find = |id: &PartitionId| {
            let state = service.coordinator(*id)?.state;
            let found = state.consult(&service, |groups, context| groups.assignees(context, &self.partitions));
            found.ok_or(ErrorCode::NotCoordinator)
        };
        let found: Result<Vec<_>, _> = self.coordinators.iter().map(find).collect();
        Box::pin(async move { found.map(|assignees| assignees.concat()).into() })
    }
}

impl Groups {
    /// Returns the members that have these partitions. Fails unless all coordinators answer.
    pub async fn assignees(self: &Arc<Self>, partitions: &BTreeSet<PartitionId>) -> Result<Assignees, ErrorCode> {
        let brokers = self.by_leader(self.group_partitions(), |id| *id);
        if !brokers.leaderless.is_empty() {
            return Err(ErrorCode::CoordinatorNotAvailable);
        }
        let ask = |(broker, coordinators)| async move {
            let response = FindAssignees { partitions: partitions.clone(), coordinators }.send(self, broker).await;
            response.map_err(|_| ErrorCode::CoordinatorNotAvailable)?.into_result()
        };
        Ok(try_join_all(brokers.led.into_iter().map(ask)).await?.concat())
    }
}
