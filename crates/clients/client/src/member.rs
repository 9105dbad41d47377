//! A member of a consumer group, by the classic protocol (KIP-62, KIP-394): join, sync, heartbeat, commit, leave.
//! Rebalances are eager: all members release their partitions, and Kafka's range assignor assigns them again.
//!
//! ```text
//! loop {
//!     let assigned = member.join().await?;
//!     until member.rebalance() returns: read the assigned partitions, then member.commit() the offsets
//! }
//! member.leave()
//! ```

use std::collections::BTreeMap;
use std::time::Duration;

use model::ErrorCode;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use wire::StrBytes;
use wire::messages::join_group_request::JoinGroupRequestProtocol;
use wire::messages::leave_group_request::MemberIdentity;
use wire::messages::sync_group_request::SyncGroupRequestAssignment;
use wire::messages::{JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest, SyncGroupRequest};

mod heartbeat;
pub(crate) mod protocol;

use heartbeat::SessionState;

use crate::connection::Connection;
use crate::groups::{check_commit, commit_request, group_id};
use crate::retry::Retry;
use crate::topics::text;
use crate::{Client, ClientError, TopicPartition};

/// Kafka's protocol type for groups of consumers.
const PROTOCOL_TYPE: &str = "consumer";

/// The assignor that all of Kafka's own consumers know (`partition.assignment.strategy`).
const RANGE: &str = "range";

/// Timeouts and intervals of a member.
#[derive(Clone, Copy, Debug)]
pub struct MemberOptions {
    /// The time without a heartbeat after which a member counts as dead, and others get its partitions. Kafka's
    /// default.
    pub session_timeout: Duration,
    /// The time that a rebalance waits for a member.
    pub rebalance_timeout: Duration,
    /// The interval of heartbeats. The response to a heartbeat says if the group rebalances.
    pub heartbeat_interval: Duration,
    /// The interval at which the group's leader looks for new partitions (`metadata.max.age.ms` of Kafka's consumers).
    pub topics_interval: Duration,
}

impl Default for MemberOptions {
    fn default() -> Self {
        MemberOptions {
            session_timeout: Duration::from_secs(45),
            rebalance_timeout: Duration::from_secs(60),
            heartbeat_interval: Duration::from_secs(1),
            topics_interval: Duration::from_secs(30),
        }
    }
}

/// A member of a consumer group. Call [`leave`](Member::leave) before dropping it, or the group waits for the session
/// timeout.
pub struct Member {
    client: Client,
    group: String,
    topics: Vec<String>,
    options: MemberOptions,
    /// The id from the coordinator. Empty before the first join.
    id: String,
    /// A separate connection to the coordinator, because a join waits for the other members.
    connection: Option<Connection>,
    session: Option<Session>,
}

/// The member's state from one rebalance to the next.
struct Session {
    generation: i32,
    state: watch::Receiver<SessionState>,
    /// The task that sends heartbeats. It ends with the session.
    heartbeats: JoinHandle<()>,
}

/// The assignment that this member computed as the group's leader. Empty if another member is the leader.
#[derive(Default)]
struct Assignment {
    assignments: Vec<SyncGroupRequestAssignment>,
    /// The number of partitions of each topic.
    counts: BTreeMap<String, usize>,
}

impl Drop for Session {
    fn drop(&mut self) {
        self.heartbeats.abort();
    }
}

impl Member {
    /// Creates a member of `group` that reads `topics`. It does not connect yet.
    pub fn new(client: Client, group: &str, topics: Vec<String>, options: MemberOptions) -> Self {
        Member { client, group: group.to_owned(), topics, options, id: String::new(), connection: None, session: None }
    }

    /// Joins the group, or joins again. Returns the partitions to read until [`rebalance`](Member::rebalance) returns.
    /// Waits for all other members. A new group also waits for `group.initial.rebalance.delay.ms`.
    ///
    /// # Errors
    /// Returns permanent errors, such as a group of another protocol (INCONSISTENT_GROUP_PROTOCOL).
    pub async fn join(&mut self) -> Result<Vec<TopicPartition>, ClientError> {
        self.session = None;
        let mut retry = self.client.retry();
        loop {
            let error = match self.try_join().await {
                Ok(assigned) => return Ok(assigned),
                Err(error) => error,
            };
            match error.code() {
                // The next attempt needs no pause: it has the member id, or waits at the coordinator for the other
                // members.
                Some(ErrorCode::MemberIdRequired | ErrorCode::RebalanceInProgress) => {}
                Some(ErrorCode::UnknownMemberId | ErrorCode::IllegalGeneration) => {
                    self.id.clear();
                    retry.after_any(error).await?;
                }
                _ => {
                    self.connection = None;
                    retry.after(error).await?;
                }
            }
        }
    }

    /// Returns when the member must give up its partitions: the group rebalances, or has removed this member.
    ///
    /// # Errors
    /// Fails if the coordinator returns a permanent error, or cannot be reached within the session timeout.
    pub async fn rebalance(&mut self) -> Result<(), ClientError> {
        let Some(session) = &mut self.session else { return Ok(()) };
        let state = session.state.wait_for(|state| !matches!(state, SessionState::Steady)).await;
        match state.as_deref() {
            Ok(SessionState::Failed(err)) => Err(err.clone()),
            _ => Ok(()),
        }
    }

    /// Commits offsets. Returns false if the group has removed this member. The member must then join again, and others
    /// read the same records again.
    ///
    /// # Errors
    /// Returns the coordinator's other errors.
    pub async fn commit(&mut self, offsets: &BTreeMap<TopicPartition, i64>) -> Result<bool, ClientError> {
        let Some(generation) = self.session.as_ref().map(|session| session.generation) else { return Ok(false) };
        let offsets = offsets.iter().map(|(partition, offset)| (partition, *offset, ""));
        let request = commit_request(&self.group, Some((&self.id, generation)), offsets);
        let mut retry = self.client.retry();
        loop {
            let answered = async {
                let connection = self.connection().await?;
                check_commit(&self.group, &connection.call(&request).await?)
            };
            let error = match answered.await {
                Ok(()) => return Ok(true),
                Err(error) => error,
            };
            match error.code() {
                Some(ErrorCode::UnknownMemberId | ErrorCode::IllegalGeneration | ErrorCode::RebalanceInProgress) => {
                    return Ok(false);
                }
                _ => self.retry(&mut retry, error).await?,
            }
        }
    }

    /// Leaves the group, so the other members need not wait for the session timeout.
    ///
    /// # Errors
    /// Fails if the coordinator cannot be reached.
    pub async fn leave(&mut self) -> Result<(), ClientError> {
        if self.session.take().is_none() {
            // The connection may still wait for the response to a join, which would delay this request.
            self.connection = None;
        }
        if self.id.is_empty() {
            return Ok(());
        }
        let member = MemberIdentity::default()
            .with_member_id(text(&self.id))
            .with_reason(Some(StrBytes::from_static_str("the command ended")));
        let request = LeaveGroupRequest::default().with_group_id(group_id(&self.group)).with_members(vec![member]);
        let response = self.connection().await?.call(&request).await?;
        self.id.clear();
        ClientError::check(response.error_code, || format!("leaving group {}", self.group), None)
    }

    async fn try_join(&mut self) -> Result<Vec<TopicPartition>, ClientError> {
        let connection = self.connection().await?;
        let what = || format!("joining group {}", self.group);
        let response = connection.call_within(&self.join_request(), self.join_timeout()).await?;
        let code = response.error_code;
        // A response with the error MEMBER_ID_REQUIRED has the id for the next attempt (KIP-394).
        if !response.member_id.is_empty() {
            self.id = response.member_id.to_string();
        }
        ClientError::check(code, || format!("joining group {}", self.group), None)?;
        let assignment = self.assign(&response).await?;
        let request = SyncGroupRequest::default()
            .with_group_id(group_id(&self.group))
            .with_generation_id(response.generation_id)
            .with_member_id(text(&self.id))
            .with_protocol_type(Some(StrBytes::from_static_str(PROTOCOL_TYPE)))
            .with_protocol_name(response.protocol_name.clone())
            .with_assignments(assignment.assignments);
        let synced = connection.call_within(&request, self.join_timeout()).await?;
        ClientError::check(synced.error_code, what, None)?;
        self.session = Some(self.begin_session(connection, response.generation_id, assignment.counts));
        Ok(protocol::read_assignment(synced.assignment).unwrap_or_default())
    }

    /// The timeout for a join: the slowest member's rebalance timeout, and the usual time for a request.
    fn join_timeout(&self) -> Duration {
        self.options.rebalance_timeout + self.client.options().timeout
    }

    fn join_request(&self) -> JoinGroupRequest {
        let ms = |duration: Duration| i32::try_from(duration.as_millis()).unwrap_or(i32::MAX);
        let range = JoinGroupRequestProtocol::default()
            .with_name(StrBytes::from_static_str(RANGE))
            .with_metadata(protocol::write_subscription(&self.topics));
        JoinGroupRequest::default()
            .with_group_id(group_id(&self.group))
            .with_session_timeout_ms(ms(self.options.session_timeout))
            .with_rebalance_timeout_ms(ms(self.options.rebalance_timeout))
            .with_member_id(text(&self.id))
            .with_protocol_type(StrBytes::from_static_str(PROTOCOL_TYPE))
            .with_protocols(vec![range])
    }

    /// Computes the assignment of all members, if this member is the group's leader.
    async fn assign(&self, joined: &JoinGroupResponse) -> Result<Assignment, ClientError> {
        if joined.leader.as_str() != self.id || joined.skip_assignment {
            return Ok(Assignment::default());
        }
        let subscriptions = joined.members.iter().map(|member| {
            let topics = protocol::read_subscription(member.metadata.clone()).unwrap_or_default();
            (member.member_id.to_string(), topics)
        });
        let members: BTreeMap<String, Vec<String>> = subscriptions.collect();
        let counts = partition_counts(&self.client, members.values().flatten()).await?;
        let assignments = protocol::range(&members, &counts).into_iter().map(|(member, places)| {
            SyncGroupRequestAssignment::default()
                .with_member_id(text(member))
                .with_assignment(protocol::write_assignment(&places))
        });
        Ok(Assignment { assignments: assignments.collect(), counts })
    }

    /// Starts to send heartbeats.
    fn begin_session(&self, connection: Connection, generation: i32, counts: BTreeMap<String, usize>) -> Session {
        let (changes, state) = watch::channel(SessionState::Steady);
        let heartbeats = heartbeat::Heartbeats {
            client: self.client.clone(),
            group: self.group.clone(),
            member: self.id.clone(),
            generation,
            options: self.options,
            counts,
        };
        Session { generation, state, heartbeats: tokio::spawn(heartbeats.run(connection, changes)) }
    }

    async fn connection(&mut self) -> Result<Connection, ClientError> {
        if let Some(connection) = self.connection.as_ref().filter(|connection| connection.is_open()) {
            return Ok(connection.clone());
        }
        let connection = self.client.own_coordinator_connection(&self.group).await?;
        self.connection = Some(connection.clone());
        Ok(connection)
    }

    /// Pauses before a retry, and drops the connection: the coordinator may be another broker then.
    async fn retry(&mut self, retry: &mut Retry, error: ClientError) -> Result<(), ClientError> {
        self.connection = None;
        retry.after(error).await
    }
}

/// Returns the number of partitions of each topic. A topic that does not exist has 0.
pub(crate) async fn partition_counts(
    client: &Client,
    names: impl Iterator<Item = &String>,
) -> Result<BTreeMap<String, usize>, ClientError> {
    let mut counts: BTreeMap<String, usize> = names.map(|topic| (topic.clone(), 0)).collect();
    for topic in client.topics().await? {
        if let Some(count) = counts.get_mut(&topic.name) {
            *count = topic.partitions.len();
        }
    }
    Ok(counts)
}
