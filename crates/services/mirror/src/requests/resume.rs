//! Resumes topics, and retries their stopped partitions.

use controller::MirrorChange;
use mirror_api::{History, Response};
use model::PartitionId;

use super::status::describe_stop;
use super::{change, find_topics, read_only_topics};
use crate::link::Link;
use crate::service::MirrorService;
use crate::{history, report};

/// A partition that has diverged continues only if the source has its last records again. The copy itself can't always
/// find the difference a second time, and would then drop records that only this cluster has.
pub(super) async fn resume(
    service: &MirrorService,
    link: &Link,
    arguments: &[String],
    accept_loss: bool,
) -> Result<Response, String> {
    let topics = read_only_topics(service, link, arguments)?;
    for topic in find_topics(service, link, arguments)? {
        let stops = topic.mirrored().into_iter().flat_map(|it| &it.stopped);
        let diverged: Vec<_> = stops.filter(|(_, stop)| !stop.is_loss).collect();
        if diverged.is_empty() {
            continue;
        }
        let report = report::gather(service, link, Some(vec![topic.id])).await;
        for (&index, stop) in diverged {
            let id = PartitionId { topic: topic.id, index };
            let end = report.of(id).ok_or_else(|| format!("{}-{index} has no leader; try again", topic.name))?.end;
            if history::before(service, link, id, end).await? != History::Same {
                let stop = describe_stop(&link.definition.name, topic.name.as_str(), index, stop);
                return Err(format!("nothing was resumed, since {stop}"));
            }
        }
    }
    change(service, link, MirrorChange::Resume { topics, accept_loss }).await
}
