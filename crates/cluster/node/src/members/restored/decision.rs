//! Decides if a replica that was restored from a backup may start with its restored log.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

/// A `MemberId`: the broker and its data directory.
pub(super) type Member = (i32, Uuid);

/// The term and the index of a log's last entry.
pub(super) type LastEntry = Option<(u64, u64)>;

/// A broker's report on its replica of a group. The field names are sent to other brokers, so they must not change.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct LogReport {
    pub(super) member: Member,
    pub(super) role: Role,
    pub(super) last: LastEntry,
    /// The voters according to the replica's log: two sets during a membership change, and none if the log is empty.
    pub(super) voters: Vec<BTreeSet<Member>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Role {
    /// The replica takes part in elections.
    Running,
    /// The replica was restored, and has not started.
    Restored,
    /// The broker has no replica, or a corrupt one.
    Absent,
}

/// Records that a group has halted: its running replicas are not a majority. From then on, committing an entry requires
/// a restored replica, so no further entry can be committed that the restored replicas have forgotten.
#[derive(Clone, Debug)]
pub(super) struct Halt {
    /// The last entry of the newest log among the voters at the time of the halt. The next leader must have this entry.
    newest: LastEntry,
    /// The brokers that had reported at the time of the halt.
    reported: BTreeSet<i32>,
}

/// The next step of a restored replica.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Decision {
    /// Start with the restored log.
    Start,
    /// Wait until a replica with a newer log leads.
    Wait,
    /// Ask the leader, if there is one, for removal, and come back as a new replica. The listed brokers have not reported.
    Rejoin(BTreeSet<i32>),
    /// Wait for the operator: the listed brokers have lost their replicas, and the others are not a majority.
    NoMajority(BTreeSet<i32>),
}

/// Returns the next step for the restored replica `me`. `expected` are the voters according to the cluster image, if
/// known. The caller keeps `halt` between calls.
pub(super) fn decide(
    me: &LogReport,
    others: &[LogReport],
    expected: &BTreeSet<Member>,
    halt: &mut Option<Halt>,
) -> Decision {
    let all = || others.iter().chain([me]);
    // The newest log has the newest membership.
    let known = all().filter(|report| !report.voters.is_empty()).max_by_key(|report| report.last);
    let config = known.map_or_else(|| vec![expected.clone()], |report| report.voters.clone());
    let required: BTreeSet<i32> = config.iter().flatten().chain(expected).map(|(broker, _)| *broker).collect();
    let reported: BTreeSet<i32> = all().map(|report| report.member.0).collect();
    let is_voter =
        |report: &LogReport| report.role != Role::Absent && config.iter().any(|it| it.contains(&report.member));
    if !required.is_subset(&reported) || !is_voter(me) {
        return Decision::Rejoin(&required - &reported);
    }
    let voters: Vec<&LogReport> = all().filter(|report| is_voter(report)).collect();
    if !is_majority(&config, voters.iter().copied()) {
        return Decision::NoMajority(&required - &voters.iter().map(|report| report.member.0).collect());
    }
    halt.take_if(|halt| !required.is_subset(&halt.reported));
    if halt.is_none() && is_majority(&config, voters.iter().copied().filter(|report| report.role == Role::Running)) {
        return Decision::Rejoin(BTreeSet::new());
    }
    let newest = voters.iter().filter_map(|report| report.last).max();
    let newest = halt.get_or_insert(Halt { newest, reported }).newest;
    // As in Raft, a candidate gets the votes of replicas whose logs are no newer than its own, and the membership in
    // its own log defines the majority.
    let wins_with_old_log = |candidate: &LogReport, started: &[&LogReport]| {
        let config = if candidate.voters.is_empty() { &config } else { &candidate.voters };
        candidate.last < newest && is_majority(config, started.iter().copied().filter(|it| it.last <= candidate.last))
    };
    if wins_with_old_log(me, &[me]) {
        return Decision::Rejoin(BTreeSet::new()); // its log is from a time when it was the only voter
    }
    // Replicas with newer logs start first and may do so at any moment, so count them as started.
    let goes_first = |it: &LogReport| (it.last, it.member) >= (me.last, me.member) && !wins_with_old_log(it, &[it]);
    let started: Vec<&LogReport> = voters.into_iter().filter(|it| it.role == Role::Running || goes_first(it)).collect();
    if started.iter().any(|candidate| wins_with_old_log(candidate, &started)) {
        Decision::Wait
    } else {
        Decision::Start
    }
}

fn is_majority<'a>(config: &[BTreeSet<Member>], replicas: impl Iterator<Item = &'a LogReport>) -> bool {
    let members: BTreeSet<Member> = replicas.map(|report| report.member).collect();
    config.iter().all(|voters| voters.intersection(&members).count() > voters.len() / 2)
}

#[cfg(test)]
mod tests {
    use super::Decision::{NoMajority, Rejoin, Start, Wait};
    use super::Role::{Absent, Restored, Running};
    use super::*;

    /// Returns the reports of the brokers 1, 2 and so on, which are all voters.
    fn group(replicas: &[(Role, u64)]) -> Vec<LogReport> {
        let voters: BTreeSet<Member> = (1..=replicas.len() as i32).map(|broker| (broker, Uuid::nil())).collect();
        let report = |((role, index), member): (&(Role, u64), &Member)| LogReport {
            member: *member,
            role: *role,
            last: Some((1, *index)),
            voters: vec![voters.clone()],
        };
        replicas.iter().zip(&voters).map(report).collect()
    }

    fn decision_of(broker: usize, group: &[LogReport], halt: &mut Option<Halt>) -> Decision {
        let mut others = group.to_vec();
        decide(&others.remove(broker - 1), &others, &BTreeSet::new(), halt)
    }

    #[test]
    fn a_replica_among_running_ones_rejoins_and_never_starts_before_all_have_reported() {
        let mut group = group(&[(Restored, 5), (Running, 3), (Running, 9)]);
        assert_eq!(decision_of(1, &group, &mut None), Rejoin([].into()));
        group.pop();
        assert_eq!(decision_of(1, &group, &mut None), Rejoin([3].into()));
    }

    #[test]
    fn equal_replicas_all_start() {
        let group = group(&[(Restored, 5); 3]);
        assert!((1..=3).all(|broker| decision_of(broker, &group, &mut None) == Start));
    }

    #[test]
    fn two_old_logs_do_not_start_together_before_one_has_caught_up() {
        for newest in [Restored, Running] {
            let mut halt = None;
            let before = group(&[(newest, 9), (Restored, 7), (Restored, 5)]);
            assert_eq!(decision_of(2, &before, &mut None), Start);
            assert_eq!(decision_of(3, &before, &mut halt), Wait);
            assert_eq!(decision_of(3, &group(&[(Running, 9), (Running, 7), (Restored, 5)]), &mut halt), Wait);
            assert_eq!(decision_of(3, &group(&[(Running, 20), (Running, 9), (Restored, 5)]), &mut halt), Start);
        }
    }

    #[test]
    fn an_empty_broker_lets_the_others_start() {
        let group = group(&[(Restored, 5), (Running, 9), (Absent, 0)]);
        assert_eq!(decision_of(1, &group, &mut None), Start);
    }

    #[test]
    fn one_backup_of_three_is_no_majority() {
        let group = group(&[(Restored, 5), (Absent, 0), (Absent, 0)]);
        assert_eq!(decision_of(1, &group, &mut None), NoMajority([2, 3].into()));
    }

    #[test]
    fn a_log_from_before_the_cluster_grew_never_starts() {
        let mut grown = group(&[(Restored, 5), (Running, 9), (Restored, 7)]);
        grown[0] = group(&[(Restored, 5)]).remove(0);
        let mut halt = None;
        assert_eq!(decision_of(1, &grown[..1], &mut halt), Start, "as long as it knows no other broker");
        assert_eq!(decision_of(1, &grown, &mut halt), Rejoin([].into()));
        assert_eq!(decision_of(3, &grown, &mut None), Start);
    }

    #[test]
    fn in_every_group_of_five_only_the_newest_log_can_win() {
        for number in 0..6_u64.pow(5) {
            let replica = |place: u32| number / 6_u64.pow(place) % 6;
            let replicas =
                [0, 1, 2, 3, 4].map(|place| ([Restored, Running][replica(place) as usize % 2], replica(place) / 2));
            let (group, mut started) = (group(&replicas), Vec::new());
            for (broker, (role, index)) in (1..).zip(replicas) {
                started.extend((role == Running || decision_of(broker, &group, &mut None) == Start).then_some(index));
            }
            started.sort_unstable();
            assert!(started.len() >= 3, "{replicas:?} elect nobody");
            if replicas.iter().filter(|(role, _)| *role == Running).count() < 3 {
                assert_eq!(started[2], replicas.iter().map(|(_, index)| *index).max().unwrap(), "{replicas:?}");
            }
        }
    }
}
