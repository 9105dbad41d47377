//! A mirror and its topics, as the cluster image stores them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use model::TopicId;
use serde::{Deserialize, Serialize};

/// A link to another cluster, from which topics are copied.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Definition {
    /// The mirror's name.
    pub name: String,
    /// The connection to the source.
    pub source: Source,
    /// The source's cluster id when the mirror was created. Nothing is copied from another cluster.
    pub cluster_id: String,
    /// The selection of what is copied.
    pub options: MirrorOptions,
    /// True if nothing is copied for now.
    pub is_paused: bool,
}

/// The settings of a mirror that are not secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MirrorOptions {
    /// Regular expressions for the whole names of the topics to copy.
    pub topics: Vec<String>,
    /// Regular expressions for topics to omit.
    pub exclude: Vec<String>,
    /// Regular expressions for the groups whose committed offsets are copied.
    pub groups: Vec<String>,
    /// True if ACLs are copied.
    pub acls: bool,
    /// The maximum bytes per second that each broker fetches.
    pub rate_limit: Option<u64>,
    /// The replication factor of new topics, if the user has chosen one.
    pub replication_factor: Option<u16>,
}

/// The connection settings for a source.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Source {
    /// The bootstrap addresses, separated by commas.
    pub bootstrap: String,
    /// The SASL credentials, if any.
    pub login: Option<SourceLogin>,
    /// The TLS settings. `None` connects without encryption.
    pub tls: Option<SourceTls>,
}

/// The SASL credentials for a source.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceLogin {
    /// The SASL mechanism.
    pub mechanism: String,
    /// The user, or the id of a delegation token.
    pub user: Secret,
    /// The password, or the token's HMAC.
    pub password: Secret,
    /// True for a delegation token.
    pub is_token: bool,
}

/// The TLS settings for a source.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceTls {
    /// The trusted CA certificates, in PEM format.
    pub ca: String,
    /// True if a broker's certificate must match its host name.
    pub checks_names: bool,
    /// The client certificate and its private key, in PEM format.
    pub identity: Option<Secret>,
}

/// A string that `Debug` does not print.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Secret(pub String);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[hidden]")
    }
}

/// The part of a topic's metadata that ties it to a mirror.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MirroredTopic {
    /// The mirror's name.
    pub mirror: String,
    /// The topic's id at the source. It is nil if the source has no topic ids.
    pub source_id: TopicId,
    /// The topic's state.
    pub state: TopicState,
    /// The partitions that can't continue without a user's decision.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub stopped: BTreeMap<i32, Stop>,
    /// The partitions that may skip what the source has deleted, until they have caught up.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub accepts_loss: BTreeSet<i32>,
    /// The log end offsets just before the promotion, of the partitions that had a leader.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub promoted_at: BTreeMap<i32, i64>,
}

impl MirroredTopic {
    /// Creates the metadata of a topic that joins a mirror.
    pub fn new(mirror: &str, source_id: TopicId, state: TopicState) -> Self {
        let (stopped, accepts_loss, promoted_at) = Default::default();
        MirroredTopic { mirror: mirror.to_owned(), source_id, state, stopped, accepts_loss, promoted_at }
    }
}

/// The state of a mirrored topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TopicState {
    /// The topic is read-only, and waits until the source has promoted its own copy of it.
    Reversing,
    /// The topic is read-only, and follows the source.
    Copying,
    /// The topic is read-only, and gets no records for now.
    Paused,
    /// The topic accepts writes, and no longer follows the source.
    Promoted,
}

impl TopicState {
    /// Returns the name for users.
    pub fn name(self) -> &'static str {
        match self {
            TopicState::Reversing => "reversing",
            TopicState::Copying => "copying",
            TopicState::Paused => "paused",
            TopicState::Promoted => "promoted",
        }
    }
}

/// The reason why a partition has stopped.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stop {
    /// The reason, in words.
    pub reason: String,
    /// True if the source has deleted data, so that the copy can continue if the user accepts the loss.
    pub is_loss: bool,
}
