//! Repairs a data directory with corrupt shards, while no broker runs on it. The repair discards only what the journal
//! can't restore.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;

use config::BrokerConfig;
use journal::Journal;
use log::FileCache;
use manifest::ManifestError;
use model::{BrokerId, RaftGroupId};
use raft::MemberId;
use shard::{Loss, LostRecords};

use crate::directory::meta::{self, Meta};
use crate::directory::sizes::{Sizes, journal_options};
use crate::directory::{self, checkpointed, followed, group_dir, groups_with_dirs, lost_brokers, stored_groups};
use crate::error::StartError;
use crate::host::env::Env;
use crate::members::conflicts::{CONFLICT, DISCARDED};

/// The maximum number of segments that are open while a shard is examined.
const OPEN_SEGMENTS: usize = 64;

/// A problem of a shard, as the repair reports it.
#[derive(Debug)]
pub enum Finding {
    /// Entries of the journal can't be read. The shard can continue without them.
    Loss(Loss),
    /// The replica is not trusted, because it may lack entries that it acknowledged. It waits until the other replicas
    /// have continued without it, or have reported that they can't. If neither will ever happen, the repair can let the
    /// replica continue with the entries that it has.
    Distrusted {
        /// The shard's group.
        group: RaftGroupId,
        /// The reason, in words.
        reason: String,
    },
    /// The replica has committed entries that its leader lacks. The repair gives the replica up, unless the other side is
    /// among the lost brokers.
    Conflict {
        /// The group of a shard, or the controller's.
        group: RaftGroupId,
    },
    /// The group has lost its majority. It can continue with the surviving replicas, which may lack confirmed entries.
    NoMajority {
        /// The group of a shard, or the controller's.
        group: RaftGroupId,
        /// The voters that remain.
        survivors: BTreeSet<MemberId>,
        /// The time of the shard's newest local entry, and the end offsets of its partitions. `None` for the
        /// controller.
        newest: Option<(i64, Vec<LostRecords>)>,
    },
    /// The shard can't be repaired. The text is one line with the problem and the fix.
    BeyondRepair(String),
}

/// Examines the shards of a data directory. With `accept_loss`, discards the entries that can't be read, so that the
/// next start serves all shards.
///
/// `accept_loss` also lets untrusted replicas start, although they may lack entries that they acknowledged. And if a
/// group has no majority without `lost_brokers`, it makes the surviving replicas the only voters. Healthy shards are
/// not touched.
///
/// # Errors
/// Returns the errors of a start: the directory is in use, or there is corruption that can't be assigned to one shard.
pub async fn repair(
    config: &BrokerConfig,
    env: Env,
    lost_brokers: &BTreeSet<i32>,
    accept_loss: bool,
) -> Result<Vec<Finding>, StartError> {
    let dir = config.data_dir();
    let no_data = || StartError::NoData { path: meta::path(&dir) };
    // Pass no `node.id`: the repair takes it from `tidelog.meta`.
    Meta::find(&*env.disk, &dir, None)?.ok_or_else(no_data)?;
    let (_lock, meta) = directory::open(&env, config, None)?;
    let meta = meta.ok_or_else(no_data)?;
    let options = journal_options(config, Sizes::new(config, u64::MAX));
    let identity = *meta.directory_id.as_bytes();
    let (journal, recovery) = Journal::open(
        env.disk.clone(),
        &directory::journal_dir::folder(config),
        identity,
        options,
        env.executor.clone(),
    )?;
    let me = MemberId::new(BrokerId(meta.node_id), meta.directory_id);
    let corrupt = recovery.corruption.iter().filter_map(|corruption| corruption.group).collect();
    let done = async {
        let mut findings = find(&env, &dir, me, &journal, corrupt)?;
        if accept_loss {
            accept(&env, &dir, me, &findings, &journal).await?;
        }
        // This must follow the repair above, because it can't read a corrupt log.
        let without_majority = find_lost_majorities(&env, &dir, me, &journal, lost_brokers)?;
        if accept_loss {
            accept(&env, &dir, me, &without_majority, &journal).await?;
        }
        findings.extend(without_majority);
        if accept_loss {
            for finding in &findings {
                if let Finding::Conflict { group } = *finding {
                    let done = if lost_brokers.is_empty() {
                        give_up(&env, &dir, &journal, group)
                    } else {
                        shard::trust(&*env.disk, &group_dir(&dir, group))
                    };
                    done.map_err(|reason| StartError::Repair { group, reason })?;
                }
            }
        }
        Ok(findings)
    };
    let done = done.await;
    journal.shutdown().await;
    done
}

/// Examines all groups that have a manifest or `corrupt` entries, and returns their problems.
fn find(
    env: &Env,
    dir: &Path,
    me: MemberId,
    journal: &Journal,
    corrupt: BTreeSet<RaftGroupId>,
) -> Result<Vec<Finding>, StartError> {
    let groups = dir.join("groups");
    let failed = |reason| StartError::DataDirectory { path: groups.clone(), reason };
    let mut findings = Vec::new();
    if let Some(reason) = check_controller(env, dir, journal).map_err(failed)? {
        findings.push(Finding::BeyondRepair(format!(
            "the controller's replica in {} can't be repaired: {reason}; restore the data directory from a backup, or in a \
             cluster start the broker, which copies the replica from the others",
            group_dir(dir, RaftGroupId::CONTROLLER).display()
        )));
    }
    let mut found = corrupt;
    found.extend(groups_with_dirs(&*env.disk, dir).map_err(failed)?);
    for group in found {
        let options = shard_options(env, dir, me, group);
        let is_shard = group != RaftGroupId::CONTROLLER;
        match shard::distrusted(&*env.disk, &options.dir).map_err(failed)? {
            Some(reason) if reason == CONFLICT || reason == DISCARDED => findings.push(Finding::Conflict { group }),
            Some(reason) if is_shard => findings.push(Finding::Distrusted { group, reason }),
            _ => {}
        }
        if !is_shard {
            continue;
        }
        match shard::examine(options, journal) {
            Ok(None) => {}
            Ok(Some(loss)) => findings.push(Finding::Loss(loss)),
            Err(reason) => findings.push(Finding::BeyondRepair(reason.to_string())),
        }
    }
    Ok(findings)
}

/// Returns the reason why the controller's manifest and log are of no use. Fails if they can't be examined.
fn check_controller(env: &Env, dir: &Path, journal: &Journal) -> io::Result<Option<String>> {
    let log = journal.group(RaftGroupId::CONTROLLER);
    match checkpointed(&*env.disk, dir, RaftGroupId::CONTROLLER).map_err(io::Error::downcast) {
        Ok(applied) => {
            let gap = || raft::gap_in_history(&log, applied.map(|applied| applied.id.index));
            Ok(log.corruption().map(|corruption| corruption.to_string()).or_else(gap))
        }
        Err(Ok(ManifestError::Corrupt { position, what, .. })) => {
            Ok(Some(format!("its manifest is corrupt at byte {position}: {what}")))
        }
        Err(Ok(other)) => Err(io::Error::other(other)),
        Err(Err(undecodable)) => Ok(Some(undecodable.to_string())),
    }
}

/// Marks a conflicting replica, so that the next start replaces it. With the controller's replica, those of all replicated
/// shards are given up, since the broker has not started them to compare their logs.
fn give_up(env: &Env, dir: &Path, journal: &Journal, group: RaftGroupId) -> io::Result<()> {
    let disk = &*env.disk;
    if disk.exists(&followed::path(dir))? {
        disk.remove_file(&followed::path(dir))?;
        disk.sync_dir(dir)?;
    }
    if group == RaftGroupId::CONTROLLER {
        for shard in stored_groups(disk, dir, journal)?.into_iter().filter(|shard| *shard != group) {
            if raft::stored_members(&journal.group(shard), checkpointed(disk, dir, shard)?.as_ref())?.all().len() > 1 {
                shard::distrust(disk, &group_dir(dir, shard), DISCARDED)?;
            }
        }
    }
    shard::distrust(disk, &group_dir(dir, group), DISCARDED)
}

/// Finds the groups that have no majority without the `lost` brokers.
fn find_lost_majorities(
    env: &Env,
    dir: &Path,
    me: MemberId,
    journal: &Journal,
    lost: &BTreeSet<i32>,
) -> Result<Vec<Finding>, StartError> {
    if lost.is_empty() {
        return Ok(Vec::new());
    }
    let groups = lost_brokers::survivors(&*env.disk, dir, journal, me, lost).map_err(StartError::LostBrokers)?;
    let finding = |(group, survivors)| {
        let read = || shard::newest_state(shard_options(env, dir, me, group), journal);
        match (group != RaftGroupId::CONTROLLER).then(read).transpose() {
            Ok(newest) => Finding::NoMajority { group, survivors, newest },
            Err(err) => Finding::BeyondRepair(err.to_string()),
        }
    };
    Ok(groups.into_iter().map(finding).collect())
}

fn shard_options(env: &Env, dir: &Path, me: MemberId, group: RaftGroupId) -> shard::Options {
    shard::Options {
        raft: raft::Config::single(group, me),
        disk: env.disk.clone(),
        files: FileCache::new(env.disk.clone(), OPEN_SEGMENTS),
        dir: group_dir(dir, group),
        topics: dir.join("topics"),
    }
}

async fn accept(
    env: &Env,
    dir: &Path,
    me: MemberId,
    findings: &[Finding],
    journal: &Journal,
) -> Result<(), StartError> {
    for finding in findings {
        let (group, done) = match finding {
            Finding::Loss(loss) => (loss.group, shard::accept(loss, journal).await),
            Finding::Distrusted { group, .. } => (*group, shard::trust(&*env.disk, &group_dir(dir, *group))),
            Finding::NoMajority { group, survivors, .. } => match checkpointed(&*env.disk, dir, *group) {
                Ok(at) => {
                    (*group, raft::force_voters(&journal.group(*group), at.as_ref(), me, survivors.clone()).await)
                }
                Err(reason) => (*group, Err(reason)),
            },
            Finding::Conflict { .. } | Finding::BeyondRepair(_) => continue,
        };
        done.map_err(|reason| StartError::Repair { group, reason })?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use disk::SimDisk;
    use model::Inline;

    use super::*;

    #[tokio::test]
    async fn a_replica_that_waits_to_be_trusted_continues_once_its_loss_is_accepted() {
        let (disk, executor) = (Arc::new(SimDisk::new(1)), Arc::new(Inline));
        let env = Env { executor: executor.clone(), disk: disk.clone(), ..Env::real() };
        let (dir, group) = (Path::new("data"), RaftGroupId(7));
        let options = journal::Options::default();
        let (journal, _) = Journal::open(disk.clone(), &dir.join("journal"), [1; 16], options, executor).unwrap();
        shard::distrust(&*disk, &group_dir(dir, group), "it may have lost what it confirmed").unwrap();
        let found = || find(&env, dir, MemberId::default(), &journal, BTreeSet::new()).unwrap();
        let findings = found();
        assert!(
            matches!(&findings[..], [Finding::Distrusted { group: RaftGroupId(7), reason }] if reason.contains("confirmed"))
        );
        accept(&env, dir, MemberId::default(), &findings, &journal).await.unwrap();
        assert!(found().is_empty());
        journal.shutdown().await;
    }
}
