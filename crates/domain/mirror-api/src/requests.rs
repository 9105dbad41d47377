//! The requests of tools, and their responses. No response contains credentials.

use std::collections::BTreeSet;

use model::TopicId;
use serde::{Deserialize, Serialize};

use crate::{Flag, MirrorOptions, Source, Status, TopicPlan};

/// The maximum number of partitions in one [`Request::Verify`].
pub const MAX_COMPARED: usize = 64;

/// A request about mirrors. Any broker answers it, and repeating it is safe. Lists of topics are arguments of
/// [`choose_topics`](crate::choose_topics).
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[expect(missing_docs, reason = "the variants describe their fields")]
pub enum Request {
    /// Checks the source, and creates a mirror unless `dry_run` is set. With `reverse`, the local topics that the
    /// source mirrors from this cluster become its copies. The response is [`Response::Plan`].
    Create { name: String, source: Source, options: MirrorOptions, reverse: bool, dry_run: bool },
    /// Replaces the options, and the whole connection if `source` is set. The response is [`Response::Plan`].
    Alter { name: String, source: Option<Source>, options: MirrorOptions },
    /// Describes one mirror, or all. With `checks_source`, it first looks for new topics and partitions at the source.
    /// The response is [`Response::Status`].
    Status {
        name: Option<String>,
        #[serde(default)]
        checks_source: bool,
    },
    /// Pauses topics, or the whole mirror.
    Pause { name: String, topics: Vec<String> },
    /// Resumes topics or the whole mirror, and retries stopped partitions.
    Resume { name: String, topics: Vec<String>, accept_loss: bool },
    /// Opens topics for writes. The response is [`Response::Promoted`], or [`Response::Lagging`] if the request must be
    /// repeated.
    Promote(Promote),
    /// Like [`Request::Promote`], without the last step. An earlier version would ignore a field that asks for that.
    PlanPromotion(Promote),
    /// Compares a bounded range of a partition with the source. `more` has further partitions, with the same
    /// three fields. The response is [`Response::Compared`] without those, and [`Response::AllCompared`] with them.
    Verify {
        name: String,
        topic: String,
        partition: i32,
        from: i64,
        #[serde(default)]
        more: Vec<(String, i32, i64)>,
    },
    /// Drops the copies of topics, and copies them again. That includes promoted topics that were deleted. The response is
    /// [`Response::Resynced`].
    Resync(Resync),
    /// Changes nothing. The response is [`Response::Planned`].
    PlanResync(Resync),
    /// Fails if a group or a queue still reads a topic. The response is [`Response::Groups`].
    CheckReaders { name: String, topic: String },
    /// Like [`Request::CheckReaders`]. The response is [`Response::Commits`].
    Commits { name: String, topic: String },
    /// Makes a promoted topic read-only. `producer` is stored, unless an earlier rollback has stored one.
    BeginRollback { name: String, topic: TopicId, producer: i64 },
    /// Lets a topic follow the source again, which has its records up to the log end offsets `ends`. Without
    /// `keeps_records`, the topic is dropped and copied again.
    FinishRollback { name: String, topic: TopicId, ends: Vec<i64>, keeps_records: bool },
    /// Deletes a mirror. With `delete_topics`, its topics that are not promoted are deleted too.
    Delete { name: String, delete_topics: bool },
}

/// The fields of [`Request::Promote`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Promote {
    /// The mirror's name.
    pub name: String,
    /// The topics.
    pub topics: Vec<String>,
    /// The time for which the source must have had no writes.
    pub quiet_ms: u64,
    /// True if the promotion waits neither for the source nor for the copy.
    pub force: bool,
}

/// The fields of [`Request::Resync`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Resync {
    /// The mirror's name.
    pub name: String,
    /// The topics.
    pub topics: Vec<String>,
    /// True if topics that have readers, or are no copies, are dropped too.
    pub force: bool,
    /// The risks that the user accepts. Earlier tools have no plans, and send `None`, which accepts all.
    #[serde(default)]
    pub accepts: Option<Vec<Flag>>,
}

impl Request {
    /// Describes the change for the audit log. Returns `None` if the request changes nothing.
    pub fn change(&self) -> Option<String> {
        let (verb, name, topics): (&str, &str, &[String]) = match self {
            Request::Status { .. }
            | Request::Verify { .. }
            | Request::CheckReaders { .. }
            | Request::Commits { .. }
            | Request::PlanPromotion(_)
            | Request::PlanResync(_)
            | Request::Create { dry_run: true, .. } => return None,
            Request::Create { name, options, .. } => ("created", name, &options.topics),
            Request::Alter { name, options, .. } => ("altered", name, &options.topics),
            Request::Pause { name, topics } => ("paused", name, topics),
            Request::Resume { name, topics, .. } => ("resumed", name, topics),
            Request::Promote(Promote { name, topics, .. }) => ("promoted", name, topics),
            Request::Resync(Resync { name, topics, .. }) => ("resynced", name, topics),
            Request::BeginRollback { name, topic, .. } => ("began a rollback in", name, &[topic.to_string()]),
            Request::FinishRollback { name, topic, .. } => ("finished a rollback in", name, &[topic.to_string()]),
            Request::Delete { name, .. } => ("deleted", name, &[]),
        };
        Some(format!("{verb} mirror {name} {}", topics.join(",")).trim_end().to_owned())
    }
}

/// The response to a [`Request`].
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Response {
    /// The request has failed. The message has the cause and the fix.
    Failed(String),
    /// The change is made.
    Done,
    /// The topics that the mirror copies.
    Plan(Plan),
    /// The mirrors, by name.
    Status(Vec<Status>),
    /// The topics are open for writes.
    Promoted(Promotion),
    /// The source is quiet, but this many offsets are not copied yet.
    Lagging(i64),
    /// The result of a comparison.
    Compared(Comparison),
    /// The results of several comparisons, in the order of the request.
    AllCompared(Vec<Comparison>),
    /// The topics that are copied again.
    Resynced(Vec<String>),
    /// The groups that have committed offsets in a topic.
    Groups(BTreeSet<String>),
    /// The committed offsets in a topic, in order.
    Commits(Vec<GroupCommit>),
    /// The plan for each topic.
    Planned(Vec<TopicPlan>),
}

/// An offset that a group has in the cluster with the mirror.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct GroupCommit {
    /// The topic's name.
    pub topic: String,
    /// The partition's index.
    pub partition: i32,
    /// The group's name.
    pub group: String,
    /// The next offset to read.
    pub offset: i64,
    /// The text that was committed with it.
    pub metadata: String,
    /// True if a mirror has written it, and false if a client has.
    pub is_copy: bool,
}

impl GroupCommit {
    /// Returns those of a topic's ordered commits that are in one partition.
    pub fn in_partition(all: &[Self], index: i32) -> &[Self] {
        &all[all.partition_point(|it| it.partition < index)..all.partition_point(|it| it.partition <= index)]
    }
}

/// The result of checking a source.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Plan {
    /// The matching topics.
    pub topics: Vec<PlannedTopic>,
    /// The number of matching groups that the source's user may see.
    pub groups: usize,
    /// The number of replicas of each new topic.
    #[serde(default)]
    pub replication_factor: usize,
    /// Things that will not be copied as the user may expect.
    pub warnings: Vec<String>,
}

/// A topic that a mirror copies.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PlannedTopic {
    /// The topic's name.
    pub name: String,
    /// The number of partitions.
    pub partitions: usize,
    /// The number of offsets that the source retains.
    pub records: i64,
    /// The size of one replica on the source's disks, if the source's user may see it.
    #[serde(default)]
    pub size_bytes: Option<i64>,
}

/// The result of a promotion.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Promotion {
    /// The topics that accept writes now.
    pub topics: Vec<String>,
    /// Aborted transactions, and data that may be missing.
    pub warnings: Vec<String>,
}

/// The result of comparing a range of a partition.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Comparison {
    /// The offset at which the comparison continues, or `None` at the end.
    pub next: Option<i64>,
    /// The number of records that are equal on both sides.
    pub equal: i64,
    /// The number of records that compaction has removed on one side.
    pub compacted: i64,
    /// The number of offsets that the source has beyond the end of the copy.
    pub lag: i64,
    /// The first difference.
    pub difference: Option<String>,
}
