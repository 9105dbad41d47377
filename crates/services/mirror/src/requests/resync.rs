//! Drops topics and copies them again: on request, and at the end of a rollback. The mirror keeps their names meanwhile.

use controller::MirrorChange;
use mirror_api::choose_topics;
use model::TopicId;

use super::{not_changed, require_level_2};
use crate::link::Link;
use crate::service::MirrorService;
use crate::{report, sync};

/// Returns the names of the topics.
pub(super) async fn resync(service: &MirrorService, link: &Link, arguments: &[String]) -> Result<Vec<String>, String> {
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
        if !link.selection.has_topic(name) {
            return Err(format!(
                "{name} no longer matches the mirror's patterns; change them with `tidelog mirror alter`"
            ));
        }
        match image.topic(name) {
            Some(topic) if topic.mirrored().is_some_and(|it| it.state.is_copy()) => copies.push(topic.id),
            Some(_) => {
                return Err(format!("{name} may have records that the source lacks; see `tidelog mirror rollback`"));
            }
            None => released.push(name.to_owned()),
        }
    }
    change_and_copy(service, link, MirrorChange::Resync { copies, released }, &names).await?;
    Ok(names.into_iter().map(str::to_owned).collect())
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
    change_and_copy(service, link, MirrorChange::FinishRollback { topic: id, keeps_records }, &[topic.name.as_str()])
        .await
}

/// Makes a change that deletes topics, and creates their new copies at once.
async fn change_and_copy(
    service: &MirrorService,
    link: &Link,
    change: MirrorChange,
    names: &[&str],
) -> Result<(), String> {
    service.controller.change_mirror(&link.definition, change).await.map_err(not_changed)?;
    let later =
        |problem: String| format!("the old records are dropped, and the mirror keeps trying to copy: {problem}");
    let problems = sync::copy_topics(service, link).await.map_err(later)?;
    match problems.into_iter().find(|(topic, _)| names.contains(&topic.as_str())) {
        Some((_, problem)) => Err(later(problem)),
        None => Ok(()),
    }
}
