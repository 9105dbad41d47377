//! A broker that drains itself.

use std::time::Duration;

use controller::{Command, DrainBroker, SubmitError};
use tokio::time::sleep;

use crate::node::Node;

/// The backoff after the controller could not be reached.
const BACKOFF: Duration = Duration::from_secs(1);

impl Node {
    /// Marks this broker as drained, so that other brokers take over its replicas and its vote, or removes the mark.
    /// Retries until the controller has accepted the change.
    pub async fn set_drained(&self, drained: bool) {
        while let Err(error) = self.try_set_drained(drained).await {
            tracing::warn!(%error, drained, "the controller has not accepted this broker's drain state yet");
            sleep(BACKOFF).await;
        }
    }

    /// Like [`set_drained`](Self::set_drained), with a single attempt.
    pub async fn try_set_drained(&self, drained: bool) -> Result<(), SubmitError> {
        self.controller.submit(Command::DrainBroker(DrainBroker { id: self.id(), drained })).await.map(drop)
    }
}
