//! Answers the requests of tools. The caller has checked the permissions.
//!
//! | module | job |
//! |---|---|
//! | `create` | creates or alters a mirror |
//! | `probe`, `plan` | checks that the source can be read; lists what will be copied, and what will not |
//! | `status` | describes a mirror |
//! | `resume` | resumes topics |
//! | `promote` | opens topics for writes |
//! | `resync`, `resync_plan` | drops topics and copies them again, also after a rollback; gathers the facts for its plan |
//! | `verify` | compares partitions with the source |

mod create;
mod plan;
mod probe;
mod promote;
mod resume;
mod resync;
mod resync_plan;
mod status;
mod verify;

use std::sync::Arc;

use controller::{MIRROR_VERSION, MirrorChange, SubmitError, TopicImage};
use futures::future::try_join_all;
use mirror_api::{Definition, Request, Response, choose_topics};
use model::{ErrorCode, TopicId};
use node::Node;
use security::Operation;

use crate::link::Link;
use crate::readers;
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
        Request::Status { name: None, .. } => {}
        Request::Status { name: Some(name), .. } | Request::Verify { name, .. } if link(name).is_ok() => {}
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
        Request::Status { name, checks_source } => {
            let links = name.map_or_else(|| Ok(service.mirrors.links(node)), |name| link(&name).map(|it| vec![it]))?;
            let all = links.iter().map(|link| status::status(service, link, checks_source));
            try_join_all(all).await.map(Response::Status)
        }
        Request::Pause { name, topics } => {
            let link = link(&name)?;
            change(node, &link, MirrorChange::Pause(read_only_topics(node, &link, &topics)?)).await
        }
        Request::Resume { name, topics, accept_loss } => {
            resume::resume(service, &*link(&name)?, &topics, accept_loss).await
        }
        Request::Promote(request) => promote::promote(service, &*link(&request.name)?, &request, false).await,
        Request::PlanPromotion(request) => promote::promote(service, &*link(&request.name)?, &request, true).await,
        Request::Verify { name, topic, partition, from, more } => {
            let mut all =
                verify::verify(service, &*link(&name)?, [vec![(topic, partition, from)], more].concat()).await?;
            Ok(if all.len() == 1 { Response::Compared(all.remove(0)) } else { Response::AllCompared(all) })
        }
        Request::Resync(request) => resync::resync(service, &*link(&request.name)?, &request, false).await,
        Request::PlanResync(request) => resync::resync(service, &*link(&request.name)?, &request, true).await,
        Request::CheckReaders { name, topic } => {
            require_level_2(node, "a rollback")?;
            Ok(Response::Groups(readers::require_stopped(service, &*link(&name)?, &[&topic]).await?.stopped))
        }
        Request::Commits { name, topic } => {
            require_level_2(node, "a rollback")?;
            readers::require_stopped(service, &*link(&name)?, &[&topic]).await?.commits(&topic).map(Response::Commits)
        }
        Request::BeginRollback { name, topic, producer } => {
            require_level_2(node, "a rollback")?;
            change(node, &*link(&name)?, MirrorChange::BeginRollback { topic, producer }).await
        }
        Request::FinishRollback { name, topic, ends, keeps_records } => {
            resync::finish_rollback(service, &*link(&name)?, topic, &ends, keeps_records).await.map(|()| Response::Done)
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

/// Returns the topics of the mirror that a command names, or all if it names none.
fn find_topics(node: &Node, link: &Link, arguments: &[String]) -> Result<Vec<Arc<TopicImage>>, String> {
    let (image, mirror) = (node.image(), &link.definition.name);
    let names: Vec<&str> = image.mirrored_topics(mirror).map(|(topic, _)| topic.name.as_str()).collect();
    Ok(choose_topics(mirror, &names, arguments)?.into_iter().filter_map(|name| image.topic(name).cloned()).collect())
}

/// Returns the topics that a command names, and none if it names none.
fn read_only_topics(node: &Node, link: &Link, arguments: &[String]) -> Result<Vec<TopicId>, String> {
    if arguments.is_empty() {
        return Ok(Vec::new());
    }
    let id = |topic: Arc<TopicImage>| {
        let promoted = || format!("{} is promoted, and no longer follows the source", topic.name);
        topic.mirrored().map(|_| topic.id).ok_or_else(promoted)
    };
    find_topics(node, link, arguments)?.into_iter().map(id).collect()
}

/// Fails if some broker may not know the commands and fields of level 2.
fn require_level_2(node: &Node, what: &str) -> Result<(), String> {
    if node.image().features().level(MIRROR_VERSION) < 2 {
        return Err(format!("{what} needs {MIRROR_VERSION} 2; upgrade all brokers, and run `tidelog cluster upgrade`"));
    }
    Ok(())
}
