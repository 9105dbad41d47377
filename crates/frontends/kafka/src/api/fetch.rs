//! Fetch (key 1), versions 4 to 18.
//!
//! | version | change |
//! |---|---|
//! | 5 | the response has the log start offset of each partition |
//! | 7 | fetch sessions: a request names only the partitions that have changed (KIP-227) |
//! | 9 | the request has the leader epoch that the client knows, which is checked (KIP-320) |
//! | 10 | the client can read zstd (KIP-110); earlier versions get such batches too |
//! | 11 | a consumer that sends its rack may be told to read from a replica in that rack (KIP-392) |
//! | 12 | the request has the epoch of the client's last record; the response says where the logs diverge (KIP-595) |
//! | 13 | topics have ids in place of names (KIP-516) |
//! | 16 | the response names the current leader to a client that asked another broker (KIP-951) |
//!
//! The response is sent when `min_bytes` are there or `max_wait_ms` is over. The first batch is sent whole, however
//! large it is (KIP-74). Records are always whole batches, starting with the batch that contains the fetch offset. They
//! go from the segments to a plain socket without a copy.
//!
//! Records beyond the client's quota are withheld: the response is empty, and names the time to wait (KIP-219).

use std::sync::atomic::Ordering;
use std::time::Duration;

use model::{ErrorCode, TopicId};
use partitions::{Fetched, Key, Nearness, PartitionRead, Read, Reader};
use queues::LaneConsumer;
use tokio::time::Instant;
use wire::StrBytes;
use wire::messages::fetch_response::AbortedTransaction;
use wire::messages::{FetchReply, FetchReplyEndpoint, FetchReplyPartition, FetchReplyTopic, FetchRequest, ProducerId};

use crate::fetch_sessions::Planned;
use crate::request::consumer_errors::code_for_consumer;
use crate::request::context::Context;
use crate::request::current_leaders::CurrentLeaders;
use crate::request::distinct::last_of_each;
use crate::request::endpoints::BrokerEndpoint;
use crate::request::traffic::count_fetched;

/// The handler checks the right to each partition, since a session knows more of them than the request names.
pub(crate) use crate::guards::guard::everybody as guard;

/// The first version in which topics are named by id.
const BY_ID_FROM: i16 = 13;

/// The first version that names the current leader (KIP-951).
const LEADERS_FROM: i16 = 16;

/// The `isolation_level` of a consumer that reads only committed transactions.
pub(crate) const READ_COMMITTED: i8 = 1;

/// The first version in which consumers name their rack.
const RACKS_FROM: i16 = 11;
/// The `replica_id` of consumers.
const CONSUMER: i32 = -1;
/// The `replica_id` of a client that wants a response from the replica it contacts, even if that replica is behind.
pub(crate) const DEBUGGING_CONSUMER: i32 = -2;

/// Reads records of the requested partitions.
pub(crate) async fn handle(context: Context, request: FetchRequest) -> FetchReply {
    let broker = &context.broker;
    let arrived = Instant::now();
    let deadline = arrived + Duration::from_millis(request.max_wait_ms.max(0) as u64);
    let by_id = context.version >= BY_ID_FROM;
    let forgotten = forgotten(&request);
    let (id, epoch) = (request.session_id, request.session_epoch);
    let now_ms = broker.env.clock.now_ms();
    let planned =
        match context.peer.kafka.fetch_sessions.plan(now_ms, id, epoch, by_id, requested(&request), &forgotten) {
            Ok(planned) => planned,
            Err(error) => return FetchReply { error_code: error.code(), ..FetchReply::default() },
        };
    let reader = reader(&context, &request);
    let client = context.client();
    // A queue is a topic whose partitions deliver the records of another topic, each record to one consumer at a time.
    let Fetched { read, throttle_time_ms } = if broker.queues.reads_queue(&planned.requested, &reader) {
        let consumer = LaneConsumer { client, has_committed: context.peer.has_committed.load(Ordering::Relaxed) };
        broker.queues.read_queue(&planned.requested, &reader, consumer, deadline).await
    } else {
        let min_bytes = usize::try_from(request.min_bytes).unwrap_or(0);
        broker.partitions.fetch(client, &planned.requested, &reader, min_bytes, deadline).await
    };
    count_fetched(broker, &planned.requested, read.as_deref().unwrap_or_default(), arrived);
    let reply = match read {
        Some(read) => reply(&context, planned, read, reader.only_committed),
        None => FetchReply { session_id: context.peer.kafka.fetch_sessions.keep(&planned), ..FetchReply::default() },
    };
    FetchReply { throttle_time_ms, ..reply }
}

fn reader(context: &Context, request: &FetchRequest) -> Reader {
    let max_bytes = request.max_bytes.min(context.broker.config().fetch_max_bytes());
    let mut reader = Reader::new(context.client(), usize::try_from(max_bytes).unwrap_or(0));
    reader.by_id = context.version >= BY_ID_FROM;
    reader.nearness = nearness(context, request);
    reader.only_committed = request.isolation_level == READ_COMMITTED;
    reader
}

/// Returns the replicas that may answer a request.
fn nearness(context: &Context, request: &FetchRequest) -> Nearness {
    let has_rack = context.version >= RACKS_FROM && !request.rack_id.is_empty();
    match request.replica_state.replica_id.0 {
        DEBUGGING_CONSUMER => Nearness::ThisReplica,
        CONSUMER if has_rack && context.broker.config().reads_from_followers() => {
            Nearness::Rack(request.rack_id.to_string(), context.peer.listener.clone())
        }
        _ => Nearness::Leader,
    }
}

fn requested(request: &FetchRequest) -> Vec<PartitionRead> {
    let partitions = request.topics.iter().flat_map(|topic| {
        let first = key(&topic.topic, topic.topic_id, 0);
        topic.partitions.iter().map(move |partition| {
            let requested = PartitionRead {
                key: Key { partition: partition.partition, ..first.clone() },
                offset: partition.fetch_offset,
                max_bytes: usize::try_from(partition.partition_max_bytes).unwrap_or(0),
                // Fetch accepts any negative epoch as none. Other APIs accept only -1.
                current_leader_epoch: partition.current_leader_epoch.max(-1),
                last_fetched_epoch: partition.last_fetched_epoch,
            };
            (requested.key.clone(), requested)
        })
    });
    last_of_each(partitions).into_iter().map(|(_, requested)| requested).collect()
}

fn forgotten(request: &FetchRequest) -> Vec<Key> {
    let topics = request.forgotten_topics_data.iter();
    topics.flat_map(|topic| topic.partitions.iter().map(|p| key(&topic.topic, topic.topic_id, *p))).collect()
}

/// Creates the key of a partition. The name is copied, because the session would otherwise keep the request's frame in
/// memory.
fn key(name: &str, id: uuid::Uuid, partition: i32) -> Key {
    Key { name: name.into(), id: TopicId(id), partition }
}

fn reply(context: &Context, planned: Planned, read: Vec<Read>, read_committed: bool) -> FetchReply {
    // A response within a session omits partitions without changes.
    let is_included = context.peer.kafka.fetch_sessions.take_changed(&planned, &read);
    let mut topics: Vec<FetchReplyTopic> = Vec::new();
    let mut hints = CurrentLeaders::new(context, LEADERS_FROM);
    for ((requested, read), _) in
        planned.requested.iter().zip(read).zip(is_included).filter(|(_, is_included)| *is_included)
    {
        let Key { name, id, partition } = &requested.key;
        let leader = read.error.and_then(|error| hints.leader(error, name, *id, *partition));
        let mut partition = partition_reply(*partition, read, read_committed);
        partition.current_leader = leader.map(|(leader, epoch)| (leader.0, epoch));
        match topics.last_mut().filter(|topic| *topic.name == **name && topic.topic_id == id.0) {
            Some(topic) => topic.partitions.push(partition),
            None => topics.push(FetchReplyTopic {
                name: StrBytes::from_string(name.to_string()),
                topic_id: id.0,
                partitions: vec![partition],
            }),
        }
    }
    let endpoint = |leader: BrokerEndpoint| FetchReplyEndpoint {
        node_id: leader.id.0,
        host: StrBytes::from_string(leader.host),
        port: i32::from(leader.port),
        rack: leader.rack.map(StrBytes::from_string),
    };
    let node_endpoints = hints.endpoints().map(endpoint).collect();
    FetchReply { session_id: planned.session_id, topics, node_endpoints, ..FetchReply::default() }
}

fn partition_reply(partition_index: i32, mut read: Read, read_committed: bool) -> FetchReplyPartition {
    let aborted = std::mem::take(&mut read.aborted);
    FetchReplyPartition {
        partition_index,
        error_code: code_for_consumer(read.error),
        high_watermark: read.high_watermark,
        last_stable_offset: read.last_stable,
        log_start_offset: read.log_start,
        diverging_epoch: read.diverging,
        aborted_transactions: aborted_transactions(read.error, read_committed && read.preferred.is_none(), aborted),
        preferred_read_replica: read.preferred.map_or(-1, |replica| replica.0),
        records: read.records,
        ..FetchReplyPartition::default()
    }
}

/// Returns the list of aborted transactions. As in Kafka, only consumers with `read_committed` get the list, but for an
/// unknown topic everybody does.
fn aborted_transactions(
    error: Option<ErrorCode>,
    read_committed: bool,
    aborted: Vec<log::AbortedTransaction>,
) -> Option<Vec<AbortedTransaction>> {
    let tell = match error {
        Some(ErrorCode::UnknownTopicOrPartition | ErrorCode::UnknownTopicId) => true,
        Some(_) => false,
        None => read_committed,
    };
    let entry = |it: log::AbortedTransaction| {
        AbortedTransaction::default().with_producer_id(ProducerId(it.producer_id)).with_first_offset(it.first_offset)
    };
    tell.then(|| aborted.into_iter().map(entry).collect())
}
