//! Decides which brokers are gone, and notices when the others may think so of this one. A change of bindings or permissions,
//! and the deletion of a topic, wait for all brokers that are not gone.
//!
//! A broker that was paused or cut off for [`ISOLATED_AFTER`] learns of all changes before it serves queues again. The others
//! give up on it only after the longer [`GONE_AFTER`].
//!
//! Partitions are also served without the controller. But after a start or a pause, the broker may have missed that their
//! topic was deleted. So it first gets the cluster image from the controller, or from a broker that has done that since its own
//! last start or pause.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::{join_all, select_ok};
use model::BrokerId;
use tokio::time::{Instant, sleep, timeout};

use crate::calls::kinds;
use crate::node::Node;
use crate::pause_lease::LeaseEpoch;
use crate::problem::Problem;

/// The pause, or the time without a majority, after which the other brokers may give up on a broker.
pub const ISOLATED_AFTER: Duration = Duration::from_secs(3);
const GONE_AFTER: Duration = Duration::from_secs(5);

/// The maximum wait for a broker that is connected, but does not apply changes.
const SPREAD_TIMEOUT: Duration = Duration::from_secs(7);

const RETRY_BACKOFF: Duration = Duration::from_millis(50);

/// The interval at which this broker checks for an interruption, and asks other brokers for the image after one.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// Notices interruptions, and learns of the changes that this broker may have missed. Runs until the broker stops.
pub(crate) async fn run(node: Arc<Node>) {
    let notice = async {
        while node.tick(CHECK_INTERVAL).await {
            node.renew_lease();
            if node.is_cut_off(&node.image()) {
                node.lease.interrupt();
            }
        }
    };
    let learn = async {
        loop {
            let epoch = node.renew_lease();
            if !node.lease.is_confirmed(ISOLATED_AFTER) {
                tokio::select! {
                    biased;
                    () = node.get_image_of_controller() => {}
                    () = node.adopt_image_of_witness() => {}
                }
                node.lease.confirm(epoch);
            } else if !node.tick(CHECK_INTERVAL).await {
                return;
            }
        }
    };
    tokio::select! {
        biased;
        () = notice => {}
        () = learn => {}
    }
}

impl Node {
    /// Returns the current epoch of this broker's lease. A long pause begins a new one.
    pub fn renew_lease(&self) -> LeaseEpoch {
        if self.links.peers().is_some() {
            self.lease.renew(ISOLATED_AFTER);
        }
        self.lease.epoch()
    }

    /// Returns false if the others may have given up on this broker since an epoch began, because it was paused.
    pub fn has_held_lease(&self, epoch: LeaseEpoch) -> bool {
        self.links.peers().is_none() || self.lease.has_held(epoch, ISOLATED_AFTER)
    }

    /// Returns a positive number that grows with each *interruption*: a start, a pause, or a time without a majority.
    pub fn interruptions(&self) -> u64 {
        self.lease.interruptions.load(Ordering::SeqCst)
    }

    /// Returns the time of the last interruption.
    pub fn interrupted_at(&self) -> Instant {
        *self.lease.interrupted_at.lock()
    }

    /// Returns true if this broker has learned of the changes before its start or its last pause, or decides on them alone.
    pub(crate) fn is_informed(&self) -> bool {
        self.links.peers().is_none()
            || self.lease.is_confirmed(ISOLATED_AFTER)
            || self.image().controllers() == [self.id()]
    }

    /// Returns a problem if this broker serves no partitions, because it may have missed changes.
    pub fn missed_changes(&self) -> Option<Problem> {
        let what = "this broker serves no partitions until it learns what has changed while it was stopped or paused";
        let hint = "start a majority of the controller's voters, or connect this broker to one that has kept running";
        (!self.is_informed()).then(|| Problem::down(what, hint))
    }

    async fn get_image_of_controller(&self) {
        while self.controller.refresh().await.is_err() {
            sleep(CHECK_INTERVAL).await;
        }
    }

    /// Waits for the image of any informed broker. An adopted image is not stored, so the controller gets a head start.
    async fn adopt_image_of_witness(&self) {
        loop {
            sleep(CHECK_INTERVAL).await;
            let known = Bytes::copy_from_slice(&self.image().version().to_le_bytes());
            let ask = |id| self.links.ask(id, kinds::INFORMED_IMAGE, known.clone()).boxed();
            let asked: Vec<_> = self.links.connected_brokers().into_keys().map(ask).collect();
            if !asked.is_empty()
                && let Ok((image, _)) = select_ok(asked).await
            {
                return self.controller.adopt_image(&image);
            }
        }
    }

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
        let version = Bytes::copy_from_slice(&self.image().version().to_le_bytes());
        let version = &version;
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
