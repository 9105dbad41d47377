//! All groups of one partition of `__consumer_offsets`, at its leader. Each request goes to the state machine of its
//! group's type, and groups change their type here.
//!
//! `classic` are the groups whose members assign partitions among themselves. `consumer` are all others: consumer
//! groups, share groups and streams groups. `offsets` commits and deletes the offsets of all groups.
//!
//! The store says which type a group has. While a group changes its type, its requests wait (`is_migrating`).

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use model::{ErrorCode, Random};

use crate::classic::{ClassicGroups, Config, DescribedGroup, ListFilter, ListedGroup};
use crate::consumer::{ConsumerConfig, ConsumerGroups, DescribedConsumerGroup, Job, state_of, wrong_type_error};
use crate::context::Context;
use crate::effects::{CallerId, Effects, WriteId};
use crate::group_type::GroupType;
use crate::outbox::{AfterWrite, Outbox, client_error};
use crate::reply::{ConsumerHeartbeatReply, Reply};
use crate::request::{ConsumerHeartbeatRequest, HeartbeatRequest, Request};
use crate::store::GroupStore;

/// The groups of one partition of `__consumer_offsets`, at its leader.
pub struct Groups {
    pub(crate) classic: ClassicGroups,
    pub(crate) consumer: ConsumerGroups,
    pub(crate) outbox: Outbox,
}

impl Groups {
    /// Creates a coordinator without groups. If the store has groups, call [`Groups::load_all`] next.
    pub fn new(classic: Config, consumer: ConsumerConfig, random: Arc<dyn Random>) -> Self {
        Groups {
            classic: ClassicGroups::new(classic, random.clone()),
            consumer: ConsumerGroups::new(consumer, random),
            outbox: Outbox::default(),
        }
    }

    /// Starts the sessions of all members in the store.
    pub fn load_all(&mut self, context: Context<'_>) {
        self.classic.load_all(context.now_ms, context.store, &mut self.outbox);
        self.consumer.load_all(context);
    }

    /// Handles a heartbeat of a member of a classic group, and returns the state of the group as an error code. Returns
    /// `None` for a consumer group: then call [`Groups::classic_heartbeat`], which needs the store.
    pub fn heartbeat(&mut self, now_ms: i64, request: &HeartbeatRequest) -> Option<ErrorCode> {
        (!self.consumer.is_live(&request.group)).then(|| self.classic.heartbeat(now_ms, request))
    }

    /// Handles a heartbeat of a member that speaks the classic protocol, in a group of any type.
    pub fn classic_heartbeat(&mut self, context: Context<'_>, request: &HeartbeatRequest) -> ErrorCode {
        match context.store.consumer(&request.group) {
            Some(_) => self.consumer.classic_heartbeat(context, request),
            None if self.consumer.is_migrating(&request.group) => ErrorCode::RebalanceInProgress,
            None => self.classic.heartbeat(context.now_ms, request),
        }
    }

    /// Handles a ConsumerGroupHeartbeat that changes nothing, which is the most frequent request. Returns `None` if the
    /// request must go to [`Groups::handle`].
    pub fn steady_heartbeat(
        &mut self,
        context: Context<'_>,
        request: &ConsumerHeartbeatRequest,
    ) -> Option<ConsumerHeartbeatReply> {
        self.consumer.steady(context, request)
    }

    /// Handles one request. The reply is in the effects of this call or of a later one.
    pub fn handle(&mut self, context: Context<'_>, caller: CallerId, request: Request) -> Effects {
        self.route(context, caller, request);
        self.outbox.take_effects()
    }

    /// Sends a request to the state machine of its group's type. The order of the checks matters: while a group changes
    /// its type, it answers classic heartbeats and rejects invalid requests, but all other requests must wait.
    fn route(&mut self, context: Context<'_>, caller: CallerId, request: Request) {
        let name = request.group().to_owned();
        if let Request::Heartbeat(request) = &request {
            let answer = self.classic_heartbeat(context, request);
            return self.outbox.reply(caller, Reply::Heartbeat(answer));
        }
        if let Request::ConsumerHeartbeat(request) = &request
            && let Err(rejection) = self.consumer.check(request)
        {
            return self.outbox.reply(caller, Reply::ConsumerHeartbeat(Box::new(rejection)));
        }
        if matches!(request, Request::Join(_) | Request::Sync(_) | Request::Leave(_))
            && let Err(error) = self.classic.check(&request)
        {
            return self.outbox.reply(caller, Reply::rejection(request, error));
        }
        if self.consumer.is_migrating(&name) {
            return self.consumer.postpone(caller, request);
        }
        let group = context.store.consumer(&name);
        if let Some(error) = group.and_then(|group| wrong_type_error(group, &request)) {
            return self.outbox.reply(caller, Reply::rejection(request, error));
        }
        let is_writing = self.consumer.is_writing(&name);
        // While the first records of a consumer group are being written, the store does not have it yet.
        let is_classic_or_unknown = group.is_none() && !is_writing;
        match request {
            Request::Commit(request) => self.commit(context, caller, &request),
            Request::DeleteOffsets(request) => self.delete_offsets(context, caller, &request),
            Request::DeleteGroup { .. } => self.delete_group(context, caller, &name),
            Request::ConsumerHeartbeat(request) if is_classic_or_unknown => {
                self.heartbeat_to_classic_or_unknown(context, caller, request);
            }
            request if is_classic_or_unknown => {
                self.classic.handle(context.now_ms, context.store, caller, request, &mut self.outbox);
            }
            // A JoinGroup turns an empty consumer group into a classic group. The request is handled after the old
            // group's tombstones are written.
            Request::Join(_) if !is_writing && group.is_some_and(|group| group.members.is_empty()) => {
                self.consumer.delete_empty(context, &name, &mut self.outbox);
                self.consumer.postpone(caller, request);
            }
            Request::ConsumerHeartbeat(_) | Request::Join(_) | Request::Leave(_) => {
                self.consumer.handle(context, caller, request, &mut self.outbox);
            }
            Request::Sync(request) => {
                let reply = self.consumer.sync(context, &request);
                self.outbox.reply(caller, Reply::Sync(reply));
            }
            Request::Heartbeat(_) => unreachable!("handled above"),
        }
    }

    /// Handles a ConsumerGroupHeartbeat to a classic group, or to one that does not exist. A new member creates the
    /// group, or changes the classic group's type if that is allowed.
    fn heartbeat_to_classic_or_unknown(
        &mut self,
        context: Context<'_>,
        caller: CallerId,
        request: Box<ConsumerHeartbeatRequest>,
    ) {
        let (name, config) = (request.group.clone(), self.consumer.config());
        let members = self.classic.member_count(context.store, &name);
        let may_change = match request.group_type {
            GroupType::Share => false,
            GroupType::Streams => members == 0,
            _ => members == 0 || (config.migration.may_upgrade() && members <= config.max_size),
        };
        if request.epoch == 0 && members == 0 && !self.exists(context.store, &name) {
            return self.consumer.handle(context, caller, Request::ConsumerHeartbeat(request), &mut self.outbox);
        }
        let released = (request.epoch == 0 && may_change)
            .then(|| self.classic.release(context.now_ms, context.store, &name, &mut self.outbox))
            .flatten();
        match released {
            Some(snapshot) => {
                self.consumer.upgrade(context, (&name, request.group_type), snapshot, &mut self.outbox);
                self.consumer.postpone(caller, Request::ConsumerHeartbeat(request));
            }
            None => {
                let message = format!("Group {name} is not a {} group.", request.group_type.name());
                let reply = ConsumerHeartbeatReply::error(ErrorCode::GroupIdNotFound, Some(message));
                self.outbox.reply(caller, Reply::ConsumerHeartbeat(Box::new(reply)));
            }
        }
    }

    /// Handles the result of a write. `Ok` means that the store has applied the records. After an error, the groups
    /// continue as if the records will never be applied. They may still be applied later, if leadership is just being
    /// lost or if the broker's disk was full.
    pub fn written(&mut self, context: Context<'_>, write: WriteId, result: Result<(), ErrorCode>) -> Effects {
        let outcome = result.map_err(client_error);
        match self.outbox.end(write, outcome) {
            Some((name, AfterWrite::Classic(after))) => {
                self.classic.written(context.now_ms, &name, (write, after), outcome, &mut self.outbox);
            }
            Some((name, AfterWrite::Consumer { metadata_version })) => {
                let waiting = self.consumer.written(context, &name, metadata_version, outcome, &mut self.outbox);
                if let Some(waiting) = waiting {
                    self.migrated(context, &name, waiting, outcome);
                }
                // With this write, the last member of the new protocol may have left.
                let max_size = self.classic.config().max_size;
                self.consumer.downgrade_if_classic(context, &name, max_size, &mut self.outbox);
            }
            Some((_, AfterWrite::Nothing)) | None => {}
        }
        self.outbox.take_effects()
    }

    /// Handles the end of a change of type, successful or not. `waiting` are the requests that arrived meanwhile.
    fn migrated(&mut self, context: Context<'_>, name: &str, waiting: Vec<Job>, outcome: Result<(), ErrorCode>) {
        let classic = context.store.group(name).filter(|stored| !stored.members.is_empty());
        match classic.filter(|_| context.store.consumer(name).is_none()) {
            Some(stored) if outcome.is_ok() => self.classic.adopt(context.now_ms, name, stored, &mut self.outbox),
            // The group is still a classic one, since the records of its new type were rejected.
            Some(stored) => self.classic.load(context.now_ms, name, stored, &mut self.outbox),
            // The group has no classic members. If it is a consumer group, `consumer` has it in memory already.
            None => {}
        }
        for job in waiting {
            match (job, outcome) {
                (Job::Request(caller, request), Ok(())) => self.route(context, caller, request),
                (Job::Request(caller, request), Err(error)) => {
                    self.outbox.reply(caller, Reply::rejection(request, error));
                }
                (Job::Remove(_), _) => {} // the timer of a late member fires again, if the group still has the member
            }
        }
    }

    /// Handles all timers that are due: session timeouts and rebalance timeouts.
    pub fn expire(&mut self, context: Context<'_>) -> Effects {
        self.classic.expire(context.now_ms, &mut self.outbox);
        self.consumer.expire(context, &mut self.outbox);
        self.outbox.take_effects()
    }

    /// Returns the earliest time at which [`Groups::expire`] may have work. An early call does no harm.
    pub fn next_deadline(&self) -> Option<i64> {
        self.classic.next_deadline().into_iter().chain(self.consumer.next_deadline()).min()
    }

    /// Handles the loss of leadership. All waiting requests get NOT_COORDINATOR, and all groups are removed from
    /// memory. Write results that arrive later are ignored.
    pub fn unload(&mut self) -> Effects {
        self.outbox.abandon_writes(ErrorCode::NotCoordinator);
        self.classic.unload(&mut self.outbox);
        self.consumer.unload(&mut self.outbox);
        self.outbox.take_effects()
    }

    /// Returns the current state of a classic group, or `None` if there is no such group. DescribeGroups reports a
    /// missing group as "Dead" before version 6, and as GROUP_ID_NOT_FOUND from version 6 on.
    pub fn describe(&self, store: &GroupStore, group: &str) -> Option<DescribedGroup> {
        if store.consumer(group).is_some() { None } else { self.classic.describe(store, group) }
    }

    /// Returns the present state of a group for which the broker assigns partitions, or `None` if there is no such group.
    pub fn describe_consumer(&self, store: &GroupStore, group: &str) -> Option<DescribedConsumerGroup> {
        store.consumer(group).map(|stored| self.consumer.describe(group, stored))
    }

    /// Keeps the description of a streams group's topology, which a member has sent for tools to show.
    ///
    /// # Errors
    /// The group or member is unknown, `epoch` is not the topology's epoch, or the description is too long.
    pub fn describe_topology(
        &mut self,
        context: Context<'_>,
        group_and_member: (&str, &str),
        epoch: i32,
        description: Bytes,
    ) -> Result<(), (ErrorCode, String)> {
        self.consumer.describe_topology(context, group_and_member, epoch, description)
    }

    /// Returns the number of members of each group.
    pub fn sizes(&self, store: &GroupStore) -> BTreeMap<String, usize> {
        let mut sizes = self.classic.sizes(store);
        sizes.extend(store.consumers().map(|(name, group)| (name.to_owned(), group.members.len())));
        sizes
    }

    /// Returns the groups that match the filter, sorted by name.
    pub fn list(&self, store: &GroupStore, filter: &ListFilter) -> Vec<ListedGroup> {
        let mut listed = self.classic.list(store, filter);
        let others = store.consumers().filter(|(_, group)| filter.wants_type(group.group_type));
        let others = others.map(|(name, group)| ListedGroup {
            group: name.to_owned(),
            kind: group.group_type,
            protocol_type: group.group_type.name().to_owned(), // each type has the name of its protocol
            state: state_of(group).name(),
        });
        listed.extend(others.filter(|listed| filter.wants_state(listed.state)));
        listed.sort_by(|one, other| one.group.cmp(&other.group));
        listed
    }
}
