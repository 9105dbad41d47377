//! Tracks the leaders of all Raft groups, as brokers report them in their heartbeats (the *gossip*): each leader's
//! term, in-sync replicas and members. Also tracks which follower replicas consumers may read (KIP-392).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use model::{BrokerId, Mutex, RaftGroupId, RwLock};
use raft::{FIRST_ELECTED_TERM, MemberId, Members};
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::time::Instant;
use uuid::Uuid;

/// A group's leader in a term. Of two reports, the one with the greater term wins, whichever broker sent it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lead {
    /// The term.
    pub term: u64,
    /// The broker that leads.
    pub leader: BrokerId,
    /// The ids of the in-sync replicas, including the leader. Until a new leader has reported, this is the previous
    /// leader's list. The list is empty if no leader has reported yet.
    pub in_sync: Arc<[BrokerId]>,
    /// The members, as reported by the leader. `None` if only another broker reported this leader, or if the leader no
    /// longer reports that it leads.
    pub members: Option<Arc<Members>>,
    /// The time since which the leader no longer reports that it leads.
    pub(crate) resigned_at: Option<Instant>,
}

/// The time for which a leader takes all voters to be in sync after a restart of the whole group. One that is up to date
/// proves that within two heartbeats.
const RESTART_GRACE: Duration = Duration::from_secs(1);

/// The latest report about each group.
#[derive(Debug, Default)]
pub struct Leaders {
    latest: RwLock<BTreeMap<RaftGroupId, Lead>>,
    /// The last reported members of each group, which outlast its leader.
    members: RwLock<BTreeMap<RaftGroupId, Arc<Members>>>,
    /// The last report of each broker.
    reports: RwLock<BTreeMap<BrokerId, LastReport>>,
    /// The in-sync replicas that this broker took over when it became a group's leader.
    inherited: Mutex<BTreeMap<RaftGroupId, InheritedInSync>>,
    /// Counts the reports that changed something.
    changes: watch::Sender<u64>,
}

/// A broker's last report.
#[derive(Debug)]
struct LastReport {
    /// The groups that the broker leads.
    led: BTreeSet<RaftGroupId>,
    /// The shards that consumers may read on the broker, although it only follows.
    readable: BTreeSet<RaftGroupId>,
}

/// The in-sync replicas that a new leader inherited from the previous leader, when it did so, and for how long.
#[derive(Debug)]
struct InheritedInSync {
    term: u64,
    at: Instant,
    time: Duration,
    in_sync: BTreeSet<MemberId>,
}

impl Leaders {
    /// Returns the latest known leader of a group.
    pub(crate) fn of(&self, group: RaftGroupId) -> Option<Lead> {
        self.latest.read().get(&group).cloned()
    }

    /// Returns the members that a leader of a group has reported last.
    pub(crate) fn last_members(&self, group: RaftGroupId) -> Option<Arc<Members>> {
        self.members.read().get(&group).cloned()
    }

    /// Records a leader that the local member of the group has learned of. The previous leader's in-sync replicas are
    /// kept until the new leader reports its own.
    pub(crate) fn note_leader(&self, group: RaftGroupId, term: u64, leader: BrokerId) {
        if self.of(group).is_none_or(|known| known.term < term) {
            let mut latest = self.latest.write();
            if latest.get(&group).is_none_or(|known| known.term < term) {
                let in_sync = latest.get(&group).map_or_else(|| [].into(), |before| before.in_sync.clone());
                latest.insert(group, Lead { term, leader, in_sync, members: None, resigned_at: None });
            }
        }
    }

    /// Returns the replicas that were in sync under the previous leader. A new leader has not heard from any follower
    /// yet, so it inherits that list, as Kafka's leaders do. After `lag` (`replica.lag.time.max.ms`) the result is
    /// empty, because by then every in-sync replica has caught up with the new leader. If no leader has reported
    /// before, all voters in `all` are treated as in sync, but only briefly unless the group is new.
    pub(crate) fn inherited_in_sync(
        &self,
        group: RaftGroupId,
        term: u64,
        all: BTreeSet<MemberId>,
        lag: Duration,
    ) -> BTreeSet<MemberId> {
        let mut inherited = self.inherited.lock();
        if inherited.get(&group).is_none_or(|it| it.term != term) {
            let before = self.of(group).map_or_else(|| [].into(), |before| before.in_sync);
            let in_sync = all.into_iter().filter(|it| before.is_empty() || before.contains(&it.broker())).collect();
            let time = if before.is_empty() && term > FIRST_ELECTED_TERM { RESTART_GRACE.min(lag) } else { lag };
            inherited.insert(group, InheritedInSync { term, at: Instant::now(), time, in_sync });
        }
        let InheritedInSync { at, time, in_sync, .. } = &inherited[&group];
        if at.elapsed() <= *time { in_sync.clone() } else { BTreeSet::new() }
    }

    /// Notes that a broker's process is dead, so that no leader inherits it as an in-sync replica. Its next process may
    /// return far behind.
    pub(crate) fn note_death(&self, broker: BrokerId) {
        let mut inherited = self.inherited.lock();
        inherited.values_mut().for_each(|it| it.in_sync.retain(|member| member.broker() != broker));
        // An empty list would mean that no leader has reported yet.
        for lead in self.latest.write().values_mut().filter(|it| it.leader == broker && it.in_sync.len() > 1) {
            lead.in_sync = lead.in_sync.iter().copied().filter(|id| *id != broker).collect();
        }
    }

    /// Forgets groups that no longer exist.
    pub(crate) fn forget(&self, is_gone: impl Fn(RaftGroupId) -> bool) {
        self.latest.write().retain(|group, _| !is_gone(*group));
        self.members.write().retain(|group, _| !is_gone(*group));
        self.inherited.lock().retain(|group, _| !is_gone(*group));
    }

    /// Notes a broker's report about the groups that it leads. The broker may be this one.
    pub(crate) fn note_report(&self, from: BrokerId, gossip: &[u8]) {
        let Ok(gossip) = rmp_serde::from_slice::<Gossip>(gossip) else { return };
        let readable = gossip.readable.iter().copied().map(RaftGroupId).collect();
        let led: BTreeSet<RaftGroupId> = gossip.groups.iter().map(|row| RaftGroupId(row.group)).collect();
        let mut changed = false;
        let mut latest = self.latest.write();
        let report = LastReport { led: led.clone(), readable };
        let led_before = self.reports.write().insert(from, report).map(|before| before.led).unwrap_or_default();
        for group in led_before.difference(&led) {
            if let Some(lead) = latest.get_mut(group).filter(|lead| lead.leader == from) {
                (lead.members, lead.resigned_at) = (None, Some(Instant::now()));
            }
        }
        for (group, lead) in gossip.leads(from) {
            let before = latest.get(&group);
            // Older versions repeat their report with every heartbeat. Wake the watchers only if the report has changed.
            if before.is_none_or(|before| before.term < lead.term || (before.term == lead.term && *before != lead)) {
                self.members.write().extend(lead.members.clone().map(|members| (group, members)));
                latest.insert(group, lead);
                changed = true;
            }
        }
        drop(latest);
        if changed {
            self.changes.send_modify(|count| *count += 1);
        }
    }

    /// Returns true if a broker has reported which groups it leads.
    pub(crate) fn has_reported(&self, broker: BrokerId) -> bool {
        self.reports.read().contains_key(&broker)
    }

    /// Returns true if a broker has reported that consumers may read its replica of a group, although it only follows.
    pub fn is_readable(&self, group: RaftGroupId, at: BrokerId) -> bool {
        self.reports.read().get(&at).is_some_and(|report| report.readable.contains(&group))
    }

    /// Watches for changes.
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.changes.subscribe()
    }
}

/// The report about one Raft group that the sender leads.
pub(crate) struct GroupReport {
    pub(crate) group: RaftGroupId,
    pub term: u64,
    pub in_sync: Vec<BrokerId>,
    pub members: Members,
}

/// The wire format of a broker's report. It lists each voter once, since all groups have the same few voters. Each
/// group refers to its members by their indexes in that list. It is encoded as an array without field names, so the
/// order of the fields must not change.
#[derive(Default, Serialize, Deserialize)]
struct Gossip {
    voters: Vec<(i32, Uuid)>,
    groups: Vec<Row>,
    /// The groups that the sender follows closely enough for consumers to read from its replicas.
    #[serde(default)]
    readable: Vec<u32>,
}

/// One group in a report.
#[derive(Serialize, Deserialize)]
struct Row {
    group: u32,
    term: u64,
    in_sync: Vec<i32>,
    /// The voters; two sets during a change.
    voters: Vec<Vec<u16>>,
    learners: Vec<u16>,
    committed: bool,
}

impl Gossip {
    /// Returns the position of a voter in the list, and adds the voter if it is new.
    fn voter_index(&mut self, voter: &MemberId) -> u16 {
        let voter = (voter.broker, voter.directory);
        let known = self.voters.iter().position(|known| *known == voter);
        let index = known.unwrap_or_else(|| {
            self.voters.push(voter);
            self.voters.len() - 1
        });
        u16::try_from(index).unwrap_or(u16::MAX) // far more than a cluster's voters
    }

    fn add(&mut self, report: &GroupReport) {
        let GroupReport { group, term, in_sync, members } = report;
        let in_sync = in_sync.iter().map(|id| id.0).collect();
        let voters =
            members.voters.iter().map(|set| set.iter().map(|voter| self.voter_index(voter)).collect()).collect();
        let learners = members.learners.iter().map(|voter| self.voter_index(voter)).collect();
        self.groups.push(Row { group: group.0, term: *term, in_sync, voters, learners, committed: members.committed });
    }

    fn leads(self, leader: BrokerId) -> impl Iterator<Item = (RaftGroupId, Lead)> {
        let Gossip { voters, groups, .. } = self;
        let set = move |places: &[u16]| -> BTreeSet<MemberId> {
            let voter = |(id, directory): &(i32, Uuid)| MemberId::new(BrokerId(*id), *directory);
            places.iter().filter_map(|place| voters.get(usize::from(*place))).map(voter).collect()
        };
        groups.into_iter().map(move |row| {
            let members = Members {
                voters: row.voters.iter().map(|places| set(places)).collect(),
                learners: set(&row.learners),
                committed: row.committed,
            };
            let in_sync = row.in_sync.into_iter().map(BrokerId).collect();
            (
                RaftGroupId(row.group),
                Lead { term: row.term, leader, in_sync, members: Some(Arc::new(members)), resigned_at: None },
            )
        })
    }
}

/// Encodes the report of a broker that leads the groups in `led`, and follows those in `readable` closely.
pub(crate) fn gossip(led: &[GroupReport], readable: &[RaftGroupId]) -> Bytes {
    let readable = readable.iter().map(|group| group.0).collect();
    let mut gossip = Gossip { readable, ..Gossip::default() };
    led.iter().for_each(|report| gossip.add(report));
    rmp_serde::to_vec(&gossip).expect("writing numbers to memory cannot fail").into()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn says(leaders: &Leaders, from: i32, group: u32, term: u64, in_sync: &[i32]) {
        says_with(leaders, from, group, term, in_sync, Members::default());
    }

    fn says_with(leaders: &Leaders, from: i32, group: u32, term: u64, in_sync: &[i32], members: Members) {
        let in_sync = in_sync.iter().copied().map(BrokerId).collect();
        leaders.note_report(
            BrokerId(from),
            &gossip(&[GroupReport { group: RaftGroupId(group), term, in_sync, members }], &[]),
        );
    }

    fn set(ids: &[i32]) -> BTreeSet<MemberId> {
        ids.iter().map(|id| MemberId::new(BrokerId(*id), Uuid::from_u128(*id as u128))).collect()
    }

    fn heard(leaders: &Leaders, group: u32) -> Option<(i32, u64, usize)> {
        leaders.of(RaftGroupId(group)).map(|lead| (lead.leader.0, lead.term, lead.in_sync.len()))
    }

    #[test]
    fn the_leader_of_the_greatest_term_is_believed_whoever_is_heard_last() {
        let leaders = Leaders::default();
        says(&leaders, 2, 7, 5, &[1, 2]);
        says(&leaders, 1, 7, 4, &[1]);
        assert_eq!(heard(&leaders, 7), Some((2, 5, 2)));
        says(&leaders, 1, 7, 6, &[1]);
        assert_eq!(heard(&leaders, 7), Some((1, 6, 1)));
        assert_eq!(heard(&leaders, 8), None);
    }

    #[test]
    fn a_leader_tells_again_who_keeps_up() {
        let leaders = Leaders::default();
        says(&leaders, 2, 7, 5, &[1, 2]);
        says(&leaders, 2, 7, 5, &[2]);
        assert_eq!(heard(&leaders, 7), Some((2, 5, 1)));
    }

    #[tokio::test(start_paused = true)]
    async fn a_new_leader_takes_over_who_is_in_sync_until_they_had_time_to_catch_up() {
        let (leaders, lag) = (Leaders::default(), Duration::from_secs(30));
        let taken_over = |term| leaders.inherited_in_sync(RaftGroupId(7), term, set(&[1, 2, 3, 4]), lag);
        assert_eq!(taken_over(4), set(&[1, 2, 3, 4]), "the first leader");
        says(&leaders, 2, 7, 5, &[1, 2, 3]);
        leaders.note_leader(RaftGroupId(7), 6, BrokerId(1));
        assert_eq!(heard(&leaders, 7), Some((1, 6, 3)));
        assert_eq!(taken_over(6), set(&[1, 2, 3]));
        says(&leaders, 1, 7, 6, &[1]);
        tokio::time::advance(lag).await;
        assert_eq!(taken_over(6), set(&[1, 2, 3]), "as it was found");
        tokio::time::advance(Duration::from_millis(1)).await;
        assert_eq!(taken_over(6), set(&[]));
    }

    #[test]
    fn a_change_of_members_arrives_as_the_leader_sees_it() {
        let leaders = Leaders::default();
        let of_members = |leaders: &Leaders| leaders.of(RaftGroupId(7)).and_then(|lead| lead.members);
        let joint = Members { voters: vec![set(&[1]), set(&[1, 2, 3])], learners: set(&[9]), committed: false };
        says_with(&leaders, 1, 7, 5, &[1], joint.clone());
        assert_eq!(of_members(&leaders).as_deref(), Some(&joint));
        let done = Members { voters: vec![set(&[1, 2, 3])], learners: set(&[]), committed: true };
        says_with(&leaders, 1, 7, 5, &[1], done.clone());
        assert_eq!(of_members(&leaders).as_deref(), Some(&done));
    }

    #[test]
    fn a_leader_that_no_longer_reports_a_group_stays_known_without_its_members() {
        let leaders = Leaders::default();
        let members = Members { voters: vec![set(&[2])], learners: set(&[]), committed: true };
        let has_members = |group| leaders.of(RaftGroupId(group)).map(|lead| lead.members.is_some());
        says_with(&leaders, 2, 7, 5, &[2], members.clone());
        says_with(&leaders, 1, 8, 5, &[1], members.clone());
        assert_eq!((has_members(7), has_members(8)), (Some(true), Some(true)), "each broker speaks for itself");
        leaders.note_report(BrokerId(2), &gossip(&[], &[]));
        assert_eq!((has_members(7), has_members(8)), (Some(false), Some(true)));
        says_with(&leaders, 2, 7, 5, &[2], members);
        assert_eq!(has_members(7), Some(true));
    }

    #[test]
    fn news_of_many_groups_fit_a_heartbeat() {
        let members = || Members { voters: vec![set(&[1, 2, 3])], learners: set(&[]), committed: true };
        let report = |group| GroupReport {
            group: RaftGroupId(group),
            term: 1 << 40,
            in_sync: (1..=3).map(BrokerId).collect(),
            members: members(),
        };
        let all: Vec<GroupReport> = (0..1000).map(report).collect();
        let readable: Vec<RaftGroupId> = (1000..2000).map(RaftGroupId).collect();
        let bytes = gossip(&all, &readable).len();
        assert!(bytes < peer::MAX_GOSSIP_BYTES / 2, "{bytes}");
    }

    #[test]
    fn a_replica_may_be_read_for_as_long_as_its_broker_says_so() {
        let leaders = Leaders::default();
        let is_readable = |group, at| leaders.is_readable(RaftGroupId(group), BrokerId(at));
        leaders.note_report(BrokerId(2), &gossip(&[], &[RaftGroupId(7), RaftGroupId(8)]));
        assert_eq!((is_readable(7, 2), is_readable(8, 2), is_readable(7, 3)), (true, true, false));
        says(&leaders, 3, 7, 5, &[2, 3]);
        assert_eq!((is_readable(7, 2), is_readable(7, 3)), (true, false), "each broker speaks for itself");
        leaders.note_report(BrokerId(2), &gossip(&[], &[RaftGroupId(8)]));
        assert_eq!((is_readable(7, 2), is_readable(8, 2)), (false, true));
        leaders.note_report(BrokerId(2), &gossip(&[], &[]));
        assert!(!is_readable(8, 2));
    }

    #[test]
    fn older_reports_do_not_replace_a_newer_leader() {
        let leaders = Leaders::default();
        says(&leaders, 1, 7, 4, &[1]);
        leaders.note_leader(RaftGroupId(7), 5, BrokerId(2));
        leaders.note_leader(RaftGroupId(7), 3, BrokerId(3));
        says(&leaders, 1, 7, 4, &[1, 2]);
        assert_eq!(heard(&leaders, 7), Some((2, 5, 1)), "as the leader before said");
        says(&leaders, 2, 7, 5, &[1, 2]);
        assert_eq!(heard(&leaders, 7), Some((2, 5, 2)), "the leader itself tells who keeps up");
    }

    #[test]
    fn news_that_are_none_change_nothing() {
        let leaders = Leaders::default();
        leaders.note_report(BrokerId(2), b"\xff");
        leaders.note_report(BrokerId(2), b"");
        assert_eq!(leaders.of(RaftGroupId(0)), None);
    }
}
