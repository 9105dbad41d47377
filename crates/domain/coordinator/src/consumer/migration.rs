//! Online migration between group types. A classic group becomes a consumer group when a member of the new protocol
//! joins, and a consumer group becomes a classic group when the last such member has left.
//!
//! The change is one batch: the records of the new group, and the deletion of the old one. Members keep their partitions.
//! Requests that arrive meanwhile wait until the write ends, and then go to the new group (`Groups::migrated`).

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use internal_topic::KeyValue;

use super::{ConsumerGroups, Context, classic};
use crate::group_type::GroupType;
use crate::outbox::Outbox;
use crate::schema::{CONSUMER_PROTOCOL_TYPE, Key, decode_assignment, encode_group};
use crate::store::{ConsumerGroup, ConsumerMember, CurrentAssignment, MemberProfile, StoredGroup, StoredMember};

/// A classic group with its members, taken when it changes its type.
pub(crate) struct ClassicSnapshot {
    pub(crate) generation: i32,
    /// The members with the data that they have sent, and their assignments in the consumers' own format.
    pub(crate) members: Vec<(Arc<str>, MemberProfile, Bytes)>,
}

impl ConsumerGroups {
    /// Turns a classic group into one of another type. All members stay, with the partitions that they have.
    pub(crate) fn upgrade(
        &mut self,
        context: Context<'_>,
        (name, group_type): (&str, GroupType),
        from: ClassicSnapshot,
        outbox: &mut Outbox,
    ) {
        let epoch = from.generation.max(1); // 0 means that there is no group
        let mut group = ConsumerGroup { group_type, epoch, target_epoch: epoch, ..ConsumerGroup::default() };
        for (id, profile, assignment) in from.members {
            let assigned = decode_assignment(&assignment).unwrap_or_default();
            let assigned = classic::by_id(context.cluster, &assigned);
            group.targets.insert(id.clone(), Arc::new(assigned.clone()));
            let current = CurrentAssignment {
                epoch,
                previous_epoch: epoch,
                assigned: assigned.into_iter().map(|partition| (partition, epoch)).collect(),
                ..CurrentAssignment::default()
            };
            group.members.insert(id, Arc::new(ConsumerMember { profile, current }));
        }
        let mut records = vec![(Key::Group(name).encode(), None)];
        records.extend(group.records(name));
        self.migrate(name, records, outbox);
    }

    /// Deletes the records of a group without members: because it is deleted, or because a classic group takes its name.
    /// Its committed offsets stay.
    pub(crate) fn delete_empty(&mut self, context: Context<'_>, name: &str, outbox: &mut Outbox) {
        let group = context.store.consumer(name).cloned().unwrap_or_default();
        self.migrate(name, group.tombstones(name), outbox);
    }

    /// Turns a consumer group into a classic one if all its members speak the classic protocol.
    pub(crate) fn downgrade_if_classic(
        &mut self,
        context: Context<'_>,
        name: &str,
        max_size: usize,
        outbox: &mut Outbox,
    ) {
        let Some(group) = context.store.consumer(name) else { return };
        let is_wanted = self.config.migration.may_downgrade() && !self.is_writing(name);
        if !is_wanted || group.members.len() > max_size || !is_all_classic(group) {
            return;
        }
        let Some(stored) = as_classic(context, group) else { return };
        let mut records = group.tombstones(name);
        records.push((Key::Group(name).encode(), Some(encode_group(&stored))));
        self.migrate(name, records, outbox);
    }

    fn migrate(&mut self, name: &str, records: Vec<KeyValue>, outbox: &mut Outbox) {
        let name: Arc<str> = name.into();
        self.live.entry(name.clone()).or_default().is_migrating = true;
        self.write(&name, records, Vec::new(), None, outbox);
    }
}

fn is_all_classic(group: &ConsumerGroup) -> bool {
    !group.members.is_empty() && group.members.values().all(|member| member.profile.classic.is_some())
}

/// Returns the classic group with the same members and assignments, or `None` if there is no protocol that all members
/// support.
fn as_classic(context: Context<'_>, group: &ConsumerGroup) -> Option<StoredGroup> {
    let classic =
        || group.members.iter().filter_map(|(id, member)| Some((id, member, member.profile.classic.as_ref()?)));
    let mut votes: BTreeMap<&str, usize> = BTreeMap::new();
    classic().flat_map(|(.., own)| &own.protocols).for_each(|own| *votes.entry(&own.name).or_default() += 1);
    let protocol = votes.into_iter().find(|(_, count)| *count == group.members.len())?.0;
    let member = |(id, member, own): (&Arc<str>, &Arc<ConsumerMember>, &crate::store::ClassicMember)| StoredMember {
        member_id: id.to_string(),
        instance_id: member.profile.instance_id.clone(),
        client_id: member.profile.client_id.clone(),
        client_host: member.profile.client_host.clone(),
        rebalance_timeout_ms: member.profile.rebalance_timeout_ms,
        session_timeout_ms: own.session_timeout_ms,
        subscription: own
            .protocols
            .iter()
            .find(|own| own.name == protocol)
            .map(|own| own.metadata.clone())
            .unwrap_or_default(),
        assignment: classic::assignment(own, member.current.assigned.keys(), context.cluster),
    };
    Some(StoredGroup {
        protocol_type: Some(CONSUMER_PROTOCOL_TYPE.to_owned()),
        // A member sends its epoch as its generation. If that differs from the group's generation, the member drops its
        // partitions.
        generation: group.members.values().map(|member| member.current.epoch).max()?,
        protocol: Some(protocol.to_owned()),
        leader: group.members.keys().next().map(|id| id.to_string()),
        state_timestamp: Some(context.now_ms),
        members: classic().map(member).collect(),
    })
}
