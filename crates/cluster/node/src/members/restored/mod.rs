//! Starts the replicas of a data directory that was restored from a backup, the controller's included.
//!
//! A restored replica has forgotten entries that it acknowledged. Together with a lagging replica, it could elect a leader
//! that lacks them. So it does not start immediately. It first collects a [`LogReport`] from every voter of its Raft
//! group, and [`decide`]s:
//!
//! * If the running replicas are a majority, it discards its data and [rejoins](crate::members::rejoin) as a new replica.
//! * If they are not, the group has *halted*: it can't commit anything without a restored replica. The restored replicas
//!   then start with their own logs, but only once the newest log of all voters is certain to win the election.
//! * If a voter has not reported, that voter may have the newest log. So the replica must not start with its own log.
//!
//! A replica that is [in doubt](crate::members::power_loss) is treated as a restored one.
//!
//! A restore writes the marker file `tidelog.restored`, which applies to the whole directory. Once the controller runs,
//! that file is replaced by a marker file (a *mark*) for each shard. Even a shard that is newer than the backup gets a
//! mark, because this broker may have acknowledged its entries.

mod decision;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use controller::{ClusterImage, Controller};
use disk::Disk;
use futures::future::join_all;
use journal::Journal;
use model::{BrokerId, HostPort, Mutex, RaftGroupId};
use raft::{LogSummary, MemberId};
use shard::{distrust, trust};
use tokio::time::{Instant, sleep, timeout};

pub(crate) use decision::Decision;
use decision::{Halt, LogReport, Member, Role, decide};

use crate::calls::kinds;
use crate::calls::links::Links;
use crate::directory::{checkpointed, group_dir};
use crate::host::env::Env;
use crate::leadership::report::{decode_groups, encode_groups};
use crate::members::untrusted::Reason;
use crate::node::Node;

/// The content of the marker file of a restored replica. It is stored on disk and compared at the next start, so it
/// must not change.
pub(crate) const RESTORED: &str = "the data directory was restored from a backup";

/// The maximum time for a broker to report.
const REPORT_TIMEOUT: Duration = Duration::from_secs(1);

/// The time that a replica waits before it starts, so that the other restored replicas also see that the group has halted.
/// A replica that misses the halt rejoins, and copies all its data again.
const START_DELAY: Duration = Duration::from_millis(1500);

/// The grace period after a halt. During it, a replica waits instead of rejoining, for example when a report is
/// missing.
const HALT_GRACE: Duration = Duration::from_secs(10);

/// The pause between two attempts to get the newest cluster image.
const REFRESH_BACKOFF: Duration = Duration::from_millis(200);

fn directory_marker(dir: &Path) -> PathBuf {
    dir.join("tidelog.restored")
}

/// Records that all replicas in a directory are restored ones.
pub(crate) fn mark_directory(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    disk::replace(disk, &directory_marker(dir), b"")
}

/// Returns true if the directory still has `tidelog.restored`, which means that the controller's replica was restored.
pub(crate) fn is_marked(disk: &dyn Disk, dir: &Path) -> io::Result<bool> {
    disk.exists(&directory_marker(dir))
}

/// Replaces the directory's marker by a mark for each shard. Call this once the broker is registered.
pub(crate) async fn mark_shards(disk: &dyn Disk, dir: &Path, links: &Links, controller: &Controller) -> io::Result<()> {
    if !is_marked(disk, dir)? {
        return Ok(());
    }
    if links.peers().is_some() {
        while controller.refresh().await.is_err() {
            sleep(REFRESH_BACKOFF).await;
        }
        // Mark even the shards that the image assigns to other brokers: their Raft log may still list this one as a voter.
        controller.image().shards().try_for_each(|shard| distrust(disk, &group_dir(dir, shard.id), RESTORED))?;
    }
    disk.remove_file(&directory_marker(dir))?;
    disk.sync_dir(dir)
}

/// The reports about local replicas that are not running, which this broker sends to its peers.
#[derive(Default)]
pub(crate) struct RestoredReplicas(Mutex<BTreeMap<RaftGroupId, Replica>>);

struct Replica {
    report: LogReport,
    halt: Option<Halt>,
    halted_at: Option<Instant>,
}

impl RestoredReplicas {
    /// Forgets a replica, because it runs or is gone.
    pub(crate) fn remove(&self, group: RaftGroupId) {
        self.0.lock().remove(&group);
    }

    /// Returns true if a replica is marked as restored, but its log is empty.
    pub(crate) fn is_empty(&self, group: RaftGroupId) -> bool {
        let is_empty = |report: &LogReport| report.role == Role::Restored && report.last.is_none();
        self.0.lock().get(&group).is_some_and(|replica| is_empty(&replica.report))
    }

    /// Returns true if the membership in a replica's log has no voter other than that replica.
    pub(crate) fn is_only_voter(&self, group: RaftGroupId) -> bool {
        let is_alone = |LogReport { member, voters, .. }: &LogReport| voters.iter().flatten().all(|it| it == member);
        self.0.lock().get(&group).is_some_and(|replica| is_alone(&replica.report))
    }
}

impl Links {
    /// Reads the log of a restored replica, and reports it to other brokers from now on.
    pub(crate) async fn add_restored(
        &self,
        env: &Env,
        journal: &Journal,
        dir: &Path,
        group: RaftGroupId,
    ) -> io::Result<()> {
        let (disk, log, dir) = (env.disk.clone(), journal.group(group), dir.to_owned());
        let read = move || LogSummary::read(&log, checkpointed(&*disk, &dir, group)?.as_ref());
        let summary = env.blocking(read).await?;
        self.add_report(group, self.report(Role::Restored, summary));
        Ok(())
    }

    /// Reports to other brokers that a replica is unusable.
    pub(crate) fn add_absent(&self, group: RaftGroupId) {
        self.add_report(group, self.report(Role::Absent, LogSummary::default()));
    }

    fn add_report(&self, group: RaftGroupId, report: LogReport) {
        self.restored.0.lock().insert(group, Replica { report, halt: None, halted_at: None });
    }

    fn report(&self, role: Role, LogSummary { last, voters }: LogSummary) -> LogReport {
        let voters = voters.iter().map(members).collect();
        LogReport { member: member(&self.voter()), role, last: last.map(|id| (id.term, id.index)), voters }
    }

    /// Handles [`kinds::LOG_REPORTS`]. Omits a replica that is not running, not registered as restored or unusable, and
    /// not `is_absent`: it may be about to start.
    pub(crate) fn log_reports(&self, request: &Bytes, is_absent: &dyn Fn(RaftGroupId) -> bool) -> Bytes {
        let report = |group| {
            let running = self.member(group).map(|member| self.report(Role::Running, member.log_summary()));
            let waiting = || Some(self.restored.0.lock().get(&group)?.report.clone());
            running
                .or_else(waiting)
                .or_else(|| is_absent(group).then(|| self.report(Role::Absent, LogSummary::default())))
        };
        let rows: Vec<(u32, LogReport)> = decode_groups(request).filter_map(|it| Some((it.0, report(it)?))).collect();
        rmp_serde::to_vec_named(&rows).expect("writing to memory cannot fail").into()
    }

    /// Requests reports from all connected brokers, and decides the next step for each restored replica. `groups` maps
    /// each replica's group to its voters according to the cluster image.
    pub(crate) async fn decide_on_restored(
        self: &Arc<Self>,
        groups: &BTreeMap<RaftGroupId, BTreeSet<MemberId>>,
    ) -> BTreeMap<RaftGroupId, Decision> {
        let request = encode_groups(&groups.keys().copied().collect::<Vec<_>>());
        let asked = self.connected_brokers().into_keys().map(async |broker| {
            let response = timeout(REPORT_TIMEOUT, self.ask(broker, kinds::LOG_REPORTS, request.clone())).await;
            rmp_serde::from_slice::<Vec<(u32, LogReport)>>(&response.ok()?.ok()?).ok()
        });
        let mut reports: BTreeMap<RaftGroupId, Vec<LogReport>> = BTreeMap::new();
        for (group, report) in join_all(asked).await.into_iter().flatten().flatten() {
            reports.entry(RaftGroupId(group)).or_default().push(report);
        }
        let mut replicas = self.restored.0.lock();
        let decision = |(group, expected): (&RaftGroupId, &BTreeSet<MemberId>)| {
            let Replica { report, halt, halted_at } = replicas.get_mut(group)?;
            let decision = decide(report, &reports.remove(group).unwrap_or_default(), &members(expected), halt);
            *halted_at = halt.as_ref().map(|_| halted_at.unwrap_or_else(Instant::now));
            let is_within = |time| halted_at.is_some_and(|at| at.elapsed() < time);
            let decision = match decision {
                Decision::Start if is_within(START_DELAY) => Decision::Wait,
                Decision::Rejoin(_) if is_within(HALT_GRACE) => Decision::Wait,
                decision => decision,
            };
            if decision == Decision::Start {
                report.role = Role::Running;
            }
            Some((*group, decision))
        };
        groups.iter().filter_map(decision).collect()
    }

    /// Returns the brokers that have a connection with this one, with their addresses.
    pub(crate) fn connected_brokers(&self) -> BTreeMap<BrokerId, HostPort> {
        let states = self.peers().map(|peers| peers.states().borrow().clone()).unwrap_or_default();
        states.iter().filter_map(|(id, state)| Some((*id, state.identity()?.address.clone()))).collect()
    }
}

impl Node {
    /// Allows each shard replica that is restored or in doubt to start if that is safe, by removing its mark. Returns the decision for each
    /// replica.
    pub(crate) async fn start_restored_replicas(
        self: &Arc<Self>,
        image: &ClusterImage,
    ) -> BTreeMap<RaftGroupId, Decision> {
        let (dir, mut groups) = (self.config().data_dir(), BTreeMap::new());
        for (group, _) in
            self.untrusted.all().into_iter().filter(|(_, reason)| matches!(reason, Reason::Restored | Reason::InDoubt))
        {
            let is_known = self.links.restored.0.lock().contains_key(&group);
            if !is_known && let Err(error) = self.links.add_restored(&self.env, &self.journal, &dir, group).await {
                tracing::error!(raft_group = %group, %error, "a restored replica can't be read");
                self.untrusted.add(group, Reason::Corrupt);
                continue;
            }
            groups.insert(group, image.voters(group));
        }
        if groups.is_empty() {
            return BTreeMap::new();
        }
        let decisions = self.links.decide_on_restored(&groups).await;
        for (group, _) in decisions.iter().filter(|(_, decision)| **decision == Decision::Start) {
            match trust(&*self.env.disk, &group_dir(&dir, *group)) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => {
                    tracing::warn!(raft_group = %group, %error, "a restored replica can't start; the broker retries");
                }
                _ => {
                    if self.untrusted.reason(*group) == Some(Reason::InDoubt) {
                        tracing::warn!(
                            raft_group = %group,
                            "too few replicas of a shard certainly have all acknowledged records; this replica continues \
                             with the records that it has, and the newest log of all replicas wins"
                        );
                    } else {
                        tracing::info!(raft_group = %group, "a restored replica starts: its group has no majority without it");
                    }
                    self.untrusted.remove(*group);
                }
            }
        }
        decisions
    }

    /// Returns true if this broker has no usable replica of a shard, and is not about to start one.
    pub(crate) fn is_absent(&self, group: RaftGroupId) -> bool {
        match self.untrusted.reason(group) {
            Some(reason) => matches!(reason, Reason::Corrupt | Reason::Conflict),
            None => {
                !self.has_local_state(group) && self.image().shard(group).is_some_and(|shard| !self.is_member(shard))
            }
        }
    }
}

/// Returns the log message for a restored replica that waits for reports from `brokers`.
pub(crate) fn waiting_for(brokers: &BTreeSet<i32>) -> String {
    format!(
        "it was restored, and waits for broker {}, which may have newer data; start each one as it is, with --restore, or \
         with an empty data directory",
        list(brokers)
    )
}

/// Returns the log message for a restored replica that has no majority because the `absent` brokers lost their
/// replicas.
pub(crate) fn lacking_majority(absent: &BTreeSet<i32>) -> String {
    format!(
        "it was restored, but has no majority, because broker {} has lost its replica; that broker needs its old data \
         directory, or a backup and --restore with an empty one; without these, see `tidelog repair --help` for \
         --lost-brokers",
        list(absent)
    )
}

/// Returns the ids of brokers, separated by commas.
pub(crate) fn list(brokers: &BTreeSet<i32>) -> String {
    brokers.iter().map(i32::to_string).collect::<Vec<_>>().join(", ")
}

fn member(id: &MemberId) -> Member {
    (id.broker, id.directory)
}

fn members(ids: &BTreeSet<MemberId>) -> BTreeSet<Member> {
    ids.iter().map(member).collect()
}
