//! Permissions that only Tidelog's own features need. A queue is a topic that delivers the records of another one, its
//! source.

use std::rc::Rc;

use disk::SimDisk;
use model::ErrorCode;
use security::{Operation, ResourceType};
use wire::messages::describe_configs_request::DescribeConfigsResource;
use wire::messages::{CreateAclsRequest, DescribeConfigsRequest, FindCoordinatorRequest, MetadataRequest};

use crate::access::acl;
use crate::own::{start, target};
use crate::support::error;
use crate::support::requests::{fetch, str_bytes};

#[tokio::test(start_paused = true)]
async fn a_queue_is_read_by_those_who_may_read_its_source_too() {
    let target = target("rights::queue", &Rc::new(start(&SimDisk::new(0), &[]).await));
    let source = target.topic("source").await;
    let queue = target.topic_with("queue", 1, &[("queue.topic", &source.name)]).await;
    let mut shop = target.connect_as("shop").await;
    let mut codes = Vec::new();
    for allowed in [None, Some(&queue.name), Some(&source.name)] {
        let rules = allowed.into_iter().map(|name| acl(ResourceType::Topic, name, "shop"));
        target.connect().await.call_unrecorded(3, &CreateAclsRequest::default().with_creations(rules.collect())).await;
        let answer = shop.call_unrecorded(13, &fetch(13, &queue, 0, 0)).await;
        codes.push(error(answer.responses[0].partitions[0].error_code));
    }
    let rejected = ErrorCode::TopicAuthorizationFailed;
    assert_eq!(codes, [rejected, rejected, ErrorCode::None]);
    // Whoever may describe a topic sees that it is a queue, and no other setting.
    let describe = acl(ResourceType::Topic, &queue.name, "cook").with_operation(Operation::Describe.code());
    let rules = CreateAclsRequest::default().with_creations(vec![describe]);
    target.connect().await.call_unrecorded(3, &rules).await;
    let mut cook = target.connect_as("cook").await;
    for (names, expected) in [(vec!["queue.topic"], ErrorCode::None), (vec!["queue.topic", "retention.ms"], rejected)] {
        let resource = DescribeConfigsResource::default()
            .with_resource_type(2)
            .with_resource_name(str_bytes(&queue.name))
            .with_configuration_keys(Some(names.into_iter().map(str_bytes).collect()));
        let request = DescribeConfigsRequest::default().with_resources(vec![resource]);
        let described = cook.call_unrecorded(4, &request).await;
        assert_eq!(error(described.results[0].error_code), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_client_without_a_right_to_any_key_creates_no_internal_topic() {
    let target = target("rights::coordinators", &Rc::new(start(&SimDisk::new(0), &[]).await));
    let mut shop = target.connect_as("shop").await;
    for version in [3, 4] {
        let request = FindCoordinatorRequest::default().with_coordinator_keys(vec![str_bytes("group")]);
        let answer = shop.call_unrecorded(version, &request).await;
        assert_eq!(error(answer.coordinators[0].error_code), ErrorCode::GroupAuthorizationFailed);
    }
    let all = MetadataRequest::default().with_topics(None);
    let topics = target.connect().await.call_unrecorded(12, &all).await.topics;
    assert!(topics.is_empty(), "{topics:?}");
}
