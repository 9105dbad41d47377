//! Diagnoses a cluster's problems, each with a suggested fix. The diagnosis is a pure function of the cluster's
//! description.

use std::collections::{BTreeMap, BTreeSet};

use client::{BrokerProblem, Client, ClientError, Cluster, ClusterBroker, Quorum, Topic};
use model::BrokerId;

/// The number of controller voters in a cluster with at least this many brokers. The controller adds voters
/// automatically. `VOTERS` in `crates/cluster/controller/src/plan/controllers.rs` must have the same value.
const ENOUGH_CONTROLLERS: usize = 3;

/// The maximum number of topics or partitions that a problem names.
const MAX_NAMES: usize = 10;

/// The fix if a shard has no leader although no broker is offline.
const NO_MAJORITY: &str = "the replicas normally elect a leader within seconds; otherwise too few of them can be \
                           trusted, as after corruption, or round trips between brokers take over 200 ms: see the \
                           brokers' logs and docs/troubleshooting.md; if most disks are lost, see \
                           `tidelog repair --help` for --lost-brokers";

/// The fix if the brokers that are offline can't come back.
const LOST_DISKS: &str = "if their disks are lost, see `tidelog repair --help` for --lost-brokers";

/// The state of the cluster, as its brokers describe it.
pub struct ClusterState {
    /// The brokers: those that serve, and those that are offline.
    pub cluster: Cluster,
    /// All topics, by name.
    pub topics: Vec<Topic>,
    /// `None` if the controller has no leader.
    pub controller: Option<Quorum>,
    /// The Raft groups of the partitions.
    pub shards: Vec<Quorum>,
    /// The brokers that get no replicas.
    pub drained: Vec<BrokerId>,
    /// The problems that brokers report about themselves.
    pub reported: Vec<BrokerProblem>,
}

/// A problem and its fix.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// The problem.
    pub what: String,
    /// Its fix.
    pub hint: String,
}

/// A partition without a leader, or with replicas that are not in sync.
pub struct UnderReplicated<'a> {
    /// The topic's name.
    pub topic: &'a str,
    /// The partition's index.
    pub index: i32,
    /// The leader. `None` during an election.
    pub leader: Option<BrokerId>,
    /// The brokers whose replicas are not in sync.
    pub missing: Vec<BrokerId>,
}

impl ClusterState {
    /// Asks the cluster for its whole state.
    ///
    /// # Errors
    /// Returns the cluster's error.
    pub async fn fetch(client: &Client) -> Result<Self, ClientError> {
        let (cluster, topics, controller, shards, drained, reported) = tokio::try_join!(
            client.describe_cluster(),
            client.known_topics(),
            client.controller(),
            client.shards(),
            client.drained_brokers(),
            client.problems(),
        )?;
        Ok(ClusterState { cluster, topics, controller, shards, drained, reported })
    }

    /// Returns the partitions without a leader, and those with replicas that are not in sync.
    pub fn under_replicated(&self) -> impl Iterator<Item = UnderReplicated<'_>> {
        let partitions = self.topics.iter().flat_map(|topic| topic.partitions.iter().map(move |it| (topic, it)));
        let offline = self.offline_replica_sets();
        partitions.filter_map(move |(topic, partition)| {
            let is_missing = |id: &BrokerId| !partition.in_sync.contains(id);
            let missing: Vec<BrokerId> = partition.replicas.iter().copied().filter(is_missing).collect();
            let leader = partition.leader.filter(|_| !offline.contains(&partition.replicas.iter().copied().collect()));
            let (topic, index) = (topic.name.as_str(), partition.index);
            (leader.is_none() || !missing.is_empty()).then_some(UnderReplicated { topic, index, leader, missing })
        })
    }

    /// Returns each replica set for which all shards with those members have no leader. The metadata of their
    /// partitions still names the last leader for a few seconds.
    fn offline_replica_sets(&self) -> BTreeSet<BTreeSet<BrokerId>> {
        let sets = |is_offline: bool| -> BTreeSet<BTreeSet<BrokerId>> {
            let shards =
                self.shards.iter().filter(|it| (it.leader.is_none() && it.lost_partitions.is_none()) == is_offline);
            shards.map(|shard| shard.members().map(|member| member.id).collect()).collect()
        };
        &sets(true) - &sets(false)
    }

    /// Returns all brokers sorted by id, each with a flag that is true if the broker is online.
    pub fn brokers(&self) -> Vec<(&ClusterBroker, bool)> {
        let there = self.cluster.brokers.iter().map(|broker| (broker, true));
        let mut all: Vec<_> = there.chain(self.cluster.away.iter().map(|broker| (broker, false))).collect();
        all.sort_by_key(|(broker, _)| broker.id);
        all
    }

    /// Returns the number of shards that a broker leads, and the number in which it has a replica.
    pub fn load(&self, id: BrokerId) -> (usize, usize) {
        let led = self.shards.iter().filter(|shard| shard.leader == Some(id)).count();
        let carried = self.shards.iter().filter(|shard| shard.members().any(|member| member.id == id)).count();
        (led, carried)
    }

    /// Returns true if a broker votes in the controller's group. Returns `None` if the controller has no leader.
    pub fn votes(&self, id: BrokerId) -> Option<bool> {
        self.controller.as_ref().map(|group| group.voters.iter().any(|voter| voter.id == id))
    }

    /// Returns the number of Raft groups that a broker belongs to: its shards, plus the controller's group if the
    /// broker is a voter. If the controller has no leader, its voters are unknown, so the controller's group is counted
    /// too.
    pub fn count_groups(&self, id: BrokerId) -> usize {
        self.load(id).1 + usize::from(self.votes(id) != Some(false))
    }

    /// Returns all problems, the worst first.
    pub fn problems(&self) -> Vec<Problem> {
        let mut found: Vec<Problem> = self.leaderless_controller().into_iter().collect();
        found.extend(self.lost());
        found.extend(self.leaderless_partitions());
        found.extend(self.leaderless_shards());
        found.extend(self.cluster.away.iter().map(|broker| self.offline_problem(broker)));
        found.extend(self.reported(false));
        found.extend(self.behind());
        found.extend(self.few_controllers());
        found.extend(self.stuck_drains());
        found
    }

    fn leaderless_controller(&self) -> Option<Problem> {
        let reach = if self.cluster.away.is_empty() { ", with round trips of at most 200 ms" } else { "" };
        self.controller.is_none().then(|| Problem {
            what: "the controller has no leader, so the cluster's metadata can't be changed".to_owned(),
            hint: format!(
                "start the offline brokers{}: the controller needs a majority of its voters{reach}; {LOST_DISKS}",
                self.ids_away()
            ),
        })
    }

    /// Returns the notices: conditions that deserve attention, although they cause no failures.
    pub fn notices(&self) -> Vec<Problem> {
        self.reported(true).chain(self.two_replicas()).collect()
    }

    /// Reports topics with two replicas. Kafka users expect these to survive the loss of one replica, but Raft needs
    /// both.
    fn two_replicas(&self) -> Option<Problem> {
        let has_two = |topic: &&Topic| topic.partitions.iter().any(|partition| partition.replicas.len() == 2);
        let names: Vec<&str> = self.topics.iter().filter(has_two).map(|topic| topic.name.as_str()).collect();
        (!names.is_empty()).then(|| Problem {
            what: format!("topics with two replicas go offline if either of their brokers stops: {}", first_of(&names)),
            hint: "with two replicas, both are needed for a majority: add a third with \
                     `tidelog cluster replicate`, and create new topics with three"
                .to_owned(),
        })
    }

    fn reported(&self, notices: bool) -> impl Iterator<Item = Problem> {
        self.reported.iter().filter(move |it| it.is_notice == notices).map(|it| {
            let broker = it.broker.map(|id| format!("broker {id}: ")).unwrap_or_default();
            Problem { what: format!("{broker}{}", it.what), hint: it.hint.clone() }
        })
    }

    /// Returns the names of the partitions whose replicas are all lost.
    pub fn lost_partitions(&self) -> impl Iterator<Item = &str> {
        self.shards.iter().filter_map(|shard| shard.lost_partitions.as_ref()).flatten().map(String::as_str)
    }

    fn lost(&self) -> Option<Problem> {
        let lost: Vec<&str> = self.lost_partitions().collect();
        (!lost.is_empty()).then(|| Problem {
            what: format!("the records of {} are lost: no broker has a replica any more", first_of(&lost)),
            hint: "restore the lost disk and its data directory; if that is impossible, `tidelog cluster accept-loss` \
                 recreates these partitions empty"
                .to_owned(),
        })
    }

    fn leaderless_partitions(&self) -> Option<Problem> {
        let lost: BTreeSet<&str> = self.lost_partitions().collect();
        let is_lost = |it: &UnderReplicated<'_>| lost.contains(format!("{}-{}", it.topic, it.index).as_str());
        let partitions = self.under_replicated().filter(|it| it.leader.is_none() && !is_lost(it));
        let (mut count, mut missing) = (0, BTreeSet::new());
        for partition in partitions {
            count += 1;
            missing.extend(partition.missing);
        }
        let away = self.cluster.away.iter().filter(|broker| missing.contains(&broker.id));
        let away: Vec<String> = away.map(|broker| broker.id.to_string()).collect();
        let hint = if away.is_empty() {
            NO_MAJORITY.to_owned()
        } else {
            format!("start more of the brokers {}: a majority of the replicas is needed; {LOST_DISKS}", list(away))
        };
        (count > 0).then(|| Problem {
            what: format!("{} no leader, and can't be written or read", partitions_have(count)),
            hint,
        })
    }

    /// Reports leaderless shards while the metadata of their partitions still names a leader.
    fn leaderless_shards(&self) -> Option<Problem> {
        let leaderless = self.shards.iter().filter(|it| it.leader.is_none() && it.lost_partitions.is_none());
        let ids: Vec<String> = leaderless.map(|shard| shard.group.to_string()).collect();
        let is_reported = self.under_replicated().any(|partition| partition.leader.is_none());
        (!ids.is_empty() && self.cluster.away.is_empty() && !is_reported).then(|| Problem {
            what: format!("the shards {} have no leader: their partitions can't be written or read", list(ids)),
            hint: NO_MAJORITY.to_owned(),
        })
    }

    fn offline_problem(&self, broker: &ClusterBroker) -> Problem {
        let ClusterBroker { id, address, .. } = broker;
        let hint = match (self.drained.contains(id), self.count_groups(*id) > 0) {
            (_, false) => {
                format!(
                    "it has no replicas: restart it, or run `tidelog cluster remove {id}` if it is permanently gone"
                )
            }
            (true, true) => format!("it is being drained: once it has no replicas, run `tidelog cluster remove {id}`"),
            (false, true) if !self.can_drain(*id) => {
                "restart it; if its disk or its machine is gone, start it with the same node.id and an empty data directory"
                    .to_owned()
            }
            (false, true) => format!(
                "restart it; if it is permanently gone, run `tidelog cluster drain {id}` and then `tidelog cluster \
                 remove {id}`"
            ),
        };
        Problem { what: format!("broker {id} ({address}) is offline"), hint }
    }

    /// Returns true if there are enough other brokers to take over a broker's replicas.
    fn can_drain(&self, id: BrokerId) -> bool {
        let others = self.brokers().into_iter().filter(|(it, _)| it.id != id && !self.drained.contains(&it.id)).count();
        self.topics.iter().flat_map(|topic| &topic.partitions).all(|partition| partition.replicas.len() <= others)
    }

    /// Reports live brokers whose replicas are behind.
    fn behind(&self) -> Vec<Problem> {
        let mut counts: BTreeMap<BrokerId, usize> = BTreeMap::new();
        for partition in self.under_replicated().filter(|partition| partition.leader.is_some()) {
            for id in partition.missing {
                *counts.entry(id).or_default() += 1;
            }
        }
        let is_there = |id: &BrokerId| self.cluster.brokers.iter().any(|broker| broker.id == *id);
        let behind = counts.into_iter().filter(|(id, _)| is_there(id));
        let problem = |(id, count): (BrokerId, usize)| Problem {
            what: format!("broker {id} is behind on {}", partitions(count)),
            hint: "it catches up automatically; if the lag of its shards does not shrink, read the broker's log"
                .to_owned(),
        };
        behind.map(problem).collect()
    }

    fn few_controllers(&self) -> Option<Problem> {
        let voters = self.controller.as_ref()?.voters.len();
        let available = self.cluster.brokers.iter().filter(|broker| !self.drained.contains(&broker.id)).count();
        (voters < ENOUGH_CONTROLLERS && available >= ENOUGH_CONTROLLERS).then(|| Problem {
            what: format!("the controller has only {voters} of {ENOUGH_CONTROLLERS} voters"),
            hint: "the cluster adds more within seconds; if not, read the log of the controller's leader".to_owned(),
        })
    }

    /// Reports drained brokers whose replicas no other broker can take over.
    fn stuck_drains(&self) -> Vec<Problem> {
        let stuck = self.drained.iter().filter(|id| !self.has_successors(**id));
        let problem = |id: &BrokerId| Problem {
            what: format!("broker {id} is drained, but there are too few other brokers to take over its replicas"),
            hint: format!("add a broker (`tidelog cluster add`), or cancel the drain (`tidelog cluster undrain {id}`)"),
        };
        stuck.map(problem).collect()
    }

    /// Returns true if every partition on a broker has enough other, undrained brokers for all its replicas. Offline
    /// brokers are counted too.
    pub fn has_successors(&self, id: BrokerId) -> bool {
        let is_available = |broker: &&ClusterBroker| broker.id != id && !self.drained.contains(&broker.id);
        let available = self.cluster.brokers.iter().chain(&self.cluster.away).filter(is_available).count();
        let partitions = self.topics.iter().flat_map(|topic| &topic.partitions);
        partitions.filter(|it| it.replicas.contains(&id)).all(|it| it.replicas.len() <= available)
    }

    /// Returns the ids of the offline brokers, formatted as ` (1, 2)` for use within a sentence. Returns an empty
    /// string if no broker is offline.
    pub fn ids_away(&self) -> String {
        let ids: Vec<String> = self.cluster.away.iter().map(|broker| broker.id.to_string()).collect();
        if ids.is_empty() { String::new() } else { format!(" ({})", list(ids)) }
    }
}

fn list(ids: impl IntoIterator<Item = String>) -> String {
    ids.into_iter().collect::<Vec<_>>().join(", ")
}

/// Lists the first names, and counts the rest.
fn first_of(names: &[&str]) -> String {
    match names.split_at_checked(MAX_NAMES) {
        Some((first, rest)) if !rest.is_empty() => format!("{} and {} more", first.join(", "), rest.len()),
        _ => names.join(", "),
    }
}

fn partitions(count: usize) -> String {
    if count == 1 { "1 partition".to_owned() } else { format!("{count} partitions") }
}

fn partitions_have(count: usize) -> String {
    format!("{} {}", partitions(count), if count == 1 { "has" } else { "have" })
}

#[cfg(test)]
mod tests {
    use client::{Partition, QuorumMember};
    use model::TopicId;

    use super::*;

    fn broker(id: i32) -> ClusterBroker {
        ClusterBroker { id: BrokerId(id), address: format!("host-{id}:9092").parse().unwrap(), rack: None }
    }

    fn ids(ids: &[i32]) -> Vec<BrokerId> {
        ids.iter().copied().map(BrokerId).collect()
    }

    fn group(group: i32, voters: &[i32]) -> Quorum {
        let member = |id: BrokerId| QuorumMember { id, lag: Some(0), caught_up_ms: Some(1) };
        let voters: Vec<QuorumMember> = ids(voters).into_iter().map(member).collect();
        Quorum { group, leader: Some(BrokerId(1)), term: 1, voters, observers: Vec::new(), lost_partitions: None }
    }

    /// A cluster of three brokers, and a topic with replicas on all of them.
    fn healthy() -> ClusterState {
        let partition = |index| Partition {
            index,
            leader: Some(BrokerId(1)),
            leader_epoch: 0,
            replicas: ids(&[1, 2, 3]),
            in_sync: ids(&[1, 2, 3]),
        };
        let topic = Topic {
            name: "orders".to_owned(),
            id: TopicId::NIL,
            is_internal: false,
            partitions: (0..2).map(partition).collect(),
        };
        let cluster = Cluster {
            id: "c".to_owned(),
            controller: Some(BrokerId(1)),
            brokers: (1..=3).map(broker).collect(),
            away: Vec::new(),
            features: Vec::new(),
        };
        let controller = Some(group(0, &[1, 2, 3]));
        ClusterState {
            cluster,
            topics: vec![topic],
            controller,
            shards: vec![group(1, &[1, 2, 3])],
            drained: Vec::new(),
            reported: Vec::new(),
        }
    }

    fn whats(state: &ClusterState) -> Vec<String> {
        state.problems().into_iter().map(|problem| problem.what).collect()
    }

    #[test]
    fn nothing_is_wrong_with_a_healthy_cluster() {
        assert_eq!(healthy().problems(), []);
    }

    #[test]
    fn an_offline_broker_is_one_problem_whatever_it_hosts() {
        let mut state = healthy();
        state.cluster.away.push(state.cluster.brokers.pop().unwrap());
        state.topics[0].partitions.iter_mut().for_each(|partition| partition.in_sync = ids(&[1, 2]));
        assert_eq!(whats(&state), ["broker 3 (host-3:9092) is offline"]);
        assert!(state.problems()[0].hint.ends_with("the same node.id and an empty data directory"));
        state.cluster.brokers.push(broker(4));
        let hint = &state.problems()[0].hint;
        assert!(hint.starts_with("restart it; if it is permanently gone, run `tidelog cluster drain 3`"), "{hint}");
        state.drained = ids(&[3]);
        assert!(state.problems()[0].hint.starts_with("it is being drained"));
        (state.controller, state.shards) = (Some(group(0, &[1, 2])), vec![]);
        assert!(state.problems()[0].hint.ends_with("run `tidelog cluster remove 3` if it is permanently gone"));
    }

    #[test]
    fn a_leaderless_shard_is_reported_once_though_clients_know_of_an_old_leader() {
        let mut state = healthy();
        state.shards[0].leader = None;
        assert_eq!(whats(&state), ["2 partitions have no leader, and can't be written or read"]);
        state.shards.push(group(2, &[1, 2, 3])); // the partitions may be in either shard
        assert_eq!(whats(&state), ["the shards 1 have no leader: their partitions can't be written or read"]);
        state.topics[0].partitions.iter_mut().for_each(|partition| partition.leader = None);
        assert_eq!(whats(&state), ["2 partitions have no leader, and can't be written or read"]);
        assert_eq!(state.problems()[0].hint, NO_MAJORITY);
    }

    #[test]
    fn lost_partitions_are_listed_with_the_command_that_accepts_the_loss() {
        let mut state = healthy();
        (state.shards[0].leader, state.shards[0].lost_partitions) = (None, Some(vec!["orders-1".to_owned()]));
        state.topics[0].partitions[1].leader = None;
        assert_eq!(whats(&state), ["the records of orders-1 are lost: no broker has a replica any more"]);
        assert!(state.problems()[0].hint.contains("`tidelog cluster accept-loss`"));
        state.topics[0].partitions[1].leader = Some(BrokerId(3)); // clients still know of an old leader
        assert_eq!(whats(&state).len(), 1);
        state.shards[0].lost_partitions = Some(Vec::new());
        assert_eq!(state.problems(), [], "an empty shard is replaced by itself");
    }

    #[test]
    fn a_broker_reports_its_own_problems_and_notices_are_not_problems() {
        let mut state = healthy();
        let reported = |broker, what: &str, is_notice| BrokerProblem {
            broker,
            what: what.to_owned(),
            hint: "do it".to_owned(),
            is_notice,
        };
        state.reported =
            vec![reported(Some(BrokerId(2)), "the disk is full", false), reported(None, "they differ", true)];
        assert_eq!(whats(&state), ["broker 2: the disk is full"]);
        assert_eq!(state.notices(), [Problem { what: "they differ".to_owned(), hint: "do it".to_owned() }]);
    }

    #[test]
    fn a_topic_with_two_replicas_is_a_notice() {
        let mut state = healthy();
        assert_eq!(state.notices(), []);
        let partition = &mut state.topics[0].partitions[1];
        (partition.replicas, partition.in_sync) = (ids(&[1, 2]), ids(&[1, 2]));
        assert_eq!(state.problems(), []);
        assert!(state.notices()[0].what.ends_with("if either of their brokers stops: orders"));
    }

    #[test]
    fn a_lagging_broker_is_distinguished_from_an_offline_one() {
        let mut state = healthy();
        state.topics[0].partitions[0].in_sync = ids(&[1, 2]);
        assert_eq!(whats(&state), ["broker 3 is behind on 1 partition"]);
    }

    #[test]
    fn unavailability_is_reported_first() {
        let mut state = healthy();
        state.controller = None;
        state.cluster.away = state.cluster.brokers.split_off(1);
        for partition in &mut state.topics[0].partitions {
            (partition.leader, partition.in_sync) = (None, Vec::new());
        }
        let problems = state.problems();
        assert_eq!(
            problems[0].hint,
            format!("start the offline brokers (2, 3): the controller needs a majority of its voters; {LOST_DISKS}")
        );
        assert_eq!(problems[1].what, "2 partitions have no leader, and can't be written or read");
        assert_eq!(
            problems[1].hint,
            format!("start more of the brokers 2, 3: a majority of the replicas is needed; {LOST_DISKS}")
        );
        assert_eq!(problems.len(), 4);
    }

    #[test]
    fn a_stuck_drain_and_a_controller_that_has_not_grown_are_reported() {
        let mut state = healthy();
        state.drained = ids(&[3]);
        assert_eq!(
            whats(&state),
            ["broker 3 is drained, but there are too few other brokers to take over its replicas"]
        );
        state.cluster.away.push(broker(4));
        assert_eq!(whats(&state), ["broker 4 (host-4:9092) is offline"]);
        state.cluster.brokers.append(&mut state.cluster.away);
        assert_eq!(state.problems(), []);
        state.shards = vec![group(1, &[1, 2, 3, 4])]; // broker 4 is taking over from broker 3
        assert_eq!(state.problems(), []);
        state.controller = Some(group(0, &[1]));
        assert_eq!(whats(&state), ["the controller has only 1 of 3 voters"]);
    }
}
