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

/// The fix if a shard has no leader although most of its brokers are online. If disks are lost, the brokers report that.
const NO_MAJORITY: &str = "the replicas normally elect a leader within seconds, or when one of them has caught up; \
                           otherwise too few of them can be trusted or have a working disk with free space, or round \
                           trips between brokers take over 200 ms: see the brokers' logs and docs/troubleshooting.md";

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
    /// The brokers that have a replica.
    pub replicas: &'a [BrokerId],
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
            let (topic, index, replicas) = (topic.name.as_str(), partition.index, &partition.replicas);
            (leader.is_none() || !missing.is_empty()).then_some(UnderReplicated {
                topic,
                index,
                leader,
                replicas,
                missing,
            })
        })
    }

    /// Returns each replica set for which all shards with those members have no leader. The metadata of their
    /// partitions still names the last leader for a few seconds.
    fn offline_replica_sets(&self) -> BTreeSet<BTreeSet<BrokerId>> {
        let sets = |is_offline: bool| -> BTreeSet<BTreeSet<BrokerId>> {
            let shards = self.shards.iter().filter(|it| self.is_leaderless(it) == is_offline);
            shards.map(|shard| shard.members().map(|member| member.id).collect()).collect()
        };
        &sets(true) - &sets(false)
    }

    /// Returns true if a shard that is not lost has no leader. The only broker of a cluster still serves reads after its disk has
    /// failed, so only its metadata counts.
    fn is_leaderless(&self, shard: &Quorum) -> bool {
        let is_alone = self.cluster.brokers.len() + self.cluster.away.len() == 1;
        shard.leader.is_none() && shard.lost_partitions.is_none() && !is_alone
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
        let unexplained = self.cluster.away.iter().filter(|broker| !self.has_reported(broker.id));
        found.extend(unexplained.map(|broker| self.offline_problem(broker)));
        found.extend(self.reported(false));
        found.extend(self.behind());
        found.extend(self.few_controllers());
        found.extend(self.stuck_drains());
        found
    }

    fn leaderless_controller(&self) -> Option<Problem> {
        self.controller.is_none().then(|| Problem {
            what: "the controller has no leader, so the cluster's metadata can't be changed".to_owned(),
            hint: if self.cluster.away.is_empty() {
                "the controller needs a majority of its voters to run, with working disks and round trips of at \
                 most 200 ms"
                    .to_owned()
            } else {
                format!("start the offline brokers{}: the controller needs a majority of its voters", self.ids_away())
            },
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

    /// Returns true if a broker has reported a problem. Its fix replaces the general one, which may be wrong for it.
    fn has_reported(&self, id: BrokerId) -> bool {
        self.reported.iter().any(|it| it.broker == Some(id) && !it.is_notice)
    }

    /// Returns the problems that brokers report, or else their `notices`.
    pub fn reported(&self, notices: bool) -> impl Iterator<Item = Problem> {
        self.reported.iter().filter(move |it| it.is_notice == notices).map(|it| {
            let broker = it.broker.map(|id| format!("broker {id}: ")).unwrap_or_default();
            Problem { what: format!("{broker}{}", it.what), hint: it.hint.clone() }
        })
    }

    /// Returns the names of the partitions whose replicas are all lost.
    pub fn lost_partitions(&self) -> impl Iterator<Item = &str> {
        self.shards.iter().filter_map(|shard| shard.lost_partitions.as_ref()).flatten().map(String::as_str)
    }

    /// Returns the problem of the [lost partitions](Self::lost_partitions), if there are any.
    pub fn lost(&self) -> Option<Problem> {
        let lost: Vec<&str> = self.lost_partitions().collect();
        let names = first_of(&lost);
        // A broker that is drained and offline counts as gone, but it may only have stopped during its drain.
        let (what, fix) = if self.cluster.away.is_empty() {
            let what = format!("the records of {names} are lost: no broker has a replica any more");
            (what, "restore the lost disk and its data directory".to_owned())
        } else {
            let what = format!("no online broker has a replica of {names}");
            (what, format!("start the offline brokers{} with their data directories", self.ids_away()))
        };
        let hint =
            format!("{fix}; if that is impossible, `tidelog cluster accept-loss` recreates these partitions empty");
        (!lost.is_empty()).then_some(Problem { what, hint })
    }

    fn leaderless_partitions(&self) -> Option<Problem> {
        let lost: BTreeSet<&str> = self.lost_partitions().collect();
        let is_lost = |it: &UnderReplicated<'_>| lost.contains(format!("{}-{}", it.topic, it.index).as_str());
        let partitions: Vec<_> = self.under_replicated().filter(|it| it.leader.is_none() && !is_lost(it)).collect();
        let replicas: BTreeSet<&BrokerId> = partitions.iter().flat_map(|it| it.replicas).collect();
        let away = self.cluster.away.iter().filter(|broker| replicas.contains(&broker.id));
        let away: Vec<String> = away.map(|broker| broker.id.to_string()).collect();
        let lacks_majority = |it: &UnderReplicated<'_>| {
            2 * self.cluster.away.iter().filter(|broker| it.replicas.contains(&broker.id)).count() >= it.replicas.len()
        };
        let hint = if !partitions.iter().any(lacks_majority) {
            NO_MAJORITY.to_owned()
        } else if partitions.iter().any(|it| it.replicas.len() > 1) {
            format!("start more of the brokers {}: a majority of the replicas is needed", list(away))
        } else {
            format!("start the offline brokers ({}): these partitions have no other replica", list(away))
        };
        (!partitions.is_empty()).then(|| Problem {
            what: format!("{} no leader, and can't be written or read", partitions_have(partitions.len())),
            hint,
        })
    }

    /// Reports leaderless shards whose brokers are mostly online, while the metadata of their partitions names a leader.
    fn leaderless_shards(&self) -> Option<Problem> {
        let is_away = |id: BrokerId| self.cluster.away.iter().any(|broker| broker.id == id);
        let has_majority =
            |it: &&Quorum| 2 * it.members().filter(|it| is_away(it.id)).count() < it.members().count().max(1);
        let leaderless = self.shards.iter().filter(|it| self.is_leaderless(it));
        let ids: Vec<String> = leaderless.filter(has_majority).map(|shard| shard.group.to_string()).collect();
        let is_reported = self.under_replicated().any(|partition| partition.leader.is_none());
        (!ids.is_empty() && !is_reported).then(|| Problem {
            what: format!("the shards {} have no leader: any partitions in them can't be written or read", list(ids)),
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
            (false, true) if self.under_replicated().any(|partition| partition.replicas == [*id]) => {
                "restart it with its data directory, which has the only replica of some partitions; if that is gone, see \
                 \"Lost partitions\" in docs/clusters.md"
                    .to_owned()
            }
            (false, true) => format!(
                "restart it; if its disk or its machine is gone, start it with an empty data directory, --node-id {id}, and \
                 --cluster or --join; or, if there are enough other brokers for its replicas, run \
                 `tidelog cluster drain {id} --wait` and then `tidelog cluster remove {id}`"
            ),
        };
        Problem { what: format!("broker {id} ({address}) is offline"), hint }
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
        let problem = |(id, count): (BrokerId, usize)| {
            Problem {
            what: format!("broker {id} is behind on {}", partitions(count)),
            hint: if self.has_reported(id) {
                "see its other problem"
            } else if self.controller.is_none() {
                "check that it runs: the controller can't mark a broker as offline until it has a leader"
            } else {
                "if it runs, it catches up automatically; if the lag of its shards does not shrink, read the broker's log"
            }
            .to_owned(),
        }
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
mod tests;
