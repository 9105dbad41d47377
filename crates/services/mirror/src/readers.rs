//! Checks that nothing reads a topic whose records are about to be replaced. A running consumer would keep its position,
//! and skip records of the new copy.

use std::collections::BTreeSet;

use coordinator::Reading;
use futures::future::try_join_all;
use model::PartitionId;
use serde::{Deserialize, Serialize};

use crate::calls::{Call, ask};
use crate::link::Link;
use crate::report::MAX_LISTED;
use crate::service::MirrorService;
use crate::shortened;

const NO_COORDINATOR: &str = "some groups have no coordinator now; try again, or see `tidelog cluster status`";

/// The readers that one broker coordinates. Brokers send this to each other.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Readers {
    /// The groups that only have committed offsets.
    stopped: BTreeSet<String>,
    /// A message for each other one.
    active: Vec<String>,
}

/// Returns the groups that have committed offsets in these topics. Fails if a group or a queue still reads one.
pub(crate) async fn require_stopped(
    service: &MirrorService,
    link: &Link,
    topics: &[&str],
) -> Result<BTreeSet<String>, String> {
    let topics: BTreeSet<String> = topics.iter().map(|topic| (*topic).to_owned()).collect();
    let image = service.image();
    for queue in image.topics() {
        if let Some(topic) = queue.queue_source().filter(|topic| topics.contains(*topic)) {
            return Err(format!(
                "the queue {} would deliver all records of {topic} again; let its workers finish, redrive any dead \
                 letters that must still run, and delete the queue",
                queue.name
            ));
        }
    }
    let coordinators = service.by_leader(service.groups.group_partitions(), |id| *id);
    if !coordinators.leaderless.is_empty() {
        return Err(NO_COORDINATOR.to_owned());
    }
    let calls = coordinators
        .led
        .into_iter()
        .map(|(broker, partitions)| ask::<Readers>(service, link, broker, Call::Readers(partitions, topics.clone())));
    let mut all = Readers::default();
    for readers in try_join_all(calls).await? {
        all.stopped.extend(readers.stopped);
        all.active.extend(readers.active);
    }
    if all.active.is_empty() { Ok(all.stopped) } else { Err(shortened(all.active, MAX_LISTED).join("\n")) }
}

/// Returns the readers in partitions of `__consumer_offsets` that this broker leads.
pub(crate) fn local(
    service: &MirrorService,
    partitions: &[PartitionId],
    topics: &BTreeSet<String>,
) -> Result<Readers, String> {
    let mut readers = Readers::default();
    for partition in partitions {
        for ((group, topic), reading) in service.groups.readers(*partition, topics).map_err(|_| NO_COORDINATOR)? {
            let fix = match reading {
                Reading::Stopped => {
                    readers.stopped.insert(group);
                    continue;
                }
                Reading::InTransaction => "stop its application, and try again when its open transaction has ended",
                Reading::Running => "stop its consumers, and try again",
            };
            readers.active.push(format!("the group {group} reads {topic} here; {fix}"));
        }
    }
    Ok(readers)
}
