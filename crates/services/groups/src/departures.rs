//! Detects dead members of classic groups early. In Kafka, a group notices a dead member only when its session times
//! out, up to 45 seconds later. Until then, a rebalance waits for that member, which blocks all other members.
//!
//! When a process dies, its sockets are closed immediately. But live clients also lose connections, and reconnect with
//! the same member id. So a member is declared dead only if, after its connection closed, it stays silent for longer
//! than it ever did before. The member is then removed as if it had sent LeaveGroup.
//!
//! Static members stay until the end of their session, since their restarts must not cause a rebalance (KIP-345).

use std::sync::Arc;

use coordinator::{LeaveRequest, LeavingMember, Request};
use model::spawn_in;
use tokio::runtime::Handle;
use tokio::time::Instant;

use crate::memberships::{MemberKey, Membership, Memberships};
use crate::service::Groups;

impl Groups {
    /// Records that a member of a classic group has sent a request. `member` is `None` for a static member.
    /// `since_last` is true if the time since the member's last request is a valid sample of its heartbeat interval.
    pub fn heard_from(&self, memberships: &Memberships, group: &str, member: Option<&str>, since_last: bool) {
        if let Some(member) = member.filter(|member| !member.is_empty())
            && let Some(key) = memberships.note(group, member, since_last)
        {
            self.present.0.lock().insert(key, memberships.connection);
        }
    }

    /// Removes the members of a closed connection from their groups, unless they reconnect in time.
    pub fn miss_members_of(self: &Arc<Self>, memberships: &Memberships) {
        let mut missed = std::mem::take(&mut *memberships.members.lock());
        // No member is removed while the broker itself is stopping.
        let Some(runtime) = Handle::try_current().ok().filter(|_| !missed.is_empty() && !self.stop.is_requested())
        else {
            return;
        };
        missed.sort_by_key(Membership::time_limit);
        let service = self.clone();
        let connection = memberships.connection;
        let closed = Instant::now();
        spawn_in(&runtime, async move {
            for member in missed {
                if service.stop.requested_within(member.time_limit().saturating_sub(closed.elapsed())).await {
                    return;
                }
                if service.present.remove(&member.key, connection) {
                    service.let_leave(&member.key).await;
                }
            }
        });
    }

    async fn let_leave(self: &Arc<Self>, (group, member): &MemberKey) {
        let reason = Some("the member's connection was closed, and it has not reconnected".to_owned());
        let member = LeavingMember { member_id: member.to_string(), instance_id: None, reason };
        let leave = LeaveRequest { group: group.to_string(), members: vec![member] };
        if let Err(err) = self.ask_group(Request::Leave(leave)).await {
            tracing::debug!(%group, err = err.name(), "a disconnected member stays until its session times out");
        }
    }
}
