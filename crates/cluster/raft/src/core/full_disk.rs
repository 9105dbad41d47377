//! A follower whose disk is nearly full refuses entries, since it could not apply them. It could then not apply the
//! deletions behind them either, and would never get its space back.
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
    if append.entries.is_empty() || has_space(shared, &append) {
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

fn has_space(shared: &SharedMember, append: &Append) -> bool {
    let end = EntryId::index_after(shared.last_entry());
    let new = append.entries.iter().filter(|entry| entry.id.index >= end && entry.kind == Entry::NORMAL);
    let Some(first) = new.clone().next() else { return true };
    let bytes = new.map(|entry| entry.payload.len()).sum();
    shared.catch_up.has_space(shared.group, bytes, first.id.index < EntryId::index_after(append.committed))
}
