//! openraft's network: its requests to the other members.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::BoxStream;
use futures::{Stream, StreamExt};
use openraft::errors::{RPCError, ReplicationClosed, StreamingError};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::{RaftNetworkFactory, RaftNetworkV2};

use super::peer::Peer;
use super::pipeline::{self, Pipeline};
use super::types::{Offer, Snapshot, Types, Vote};
use super::{SharedMember, catch_up, messages};
use crate::MemberId;
use crate::transport::Request;

/// The future that opens a stream of appends.
type Streaming<'s> = BoxFuture<'s, Result<BoxStream<'s, pipeline::AppendAnswer>, RPCError<Types>>>;

/// Makes a connection to each member.
pub(crate) struct Network {
    pub(super) shared: Arc<SharedMember>,
}

impl RaftNetworkFactory<Types> for Network {
    type Network = Peer;

    async fn new_client(&mut self, target: MemberId, (): &()) -> Peer {
        Peer::new(target, self.shared.clone())
    }

    /// openraft sends no heartbeat while the last one is unanswered, and a member that is busy needs them to renew its lease.
    /// With this timeout, a leader whose heartbeats take 250 ms or more keeps losing its lease. That is why the documentation
    /// requires round trips of at most 200 ms.
    async fn new_heartbeat_client(&mut self, target: MemberId, (): &()) -> Peer {
        Peer::new(target, self.shared.clone()).with_timeout(Duration::from_millis(self.shared.timings.election_min_ms))
    }
}

impl RaftNetworkV2<Types> for Peer {
    type SnapshotData = Offer;

    async fn append_entries(&mut self, request: AppendEntriesRequest<Types>, _: RPCOption) -> pipeline::AppendAnswer {
        let (previous, last) = pipeline::bounds(&request);
        let appended = self.append(messages::append(request, &self.shared)).await?;
        pipeline::answer(appended, previous, last)
    }

    fn stream_append<'s, S>(&'s mut self, requests: S, _: RPCOption) -> Streaming<'s>
    where
        S: Stream<Item = AppendEntriesRequest<Types>> + Send + Unpin + 'static,
    {
        Box::pin(std::future::ready(Ok(Pipeline::new(self, requests).boxed())))
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        _: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        self.call(Request::Vote(messages::election_request(&request)), messages::vote_response).await
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<Types>,
        _: RPCOption,
    ) -> Result<TransferLeaderResponse<Types>, RPCError<Types>> {
        // Nobody reads the reason for a rejection.
        self.call(Request::TransferLeadership(messages::transfer_leadership(&request)), |_| Some(Ok(()))).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        let installed = catch_up::offer_state(self, vote, snapshot);
        tokio::select! {
            biased;
            closed = cancel => Err(closed.into()),
            installed = installed => installed,
        }
    }
}
