//! Detects a leader whose log lacks entries that are committed here.
//!
//! Raft rules that out, and openraft would overwrite the entries or take them for the leader's. But it happens when a
//! majority has forgotten what it confirmed, for example because a broker was started from an old volume snapshot.

use std::cmp::Ordering;

use journal::{EntryId, GroupLog};

use super::encoding::decode_vote;
use crate::LeaderProcess;
use crate::transport::{Append, Request};

/// Returns true if a request comes from a leader that lacks entries which are committed in `log`. `followed` is the last
/// leader that this member knows of.
pub(super) fn contradicts(log: &GroupLog, followed: Option<LeaderProcess>, request: &Request) -> bool {
    let state = log.state();
    // An installed snapshot purges the log, but saves no commit index.
    let Some(committed) = state.committed.max(state.purged) else { return false };
    let conflicts = |theirs: EntryId| {
        let is_other = theirs.index <= committed.index && log.entry_id(theirs.index).is_some_and(|ours| ours != theirs);
        is_other || !fit_one_log(committed, theirs)
    };
    match request {
        Request::Append(append) => {
            // A leader of an older term may have entries that were never committed.
            let term = || state.vote.as_deref().and_then(decode_vote).map_or(0, |vote| vote.leader_id.term);
            let mut entries = append.previous.into_iter().chain(append.entries.iter().map(|entry| entry.id));
            let leader = append.term_vote;
            followed.is_some_and(|followed| repeats_term(followed, append))
                || (leader.term == committed.term && leader.candidate.broker != committed.node)
                || append.committed.is_some_and(conflicts)
                || (entries.any(conflicts) && append.term_vote.term >= term())
        }
        Request::Install(install) => conflicts(install.applied.id),
        Request::PreVote(_) | Request::Vote(_) | Request::TransferLeadership(_) => false,
    }
}

/// Returns true if a second process leads a term. Its entries have the ids of the first one's, but another content.
fn repeats_term(followed: LeaderProcess, append: &Append) -> bool {
    followed.term == append.term_vote.term && followed.incarnation != append.incarnation
}

/// Returns true if one log can have both entries. In a log, terms only grow, and each term has one leader.
fn fit_one_log(one: EntryId, other: EntryId) -> bool {
    match one.term.cmp(&other.term) {
        Ordering::Less => one.index < other.index,
        Ordering::Equal => one.node == other.node,
        Ordering::Greater => one.index > other.index,
    }
}
