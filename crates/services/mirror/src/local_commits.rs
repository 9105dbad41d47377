//! Reads and writes the offsets that groups have committed in this cluster.

use std::collections::BTreeMap;

use client::{Committed, TopicPartition};
use coordinator::{COPIED_COMMIT, CommitPartition, CommitRequest, CommitTopic, Reply};
use model::{BrokerId, ErrorCode, PartitionId, TopicId, TopicName};

use crate::service::MirrorService;

/// An offset that a group has committed in this cluster.
#[derive(Clone)]
pub(crate) struct LocalCommit {
    /// The offset, with its metadata.
    pub(crate) committed: Committed,
    /// True if a mirror has written it, and false if a client has.
    pub(crate) is_copy: bool,
}

/// The offsets of a group in this cluster.
pub(crate) type LocalCommits = BTreeMap<TopicPartition, LocalCommit>;

impl MirrorService {
    /// Returns the coordinator of a group, if it has one now.
    pub(crate) async fn coordinator(&self, group: &str) -> Option<BrokerId> {
        self.ensure_internal(TopicName::CONSUMER_OFFSETS).await;
        self.coordinator_in(TopicName::CONSUMER_OFFSETS, group)
    }

    /// Returns the offsets of a group that this broker coordinates.
    pub(crate) fn commits(&self, group: &str) -> Result<LocalCommits, ErrorCode> {
        let partition = self.lead_in(TopicName::CONSUMER_OFFSETS, group)?.replica;
        let store = self.groups.committed(&partition).ok_or(ErrorCode::NotCoordinator)?;
        let commits = store.offsets_of(group).map(|(topic, index, stored)| {
            let committed = Committed { offset: stored.offset, metadata: stored.metadata.to_string() };
            ((topic.to_owned(), index), LocalCommit { committed, is_copy: stored.leader_epoch == COPIED_COMMIT })
        });
        Ok(commits.collect())
    }

    /// Commits copied offsets for such a group. Returns false if its members use some of its own, which are left alone.
    pub(crate) async fn commit(&self, group: &str, offsets: Vec<(PartitionId, Committed)>) -> Result<bool, ErrorCode> {
        let (image, mut topics) = (self.image(), BTreeMap::<TopicId, Vec<CommitPartition>>::new());
        for (id, Committed { offset, metadata }) in offsets {
            let commit =
                CommitPartition { partition: id.index, offset, leader_epoch: COPIED_COMMIT, metadata: Some(metadata) };
            topics.entry(id.topic).or_default().push(commit);
        }
        let topic =
            |(id, partitions)| Some(CommitTopic { name: image.topic_by_id(id)?.name.to_string(), id, partitions });
        let request = CommitRequest {
            group: group.to_owned(),
            member_id: String::new(),
            instance_id: None,
            generation: -1,
            retention_ms: None,
            knows_group_id_not_found: true,
            topics: topics.into_iter().filter_map(topic).collect(),
            transaction: None,
        };
        commit_result(self.groups.ask_group_to_write(coordinator::Request::Commit(request)).await)
    }
}

fn commit_result(reply: Result<Reply, ErrorCode>) -> Result<bool, ErrorCode> {
    let Reply::Commit(reply) = reply? else { return Err(ErrorCode::UnknownServerError) };
    let mut errors = reply.topics.iter().flat_map(|topic| &topic.partitions).map(|partition| partition.error);
    match errors.find(|error| *error != ErrorCode::None) {
        None => Ok(true),
        Some(ErrorCode::UnknownMemberId) => Ok(false),
        Some(error) => Err(error),
    }
}
