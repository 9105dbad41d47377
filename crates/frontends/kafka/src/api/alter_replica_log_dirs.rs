//! AlterReplicaLogDirs (key 34), versions 1 and 2. A broker has only one data directory. A move to that directory
//! succeeds at once, and a move to any other fails with LOG_DIR_NOT_FOUND.
//!
//! The versions differ only in their encoding.

use std::path::Path;

use model::ErrorCode;
use security::Operation::Alter;
use wire::messages::alter_replica_log_dirs_response::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult,
};
use wire::messages::{AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse, TopicName};

use crate::api::describe_log_dirs::data_dir;
use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::distinct::grouped;

pub(crate) fn guard(request: &mut AlterReplicaLogDirsRequest, access: &Access) -> Guard<AlterReplicaLogDirsResponse> {
    Guard::require(access.cluster(Alter), |error| {
        let topics = request.dirs.iter().flat_map(|dir| &dir.topics);
        let topics =
            topics.map(|topic| result(topic.name.clone(), topic.partitions.iter().map(|index| (*index, error))));
        AlterReplicaLogDirsResponse::default().with_results(topics.collect())
    })
}

/// Returns a result for each partition, depending on the directory that it is to move to.
pub(crate) async fn handle(context: Context, request: AlterReplicaLogDirsRequest) -> AlterReplicaLogDirsResponse {
    let image = context.broker.image();
    let dir = data_dir(&context.broker);
    let mut outcomes = Vec::new();
    for requested in request.dirs {
        let is_here = Path::new(requested.path.as_str()) == dir;
        for topic in requested.topics {
            for index in topic.partitions {
                let exists = image.topic(&topic.name).is_some_and(|topic| topic.partition(index).is_some());
                let error = match (is_here, exists) {
                    (false, _) => ErrorCode::LogDirNotFound,
                    (true, true) => ErrorCode::None,
                    (true, false) => ErrorCode::UnknownTopicOrPartition,
                };
                outcomes.push((topic.name.clone(), (index, error)));
            }
        }
    }
    let results = grouped(outcomes).into_iter().map(|(name, partitions)| result(name, partitions.into_iter()));
    AlterReplicaLogDirsResponse::default().with_results(results.collect())
}

fn result(topic: TopicName, partitions: impl Iterator<Item = (i32, ErrorCode)>) -> AlterReplicaLogDirTopicResult {
    let partitions = partitions.map(|(index, error)| {
        AlterReplicaLogDirPartitionResult::default().with_partition_index(index).with_error_code(error.code())
    });
    AlterReplicaLogDirTopicResult::default().with_topic_name(topic).with_partitions(partitions.collect())
}
