//! `tidelog topic describe`: shows the partitions, the offsets and the settings of topics.

use std::collections::BTreeMap;
use std::time::Duration;

use clap::Args;
use client::{Client, ClientError, OffsetAt, Resource, SettingSource, Topic};
use serde_json::{Map, Value};
use tokio::time::timeout;

use crate::Failure;
use crate::connect::Connect;
use crate::output::{Details, Output, Table, count};

/// The time for which `describe` waits for leaders, which is longer than an election.
const LEADER_TIMEOUT: Duration = Duration::from_secs(5);

/// An offset for each partition.
type Offsets = BTreeMap<i32, i64>;

/// Arguments of `tidelog topic describe`.
#[derive(Args)]
pub struct Describe {
    /// Names of the topics
    #[arg(required = true, value_name = "TOPIC")]
    topics: Vec<String>,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    pub(super) connect: Connect,
}

impl Describe {
    pub(super) async fn print(&self, client: Client) -> Result<(), Failure> {
        let (mut described, mut leaderless) = (Vec::new(), Vec::new());
        for name in &self.topics {
            let (topic, [starts, ends]) = topic_with_offsets(&client, name).await?;
            let unknown = topic.partitions.iter().filter(|it| !ends.contains_key(&it.index));
            leaderless.extend(unknown.map(|it| format!("{name}-{}", it.index)));
            described.push(Self::describe_one(&client, &topic, &starts, &ends).await?);
        }
        self.output.print_all(&described)?;
        let Some(first) = leaderless.first() else { return Ok(()) };
        let partitions = count(leaderless.len() as i64, "partition");
        Err(format!("no leader has answered for {partitions}, such as {first}: see `tidelog cluster status`").into())
    }

    async fn describe_one(
        client: &Client,
        topic: &Topic,
        starts: &Offsets,
        ends: &Offsets,
    ) -> Result<(Details, Table), Failure> {
        let mut table = Table::new("partitions", &["partition", "leader", "replicas", "in sync", "start", "end"]);
        for partition in &topic.partitions {
            let ids = |brokers: &[model::BrokerId]| brokers.iter().map(|id| id.0).collect::<Vec<_>>();
            table.row([
                partition.index.into(),
                partition.leader.map(|leader| leader.0).into(),
                ids(&partition.replicas).into(),
                ids(&partition.in_sync).into(),
                starts.get(&partition.index).copied().into(),
                ends.get(&partition.index).copied().into(),
            ]);
        }
        let mut details = Details::new();
        details.field("topic", topic.name.as_str());
        details.field("id", topic.id.to_string());
        details.count("partitions", topic.partitions.len());
        details.field("settings", own_settings(client, &topic.name).await?);
        Ok((details, table))
    }
}

/// Returns a topic, and its start and end offsets. These lack the partitions that get no leader in time.
async fn topic_with_offsets(client: &Client, name: &str) -> Result<(Topic, [Offsets; 2]), ClientError> {
    let topic = client.topic(name).await?;
    let all: Vec<i32> = topic.partitions.iter().map(|partition| partition.index).collect();
    let list = |at| client.list_offsets(&topic, &all, at);
    if let Ok(both) =
        timeout(LEADER_TIMEOUT, async { tokio::try_join!(list(OffsetAt::Start), list(OffsetAt::End)) }).await
    {
        return Ok((topic.clone(), both?.into()));
    }
    let topic = client.topic(name).await?;
    let known = async |at| -> Offsets {
        let offsets = client.known_offsets(std::slice::from_ref(&topic), at).await;
        offsets.into_iter().map(|((_, index), offset)| (index, offset)).collect()
    };
    let both = tokio::join!(known(OffsetAt::Start), known(OffsetAt::End));
    Ok((topic, both.into()))
}

/// Returns the topic's config overrides, without inherited and default values.
async fn own_settings(client: &Client, topic: &str) -> Result<Map<String, Value>, Failure> {
    let settings = client.settings(&Resource::Topic(topic.to_owned())).await?.into_iter();
    let own = settings.filter(|setting| setting.source == SettingSource::Topic);
    Ok(own.map(|setting| (setting.name, setting.value.into())).collect())
}
