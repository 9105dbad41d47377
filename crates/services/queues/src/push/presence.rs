//! Decides which brokers are gone, and whether this one is isolated.
//!
//! A message must never be held by two consumers. So a broker that can't reach a majority closes its connections after
//! [`ISOLATED_AFTER`], and the others release its messages only after the longer [`GONE_AFTER`].

use std::sync::atomic::Ordering;
use std::time::Duration;

use amqp_routing::{Change, ChangeError};
use bytes::Bytes;
use controller::{SubmitError, TopicSpec};
use futures::future::join_all;
use model::{BrokerId, RaftGroupId};
use node::kinds;
use tokio::time::{Instant, sleep, timeout};

use crate::push::lease::LeaseEpoch;
use crate::push::{RETRY_BACKOFF, Unavailable};
use crate::service::Queues;

const ISOLATED_AFTER: Duration = Duration::from_secs(3);
const GONE_AFTER: Duration = Duration::from_secs(5);

/// The maximum wait for a broker that is connected, but does not apply changes.
const SPREAD_TIMEOUT: Duration = Duration::from_secs(7);

impl Queues {
    /// Returns true if another broker is dead, or must have closed its connections by now.
    pub(super) fn is_gone(&self, id: BrokerId) -> bool {
        if id == self.id() {
            return false;
        }
        let Some(state) = self.links.peers().and_then(|peers| peers.states().borrow().get(&id).cloned()) else {
            return true; // it is no member of the cluster
        };
        // The silence means nothing if this broker was the one that was cut off.
        state.is_gone() || (!state.was_up_within(GONE_AFTER) && self.push.cut_off_at.lock().elapsed() >= GONE_AFTER)
    }

    /// Returns all brokers that are not gone, including this one.
    pub fn present_brokers(&self) -> Vec<BrokerId> {
        self.image().brokers().map(|broker| broker.id).filter(|id| !self.is_gone(*id)).collect()
    }

    /// Notes whether this broker reaches a majority. Its connections close if it has not for a while.
    pub(super) fn check_isolation(&self) {
        let image = self.image();
        let push = &self.push;
        self.renew_lease();
        let is_cut_off = self.is_cut_off(&image);
        if is_cut_off {
            *push.cut_off_at.lock() = Instant::now();
            push.is_current.store(false, Ordering::Relaxed);
        }
        let is_isolated = is_cut_off && {
            let voters = image.voters(RaftGroupId::CONTROLLER);
            2 * voters.iter().filter(|voter| self.reached_within(ISOLATED_AFTER, voter.broker())).count()
                <= voters.len()
        };
        let reason = is_isolated.then_some(Unavailable::Isolated);
        push.unavailable.send_if_modified(|current| {
            *current != Some(Unavailable::Stopping) && std::mem::replace(current, reason) != reason
        });
    }

    /// After a long pause, this broker may have missed changes, and the silence of the others means nothing.
    fn renew_lease(&self) {
        if !self.watches_cluster() {
            return; // the supervisor may sleep, which is no pause
        }
        self.push.lease.renew(ISOLATED_AFTER, || {
            *self.push.cut_off_at.lock() = Instant::now();
            self.push.is_current.store(false, Ordering::Relaxed);
            self.push.unavailable.send_modify(|_| {}); // makes connections check their lease
        });
    }

    /// Returns true if this broker has to notice a pause or a lost majority, because it may serve queues in a cluster.
    pub(super) fn watches_cluster(&self) -> bool {
        self.links.peers().is_some() && (self.config().has_port_for_queues() || self.uses_push_queues())
    }

    pub(super) fn uses_push_queues(&self) -> bool {
        self.image().topology().queues().next().is_some() || !self.push.connections.borrow().is_empty()
    }

    /// Returns an error if the others may have given up on this broker since a connection was opened. The connection must
    /// then end, without routing another message.
    pub(crate) fn check_lease(&self, opened: LeaseEpoch) -> Result<(), Unavailable> {
        let is_valid = self.links.peers().is_none() || self.push.lease.has_held(opened, ISOLATED_AFTER);
        if is_valid { Ok(()) } else { Err(Unavailable::Isolated) }
    }

    /// Brings the definitions up to date after a start, a pause or a loss of contact, so that no message is routed by old
    /// ones. They stay up to date while the lease holds.
    pub(crate) async fn refresh_topology(&self) -> Result<LeaseEpoch, SubmitError> {
        self.renew_lease();
        let epoch = self.push.lease.epoch();
        if !self.push.is_current.load(Ordering::Relaxed) {
            self.controller.refresh().await?;
            self.delete_abandoned_queues().await?;
            self.push.is_current.store(self.push.lease.epoch() == epoch, Ordering::Relaxed);
        }
        Ok(epoch)
    }

    /// Applies a change of the definitions, and returns when all live brokers know it.
    pub(crate) async fn apply_change(
        &self,
        change: Change,
        topic: Option<TopicSpec>,
    ) -> Result<Result<(), ChangeError>, SubmitError> {
        let result = self.controller.change_topology(change, topic).await?;
        self.spread_to_present().await;
        Ok(result)
    }

    /// Waits until all brokers that may have connections have this broker's cluster image.
    pub(crate) async fn spread_to_present(&self) {
        let version = Bytes::copy_from_slice(&self.image().version().to_le_bytes());
        let version = &version;
        let spread = |id: BrokerId| async move {
            while !self.is_gone(id) && self.links.ask(id, kinds::IMAGE, version.clone()).await.is_err() {
                sleep(RETRY_BACKOFF).await;
            }
        };
        let others = self.present_brokers().into_iter().filter(|id| *id != self.id());
        if timeout(SPREAD_TIMEOUT, join_all(others.map(spread))).await.is_err() {
            tracing::warn!("a broker has not confirmed new exchanges, queues or bindings, and may route by old ones");
        }
    }
}
