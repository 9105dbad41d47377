//! Gives out producer ids from a block that the controller has allocated durably. The rest of a block is lost when the
//! process exits.

use std::ops::Range;

use model::Mutex;

use super::{Controller, unexpected};
use crate::apply::Outcome;
use crate::command::{AllocateProducerIds, Command};
use crate::error::SubmitError;

/// The number of ids that a broker allocates at a time. Half of them must outlast an outage of the controller.
const BLOCK: u32 = 100_000;

/// The ids of this broker.
#[derive(Default)]
pub(super) struct ProducerIds {
    unused: Mutex<Range<i64>>,
    /// Held during an allocation, so that concurrent producers cause only one.
    allocating: tokio::sync::Mutex<()>,
}

impl Controller {
    /// Returns a producer id that is never reused. Waits for the controller only if this broker has no ids left.
    pub async fn allocate_producer_id(&self) -> Result<i64, SubmitError> {
        loop {
            if let Some(id) = self.inner.producer_ids.unused.lock().next() {
                return Ok(id);
            }
            self.reserve_producer_ids().await?;
        }
    }

    /// Replaces this broker's block of producer ids if less than half of it is left.
    pub async fn reserve_producer_ids(&self) -> Result<(), SubmitError> {
        let ids = &self.inner.producer_ids;
        let _allocating = ids.allocating.lock().await;
        let Range { start, end } = *ids.unused.lock();
        if end - start >= i64::from(BLOCK / 2) {
            return Ok(());
        }
        let command = AllocateProducerIds { broker: self.inner.config.raft.me.broker(), count: BLOCK };
        match self.submit(Command::AllocateProducerIds(command)).await? {
            Outcome::ProducerIds(block) => *ids.unused.lock() = block,
            other => return Err(unexpected(&other)),
        }
        Ok(())
    }
}
