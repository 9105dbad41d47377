//! The permissions that each API asks for. A user sends the same requests without any right, with rules that deny them,
//! and with all permissions.
//!
//! These scenarios also run on Apache Kafka, which must answer alike (see `main.rs`). `call` records a response for
//! this comparison, and `call_unrecorded` omits one that may differ between two runs.

mod requests;

use model::ErrorCode;
use security::{Operation, Pattern, Permission, ResourceType};
use wire::messages::create_acls_request::AclCreation;
use wire::messages::delete_acls_request::DeleteAclsFilter;
use wire::messages::*;

use crate::support::requests::{str_bytes, topic_name};
use crate::support::{Connection, Target, a_moment, error};
use requests::{Names, ask_for_everything, wait_for_transactions};

/// Builds a rule that allows a user everything on one resource.
pub(crate) fn acl(resource: ResourceType, name: &str, user: &str) -> AclCreation {
    AclCreation::default()
        .with_resource_type(resource.code())
        .with_resource_name(str_bytes(name))
        .with_resource_pattern_type(Pattern::Literal.code())
        .with_principal(str_bytes(&format!("User:{user}")))
        .with_host(str_bytes("*"))
        .with_operation(Operation::All.code())
        .with_permission_type(Permission::Allow.code())
}

/// Creates rules that allow a user everything with the names, and rules that deny the same.
async fn set_rules(target: &Target, names: &Names, user: &str) {
    let resources = [
        (ResourceType::Topic, names.topic.name.clone()),
        (ResourceType::Group, names.group.clone()),
        (ResourceType::Group, format!("{}-2", names.group)),
        (ResourceType::TransactionalId, names.transaction.clone()),
        (ResourceType::Cluster, "kafka-cluster".to_owned()),
    ];
    let allow = resources.iter().map(|(kind, name)| acl(*kind, name, user));
    let deny = allow.clone().map(|rule| rule.with_permission_type(Permission::Deny.code()));
    let rules = deny.chain(allow).collect();
    let created = target.connect().await.call_unrecorded(3, &CreateAclsRequest::default().with_creations(rules)).await;
    assert!(created.results.iter().all(|result| result.error_code == 0), "{created:?}");
}

/// Removes the five rules that deny something to a user, and waits until they no longer count. In the filters, 1 is
/// Kafka's code for any value.
async fn allow(target: &Target, connection: &mut Connection, user: &str) {
    let filter = DeleteAclsFilter::default().with_resource_type_filter(1).with_pattern_type_filter(1).with_operation(1);
    let filter = filter.with_principal_filter(Some(str_bytes(&format!("User:{user}")))).with_host_filter(None);
    let filter = filter.with_resource_name_filter(None);
    let filter = filter.with_permission_type(Permission::Deny.code());
    let deleted =
        target.connect().await.call_unrecorded(3, &DeleteAclsRequest::default().with_filters(vec![filter])).await;
    assert_eq!(deleted.filter_results[0].matching_acls.len(), 5, "{deleted:?}");
    let describes = || DescribeAclsRequest::default().with_resource_type_filter(1).with_pattern_type_filter(1);
    while connection.call_unrecorded(3, &describes().with_operation(1).with_permission_type(1)).await.error_code != 0 {
        a_moment().await;
    }
}

pub(crate) async fn each_request_is_rejected_without_a_right_or_against_one_and_else_answered(target: Target) {
    let names = Names { topic: target.topic("a").await, group: target.name("g"), transaction: target.name("t") };
    let user = target.name("shop");
    target.coordinator(&names.group).await;
    wait_for_transactions(&target, &names.transaction).await;
    let mut connection = target.connect_as(&user).await;
    ask_for_everything(&mut connection, &names, &user).await;
    set_rules(&target, &names, &user).await;
    connection.record("with all rights, and all denied".to_owned());
    ask_for_everything(&mut connection, &names, &user).await;
    allow(&target, &mut connection, &user).await;
    connection.record("with all rights".to_owned());
    ask_for_everything(&mut connection, &names, &user).await;
}

pub(crate) async fn clients_see_only_what_they_may_describe(target: Target) {
    let (own, _other) = (target.topic("own").await, target.topic("other").await);
    let user = target.name("shop");
    let rule = acl(ResourceType::Topic, &own.name, &user).with_operation(Operation::Read.code());
    target.connect().await.call_unrecorded(3, &CreateAclsRequest::default().with_creations(vec![rule])).await;
    let mut connection = target.connect_as(&user).await;
    let seen = loop {
        let all = MetadataRequest::default().with_topics(None).with_include_topic_authorized_operations(true);
        let seen = connection.call_unrecorded(12, &all).await.topics;
        if !seen.is_empty() {
            break seen;
        }
        a_moment().await;
    };
    let rights: Vec<_> = seen.iter().map(|topic| (topic.name.clone(), topic.topic_authorized_operations)).collect();
    target.transcript.record(format!("{rights:?}"));
    let (read, describe) = (1 << Operation::Read.code(), 1 << Operation::Describe.code());
    assert_eq!(rights, [(Some(topic_name(&own.name)), read | describe)]);
    let groups = connection.call_unrecorded(4, &ListGroupsRequest::default()).await;
    assert_eq!((error(groups.error_code), groups.groups.len()), (ErrorCode::None, 0));
}

scenarios! {
    each_request_is_rejected_without_a_right_or_against_one_and_else_answered
    clients_see_only_what_they_may_describe
}
