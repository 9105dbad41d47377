//! The committed offsets of many groups at once.

use std::collections::BTreeMap;

use futures::future::join_all;
use model::{BrokerId, ErrorCode};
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

/// The first version of OffsetFetch with `require_stable`.
const STABLE_SINCE: i16 = 7;

/// The offsets of groups, by name.
pub type GroupCommits = BTreeMap<String, BTreeMap<TopicPartition, Committed>>;

impl Client {
    /// Returns a group's offsets in these partitions, for a consumer. It waits while an open transaction may replace one, or a
    /// mirror has yet to reach it.
    ///
    /// # Errors
    /// Returns the coordinator's error, and `UNSTABLE_OFFSET_COMMIT` if the wait takes too long.
    pub async fn stable_offsets(
        &self,
        group: &str,
        topic: &str,
        partitions: &[i32],
    ) -> Result<BTreeMap<i32, i64>, ClientError> {
        let may_wait = self.any_broker().await?.served().best(wire::ApiKey::OffsetFetch) >= Some(STABLE_SINCE);
        let topic = OffsetFetchRequestTopics::default().with_name(TopicName(text(topic)));
        let topics = vec![topic.with_partition_indexes(partitions.to_vec())];
        let requested = OffsetFetchRequestGroup::default().with_group_id(group_id(group)).with_topics(Some(topics));
        let request = OffsetFetchRequest::default().with_groups(vec![requested]).with_require_stable(may_wait);
        self.call_coordinator(group, &request, |_, response| {
            let partitions = response.groups.iter().flat_map(|it| &it.topics).flat_map(|it| &it.partitions);
            for code in response.groups.iter().map(|it| it.error_code).chain(partitions.map(|it| it.error_code)) {
                ClientError::check(code, || format!("reading the offsets of group {group}"), None)?;
            }
            Ok(response.groups.iter().flat_map(committed_in).map(|((_, index), it)| (index, it.offset)).collect())
        })
        .await
    }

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
        Ok(self.available_commits(groups, topic).await?.into_iter().map(|(group, all)| (group, offsets(all))).collect())
    }

    /// Like [`committed_by`](Self::committed_by), with the metadata of each offset. Also returns the error for each
    /// omitted group that may exist.
    pub async fn commits_of(&self, groups: &[String], topic: Option<&Topic>) -> (GroupCommits, Vec<ClientError>) {
        let (mut commits, mut errors) = match self.available_commits(groups, topic).await {
            Ok(commits) => (commits, Vec::new()),
            Err(err) => return (GroupCommits::new(), vec![err]),
        };
        // A request for one group is retried, and has an error.
        let missing: Vec<&String> = groups.iter().filter(|group| !commits.contains_key(*group)).collect();
        for some in missing.chunks(MAX_GROUPS) {
            let results = join_all(some.iter().map(|group| self.committed_with_metadata(group))).await;
            for (group, result) in some.iter().zip(results) {
                match result {
                    Ok(offsets) => drop(commits.insert((*group).clone(), offsets)),
                    Err(err) if err.code() == Some(ErrorCode::GroupIdNotFound) => {}
                    Err(err) => errors.push(err),
                }
            }
        }
        (commits, errors)
    }

    async fn available_commits(&self, groups: &[String], topic: Option<&Topic>) -> Result<GroupCommits, ClientError> {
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
