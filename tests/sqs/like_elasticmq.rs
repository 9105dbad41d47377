//! Plays the same scenarios on Tidelog and on ElasticMQ. They assert what Amazon does.

use support::free_port;
use testkit::process::{require, start_elasticmq};

use crate::{endpoint, launch, pytest};

/// The scenarios in which ElasticMQ differs from Amazon.
const DIFFERENCES: &[&str] = &[
    "checksums_cover_only_the_requested_attributes",
    "a_deleted_message_can_be_deleted_again_but_not_hidden",
    "error[~NonExistentQueue]",
    "error[QueueAlreadyExists]",
    "error[~EmptyBatchRequest]",
    "error[~TooManyEntriesInBatchRequest]",
    "error[~BatchEntryIdsNotDistinct]",
    "error[~InvalidBatchEntryId]",
    "error[~BatchRequestTooLong]",
    "error[MissingParameter]",
    "error[InvalidAttributeValue]",
    "error[InvalidMessageContents]",
    "a_receive_takes_one_group_before_the_next",
    "a_repeated_attempt_gets_the_same_messages",
    "a_dead_letter_keeps_its_identity_and_is_moved_back[fifo]",
    "a_cancelled_move_loses_nothing",
    "permissions_edit_the_policy",
    "queues_are_listed_in_pages",
];

#[test]
fn all_scenarios_pass_in_the_json_protocol() {
    let mut broker = launch().start().unwrap();
    pytest("scenarios.py", &endpoint(&mut broker)).run();
}

#[test]
fn all_scenarios_pass_in_the_query_protocol() {
    let mut broker = launch().start().unwrap();
    let old_boto3 = require::tool("python").join("query");
    assert!(old_boto3.join("botocore").is_dir());
    pytest("scenarios.py", &endpoint(&mut broker)).env("PYTHONPATH", old_boto3.to_str().unwrap()).run();
}

#[test]
fn elasticmq_differs_only_in_the_known_scenarios() {
    let port = free_port();
    let _server = start_elasticmq(port).unwrap();
    let output = pytest("scenarios.py", &format!("http://127.0.0.1:{port}")).finish().stdout;
    let failed =
        output.lines().filter_map(|line| line.strip_prefix("FAILED ")?.split("::test_").nth(1)?.split(' ').next());
    assert_eq!(failed.collect::<Vec<_>>(), DIFFERENCES, "{output}");
}
