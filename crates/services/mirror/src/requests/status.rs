//! Describes a mirror, from the cluster image and the reports of all brokers.

use std::collections::{BTreeMap, BTreeSet};

use client::OffsetAt;
use controller::{ClusterImage, TopicImage};
use mirror_api::{PartitionStatus, Status, Stop, TopicState, TopicStatus};
use model::PartitionId;

use crate::link::Link;
use crate::report::MAX_LISTED;
use crate::service::MirrorService;
use crate::sync::Survey;
use crate::{report, shortened, sync};

pub(super) async fn status(service: &MirrorService, link: &Link, checks_source: bool) -> Result<Status, String> {
    let missing = if checks_source { find_missing(service, link).await? } else { Vec::new() };
    let (mirror, report) = (&link.definition, report::gather(service, link, None).await);
    let (image, mut topics, mut stops) = (service.image(), Vec::new(), Vec::new());
    for (topic, mirrored) in image.mirrored_topics(&mirror.name) {
        let (name, source_id, state) = (topic.name.to_string(), mirrored.source_id, mirrored.state);
        stops.extend(mirrored.stopped.iter().map(|(index, stop)| describe_stop(&mirror.name, &name, *index, stop)));
        if state == TopicState::RollingBack {
            let mirror = &mirror.name;
            stops.push(format!(
                "the rollback of {name} has not finished; unless it is running, repeat `tidelog mirror rollback`, or \
                 cancel it with `tidelog mirror promote {mirror} --topic {name} --force`"
            ));
        }
        let partition = |id: PartitionId| PartitionStatus {
            stopped: mirrored.stopped.get(&id.index).map(|stop| stop.reason.clone()),
            progress: report.of(id),
            promoted_at: mirrored.promoted_at.get(&id.index).copied(),
        };
        topics.push(TopicStatus {
            name,
            id: topic.id,
            source_id,
            state,
            partitions: topic.ids().map(partition).collect(),
            rollback_producer: mirrored.rollback_producer,
        });
    }
    let lacking = topics.iter().flat_map(|topic| describe_lacking(&mirror.name, topic)).collect();
    let has_lag = topics.iter().any(|topic| topic.lag() > Some(0));
    let recreated = recreated_topics(&image, &mirror.name);
    let warnings = recreated.iter().map(|name| {
        format!("{name} was deleted after its promotion, and created again; it has none of the source's records")
    });
    Ok(Status {
        name: mirror.name.clone(),
        source: link.source.settings.as_ref().unwrap_or(&mirror.source).bootstrap.clone(),
        cluster_id: mirror.cluster_id.clone(),
        options: mirror.options.clone(),
        is_paused: link.is_paused(service.node()),
        topics,
        bytes_per_second: report.bytes_per_second,
        remaining_ms: report.remaining_ms.filter(|remaining_ms| has_lag && *remaining_ms > 0),
        warnings: [report.warnings(), shortened(lacking, MAX_LISTED), shortened(warnings.collect(), MAX_LISTED)]
            .concat(),
        problems: [shortened(stops, MAX_LISTED), report.problems].concat(),
        missing,
        recreated,
    })
}

/// Returns a warning for each partition that begins later than the source's.
fn describe_lacking(mirror: &str, TopicStatus { name, partitions, .. }: &TopicStatus) -> Vec<String> {
    let ranges = partitions.iter().map(|partition| partition.progress.unwrap_or_default().lacking()).enumerate();
    let warnings = ranges.filter(|(_, range)| !range.is_empty()).map(|(index, range)| {
        format!(
            "{name}-{index} has deleted the offsets {} to {}, but the source has them; if it was restored from a backup, \
             copy them with `tidelog mirror resync {mirror} --topic {name}`",
            range.start,
            range.end - 1
        )
    });
    warnings.collect()
}

/// Returns the promoted topics that were deleted, and whose names other topics have now.
fn recreated_topics(image: &ClusterImage, mirror: &str) -> Vec<String> {
    let released = image.mirror(mirror).into_iter().flat_map(|it| &it.released);
    released.filter(|name| image.topic(name).is_some()).cloned().collect()
}

/// Copies new topics and partitions without waiting for the next round. Returns what is still missing afterwards.
async fn find_missing(service: &MirrorService, link: &Link) -> Result<Vec<(String, String)>, String> {
    let Survey { catalog, topics, problems, .. } = if link.is_paused(service) || link.is_finished(service) {
        sync::survey(service, link).await?
    } else {
        sync::copy_topics(service, link).await?
    };
    let (image, mirror) = (service.image(), &link.definition.name);
    let copied: BTreeMap<&str, &TopicImage> =
        image.mirrored_topics(mirror).map(|(it, _)| (it.name.as_str(), &**it)).collect();
    let matching = topics.iter().map(|(topic, _)| &topic.name).chain(problems.iter().map(|(name, _)| name));
    let absent: BTreeSet<&String> = matching.filter(|name| !copied.contains_key(name.as_str())).collect();
    let mut missing: Vec<_> =
        absent.into_iter().map(|name| (name.clone(), format!("{name} matches, but has no copy"))).collect();

    let is_absent = |name: &str, index| copied.get(name).is_some_and(|topic| topic.partition(index).is_none());
    let ends = link.source.offsets(&catalog, &is_absent, OffsetAt::End).await;
    for (name, source) in &catalog.topics {
        let Some(local) = copied.get(name.as_str()) else { continue };
        for index in source.partitions.iter().map(|it| it.index).filter(|index| is_absent(name, *index)) {
            if local.mirrored().is_some() || ends.get(&(name.clone(), index)) != Some(&0) {
                missing.push((name.clone(), format!("{name}-{index} was added at the source, and has no copy")));
            }
        }
    }
    Ok(missing)
}

/// Describes a stopped partition, with the fix.
pub(super) fn describe_stop(mirror: &str, topic: &str, index: i32, Stop { reason, is_loss }: &Stop) -> String {
    let fix = if *is_loss {
        format!("continue with `tidelog mirror resume {mirror} --topic {topic} --accept-loss`")
    } else {
        "promote it with --force to keep its records".to_owned()
    };
    let resync =
        format!("replace the topic's records by the source's with `tidelog mirror resync {mirror} --topic {topic}`");
    format!("{topic}-{index} has stopped: {reason}; {fix}, or {resync}")
}
