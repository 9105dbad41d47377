//! Brings the newest cluster image to all brokers. Some changes should be known everywhere before a client is told that they
//! are done.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use controller::Controller;
use futures::future::join_all;
use model::{BrokerId, RaftGroupId};
use tokio::time::timeout;

use crate::calls::kinds;
use crate::node::Node;

/// The maximum wait for other brokers. A broker that answers at all learns of a change within milliseconds.
const SYNC_TIMEOUT: Duration = Duration::from_millis(500);

/// The interval at which a broker that does not follow the controller's log asks for the image.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Fetches the image while this broker can't write the controller's log, or is cut off from it. It would otherwise keep
/// serving topics that were deleted, and clients whose permissions were revoked.
pub(crate) async fn poll_while_behind(node: Arc<Node>) {
    let mut last = node.id();
    while node.tick(POLL_INTERVAL).await {
        let source = if node.is_cut_off(&node.image()) {
            let connected = node.links.connected_brokers();
            connected.keys().find(|id| **id > last).or(connected.keys().next()).copied() // each in turn
        } else {
            let is_stuck = node.journal.failed() || node.journal.latency().current() >= POLL_INTERVAL;
            is_stuck.then(|| node.links.leaders.of(RaftGroupId::CONTROLLER)).flatten().map(|lead| lead.leader)
        };
        if let Some(source) = source {
            last = source;
            node.fetch_image(source, kinds::NEWER_IMAGE).await.ok();
        }
    }
}

pub(crate) fn version(request: &[u8]) -> Result<u64, String> {
    Ok(u64::from_le_bytes(request.try_into().map_err(|_| "a request of the wrong length")?))
}

impl Node {
    /// Returns the version of this broker's image, as the body of a request.
    pub(crate) fn encoded_version(&self) -> Bytes {
        Bytes::copy_from_slice(&self.image().version().to_le_bytes())
    }

    /// Adopts the image of another broker, if that is newer.
    pub(crate) async fn fetch_image(&self, from: BrokerId, kind: u8) -> Result<(), String> {
        self.links.ask(from, kind, self.encoded_version()).await.map(|image| self.controller.adopt_image(&image))
    }

    /// Waits until all reachable brokers have a cluster image at least as new as this broker's, since the client may
    /// send its next request to any of them. Gives up after [`SYNC_TIMEOUT`], so that one slow broker can't block changes.
    pub async fn spread_image(&self) {
        let Some(peers) = self.links.peers() else { return };
        let version = self.encoded_version();
        let up: Vec<_> = peers.states().borrow().iter().filter(|(_, state)| state.is_up()).map(|(id, _)| *id).collect();
        let synced = up.into_iter().map(|id| self.links.ask(id, kinds::IMAGE, version.clone()));
        if timeout(SYNC_TIMEOUT, join_all(synced)).await.is_err() {
            tracing::debug!("not all brokers have confirmed the newest cluster image");
        }
    }
}

/// Handles [`kinds::IMAGE`]: returns once this broker's image has reached the requested version.
pub(crate) async fn serve(controller: &Controller, request: &[u8]) -> Result<(), String> {
    let version = version(request)?;
    let mut images = controller.watch();
    images
        .wait_for(|image| image.version() >= version)
        .await
        .map(drop)
        .map_err(|_| "this broker is stopping".to_owned())
}
