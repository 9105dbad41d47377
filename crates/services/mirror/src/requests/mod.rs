//! Answers the requests of tools. The caller has checked the permissions.
//!
//! | module | job |
//! |---|---|
//! | `create` | checks a source, and creates or alters a mirror |
//! | `status` | describes a mirror |
//! | `promote` | opens topics for writes |
//! | `verify` | compares a partition with the source |

mod create;
mod promote;
mod status;
mod verify;

use std::sync::Arc;
use std::time::Duration;

use controller::{MirrorChange, SubmitError, TopicImage};
use mirror_api::{Definition, Request, Response};
use model::{ErrorCode, PartitionId};
use node::Node;
use security::Operation;

use crate::calls::{Call, ask};
use crate::link::Link;
use crate::service::MirrorService;

pub(crate) use verify::compare;

/// Answers the encoded request of a tool. Looking needs Describe on the cluster, and everything else Alter.
pub async fn answer(service: &MirrorService, client: access::Client<'_>, body: &[u8]) -> Result<Vec<u8>, ErrorCode> {
    let request = match mirror_api::decode::<Request>(body) {
        Ok(request) => request,
        Err(err) => return Ok(mirror_api::encode(&Response::Failed(err))),
    };
    let is_status = matches!(request, Request::Status { .. });
    let operation = if is_status { Operation::Describe } else { Operation::Alter };
    client.require_on_cluster(operation)?;
    let change = request.change();
    let response = try_answer(service, request).await.unwrap_or_else(Response::Failed);
    if let Some(change) = change.filter(|_| !matches!(response, Response::Failed(_) | Response::Lagging(_))) {
        client.log_change(|| change);
        service.spread_image().await; // the client's next request may go to any broker
    }
    Ok(mirror_api::encode(&response))
}

async fn try_answer(service: &MirrorService, request: Request) -> Result<Response, String> {
    let node = service.node();
    let link = |name: &str| service.mirrors.link(node, name);
    // The previous request may have gone to another broker. Looking needs no majority, and writes no entry.
    match &request {
        Request::Status { name: None } => {}
        Request::Status { name: Some(name) } | Request::Verify { name, .. } if link(name).is_ok() => {}
        _ => node.controller.refresh().await.map_err(not_changed)?,
    }
    match request {
        Request::Create { name, source, options, reverse, dry_run } => {
            let mirror = Definition { name, source, options, ..Definition::default() };
            create::create(service, mirror, reverse, dry_run).await.map(Response::Plan)
        }
        Request::Alter { name, source, options } => {
            let old = link(&name)?.definition.clone();
            create::alter(service, Definition { source: source.unwrap_or(old.source), options, ..old })
                .await
                .map(Response::Plan)
        }
        Request::Status { name } => {
            let links = name.map_or_else(|| Ok(service.mirrors.links(node)), |name| link(&name).map(|it| vec![it]))?;
            Ok(Response::Status(
                futures::future::join_all(links.iter().map(|link| status::status(service, link))).await,
            ))
        }
        Request::Pause { name, topics } => {
            let link = link(&name)?;
            change(node, &link, MirrorChange::Pause(read_only_topics(node, &link, &topics)?)).await
        }
        Request::Resume { name, topics, accept_loss } => {
            let link = link(&name)?;
            change(node, &link, MirrorChange::Resume { topics: read_only_topics(node, &link, &topics)?, accept_loss })
                .await
        }
        Request::Promote { name, topics, quiet_ms, force } => {
            promote::promote(service, &*link(&name)?, &topics, Duration::from_millis(quiet_ms), force).await
        }
        Request::Verify { name, topic, partition: index, from } => {
            let link = link(&name)?;
            let id = PartitionId { topic: find_topic(node, &link, &topic)?.id, index };
            let leader = node.leader_at(id).map_err(|_| format!("{topic}-{index} has no leader; try again"))?;
            ask(service, &link, leader, Call::Compare(id, from)).await.map(Response::Compared)
        }
        Request::Delete { name, delete_topics } => {
            change(node, &*link(&name)?, MirrorChange::Delete { delete_topics }).await
        }
    }
}

async fn change(node: &Node, link: &Link, change: MirrorChange) -> Result<Response, String> {
    node.controller.change_mirror(&link.definition, change).await.map_err(not_changed)?;
    Ok(Response::Done)
}

fn not_changed(error: SubmitError) -> String {
    match error {
        SubmitError::Rejected(rejection) => rejection.message,
        other => other.to_string(),
    }
}

/// Returns a topic of the mirror.
fn find_topic(node: &Node, link: &Link, name: &str) -> Result<Arc<TopicImage>, String> {
    let (image, mirror) = (node.image(), &link.definition.name);
    let topic = image.topic(name).filter(|topic| topic.mirror.as_ref().is_some_and(|it| it.mirror == *mirror));
    topic.cloned().ok_or_else(|| format!("the mirror has no topic '{name}'; see `tidelog mirror status {mirror}`"))
}

fn read_only_topics(node: &Node, link: &Link, names: &[String]) -> Result<Vec<model::TopicId>, String> {
    let id = |name: &String| {
        let topic = find_topic(node, link, name)?;
        topic
            .mirrored()
            .map(|_| topic.id)
            .ok_or_else(|| format!("{name} is promoted, and no longer follows the source"))
    };
    names.iter().map(id).collect()
}
