//! Commits and deletes the offsets of consumer groups for clients. This is here, and not in `groups`, because a commit in a
//! queue acknowledges records.

use std::collections::BTreeMap;
use std::sync::Arc;

use access::Client;
use backup_sync::Confirmed;
use coordinator::{CommitReply, CommitRequest, CommitTopic, DeleteOffsetsReply, DeleteOffsetsRequest, Reply, Request};
use model::{ErrorCode, PartitionId};
use node::is_queue;
use security::Operation::{Delete, Read};
use security::ResourceType::{Group, Topic};

use crate::lanes::reference::ClientTag;
use crate::service::Queues;

/// The errors of the partitions that have failed, by the position of their topic in the request, and their number.
pub type CommitErrors = BTreeMap<(usize, i32), ErrorCode>;

/// The partitions of each topic, with their results.
pub type DeletedOffsets = Vec<(String, Vec<(i32, ErrorCode)>)>;

impl Queues {
    /// Commits offsets, and returns when they are durable.
    pub async fn commit_offsets(
        self: &Arc<Self>,
        client: Client<'_>,
        request: CommitRequest,
    ) -> Confirmed<CommitErrors> {
        self.backups.confirmed(self.commit(client, request)).await
    }

    /// Deletes committed offsets of topics that no member of the group is subscribed to.
    pub async fn delete_offsets(
        &self,
        client: Client<'_>,
        request: DeleteOffsetsRequest,
    ) -> Confirmed<Result<DeletedOffsets, ErrorCode>> {
        let delete = async {
            client.require(Delete, Group, &request.group)?;
            request.topics.iter().try_for_each(|(topic, _)| client.require(Read, Topic, topic))?;
            if request.group.is_empty() {
                return Err(ErrorCode::InvalidGroupId);
            }
            match self.groups.ask_group_to_write(Request::DeleteOffsets(request)).await? {
                Reply::DeleteOffsets(DeleteOffsetsReply { error: ErrorCode::None, topics }) => Ok(topics),
                Reply::DeleteOffsets(DeleteOffsetsReply { error, .. }) => Err(error),
                _ => Err(ErrorCode::UnknownServerError),
            }
        };
        self.backups.confirmed(delete).await
    }

    async fn commit(self: &Arc<Self>, client: Client<'_>, mut request: CommitRequest) -> CommitErrors {
        let mut errors = CommitErrors::new();
        let mut accepted = Vec::new();
        let may_commit = client.require(Read, Group, &request.group);
        for (position, topic) in std::mem::take(&mut request.topics).into_iter().enumerate() {
            match may_commit.and_then(|()| client.require(Read, Topic, &topic.name)) {
                Err(error) => fail_topic(&mut errors, position, &topic, error),
                // Records of a queue can't wait for the end of a transaction: others would get them meanwhile.
                Ok(()) if request.transaction.is_some() && self.is_of_queue(&topic) => {
                    fail_topic(&mut errors, position, &topic, ErrorCode::InvalidTopicException);
                }
                Ok(()) => accepted.push((position, topic)),
            }
        }
        if accepted.is_empty() {
            return errors;
        }
        request.topics = accepted.iter().map(|(_, topic)| topic.clone()).collect();
        match self.groups.ask_group_to_write(Request::Commit(request)).await {
            Ok(Reply::Commit(CommitReply { topics })) => {
                for ((position, _), topic) in accepted.iter().zip(topics) {
                    let failed = topic.partitions.into_iter().filter(|it| it.error != ErrorCode::None);
                    errors.extend(failed.map(|it| ((*position, it.partition), it.error)));
                }
            }
            other => {
                let error = other.err().unwrap_or(ErrorCode::UnknownServerError);
                accepted.iter().for_each(|(position, topic)| fail_topic(&mut errors, *position, topic, error));
            }
        }
        if self.lanes.exist(&self.image()) {
            Box::pin(self.acknowledge_lanes(ClientTag::of(client.id), &accepted, &mut errors)).await;
        }
        errors
    }

    /// Acknowledges the records before the committed offsets of lanes. This comes after the commit, because the records of
    /// a rejected commit must be delivered again. If it fails, the client gets the error, and commits again.
    async fn acknowledge_lanes(
        self: &Arc<Self>,
        client: ClientTag,
        topics: &[(usize, CommitTopic)],
        errors: &mut CommitErrors,
    ) {
        for (position, topic) in topics.iter().filter(|(_, topic)| self.is_of_queue(topic)) {
            for partition in &topic.partitions {
                let lane = PartitionId { topic: topic.id, index: partition.partition };
                let place = (*position, partition.partition);
                if !errors.contains_key(&place)
                    && let Err(error) = self.commit_lane(lane, partition.offset, Some(client)).await
                {
                    // Clients retry a commit only after the errors of a coordinator, and Java's throws any other.
                    let is_temporary = error.is_retriable() && error != ErrorCode::UnknownTopicId;
                    errors.insert(place, if is_temporary { ErrorCode::CoordinatorLoadInProgress } else { error });
                }
            }
        }
    }

    fn is_of_queue(&self, topic: &CommitTopic) -> bool {
        self.image().topic_by_id(topic.id).is_some_and(|topic| is_queue(topic))
    }
}

fn fail_topic(errors: &mut CommitErrors, position: usize, topic: &CommitTopic, error: ErrorCode) {
    errors.extend(topic.partitions.iter().map(|partition| ((position, partition.partition), error)));
}
