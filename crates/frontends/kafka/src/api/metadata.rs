//! Metadata (key 3), versions 0 to 13. Unknown topics are created if both the request and `auto.create.topics.enable`
//! allow it.
//!
//! | version | change |
//! |---|---|
//! | 1 | null asks for all topics, no longer an empty list; the response has racks and the controller's id |
//! | 2 | the response has the cluster's id (KIP-78) |
//! | 4 | the request can forbid that unknown topics are created |
//! | 5 | the response lists the offline replicas of each partition (KIP-112) |
//! | 7 | the response has leader epochs (KIP-320) |
//! | 8 | the response has the operations that the client is authorized for, if it asks (KIP-430) |
//! | 10 | the response has topic ids (KIP-516) |
//! | 11 | the authorized operations on the cluster are only in DescribeCluster (KIP-700) |
//! | 12 | topics may be requested by id, and then names are ignored (KIP-516) |

use std::sync::Arc;

use controller::{ClusterImage, TopicImage};
use model::{ErrorCode, TopicId, TopicName};
use node::Leadership;
use security::Operation::Describe;
use security::ResourceType;
use wire::messages::metadata_request::MetadataRequestTopic;
use wire::messages::metadata_response::{MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic};
use wire::messages::{BrokerId, CUT_OFF_TAG, MetadataRequest, MetadataResponse};
use wire::{ApiKey, StrBytes};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::guards::operations::Operations;
use crate::request::context::Context;
use crate::request::distinct::last_of_each;
use crate::request::endpoints::{advertised_cluster_id, endpoints, offline_replicas, wire_ids};

/// The first version with leader epochs.
const EPOCHS_SINCE: i16 = 7;

/// The first version in which topics may be requested by id.
const IDS_SINCE: i16 = 12;

/// Clients see only topics that they may describe. A missing topic is only created for a client that may do that.
pub(crate) fn guard(request: &mut MetadataRequest, access: &Access) -> Guard<MetadataResponse> {
    let creates = request.allow_auto_topic_creation && access.broker.config().auto_create_topics_enable();
    let right = |topic: &MetadataRequestTopic| match &topic.name {
        Some(name) if topic.topic_id.is_nil() => {
            access.topic(Describe, name)?;
            let is_new = creates && access.image.topic(name).is_none();
            if is_new { access.new_topic(name) } else { Ok(()) }
        }
        _ => match access.image.topic_by_id(TopicId(topic.topic_id)) {
            Some(topic) => access.topic(Describe, topic.name.as_str()),
            None => Ok(()),
        },
    };
    let rejected = |topic: MetadataRequestTopic, error: ErrorCode| {
        // The id is no secret, but the name that belongs to it is.
        MetadataResponseTopic::default()
            .with_error_code(error.code())
            .with_name(topic.name.filter(|_| topic.topic_id.is_nil()))
            .with_topic_id(topic.topic_id)
    };
    let guard: Guard<MetadataResponse> = match &mut request.topics {
        Some(topics) => access.remove(topics, right, rejected, |response| &mut response.topics),
        None => Guard::Pass,
    };
    access.mask(guard, |response, access| {
        // The request may have been for all topics, or a topic may have been created since the check above.
        response.topics.retain(|topic| topic.name.as_ref().is_none_or(|name| access.sees_topic(name)));
        for topic in &mut response.topics {
            let name = topic.name.as_ref().map_or("", |name| name.as_str());
            access.limit_operations(&mut topic.topic_authorized_operations, ResourceType::Topic, name);
        }
        access.limit_cluster_operations(&mut response.cluster_authorized_operations);
    })
}

/// Returns brokers and topics from the cluster image. A broker that is cut off from the others responds too, since the
/// client may know no other broker. If the client asks again, it is [disconnected](crate::connection::redirects).
pub(crate) async fn handle(context: Context, request: MetadataRequest) -> MetadataResponse {
    let mut requested = request.topics;
    if context.version < IDS_SINCE
        && let Some(topics) = &requested
        && topics.iter().any(|topic| topic.name.is_none() || topic.topic_id != TopicId::NIL.0)
    {
        return rejected(topics);
    }
    if let Some(topics) = &mut requested {
        prefer_ids(topics);
    }
    let is_stale = context.broker.is_stale(&context.broker.image());
    if request.allow_auto_topic_creation
        && !is_stale
        && let Some(topics) = &requested
    {
        create_missing(&context, topics).await;
    }
    let image = context.broker.image();
    let topics: Vec<MetadataResponseTopic> = match requested {
        None => image.topics().map(|topic| described(&context, &image, topic, is_stale)).collect(),
        Some(requested) => {
            let requested = requested.into_iter().map(|topic| ((topic.name.clone(), topic.topic_id), topic));
            last_of_each(requested).into_iter().map(|(_, topic)| answer(&context, &image, topic, is_stale)).collect()
        }
    };
    if is_stale && (topics.is_empty() || topics.iter().any(|topic| may_be_stale(&context, topic))) {
        context.peer.redirects.add_stale_response();
    }
    let on_topics = Operations::TOPIC.if_asked(request.include_topic_authorized_operations);
    let topics = topics.into_iter().map(|topic| topic.with_topic_authorized_operations(on_topics)).collect();
    let brokers = endpoints(&context, &image);
    let brokers = brokers.map(|broker| {
        MetadataResponseBroker::default()
            .with_node_id(BrokerId(broker.id.0))
            .with_host(StrBytes::from_string(broker.host))
            .with_port(i32::from(broker.port))
            .with_rack(broker.rack.map(StrBytes::from_string))
    });
    let has_tag = is_stale && context.version >= ApiKey::Metadata.api().flexible_from;
    let tags = has_tag.then_some((CUT_OFF_TAG, bytes::Bytes::new())).into_iter().collect();
    MetadataResponse::default()
        .with_unknown_tagged_fields(tags)
        .with_brokers(brokers.collect())
        .with_cluster_id(Some(advertised_cluster_id(&context.broker, &image)))
        .with_controller_id(BrokerId(context.broker.administrator(&image).0))
        .with_topics(topics)
        .with_cluster_authorized_operations(Operations::CLUSTER.if_asked(request.include_cluster_authorized_operations))
}

/// Returns true if the other brokers may have created this topic, or chosen a new leader for one of its partitions.
fn may_be_stale(context: &Context, topic: &MetadataResponseTopic) -> bool {
    let me = context.broker.id().0;
    topic.partitions.is_empty() || topic.partitions.iter().any(|partition| partition.leader_id.0 != me)
}

/// Builds Kafka's response to a topic with an id, or without a name, before [`IDS_SINCE`]: the error for all topics,
/// and nothing else.
fn rejected(requested: &[MetadataRequestTopic]) -> MetadataResponse {
    let topics = requested.iter().map(|topic| {
        MetadataResponseTopic::default()
            .with_error_code(ErrorCode::InvalidRequest.code())
            .with_name(Some(topic.name.clone().unwrap_or_default()))
            .with_topic_id(topic.topic_id)
    });
    MetadataResponse::default().with_controller_id(BrokerId(-1)).with_cluster_id(None).with_topics(topics.collect())
}

/// Ignores names if any topic has an id, as Kafka does. The Java client sends an empty name with each id.
fn prefer_ids(requested: &mut Vec<MetadataRequestTopic>) {
    if requested.iter().any(|topic| topic.topic_id != TopicId::NIL.0) {
        requested.retain(|topic| topic.topic_id != TopicId::NIL.0);
        requested.iter_mut().for_each(|topic| topic.name = None);
    }
}

async fn create_missing(context: &Context, topics: &[MetadataRequestTopic]) {
    let names: Vec<&str> = topics.iter().filter_map(|topic| Some(topic.name.as_ref()?.as_str())).collect();
    // No topic is created beyond the client's quota. The client finds the topic missing, and asks again.
    let mut quota = context.client().mutations(true);
    context.broker.metadata.create_missing_topics(&mut quota, &names).await;
}

fn answer(
    context: &Context,
    image: &ClusterImage,
    requested: MetadataRequestTopic,
    is_stale: bool,
) -> MetadataResponseTopic {
    let found = match &requested.name {
        Some(name) => image.topic(name).filter(|_| TopicName::parse(name).is_ok()),
        None => image.topic_by_id(TopicId(requested.topic_id)),
    };
    let error = match (&found, &requested.name) {
        (Some(topic), _) => return described(context, image, topic, is_stale),
        (None, Some(name)) if TopicName::parse(name).is_err() => ErrorCode::InvalidTopicException,
        (None, Some(_)) if is_stale => ErrorCode::LeaderNotAvailable, // the others may have it
        (None, Some(_)) => ErrorCode::UnknownTopicOrPartition,
        (None, None) => ErrorCode::UnknownTopicId,
    };
    MetadataResponseTopic::default()
        .with_error_code(error.code())
        .with_name(requested.name)
        .with_topic_id(requested.topic_id)
}

fn described(
    context: &Context,
    image: &ClusterImage,
    topic: &Arc<TopicImage>,
    is_stale: bool,
) -> MetadataResponseTopic {
    let name = StrBytes::from_string(topic.name.to_string());
    let broker = &context.broker;
    // kafkajs discards a whole response if a partition has no leader, and would never learn of the other brokers. So a stale
    // broker names another replica, which redirects the client if need be. Clients that know epochs need no such guess.
    let guesses = context.version < EPOCHS_SINCE && is_stale;
    let partitions = topic.numbered().filter_map(|(index, place)| {
        let Leadership { leader, epoch, replicas, in_sync } = broker.leadership(image, topic, index)?;
        let is_guess = |id: &model::BrokerId| guesses && *id != broker.id() && broker.is_live(image, *id);
        let leader = leader.or_else(|| replicas.iter().copied().find(is_guess));
        let error = if leader.is_some() { ErrorCode::None } else { ErrorCode::LeaderNotAvailable };
        let partition = MetadataResponsePartition::default()
            .with_error_code(error.code())
            .with_partition_index(index)
            .with_leader_id(BrokerId(leader.map_or(-1, |leader| leader.0)))
            .with_leader_epoch(epoch)
            .with_replica_nodes(wire_ids(&replicas))
            .with_isr_nodes(wire_ids(&in_sync))
            .with_offline_replicas(wire_ids(&offline_replicas(context, image, place)));
        Some(partition)
    });
    MetadataResponseTopic::default()
        .with_name(Some(wire::messages::TopicName(name)))
        .with_topic_id(topic.id.0)
        .with_is_internal(topic.is_internal())
        .with_partitions(partitions.collect())
}
