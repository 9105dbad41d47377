//! Undoes the promotion of a mirrored topic: writes its new records to the source, and moves its groups there.
//!
//! This module gathers the facts of both sides, and executes the plan that [`mirror_api::plan`] makes of them.
//!
//! A rollback can be interrupted at any point, and repeated. The topic stays read-only meanwhile, and keeps its records
//! until the source has all of them. `docs/architecture/decisions/0033-rollbacks-resume-from-the-source.md` has the reasons.
//!
//! | module | job |
//! |---|---|
//! | `partition` | finds what the source has of a partition, and writes the rest |
//! | `history` | finds the end of the records from before the promotion, and checks that the source still has them |
//! | `limits` | the records that a topic accepts and keeps |
//! | `written` | the records that earlier runs have written |
//! | `batches`, `writer` | packs records into batches for the source; sends them |
//! | `groups` | the offsets of the groups that read the topic |

mod batches;
mod groups;
mod history;
mod limits;
mod partition;
mod writer;
mod written;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use client::{Client, ClientError, OffsetAt, Topic};
use futures::{StreamExt, TryStreamExt, stream};
use mirror_api::{
    Facts, Flag, GroupCommit, Logs, Positions, Request, Selection, TopicFact, TopicPlan, TopicState, TopicStatus,
    check_cluster_id, is_same_topic,
};
use model::TopicId;
use tokio::time::{Instant, sleep};

pub use groups::share_groups_of;
use limits::Limits;
use partition::{PartitionRollback, Survey};

/// The number of partitions that are written at a time.
const CONCURRENT_PARTITIONS: usize = 16;

/// The interval of the checks for open transactions.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The number of times that groups are moved, if the source deletes their records or they commit there meanwhile.
const MAX_ROUNDS: usize = 5;

/// The rollback of topics of one mirror.
pub struct Rollback<'a> {
    /// A client of the cluster with the mirror.
    pub local: &'a Client,
    /// A client of the source that may write.
    pub source: &'a Client,
    /// The mirror's name.
    pub mirror: &'a str,
    /// The risks that the user accepts.
    pub accepts: &'a [Flag],
}

/// The result for one topic.
#[derive(Debug)]
pub struct RolledBack {
    /// The plan.
    pub plan: TopicPlan,
    /// The number of records that this run writes.
    pub records: i64,
    /// The number of records that interrupted runs have written.
    pub earlier_records: i64,
    /// The groups whose offsets this run commits.
    pub groups: BTreeSet<String>,
}

/// The reason why a rollback has ended early.
#[derive(Debug, thiserror::Error)]
pub enum RollbackError {
    /// An error of the cluster with the mirror.
    #[error(transparent)]
    Local(#[from] ClientError),
    /// An error of the source.
    #[error(transparent)]
    Source(ClientError),
    /// The rollback would lose or mix records. The message has the fix.
    #[error("{0}")]
    Refused(String),
}

/// A topic in both clusters.
struct Sides {
    status: TopicStatus,
    local: Topic,
    source: Topic,
    limits: Limits,
    selection: Selection,
    is_paused: bool,
}

/// The effect of a pass over a topic.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Mode {
    /// Nothing is changed.
    Check,
    Write,
}

impl Rollback<'_> {
    /// Checks everything that [`run`](Self::run) needs, except for the risks of the plan, and returns what it would do.
    /// Changes nothing.
    ///
    /// # Errors
    /// A cluster fails, the source has another history or would reject a record, or a group has members.
    pub async fn dry_run(&self, topic: &str) -> Result<Option<RolledBack>, RollbackError> {
        let Some(sides) = self.sides(topic).await? else { return Ok(None) };
        if self.source.read_only_topics().await.map_err(RollbackError::Source)?.contains_key(topic) {
            let reason = format!(
                "{topic} is a read-only copy at the source; switch back with `tidelog mirror create --reverse` here"
            );
            return Err(RollbackError::Refused(reason));
        }
        self.source.check_may_read_and_write(topic).await.map_err(RollbackError::Source)?;
        self.source.new_producer_id().await.map_err(RollbackError::Source)?; // it may need a permission of its own
        let commits = groups::read_local(self.local, self.mirror, topic).await?;
        Ok(Some(self.prepare(&sides, &commits).await?.0))
    }

    /// Rolls a topic back. Returns `None` if it is a copy already.
    ///
    /// # Errors
    /// As for [`dry_run`](Self::dry_run), and a risk that is not accepted. The topic may then stay read-only.
    pub async fn run(&self, topic: &str) -> Result<Option<RolledBack>, RollbackError> {
        let Some(Sides { status, .. }) = self.sides(topic).await? else { return Ok(None) };
        let (name, id) = (self.mirror.to_owned(), status.id);
        let producer = self.source.new_producer_id().await.map_err(RollbackError::Source)?;
        self.local.mirror(&Request::BeginRollback { name: name.clone(), topic: id, producer }).await?;
        let Some(sides) = self.wait_until_read_only(topic, id).await? else { return Ok(None) };
        let commits = groups::read_local(self.local, self.mirror, topic).await?;
        let (mut result, mut surveys) = self.prepare(&sides, &commits).await?;
        result.plan.check(self.accepts).map_err(RollbackError::Refused)?;
        let writes: Vec<_> = surveys.iter().map(Survey::write).collect();
        stream::iter(writes).buffer_unordered(CONCURRENT_PARTITIONS).try_collect::<()>().await?;
        if groups::read_local(self.local, self.mirror, topic).await? != commits {
            return Err(RollbackError::Refused(format!("a group has committed offsets of {topic} meanwhile; stop it")));
        }
        self.move_groups(&sides, &commits, &mut surveys, &mut result).await?;
        let ends = surveys.iter().map(|survey| survey.partition.local.end).collect();
        let keeps_records = surveys.iter().all(Survey::is_still_a_copy);
        self.local.mirror(&Request::FinishRollback { name, topic: id, ends, keeps_records }).await?;
        Ok(Some(result))
    }

    fn other_history(&self, topic: &str, evidence: &str) -> RollbackError {
        RollbackError::Refused(format!(
            "{evidence}, so a rollback could lose or double records; keep the topic here, or save the records that the source \
             lacks, run `tidelog mirror resync {} --topic {topic} --force` with the flags that it asks for, and write \
             them to the source yourself",
            self.mirror
        ))
    }

    /// Describes a topic. Returns `None` if it is a copy.
    async fn sides(&self, name: &str) -> Result<Option<Sides>, RollbackError> {
        let refuse = |reason: String| Err(RollbackError::Refused(reason));
        let mirror = self.local.mirrors(Some(self.mirror)).await?.pop().unwrap_or_default();
        let status = match mirror.topics.into_iter().find(|topic| topic.name == name) {
            None => return refuse(format!("the mirror has no topic '{name}'; see `tidelog mirror status`")),
            Some(topic) if topic.state.is_copy() => return Ok(None),
            Some(topic) if topic.state == TopicState::Reversing => return refuse(format!("{name} was not promoted")),
            Some(topic) => topic,
        };
        let selection = Selection::new(&mirror.options).map_err(RollbackError::Refused)?;
        selection.require_topic(name).map_err(RollbackError::Refused)?;
        let mut catalog = self.source.catalog(Some(&[name])).await.map_err(RollbackError::Source)?;
        check_cluster_id(&mirror.cluster_id, &catalog.cluster_id).map_err(RollbackError::Refused)?;
        let Some(source) = catalog.topics.remove(name) else {
            return refuse(format!(
                "the source does not list {name}; try again if it is starting, grant its user Describe if that is \
                 missing, or keep the topic here if it was deleted there"
            ));
        };
        if !is_same_topic(status.source_id, source.id) {
            return Err(self.other_history(name, &format!("{name} was deleted and created again at the source")));
        }
        let count = status.partitions.len();
        if source.partitions.len() < count {
            return refuse(format!("{name} has {count} partitions here, and fewer at the source; add them there"));
        }
        Ok(Some(Sides {
            status,
            selection,
            is_paused: mirror.is_paused,
            local: self.local.topic(name).await?,
            source,
            limits: Limits::of(self.source, name).await.map_err(RollbackError::Source)?,
        }))
    }

    /// Waits until a topic rejects writes, and its last transactions have ended.
    async fn wait_until_read_only(&self, name: &str, id: TopicId) -> Result<Option<Sides>, RollbackError> {
        let deadline = Instant::now() + self.local.options().timeout;
        loop {
            let Some(sides) = self.sides(name).await?.filter(|sides| sides.status.id == id) else { return Ok(None) };
            let mut partitions = sides.status.partitions.iter();
            if sides.status.state != TopicState::RollingBack {
                return Err(RollbackError::Refused(format!("the rollback of {name} was cancelled")));
            }
            if partitions.all(|it| it.progress.is_some_and(|it| !it.is_writable && it.open_transactions == 0)) {
                return Ok(Some(sides));
            }
            if Instant::now() > deadline {
                return Err(RollbackError::Refused(format!(
                    "{name} has open transactions, or lacks a leader; try again"
                )));
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Reads both sides, and returns the plan. Fails if the source would reject one of its steps.
    async fn prepare<'a>(
        &'a self,
        sides: &'a Sides,
        commits: &[GroupCommit],
    ) -> Result<(RolledBack, Vec<Survey<'a>>), RollbackError> {
        let surveys = self.partitions(sides).await?.into_iter().map(|partition| {
            let offsets =
                GroupCommit::in_partition(commits, partition.index).iter().map(|commit| commit.offset).collect();
            partition.survey(offsets)
        });
        let surveys: Vec<_> = surveys.collect();
        let surveys: Vec<Survey> = stream::iter(surveys).buffered(CONCURRENT_PARTITIONS).try_collect().await?;
        let records = surveys.iter().map(|survey| survey.replay.records).sum();
        let earlier_records = surveys.iter().map(|survey| survey.replay.earlier_records).sum();
        let mut facts = if records + earlier_records > 0 { self.compare_settings(sides).await? } else { Vec::new() };
        facts.extend(share_groups_of(self.local, &sides.local.name).await?);
        let mut reports = sides.status.partitions.iter().filter_map(|partition| partition.progress);
        facts.extend(reports.any(|it| it.open_transactions > 0).then_some(TopicFact::OpenTransaction));
        facts.extend(sides.is_paused.then(|| TopicFact::Paused { mirror: self.mirror.to_owned() }));
        let plan = self.plan(sides, commits, &surveys, &facts).await?;
        let moves = groups::moves(&plan, commits);
        groups::commit(self.source, &moves, Mode::Check).await?;
        Ok((RolledBack { plan, records, earlier_records, groups: moves.into_keys().collect() }, surveys))
    }

    /// Returns the plan for the offsets that the groups have at the source now.
    async fn plan(
        &self,
        sides: &Sides,
        commits: &[GroupCommit],
        surveys: &[Survey<'_>],
        topic_facts: &[TopicFact],
    ) -> Result<TopicPlan, RollbackError> {
        let (topic, theirs) = (&sides.local.name, groups::read_source(self.source, &sides.source, commits).await?);
        let facts = surveys.iter().map(|Survey { partition, replay, .. }| {
            let key = (topic.clone(), partition.index);
            let at_source = |group: &str| Some(theirs.get(group)?.get(&key)?.offset);
            let groups =
                Positions::of(GroupCommit::in_partition(commits, partition.index), &sides.selection, at_source);
            let logs = Logs { local: partition.local.clone(), source: partition.source.clone(), groups };
            Facts::Rollback(logs, replay.clone())
        });
        Ok(mirror_api::plan(topic, &facts.collect::<Vec<_>>(), topic_facts))
    }

    /// Commits the groups' offsets at the source. Its retention goes on meanwhile, and the new records may have pushed others
    /// out. So the plan is made and checked again before and after the commits, and is added to `result` after a deletion.
    async fn move_groups(
        &self,
        sides: &Sides,
        commits: &[GroupCommit],
        surveys: &mut [Survey<'_>],
        result: &mut RolledBack,
    ) -> Result<(), RollbackError> {
        let indexes: Vec<i32> = surveys.iter().map(|survey| survey.partition.index).collect();
        for _ in 0..MAX_ROUNDS {
            let starts = self.source.list_offsets(&sides.source, &indexes, OffsetAt::Start).await;
            let starts = starts.map_err(RollbackError::Source)?;
            let mut has_deleted = false;
            for Survey { partition, .. } in surveys.iter_mut() {
                let start = offset_in(&starts, &sides.source, partition.index)?;
                has_deleted |= std::mem::replace(&mut partition.source.start, start) != start;
            }
            let plan = self.plan(sides, commits, surveys, &[]).await?;
            plan.check(self.accepts).map_err(RollbackError::Refused)?;
            let moves = groups::moves(&plan, commits);
            if has_deleted {
                result.plan.steps.extend(plan.steps);
                result.plan.risks.extend(plan.risks);
            }
            if moves.is_empty() {
                return Ok(());
            }
            groups::commit(self.source, &moves, Mode::Write).await?;
            result.groups.extend(moves.into_keys());
        }
        Err(RollbackError::Refused(format!(
            "the offsets of {} keep changing at the source; try again",
            sides.local.name
        )))
    }

    /// Returns the facts about the source's settings that concern new records.
    async fn compare_settings(
        &self,
        Sides { local, source, limits, .. }: &Sides,
    ) -> Result<Vec<TopicFact>, RollbackError> {
        let keeps_less = limits.check_keeps_as_much_as(&Limits::of(self.local, &local.name).await?).err();
        let lacks_replicas = source.partitions.iter().any(|partition| partition.in_sync.len() < limits.min_in_sync);
        let facts = [
            keeps_less.map(|fix| TopicFact::SourceKeepsLess { fix }),
            limits.replaces_timestamps.then_some(TopicFact::SourceReplacesTimestamps),
            lacks_replicas.then_some(TopicFact::SourceLacksReplicas),
        ];
        Ok(facts.into_iter().flatten().collect())
    }

    /// Returns all partitions, with the offsets that both sides have now.
    async fn partitions<'a>(&'a self, sides: &'a Sides) -> Result<Vec<PartitionRollback<'a>>, RollbackError> {
        let indexes: Vec<i32> = (0..).take(sides.status.partitions.len()).collect();
        let (starts, ends) = ranges(self.local, &sides.local, &indexes, OffsetAt::LastStable).await?;
        let (source_starts, source_ends) =
            ranges(self.source, &sides.source, &indexes, OffsetAt::End).await.map_err(RollbackError::Source)?;
        let stable = self.source.list_offsets(&sides.source, &indexes, OffsetAt::LastStable).await;
        if stable.map_err(RollbackError::Source)? != source_ends {
            let topic = &sides.source.name;
            let reason =
                format!("{topic} gets writes at the source, or has an open transaction; try again when it has ended");
            return Err(RollbackError::Refused(reason));
        }
        let partitions = indexes.into_iter().map(|index| {
            let offset = |offsets| offset_in(offsets, &sides.local, index);
            let (local, source) = (offset(&starts)?..offset(&ends)?, offset(&source_starts)?..offset(&source_ends)?);
            Ok(PartitionRollback { clusters: self, sides, index, local, source })
        });
        partitions.collect()
    }
}

fn offset_in(offsets: &BTreeMap<i32, i64>, topic: &Topic, index: i32) -> Result<i64, RollbackError> {
    let unknown = || RollbackError::Refused(format!("the offsets of {}-{index} are unknown; try again", topic.name));
    offsets.get(&index).copied().ok_or_else(unknown)
}

/// Returns the first offsets of partitions, and their ends.
async fn ranges(
    client: &Client,
    topic: &Topic,
    indexes: &[i32],
    end: OffsetAt,
) -> Result<(BTreeMap<i32, i64>, BTreeMap<i32, i64>), ClientError> {
    Ok((client.list_offsets(topic, indexes, OffsetAt::Start).await?, client.list_offsets(topic, indexes, end).await?))
}
