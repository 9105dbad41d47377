//! Gives the preferred leader of a new group a head start in the first election.
//!
//! openraft makes each founder vote for itself in term 1, so nobody wins that term. The winner of term 2 would be the
//! founder whose random timeout expires first.

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use model::BrokerId;
use openraft::async_runtime::watch::WatchReceiver;
use tokio::time::{sleep, timeout};

use super::types::entry_id;
use super::{Raft, SharedMember, members};
use crate::transport::{ElectionRequest, Reply, Request, TermVote};

/// The length of the head start, in election timeouts. The preferred leader may start its replica later than the others.
const HEAD_START: u64 = 3;

/// The interval at which the preferred leader asks if the other founders have started.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Begins the head start of the member on broker `preferred`. Call it on each founder, before openraft's tick runs.
pub(super) fn favor(preferred: BrokerId, raft: Raft, shared: Arc<SharedMember>) {
    let head_start = Duration::from_millis(HEAD_START * shared.timings.election_max_ms) + shared.lateness.time_limit();
    raft.runtime_config().elect(false);
    model::spawn(async move {
        let mut server = raft.server_metrics();
        // The group has ended, or a member has stood for election.
        let is_over =
            async { while server.borrow_watched().vote.leader_id.term <= 1 && server.changed().await.is_ok() {} };
        let stand = async {
            while preferred != shared.me.broker() || !would_win(&raft, &shared).await {
                sleep(POLL_INTERVAL).await;
            }
            raft.trigger().elect(false).await.ok(); // an error means that the group has ended
        };
        tokio::select! {
            biased;
            () = is_over => {}
            _ = timeout(head_start, stand) => {}
        }
        raft.runtime_config().elect(true);
    });
}

/// Returns true as soon as a majority has granted this member a pre-vote for term 2.
async fn would_win(raft: &Raft, shared: &SharedMember) -> bool {
    let voters = members(raft).all_voters();
    let term_vote = TermVote { term: 2, candidate: shared.me, elected: false };
    let last = raft.data_metrics().borrow_watched().last_log.map(entry_id);
    let request = Request::PreVote(ElectionRequest { term_vote, last, transferred: false });
    let others = voters.iter().filter(|voter| **voter != shared.me);
    let replies: FuturesUnordered<_> =
        others.map(|voter| shared.transport.call(shared.group, *voter, request.clone())).collect();
    let granted = replies.filter(|reply| std::future::ready(matches!(reply, Ok(Reply::Vote { granted: true, .. }))));
    let needed = voters.len() / 2;
    granted.take(needed).count().await == needed
}
