//! Starts the coordinators of groups, and sends requests to them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use coordinator::{
    ConsumerHeartbeatReply, ConsumerHeartbeatRequest, DescribedConsumerGroup, DescribedGroup, HeartbeatRequest,
    ListFilter, ListedGroup, Reading, Reply, Request,
};
use model::{ErrorCode, PartitionId, TopicName};
use tokio::sync::mpsc;
use tokio::time::timeout;

use crate::actor;
use crate::service::{Command, Coordinator, Groups};
use crate::state_machine::StateMachine;

/// The usual size of the record of one committed offset, without its metadata.
const COMMIT_BYTES: usize = 100;

/// The capacity of a coordinator's request queue. Even on a busy broker, all connections together have fewer requests
/// pending. When the queue is full, senders wait, which bounds memory.
const INBOX: usize = 1024;

/// Starts a group coordinator for each partition of `__consumer_offsets` that this broker begins to lead, until the
/// broker stops. This makes sessions expire even if no client sends a request.
pub async fn follow_leadership(service: Arc<Groups>) {
    const CHECK_INTERVAL: Duration = Duration::from_millis(500);
    let mut images = service.controller.watch();
    loop {
        images.borrow_and_update();
        service.start_coordinators();
        tokio::select! {
            biased;
            runs = service.tick(CHECK_INTERVAL) => if !runs { return },
            changed = images.changed() => if changed.is_err() { return },
        }
    }
}

impl Groups {
    /// Sends a request to the group's coordinator. Returns an error if the coordinator is not on this broker, or has
    /// ended.
    pub async fn ask_group(self: &Arc<Self>, request: Request) -> Result<Reply, ErrorCode> {
        self.check_request(&request)?;
        let coordinator = self.coordinator_of(request.group())?;
        coordinator.ask(|answer| Command::Request(request, answer)).await
    }

    /// Sends a request that writes. After `offsets.commit.timeout.ms` the client is told to look for the coordinator
    /// again. The write may still succeed, as in Kafka.
    pub async fn ask_group_to_write(self: &Arc<Self>, request: Request) -> Result<Reply, ErrorCode> {
        if let Request::Commit(commit) = &request {
            let partitions = commit.topics.iter().flat_map(|topic| &topic.partitions);
            let bytes = partitions.map(|it| COMMIT_BYTES + it.metadata.as_ref().map_or(0, String::len)).sum();
            if !self.reserve_space_for_commit(&self.coordinator_of(&commit.group)?.state.partition.here.shard, bytes) {
                return Err(ErrorCode::CoordinatorNotAvailable);
            }
        }
        let max_ms = u64::try_from(self.config().offsets_commit_timeout_ms()).unwrap_or(0);
        let asked = timeout(Duration::from_millis(max_ms), self.ask_group(request)).await;
        asked.unwrap_or(Err(ErrorCode::CoordinatorNotAvailable))
    }

    /// Tells the group's coordinator that a member is alive, and returns the coordinator's answer.
    pub fn heartbeat(self: &Arc<Self>, request: &HeartbeatRequest) -> ErrorCode {
        let beaten = self.coordinator_of(&request.group).and_then(|coordinator| {
            let state = &coordinator.state;
            // A classic member of a consumer group has its state in the store.
            let from_store = || state.consult(self, |groups, context| groups.classic_heartbeat(context, request));
            let answer = state.enter(self, |groups, now_ms| groups.heartbeat(now_ms, request)).or_else(from_store);
            answer.ok_or(ErrorCode::NotCoordinator)
        });
        beaten.unwrap_or_else(|error| error)
    }

    /// Passes the heartbeat of a member of a consumer group to the coordinator, and returns the reply. Most heartbeats
    /// change nothing, and do not need the coordinator's task.
    pub async fn consumer_heartbeat(
        self: &Arc<Self>,
        request: ConsumerHeartbeatRequest,
    ) -> Result<ConsumerHeartbeatReply, ErrorCode> {
        let coordinator = self.coordinator_of(&request.group)?;
        let steady = coordinator.state.consult(self, |groups, context| groups.steady_heartbeat(context, &request));
        if let Some(reply) = steady.flatten() {
            return Ok(reply);
        }
        let is_member = request.epoch > 0;
        match self.ask_group_to_write(Request::ConsumerHeartbeat(Box::new(request))).await? {
            // Only a reset deletes a group that has members. This error makes them join again; Kafka's would end them.
            Reply::ConsumerHeartbeat(reply)
                if reply.error == ErrorCode::GroupIdNotFound && is_member && self.config().is_ephemeral() =>
            {
                Ok(ConsumerHeartbeatReply { error: ErrorCode::UnknownMemberId, ..*reply })
            }
            Reply::ConsumerHeartbeat(reply) => Ok(*reply),
            _ => Err(ErrorCode::UnknownServerError),
        }
    }

    /// Returns the state of a classic group.
    pub async fn describe_group(self: &Arc<Self>, group: &str) -> Result<Option<DescribedGroup>, ErrorCode> {
        let coordinator = self.coordinator_of(group)?;
        coordinator.ask(|answer| Command::Describe(group.to_owned(), answer)).await
    }

    /// Returns the state of a consumer, share or streams group.
    pub async fn describe_consumer_group(
        self: &Arc<Self>,
        group: &str,
    ) -> Result<Option<DescribedConsumerGroup>, ErrorCode> {
        let coordinator = self.coordinator_of(group)?;
        coordinator.ask(|answer| Command::DescribeConsumer(group.to_owned(), answer)).await
    }

    /// Returns Kafka's message for a group that does not exist, or has another type than `wanted`.
    pub async fn explain_missing_group(self: &Arc<Self>, group: &str, wanted: &str) -> String {
        let exists = matches!(self.describe_group(group).await, Ok(Some(_)))
            || matches!(self.describe_consumer_group(group).await, Ok(Some(_)));
        if exists { format!("Group {group} is not a {wanted} group.") } else { format!("Group {group} not found.") }
    }

    /// Returns all groups whose coordinator is on this broker.
    pub async fn list_groups(self: &Arc<Self>, filter: &ListFilter) -> Result<Vec<ListedGroup>, ErrorCode> {
        let mut groups = Vec::new();
        for partition in self.group_partitions() {
            match self.coordinator(partition) {
                Ok(coordinator) => {
                    groups.extend(coordinator.ask(|answer| Command::List(filter.clone(), answer)).await?)
                }
                Err(ErrorCode::NotCoordinator) => {} // the coordinator is on another broker
                Err(error) => return Err(error),
            }
        }
        Ok(groups)
    }

    /// Returns the [readers](coordinator::Groups::readers) of topics in one partition of `__consumer_offsets`.
    pub fn readers(
        self: &Arc<Self>,
        partition: PartitionId,
        topics: &BTreeSet<String>,
    ) -> Result<BTreeMap<(String, String), Reading>, ErrorCode> {
        let state = self.coordinator(partition)?.state;
        state.consult(self, |groups, context| groups.readers(context.store, topics)).ok_or(ErrorCode::NotCoordinator)
    }

    /// Starts the coordinators of all partitions that this broker leads, so that members' sessions expire even if no
    /// request arrives. Forgets those that have ended.
    pub(crate) fn start_coordinators(self: &Arc<Self>) {
        self.actors.lock().retain(|_, coordinator| !coordinator.inbox.is_closed());
        for partition in self.group_partitions() {
            drop(self.coordinator(partition)); // starts it; an error means that another broker leads
        }
    }

    /// Returns the partitions of `__consumer_offsets`.
    pub fn group_partitions(&self) -> Vec<PartitionId> {
        self.image().topic(TopicName::CONSUMER_OFFSETS).map_or_else(Vec::new, |topic| topic.ids().collect())
    }

    pub(crate) fn coordinator_of(self: &Arc<Self>, group: &str) -> Result<Coordinator, ErrorCode> {
        let partition = self.state_partition(TopicName::CONSUMER_OFFSETS, group);
        self.coordinator(partition.ok_or(ErrorCode::CoordinatorNotAvailable)?)
    }

    /// Returns the coordinator of a partition of `__consumer_offsets` that this broker leads. Starts it if none runs
    /// in this term.
    pub(crate) fn coordinator(self: &Arc<Self>, partition: PartitionId) -> Result<Coordinator, ErrorCode> {
        let led = self.led_at(partition).map_err(|_| ErrorCode::NotCoordinator)?;
        let mut actors = self.actors.lock();
        let is_valid = |running: &&Coordinator| running.state.partition.holds(self) && !running.inbox.is_closed();
        if let Some(running) = actors.get(&partition).filter(is_valid) {
            return Ok(running.clone());
        }
        let (inbox, commands) = mpsc::channel(INBOX);
        let state = Arc::new(StateMachine::new(self, led));
        let coordinator = Coordinator { inbox, state: state.clone() };
        model::spawn(actor::run(self.clone(), state, commands));
        actors.insert(partition, coordinator.clone());
        Ok(coordinator)
    }
}
