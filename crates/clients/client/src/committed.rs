//! The committed offsets of many groups at once.

use std::collections::BTreeMap;

use futures::future::join_all;
use model::BrokerId;
use wire::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use wire::messages::{FindCoordinatorRequest, OffsetFetchRequest, TopicName};

use crate::groups::{GROUP, committed_in, group_id};
use crate::topics::text;
use crate::{Client, ClientError, Committed, Topic, TopicPartition};

/// The maximum number of groups in one request.
const MAX_GROUPS: usize = 500;

/// The first version of OffsetFetch with several groups. It came with the first version of FindCoordinator with several
/// keys.
const MANY_GROUPS_SINCE: i16 = 8;

impl Client {
    /// Returns the offsets that each of these groups has committed, for one topic or for all. A group is omitted if its
    /// coordinator doesn't answer, or if the user may not see it.
    ///
    /// # Errors
    /// Fails if no broker can be reached.
    pub async fn committed_by(
        &self,
        groups: &[String],
        topic: Option<&Topic>,
    ) -> Result<BTreeMap<String, BTreeMap<TopicPartition, i64>>, ClientError> {
        let offsets = |all: BTreeMap<_, Committed>| all.into_iter().map(|(key, it)| (key, it.offset)).collect();
        Ok(self.commits_of(groups, topic).await?.into_iter().map(|(group, all)| (group, offsets(all))).collect())
    }

    /// Like [`committed_by`](Self::committed_by), with the metadata of each offset.
    ///
    /// # Errors
    /// Fails if no broker can be reached.
    pub async fn commits_of(
        &self,
        groups: &[String],
        topic: Option<&Topic>,
    ) -> Result<BTreeMap<String, BTreeMap<TopicPartition, Committed>>, ClientError> {
        let best = self.any_broker().await?.served().best(wire::ApiKey::OffsetFetch);
        if best < Some(MANY_GROUPS_SINCE) {
            let each = groups.iter().map(async |id| Some((id.clone(), self.committed_with_metadata(id).await.ok()?)));
            return Ok(join_all(each).await.into_iter().flatten().collect());
        }
        let mut found = BTreeMap::new();
        for some in groups.chunks(MAX_GROUPS) {
            let keys = some.iter().map(|group| text(group)).collect();
            let request = FindCoordinatorRequest::default().with_key_type(GROUP).with_coordinator_keys(keys);
            let mut by_coordinator: BTreeMap<BrokerId, Vec<OffsetFetchRequestGroup>> = BTreeMap::new();
            for coordinator in self.call_any(&request).await?.coordinators.into_iter().filter(|it| it.error_code == 0) {
                let topics = topic.map(|topic| {
                    let partitions = topic.partitions.iter().map(|partition| partition.index).collect();
                    let name = TopicName(text(&topic.name));
                    vec![OffsetFetchRequestTopics::default().with_name(name).with_partition_indexes(partitions)]
                });
                let group =
                    OffsetFetchRequestGroup::default().with_group_id(group_id(&coordinator.key)).with_topics(topics);
                by_coordinator.entry(BrokerId(coordinator.node_id.0)).or_default().push(group);
            }
            let answers = by_coordinator.into_iter().map(|(coordinator, groups)| async move {
                let request = OffsetFetchRequest::default().with_groups(groups);
                Ok::<_, ClientError>(self.known_broker(coordinator).await?.call(&request).await?.groups)
            });
            for group in join_all(answers).await.into_iter().flatten().flatten().filter(|group| group.error_code == 0) {
                found.insert(group.group_id.to_string(), committed_in(&group).collect());
            }
        }
        Ok(found)
    }
}
