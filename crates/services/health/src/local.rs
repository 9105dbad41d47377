//! The problems of this broker.

use std::path::Path;
use std::sync::Arc;

use access::is_invalid_now;
use config::ClusterTls;
use model::{BrokerId, has_majority};
use node::{Effect, Problem, read_certificate};

use crate::service::Health;

/// The fix if the brokers that are offline can't come back.
const LOST_DISKS: &str = "if their disks are lost, see `tidelog repair --help` for --lost-brokers";

impl Health {
    /// Returns true if the controller or a shard, with replicas on several brokers, has no majority of the `live` ones without this one.
    pub fn is_needed_for_majority(&self, live: &[BrokerId]) -> bool {
        let image = self.image();
        let mut groups = image.shards().map(|shard| &shard.members[..]).chain([image.controllers()]);
        groups.any(|members| {
            let is_other = |id: &BrokerId| *id != self.id() && live.contains(id);
            members.len() > 1 && members.contains(&self.id()) && !has_majority(members, is_other)
        })
    }

    /// Returns the reasons why clients can't use this broker, or can use it only in part. The worst problem comes
    /// first.
    pub async fn problems(self: &Arc<Self>) -> Vec<Problem> {
        let mut found = self.problems_with_others();
        found.extend(self.problems_of_replicas());
        found.extend(self.conflicts().into_iter().filter(|(id, _)| *id == self.id()).map(|(_, problem)| problem));
        found.extend(self.catch_up.problem(self).await);
        found.extend(self.local_problems().await);
        found.sort_by_key(|problem| problem.effect as u8);
        found
    }

    /// Returns the problems that only this broker can see. Excludes offline brokers and leaderless shards, which other
    /// brokers can see for themselves.
    pub(crate) async fn local_problems(&self) -> Vec<Problem> {
        let mut found: Vec<Problem> = self.slow_disk().into_iter().chain(self.problems_of_disk()).collect();
        found.extend(self.missed_changes());
        found.extend(self.rejected_writes());
        found.extend(self.open_access());
        found.extend(self.invalid_certificates().await);
        found.extend(self.missing_token_keys());
        found.extend(self.maintenance.problems_of_files());
        found.extend(self.disabled_compaction());
        found.extend(self.partitions.failed_reads.problem(self));
        found.extend(self.maintenance.corruption());
        found.extend(self.maintenance.problems_of_bucket());
        found.extend(self.problems_of_mirrors());
        found.extend(self.crashes.problem());
        found
    }

    /// Returns a notice for each mirror with problems. They do not keep clients from using this broker.
    fn problems_of_mirrors(&self) -> impl Iterator<Item = Problem> {
        self.mirrors.metrics().into_iter().filter_map(|mirror| {
            let name = &mirror.name;
            let stopped = mirror.topics.iter().find(|topic| topic.stopped > 0);
            let what = match stopped {
                Some(topic) => format!("the mirror {name} has stopped copying partitions of {}", topic.name),
                None => format!("the mirror {name} has a problem: {}", mirror.problems.first()?.split(';').next()?),
            };
            Some(Problem::new(Effect::Notice, what, format!("`tidelog mirror status {name}` shows the fix")))
        })
    }

    fn problems_with_others(&self) -> Vec<Problem> {
        let mut found = Vec::new();
        let image = self.image();
        if self.stop.is_requested() {
            found.push(Problem::down("the broker is stopping", "start it again"));
        }
        if let Some((what, fix)) = self.removal() {
            found.push(Problem::down(what, fix));
        } else if self.is_cut_off(&image) {
            let what = "this broker reaches fewer than half of the other voters";
            found.push(Problem::down(what, format!("check the network and their logs; {LOST_DISKS}")));
            found.extend(self.link_problems().into_values());
        } else if self.controller.leader().is_none() {
            let hint = "an election is in progress, or a majority is offline: `tidelog cluster status` shows which";
            found.push(Problem::down("the controller has no leader", hint));
        }
        if image.broker(self.id()).is_some_and(|broker| broker.fenced) {
            let hint = "it is unfenced when its heartbeats arrive again; otherwise check the network";
            found.push(Problem::down("the cluster has fenced this broker as unresponsive", hint));
        }
        found
    }

    fn problems_of_replicas(&self) -> Vec<Problem> {
        let mut found = Vec::new();
        let image = self.image();
        let shards = self.shards.load();
        let here = image.shards().filter(|shard| shard.members.contains(&self.id()));
        let (served, others): (Vec<_>, Vec<_>) = here.partition(|shard| shards.contains_key(&shard.id));
        let leaderless = served.iter().filter(|shard| !shards[&shard.id].status.borrow().ready);
        let partitions: u32 = leaderless.clone().map(|shard| shard.partitions).sum();
        if partitions > 0 {
            let count = leaderless.count();
            let all = served.len();
            let what =
                format!("this broker follows no leader in {count} of its {all} shards, with {partitions} partitions");
            // Clients must still be sent here for the other shards.
            let effect = if count == all { Effect::Down } else { Effect::Limited };
            found.push(Problem::new(effect, what, "see its other problems, and `tidelog cluster status`"));
        }
        let partitions: u32 = others.iter().map(|shard| shard.partitions).sum();
        if partitions > 0 {
            let what = format!("{partitions} partitions are corrupt on this broker, or not copied yet");
            found.push(Problem::limited(what, "read the broker's log"));
        }
        found
    }

    /// Returns a notice if a topic asks for compaction, and this broker's settings turn it off. Kafka allows that too.
    fn disabled_compaction(&self) -> Option<Problem> {
        let config = self.config();
        let image = self.image();
        if config.log_cleaner_enable() && config.log_cleaner_threads() > 0 {
            return None;
        }
        let topic = image.topics().find(|topic| self.topics.settings(topic).config.cleanup_policy.compact)?;
        let what = format!("compaction is off, so {} and other compacted topics grow without a limit", topic.name);
        Some(Problem::new(Effect::Notice, what, "set log.cleaner.enable=true, and log.cleaner.threads to 1 or more"))
    }

    fn rejected_writes(&self) -> Option<Problem> {
        let shards = self.shards.load();
        let unexplained = shards.iter().filter(|(id, _)| !self.maintenance.has_problem_of_files(**id));
        let health = unexplained.map(|(_, here)| here.shard.health()).find(|health| !health.accepts_writes())?;
        let hint = if health.has_failed() {
            "fix the cause, and restart the broker"
        } else {
            "fix the cause; the broker retries automatically"
        };
        Some(Problem::limited(format!("partition logs can't be written: {}", health.reason()), hint))
    }

    fn problems_of_disk(&self) -> Option<Problem> {
        if let Some(loss) = self.lost_directory() {
            return Some(Problem::down(loss, node::LOST_DIRECTORY_FIX));
        }
        if self.journal.failed() {
            let what = "the disk has failed and accepts no writes";
            return Some(Problem::down(what, "repair it and restart the broker"));
        }
        if let Some(error) = self.journal.file_error() {
            let what = format!("the journal can't make its next file, so produce requests are rejected: {error}");
            return Some(Problem::limited(what, "fix the cause; the broker retries automatically"));
        }
        if self.disk_space.is_full() {
            let what = "the disk is full; produce requests are rejected until there is free space";
            return Some(Problem::limited(what, "delete topics or records, or enlarge the disk"));
        }
        self.journal_limit.is_full().then(|| {
            let what = "the journal is full; produce requests are rejected until a checkpoint frees it";
            Problem::limited(what, "fix this broker's other problems; if it has none, its disk is too slow")
        })
    }

    /// Makes the broker unready even if other mechanisms work, so that a rolling restart stops here.
    fn missing_token_keys(&self) -> impl Iterator<Item = Problem> {
        self.access.listeners.iter().filter_map(|listener| {
            let reason = listener.missing_token_keys()?;
            let what = format!("listener {} has no keys for OAUTHBEARER tokens ({reason})", listener.name);
            let hint = "check sasl.oauthbearer.jwks.endpoint.url and the identity provider; the broker retries";
            Some(Problem::down(what, hint))
        })
    }

    /// Returns the certificates that are not valid now. Clients and brokers reject them.
    async fn invalid_certificates(&self) -> Vec<Problem> {
        let config = self.config();
        let now_ms = self.env.clock.now_ms();
        let mut found = Vec::new();
        let mut usable = self.access.listeners.len();
        for listener in &self.access.listeners {
            if let Some(file) = listener.expired_certificate(&config, now_ms).await {
                usable -= 1;
                let what = format!("the certificate of listener {} in {file} is not valid now", listener.name);
                found.push(Problem::limited(
                    what,
                    "renew it, or correct the clock: new connections use it a second later",
                ));
            }
        }
        if usable == 0 {
            found.iter_mut().for_each(|problem| problem.effect = Effect::Down);
        }
        if let Some(ClusterTls::Files(files)) = config.cluster_config().and_then(|cluster| cluster.tls.as_ref()) {
            let (disk, path) = (self.env.disk.clone(), files.chain.clone());
            let chain = self.env.blocking(move || read_certificate(&*disk, Path::new(&path))).await;
            if let Some(file) = chain.ok().filter(|chain| is_invalid_now(chain, now_ms)) {
                let what = format!("the certificate of the cluster port in {} is not valid now", file.name);
                found.push(Problem::limited(
                    what,
                    "renew it, or correct the clock: other brokers reject new connections",
                ));
            }
        }
        found
    }
}
