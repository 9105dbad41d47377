//! Tests of `apply` with commands about shards and their members.

use super::*;

fn change(shard: u32, from: &[i32], to: &[i32]) -> MembersChange {
    MembersChange { shard: RaftGroupId(shard), from: members(from), to: members(to) }
}

fn changed(trial: &mut Trial, shards: Vec<MembersChange>) -> Vec<Result<(), ErrorCode>> {
    match trial.apply(Command::ChangeShardMembers(ChangeShardMembers { shards })) {
        Ok(Outcome::MembersChanged(results)) => {
            results.into_iter().map(|result| result.map_err(|rejection| rejection.code)).collect()
        }
        other => panic!("{other:?}"),
    }
}

#[test]
fn asking_twice_for_shards_creates_them_once() {
    let mut trial = Trial::with_brokers(3);
    let three_and_four = Ok(Outcome::Shards(vec![vec![RaftGroupId(3), RaftGroupId(4)]]));
    assert_eq!(trial.apply(wish(&[2, 3, 1], 2)), three_and_four);
    assert_eq!(trial.apply(wish(&[2, 3, 1], 2)), three_and_four);
    assert_eq!(trial.apply(wish(&[3, 2, 1], 1)), Ok(Outcome::Shards(vec![vec![RaftGroupId(5)]])));
}

#[test]
fn shards_have_distinct_registered_members_and_are_bounded() {
    let mut trial = Trial::with_brokers(2);
    trial.rejected(wish(&[], 1), ErrorCode::InvalidReplicaAssignment);
    trial.rejected(wish(&[1, 1], 1), ErrorCode::InvalidReplicaAssignment);
    trial.rejected(wish(&[1, 8], 1), ErrorCode::BrokerIdNotRegistered);
    trial.rejected(wish(&[1, 2], u32::MAX), ErrorCode::PolicyViolation);
}

#[test]
fn members_change_from_those_that_the_proposer_saw_each_shard_by_itself() {
    let mut trial = Trial::with_brokers(3);
    let stale = Rejection::stale("").code;
    let results = changed(
        &mut trial,
        vec![
            change(1, &[1], &[2, 3]),
            change(1, &[1], &[3]),
            change(2, &[2], &[3]),
            change(9, &[1], &[2]),
            change(2, &[1], &[]),
            change(2, &[1], &[3, 3]),
            change(2, &[1], &[8]),
        ],
    );
    let invalid = ErrorCode::InvalidReplicaAssignment;
    let expected =
        [Ok(()), Err(stale), Err(stale), Err(stale), Err(invalid), Err(invalid), Err(ErrorCode::BrokerIdNotRegistered)];
    assert_eq!(results, expected);
    let all: Vec<_> = trial.image().shards().map(|shard| shard.members.clone()).collect();
    assert_eq!(all, [members(&[2, 3]), members(&[1])]);
}

#[test]
fn partitions_go_with_their_shard() {
    let mut trial = Trial::with_brokers(2);
    trial.create(vec![topic("orders", 1, &[1, 2])]);
    assert_eq!(changed(&mut trial, vec![change(1, &[1], &[2, 1])]), [Ok(())]);
    let image = trial.image();
    let orders = image.topic("orders").unwrap();
    let replicas: Vec<_> = orders.partitions.iter().map(|it| image.replicas(it).to_vec()).collect();
    assert_eq!(replicas, [members(&[2, 1]), members(&[1])]);
    assert_eq!(image.shard(RaftGroupId(1)).unwrap().partitions, 1);
}

fn remove(trial: &mut Trial, ids: &[u32]) -> Vec<Result<(), ErrorCode>> {
    let shards = ids.iter().copied().map(RaftGroupId).collect();
    match trial.apply(Command::RemoveShards(RemoveShards { shards })) {
        Ok(Outcome::ShardsRemoved(results)) => {
            results.into_iter().map(|result| result.map_err(|rejection| rejection.code)).collect()
        }
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_shard_is_removed_once_and_its_id_is_not_given_again() {
    let mut trial = Trial::with_brokers(2);
    let stale = Rejection::stale("").code;
    let before = trial.image().clone();
    assert_eq!(remove(&mut trial, &[2, 2, 9]), [Ok(()), Err(stale), Err(stale)]);
    assert_eq!(trial.apply(wish(&[2], 1)), Ok(Outcome::Shards(vec![vec![RaftGroupId(3)]])));
    let is_removed =
        |image: &ClusterImage| (0..=4).map(RaftGroupId).filter(|id| image.is_removed(*id)).collect::<Vec<_>>();
    assert_eq!(is_removed(trial.image()), [RaftGroupId(2)]);
    assert_eq!(is_removed(&before), [], "what an older image does not know may be newer than it");
    assert_eq!(is_removed(&ClusterImage::default()), []);
}

#[test]
fn a_shard_that_carries_a_partition_or_is_about_to_stays() {
    let mut trial = Trial::with_brokers(2);
    let stale = Rejection::stale("").code;
    trial.apply(wish(&[2], 1)).unwrap();
    trial.create(vec![topic("orders", 1, &[1])]);
    let partition = model::PartitionId { topic: id(1), index: 0 };
    let mut go = |to: Option<u32>| {
        let moves = vec![PartitionMove { partition, from: RaftGroupId(1), to: to.map(RaftGroupId) }];
        trial.apply(Command::MovePartitions(MovePartitions { moves })).unwrap();
        remove(&mut trial, &[1, 3])
    };
    assert_eq!(go(Some(3)), [Err(stale), Err(stale)]);
    assert_eq!(go(None), [Err(stale), Ok(())], "the move was cancelled");
}

#[test]
fn commands_that_use_a_removed_shard_are_rejected_as_stale() {
    let mut trial = Trial::with_brokers(1);
    let stale = Rejection::stale("").code;
    trial.create(vec![topic("orders", 1, &[1])]);
    assert_eq!(remove(&mut trial, &[2]), [Ok(())]);
    assert_eq!(trial.create(vec![topic("late", 2, &[2])]), [Err(stale)]);
    assert_eq!(
        trial.grow(vec![NewPartitions { topic: id(1), current: 1, shards: vec![RaftGroupId(2)] }]),
        [Err(stale)]
    );
    assert_eq!(changed(&mut trial, vec![change(2, &[1], &[1])]), [Err(stale)]);
}
