//! What a classic group does next when one of its writes completes.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

use super::CallerId;
use super::group::JoinSettings;

/// The step to run when a write completes, in addition to sending the replies that waited for the write.
pub(crate) enum AfterWrite {
    /// The write stores the leader's assignment. Next, each member is sent its part.
    Assigned { assignments: BTreeMap<String, Bytes> },
    /// The write stores the new id of a static member that rejoined a stable group. Next, the member gets its response,
    /// or the old id is restored if the write failed.
    StaticMemberReplaced(Box<StaticReplacement>),
    /// The write stores a group that lost its last member, or deletes a group. Afterwards the store holds the group's
    /// whole state, so the group can be dropped from memory.
    Saved,
}

/// The context of [`AfterWrite::StaticMemberReplaced`].
pub(crate) struct StaticReplacement {
    pub(super) caller: CallerId,
    pub(super) old_id: Arc<str>,
    pub(super) new_id: Arc<str>,
    pub(super) old_settings: JoinSettings,
    /// The leader before the member got its new id.
    pub(super) old_leader: Option<Arc<str>>,
    pub(super) generation: i32,
    pub(super) can_skip_assignment: bool,
}
