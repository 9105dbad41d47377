//! The command that changes mirrors. Its names are part of the format: never rename one, and give a new field a
//! default.

use std::collections::BTreeMap;

use mirror_api::{Definition, MirrorOptions, Source, Stop};
use model::{PartitionId, TopicId};
use security::Acl;
use serde::{Deserialize, Serialize};

use super::NewTopic;

/// The fields of [`Command::ChangeMirror`](super::Command::ChangeMirror).
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ChangeMirror {
    /// The mirror's name.
    pub name: String,
    /// Precondition: the cluster id of the mirror's source. The name may have been reused.
    pub cluster_id: String,
    /// The change.
    pub change: MirrorChange,
}

/// A change to one mirror. Topics that do not belong to the mirror, or are promoted, are skipped.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[expect(missing_docs, reason = "the variants describe their fields")]
pub enum MirrorChange {
    /// Creates the mirror. `reversed` are existing topics that become read-only, with their ids at the source.
    Create { source: Box<Source>, options: MirrorOptions, reversed: Vec<(TopicId, TopicId)> },
    /// Replaces the connection and the options.
    Alter { source: Box<Source>, options: MirrorOptions },
    /// Deletes the mirror. Its topics must be promoted, or are deleted with it.
    Delete { delete_topics: bool },
    /// Creates topics, each with its id at the source. Each succeeds or fails by itself.
    AddTopics(Vec<(NewTopic, TopicId)>),
    /// Pauses topics, or the whole mirror if there are none.
    Pause(Vec<TopicId>),
    /// Resumes topics and their stopped partitions. Without topics, it resumes the whole mirror.
    Resume { topics: Vec<TopicId>, accept_loss: bool },
    /// Starts copying topics that the source has promoted.
    Reversed(Vec<TopicId>),
    /// Opens topics for writes. Each has the known log end offsets of its partitions. This also cancels a rollback.
    Promote(Vec<(TopicId, BTreeMap<i32, i64>)>),
    /// Stops partitions.
    Stop(Vec<(PartitionId, Stop)>),
    /// Ends the permission of partitions to skip deleted records.
    CaughtUp(Vec<PartitionId>),
    /// Raises the base leader epochs of partitions. Partitions that are moving are skipped.
    RaiseEpochs(Vec<(PartitionId, i32)>),
    /// Adds ACLs, and removes ACLs that this mirror has added.
    CopyAcls { add: Vec<Acl>, remove: Vec<Acl> },
    /// Deletes copies, and forgets the names of deleted promoted topics, so that all are copied again. With `force`,
    /// it also deletes the topics that have the `released` names. It needs level 2.
    Resync { copies: Vec<TopicId>, released: Vec<String>, force: bool },
    /// Makes a promoted topic read-only. It needs level 2.
    BeginRollback { topic: TopicId, producer: i64 },
    /// Turns a topic that is rolling back into a copy. Without `keeps_records`, it is deleted instead, and copied again.
    FinishRollback { topic: TopicId, keeps_records: bool },
}

impl MirrorChange {
    /// Returns true if the mirror may keep more names of topics after this change than before.
    pub(crate) fn reserves_names(&self) -> bool {
        matches!(self, Self::Create { .. } | Self::Alter { .. } | Self::Resync { .. } | Self::BeginRollback { .. })
    }
}

impl ChangeMirror {
    /// Creates the command for a change to a mirror.
    pub fn of(mirror: &Definition, change: MirrorChange) -> Self {
        ChangeMirror { name: mirror.name.clone(), cluster_id: mirror.cluster_id.clone(), change }
    }
}
