//! Completes a reversal: an original becomes a copy when the source has promoted its own copy of it.

use std::collections::BTreeMap;

use controller::MirrorChange;
use mirror_api::{Progress, Stop, TopicState, TopicStatus};
use model::TopicId;

use super::commits::replace_all_commits;
use crate::link::Link;
use crate::service::MirrorService;
use crate::source::explain;
use crate::{history, report};

/// Starts copying the topics that the source no longer copies from this cluster.
///
/// A partition stops if it has more than the source had at its promotion. Comparing batches does not always find this,
/// because the source may have compacted or deleted its own records at those offsets.
pub(super) async fn finish(service: &MirrorService, link: &Link) -> Result<(), String> {
    let (node, image) = (service.node(), service.image());
    let waiting = image.mirrored_topics(&link.definition.name).filter(|(_, it)| it.state == TopicState::Reversing);
    let waiting: Vec<_> = waiting.map(|(topic, _)| topic).collect();
    if waiting.is_empty() {
        return Ok(());
    }
    let mirrors = link.source.client.mirrors(None).await.map_err(explain)?;
    let copies: BTreeMap<TopicId, &TopicStatus> =
        mirrors.iter().flat_map(|mirror| &mirror.topics).map(|copy| (copy.source_id, copy)).collect();
    let report = report::gather(service, link, Some(waiting.iter().map(|topic| topic.id).collect())).await;
    let has_ended = |id| report.of(id).is_some_and(|it| !it.is_writable && it.open_transactions == 0);
    let (mut ready, mut stops) = (Vec::new(), Vec::new());
    for topic in waiting.into_iter().filter(|topic| topic.ids().all(has_ended)) {
        let copy = copies.get(&topic.id);
        if copy.is_some_and(|copy| copy.state != TopicState::Promoted) {
            continue;
        }
        ready.push(topic.id);
        let Some(copy) = copy else { continue };
        for (position, id) in topic.ids().enumerate() {
            let Some(Progress { start, end, .. }) = report.of(id) else { continue };
            let reason = match copy.partitions.get(position).map(|it| it.promoted_at) {
                // A forced promotion may have let a few batches in after it has recorded its offset.
                Some(Some(recorded)) => match history::common_end(service, link, id, recorded..end).await? {
                    from if from < end => format!(
                        "the source was promoted without this cluster's offsets {from} to {}, and any transaction that \
                         ends in them",
                        end - 1
                    ),
                    _ => continue,
                },
                Some(None) if start < end => "it is unknown which records the source had at its promotion".to_owned(),
                None if start < end => "the source was promoted without this partition".to_owned(),
                _ => continue,
            };
            stops.push((id, Stop { reason, is_loss: false }));
        }
    }
    let change =
        async |change| node.controller.change_mirror(&link.definition, change).await.map_err(|err| err.to_string());
    if !stops.is_empty() {
        change(MirrorChange::Stop(stops)).await?;
    }
    if !ready.is_empty() {
        // The groups have moved to the source.
        let mut copied = replace_all_commits(service, link, &ready.iter().copied().collect()).await;
        copied.failures.pop().map_or(Ok(()), Err)?;
        change(MirrorChange::Reversed(ready)).await?;
    }
    Ok(())
}
