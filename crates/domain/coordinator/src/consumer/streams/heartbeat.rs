//! StreamsGroupHeartbeat: a member joins, keeps its session alive, or reports its tasks. Leaving works as in consumer
//! groups.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::ErrorCode;

use super::VolatileStreamsState;
use super::assignor::{Worker, assign};
use super::reconcile::{Goal, reconcile};
use super::topology::{ConfiguredTopology, configure};
use crate::cluster::GroupSettings;
use crate::consumer::draft::Draft;
use crate::consumer::heartbeat::{JOIN, WAITING_HEARTBEAT_MS, check_epoch};
use crate::consumer::rejection::{Rejection, reject};
use crate::reply::{ConsumerHeartbeatReply, StreamsReply};
use crate::request::{ConsumerHeartbeatRequest, StreamsHeartbeat};
use crate::schema::{Key, encode_task_target, encode_topology};
use crate::store::{ConsumerGroup, MemberProfile, MemberState, Role, StreamsMember, Task, Topology};

impl Draft<'_> {
    /// Executes the heartbeat of a member that joins or stays. As in [`Draft::heartbeat`], a rejection must leave the
    /// draft as it was.
    pub(in crate::consumer) fn streams_heartbeat(
        &mut self,
        request: &ConsumerHeartbeatRequest,
        reported: &StreamsHeartbeat,
    ) -> Result<ConsumerHeartbeatReply, Rejection> {
        let id: Arc<str> = request.member_id.as_str().into();
        let is_new = request.epoch == JOIN;
        if !is_new {
            let current = &self.find_member(&id, request.instance_id.as_deref())?.current;
            let owns_only_assigned = || {
                let owned = reported.tasks.as_ref();
                owned.is_some_and(|owned| owned.iter().all(|task| current.tasks.contains_key(task)))
            };
            check_epoch(self.group.group_type, current, request.epoch, owns_only_assigned)?;
        }
        let (topology, is_new_topology) = self.topology(reported)?;
        let mut configured = configure(&topology, self.cluster)?;
        configured.check_tasks(reported.tasks.iter().flatten())?;
        if is_new {
            if self.group.epoch == 0 {
                // A member must not stay at epoch 0 while the first assignment is delayed, because a heartbeat with
                // epoch 0 is a request to join.
                self.group.epoch = 1;
                self.put_target_epoch(1, 0);
            }
            if self.group.members.is_empty() {
                let delay_ms = i64::from(self.streams.settings.initial_rebalance_delay_ms);
                self.streams.assign_from_ms = self.now_ms.saturating_add(delay_ms);
            }
            self.admit(&id, request)?;
        }
        let before = self.group.members.get(&id).map(|member| (**member).clone()).unwrap_or_default();
        let profile = self.streams_profile(&id, request, reported);
        let has_changed = self.put_profile(&id, profile);
        if is_new_topology {
            self.put_topology(topology.clone());
        }
        self.refresh_tasks(has_changed || is_new_topology, &topology, &configured);
        self.note_offsets(&id, reported);
        self.assign_if_due();
        self.advance_tasks(&id, reported.tasks.as_ref());

        let member = self.group.members[&id].clone();
        let own = member.profile.streams.clone().unwrap_or_default();
        let tasks = || member.current.tasks.keys();
        let is_new_assignment = !before.current.tasks.keys().eq(tasks());
        let old_endpoint = before.profile.streams.and_then(|own| own.endpoint);
        if old_endpoint != own.endpoint || (is_new_assignment && own.endpoint.is_some()) {
            self.streams.endpoint_epoch += 1;
        }
        if reported.stops_all {
            self.streams.stop_all(&id);
        }
        // A member that missed a response reports outdated tasks, and must be sent its current assignment.
        let is_behind = reported.tasks.as_ref().is_some_and(|owned| !owned.iter().eq(tasks()));
        // While the topics are not ready, no member runs tasks, so no endpoints are sent.
        let needs_endpoints = reported.endpoint_epoch != self.streams.endpoint_epoch && configured.problem.is_none();
        let heartbeat_interval_ms = if !configured.missing.is_empty() {
            WAITING_HEARTBEAT_MS.min(self.settings.heartbeat_interval_ms) // the broker creates them now
        } else if configured.problem.is_some() {
            // If source topics are missing, an application gives up after twice the heartbeat interval. So send the
            // usual interval, not a shorter one.
            self.settings.heartbeat_interval_ms
        } else {
            self.next_heartbeat_in_ms(&id)
        };
        let reply = StreamsReply {
            tasks: (is_new || is_new_assignment || is_behind).then(|| tasks().cloned().collect()),
            status: self.status(&own, &topology, &mut configured, reported.knows_tags),
            endpoint_epoch: self.streams.endpoint_epoch,
            members: needs_endpoints.then(|| self.partitions_by_endpoint(&topology)),
            missing_topics: configured.missing,
            ..common_reply(&self.streams, &self.group)
        };
        Ok(ConsumerHeartbeatReply {
            error: ErrorCode::None,
            message: None,
            member_id: Some(id.to_string()),
            epoch: member.current.epoch,
            heartbeat_interval_ms,
            assigned: None,
            streams: Some(Box::new(reply)),
        })
    }

    /// Returns the group's topology, and true if this request sets that topology. The topology of a group with members
    /// does not change.
    fn topology(&self, reported: &StreamsHeartbeat) -> Result<(Arc<Topology>, bool), Rejection> {
        match (&reported.topology, &self.group.streams.topology) {
            (Some(new), Some(known)) if **known == *new => Ok((known.clone(), false)),
            (Some(new), _) if self.group.members.is_empty() => Ok((Arc::new(new.clone()), true)),
            (Some(new), Some(known)) if known.epoch > new.epoch => Ok((known.clone(), false)),
            (Some(_), Some(_)) => reject(ErrorCode::InvalidRequest, "Topology updates are not supported yet."),
            (Some(new), None) => Ok((Arc::new(new.clone()), true)),
            (None, Some(known)) => Ok((known.clone(), false)),
            (None, None) => {
                let message = "The group has no topology. The member must abandon all its tasks and rejoin.";
                reject(ErrorCode::FencedMemberEpoch, message)
            }
        }
    }

    fn put_topology(&mut self, topology: Arc<Topology>) {
        self.record(Key::Topology(self.name), Some(encode_topology(&topology)));
        self.group.streams.topology = Some(topology);
    }

    /// Returns a member's profile with the changes that the request reports.
    fn streams_profile(
        &self,
        id: &Arc<str>,
        request: &ConsumerHeartbeatRequest,
        reported: &StreamsHeartbeat,
    ) -> MemberProfile {
        let profile = self.updated_profile(id, request);
        let old = profile.streams.clone().unwrap_or_default();
        let known_endpoint = old.endpoint.filter(|_| request.epoch != JOIN);
        let streams = StreamsMember {
            topology_epoch: reported.topology.as_ref().map_or(old.topology_epoch, |topology| topology.epoch),
            process_id: reported.process_id.clone().unwrap_or(old.process_id),
            endpoint: reported.endpoint.clone().or(known_endpoint),
            tags: reported.tags.clone().unwrap_or(old.tags),
        };
        MemberProfile { streams: Some(streams), ..profile }
    }

    /// Raises the group's epoch if a new target assignment is needed: because a member, the topology, its topics or the
    /// group's settings have changed.
    fn refresh_tasks(&mut self, has_changed: bool, topology: &Topology, configured: &ConfiguredTopology) {
        let validated_epoch = configured.problem.is_none().then_some(topology.epoch);
        let configs = self.streams.settings.assignment_configs();
        let streams = &mut self.group.streams;
        let is_same = (&streams.validated_epoch, &streams.configs) == (&validated_epoch, &configs);
        (streams.validated_epoch, streams.configs) = (validated_epoch, configs);
        self.is_outdated = false;
        if has_changed || !is_same || self.metadata_hash() != self.group.metadata_hash {
            self.raise_epoch();
        }
    }

    /// Keeps the offsets that a member reports, and forgets those of former members.
    fn note_offsets(&mut self, id: &Arc<str>, reported: &StreamsHeartbeat) {
        if reported.offsets.current.is_none() && reported.offsets.end.is_none() {
            return;
        }
        let known = self.streams.offsets.entry(id.clone()).or_default();
        known.current = reported.offsets.current.clone().or(known.current.take());
        known.end = reported.offsets.end.clone().or(known.end.take());
        let members = &self.group.members;
        self.streams.offsets.retain(|id, _| members.contains_key(id));
    }

    /// Computes the target assignment of a streams group. No tasks are assigned while the topics are not ready.
    pub(in crate::consumer) fn assign_tasks(&mut self) {
        let topology = self.group.streams.topology.clone().unwrap_or_default();
        let subtopologies = configure(&topology, self.cluster).map(|configured| match configured.problem {
            None => configured.subtopologies,
            Some(_) => BTreeMap::new(),
        });
        let worker = |(id, member): (&Arc<str>, &Arc<crate::store::ConsumerMember>)| {
            let own = member.profile.streams.clone().unwrap_or_default();
            let reported = self.streams.offsets.get(id).and_then(|offsets| offsets.current.as_ref());
            Worker {
                process: own.process_id,
                previous: self.group.streams.targets.get(id).cloned().unwrap_or_default(),
                on_disk: reported.into_iter().flat_map(BTreeMap::keys).cloned().collect(),
                tags: self.streams.settings.rack_aware_tags.iter().map(|tag| own.tags.get(tag).cloned()).collect(),
            }
        };
        let workers: Vec<Worker> = self.group.members.iter().map(worker).collect();
        let ids: Vec<Arc<str>> = self.group.members.keys().cloned().collect();
        let standbys = usize::try_from(self.streams.settings.standby_replicas).unwrap_or(0);
        for (id, target) in ids.iter().zip(assign(&workers, &subtopologies.unwrap_or_default(), standbys)) {
            self.put_task_target(id, Arc::new(target));
        }
    }

    pub(in crate::consumer) fn put_task_target(&mut self, id: &Arc<str>, target: Arc<BTreeSet<Task>>) {
        if self.group.streams.targets.get(id) != Some(&target) {
            self.record(Key::Target { group: self.name, member: id }, Some(encode_task_target(&target)));
            self.group.streams.targets.insert(id.clone(), target);
        }
    }

    /// Takes the next step of a member towards its target.
    fn advance_tasks(&mut self, id: &Arc<str>, owned: Option<&BTreeSet<Task>>) {
        let Some(member) = self.group.members.get(id).cloned() else { return };
        let process = |member: &crate::store::ConsumerMember| {
            member.profile.streams.as_ref().map(|own| own.process_id.clone()).unwrap_or_default()
        };
        let own_process = process(&member);
        let others = self.group.members.iter().filter(|(other, _)| *other != id);
        let theirs = others.flat_map(|(_, other)| {
            let is_near = process(other) == own_process;
            let tasks = other.current.tasks.keys().chain(other.current.revoking_tasks.keys());
            tasks.map(move |task| (task, is_near))
        });
        // A task may be active on only one member, and a process may have it only once, in any role.
        let mut taken: BTreeMap<(&str, i32), (bool, bool)> = BTreeMap::new();
        for (task, is_near) in theirs {
            let (is_active, is_in_process) = taken.entry((&*task.subtopology, task.partition)).or_default();
            *is_active |= task.role == Role::Active;
            *is_in_process |= is_near;
        }
        let is_taken = |task: &Task| {
            let taken = taken.get(&(&*task.subtopology, task.partition));
            taken.is_some_and(|&(is_active, is_near)| is_near || (is_active && task.role == Role::Active))
        };
        let target = self.group.streams.targets.get(id).cloned().unwrap_or_default();
        let goal = Goal { epoch: self.group.target_epoch, tasks: &target };
        let next = reconcile(&member.current, &goal, owned, is_taken);
        self.put_current(id, next);
    }
}

/// Returns the parts of a reply that are the same for all members.
fn common_reply(streams: &VolatileStreamsState, group: &ConsumerGroup) -> StreamsReply {
    StreamsReply {
        task_offset_interval_ms: streams.settings.task_offset_interval_ms,
        acceptable_recovery_lag: streams.settings.acceptable_recovery_lag,
        endpoint_epoch: streams.endpoint_epoch,
        wants_description: streams.wants_description(&group.streams),
        ..StreamsReply::default()
    }
}

/// The fast path for the most frequent request, a heartbeat that changes nothing. Returns the reply, or `None` for any
/// other heartbeat. The reply must be the same as that of [`Draft::streams_heartbeat`].
pub(in crate::consumer) fn steady(
    group: &ConsumerGroup,
    request: &ConsumerHeartbeatRequest,
    settings: &GroupSettings,
    streams: &VolatileStreamsState,
) -> Option<ConsumerHeartbeatReply> {
    let reported = request.streams.as_deref()?;
    let member = group.members.get(&*request.member_id)?;
    let (profile, current) = (&member.profile, &member.current);
    let is_settled = current.state == MemberState::Stable
        && [group.epoch, group.target_epoch, request.epoch].iter().all(|&epoch| epoch == current.epoch)
        && group.streams.is_ready();
    let unchanged = StreamsHeartbeat { endpoint_epoch: streams.endpoint_epoch, ..StreamsHeartbeat::default() };
    let says_nothing = StreamsHeartbeat { knows_tags: false, ..reported.clone() } == unchanged
        && (request.instance_id.is_none() || request.instance_id == profile.instance_id)
        && request.rack_id.is_none()
        && request.rebalance_timeout_ms.is_none()
        && (&request.client_id, &request.client_host) == (&profile.client_id, &profile.client_host);
    let has_no_status = streams.stopped_by.is_none() && streams.settings.rack_aware_tags.is_empty();
    (is_settled && says_nothing && has_no_status).then(|| ConsumerHeartbeatReply {
        error: ErrorCode::None,
        message: None,
        member_id: Some(request.member_id.clone()),
        epoch: current.epoch,
        heartbeat_interval_ms: settings.heartbeat_interval_ms,
        assigned: None,
        streams: Some(Box::new(common_reply(streams, group))),
    })
}
