//! Describes a mirror, from the cluster image and the reports of all brokers.

use mirror_api::{PartitionStatus, Status, Stop, TopicStatus};
use model::PartitionId;

use crate::link::Link;
use crate::report::MAX_LISTED;
use crate::service::MirrorService;
use crate::{report, shortened};

pub(super) async fn status(service: &MirrorService, link: &Link) -> Status {
    let (mirror, report) = (&link.definition, report::gather(service, link, None).await);
    let (image, mut topics, mut stops) = (service.image(), Vec::new(), Vec::new());
    for (topic, mirrored) in image.mirrored_topics(&mirror.name) {
        let (name, source_id, state) = (topic.name.to_string(), mirrored.source_id, mirrored.state);
        stops.extend(mirrored.stopped.iter().map(|(index, stop)| describe_stop(&mirror.name, &name, *index, stop)));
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
        });
    }
    let has_lag = topics.iter().any(|topic| topic.lag() > Some(0));
    Status {
        name: mirror.name.clone(),
        source: mirror.source.bootstrap.clone(),
        cluster_id: mirror.cluster_id.clone(),
        options: mirror.options.clone(),
        is_paused: link.is_paused(service.node()),
        topics,
        bytes_per_second: report.bytes_per_second,
        remaining_ms: report.remaining_ms.filter(|remaining_ms| has_lag && *remaining_ms > 0),
        problems: [shortened(stops, MAX_LISTED), report.problems].concat(),
    }
}

/// Describes a stopped partition, with the fix.
pub(super) fn describe_stop(mirror: &str, topic: &str, index: i32, Stop { reason, is_loss }: &Stop) -> String {
    let fix = if *is_loss {
        format!("continue with `tidelog mirror resume {mirror} --topic {topic} --accept-loss`")
    } else {
        "promote it with --force to keep its records".to_owned()
    };
    format!("{topic}-{index} has stopped: {reason}; {fix}, or delete the topic here to copy it again")
}
