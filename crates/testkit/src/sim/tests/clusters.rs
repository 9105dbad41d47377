//! Members that break a rule of replication. So the cluster breaks its promises, and the checks must find it.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use disk::{Disk, SimDisk};
use wire::messages::list_offsets_response::{ListOffsetsPartitionResponse, ListOffsetsTopicResponse};
use wire::messages::list_partition_reassignments_response::{OngoingPartitionReassignment, OngoingTopicReassignment};
use wire::messages::{ListOffsetsRequest, ListOffsetsResponse, ListPartitionReassignmentsResponse};
use wire::{ApiKey, RequestHeader};

use super::faulty_disks::{Defect, faulty_disks, faulty_disks_of};
use super::intercepted::{answer, is_chosen};
use super::{LOSS, POWER_CUT, assert_found_with, interceptor, with_disks};
use crate::history::Check;
use crate::sim::fault::{Cut, Down, Fault};
use crate::sim::promises::Rule;
use crate::sim::tampering::{Interception, Tampering};

const ALL_POWER_CUT: Fault = Fault::AllDown(Down::PowerCut);

#[track_caller]
fn assert_found_in_three(tampering: &Tampering, rules: &[Rule]) {
    assert_found_with(3, tampering, rules);
}

#[test]
fn a_cluster_that_does_not_wait_for_its_disks_loses_what_was_acknowledged_when_all_power_fails() {
    assert_found_in_three(&with_disks(faulty_disks(Defect::SyncedLater("journal/")), &[ALL_POWER_CUT]), &LOSS);
}

#[test]
fn followers_that_confirm_before_they_have_synced_lose_what_was_acknowledged() {
    let followers = faulty_disks_of(|broker| broker != 1, Defect::SyncedLater("journal/"));
    assert_found_in_three(&with_disks(followers, &[ALL_POWER_CUT]), &[Rule::EndWentBack]);
}

#[test]
fn members_that_forget_their_votes_and_what_they_confirmed_lose_what_was_acknowledged() {
    // Their disks are set back to an earlier state, but they act as the same voters.
    let backups = Tampering { restores_backups: true, faults: Some(vec![POWER_CUT]), ..Tampering::default() };
    assert_found_in_three(&backups, &[Rule::EndWentBack, Rule::History(Check::InconsistentOffsets)]);
}

#[test]
fn members_that_continue_with_what_a_power_cut_left_of_their_memory_lose_what_was_acknowledged() {
    // With `hides_power_cuts`, such a member takes the power cut for a restart of the broker alone. So it does not know
    // that it has lost entries that it had confirmed, and that the others rely on.
    let faults = Some(vec![Fault::PowerCutWithoutNewest]);
    let hidden = Tampering { hides_power_cuts: true, faults, ..Tampering::default() };
    // Other records take the offsets of the lost ones, usually before a consumer reads to the end. So the end of a partition
    // rarely goes back in such a run.
    assert_found_in_three(&hidden, &[Rule::History(Check::LostWrite), Rule::History(Check::InconsistentOffsets)]);
}

#[test]
fn a_replica_that_stores_something_else_than_the_others_is_noticed() {
    let one = faulty_disks_of(|broker| broker == 2, Defect::Garbles(".log"));
    assert_found_in_three(&with_disks(one, &[Fault::ClockJump]), &[Rule::ReplicasDiffer]);
}

#[test]
fn a_response_from_before_what_others_were_told_is_noticed() {
    // The response is like that of a leader whose lease has ended, but that still answers.
    let stale = |header: &RequestHeader, body: Bytes| {
        if !is_chosen(header, ApiKey::ListOffsets) {
            return Interception::Pass;
        }
        let request: ListOffsetsRequest = wire::decode(header.version, body).unwrap();
        let topics = request.topics.into_iter().map(|topic| {
            let partitions = topic.partitions.iter().map(|partition| {
                let response = ListOffsetsPartitionResponse::default().with_partition_index(partition.partition_index);
                response.with_offset(0).with_timestamp(-1)
            });
            ListOffsetsTopicResponse::default().with_partitions(partitions.collect()).with_name(topic.name)
        });
        answer(header, ListOffsetsResponse::default().with_topics(topics.collect()))
    };
    assert_found_in_three(&interceptor(stale, &[Fault::Partition(Cut::Full)]), &[Rule::EndWentBack]);
}

#[test]
fn a_replica_that_arrives_as_something_else_than_the_others_is_noticed() {
    let one = faulty_disks_of(|broker| broker == 2, Defect::GarblesArrivals);
    assert_found_in_three(&with_disks(one, &[Fault::ClockJump]), &[Rule::ReplicasDiffer]);
}

#[test]
fn a_move_that_does_not_end_is_noticed() {
    let endless = |header: &RequestHeader, _: Bytes| {
        if header.api != ApiKey::ListPartitionReassignments {
            return Interception::Pass;
        }
        let topic = OngoingTopicReassignment::default().with_partitions(vec![OngoingPartitionReassignment::default()]);
        answer(header, ListPartitionReassignmentsResponse::default().with_topics(vec![topic]))
    };
    assert_found_in_three(&interceptor(endless, &[Fault::ClockJump]), &[Rule::NotHealed]);
}

#[test]
fn a_network_that_stays_cut_has_not_healed() {
    let faults = Some(vec![Fault::Partition(Cut::Full)]);
    let cut = Tampering { never_repairs: true, faults, ..Tampering::default() };
    assert_found_in_three(&cut, &[Rule::NotHealed]);
}

#[test]
fn members_that_do_not_take_over_are_noticed() {
    // One broker can no longer store anything after a while. So the death of a second one takes the majority away.
    let gives_up = |broker: i32, disk: SimDisk| -> Arc<dyn Disk> {
        if broker == 3 {
            let disk = disk.clone();
            tokio::spawn(async move {
                tokio::time::sleep(Duration::from_secs(2)).await;
                disk.fail_syncs("journal/", u32::MAX);
            });
        }
        Arc::new(disk)
    };
    assert_found_in_three(&with_disks(gives_up, &[Fault::Failover]), &[Rule::Unavailable]);
}
