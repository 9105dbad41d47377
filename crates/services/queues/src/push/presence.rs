//! Decides whether this broker may serve clients: it reaches a majority, is not fenced, and has not missed changes in a pause.
//!
//! A message must never be held by two consumers. So a broker that can't reach a majority closes its connections after
//! [`ISOLATED_AFTER`], before the others [give up on it](node::Node::is_gone) and release its messages.

use std::sync::atomic::Ordering;

use amqp_routing::{Change, ChangeError};
use controller::{SubmitError, TopicSpec};
use node::{ISOLATED_AFTER, LeaseEpoch};
use tokio::time::timeout_at;

use crate::push::Unavailable;
use crate::service::Queues;

impl Queues {
    /// Closes the connections if this broker has not reached a majority for a while, or was paused since `epoch`.
    pub(super) fn check_isolation(&self, epoch: &mut LeaseEpoch) {
        let was_paused = std::mem::replace(epoch, self.renew_lease()) != *epoch;
        let is_isolated = self.is_cut_off_for(ISOLATED_AFTER, &self.image());
        let reason = self.check_fence().err().or(is_isolated.then_some(Unavailable::Isolated));
        self.push.unavailable.send_if_modified(|current| {
            let has_changed = *current != Some(Unavailable::Stopping) && std::mem::replace(current, reason) != reason;
            has_changed || was_paused // connections then check their lease
        });
    }

    /// Returns an error if a standby has taken over.
    pub(crate) fn check_fence(&self) -> Result<(), Unavailable> {
        self.backups.check_fence().map_err(|_| Unavailable::Fenced)
    }

    /// Returns an error if this broker must hand out no messages, because its standby may do that now.
    pub(crate) fn check_may_deliver(&self) -> Result<(), Unavailable> {
        self.check_fence()?;
        if self.backups.may_be_taken_over() { Err(Unavailable::NoBucket) } else { Ok(()) }
    }

    /// Returns true if this broker has to notice a pause or a lost majority, because it may serve queues or check
    /// permissions in a cluster.
    pub(super) fn watches_cluster(&self) -> bool {
        self.links.peers().is_some()
            && (self.access.checks_clients() || self.config().has_port_for_queues() || self.uses_push_queues())
    }

    pub(super) fn uses_push_queues(&self) -> bool {
        self.image().topology().queues().next().is_some() || !self.push.connections.borrow().is_empty()
    }

    /// Returns an error if the others may have given up on this broker since a connection was opened. The connection must
    /// then end, without routing another message.
    pub(crate) fn check_lease(&self, opened: LeaseEpoch) -> Result<(), Unavailable> {
        if self.has_held_lease(opened) { Ok(()) } else { Err(Unavailable::Isolated) }
    }

    /// Brings the definitions up to date after a start, a pause or a loss of contact, so that no message is routed by old
    /// ones. They stay up to date while the lease holds.
    pub(crate) async fn refresh_topology(&self) -> Result<LeaseEpoch, SubmitError> {
        let (epoch, interruptions) = (self.renew_lease(), self.interruptions());
        if !self.is_refreshed() {
            self.backups.await_first_upload().await;
            tokio::select! {
                biased;
                () = self.until_isolated() => return Err(SubmitError::NotController { leader: None }),
                refreshed = self.controller.refresh() => refreshed?,
            }
            self.delete_abandoned_queues().await?;
            self.push.refreshed_after.fetch_max(interruptions, Ordering::Relaxed);
        }
        Ok(epoch)
    }

    fn is_refreshed(&self) -> bool {
        self.push.refreshed_after.load(Ordering::Relaxed) == self.interruptions()
    }

    /// Brings users and ACLs up to date before a Kafka request, like [`refresh_topology`](Self::refresh_topology). Gives up if
    /// the controller can't be reached, because an operator needs this broker's answers to find out why.
    pub async fn refresh_permissions(&self) {
        if self.links.peers().is_none() || !self.access.checks_clients() {
            return;
        }
        self.renew_lease();
        if !self.is_refreshed() && self.push.unavailable.borrow().is_none() {
            let refresh = async {
                let _turn = self.push.refreshing.lock().await;
                self.refresh_topology().await
            };
            timeout_at(self.interrupted_at() + ISOLATED_AFTER, Box::pin(refresh)).await.ok();
        }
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
}
