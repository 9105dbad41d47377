//! Reads and changes the membership in the log of a member that is not started.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

use journal::{EntryId, GroupLog};

use super::encoding::{decode_stored_membership, decode_vote, encode_vote};
use super::log_store::{READ_BYTES, durable, from_journal, next_index, to_journal, unreadable};
use super::types::{Candidate, LogEntry, Membership, Payload, Vote, log_id};
use crate::LogSummary;
use crate::{Applied, MemberId, Members};

/// How far the term of a forced membership (see `force_voters`) is ahead of the log's last entry. The gap is so large
/// that no real entry of another member has the resulting term.
const SKIPPED_TERMS: u64 = 1 << 20;

/// Returns true if a candidate's log has a forced membership that this member's log lacks. The candidate's log then looks
/// newer, even if it is older. No other cause leaves a voter so many terms behind.
pub(super) fn lacks_forced_voters(own_last: Option<EntryId>, candidates_last: Option<EntryId>) -> bool {
    own_last.zip(candidates_last).is_some_and(|(own, other)| other.term.saturating_sub(own.term) > SKIPPED_TERMS / 2)
}

/// Returns the newest membership of a member that is not started. `checkpoint` is the position of its state machine.
/// Blocks.
///
/// # Errors
/// The log can't be read.
pub fn stored_members(log: &GroupLog, checkpoint: Option<&Applied>) -> io::Result<Members> {
    let stored = checkpoint.map(|it| decode_stored_membership(&it.membership).ok_or_else(|| unreadable("membership")));
    let mut newest = stored.transpose()?.map(|it| Arc::new(it.membership().clone())).unwrap_or_default();
    let first = EntryId::index_after(checkpoint.map(|it| it.id)).max(EntryId::index_after(log.state().purged));
    let mut rest = first..EntryId::index_after(log.state().last);
    while !rest.is_empty() {
        let entries: Vec<LogEntry> =
            log.read(rest.clone(), READ_BYTES)?.into_iter().map(from_journal).collect::<io::Result<_>>()?;
        for entry in &entries {
            if let Payload::Membership(membership) = &entry.payload {
                newest = membership.clone();
            }
        }
        rest.start = next_index(&entries);
    }
    let (voters, learners) = (newest.get_joint_config().clone(), newest.non_write_voter_ids().collect());
    Ok(Members { voters, learners, committed: false })
}

/// Appends a membership that no majority has agreed to. The group may lose committed entries, so use this only for a
/// group that has permanently lost its majority.
///
/// Call this on every member in `voters`. Their logs then rank in the same order as before, so the most up-to-date log
/// wins the election. A voter on which it was not called refuses to vote.
///
/// # Errors
/// Errors of the journal.
pub async fn force_voters(
    log: &GroupLog,
    checkpoint: Option<&Applied>,
    me: MemberId,
    voters: BTreeSet<MemberId>,
) -> io::Result<()> {
    let state = log.state();
    let last = state.last.max(checkpoint.map(|applied| applied.id)).ok_or(io::ErrorKind::NotFound)?;
    let id = EntryId { term: last.term + SKIPPED_TERMS, node: last.node, index: last.index + 1 };
    let voted_term = state.vote.and_then(|vote| decode_vote(&vote)).map_or(0, |vote| vote.leader_id.term);
    let vote = Vote { leader_id: Candidate { term: id.term.max(voted_term) + 1, voter: me }, committed: false };
    let payload = Payload::Membership(Arc::new(Membership::new_with_defaults(vec![voters], [])));
    if state.last < Some(last) {
        durable(|done| log.purge(last, done)).await?;
    }
    durable(|done| log.save_vote(encode_vote(&vote), done)).await?;
    durable(|done| log.append(vec![to_journal(LogEntry { id: log_id(id), payload })], done)).await
}

impl LogSummary {
    /// Reads the log of a member that is not started. `checkpoint` is the position of its state machine. Blocks.
    pub fn read(log: &GroupLog, checkpoint: Option<&Applied>) -> io::Result<Self> {
        let last = log.state().last.max(checkpoint.map(|applied| applied.id));
        Ok(LogSummary { last, voters: stored_members(log, checkpoint)?.voters })
    }
}
