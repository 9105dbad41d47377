//! Translates the messages of [`crate::transport`] into openraft's, and back.
//!
//! [`vote`] and the functions whose names end with `request` or `response` return openraft's types, except for
//! [`election_request`]. All others return the types of `transport`.

use std::io;

use journal::EntryId;
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, TransferLeaderRequest, VoteRequest, VoteResponse,
};

use super::SharedMember;
use super::log_store::{from_journal, to_journal};
use super::types::{Candidate, LogEntry, Types, Vote, entry_id, log_id};
use crate::transport::{Append, Appended, ElectionRequest, InstallProgress, Reply, TermVote, TransferLeadership};

pub(super) fn term_vote(vote: &Vote) -> TermVote {
    TermVote { term: vote.leader_id.term, candidate: vote.leader_id.voter, elected: vote.committed }
}

pub(super) fn vote(term_vote: TermVote) -> Vote {
    Vote { leader_id: Candidate { term: term_vote.term, voter: term_vote.candidate }, committed: term_vote.elected }
}

pub(super) fn election_request(request: &VoteRequest<Types>) -> ElectionRequest {
    ElectionRequest {
        term_vote: term_vote(&request.vote),
        last: request.last_log_id.map(entry_id),
        transferred: request.leadership_transfer_from.is_some(),
    }
}

/// Returns the last entry of a log as elections compare it. Each founder writes the same first entry, with its own broker id.
/// That id must not count, or the founder with the lowest id could never win the first election.
pub(super) fn comparable(last: EntryId) -> EntryId {
    if last.index == 0 { EntryId { node: i32::MAX, ..last } } else { last }
}

/// With `own`, the voter's current vote, the request counts as a leadership transfer. openraft then skips its check of the lease.
pub(super) fn vote_request(request: ElectionRequest, own: Vote) -> VoteRequest<Types> {
    VoteRequest {
        vote: vote(request.term_vote),
        last_log_id: request.last.map(comparable).map(log_id),
        leadership_transfer_from: Some(own),
    }
}

pub(super) fn vote_reply(response: &VoteResponse<Types>) -> Reply {
    Reply::Vote {
        term_vote: term_vote(&response.vote),
        last: response.last_log_id.map(entry_id),
        granted: response.vote_granted,
    }
}

/// Returns `None` if the reply belongs to another kind of request.
pub(super) fn vote_response(reply: Reply) -> Option<VoteResponse<Types>> {
    match reply {
        Reply::Vote { term_vote, last, granted } => {
            Some(VoteResponse { vote: vote(term_vote), vote_granted: granted, last_log_id: last.map(log_id) })
        }
        _ => None,
    }
}

pub(super) fn append(request: AppendEntriesRequest<Types>, shared: &SharedMember) -> Append {
    Append {
        term_vote: term_vote(&request.vote),
        incarnation: shared.incarnation,
        needed_from: shared.needed_from(),
        previous: request.prev_log_id.map(entry_id),
        entries: request.entries.into_iter().map(to_journal).collect(),
        committed: request.leader_commit.map(entry_id),
    }
}

/// Fails if an entry is of a kind that this version does not know.
pub(super) fn append_request(append: Append) -> io::Result<AppendEntriesRequest<Types>> {
    Ok(AppendEntriesRequest {
        vote: vote(append.term_vote),
        prev_log_id: append.previous.map(log_id),
        entries: append.entries.into_iter().map(from_journal).collect::<io::Result<Vec<LogEntry>>>()?,
        leader_commit: append.committed.map(log_id),
    })
}

pub(super) fn append_reply(result: &AppendResult<Types>) -> Reply {
    Reply::Append(match result {
        Ok(_) => Appended::All,
        Err(AppendError::Conflict { .. }) => Appended::Conflict,
        Err(AppendError::HigherVote(vote)) => Appended::Superseded(term_vote(vote)),
    })
}

/// Returns `None` if the reply belongs to another kind of request.
pub(super) fn appended(reply: Reply) -> Option<Appended> {
    match reply {
        Reply::Append(appended) => Some(appended),
        _ => None,
    }
}

/// Returns `None` if the reply belongs to another kind of request.
pub(super) fn installed(reply: Reply) -> Option<(TermVote, InstallProgress)> {
    match reply {
        Reply::Install { term_vote, progress } => Some((term_vote, progress)),
        _ => None,
    }
}

pub(super) fn transfer_leadership(request: &TransferLeaderRequest<Types>) -> TransferLeadership {
    TransferLeadership {
        term_vote: term_vote(request.from_leader()),
        to: *request.to_node_id(),
        last: request.last_log_id().copied().map(entry_id),
    }
}

pub(super) fn transfer_leader_request(transfer: TransferLeadership) -> TransferLeaderRequest<Types> {
    TransferLeaderRequest::new(vote(transfer.term_vote), transfer.to, transfer.last.map(log_id))
}
