//! Raft's log compaction, and the leader's side of "install snapshot".
//!
//! After a checkpoint, each member purges its log from the journal, except for entries that another member lacks: any
//! member may become the next leader and have to send them. Once these entries exceed the retention limit, they are
//! purged anyway. The leader then sends the lagging member an *offer*: a description of the leader's state, which the
//! member uses to copy that state. The member's side is in `install_snapshot`. While it catches up, the leader retains more.
//! Otherwise a copy of many partitions could take so long that the entries after it are always gone.

use std::time::Duration;

use journal::Journal;
use openraft::AnyError;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::{Fatal, StreamingError, Unreachable};
use openraft::raft::SnapshotResponse;
use tokio::time::{Instant, sleep};

use super::encoding::encode_stored_membership;
use super::peer::Peer;
use super::types::{LogId, Snapshot, SnapshotMeta, Types, Vote, entry_id};
use super::{Failure, Raft, SharedMember, followers, messages};
use crate::transport::{Install, InstallProgress, Request};
use crate::{Applied, Follower};

/// How long the same offer is resent to a member that does not respond. After that a new offer is made, since the state
/// has changed and the files of an offer can't be kept forever. The state machine should keep the files for this long.
const OFFER_LIFETIME: Duration = Duration::from_mins(1);
/// The pause between two attempts to reach the member.
const RETRY_DELAY: Duration = Duration::from_millis(300);
/// The backoff before the next offer, after a member failed to install the state. The cause may take time to fix, and
/// describing a large state costs the leader some work.
const DELAY_AFTER_FAILURE: Duration = Duration::from_secs(2);

/// Purges the entries that a checkpoint contains. Entries that other members lack are kept, as long as they are within
/// the limits.
pub(super) async fn purge(
    raft: &Raft,
    shared: &SharedMember,
    journal: &Journal,
    checkpointed: Option<LogId>,
) -> Result<(), Failure> {
    // openraft purges only entries that it knows to be in a checkpoint.
    raft.wait(None).metrics(|now| now.snapshot >= checkpointed, "the checkpoint").await?;
    let Some(checkpointed) = checkpointed else { return Ok(()) };
    let end = checkpointed.index + 1;
    let is_alone = raft.server_metrics().borrow_watched().membership_config.nodes().count() < 2;
    let keep_from = if is_alone || journal.out_of_space() {
        end // nobody else needs entries, or the journal needs the room more
    } else {
        let may_keep_from = |bytes| shared.log.first_index_in_tail(bytes).max(shared.given_up());
        let usual = shared.needed_from().max(may_keep_from(shared.max_retained_bytes)).min(end);
        let lowest = may_keep_from(shared.max_retained_bytes.saturating_add(shared.catch_up.extra_retained_bytes()));
        let (followers, _) = followers(raft, shared);
        let needs = followers.iter().filter(|it| is_catching_up(it)).map(Follower::needed_from);
        let extended = needs.filter(|needed| (lowest..usual).contains(needed)).min();
        // These entries must not make the journal seem full, which would stop the producers.
        extended.inspect(|_| shared.log.set_live_from(usual)).unwrap_or(usual)
    };
    shared.begin_purge(keep_from);
    if let Some(last) = keep_from.checked_sub(1) {
        raft.trigger().purge_log(last).await?;
        // Waits until openraft has handled the request. The purge itself may still wait for an append.
        raft.with_raft_state(|_| ()).await?;
    }
    Ok(())
}

/// Returns true if a follower has needed this leader's state, and still runs. It is silent while it installs a large state.
fn is_catching_up(follower: &Follower) -> bool {
    let runs = follower.has_answered() && follower.heard.is_some_and(|at| at.elapsed() < OFFER_LIFETIME);
    runs && follower.has_needed_state()
}

/// Purges the entries that this leader no longer sends (`SharedMember::given_up`) as soon as possible, because openraft
/// offers the state only to members that lack purged entries. The function is called repeatedly, since openraft may
/// postpone a purge.
pub(super) async fn purge_given_up(raft: &Raft, shared: &SharedMember) -> Result<(), Fatal<Types>> {
    let Some(last) = shared.given_up().checked_sub(1).filter(|last| shared.purged() <= *last) else { return Ok(()) };
    if raft.data_metrics().borrow_watched().snapshot.is_none_or(|id| id.index < last) {
        raft.trigger().snapshot().await?; // only entries in a checkpoint can be purged
    }
    raft.trigger().purge_log(last).await
}

/// Offers this member's state to another member until that member has installed it.
pub(super) async fn offer_state(
    peer: &Peer,
    vote: Vote,
    snapshot: Snapshot,
) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
    let unreachable = |reason: String| Unreachable::new(&AnyError::error(reason));
    let SnapshotMeta { last_log_id, last_membership } = snapshot.meta;
    let offer = snapshot.snapshot.map_err(|reason| unreachable(format!("the state is not offered: {reason}")))?;
    let id = last_log_id.ok_or_else(|| unreachable("nothing is applied".to_owned()))?;
    let applied = Applied { id: entry_id(id), membership: encode_stored_membership(&last_membership) };
    peer.shared.progress.lock().offered(vote.leader_id.term, peer.target, id.index + 1);
    let mut answered_at = Instant::now();
    tracing::info!("raft group {}: voter {} takes the state at entry {id}", peer.shared.group, peer.target);
    loop {
        let install = Install { term_vote: messages::term_vote(&vote), applied: applied.clone(), offer: offer.clone() };
        match peer.call(Request::Install(install), messages::installed).await {
            Ok((term_vote, InstallProgress::Installed)) => return Ok(SnapshotResponse::new(messages::vote(term_vote))),
            Ok((_, InstallProgress::Installing)) => answered_at = Instant::now(),
            Ok((_, InstallProgress::Failed)) => {
                sleep(DELAY_AFTER_FAILURE).await;
                return Err(unreachable("it could not copy the state; see its log for the reason".to_owned()).into());
            }
            Err(error) if answered_at.elapsed() > OFFER_LIFETIME => return Err(unreachable(error.to_string()).into()),
            Err(error) => {
                tracing::info!("raft group {}: voter {}: {error}", peer.shared.group, peer.target);
                sleep(RETRY_DELAY).await;
            }
        }
    }
}
