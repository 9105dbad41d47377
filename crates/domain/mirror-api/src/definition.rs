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
    /// Regular expressions for the topics that may always skip what the source has deleted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub accept_loss: Vec<String>,
    /// Settings of new topics, in addition to those that follow the source.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub topic_settings: BTreeMap<String, String>,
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
    /// The path of a properties file from which each broker reads the settings. The other fields are then empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file: Option<String>,
}

impl Source {
    /// Returns true if the settings include a password or a private key.
    pub fn has_secret(&self) -> bool {
        self.login.as_ref().is_some_and(|login| !login.password.0.is_empty())
            || self.tls.as_ref().is_some_and(|tls| tls.identity.is_some())
    }
}

/// The SASL credentials for a source.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceLogin {
    /// The SASL mechanism.
    pub mechanism: String,
    /// The user, the id of a delegation token, or the id of an OAuth client.
    pub user: Secret,
    /// The password, the token's HMAC, or the OAuth client's secret.
    pub password: Secret,
    /// True for a delegation token.
    pub is_token: bool,
    /// The origin of the tokens for OAUTHBEARER.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token_service: Option<TokenService>,
}

/// The origin of tokens.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TokenService {
    /// An OAuth server, with the grant type `client_credentials`.
    #[serde(rename = "oauth")]
    OAuth {
        /// The URL of the token endpoint.
        url: String,
        /// The scope to ask for.
        scope: Option<String>,
        /// The audience to ask for.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        audience: Option<String>,
        /// The CAs of the server's certificate in PEM format. `None` for the public ones.
        ca: Option<String>,
        /// The SASL extensions.
        extensions: Vec<(String, String)>,
    },
    /// The AWS identity of the process that connects, for Amazon MSK.
    AwsIam,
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
    /// The producer id with which a rollback writes to the source, once one has begun.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollback_producer: Option<i64>,
}

impl MirroredTopic {
    /// Creates the metadata of a topic that joins a mirror.
    pub fn new(mirror: &str, source_id: TopicId, state: TopicState) -> Self {
        let (stopped, accepts_loss, promoted_at, rollback_producer) = Default::default();
        MirroredTopic {
            mirror: mirror.to_owned(),
            source_id,
            state,
            stopped,
            accepts_loss,
            promoted_at,
            rollback_producer,
        }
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
    /// The topic was promoted, and is read-only while its new records are written to the source.
    RollingBack,
}

impl TopicState {
    /// Returns the name for users.
    pub fn name(self) -> &'static str {
        match self {
            TopicState::Reversing => "reversing",
            TopicState::Copying => "copying",
            TopicState::Paused => "paused",
            TopicState::Promoted => "promoted",
            TopicState::RollingBack => "rolling-back",
        }
    }

    /// Returns true if the topic has only records of the source, and its metadata follows the source.
    pub fn is_copy(self) -> bool {
        matches!(self, TopicState::Copying | TopicState::Paused)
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

/// Returns false if a topic of the source was deleted and created again. Before Kafka 2.8, all ids are nil.
pub fn is_same_topic(before: TopicId, now: TopicId) -> bool {
    before == now || before == TopicId::NIL || now == TopicId::NIL
}

/// Checks the source's cluster id. `before` is empty while a new mirror is checked.
///
/// # Errors
/// Another cluster has the source's address.
pub fn check_cluster_id(before: &str, now: &str) -> Result<(), String> {
    if before.is_empty() || before == now {
        return Ok(());
    }
    Err(format!(
        "the source's address leads to the cluster {now}, not to {before}; use an address of that cluster as --source"
    ))
}
