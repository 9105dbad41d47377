//! Recreates partitions as empty, after all replicas of their shard were lost.

use model::{ErrorCode, PartitionId};

use super::plans::Planning;
use super::{Controller, unexpected};
use crate::apply::{Outcome, Rejection};
use crate::command::{Arrival, Command, FinishMoves, MovePartitions, PartitionMove};
use crate::error::SubmitError;
use crate::image::ClusterImage;
use crate::placement::Layout;

/// A partition whose records are lost.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LostPartition {
    /// The partition.
    pub id: PartitionId,
    /// The leader epoch of the recreated partition. Clients ignore a leader whose epoch is lower than one they have
    /// seen.
    pub epoch: i32,
}

impl Controller {
    /// Recreates partitions as empty, in other shards with the same replication factor. Each partition succeeds or
    /// fails independently. The caller must be sure that no broker has the records any more.
    ///
    /// This is implemented as a partition move that is finished before any records are copied.
    pub async fn recreate_empty(&self, lost: &[LostPartition]) -> Result<Vec<Result<(), Rejection>>, SubmitError> {
        let layout = |image: &ClusterImage, lost: &LostPartition| {
            let replication_factor = image.replicas(image.partition(lost.id)?).len();
            Some(Layout::Spread { partitions: 1, replication_factor })
        };
        let planning = Planning {
            missing_shards: |image: &ClusterImage, lost: &[&LostPartition]| {
                self.missing_shards(image, lost.iter().filter_map(|lost| layout(image, lost)).collect())
            },
            plan: |image: &ClusterImage, lost: &[&LostPartition]| {
                let mut planner = self.planner(image);
                let mut plan = |lost: &LostPartition| -> Result<PartitionMove, Rejection> {
                    let from = image.partition(lost.id).ok_or_else(deleted)?.shard;
                    let to = planner.plan_successor(&layout(image, lost).ok_or_else(deleted)?)?;
                    Ok(PartitionMove { partition: lost.id, from, to: Some(to) })
                };
                lost.iter().map(|lost| plan(lost)).collect()
            },
            command: |moves| Command::MovePartitions(MovePartitions { moves }),
            results: |outcome| match outcome {
                Outcome::PartitionsMoving(results) => Ok(results),
                other => Err(unexpected(&other)),
            },
        };
        let mut results = self.plan_and_submit(lost, planning).await?;
        let image = self.image();
        let arrival = |lost: &LostPartition| {
            let id = image.move_of(lost.id)?.id;
            Some(Arrival { partition: lost.id, id, base_epoch: lost.epoch })
        };
        let (mut begun, mut arrivals) = (Vec::new(), Vec::new());
        for (result, lost) in results.iter_mut().zip(lost).filter(|(result, _)| result.is_ok()) {
            match arrival(lost) {
                Some(arrival) => {
                    begun.push(result);
                    arrivals.push(arrival);
                }
                None => *result = Err(deleted()),
            }
        }
        match self.submit(Command::FinishMoves(FinishMoves { arrivals })).await? {
            Outcome::PartitionsMoved(moved) => begun.into_iter().zip(moved).for_each(|(result, moved)| *result = moved),
            other => return Err(unexpected(&other)),
        }
        Ok(results)
    }
}

fn deleted() -> Rejection {
    Rejection::new(ErrorCode::UnknownTopicOrPartition, "The partition was deleted.")
}
