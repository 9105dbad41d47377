//! The client of a mirror's source.
//!
//! | module | job |
//! |---|---|
//! | `settings` | reads the settings of the connection from a client's file, and makes a client of them |
//! | `oauth`, `aws_iam` | the tokens for OAUTHBEARER |
//! | `errors` | error messages for the mirror's operator |

mod aws_iam;
mod errors;
mod oauth;
mod settings;

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use client::{Catalog, Client, OffsetAt, Options, Topic, TopicPartition};
use mirror_api::{MirroredTopic, Source, TopicState, check_cluster_id, is_same_topic};
use node::Node;

pub use errors::explain;
pub(crate) use errors::missing_permission;
pub(crate) use settings::resolve;
pub use settings::{login_options, source_client, source_login, source_of_file};

/// The time for which an operation is retried. The tasks of a mirror retry later anyway, and report the error meanwhile.
const RETRY_TIME: Duration = Duration::from_secs(3);

/// The offsets of partitions, from the log start to the high watermark.
pub(crate) type Ranges = BTreeMap<TopicPartition, Range<i64>>;

/// A client that only reads.
pub(crate) struct SourceClient {
    pub(crate) client: Client,
    /// The settings of the connection, or the reason why this broker can't read them.
    pub(crate) settings: Result<Source, String>,
    /// The reason why these settings give no client.
    fault: Option<String>,
    /// The expected cluster id. It is empty while a new mirror is checked.
    cluster_id: String,
}

impl SourceClient {
    pub(crate) fn new(node: &Node, settings: Result<Source, String>, cluster_id: &str) -> Self {
        let (client, fault) = match settings.clone().and_then(|source| source_client(&node.env, &source)) {
            Ok(client) => (client.with_retry_timeout(RETRY_TIME), None),
            Err(err) => (Client::new(Vec::new(), Options::default()), Some(format!("broker {}: {err}", node.id()))),
        };
        SourceClient { client, settings, fault, cluster_id: cluster_id.to_owned() }
    }

    /// Returns the named topics, or all. Fails if another cluster has taken over the source's address.
    pub(crate) async fn catalog(&self, names: Option<&[&str]>) -> Result<Catalog, String> {
        if let Some(fault) = &self.fault {
            return Err(fault.clone());
        }
        let catalog = self.client.catalog(names).await.map_err(explain)?;
        check_cluster_id(&self.cluster_id, &catalog.cluster_id)
            .map_err(|err| format!("{err}, or create a new mirror"))?;
        Ok(catalog)
    }

    /// Returns the offsets that the partitions of these topics have, as far as their leaders respond.
    pub(crate) async fn ranges(&self, topics: &[Topic]) -> Ranges {
        let starts = self.client.known_offsets(topics, OffsetAt::Start).await;
        let ends = self.client.known_offsets(topics, OffsetAt::End).await;
        starts.into_iter().filter_map(|(key, start)| ends.get(&key).map(|end| (key, start..*end))).collect()
    }

    /// Returns an offset of one partition.
    pub(crate) async fn offset(&self, topic: &Topic, index: i32, at: OffsetAt) -> Result<i64, String> {
        let offsets = self.client.list_offsets(topic, &[index], at).await.map_err(explain)?;
        offsets.get(&index).copied().ok_or_else(|| "the source returns no offsets".to_owned())
    }

    /// Returns the offsets of those partitions that `is_wanted` selects, as far as their leaders respond.
    pub(crate) async fn offsets(
        &self,
        catalog: &Catalog,
        is_wanted: &(dyn Fn(&str, i32) -> bool + Sync),
        at: OffsetAt,
    ) -> BTreeMap<TopicPartition, i64> {
        self.client.known_offsets(&partitions_of(catalog, is_wanted), at).await
    }
}

/// Returns the topics of a catalog, with only the partitions that `is_wanted` selects.
pub(crate) fn partitions_of(catalog: &Catalog, is_wanted: &dyn Fn(&str, i32) -> bool) -> Vec<Topic> {
    let mut topics: Vec<Topic> = catalog.topics.values().cloned().collect();
    topics.iter_mut().for_each(|topic| topic.partitions.retain(|it| is_wanted(&topic.name, it.index)));
    topics
}

/// Returns the source's topic from which a local topic is copied, or the reason why there is none.
pub(crate) fn origin<'a>(catalog: &'a Catalog, name: &str, mirrored: &MirroredTopic) -> Result<&'a Topic, String> {
    let Some(topic) = catalog.topics.get(name) else {
        return Err(format!(
            "{name} was deleted at the source, or its user has lost the Describe permission; restore the permission, \
             or promote the copy with --force, or delete it if you don't need it"
        ));
    };
    if !is_same_topic(mirrored.source_id, topic.id) {
        let resync = format!("tidelog mirror resync {} --topic {name}", mirrored.mirror);
        let fix = match mirrored.state {
            TopicState::Promoted => {
                format!("if you don't need the records here, `{resync} --force --accept-loss` replaces them")
            }
            _ => format!("promote it with --force to keep the old records, or replace them with `{resync}`"),
        };
        return Err(format!("{name} was deleted and created again at the source; {fix}"));
    }
    Ok(topic)
}
