//! The state machine of consumer groups (KIP-848) at their coordinator. The broker assigns partitions, and each member
//! moves to its new assignment independently, so a rebalance does not stop the whole group. Share groups (KIP-932) work
//! the same way, but their members share partitions, so no member waits for another. Kafka Streams groups (KIP-1071)
//! are assigned tasks instead of partitions.
//!
//! The replicated [`GroupStore`](crate::GroupStore) holds the state. This module keeps only sessions and waiting
//! requests. So a new leader loads nothing, and restarts all sessions with their full timeout. A request that changes
//! the group is executed on a [draft](draft), a working copy of the group. The draft's records are written as one
//! batch, and the reply is sent when the store has applied them. A group has one write in flight at a time, because
//! each draft starts from the store. Requests that arrive during a write wait for it to complete, and are then executed
//! together.
//!
//! | epoch | raised when |
//! |---|---|
//! | of the group | a member joins, leaves or changes its subscription, or a subscribed topic changes |
//! | of the target | the target assignment is computed for the group's epoch |
//! | of a member | the member has revoked the partitions that it had to, and moves on to the target |
//!
//! | module | job |
//! |---|---|
//! | `config` | settings |
//! | `heartbeat` | ConsumerGroupHeartbeat and ShareGroupHeartbeat |
//! | `share` | the rules of share groups |
//! | `streams` | the rules of streams groups |
//! | `classic` | members that speak the classic protocol |
//! | `draft` | the next state of a group, and the records for it |
//! | `rejection` | the reason why a request was rejected |
//! | `reconcile` | the steps of a member towards its target |
//! | `assignor`, `pattern` | target assignments, and subscriptions by regular expression |
//! | `sessions` | removes members that send nothing, or keep others waiting |
//! | `migration` | groups that change their type |
//! | `describe` | shows groups to tools |

mod assignor;
mod classic;
mod config;
mod describe;
mod draft;
mod heartbeat;
mod migration;
mod pattern;
mod reconcile;
mod rejection;
mod sessions;
mod share;
mod streams;
#[cfg(test)]
pub(crate) mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use internal_topic::KeyValue;
use model::{ErrorCode, Random};

pub use assignor::Assignor;
pub use config::{ConsumerConfig, Migration};
pub(crate) use describe::state_of;
pub use describe::{ConsumerGroupState, DescribedConsumer, DescribedConsumerGroup};
pub(crate) use migration::ClassicSnapshot;
pub use pattern::compile as compile_pattern;
pub(crate) use share::wrong_type_error;

use crate::cluster::GroupSettings;
use crate::context::Context;
use crate::effects::CallerId;
use crate::group_type::GroupType;
use crate::outbox::{AfterWrite, Outbox};
use crate::reply::{ConsumerHeartbeatReply, JoinReply, Reply, SyncReply};
use crate::request::{
    CommitPartition, CommitRequest, CommitTopic, ConsumerHeartbeatRequest, HeartbeatRequest, Request, SyncRequest,
};
use crate::store::ConsumerGroup;
use crate::timers::Timers;
use draft::Draft;
use rejection::Rejection;
use sessions::{Session, Timer};

/// The consumer groups of one partition of `__consumer_offsets`, at its leader.
pub(crate) struct ConsumerGroups {
    config: ConsumerConfig,
    random: Arc<dyn Random>,
    /// The groups that have members, or requests in progress.
    live: BTreeMap<Arc<str>, LiveGroup>,
    timers: Timers<Timer>,
}

/// The part of a group's state that is only in memory. The rest is in the store.
#[derive(Default)]
struct LiveGroup {
    sessions: BTreeMap<Arc<str>, Session>,
    /// True while records of the group are being written.
    is_writing: bool,
    /// True while the group's type changes.
    is_migrating: bool,
    /// The jobs that wait for the write in progress. The list is bounded: each caller has one request, and each member
    /// timer that has expired queues one removal, retried every second (`RETRY_MS` in `sessions`).
    waiting: Vec<Job>,
    /// The version of the cluster's metadata in which the group's topics were last looked up.
    metadata_version: Option<u64>,
    /// The group's settings in that version.
    settings: GroupSettings,
    streams: streams::VolatileStreamsState,
}

impl LiveGroup {
    /// Returns a new, empty group for waiting requests whose group is not in the store. The first waiting heartbeat
    /// decides the group's type.
    fn new_group(&self) -> ConsumerGroup {
        let group_type = self.waiting.iter().find_map(|job| match job {
            Job::Request(_, Request::ConsumerHeartbeat(request)) => Some(request.group_type),
            _ => None,
        });
        ConsumerGroup { group_type: group_type.unwrap_or_default(), ..ConsumerGroup::default() }
    }
}

/// Something that may change a group.
pub(crate) enum Job {
    Request(CallerId, Request),
    /// Removes the member whose timer has fired, if the member is still overdue: its session has expired, or it did not
    /// revoke its partitions in time.
    Remove(Timer),
}

impl ConsumerGroups {
    pub(crate) fn new(config: ConsumerConfig, random: Arc<dyn Random>) -> Self {
        ConsumerGroups { config, random, live: BTreeMap::new(), timers: Timers::default() }
    }

    pub(crate) fn config(&self) -> &ConsumerConfig {
        &self.config
    }

    /// Returns true if records of a group are being written. During its first write, a new group is not in the store
    /// yet.
    pub(crate) fn is_writing(&self, group: &str) -> bool {
        self.live.get(group).is_some_and(|live| live.is_writing)
    }

    /// Returns true if a group has members or requests in progress.
    pub(crate) fn is_live(&self, group: &str) -> bool {
        self.live.contains_key(group)
    }

    /// Returns true if a group's type changes. Its requests must wait.
    pub(crate) fn is_migrating(&self, group: &str) -> bool {
        self.live.get(group).is_some_and(|live| live.is_migrating)
    }

    /// Queues a request until the write in progress completes. A write must be in progress, or the request waits
    /// forever.
    pub(crate) fn postpone(&mut self, caller: CallerId, request: Request) {
        let live = self.live.entry(request.group().into()).or_default();
        live.waiting.push(Job::Request(caller, request));
    }

    /// Validates the fields of a ConsumerGroupHeartbeat. If the request is invalid, returns the error reply.
    pub(crate) fn check(&self, request: &ConsumerHeartbeatRequest) -> Result<(), ConsumerHeartbeatReply> {
        heartbeat::check(request, &self.config.assignors).map_err(rejected)
    }

    /// Handles a heartbeat of a member for which nothing changes, and starts its session again. Returns `None` if the
    /// request may change something, so that [`ConsumerGroups::handle`] must execute it.
    pub(crate) fn steady(
        &mut self,
        context: Context<'_>,
        request: &ConsumerHeartbeatRequest,
    ) -> Option<ConsumerHeartbeatReply> {
        let group = context.store.consumer(&request.group).filter(|group| group.group_type == request.group_type)?;
        let live = self.live.get_mut(&*request.group)?;
        let session = live.sessions.get_mut(&*request.member_id)?;
        if live.metadata_version != Some(context.cluster.version()) {
            return None;
        }
        let reply = match group.group_type {
            GroupType::Streams => streams::steady(group, request, &live.settings, &live.streams)?,
            _ => heartbeat::steady(group, request, &live.settings)?,
        };
        session.extend(context.now_ms, live.settings.session_timeout_ms);
        Some(reply)
    }

    /// Handles a request that may change a consumer group, or create it: a heartbeat, JoinGroup or LeaveGroup.
    pub(crate) fn handle(&mut self, context: Context<'_>, caller: CallerId, request: Request, outbox: &mut Outbox) {
        let name: Arc<str> = request.group().into();
        self.live.entry(name.clone()).or_default().waiting.push(Job::Request(caller, request));
        self.execute_waiting(context, &name, outbox);
    }

    /// Handles a classic member's Heartbeat.
    pub(crate) fn classic_heartbeat(&mut self, context: Context<'_>, request: &HeartbeatRequest) -> ErrorCode {
        let Some(group) = context.store.consumer(&request.group) else { return ErrorCode::UnknownMemberId };
        let answer = classic::heartbeat(group, request);
        if matches!(answer, ErrorCode::None | ErrorCode::RebalanceInProgress) {
            self.extend_classic_session(context, group, &request.group, &request.member_id);
        }
        answer
    }

    /// Handles a classic member's SyncGroup.
    pub(crate) fn sync(&mut self, context: Context<'_>, request: &SyncRequest) -> SyncReply {
        let Some(group) = context.store.consumer(&request.group) else {
            return SyncReply::error(ErrorCode::UnknownMemberId);
        };
        let reply = classic::sync(group, context.cluster, request);
        if reply.is_ok() {
            self.extend_classic_session(context, group, &request.group, &request.member_id);
        }
        reply.unwrap_or_else(SyncReply::error)
    }

    /// Checks that the sender of an OffsetCommit is a member, and either sends its current epoch or has owned the
    /// partitions since the epoch that it sends.
    pub(crate) fn check_commit(group: &ConsumerGroup, request: &CommitRequest) -> Result<(), ErrorCode> {
        if request.generation < 0 && group.members.is_empty() {
            return Ok(()); // from an administrator
        }
        if request.names_no_member() {
            return Ok(());
        }
        let member = group.members.get(&*request.member_id).ok_or(ErrorCode::UnknownMemberId)?;
        let epoch = member.current.epoch;
        if member.profile.classic.is_some() {
            return if request.generation == epoch { Ok(()) } else { Err(ErrorCode::IllegalGeneration) };
        }
        // Members of the new protocol must use OffsetCommit 9 or later.
        if !request.knows_group_id_not_found {
            return Err(ErrorCode::UnsupportedVersion);
        }
        // A member that does not know its new epoch yet may still commit offsets of partitions that it has kept (KIP-1251).
        let has_had = |topic: &CommitTopic, partition: &CommitPartition| {
            let since = group.had_since(&member.current, (topic.id, &topic.name), partition.partition);
            since.is_some_and(|since| since <= request.generation)
        };
        let has_had_all =
            || request.topics.iter().all(|topic| topic.partitions.iter().all(|partition| has_had(topic, partition)));
        if request.generation == epoch || (request.generation < epoch && has_had_all()) {
            Ok(())
        } else {
            Err(ErrorCode::StaleMemberEpoch)
        }
    }

    /// Handles the result of a write, after its replies have been sent. If the write was a change of the group's type,
    /// returns the waiting jobs. The caller must dispatch them, because they may now belong to the classic state
    /// machine.
    pub(crate) fn written(
        &mut self,
        context: Context<'_>,
        name: &Arc<str>,
        metadata_version: Option<u64>,
        outcome: Result<(), ErrorCode>,
        outbox: &mut Outbox,
    ) -> Option<Vec<Job>> {
        let live = self.live.entry(name.clone()).or_default();
        live.is_writing = false;
        if outcome.is_ok() {
            live.metadata_version = metadata_version.or(live.metadata_version);
        }
        let migrated = std::mem::take(&mut live.is_migrating).then(|| std::mem::take(&mut live.waiting));
        self.update_sessions(context, name);
        if migrated.is_none() {
            self.execute_waiting(context, name, outbox);
        }
        migrated
    }

    /// Executes the work that waits, unless records of the group are being written. If the group changes, the replies
    /// wait for the write.
    fn execute_waiting(&mut self, context: Context<'_>, name: &Arc<str>, outbox: &mut Outbox) {
        let Some(live) = self.live.get_mut(name).filter(|live| !live.is_writing && !live.waiting.is_empty()) else {
            return;
        };
        let version = context.cluster.version();
        let group = context.store.consumer(name).cloned().unwrap_or_else(|| live.new_group());
        let mut draft = Draft {
            name,
            now_ms: context.now_ms,
            config: &self.config,
            settings: context.cluster.group_settings(group.group_type, name),
            cluster: context.cluster,
            random: &*self.random,
            group,
            records: Vec::new(),
            is_outdated: live.metadata_version != Some(version),
            visible: None,
            streams: std::mem::take(&mut live.streams),
        };
        if draft.group.group_type == GroupType::Streams {
            draft.streams.update_settings(draft.cluster, name);
        }
        live.settings = draft.settings;
        let mut answers = Vec::new();
        for job in std::mem::take(&mut live.waiting) {
            match job {
                Job::Request(caller, request) => {
                    live.extend_session(&draft, &request);
                    answers.push((caller, execute(&mut draft, request)));
                }
                Job::Remove(timer) => live.remove_if_late(&mut draft, &timer),
            }
        }
        live.streams = draft.streams;
        let (records, metadata_version) = (draft.records, (!draft.is_outdated).then_some(version));
        if records.is_empty() {
            live.metadata_version = metadata_version.or(live.metadata_version);
            answers.into_iter().for_each(|(caller, reply)| outbox.reply(caller, reply));
            return self.update_sessions(context, name);
        }
        self.write(name, records, answers, metadata_version, outbox);
    }

    fn write(
        &mut self,
        name: &Arc<str>,
        records: Vec<KeyValue>,
        answers: Vec<(CallerId, Reply)>,
        metadata_version: Option<u64>,
        outbox: &mut Outbox,
    ) {
        self.live.entry(name.clone()).or_default().is_writing = true;
        let write = outbox.write(name, records, AfterWrite::Consumer { metadata_version });
        answers.into_iter().for_each(|(caller, reply)| outbox.answer_after(write, caller, reply));
    }

    /// Handles the loss of leadership. All waiting requests get NOT_COORDINATOR.
    pub(crate) fn unload(&mut self, outbox: &mut Outbox) {
        for job in std::mem::take(&mut self.live).into_values().flat_map(|live| live.waiting) {
            if let Job::Request(caller, request) = job {
                outbox.reply(caller, Reply::rejection(request, ErrorCode::NotCoordinator));
            }
        }
        self.timers.clear();
    }
}

fn execute(draft: &mut Draft<'_>, request: Request) -> Reply {
    if let Some(error) = wrong_type_error(&draft.group, &request) {
        return Reply::rejection(request, error);
    }
    match request {
        Request::ConsumerHeartbeat(request) => {
            Reply::ConsumerHeartbeat(Box::new(draft.heartbeat(&request).unwrap_or_else(rejected)))
        }
        Request::Join(request) => {
            Reply::Join(draft.join(&request).unwrap_or_else(|error| JoinReply::error(error, &request.member_id)))
        }
        Request::Leave(request) => Reply::Leave(draft.leave(request)),
        // `Groups` passes no other requests.
        request => Reply::rejection(request, ErrorCode::UnknownServerError),
    }
}

fn rejected(rejection: Rejection) -> ConsumerHeartbeatReply {
    ConsumerHeartbeatReply::error(rejection.error, Some(rejection.message))
}
