//! `tidelog group`: consumer groups, their committed offsets, and changes of these.

use std::collections::BTreeMap;
use std::error::Error;

use admin::{Reset, ResetOffset, Target, group_progress, move_group, parse_target, reset_offsets};
use clap::{Args, Subcommand};
use client::{Client, OffsetAt, TopicPartition};

use super::Failure;
use super::confirm::Confirm;
use super::connect::Connect;
use super::deletion::{IfExists, NotDeleted};
use super::output::{Details, Output, Table};

/// Subcommands of `tidelog group`.
#[derive(Subcommand)]
pub enum Group {
    /// List groups with their state and type
    #[command(alias = "ls")]
    List(List),
    /// Show the offsets of groups, their lag, and the member that reads each partition
    #[command(alias = "show")]
    Describe(Describe),
    /// Reset the offsets of a group without members
    #[command(after_help = "\
Without --execute, the command only shows the new offsets.

Examples:
  tidelog group reset-offsets billing --topic orders --to start --execute
  tidelog group reset-offsets billing --topic orders:0 --to 42
  tidelog group reset-offsets billing --to 2h                (the first record of the last two hours)
  tidelog group reset-offsets billing --topic orders --by -100")]
    ResetOffsets(Box<ResetOffsets>),
    /// Delete groups without members, and their offsets
    #[command(alias = "rm")]
    Delete(Delete),
}

/// Arguments of `tidelog group list`.
#[derive(Args)]
pub struct List {
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

/// Arguments of `tidelog group describe`.
#[derive(Args)]
pub struct Describe {
    /// Names of the groups
    #[arg(required = true, value_name = "GROUP")]
    groups: Vec<String>,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

/// Arguments of `tidelog group reset-offsets`.
#[derive(Args)]
#[group(id = "where", required = true, multiple = false, args = ["to", "by"])]
pub struct ResetOffsets {
    /// Name of the group
    group: String,
    /// A topic, or one of its partitions as TOPIC:PARTITION; may be given several times [default: all partitions with a
    /// committed offset]
    #[arg(long = "topic", value_name = "TOPIC[:PARTITION]", value_parser = parse_topic_or_partition)]
    topics: Vec<TopicOrPartition>,
    /// New position: start, end, an offset, or a time: 2h (ago), 2026-05-01, 2026-05-01T12:30:00Z
    #[arg(long, value_name = "WHERE", value_parser = parse_target)]
    to: Option<Target>,
    /// Move forward by this number of offsets, or back if it is negative
    #[arg(long, value_name = "N", allow_negative_numbers = true)]
    by: Option<i64>,
    /// Write the new offsets
    #[arg(long)]
    execute: bool,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

/// Arguments of `tidelog group delete`.
#[derive(Args)]
pub struct Delete {
    /// Names of the groups
    #[arg(required = true, value_name = "GROUP")]
    groups: Vec<String>,
    #[command(flatten)]
    if_exists: IfExists,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

/// A topic, or one of its partitions.
#[derive(Clone)]
struct TopicOrPartition {
    topic: String,
    partition: Option<i32>,
}

impl Group {
    /// Runs the command.
    pub fn run(self) -> Result<(), Box<dyn Error>> {
        match self {
            Group::List(list) => list.connect.run(|client| list.print(client)),
            Group::Describe(describe) => describe.connect.run(|client| describe.print(client)),
            Group::ResetOffsets(reset) => reset.connect.run(|client| reset.run(client)),
            Group::Delete(delete) => delete.connect.run(|client| delete.delete(client)),
        }
    }
}

impl List {
    async fn print(&self, client: Client) -> Result<(), Failure> {
        let mut table = Table::new("groups", &["group", "state", "kind"]);
        for group in client.groups().await? {
            table.row([group.id.into(), group.state.into(), group.kind.into()]);
        }
        Ok(self.output.print_table(&table)?)
    }
}

impl Describe {
    async fn print(&self, client: Client) -> Result<(), Failure> {
        let (mut groups, mut rejections) = (Vec::new(), Vec::new());
        for name in &self.groups {
            match client.group(name).await {
                Ok(group) => groups.push(Self::describe_one(&client, group).await?),
                // The other groups may still be shown.
                Err(err) if err.code().is_some() => rejections.push(err.to_string()),
                Err(err) => return Err(err.into()),
            }
        }
        if !groups.is_empty() {
            self.output.print_all(&groups)?;
        }
        if rejections.is_empty() { Ok(()) } else { Err(rejections.join("; ").into()) }
    }

    async fn describe_one(client: &Client, group: client::Group) -> Result<(Details, Table), Failure> {
        let progress = group_progress(client, &group).await?;
        let headings = ["topic", "partition", "committed", "end", "lag", "client", "host", "member"];
        let mut table = Table::new("partitions", &headings).columns_in_text(7);
        for ((topic, partition), progress) in &progress {
            let reader = progress.member.as_ref();
            table.row([
                topic.as_str().into(),
                (*partition).into(),
                progress.committed.into(),
                progress.end.into(),
                progress.lag().into(),
                reader.map(|reader| reader.client_id.as_str()).into(),
                reader.map(|reader| reader.host.as_str()).into(),
                reader.map(|reader| reader.id.as_str()).into(),
            ]);
        }
        let mut details = Details::new();
        details.field("group", group.id);
        details.field("state", group.state);
        details.field("assignor", group.assignor);
        details.field("coordinator", group.coordinator.0);
        details.field("members", group.members.len());
        Ok((details, table))
    }
}

impl Delete {
    async fn delete(&self, client: Client) -> Result<(), Failure> {
        self.confirm
            .ask(&format!("This deletes the groups and their committed offsets: {}", self.groups.join(", ")))?;
        let failed =
            |err: client::ClientError| NotDeleted::new(err.code() == Some(model::ErrorCode::GroupIdNotFound), err);
        let delete = async |group: &str| client.delete_group(group).await.map_err(failed);
        self.if_exists.delete_each(self.output, "group", &self.groups, delete).await
    }
}

impl ResetOffsets {
    async fn run(&self, client: Client) -> Result<(), Failure> {
        let committed = client.committed(&self.group).await?;
        let partitions = self.select_partitions(&client, &committed).await?;
        let to = match (self.by, self.to) {
            (Some(by), _) => Reset::By(by),
            (None, to) => Reset::To(to.unwrap_or(Target::Lookup(OffsetAt::End))),
        };
        let resets = reset_offsets(&client, &committed, &partitions, to).await?;
        let mut table = Table::new("partitions", &["topic", "partition", "from", "to"]);
        for ((topic, partition), ResetOffset { from, to }) in &resets {
            table.row([topic.as_str().into(), (*partition).into(), (*from).into(), (*to).into()]);
        }
        if self.execute {
            let offsets = resets.into_iter().map(|(partition, reset)| (partition, reset.to)).collect();
            move_group(&client, &self.group, &offsets).await?;
        }
        self.output.print_table(&table)?;
        if !self.execute {
            eprintln!("nothing was changed: add --execute to write the new offsets");
        }
        Ok(())
    }

    /// Returns the partitions specified in the arguments, or else all that have a committed offset.
    async fn select_partitions(
        &self,
        client: &Client,
        committed: &BTreeMap<TopicPartition, i64>,
    ) -> Result<Vec<TopicPartition>, Failure> {
        if self.topics.is_empty() {
            if committed.is_empty() {
                return Err(
                    format!("group {} has no committed offsets: specify the topic with --topic", self.group).into()
                );
            }
            return Ok(committed.keys().cloned().collect());
        }
        let mut partitions = Vec::new();
        for TopicOrPartition { topic, partition } in &self.topics {
            let found = client.topic(topic).await?;
            let all = found.partitions.iter().map(|partition| partition.index);
            let selected = all.filter(|index| partition.is_none_or(|partition| partition == *index));
            let before = partitions.len();
            partitions.extend(selected.map(|index| (topic.clone(), index)));
            if partitions.len() == before {
                let count = found.partitions.len();
                return Err(
                    format!("topic {topic} does not have this partition: it has {count}, counted from 0").into()
                );
            }
        }
        partitions.sort();
        partitions.dedup();
        Ok(partitions)
    }
}

fn parse_topic_or_partition(text: &str) -> Result<TopicOrPartition, String> {
    let Some((topic, partition)) = text.split_once(':') else {
        return Ok(TopicOrPartition { topic: text.to_owned(), partition: None });
    };
    match partition.parse() {
        Ok(partition @ 0..) => Ok(TopicOrPartition { topic: topic.to_owned(), partition: Some(partition) }),
        _ => Err("use TOPIC or TOPIC:PARTITION, such as orders:0".to_owned()),
    }
}
