//! Drops topics and copies them again: on request, and at the end of a rollback. The mirror keeps their names meanwhile.

use std::collections::BTreeSet;

use client::Catalog;
use controller::MirrorChange;
use mirror_api::{Response, Resync, choose_topics};
use model::TopicId;

use super::{change, probe, require_level_2, resync_plan};
use crate::link::Link;
use crate::service::MirrorService;
use crate::source::{explain, origin};
use crate::{readers, report, sync};

pub(super) async fn resync(
    service: &MirrorService,
    link: &Link,
    &Resync { topics: ref arguments, force, ref accepts, .. }: &Resync,
    is_dry_run: bool,
) -> Result<Response, String> {
    require_level_2(service, "a resync")?;
    let (image, mirror) = (service.image(), &link.definition.name);
    let released = image.mirror(mirror).into_iter().flat_map(|it| &it.released).map(String::as_str);
    let all: Vec<&str> = image.mirrored_topics(mirror).map(|(topic, _)| topic.name.as_str()).chain(released).collect();
    let names: Vec<&str> = choose_topics(mirror, &all, arguments)?.into_iter().collect();
    // A copy is dropped only if it can come back.
    let catalog = link.source.catalog(Some(&names)).await?;
    let (mut copies, mut released) = (Vec::new(), Vec::new());
    for name in names.iter().copied() {
        if !catalog.topics.contains_key(name) {
            return Err(format!("the source has no topic {name}, so it can't be copied again"));
        }
        link.selection.require_topic(name)?;
        match image.topic(name) {
            Some(topic) if topic.mirrored().is_some_and(|it| it.state.is_copy()) => copies.push(topic.id),
            Some(_) if !force => {
                return Err(format!(
                    "{name} is not a copy, and may have records that the source lacks; --force drops them"
                ));
            }
            _ => released.push(name.to_owned()),
        }
    }
    check_source(service, link, &catalog).await?;
    // A consumer may already wait for a topic that does not exist here. It has no position to keep.
    let existing: Vec<&str> = names.iter().copied().filter(|name| image.topic(name).is_some()).collect();
    let stopped = if force { None } else { Some(readers::require_stopped(service, link, &existing).await?) };
    if is_dry_run || accepts.is_some() {
        let readers = match stopped {
            Some(readers) => readers,
            None => readers::groups_of(service, link, &existing).await?,
        };
        let mut plans = Vec::new();
        for name in &names {
            plans.push(resync_plan::plan(service, link, image.topic(name), &catalog.topics[*name], &readers).await?);
        }
        if is_dry_run {
            return Ok(Response::Planned(plans));
        }
        plans.iter().try_for_each(|plan| plan.check(accepts.as_deref().unwrap_or_default()))?;
    }
    change(service, link, MirrorChange::Resync { copies, released, force }).await?;
    copy_again(service, link, &names).await?;
    sync::copy_all_commits(service, link).await; // the status shows any failure of the next round
    Ok(Response::Resynced(names.into_iter().map(str::to_owned).collect()))
}

/// Lets a topic follow the source again, if it has no records beyond `ends`.
pub(super) async fn finish_rollback(
    service: &MirrorService,
    link: &Link,
    id: TopicId,
    ends: &[i64],
    keeps_records: bool,
) -> Result<(), String> {
    let image = service.image();
    let topic = image.topic_by_id(id).filter(|topic| topic.mirror.as_ref().is_none_or(|it| !it.state.is_copy()));
    let Some(topic) = topic else { return Ok(()) }; // the request is repeated
    let report = report::gather(service, link, Some(vec![id])).await;
    let current = topic.ids().map(|id| report.of(id).filter(|it| !it.is_writable).map(|it| it.end));
    if !current.eq(ends.iter().copied().map(Some)) {
        return Err(format!("the rollback of {} was cancelled, or a partition lacks a leader", topic.name));
    }
    let mut groups = Vec::from_iter(readers::require_stopped(service, link, &[topic.name.as_str()]).await?.stopped);
    if keeps_records {
        // The groups continue at the source, so their offsets here must follow again.
        sync::copy_groups(service, link, &groups, &[id].into()).await.failures.pop().map_or(Ok(()), Err)?;
    } else if let Some(mirrored) = &topic.mirror {
        // A topic is dropped only if it can come back.
        origin(&link.source.catalog(Some(&[topic.name.as_str()])).await?, topic.name.as_str(), mirrored)?;
    }
    change(service, link, MirrorChange::FinishRollback { topic: id, keeps_records }).await?;
    copy_again(service, link, &[topic.name.as_str()]).await?;
    groups.retain(|group| link.selection.has_group(group));
    sync::copy_groups(service, link, &groups, &BTreeSet::new()).await; // the status shows any failure of the next round
    Ok(())
}

/// Fails if the source's topics can't be read, or are themselves copies of this cluster's.
async fn check_source(service: &MirrorService, link: &Link, catalog: &Catalog) -> Result<(), String> {
    if let Some(problem) = probe::check_read(link, catalog.topics.values().collect()).await.pop() {
        return Err(problem);
    }
    let mut copies = link.source.client.read_only_topics().await.map_err(explain)?.into_iter();
    match copies.find(|(topic, from)| from == service.image().cluster_id() && catalog.topics.contains_key(topic)) {
        Some((topic, _)) => Err(format!("the source copies {topic} from this cluster; resync it there instead")),
        None => Ok(()),
    }
}

/// Creates the new copies of dropped topics at once.
async fn copy_again(service: &MirrorService, link: &Link, names: &[&str]) -> Result<(), String> {
    let later =
        |problem: String| format!("the old records are dropped, and the mirror keeps trying to copy: {problem}");
    let problems = sync::copy_topics(service, link).await.map_err(later)?.problems;
    match problems.into_iter().find(|(topic, _)| names.contains(&topic.as_str())) {
        Some((_, problem)) => Err(later(problem)),
        None => Ok(()),
    }
}
