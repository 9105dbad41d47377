//! Undoes the promotion of a mirrored topic: writes its new records to the source, and moves its groups there.
//!
//! A rollback can be interrupted at any point, and repeated. The topic stays read-only meanwhile, and keeps its records
//! until the source has all of them. `docs/architecture/decisions/0033-rollbacks-resume-from-the-source.md` has the reasons.
//!
//! | module | job |
//! |---|---|
//! | `partition` | finds what the source has of a partition, and writes the rest |
//! | `history` | checks that the source still has the records from before the promotion |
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

use std::collections::BTreeMap;
use std::time::Duration;

use client::{Client, ClientError, OffsetAt, Topic};
use futures::{StreamExt, TryStreamExt, stream};
use mirror_api::{Request, Selection, TopicState, TopicStatus, check_cluster_id, is_same_topic};
use model::TopicId;
use tokio::time::{Instant, sleep};

use limits::Limits;
use partition::{PartitionRollback, Replayed};

/// The number of partitions that are written at a time.
const CONCURRENT_PARTITIONS: usize = 16;

/// The interval of the checks for open transactions.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The rollback of topics of one mirror.
pub struct Rollback<'a> {
    /// A client of the cluster with the mirror.
    pub local: &'a Client,
    /// A client of the source that may write.
    pub source: &'a Client,
    /// The mirror's name.
    pub mirror: &'a str,
    /// The findings that don't stop the rollback.
    pub accepts: Accepts,
}

/// The findings that a user has accepted. Each has its own flag, so that following one refusal's advice hides no other.
#[derive(Clone, Copy, Default)]
pub struct Accepts {
    /// The source has got other records since the promotion.
    pub other_records: bool,
    /// The source deletes records that this cluster has.
    pub loss: bool,
    /// Records of an interrupted run must be written again.
    pub duplicates: bool,
}

/// The result for one topic.
#[derive(Debug, Default)]
pub struct RolledBack {
    /// The number of records that this run has written.
    pub records: i64,
    /// The number of records that interrupted runs have written.
    pub earlier_records: i64,
    /// The groups whose offsets this run has committed.
    pub groups: Vec<String>,
    /// Things that did not go back exactly.
    pub warnings: Vec<String>,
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

impl RollbackError {
    fn other_history(evidence: &str) -> Self {
        RollbackError::Refused(format!(
            "{evidence}, so a rollback would lose records that only this cluster has; keep the topic here, or save its \
             records and replace them with `tidelog mirror resync --force`"
        ))
    }
}

/// A topic in both clusters.
struct Sides {
    status: TopicStatus,
    local: Topic,
    source: Topic,
    limits: Limits,
}

/// A reason why records may be lost.
#[derive(Clone)]
struct Loss {
    problem: String,
    fix: String,
}

/// The effect of a pass over a topic.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Mode {
    /// Nothing is changed.
    Check,
    Write,
}

impl Rollback<'_> {
    /// Checks everything that [`run`](Self::run) needs, and returns what it would do. Changes nothing.
    ///
    /// # Errors
    /// A cluster fails, the source has grown or would reject a record, or a group has members.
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
        let (mut plan, _) = self.transfer(&sides, Mode::Check).await?;
        plan.warnings.extend(groups::warn_of_share_groups(self.local, topic).await?);
        Ok(Some(plan))
    }

    /// Rolls a topic back. Returns `None` if it is a copy already.
    ///
    /// # Errors
    /// As for [`dry_run`](Self::dry_run). The topic may then stay read-only.
    pub async fn run(&self, topic: &str) -> Result<Option<RolledBack>, RollbackError> {
        let Some(Sides { status, .. }) = self.sides(topic).await? else { return Ok(None) };
        let (name, id) = (self.mirror.to_owned(), status.id);
        let producer = self.source.new_producer_id().await.map_err(RollbackError::Source)?;
        self.local.mirror(&Request::BeginRollback { name: name.clone(), topic: id, producer }).await?;
        let Some(sides) = self.wait_until_read_only(topic, id).await? else { return Ok(None) };
        let (result, replayed) = self.transfer(&sides, Mode::Write).await?;
        let ends = replayed.iter().map(|partition| partition.end).collect();
        let keeps_records = replayed.iter().all(|partition| partition.is_still_a_copy);
        self.local.mirror(&Request::FinishRollback { name, topic: id, ends, keeps_records }).await?;
        Ok(Some(result))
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
        Selection::new(&mirror.options).and_then(|it| it.require_topic(name)).map_err(RollbackError::Refused)?;
        let mut catalog = self.source.catalog(Some(&[name])).await.map_err(RollbackError::Source)?;
        check_cluster_id(&mirror.cluster_id, &catalog.cluster_id).map_err(RollbackError::Refused)?;
        let Some(source) = catalog.topics.remove(name) else {
            return refuse(format!(
                "the source does not list {name}; try again if it is starting, grant its user Describe if that is \
                 missing, or keep the topic here if it was deleted there"
            ));
        };
        if !is_same_topic(status.source_id, source.id) {
            return Err(RollbackError::other_history(&format!("{name} was deleted and created again at the source")));
        }
        let count = status.partitions.len();
        if source.partitions.len() < count {
            return refuse(format!("{name} has {count} partitions here, and fewer at the source; add them there"));
        }
        Ok(Some(Sides {
            status,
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

    /// Writes the records, and commits the offsets.
    async fn transfer(&self, sides: &Sides, mode: Mode) -> Result<(RolledBack, Vec<Replayed>), RollbackError> {
        let topic = &sides.local.name;
        let read_commits = || groups::read(self.local, self.mirror, &sides.local);
        let commits = read_commits().await?;
        let partitions = self.partitions(sides).await?;
        let has_new_records = partitions.iter().any(|partition| partition.local.end > partition.promoted_at);
        let (mut warnings, loss) =
            if has_new_records { self.compare_settings(sides).await? } else { Default::default() };
        let groups_of =
            |index| commits.iter().filter_map(move |(group, all)| Some((group.as_str(), all.get(&index)?.offset)));
        let replays =
            partitions.iter().map(|it| it.replay(groups_of(it.index).map(|(_, offset)| offset).collect(), mode));
        let mut replayed: Vec<Replayed> = stream::iter(replays).buffered(CONCURRENT_PARTITIONS).try_collect().await?;
        let mut starts: BTreeMap<i32, i64> = partitions.iter().map(|it| (it.index, it.source.start)).collect();
        if mode == Mode::Write {
            // The new records may have pushed others out of the source's retention.
            let indexes: Vec<i32> = starts.keys().copied().collect();
            let now = self.source.list_offsets(&sides.source, &indexes, OffsetAt::Start).await;
            starts.extend(now.map_err(RollbackError::Source)?);
        }
        for (partition, replayed) in partitions.iter().zip(&mut replayed) {
            partition.note_deletions(starts[&partition.index], replayed, groups_of(partition.index));
        }
        if mode == Mode::Write && read_commits().await? != commits {
            return Err(RollbackError::Refused(format!("a group has committed offsets of {topic} meanwhile; stop it")));
        }
        // One flag accepts all losses, so the refusal names all of them.
        let losses: Vec<Loss> = loss.into_iter().chain(replayed.iter().filter_map(|it| it.loss.clone())).collect();
        if !losses.is_empty() && !self.accepts.loss {
            let lines = losses.iter().map(|Loss { problem, fix }| format!("{problem}; {fix}, or add --accept-loss"));
            return Err(RollbackError::Refused(lines.collect::<Vec<_>>().join("\n")));
        }
        warnings.extend(losses.into_iter().map(|loss| loss.problem));
        warnings.extend(replayed.iter().flat_map(|partition| partition.warnings.clone()));
        let mut result = RolledBack {
            records: replayed.iter().map(|partition| partition.records).sum(),
            earlier_records: replayed.iter().map(|partition| partition.earlier_records).sum(),
            warnings,
            groups: Vec::new(),
        };
        for (group, mut offsets) in commits {
            for (index, replayed) in (0..).zip(&replayed) {
                offsets.entry(index).and_modify(|commit| commit.offset = replayed.offsets[&commit.offset]);
            }
            let ahead = groups::advances(self.source, &group, topic, offsets, &mut result.warnings).await?;
            if !ahead.is_empty() {
                groups::commit(self.source, &group, &ahead, mode).await?;
                result.groups.push(group);
            }
        }
        Ok((result, replayed))
    }

    /// Returns warnings about the source's settings, and a loss unless the source is known to keep the new records.
    async fn compare_settings(&self, sides: &Sides) -> Result<(Vec<String>, Option<Loss>), RollbackError> {
        let topic = &sides.local.name;
        let problem = format!("the source may delete records of {topic} that this cluster would keep");
        let fix = sides.limits.check_keeps_as_much_as(&Limits::of(self.local, topic).await?).err();
        let mut warnings = Vec::new();
        if sides.limits.replaces_timestamps {
            warnings.push(format!("{topic} has LogAppendTime at the source, which gives the records new timestamps"));
        }
        if sides.source.partitions.iter().any(|partition| partition.in_sync.len() < sides.limits.min_in_sync) {
            warnings.push(format!("{topic} is below its min.insync.replicas at the source, which may reject writes"));
        }
        Ok((warnings, fix.map(|fix| Loss { problem, fix })))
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
        let offset = |offsets: &BTreeMap<i32, i64>, index| offsets.get(&index).copied().unwrap_or(0);
        let partitions = indexes.into_iter().zip(&sides.status.partitions).map(|(index, status)| PartitionRollback {
            clusters: self,
            sides,
            index,
            promoted_at: status.promoted_at.unwrap_or(0),
            local: offset(&starts, index)..offset(&ends, index),
            source: offset(&source_starts, index)..offset(&source_ends, index),
        });
        Ok(partitions.collect())
    }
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
