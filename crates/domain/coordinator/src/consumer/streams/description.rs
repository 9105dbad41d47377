//! The description of an application's topology (KIP-1331), which members send so that tools can show it. It is only in
//! memory: a new leader asks the members again.

use bytes::Bytes;
use model::ErrorCode;

use super::VolatileStreamsState;
use crate::consumer::ConsumerGroups;
use crate::context::Context;
use crate::group_type::GroupType;
use crate::store::StreamsGroup;

/// The maximum size of a description that is kept. Each node of a topology takes a few hundred bytes.
const MAX_DESCRIPTION_BYTES: usize = 1024 * 1024;

impl VolatileStreamsState {
    /// Returns true if the members must send a description of the group's topology.
    pub(super) fn wants_description(&self, group: &StreamsGroup) -> bool {
        let known = self.description.as_ref().map(|(epoch, _)| *epoch);
        known != group.topology.as_ref().map(|topology| topology.epoch)
    }

    /// Returns the description of the group's topology.
    pub(in crate::consumer) fn description_of(&self, group: &StreamsGroup) -> Option<Bytes> {
        let description = self.description.as_ref().filter(|_| !self.wants_description(group))?;
        description.1.clone()
    }
}

impl ConsumerGroups {
    /// Keeps the description of a group's topology.
    ///
    /// # Errors
    /// GROUP_ID_NOT_FOUND, UNKNOWN_MEMBER_ID, INVALID_REQUEST if `epoch` is not the epoch of the group's topology, or
    /// STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED if the description is too long.
    pub(crate) fn describe_topology(
        &mut self,
        context: Context<'_>,
        (name, member): (&str, &str),
        epoch: i32,
        description: Bytes,
    ) -> Result<(), (ErrorCode, String)> {
        let group = context.store.consumer(name).filter(|group| group.group_type == GroupType::Streams);
        let group = group.ok_or_else(|| (ErrorCode::GroupIdNotFound, format!("Streams group {name} not found.")))?;
        let live = self.live.get_mut(name).filter(|_| group.members.contains_key(member));
        let live = live
            .ok_or_else(|| (ErrorCode::UnknownMemberId, format!("Member {member} is not a member of group {name}.")))?;
        let current = group.streams.topology.as_ref().map_or(-1, |topology| topology.epoch);
        if epoch != current {
            let message =
                format!("Topology epoch {epoch} does not match the group's current topology epoch {current}.");
            return Err((ErrorCode::InvalidRequest, message));
        }
        let is_short = description.len() <= MAX_DESCRIPTION_BYTES;
        live.streams.description = Some((epoch, is_short.then_some(description)));
        if is_short {
            return Ok(());
        }
        let message = format!("The description is longer than {MAX_DESCRIPTION_BYTES} bytes.");
        Err((ErrorCode::StreamsTopologyDescriptionUpdateFailed, message))
    }
}
