//! Quotas: DescribeClientQuotas (key 48), AlterClientQuotas (key 49), and the waits of clients that use more.
//!
//! These scenarios also run on Apache Kafka, which must answer alike (see `main.rs`). `call` records a response for
//! this comparison, and `call_unrecorded` omits one that may differ between two runs.

use model::ErrorCode;
use security::ResourceType;
use tokio::time::Instant;
use wire::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use wire::messages::create_topics_request::CreatableTopic;
use wire::messages::describe_client_quotas_request::ComponentData;
use wire::messages::{
    AlterClientQuotasRequest, CreateAclsRequest, CreateTopicsRequest, DescribeClientQuotasRequest, MetadataRequest,
};

use crate::access::acl;
use crate::support::records::batch;
use crate::support::requests::{fetch, produce, str_bytes, topic_name};
use crate::support::{Connection, Target, a_moment, error};

/// A part of the entity that has a quota: `user`, `client-id` or `ip`, and its name. `None` stands for the default.
type Part<'a> = (&'a str, Option<&'a str>);

fn entry(parts: &[Part<'_>], quotas: &[(&str, Option<f64>)]) -> EntryData {
    let parts = parts.iter().map(|(kind, name)| {
        EntityData::default().with_entity_type(str_bytes(kind)).with_entity_name(name.map(str_bytes))
    });
    let changes = quotas.iter().map(|(name, rate)| {
        OpData::default().with_key(str_bytes(name)).with_value(rate.unwrap_or(0.0)).with_remove(rate.is_none())
    });
    EntryData::default().with_entity(parts.collect()).with_ops(changes.collect())
}

fn alter(entries: Vec<EntryData>) -> AlterClientQuotasRequest {
    AlterClientQuotasRequest::default().with_entries(entries)
}

/// Sets quotas, which must succeed.
async fn limit(target: &Target, parts: &[Part<'_>], quotas: &[(&str, Option<f64>)]) {
    let altered = target.connect().await.call_unrecorded(1, &alter(vec![entry(parts, quotas)])).await;
    assert_eq!(error(altered.entries[0].error_code), ErrorCode::None, "{altered:?}");
}

/// Builds a request with a filter for each part of an entity: its type, Kafka's code of the match (0 the name, 1 the
/// default, 2 any), and the name.
fn describe(components: &[(&str, i8, Option<&str>)], strict: bool) -> DescribeClientQuotasRequest {
    let components = components.iter().map(|(kind, by, name)| {
        let component = ComponentData::default().with_entity_type(str_bytes(kind)).with_match_type(*by);
        component.with_match(name.map(str_bytes))
    });
    DescribeClientQuotasRequest::default().with_components(components.collect()).with_strict(strict)
}

/// Returns the chosen quotas as text, sorted, because Kafka has no order.
async fn described(connection: &mut Connection, request: &DescribeClientQuotasRequest) -> Vec<String> {
    let described = connection.call_unrecorded(1, request).await;
    assert_eq!(error(described.error_code), ErrorCode::None, "{described:?}");
    let mut lines = Vec::new();
    for entry in described.entries.unwrap_or_default() {
        let mut parts: Vec<_> =
            entry.entity.iter().map(|part| format!("{:?}", (&part.entity_type, &part.entity_name))).collect();
        parts.sort();
        lines.extend(entry.values.iter().map(|value| format!("{parts:?}: {:?} {}", value.key, value.value)));
    }
    lines.sort();
    lines
}

pub(crate) async fn quotas_are_set_described_and_removed(target: Target) {
    let user = target.name("shop");
    let mut connection = target.connect().await;
    let entries = vec![
        entry(&[("user", Some(&user))], &[("producer_byte_rate", Some(1024.0)), ("request_percentage", Some(12.5))]),
        entry(&[("user", Some(&user)), ("client-id", None)], &[("consumer_byte_rate", Some(2048.0))]),
        entry(&[("user", Some(&user)), ("client-id", Some("web"))], &[("controller_mutation_rate", Some(0.5))]),
    ];
    let altered = connection.call_unrecorded(1, &alter(entries)).await;
    assert!(altered.entries.iter().all(|entry| entry.error_code == 0), "{altered:?}");
    let all_of_user = describe(&[("user", 0, Some(&user))], false);
    while described(&mut connection, &all_of_user).await.len() != 4 {
        a_moment().await;
    }
    for request in [
        all_of_user.clone(),
        describe(&[("user", 0, Some(&user))], true),
        describe(&[("user", 0, Some(&user)), ("client-id", 2, None)], true),
        describe(&[("user", 0, Some(&user)), ("client-id", 1, None)], true),
        describe(&[("user", 0, Some(&user)), ("client-id", 0, Some("web"))], true),
    ] {
        let lines = described(&mut connection, &request).await;
        connection.record(format!("{lines:#?}"));
    }
    let gone = entry(&[("user", Some(&user))], &[("producer_byte_rate", None), ("consumer_byte_rate", None)]);
    connection.call(0, &alter(vec![gone.clone()]).with_validate_only(true)).await;
    connection.call(0, &alter(vec![gone])).await;
    while described(&mut connection, &all_of_user).await.len() != 3 {
        a_moment().await;
    }
    let lines = described(&mut connection, &all_of_user).await;
    connection.record(format!("{lines:#?}"));
}

pub(crate) async fn quotas_that_cannot_be_are_rejected(target: Target) {
    let user = target.name("shop");
    let mut connection = target.connect().await;
    let of_user: &[Part<'_>] = &[("user", Some(&user))];
    for entry in [
        entry(&[], &[("producer_byte_rate", Some(1.0))]),
        entry(&[("group", Some("g"))], &[("producer_byte_rate", Some(1.0))]),
        entry(&[("user", Some(""))], &[("producer_byte_rate", Some(1.0))]),
        entry(&[("ip", Some("10.0.0.1")), ("user", Some(&user))], &[("connection_creation_rate", Some(1.0))]),
        entry(&[("ip", Some("10.0.0.1"))], &[("producer_byte_rate", Some(1.0))]),
        entry(of_user, &[("connection_creation_rate", Some(1.0))]),
        entry(of_user, &[("unknown", Some(1.0))]),
        entry(of_user, &[("producer_byte_rate", Some(0.0))]),
        entry(of_user, &[("producer_byte_rate", Some(1.5))]),
        entry(of_user, &[("producer_byte_rate", Some(-1.0))]),
    ] {
        // Kafka has no order for the parts of an entity.
        let rejected = connection.call_unrecorded(1, &alter(vec![entry])).await.entries.remove(0);
        connection.record(format!("{} {:?}", rejected.error_code, rejected.error_message));
    }
    for components in [
        &[("", 0, Some("a"))][..],
        &[("group", 0, Some("a"))],
        &[("user", 0, None)],
        &[("user", 1, Some("a"))],
        &[("user", 2, Some("a"))],
        &[("user", 3, None)],
        &[("user", 0, Some("a")), ("user", 0, Some("b"))],
        &[("ip", 2, None), ("user", 2, None)],
    ] {
        connection.call(1, &describe(components, false)).await;
    }
}

pub(crate) async fn a_producer_beyond_its_quota_is_told_to_wait_and_not_read_meanwhile(target: Target) {
    let (topic, user) = (target.topic("a").await, target.name("shop"));
    let mut connection = target.connect_as(&user).await;
    let rule = acl(ResourceType::Topic, &topic.name, &user);
    target.connect().await.call_unrecorded(3, &CreateAclsRequest::default().with_creations(vec![rule])).await;
    limit(&target, &[("user", Some(&user))], &[("producer_byte_rate", Some(10_000.0))]).await;
    let value = "x".repeat(60_000);
    let throttled = loop {
        let response = connection.call_unrecorded(13, &produce(13, &topic, 0, batch(&[&value]))).await;
        if response.throttle_time_ms > 0 {
            break response.throttle_time_ms;
        }
    };
    let answered = Instant::now();
    connection.call_unrecorded(12, &MetadataRequest::default()).await;
    let waited = answered.elapsed().as_millis();
    // Kafka looks for those who may continue at intervals, and the clocks of both ends differ a little.
    assert!(waited + 50 >= u128::try_from(throttled).unwrap(), "answered after {waited} of {throttled} ms");
    let other = target.connect().await.call_unrecorded(13, &produce(13, &topic, 0, batch(&[&value]))).await;
    assert_eq!(other.throttle_time_ms, 0, "the quota is not for others");
}

pub(crate) async fn records_beyond_a_quota_are_withheld_until_the_consumer_has_waited(target: Target) {
    let (topic, user) = (target.topic("a").await, target.name("shop"));
    let mut connection = target.connect_as(&user).await;
    let rule = acl(ResourceType::Topic, &topic.name, &user);
    target.connect().await.call_unrecorded(3, &CreateAclsRequest::default().with_creations(vec![rule])).await;
    target.connect().await.call_unrecorded(13, &produce(13, &topic, 0, batch(&[&"x".repeat(25_500)]))).await;
    limit(&target, &[("user", Some(&user)), ("client-id", None)], &[("consumer_byte_rate", Some(10_000.0))]).await;
    let mut fetched = async || connection.call_unrecorded(13, &fetch(13, &topic, 0, 0)).await;
    let withheld = loop {
        let response = fetched().await;
        if response.throttle_time_ms > 0 {
            break response;
        }
    };
    assert_eq!((withheld.error_code, withheld.responses.len()), (0, 0));
    while fetched().await.responses.is_empty() {}
}

pub(crate) async fn who_has_created_too_many_partitions_must_wait(target: Target) {
    let user = target.name("shop");
    let mut connection = target.connect_as(&user).await;
    let rule = acl(ResourceType::Cluster, "kafka-cluster", &user);
    target.connect().await.call_unrecorded(3, &CreateAclsRequest::default().with_creations(vec![rule])).await;
    limit(&target, &[("user", Some(&user))], &[("controller_mutation_rate", Some(1.0))]).await;
    let topic = CreatableTopic::default().with_name(topic_name(&target.name("new")));
    let topic = topic.with_num_partitions(20).with_replication_factor(1);
    let request = CreateTopicsRequest::default().with_topics(vec![topic]).with_timeout_ms(30_000);
    let request = request.with_validate_only(true);
    loop {
        let response = connection.call_unrecorded(7, &request).await;
        let result = &response.topics[0];
        if error(result.error_code) == ErrorCode::ThrottlingQuotaExceeded {
            assert!(response.throttle_time_ms > 0);
            return;
        }
        a_moment().await;
    }
}

scenarios! {
    quotas_are_set_described_and_removed
    quotas_that_cannot_be_are_rejected
    a_producer_beyond_its_quota_is_told_to_wait_and_not_read_meanwhile
    records_beyond_a_quota_are_withheld_until_the_consumer_has_waited
    who_has_created_too_many_partitions_must_wait
}
