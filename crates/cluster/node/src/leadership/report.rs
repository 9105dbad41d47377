//! The report of a Raft group's leader on the progress of each member. Other brokers can ask for it.

use std::time::Duration;

use bytes::{BufMut, Bytes, BytesMut};
use model::RaftGroupId;
use raft::{Follower, Group, MemberId, StateMachine};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;
use uuid::Uuid;

/// A Raft group as its leader sees it. This struct and [`MemberReport`] are sent between brokers as arrays without
/// field names, so their fields and the order of the fields must not change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// The leader's broker id.
    pub leader: i32,
    /// The leader's term.
    pub term: u64,
    /// The index after the last entry that is known to be committed.
    pub committed: u64,
    /// True if no change of members is under way.
    pub(crate) is_settled: bool,
    /// The members, including the leader.
    pub members: Vec<MemberReport>,
}

/// The progress of one member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberReport {
    /// The member's broker id.
    pub broker: i32,
    /// The id of its data directory.
    pub directory: Uuid,
    /// True for a voter, false for a learner.
    pub votes: bool,
    /// The index after the last entry that the member is known to have. `None` if the leader has not heard from the
    /// member.
    pub end: Option<u64>,
    /// Milliseconds since the leader last heard from the member.
    pub heard_ms: Option<u64>,
    /// Milliseconds since the member was last fully caught up with the leader.
    pub caught_up_ms: Option<u64>,
}

impl Report {
    /// Returns the report on a group, if this broker leads it under a valid lease.
    pub(crate) fn of<S: StateMachine>(group: &Group<S>) -> Option<Report> {
        if !group.holds_lease() {
            return None;
        }
        let status = *group.status().borrow();
        let (leader, members, followers, reach) = (status.leader?, group.members(), group.followers(), group.reach());
        let voters = members.all_voters();
        let member = |voter: MemberId| {
            let follower = followers.iter().find(|follower| follower.member == voter);
            let of_leader = (voter.broker() == leader).then_some((Some(reach.end), Some(0), Some(0)));
            let (end, heard_ms, caught_up_ms) = of_leader.or(follower.map(progress)).unwrap_or_default();
            let votes = voters.contains(&voter);
            MemberReport { broker: voter.broker, directory: voter.directory, votes, end, heard_ms, caught_up_ms }
        };
        Some(Report {
            leader: leader.0,
            term: status.term,
            committed: reach.applied,
            is_settled: members.is_settled(),
            members: members.all().into_iter().map(member).collect(),
        })
    }

    /// Returns true if the membership is settled and does not include this voter, so that no quorum relies on it.
    pub(crate) fn is_without(&self, voter: MemberId) -> bool {
        let is_it = |it: &MemberReport| (it.broker, it.directory) == (voter.broker, voter.directory);
        self.is_settled && !self.members.iter().any(is_it)
    }
}

/// The `end`, `heard_ms` and `caught_up_ms` of a [`MemberReport`].
type Progress = (Option<u64>, Option<u64>, Option<u64>);

fn progress(follower: &Follower) -> Progress {
    let ago = |at: Option<Instant>| at.map(|at| ms(at.elapsed()));
    (follower.matched.map(|id| id.index + 1), ago(follower.heard), ago(follower.caught_up))
}

fn ms(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

/// Encodes the list of groups that a request is about.
pub(crate) fn encode_groups(groups: &[RaftGroupId]) -> Bytes {
    let mut bytes = BytesMut::with_capacity(groups.len() * 4);
    groups.iter().for_each(|group| bytes.put_u32_le(group.0));
    bytes.freeze()
}

/// Decodes the list of groups in a request.
pub(crate) fn decode_groups(question: &[u8]) -> impl Iterator<Item = RaftGroupId> {
    question.as_chunks().0.iter().map(|id| RaftGroupId(u32::from_le_bytes(*id)))
}

/// Encodes the response: a report on each of these groups that the answering broker leads.
pub(crate) fn encode_reports(reports: &[(RaftGroupId, Report)]) -> Bytes {
    let reports: Vec<(u32, &Report)> = reports.iter().map(|(group, report)| (group.0, report)).collect();
    rmp_serde::to_vec(&reports).expect("writing numbers to memory cannot fail").into()
}

/// Decodes a response. The result is empty if another version has encoded it differently.
pub(crate) fn decode_reports(answer: &[u8]) -> Vec<(RaftGroupId, Report)> {
    let reports: Vec<(u32, Report)> = rmp_serde::from_slice(answer).unwrap_or_default();
    reports.into_iter().map(|(group, report)| (RaftGroupId(group), report)).collect()
}

#[cfg(test)]
mod tests {
    use model::BrokerId;

    use super::*;

    fn report() -> Report {
        let member = |broker: i32| MemberReport {
            broker,
            directory: Uuid::from_u128(broker as u128),
            votes: broker < 3,
            end: Some(9),
            heard_ms: Some(50),
            caught_up_ms: None,
        };
        Report { leader: 1, term: 4, committed: 8, is_settled: true, members: (1..=3).map(member).collect() }
    }

    #[test]
    fn reports_arrive_as_they_were_and_other_words_are_none() {
        assert_eq!(
            decode_groups(&encode_groups(&[RaftGroupId(0), RaftGroupId(7)])).collect::<Vec<_>>(),
            [RaftGroupId(0), RaftGroupId(7)]
        );
        assert_eq!(decode_reports(&encode_reports(&[(RaftGroupId(7), report())])), [(RaftGroupId(7), report())]);
        assert_eq!(decode_reports(b"\xff"), []);
    }

    #[test]
    fn a_group_is_without_a_member_once_no_change_is_under_way() {
        let voter = |broker: i32, directory: u128| MemberId::new(BrokerId(broker), Uuid::from_u128(directory));
        assert!(!report().is_without(voter(3, 3)), "a learner");
        assert!(report().is_without(voter(4, 4)));
        assert!(report().is_without(voter(3, 9)), "another directory");
        assert!(!Report { is_settled: false, ..report() }.is_without(voter(4, 4)));
    }
}
