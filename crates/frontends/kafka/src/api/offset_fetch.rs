//! OffsetFetch (key 9), versions 1 to 10. Offsets are read from the partition's replicated state, which has all
//! committed ones.
//!
//! | version | change |
//! |---|---|
//! | 2 | null asks for all topics (KIP-88); the response has an error for the whole group |
//! | 5 | the response has the leader epochs that were committed (KIP-320) |
//! | 7 | with `require_stable`, an offset that an open transaction may replace is an error (KIP-447) |
//! | 8 | several groups in one request (KIP-709) |
//! | 9 | members of consumer groups send their id and epoch, which are checked (KIP-848) |
//! | 10 | topics have ids in place of names (KIP-848) |
//!
//! A partition without a committed offset has -1, and a client begins there by its own setting (`auto.offset.reset`). For a
//! partition of a queue, it is 0 instead: a worker that began at the end would acknowledge, with its first commit, what a
//! dead worker had in hand.
//!
//! Unlike Kafka, this handler never returns NOT_COORDINATOR. librdkafka (2.16) does not retry after that error, and
//! reads the partitions only after the next rebalance. So a broker that is no longer the group's coordinator forwards
//! the request to the broker that is. While no coordinator is known for certain, the client is told to retry.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use broker_core::Broker;
use bytes::Bytes;
use controller::ClusterImage;
use coordinator::{COPIED_COMMIT, CommittedOffset};
use futures::future::join_all;
use groups::Committed;
use model::{ErrorCode, PartitionId, TopicId, TopicName};
use node::{is_queue, kinds};
use partitions::Partition;
use peer::Message;
use security::Operation::Describe;
use wire::Incoming;
use wire::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use wire::messages::offset_fetch_response::{
    OffsetFetchResponseGroup, OffsetFetchResponsePartitions, OffsetFetchResponseTopics,
};
use wire::messages::{GroupId, OffsetFetchRequest, OffsetFetchResponse};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::text::text;

/// The last version with topic names. Later versions have topic ids.
const BY_NAME: i16 = 9;
/// The first version with topic ids.
const BY_ID: i16 = 10;
/// The length field at the start of a frame.
const LENGTH_BYTES: usize = 4;

/// A client that asks for all topics of a group gets those that it may see, without errors for the others.
pub(crate) fn guard(request: &mut OffsetFetchRequest, access: &Access) -> Guard<OffsetFetchResponse> {
    let right = |group: &OffsetFetchRequestGroup| access.group(Describe, &group.group_id);
    // Version 1 has no error for the whole group, so each partition has it.
    let names_partitions = access.version == 1;
    let removed = |group: OffsetFetchRequestGroup, error| {
        if names_partitions { rejected(group, error) } else { rejected(group.with_topics(None), error) }
    };
    let guard: Guard<OffsetFetchResponse> =
        access.remove(&mut request.groups, right, removed, |response| &mut response.groups);
    let asks_for_all = request.groups.iter().filter(|group| group.topics.is_none());
    let asks_for_all: Vec<GroupId> = asks_for_all.map(|group| group.group_id.clone()).collect();
    access.mask(guard, move |response, access| {
        for group in &mut response.groups {
            let right = |it: &OffsetFetchResponseTopics| access.topic_or_id(Describe, &it.name, it.topic_id);
            if asks_for_all.contains(&group.group_id) {
                group.topics.retain(|topic| right(topic).is_ok());
            }
            for topic in &mut group.topics {
                let Err(error) = right(topic) else { continue };
                access.log_rejection();
                topic.partitions.iter_mut().for_each(|it| *it = failed_partition(it.partition_index, error));
            }
        }
    })
}

/// Returns the committed offsets of groups.
pub(crate) async fn handle(context: Context, request: OffsetFetchRequest) -> OffsetFetchResponse {
    let groups = request.groups.into_iter();
    let groups = groups.map(|group| fetch(&context.broker, context.version, group, request.require_stable));
    OffsetFetchResponse::default().with_groups(join_all(groups).await)
}

/// Answers a request that another broker forwards, if this broker coordinates the groups. Brokers of different versions
/// forward requests to each other, always as a frame of Kafka's version 9 or later.
pub(crate) fn serve(broker: &Broker, frame: Bytes) -> Result<Message, String> {
    let Ok(Incoming::Request(header, body)) = wire::parse_request(frame) else {
        return Err("a request of another version".to_owned());
    };
    let request: OffsetFetchRequest = wire::decode(header.version, body).map_err(|err| err.to_string())?;
    let image = broker.image();
    let groups = request.groups.into_iter().map(|requested| match coordinated_partition(broker, &requested.group_id) {
        Ok(partition) => fetch_here(broker, &image, &partition, header.version, requested, request.require_stable),
        Err(error) => rejected(requested, error),
    });
    let response = OffsetFetchResponse::default().with_groups(groups.collect());
    let frame =
        wire::encode_response(header.version, header.correlation_id, response).map_err(|err| err.to_string())?;
    Ok(Message::from(frame.to_bytes().slice(LENGTH_BYTES..)))
}

/// Returns the offsets of one group. With `require_stable`, an offset that an open transaction or a mirror may soon
/// replace is an error.
async fn fetch(
    broker: &Arc<Broker>,
    version: i16,
    requested: OffsetFetchRequestGroup,
    require_stable: bool,
) -> OffsetFetchResponseGroup {
    let image = broker.image();
    let topic_id = |name: &str, id| image.topic(name).map_or(TopicId(id), |topic| topic.id);
    let mut awaited = BTreeSet::new();
    if require_stable && image.mirrors().next().is_some() {
        let partitions = requested.topics.iter().flatten().flat_map(|it| {
            let topic = topic_id(&it.name, it.topic_id);
            it.partition_indexes.iter().map(move |&index| PartitionId { topic, index })
        });
        awaited = Box::pin(mirror::awaited_offsets(&broker.mirrors, &requested.group_id, partitions.collect())).await;
    }
    let mut response = match coordinated_partition(broker, &requested.group_id) {
        Ok(partition) => fetch_here(broker, &image, &partition, version, requested, require_stable),
        Err(ErrorCode::NotCoordinator) => {
            let found = ask_coordinator(broker, &image, version.max(BY_NAME), &requested, require_stable).await;
            found.unwrap_or_else(|| rejected(requested, ErrorCode::CoordinatorLoadInProgress))
        }
        Err(error) => rejected(requested, error),
    };
    for found in &mut response.topics {
        let topic = topic_id(&found.name, found.topic_id);
        for partition in &mut found.partitions {
            if awaited.contains(&PartitionId { topic, index: partition.partition_index }) {
                *partition = failed_partition(partition.partition_index, ErrorCode::UnstableOffsetCommit);
            }
        }
    }
    response
}

/// Forwards a request to the group's current coordinator. Returns `None` if there is no other coordinator, or it does
/// not answer.
async fn ask_coordinator(
    broker: &Arc<Broker>,
    image: &ClusterImage,
    version: i16,
    requested: &OffsetFetchRequestGroup,
    require_stable: bool,
) -> Option<OffsetFetchResponseGroup> {
    let place = image.partition(broker.state_partition(TopicName::CONSUMER_OFFSETS, &requested.group_id)?)?;
    let leader = broker.lead_of(place.shard)?.leader;
    if leader == broker.id() {
        return None; // this broker may still lead the partition, but is not certain of it
    }
    let request =
        OffsetFetchRequest::default().with_groups(vec![requested.clone()]).with_require_stable(require_stable);
    let frame = wire::encode_request(version, 0, None, &request).ok()?.to_bytes().slice(LENGTH_BYTES..);
    let answer = broker.links.ask(leader, kinds::OFFSETS, frame).await.ok()?;
    let response = wire::decode_response::<OffsetFetchRequest>(version, answer).ok()?;
    response.groups.into_iter().next().filter(|found| found.error_code == ErrorCode::None.code())
}

fn rejected(requested: OffsetFetchRequestGroup, error: ErrorCode) -> OffsetFetchResponseGroup {
    let topics = requested.topics.unwrap_or_default().into_iter().map(|topic| failed_topic(topic, error));
    let response = OffsetFetchResponseGroup::default().with_group_id(requested.group_id);
    response.with_error_code(error.code()).with_topics(topics.collect())
}

fn fetch_here(
    broker: &Broker,
    image: &ClusterImage,
    partition: &Arc<Partition>,
    version: i16,
    requested: OffsetFetchRequestGroup,
    require_stable: bool,
) -> OffsetFetchResponseGroup {
    let store = broker.groups.committed(partition).filter(|store| store.is_certain(&requested.group_id));
    let Some(store) = store else { return rejected(requested, ErrorCode::CoordinatorLoadInProgress) };
    if let Err(error) = store.check_fetch(&requested.group_id, requested.member_id.as_deref(), requested.member_epoch) {
        return rejected(requested, error);
    }
    let by_id = version >= BY_ID;
    let response = OffsetFetchResponseGroup::default().with_group_id(requested.group_id.clone());
    let topics = match requested.topics {
        None => all_offsets(image, &store, &requested.group_id, by_id, require_stable),
        Some(topics) => {
            let some = |topic| requested_offsets(image, &store, &requested.group_id, topic, by_id, require_stable);
            topics.into_iter().map(some).collect()
        }
    };
    response.with_topics(topics)
}

/// Returns the partition with a group's offsets, if this broker is the group's coordinator.
fn coordinated_partition(broker: &Broker, group: &str) -> Result<Arc<Partition>, ErrorCode> {
    Ok(broker.lead_in(TopicName::CONSUMER_OFFSETS, group)?.replica)
}

/// Returns all committed offsets of a group.
fn all_offsets(
    image: &ClusterImage,
    store: &Committed<'_>,
    group: &str,
    by_id: bool,
    require_stable: bool,
) -> Vec<OffsetFetchResponseTopics> {
    let mut topics: BTreeMap<&str, Vec<OffsetFetchResponsePartitions>> = BTreeMap::new();
    for (topic, index, _) in store.offsets_of(group) {
        topics.entry(topic).or_default().push(partition_offset(store, group, topic, index, require_stable));
    }
    let topics = topics.into_iter().filter_map(|(name, partitions)| {
        let id = image.topic(name).map(|topic| topic.id);
        // A deleted topic can't be named in a version with topic ids.
        if by_id && id.is_none() {
            return None;
        }
        let topic = OffsetFetchResponseTopics::default().with_partitions(partitions);
        Some(topic.with_name(wire::messages::TopicName(text(name))).with_topic_id(id.unwrap_or(TopicId::NIL).0))
    });
    topics.collect()
}

/// Returns the committed offsets of the requested partitions.
fn requested_offsets(
    image: &ClusterImage,
    store: &Committed<'_>,
    group: &str,
    requested: OffsetFetchRequestTopics,
    by_id: bool,
    require_stable: bool,
) -> OffsetFetchResponseTopics {
    let topic = if by_id { image.topic_by_id(TopicId(requested.topic_id)) } else { image.topic(&requested.name) };
    let name = match topic {
        Some(topic) => topic.name.to_string(),
        None if by_id => return failed_topic(requested, ErrorCode::UnknownTopicId),
        None => requested.name.to_string(),
    };
    let is_queue = topic.is_some_and(|topic| is_queue(topic));
    let partitions = requested.partition_indexes.iter().map(|&index| {
        let found = partition_offset(store, group, &name, index, require_stable);
        // Elsewhere, clients may commit negative offsets, which have a meaning for them.
        let offset = if is_queue { found.committed_offset.max(0) } else { found.committed_offset };
        found.with_committed_offset(offset)
    });
    let partitions = partitions.collect();
    OffsetFetchResponseTopics::default()
        .with_name(requested.name)
        .with_topic_id(requested.topic_id)
        .with_partitions(partitions)
}

fn partition_offset(
    store: &Committed<'_>,
    group: &str,
    topic: &str,
    index: i32,
    require_stable: bool,
) -> OffsetFetchResponsePartitions {
    if require_stable && store.is_unstable(group, topic, index) {
        failed_partition(index, ErrorCode::UnstableOffsetCommit)
    } else {
        partition_response(index, store.offset(group, topic, index))
    }
}

fn partition_response(index: i32, committed: Option<&CommittedOffset>) -> OffsetFetchResponsePartitions {
    let partition = OffsetFetchResponsePartitions::default().with_partition_index(index);
    match committed {
        Some(committed) => partition
            .with_committed_offset(committed.offset)
            .with_committed_leader_epoch(if committed.leader_epoch == COPIED_COMMIT {
                -1
            } else {
                committed.leader_epoch
            })
            .with_metadata(Some(text(&*committed.metadata))),
        None => partition.with_committed_offset(-1).with_committed_leader_epoch(-1).with_metadata(Some(text(""))),
    }
}

fn failed_partition(index: i32, error: ErrorCode) -> OffsetFetchResponsePartitions {
    partition_response(index, None).with_error_code(error.code())
}

fn failed_topic(requested: OffsetFetchRequestTopics, error: ErrorCode) -> OffsetFetchResponseTopics {
    let partitions = requested.partition_indexes.iter().map(|&index| failed_partition(index, error)).collect();
    OffsetFetchResponseTopics::default()
        .with_name(requested.name)
        .with_topic_id(requested.topic_id)
        .with_partitions(partitions)
}
