//! The classic state machine's part in a change of group type. It releases a classic group that becomes a consumer or
//! streams group, and adopts a consumer group that becomes a classic group. `Groups` (`groups.rs`) decides when, and
//! `consumer/migration.rs` writes the records.

use model::ErrorCode;

use super::group::Group;
use super::{ClassicGroups, GroupState, Outbox};
use crate::consumer::ClassicSnapshot;
use crate::schema::{decode_subscription, encode_assignment, has_assignors_data};
use crate::store::{ClassicMember, GroupStore, MemberProfile, StoredGroup};

impl ClassicGroups {
    /// Returns the number of members of a group.
    pub(crate) fn member_count(&self, store: &GroupStore, group: &str) -> usize {
        let stored = || store.group(group).map_or(0, |stored| stored.members.len());
        self.groups.get(group).map_or_else(stored, |live| live.members.len())
    }

    /// Removes a group from memory so that it can change its type, and returns its members. Members that are waiting
    /// for a response are told to rejoin. Returns `None`, and keeps the group, if a member's subscription can't be
    /// decoded (for example, the members are not consumers), or if an assignment carries user data of the assignor. A
    /// group that has only offsets is treated as a group without members.
    pub(crate) fn release(
        &mut self,
        now_ms: i64,
        store: &GroupStore,
        name: &str,
        outbox: &mut Outbox,
    ) -> Option<ClassicSnapshot> {
        self.ensure_loaded(now_ms, store, name, outbox);
        self.insert_empty(name);
        let snapshot = snapshot(self.groups.get(name)?)?;
        self.step(now_ms, name, outbox, |context, group| {
            context.end_join_phase(group);
            context.end_sync_phase(group);
            for id in std::mem::take(&mut group.pending).iter().chain(group.members.keys()) {
                context.end_session(group, id);
            }
            for member in group.members.values() {
                member.answer_with_error(ErrorCode::RebalanceInProgress, context.outbox);
            }
        });
        self.groups.remove(name);
        Some(snapshot)
    }

    /// Takes over a group that was a consumer group. Its members must assign the partitions again among themselves.
    pub(crate) fn adopt(&mut self, now_ms: i64, group: &str, stored: &StoredGroup, outbox: &mut Outbox) {
        self.load(now_ms, group, stored, outbox);
        self.step_then_forget_if_idle(now_ms, group, outbox, |context, group| {
            if group.state == GroupState::Stable {
                context.prepare_rebalance(group);
            }
        });
    }
}

/// Returns the group with its members, or `None` if it must stay a classic one.
fn snapshot(group: &Group) -> Option<ClassicSnapshot> {
    if !group.members.is_empty() && !group.has_consumer_protocol_type() {
        return None;
    }
    let member = |member: &super::member::Member| {
        let metadata = member.metadata(group.protocol.as_deref()).or(member.protocols.first().map(|own| &own.metadata));
        let subscription = decode_subscription(metadata?).ok()?;
        // Kafka Streams can't continue without its assignor's user data.
        if has_assignors_data(&member.assignment) {
            return None;
        }
        let profile = MemberProfile {
            instance_id: member.instance_id.clone(),
            rack_id: subscription.rack_id,
            client_id: member.client_id.clone(),
            client_host: member.client_host.clone(),
            topics: subscription.topics.into_iter().collect(),
            pattern: None,
            rebalance_timeout_ms: member.rebalance_timeout_ms,
            assignor: None,
            classic: Some(ClassicMember {
                session_timeout_ms: member.session_timeout_ms,
                protocols: member.protocols.clone(),
            }),
            streams: None,
        };
        // During a rebalance there may be no assignment. A cooperative member then continues with the partitions that its
        // JoinGroup names.
        let assignment = if member.assignment.is_empty() {
            encode_assignment(subscription.version, &subscription.owned)
        } else {
            member.assignment.clone()
        };
        Some((member.id.clone(), profile, assignment))
    };
    let members = group.members.values().map(member).collect::<Option<Vec<_>>>()?;
    Some(ClassicSnapshot { generation: group.generation, members })
}
