//! Connects the crate `mirror` to this broker: its disk, its group coordinators, and its clients' requests.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use controller::{Settings, TopicImage};
use coordinator::{CommitPartition, CommitRequest, CommitTopic, Reply};
use futures::FutureExt;
use futures::future::BoxFuture;
use mirror::{Committed, Host, LocalCommit, LocalCommits, Mirrors};
use mirror_api::{Request, Response};
use model::{BrokerId, ErrorCode, PartitionId, TopicId, TopicName};
use node::Node;
use security::{Operation, ResourceType};
use shard::Shard;

use crate::access::CLUSTER;
use crate::broker::Broker;
use crate::produce::backpressure::wait_for_disk;
use crate::request::context::Context;

/// The leader epoch that marks a committed offset as a mirror's copy. Clients get -1 instead. `__consumer_offsets`
/// stores it, so it can't change.
pub(crate) const COPIED_COMMIT: i32 = i32::MIN;

struct MirrorHost(Arc<Broker>);

impl Broker {
    pub(crate) fn mirror_host(self: &Arc<Self>) -> Arc<dyn Host> {
        Arc::new(MirrorHost(self.clone()))
    }
}

/// Returns the reason why clients can't change a topic, if it is a mirror's copy.
pub(crate) fn read_only_reason(topic: &TopicImage) -> Option<String> {
    let name = &topic.name;
    let mirror = &topic.mirrored()?.mirror;
    Some(format!(
        "{name} is a read-only copy in the mirror '{mirror}'; use the source cluster, or run `tidelog mirror promote \
         {mirror} --topic {name}`"
    ))
}

/// Answers the request of a tool. Looking needs Describe on the cluster, and everything else Alter.
pub(crate) async fn answer(context: &Context, body: &[u8]) -> Result<Bytes, ErrorCode> {
    let request = match mirror_api::decode::<Request>(body) {
        Ok(request) => request,
        Err(err) => return Ok(mirror_api::encode(&Response::Failed(err)).into()),
    };
    let is_status = matches!(request, Request::Status { .. });
    let operation = if is_status { Operation::Describe } else { Operation::Alter };
    if !context.has_right(&context.broker.image(), operation, ResourceType::Cluster, CLUSTER) {
        return Err(ErrorCode::ClusterAuthorizationFailed);
    }
    let change = request.change();
    let response = mirror::answer(context.broker.mirror_host(), request).await;
    if let Some(change) = change.filter(|_| !matches!(response, Response::Failed(_) | Response::Lagging(_))) {
        context.log_change(|| change);
        context.broker.spread_image().await; // the client's next request may go to any broker
    }
    Ok(mirror_api::encode(&response).into())
}

impl Host for MirrorHost {
    fn node(&self) -> &Node {
        &self.0.node
    }

    fn mirrors(&self) -> &Mirrors {
        &self.0.mirrors
    }

    fn has_authorizer(&self) -> bool {
        self.0.authorizer.is_some()
    }

    fn new_topic_settings(&self) -> Settings {
        self.0.new_topic_settings()
    }

    fn admit<'a>(&'a self, shard: &'a Shard, bytes: usize) -> BoxFuture<'a, Result<(), String>> {
        let admit = move |_| {
            if self.0.bucket_access.is_fenced() {
                return Err("another broker has taken over the backup".to_owned());
            }
            let admitted = self.0.disk_space.admit(shard.health(), self.0.journal.live_bytes(), bytes);
            admitted.map_err(|rejected| rejected.message.unwrap_or_default())
        };
        wait_for_disk(&self.0).map(admit).boxed()
    }

    fn coordinator<'a>(&'a self, group: &'a str) -> BoxFuture<'a, Option<BrokerId>> {
        let created = self.0.ensure_internal(TopicName::CONSUMER_OFFSETS);
        created.map(|()| self.0.coordinator_in(TopicName::CONSUMER_OFFSETS, group)).boxed()
    }

    fn commits(&self, group: &str) -> Result<LocalCommits, ErrorCode> {
        let partition = self.0.lead_in(TopicName::CONSUMER_OFFSETS, group)?.replica;
        let store = self.0.committed(&partition).ok_or(ErrorCode::NotCoordinator)?;
        let commits = store.offsets_of(group).map(|(topic, index, stored)| {
            let committed = Committed { offset: stored.offset, metadata: stored.metadata.to_string() };
            ((topic.to_owned(), index), LocalCommit { committed, is_copy: stored.leader_epoch == COPIED_COMMIT })
        });
        Ok(commits.collect())
    }

    fn commit<'a>(
        &'a self,
        group: &'a str,
        offsets: Vec<(PartitionId, Committed)>,
    ) -> BoxFuture<'a, Result<bool, ErrorCode>> {
        let (image, mut topics) = (self.0.image(), BTreeMap::<TopicId, Vec<CommitPartition>>::new());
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
        self.0.ask_group_to_write(coordinator::Request::Commit(request)).map(commit_result).boxed()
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
