//! A follower whose disk is nearly full refuses entries, since it could not apply them. It could then not apply the
//! deletions behind them either, and would never get its space back. So does one whose journal is far too large.
//!
//! The follower still renews the leader's lease. Once the others have committed a refused entry, the leader
//! [offers its state](super::catch_up) instead, from which the follower learns what it may delete.

use std::time::Duration;

use journal::{Entry, EntryId};
use tokio::time::sleep;

use super::{Failure, Raft, SharedMember, lease};
use crate::transport::{Append, Appended, Reply};

/// The delay of a refusal. The leader sends the entries again soon after the reply.
const REFUSAL_DELAY: Duration = Duration::from_millis(100);

/// Answers an append. If there is no space for its entries, it counts as a heartbeat.
pub(super) async fn append(raft: &Raft, shared: &SharedMember, append: Append) -> Result<Reply, Failure> {
    let Some((bytes, are_committed)) = new_proposals(shared, &append) else {
        return lease::append(raft, shared, append).await;
    };
    // If a later append overtakes one that waits here, the leader sends it again (`Pipeline::correct_conflict`).
    if let Some(_reserved) = shared.catch_up.admit(shared.group, bytes, are_committed).await {
        return lease::append(raft, shared, append).await;
    }
    let previous = append.previous;
    let reply = lease::append(raft, shared, Append { entries: Vec::new(), ..append }).await?;
    if reply != Reply::Append(Appended::All) {
        return Ok(reply);
    }
    sleep(REFUSAL_DELAY).await;
    Ok(Reply::Append(Appended::UpTo(previous)))
}

/// Returns the bytes of the proposals that this member lacks, and whether the first is committed.
fn new_proposals(shared: &SharedMember, append: &Append) -> Option<(usize, bool)> {
    let end = EntryId::index_after(shared.last_entry());
    let new = append.entries.iter().filter(|entry| entry.id.index >= end && entry.kind == Entry::NORMAL);
    let are_committed = new.clone().next()?.id.index < EntryId::index_after(append.committed);
    Some((new.map(|entry| entry.payload.len()).sum(), are_committed))
}
