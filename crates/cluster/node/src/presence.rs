//! Decides which brokers are gone. A change of bindings or permissions, and the deletion of a topic, wait for all others.
//!
//! A broker [notices](crate::interruptions) that it was paused or cut off for [`ISOLATED_AFTER`]. The others give up on it only
//! after the longer [`GONE_AFTER`].

use std::time::Duration;

use futures::future::join_all;
use model::BrokerId;
use tokio::time::{sleep, timeout};

use crate::calls::kinds;
use crate::node::Node;

/// The pause, or the time without a majority, after which the other brokers may give up on a broker.
pub const ISOLATED_AFTER: Duration = Duration::from_secs(3);
const GONE_AFTER: Duration = Duration::from_secs(5);

/// The maximum wait for a broker that is connected, but does not apply changes.
const SPREAD_TIMEOUT: Duration = Duration::from_secs(7);

const RETRY_BACKOFF: Duration = Duration::from_millis(50);

impl Node {
    /// Returns true if another broker is dead, or must have closed its connections by now.
    pub fn is_gone(&self, id: BrokerId) -> bool {
        if id == self.id() {
            return false;
        }
        let Some(state) = self.links.peers().and_then(|peers| peers.states().borrow().get(&id).cloned()) else {
            return true; // it is no member of the cluster
        };
        // The silence means nothing if this broker was the one that was cut off.
        state.is_gone() || (!state.was_up_within(GONE_AFTER) && self.interrupted_at().elapsed() >= GONE_AFTER)
    }

    /// Returns all brokers that are not gone, including this one.
    pub fn present_brokers(&self) -> Vec<BrokerId> {
        self.image().brokers().map(|broker| broker.id).filter(|id| !self.is_gone(*id)).collect()
    }

    /// Waits until all brokers that may have connections have this broker's cluster image.
    pub async fn spread_to_present(&self) {
        let version = &self.encoded_version();
        let spread = |id: BrokerId| async move {
            while !self.is_gone(id) && self.links.ask(id, kinds::IMAGE, version.clone()).await.is_err() {
                sleep(RETRY_BACKOFF).await;
            }
        };
        let others = self.present_brokers().into_iter().filter(|id| *id != self.id());
        if timeout(SPREAD_TIMEOUT, join_all(others.map(spread))).await.is_err() {
            tracing::warn!(
                "a broker has not confirmed a change of topics, bindings or permissions, and may still use the old ones"
            );
        }
    }
}
