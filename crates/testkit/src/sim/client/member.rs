//! A member of a classic group. It joins, reads its partitions, commits, sends heartbeats, leaves, and comes back.

use std::time::Duration;

use bytes::Bytes;
use model::ErrorCode;
use tokio::time::{Instant, sleep};
use wire::ApiKey;
use wire::messages::join_group_request::JoinGroupRequestProtocol;
use wire::messages::leave_group_request::MemberIdentity;
use wire::messages::sync_group_request::SyncGroupRequestAssignment;
use wire::messages::{HeartbeatRequest, JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest, SyncGroupRequest};

use super::Context;
use super::connection::{Connection, NoResponse, REQUEST_TIMEOUT};
use super::contacts::Contacts;
use super::fetcher::Fetcher;
use super::group::{Committer, REJOIN, committed, group_id, text};
use crate::sim::rng::Rng;
use crate::sim::topics::SimPartition;
use crate::sim::world::Phase;

const SESSION_TIMEOUT_MS: i32 = 6_000;
const REBALANCE_TIMEOUT_MS: i32 = 10_000;
const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(1_500);

/// The name of the assignor. The assignment itself is this file's own.
const PROTOCOL: &str = "range";

/// A member of a group.
pub(crate) struct Member {
    context: Context,
    contacts: Contacts,
    fetcher: Fetcher,
    name: String,
    group: String,
    /// All partitions that the group reads.
    places: Vec<SimPartition>,
    rng: Rng,
    /// The member id. Empty until the coordinator gives one.
    id: String,
    /// The group instance id, if this is a static member.
    instance: Option<String>,
}

/// A generation, and the partitions that the member has in it.
struct Assignment {
    generation: i32,
    places: Vec<SimPartition>,
}

/// The reason why a member stops reading.
enum StopReason {
    Rejoin,
    RunIsOver,
}

impl Member {
    pub(crate) fn new(context: &Context, group: &str, number: usize, places: Vec<SimPartition>) -> Member {
        let mut rng = context.world.rng();
        let name = format!("{group}/member-{number}");
        let instance = rng.one_in(3).then(|| format!("instance-{number}"));
        let (contacts, fetcher) = (Contacts::new(context, &name), Fetcher::new(context, &name).in_parts());
        let (context, group, id) = (context.clone(), group.to_owned(), String::new());
        Member { context, contacts, fetcher, name, group, places, rng, id, instance }
    }

    /// Takes part in the group until the run is over.
    pub(crate) async fn run(mut self) {
        let world = self.context.world.clone();
        while world.phase() != Phase::Over {
            tokio::select! {
                biased;
                () = world.reached(Phase::Over) => return,
                Err(NoResponse) = self.take_part() => {}
            }
            sleep(self.rng.millis(10..300)).await;
        }
    }

    /// Joins and reads until the run is over. Returns an error after each lost connection.
    async fn take_part(&mut self) -> Result<(), NoResponse> {
        let mut coordinator: Option<(String, Connection)> = None;
        loop {
            if let Some(address) = self.contacts.coordinator(&self.group).await {
                let connection = match coordinator.take() {
                    Some((known, connection)) if known == address => connection,
                    _ => Connection::open(&self.context, &address, &self.name)?,
                };
                let (_, connection) = coordinator.insert((address, connection));
                if let Some(assignment) = self.join(connection).await?
                    && let StopReason::RunIsOver = self.read(connection, &assignment).await?
                {
                    return Ok(());
                }
            }
            sleep(self.rng.millis(10..100)).await;
        }
    }

    /// Joins the group, and returns the member's partitions. Returns `None` if it must try again.
    async fn join(&mut self, connection: &mut Connection) -> Result<Option<Assignment>, NoResponse> {
        let world = self.context.world.clone();
        // Static members need version 5, and version 3 of the other requests.
        let version =
            connection.choose_version(ApiKey::JoinGroup, if self.instance.is_some() { 5 } else { 1 }, i16::MAX);
        let protocol =
            JoinGroupRequestProtocol::default().with_name(text(PROTOCOL)).with_metadata(Bytes::from_static(b"all"));
        let request = JoinGroupRequest::default()
            .with_group_id(group_id(&self.group))
            .with_session_timeout_ms(SESSION_TIMEOUT_MS)
            .with_rebalance_timeout_ms(REBALANCE_TIMEOUT_MS)
            .with_member_id(text(&self.id))
            .with_group_instance_id(self.instance.as_deref().map(text))
            .with_protocol_type(text("consumer"))
            .with_protocols(vec![protocol]);
        let before = world.promises(|promises| promises.generations.known_at_send(&self.group));
        let time_limit = REQUEST_TIMEOUT + Duration::from_millis(REBALANCE_TIMEOUT_MS as u64);
        let joined = connection.call_for(version, &request, time_limit).await?;
        let expected = [REJOIN.as_slice(), &[ErrorCode::MemberIdRequired]].concat();
        match connection.check_error(ApiKey::JoinGroup, joined.error_code, &expected) {
            Err(ErrorCode::MemberIdRequired) => {
                self.id = joined.member_id.to_string();
                return Ok(None);
            }
            Err(error) => {
                self.forget_lost_id(error);
                return Ok(None);
            }
            Ok(()) => {}
        }
        self.id = joined.member_id.to_string();
        let broker = connection.incarnation();
        tracing::debug!(member = self.name, id = self.id, ?broker, joined.generation_id, "joined");
        world.check(|promises| promises.generations.check_join(&self.group, before, joined.generation_id));
        self.sync(connection, joined).await
    }

    /// Gets the member's partitions in the generation that the join has begun.
    async fn sync(
        &mut self,
        connection: &mut Connection,
        joined: JoinGroupResponse,
    ) -> Result<Option<Assignment>, NoResponse> {
        let generation = joined.generation_id;
        let version =
            connection.choose_version(ApiKey::SyncGroup, if self.instance.is_some() { 3 } else { 0 }, i16::MAX);
        let mut request = SyncGroupRequest::default()
            .with_group_id(group_id(&self.group))
            .with_generation_id(generation)
            .with_member_id(text(&self.id))
            .with_group_instance_id(self.instance.as_deref().map(text))
            .with_assignments(self.assignments(&joined));
        if version >= 5 {
            request.protocol_type = Some(text("consumer"));
            request.protocol_name = Some(text(PROTOCOL));
        }
        let synced = connection.call(version, &request).await?;
        if let Err(error) = connection.check_error(ApiKey::SyncGroup, synced.error_code, &REJOIN) {
            self.forget_lost_id(error);
            return Ok(None);
        }
        let world = &self.context.world;
        tracing::debug!(member = self.name, broker = ?connection.incarnation(), generation, "has its share");
        world.count("shares of a group");
        world.promises(|promises| promises.generations.record_assignment(&self.group, generation));
        let places = synced.assignment.iter().filter_map(|number| self.places.get(usize::from(*number)).cloned());
        Ok(Some(Assignment { generation, places: places.collect() }))
    }

    /// Assigns the partitions to the members in turn, if this member is the group's leader. An assignment has one byte
    /// for each partition: its index in `places`.
    fn assignments(&self, joined: &JoinGroupResponse) -> Vec<SyncGroupRequestAssignment> {
        if *joined.leader != *self.id {
            return Vec::new();
        }
        let members = joined.members.iter().enumerate().map(|(turn, member)| {
            let numbers = (0..self.places.len() as u8).skip(turn).step_by(joined.members.len());
            SyncGroupRequestAssignment::default()
                .with_member_id(member.member_id.clone())
                .with_assignment(numbers.collect::<Vec<u8>>().into())
        });
        members.collect()
    }

    /// Forgets the member's id if the error requires it.
    fn forget_lost_id(&mut self, error: ErrorCode) {
        if matches!(error, ErrorCode::UnknownMemberId | ErrorCode::IllegalGeneration | ErrorCode::FencedInstanceId) {
            self.id = String::new();
        }
    }

    /// Reads the member's partitions, and commits, until the member must join again.
    async fn read(&mut self, connection: &mut Connection, assignment: &Assignment) -> Result<StopReason, NoResponse> {
        let world = self.context.world.clone();
        let Some(committed) = committed(&self.context, connection, &self.group, &assignment.places).await? else {
            return Ok(StopReason::Rejoin);
        };
        self.fetcher.assign(assignment.places.iter().cloned().zip(committed.into_iter().map(|offset| offset.max(0))));
        let mut heartbeat_at = Instant::now();
        let stays_for = self.rng.millis(1_000..40_000);
        let leaves_at = Instant::now() + stays_for;
        loop {
            if world.phase() == Phase::Over {
                return Ok(StopReason::RunIsOver);
            }
            if world.phase() == Phase::Faults && Instant::now() >= leaves_at {
                self.leave(connection).await?;
                return Ok(StopReason::Rejoin);
            }
            if Instant::now() >= heartbeat_at {
                heartbeat_at = Instant::now() + HEARTBEAT_INTERVAL;
                if let Err(error) = self.heartbeat(connection, assignment).await? {
                    self.forget_lost_id(error);
                    return Ok(StopReason::Rejoin);
                }
            }
            if assignment.places.is_empty() {
                sleep(Duration::from_millis(300)).await;
                continue;
            }
            let polled = self.fetcher.poll(300).await;
            self.fetcher.skip_deleted_records(&polled).await;
            // After the faults, the last commit must not be left to chance.
            let has_moved = polled.records > 0 || !polled.out_of_range.is_empty();
            if has_moved && (self.rng.one_in(2) || world.phase() != Phase::Faults) || self.rng.one_in(16) {
                let positions = self.fetcher.positions();
                let (group, member) = (&self.group, &self.id);
                let (context, generation_or_epoch) = (&self.context, assignment.generation);
                let committer = Committer { context, group, member, generation_or_epoch, has_epoch: false };
                if let Err(error) = committer.commit(connection, &positions).await? {
                    self.forget_lost_id(error);
                    return Ok(StopReason::Rejoin);
                }
            }
            if polled.records == 0 {
                sleep(self.rng.millis(10..100)).await;
            }
        }
    }

    async fn heartbeat(
        &mut self,
        connection: &mut Connection,
        assignment: &Assignment,
    ) -> Result<Result<(), ErrorCode>, NoResponse> {
        let version =
            connection.choose_version(ApiKey::Heartbeat, if self.instance.is_some() { 3 } else { 0 }, i16::MAX);
        let request = HeartbeatRequest::default()
            .with_group_id(group_id(&self.group))
            .with_generation_id(assignment.generation)
            .with_member_id(text(&self.id))
            .with_group_instance_id(self.instance.as_deref().map(text));
        let response = connection.call(version, &request).await?;
        Ok(connection.check_error(ApiKey::Heartbeat, response.error_code, &REJOIN))
    }

    async fn leave(&mut self, connection: &mut Connection) -> Result<(), NoResponse> {
        let version = connection.choose_version(ApiKey::LeaveGroup, 3, i16::MAX);
        let member = MemberIdentity::default()
            .with_member_id(text(&self.id))
            .with_group_instance_id(self.instance.as_deref().map(text));
        let request = LeaveGroupRequest::default().with_group_id(group_id(&self.group)).with_members(vec![member]);
        let response = connection.call(version, &request).await?;
        connection.check_error(ApiKey::LeaveGroup, response.error_code, &REJOIN).ok();
        self.id = String::new();
        sleep(self.rng.millis(0..3_000)).await;
        Ok(())
    }
}
