//! Lets the tools that store their progress in one group take turns.

use std::sync::Arc;

use access::Client;
use controller::Rejection;
use model::{ErrorCode, TopicName};
use security::{Operation, ResourceType};

use crate::service::Queues;

/// The lock of a group. Dropping it releases the lock.
pub struct GroupLock {
    service: Arc<Queues>,
    group: String,
}

impl Queues {
    /// Takes the lock of a group that this broker coordinates, unless it is the one that the connection has `held` so far.
    pub fn lock_group(
        self: &Arc<Self>,
        client: Client<'_>,
        group: String,
        held: Option<GroupLock>,
    ) -> Result<GroupLock, Rejection> {
        let failed = |code| Rejection::new(code, "");
        client.require(Operation::Read, ResourceType::Group, &group).map_err(failed)?;
        self.lead_in(TopicName::CONSUMER_OFFSETS, &group).map_err(failed)?;
        match held.filter(|held| held.group == group) {
            Some(held) => Ok(held),
            None if self.locked_groups.lock().insert(group.clone()) => Ok(GroupLock { service: self.clone(), group }),
            // Clients retry after this code.
            None => Err(Rejection::new(ErrorCode::ConcurrentTransactions, "another redrive is running")),
        }
    }
}

impl Drop for GroupLock {
    fn drop(&mut self) {
        self.service.locked_groups.lock().remove(&self.group);
    }
}
