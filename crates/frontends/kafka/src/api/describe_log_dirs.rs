//! DescribeLogDirs (key 35), versions 1 to 5. A broker has one data directory.
//!
//! | version | change |
//! |---|---|
//! | 3 | an unauthorized client gets an error, no longer an empty list |
//! | 4 | the response has the size of the disk and its free space (KIP-827) |
//! | 5 | the response says if the directory is cordoned, which it never is (KIP-1066) |

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use broker_core::Broker;
use model::ErrorCode;
use security::Operation::Describe;
use wire::messages::describe_log_dirs_response::{
    DescribeLogDirsPartition, DescribeLogDirsResult, DescribeLogDirsTopic,
};
use wire::messages::{DescribeLogDirsRequest, DescribeLogDirsResponse, TopicName};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::text::{string, text};

/// The requested partitions, by topic.
type Requested = BTreeMap<String, BTreeSet<i32>>;

pub(crate) fn guard(_: &mut DescribeLogDirsRequest, access: &Access) -> Guard<DescribeLogDirsResponse> {
    Guard::require(access.cluster(Describe), |error| DescribeLogDirsResponse::default().with_error_code(error.code()))
}

/// Returns the size and the free space of the data directory's disk, and the size of the requested partitions. A null
/// list asks for all partitions. Partitions without a replica here are omitted.
pub(crate) async fn handle(context: Context, request: DescribeLogDirsRequest) -> DescribeLogDirsResponse {
    let broker = &context.broker;
    let requested = request.topics.map(|topics| {
        let mut requested = Requested::new();
        for topic in topics {
            requested.entry(string(&topic.topic)).or_default().extend(topic.partitions);
        }
        requested
    });
    let dir = data_dir(broker);
    let disk = broker.env.disk.clone();
    let path = dir.clone();
    let (total, usable) = broker.env.blocking(move || (disk.total_bytes(&path), disk.available_bytes(&path))).await;
    let error = match (&total, &usable, broker.journal.failed()) {
        (Ok(_), Ok(_), false) => ErrorCode::None,
        _ => ErrorCode::KafkaStorageError,
    };
    let bytes = |bytes: Option<u64>| bytes.map_or(-1, |bytes| i64::try_from(bytes).unwrap_or(i64::MAX));
    let result = DescribeLogDirsResult::default()
        .with_error_code(error.code())
        .with_log_dir(text(dir.display().to_string()))
        .with_topics(if error == ErrorCode::None { topics(broker, requested.as_ref()) } else { Vec::new() })
        .with_total_bytes(bytes(total.ok().flatten()))
        .with_usable_bytes(bytes(usable.ok()));
    DescribeLogDirsResponse::default().with_results(vec![result])
}

/// Returns the absolute path of the data directory, because tools tell directories apart by their paths.
pub(crate) fn data_dir(broker: &Broker) -> PathBuf {
    let dir = broker.config().data_dir();
    std::path::absolute(&dir).unwrap_or(dir)
}

fn topics(broker: &Broker, requested: Option<&Requested>) -> Vec<DescribeLogDirsTopic> {
    let mut found: BTreeMap<String, Vec<DescribeLogDirsPartition>> = BTreeMap::new();
    for here in broker.shards.load().values() {
        for partition in here.shard.view().all() {
            let name = partition.topic.as_str();
            let index = partition.id.index;
            if requested.is_none_or(|requested| requested.get(name).is_some_and(|some| some.contains(&index))) {
                let described = DescribeLogDirsPartition::default()
                    .with_partition_index(index)
                    .with_partition_size(i64::try_from(partition.log.local_bytes()).unwrap_or(i64::MAX));
                found.entry(name.to_owned()).or_default().push(described);
            }
        }
    }
    let topic = |(name, mut partitions): (String, Vec<DescribeLogDirsPartition>)| {
        partitions.sort_unstable_by_key(|partition| partition.partition_index);
        DescribeLogDirsTopic::default().with_name(TopicName(text(name))).with_partitions(partitions)
    };
    found.into_iter().map(topic).collect()
}
