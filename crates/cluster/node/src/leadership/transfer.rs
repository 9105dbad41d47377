//! Transfers the leadership of a Raft group to a chosen member, on whichever broker the current leader runs.

use std::time::Duration;

use bytes::{BufMut, Bytes, BytesMut};
use model::{BrokerId, RaftGroupId};
use tokio::time::{sleep, timeout};

use crate::calls::kinds;
use crate::calls::links::Links;
use crate::node::Node;

/// The interval at which the leader is checked even if no broker has reported a change.
const CHECK_INTERVAL: Duration = Duration::from_millis(20);

impl Node {
    /// Asks the group's leader to transfer leadership to broker `to`. Returns true if `to` leads before the timeout
    /// `within` expires.
    pub async fn move_leadership(&self, group: RaftGroupId, to: BrokerId, within: Duration) -> bool {
        let mut heard = self.links.leaders.changes();
        let done = async {
            if let Some(lead) = self.lead_of(group) {
                // The result does not matter here: the loop below checks who leads.
                self.links.ask(lead.leader, kinds::TRANSFER_LEADERSHIP, encode_order(group, to)).await.ok();
            }
            while self.lead_of(group).is_none_or(|lead| lead.leader != to) {
                tokio::select! {
                    biased;
                    _ = heard.changed() => {}
                    () = sleep(CHECK_INTERVAL) => {}
                }
            }
        };
        timeout(within, done).await.is_ok()
    }
}

impl Links {
    /// Transfers a group's leadership to another member, if this broker leads the group. Resolves when that member
    /// leads, or the transfer has failed.
    pub(crate) async fn transfer_leadership_to(&self, group: RaftGroupId, to: BrokerId) {
        let led = self.led().into_iter().find(|(led, ..)| *led == group);
        let Some((_, _, member)) = led else { return };
        let voter = member.members().all_voters().into_iter().find(|voter| voter.broker() == to);
        if let Some(voter) = voter {
            member.transfer_leadership([voter].into()).await;
        }
    }
}

/// Encodes a transfer order for another broker: the ids of the group and of its next leader.
fn encode_order(group: RaftGroupId, to: BrokerId) -> Bytes {
    let mut order = BytesMut::with_capacity(8);
    order.put_u32_le(group.0);
    order.put_i32_le(to.0);
    order.freeze()
}

/// Decodes a transfer order.
pub(crate) fn decode_order(order: &[u8]) -> Option<(RaftGroupId, BrokerId)> {
    let (group, to) = order.split_at_checked(4)?;
    let group = u32::from_le_bytes(group.try_into().ok()?);
    Some((RaftGroupId(group), BrokerId(i32::from_le_bytes(to.try_into().ok()?))))
}
