//! Frees space for a snapshot on a full disk: deletes what the cluster has already deleted, before anything is fetched.
//! It also notes the segments that are in the bucket by now, so that their files can be released.
//!
//! This is the only change of a shard's state that no entry causes. It anticipates entries that are committed, or that
//! will close the partitions of a deleted topic. So the replicas are the same again once these are applied.

use std::collections::BTreeSet;

use log::LogDescription;
use model::PartitionId;
use raft::Applied;

use super::offer::Replica;
use crate::entry::{AdvanceStart, LogStart};
use crate::fsm::Machine;
use crate::view::View;

/// The partitions and records that this member has, and that an offered state has not.
pub(crate) struct Obsolete {
    /// The index of the last entry in the offered state.
    index: u64,
    closed: Vec<PartitionId>,
    starts: Vec<LogStart>,
    uploaded: Vec<(PartitionId, LogDescription)>,
}

impl Obsolete {
    /// Compares this member's partitions with the `offered` ones. Returns `None` if there is nothing to delete.
    pub(super) fn find(view: &View, index: u64, offered: &[(Replica, LogDescription)]) -> Option<Obsolete> {
        let mut closed: BTreeSet<PartitionId> = view.all().iter().map(|partition| partition.id).collect();
        let (mut starts, mut uploaded) = (Vec::new(), Vec::new());
        for (replica, theirs) in offered {
            closed.remove(&replica.id);
            let Some(ours) = replica.find(view).filter(|ours| ours.is_open()) else { continue };
            let offset = theirs.deleted_below().min(ours.log.log_end());
            starts.extend((offset > ours.log.log_start()).then_some(LogStart { id: replica.id, offset }));
            uploaded.extend(ours.log.lacks_uploads_of(theirs).then(|| (replica.id, theirs.clone())));
        }
        let is_empty = closed.is_empty() && starts.is_empty() && uploaded.is_empty();
        (!is_empty).then(|| Obsolete { index, closed: Vec::from_iter(closed), starts, uploaded })
    }
}

impl Machine {
    /// Deletes what the last fetch has found to be obsolete. The state is at `applied`.
    pub(crate) fn delete_obsolete(&mut self, applied: &Applied) {
        let Some((Obsolete { index, closed, starts, uploaded }, _no_fetch_runs)) = self.stage.take_obsolete() else {
            return;
        };
        // A member that has passed the offered state has partitions that are newer than it.
        if applied.id.index < index {
            tracing::info!(raft_group = %self.group, "the disk is full, so records that the leader has deleted or uploaded go first");
            self.close_partitions(closed);
            self.advance_start(AdvanceStart { partitions: starts });
            for (id, theirs) in uploaded {
                self.view.get(id).inspect(|partition| partition.log.take_uploads_of(&theirs));
                self.dirty.insert(id);
            }
        }
    }
}
