//! Names the current leader in the response to a client that asked the wrong broker (KIP-951), so that the client need
//! not ask for metadata first.

use std::collections::BTreeMap;

use controller::TopicImage;
use model::{BrokerId, ErrorCode, PartitionId, TopicId};
use node::Leadership;
use wire::messages::share_fetch_response::NodeEndpoint;

use crate::connection::redirects::Redirect;
use crate::request::context::Context;
use crate::request::endpoints::{BrokerEndpoint, endpoint};
use crate::request::text::text;

/// Records that a client has asked for another broker's partition, in an API whose response can't name the leader.
pub(crate) fn note_redirect(context: &Context, error: ErrorCode, topic: &TopicImage, partition: i32) {
    CurrentLeaders::new(context, i16::MAX).leader(error, "", topic.id, partition);
}

/// Collects the leaders that a response names, with their addresses.
pub(crate) struct CurrentLeaders<'a> {
    context: &'a Context,
    /// True if the response's version has fields for leaders.
    has_fields: bool,
    leaders: BTreeMap<BrokerId, BrokerEndpoint>,
}

impl<'a> CurrentLeaders<'a> {
    /// Creates the collection for a response that has these fields since `from_version`.
    pub(crate) fn new(context: &'a Context, from_version: i16) -> Self {
        CurrentLeaders { context, has_fields: context.version >= from_version, leaders: BTreeMap::new() }
    }

    /// Returns the leader and its epoch, if the error is about leadership and another broker is known to lead.
    pub(crate) fn leader(
        &mut self,
        error: ErrorCode,
        name: &str,
        id: TopicId,
        partition: i32,
    ) -> Option<(BrokerId, i32)> {
        if !matches!(error, ErrorCode::NotLeaderOrFollower | ErrorCode::FencedLeaderEpoch) {
            return None;
        }
        let broker = &self.context.broker;
        let image = broker.image();
        let topic: &TopicImage = image.topic_by_id(id).or_else(|| image.topic(name))?;
        let Leadership { leader, epoch, .. } = broker.leadership(&image, topic, partition)?;
        let leader = leader.filter(|leader| *leader != broker.id())?;
        self.context.peer.redirects.add(Redirect::Partition(PartitionId { topic: topic.id, index: partition }));
        if !self.has_fields {
            return None;
        }
        let endpoint = endpoint(self.context, &image, leader)?;
        self.leaders.insert(leader, endpoint);
        Some((leader, epoch))
    }

    /// Returns the leader's id and epoch for a response that always has both fields. Both are 0 if there is no error,
    /// and -1 if no other leader is known.
    pub(crate) fn id_and_epoch(&mut self, error: Option<ErrorCode>, partition: PartitionId) -> (i32, i32) {
        let Some(error) = error else { return (0, 0) };
        let leader = self.leader(error, "", partition.topic, partition.index);
        leader.map_or((-1, -1), |(id, epoch)| (id.0, epoch))
    }

    /// Returns the address of each named leader once, for the responses to members of share groups.
    pub(crate) fn nodes(self) -> Vec<NodeEndpoint> {
        let node = |leader: BrokerEndpoint| {
            NodeEndpoint::default()
                .with_node_id(wire::messages::BrokerId(leader.id.0))
                .with_host(text(leader.host))
                .with_port(i32::from(leader.port))
                .with_rack(leader.rack.map(text))
        };
        self.endpoints().map(node).collect()
    }

    /// Returns the address of each named leader once.
    pub(crate) fn endpoints(self) -> impl Iterator<Item = BrokerEndpoint> {
        self.leaders.into_values()
    }
}
