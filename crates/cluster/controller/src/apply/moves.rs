//! Applies the commands about partitions that move between shards. Each partition succeeds or fails independently.
//! Every replica must get the same result, using only the image and the command.

use std::collections::BTreeMap;

use model::{ErrorCode, PartitionId, TopicId};

use super::{Outcome, Rejection};
use crate::command::{Arrival, FinishMoves, MovePartitions, PartitionMove};
use crate::image::{Draft, Move, PartitionImage, TopicImage};
use crate::placement::pins_assignments;

pub(super) fn begin(draft: &mut Draft, command: &MovePartitions, index: u64) -> Outcome {
    let results: Vec<_> = command.moves.iter().map(|wish| begin_one(draft, wish, index)).collect();
    let staying =
        command.moves.iter().zip(&results).filter(|(wish, result)| wish.to == Some(wish.from) && result.is_ok());
    if pins_assignments(draft.image()) {
        pin(draft, staying.map(|(wish, _)| wish.partition));
    }
    Outcome::PartitionsMoving(results)
}

/// Pins partitions that exist. Each topic is copied only once.
fn pin(draft: &mut Draft, partitions: impl Iterator<Item = PartitionId>) {
    let mut topics: BTreeMap<TopicId, TopicImage> = BTreeMap::new();
    for id in partitions {
        let (Some(topic), Ok(index)) = (draft.image().topic_by_id(id.topic), usize::try_from(id.index)) else {
            continue;
        };
        topics.entry(id.topic).or_insert_with(|| TopicImage::clone(topic)).partitions[index].is_pinned = true;
    }
    for topic in topics.into_values() {
        draft.put_topic(topic);
    }
}

/// Starts or cancels the move of a partition. If the target is `None` or the partition's own shard, the move in
/// progress is cancelled. Repeating the target of the move in progress changes nothing.
fn begin_one(draft: &mut Draft, wish: &PartitionMove, index: u64) -> Result<(), Rejection> {
    let PartitionMove { partition, from, to } = *wish;
    let image = draft.image();
    let place = image.partition(partition).ok_or_else(unknown)?;
    if place.shard != from {
        return Err(Rejection::stale(format!("The partition is in {} now.", place.shard)));
    }
    let Some(to) = to else {
        // An empty message is sent to the client as null, as Kafka does.
        return draft.remove_move(partition).map(drop).ok_or_else(|| no_reassignment(""));
    };
    if image.shard(to).is_none() {
        return Err(Rejection::stale(format!("There is no {to}.")));
    }
    if to == from {
        draft.remove_move(partition);
    } else if image.move_of(partition).is_none_or(|moving| moving.to != to) {
        draft.put_move(partition, Move { to, id: index });
    }
    Ok(())
}

pub(super) fn finish(draft: &mut Draft, command: &FinishMoves) -> Outcome {
    Outcome::PartitionsMoved(command.arrivals.iter().map(|arrival| finish_one(draft, arrival)).collect())
}

/// Assigns a partition to its target shard, unless the move was cancelled meanwhile. The arrival's `id` must match the
/// move in progress.
fn finish_one(draft: &mut Draft, arrival: &Arrival) -> Result<(), Rejection> {
    let Arrival { partition, id, base_epoch } = *arrival;
    let image = draft.image();
    let moving = image.move_of(partition).filter(|moving| moving.id == id);
    let to = moving.ok_or_else(|| no_reassignment("The move was cancelled."))?.to;
    let mut topic = image.topic_by_id(partition.topic).map(|topic| TopicImage::clone(topic)).ok_or_else(unknown)?;
    let index = usize::try_from(partition.index).map_err(|_| unknown())?;
    *topic.partitions.get_mut(index).ok_or_else(unknown)? =
        PartitionImage { base_epoch, has_moved: true, ..PartitionImage::new(to) };
    draft.remove_move(partition);
    draft.put_topic(topic);
    Ok(())
}

fn unknown() -> Rejection {
    Rejection::new(ErrorCode::UnknownTopicOrPartition, "This server does not host this topic-partition.")
}

fn no_reassignment(reason: &str) -> Rejection {
    Rejection::new(ErrorCode::NoReassignmentInProgress, reason)
}
