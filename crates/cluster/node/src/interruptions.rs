//! Notices this broker's *interruptions*, in which it may miss changes: its start, long pauses, and times without a majority.
//!
//! Queues are served only once the controller has confirmed the cluster image after the last one. Partitions are also served
//! without the controller. But after a start or a pause, the broker may have missed that their topic was deleted. So it is
//! *informed* first: by the controller, or by a broker that has been informed since its own last start or pause.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::FutureExt;
use futures::future::select_ok;
use tokio::time::{Instant, sleep};

use crate::calls::kinds;
use crate::node::Node;
use crate::pause_lease::LeaseEpoch;
use crate::presence::ISOLATED_AFTER;
use crate::problem::Problem;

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
            let is_readable = node.config().reads_from_followers() && node.is_informed();
            node.links.has_readable_followers.store(is_readable, Ordering::Relaxed);
            if !node.lease.is_confirmed(ISOLATED_AFTER) {
                tokio::select! {
                    biased;
                    () = node.get_image_of_controller() => {}
                    () = node.get_image_of_informed_broker() => {}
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

    /// Returns a positive number that grows with each interruption.
    pub fn interruptions(&self) -> u64 {
        self.lease.interruptions.load(Ordering::SeqCst)
    }

    /// Returns the time of the last interruption.
    pub fn interrupted_at(&self) -> Instant {
        *self.lease.interrupted_at.lock()
    }

    /// Waits until this broker has not reached a majority for [`ISOLATED_AFTER`].
    pub async fn until_isolated(&self) {
        while !self.is_cut_off_for(ISOLATED_AFTER, &self.image()) {
            sleep(CHECK_INTERVAL).await;
        }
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
        let hint =
            "it needs a working controller, or a connection to a broker that has kept running; fix the other problems";
        (!self.is_informed()).then(|| Problem::down(what, hint))
    }

    async fn get_image_of_controller(&self) {
        while self.controller.refresh().await.is_err() {
            sleep(CHECK_INTERVAL).await;
        }
    }

    /// An image from another broker is not stored, so the controller gets a head start.
    async fn get_image_of_informed_broker(&self) {
        loop {
            sleep(CHECK_INTERVAL).await;
            let fetch = |id| self.fetch_image(id, kinds::INFORMED_IMAGE).boxed();
            let fetches: Vec<_> = self.links.connected_brokers().into_keys().map(fetch).collect();
            if !fetches.is_empty() && select_ok(fetches).await.is_ok() {
                return;
            }
        }
    }
}
