//! FindCoordinator (key 10), versions 0 to 6. The first request for a group's coordinator creates `__consumer_offsets`,
//! and the first one for a transaction's creates `__transaction_state`.
//!
//! | version | change |
//! |---|---|
//! | 1 | the coordinators of transactions, too (KIP-98); errors have messages |
//! | 4 | several keys in one request (KIP-699) |
//! | 6 | the coordinators of share groups' partitions (KIP-932) |

use model::{ErrorCode, TopicName};
use security::Operation::{ClusterAction, Describe};
use wire::StrBytes;
use wire::messages::find_coordinator_response::Coordinator;
use wire::messages::{BrokerId, FindCoordinatorRequest, FindCoordinatorResponse};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::endpoints::endpoint;

/// The values of `key_type`.
const GROUP: i8 = 0;
const TRANSACTION: i8 = 1;
const SHARE_PARTITION: i8 = 2;

/// The first version that may name share partitions (KIP-932).
const SHARES_SINCE: i16 = 6;

/// The first version with several keys.
const MANY_SINCE: i16 = 4;

/// Kafka's message for an unknown type of key.
const MALFORMED: &str = "This most likely occurs because of a request being malformed by the client library or the \
     message was sent to an incompatible broker. See the broker logs for more details.";

const UNAVAILABLE: (ErrorCode, &str) = (ErrorCode::CoordinatorNotAvailable, "The coordinator is not available.");

pub(crate) fn guard(request: &mut FindCoordinatorRequest, access: &Access) -> Guard<FindCoordinatorResponse> {
    let kind = request.key_type;
    let right = |key: &StrBytes| match kind {
        GROUP => access.group(Describe, key),
        TRANSACTION => access.transactional_id(Describe, key),
        _ => access.cluster(ClusterAction),
    };
    let rejected = |key, error| rejected(key, error, "");
    access.remove(&mut request.coordinator_keys, right, rejected, |response| &mut response.coordinators)
}

/// Returns the coordinator of each key.
///
/// A broker that is cut off from the others only knows for certain the groups that it coordinates itself. A client that
/// keeps asking for another group is [disconnected](crate::connection::redirects), so that it asks another broker.
pub(crate) async fn handle(context: Context, request: FindCoordinatorRequest) -> FindCoordinatorResponse {
    let is_stale = context.broker.is_stale(&context.broker.image());
    match request.key_type {
        _ if request.coordinator_keys.is_empty() => {} // the guard may have removed all of them
        _ if is_stale => {}                            // no topic can be created
        GROUP => context.broker.ensure_internal(TopicName::CONSUMER_OFFSETS).await,
        TRANSACTION => context.broker.ensure_internal(TopicName::TRANSACTION_STATE).await,
        _ => {}
    }
    // Every consumer sends this request before it reads its offsets. Tools and other mirrors need no fresh ones.
    if let (GROUP, [group]) = (request.key_type, &request.coordinator_keys[..])
        && context.broker.image().mirrors().next().is_some()
        && context.client_id.as_deref() != Some(mirror_api::CLIENT_ID)
    {
        mirror::refresh_group(context.broker.mirrors.clone(), group).await;
    }
    let keys = request.coordinator_keys.into_iter();
    let coordinators: Vec<Coordinator> = keys.map(|key| find(&context, request.key_type, key)).collect();
    if is_stale && coordinators.iter().any(|coordinator| coordinator.node_id.0 != context.broker.id().0) {
        context.peer.redirects.add_stale_response();
    }
    FindCoordinatorResponse::default().with_coordinators(coordinators)
}

fn find(context: &Context, key_type: i8, key: StrBytes) -> Coordinator {
    let broker = &context.broker;
    let image = broker.image();
    let found = match key_type {
        GROUP => broker.coordinator_in(TopicName::CONSUMER_OFFSETS, &key).ok_or(UNAVAILABLE),
        // As in Kafka, versions 4 and 5 reject share partitions without a message, and earlier ones with one.
        SHARE_PARTITION if (MANY_SINCE..SHARES_SINCE).contains(&context.version) => {
            Err((ErrorCode::InvalidRequest, ""))
        }
        SHARE_PARTITION if context.version < SHARES_SINCE => Err((ErrorCode::InvalidRequest, MALFORMED)),
        TRANSACTION => broker.coordinator_in(TopicName::TRANSACTION_STATE, &key).ok_or(UNAVAILABLE),
        SHARE_PARTITION => match key.rsplitn(3, ':').nth(2) {
            Some(group) => broker.coordinator_in(TopicName::SHARE_GROUP_STATE, group).ok_or(UNAVAILABLE),
            None => Err((ErrorCode::InvalidRequest, "The key must be GROUP:TOPIC_ID:PARTITION.")),
        },
        _ => Err((ErrorCode::InvalidRequest, MALFORMED)),
    };
    let found = found.and_then(|leader| {
        let endpoint = endpoint(context, &image, leader);
        endpoint.ok_or((ErrorCode::CoordinatorNotAvailable, "The coordinator has no address on this listener."))
    });
    let success = if context.version < MANY_SINCE { "NONE" } else { "" };
    match found {
        Ok(endpoint) => Coordinator::default()
            .with_key(key)
            .with_node_id(BrokerId(endpoint.id.0))
            .with_host(StrBytes::from_string(endpoint.host))
            .with_port(i32::from(endpoint.port))
            .with_error_message(Some(StrBytes::from_static_str(success))),
        Err((error, message)) => rejected(key, error, message),
    }
}

fn rejected(key: StrBytes, error: ErrorCode, message: &'static str) -> Coordinator {
    Coordinator::default()
        .with_key(key)
        .with_node_id(BrokerId(-1))
        .with_port(-1)
        .with_error_code(error.code())
        .with_error_message(Some(StrBytes::from_static_str(message)))
}
