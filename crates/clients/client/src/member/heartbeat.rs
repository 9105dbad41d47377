//! Heartbeats of a group member. From their responses the member also learns of a rebalance.

use std::collections::BTreeMap;

use model::ErrorCode;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};
use wire::messages::HeartbeatRequest;

use super::{MemberOptions, partition_counts};
use crate::connection::Connection;
use crate::groups::group_id;
use crate::retry::Retry;
use crate::topics::text;
use crate::{Client, ClientError};

/// The state of a member's session.
#[derive(Clone, Debug)]
pub(super) enum SessionState {
    /// Nothing has changed since the last rebalance.
    Steady,
    /// The group rebalances, or has removed this member.
    Rebalance,
    /// The coordinator returned a permanent error, or cannot be reached.
    Failed(ClientError),
}

/// Sends heartbeats for one session.
pub(super) struct Heartbeats {
    pub(super) client: Client,
    pub(super) group: String,
    pub(super) member: String,
    pub(super) generation: i32,
    pub(super) options: MemberOptions,
    /// The number of partitions of each topic at the last assignment. Empty if another member is the group's leader:
    /// only the leader looks for new partitions.
    pub(super) counts: BTreeMap<String, usize>,
}

impl Heartbeats {
    /// Sends heartbeats until the session ends. They continue during a rebalance, because the member may join again
    /// until the rebalance times out.
    pub(super) async fn run(self, connection: Connection, state: watch::Sender<SessionState>) {
        let request = HeartbeatRequest::default()
            .with_group_id(group_id(&self.group))
            .with_generation_id(self.generation)
            .with_member_id(text(&self.member));
        let mut connection = Some(connection);
        let mut retry = Retry::within(self.options.session_timeout);
        let mut topics_checked = Instant::now();
        loop {
            sleep(self.options.heartbeat_interval).await;
            if topics_checked.elapsed() >= self.options.topics_interval {
                topics_checked = Instant::now();
                if self.partition_counts_changed().await {
                    // The leader joins again, and so the whole group rebalances.
                    state.send_replace(SessionState::Rebalance);
                }
            }
            let error = match self.send(&mut connection, &request).await {
                Ok(()) => {
                    retry.succeeded();
                    continue;
                }
                Err(error) => error,
            };
            match error.code() {
                Some(ErrorCode::RebalanceInProgress) => {
                    retry.succeeded();
                    state.send_replace(SessionState::Rebalance);
                }
                Some(ErrorCode::UnknownMemberId | ErrorCode::IllegalGeneration) => {
                    state.send_replace(SessionState::Rebalance);
                    return;
                }
                _ => {
                    connection = None;
                    if let Err(err) = retry.after(error).await {
                        state.send_replace(SessionState::Failed(err));
                        return;
                    }
                }
            }
        }
    }

    /// Returns true if a topic's number of partitions has changed since the last assignment.
    async fn partition_counts_changed(&self) -> bool {
        if self.counts.is_empty() {
            return false;
        }
        let now = partition_counts(&self.client, self.counts.keys()).await;
        now.is_ok_and(|now| now != self.counts)
    }

    async fn send(&self, connection: &mut Option<Connection>, request: &HeartbeatRequest) -> Result<(), ClientError> {
        let open = match connection.take().filter(Connection::is_open) {
            Some(open) => open,
            None => self.client.own_coordinator_connection(&self.group).await?,
        };
        let response = open.call(request).await?;
        *connection = Some(open);
        ClientError::check(response.error_code, || format!("sending a heartbeat to group {}", self.group), None)
    }
}
