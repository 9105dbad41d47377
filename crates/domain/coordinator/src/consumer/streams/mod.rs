//! Kafka Streams groups (KIP-1071). The members run one application, and the broker assigns its tasks. A task is one
//! partition of a subtopology. A member either processes the task (active) or keeps a *copy* of its state (standby or
//! warm-up).
//!
//! Sessions, epochs, static members and writes work as in consumer groups. These modules implement the differences:
//!
//! | module | job |
//! |---|---|
//! | `heartbeat` | StreamsGroupHeartbeat |
//! | `check` | rejects invalid requests |
//! | `topology` | the partition counts of an application's topics, and which topics are missing |
//! | `assignor` | target assignments |
//! | `reconcile` | the steps of a member towards its target |
//! | `reply` | the parts of a response besides the member's epoch and tasks |
//! | `description` | the description of a topology, for tools |

mod assignor;
mod check;
mod description;
mod heartbeat;
mod reconcile;
mod reply;
#[cfg(test)]
mod tests;
mod topology;

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

use crate::cluster::{Cluster, StreamsSettings};
use crate::request::TaskOffsets;

pub(super) use assignor::NAME as ASSIGNOR;
pub(super) use check::check;
pub(super) use heartbeat::steady;

/// The state of a streams group that is only in memory. A new leader starts without it.
#[derive(Debug, Clone, Default)]
pub(crate) struct VolatileStreamsState {
    /// The group's settings, as of the last `update_settings`.
    settings: StreamsSettings,
    /// The earliest time for the first assignment, which is delayed so that more members can join. After a change of
    /// leader, this is 0, and the assignment is not delayed.
    assign_from_ms: i64,
    /// A counter that increases when a member's endpoint or tasks change. A member that sends a different value has
    /// outdated endpoint information.
    endpoint_epoch: i32,
    /// The member that wants the whole application to stop.
    stopped_by: Option<Arc<str>>,
    /// A topology epoch and the description of that topology. The description is `None` if it was too long to keep.
    description: Option<(i32, Option<Bytes>)>,
    /// The offsets up to which the members have read the changelogs of tasks.
    offsets: BTreeMap<Arc<str>, TaskOffsets>,
}

impl VolatileStreamsState {
    /// Looks the group's settings up again.
    pub(super) fn update_settings(&mut self, cluster: &dyn Cluster, group: &str) {
        self.settings = cluster.streams_settings(group);
    }

    /// Returns the time until the first assignment may be computed. It is negative once that time has passed.
    pub(super) fn first_assignment_in_ms(&self, now_ms: i64) -> i64 {
        self.assign_from_ms.saturating_sub(now_ms)
    }

    /// Notes that a member wants the whole application to stop.
    pub(super) fn stop_all(&mut self, member: &str) {
        self.stopped_by.get_or_insert_with(|| member.into());
    }

    /// Returns the offsets that a member has reported for the changelogs of its tasks.
    pub(super) fn offsets_of(&self, member: &str) -> TaskOffsets {
        self.offsets.get(member).cloned().unwrap_or_default()
    }
}
