//! `tidelog queue list` and `tidelog queue describe`: the records of queues by their state.

use admin::{ATTEMPTS, DEAD_LETTERS, Listing, count_dead_letters, dead_letter_topic, workers};
use clap::Args;
use client::{Client, Resource, ShareFigures, SharePartition};
use model::{Clock, SystemClock};
use serde_json::Value;

use super::super::Failure;
use super::super::connect::Connect;
use super::super::output::{Details, Output, Table};
use super::amqp::{self, Vhost};

/// The type of share groups in a list of groups, as Kafka writes it.
const SHARE_GROUP: &str = "share";

/// Arguments of `tidelog queue list`.
#[derive(Args)]
pub(crate) struct List {
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    pub(super) connect: Connect,
}

/// Arguments of `tidelog queue describe`.
#[derive(Args)]
pub(crate) struct Describe {
    /// Names of the queues, or of other share groups
    #[arg(required = true, value_name = "QUEUE")]
    queues: Vec<String>,
    #[command(flatten)]
    vhost: Vhost,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    pub(super) connect: Connect,
}

impl List {
    pub(super) async fn print(&self, client: Client) -> Result<(), Failure> {
        let headings = ["queue", "topic", "workers", "ready", "in work", "delayed", "failed", "dead", "vhost"];
        let amqp_queues = Listing::QUEUES.fetch(&client).await?;
        let columns = headings.len() - usize::from(amqp_queues.is_empty());
        let mut table = Table::new("queues", &headings[..columns]).columns_in_pipe(7);
        for group in client.groups().await?.into_iter().filter(|group| group.kind.eq_ignore_ascii_case(SHARE_GROUP)) {
            let partitions = client.share_group(&group.id).await?;
            let mut topics: Vec<&str> = partitions.iter().map(|partition| partition.topic.as_str()).collect();
            topics.dedup(); // they are sorted
            // Unknown for a group without a dead-letter topic, and if that topic does not exist.
            let dead = match dead_letter_topic(&client, &group.id).await {
                Ok(Some(letters)) => count_dead_letters(&client, &group.id, &letters).await.ok(),
                _ => None,
            };
            let row = [
                group.id.as_str().into(),
                topics.join(",").into(),
                workers(&client, &group.id).await.ok().flatten().into(),
                sum(&partitions, |figures| figures.ready).into(),
                sum(&partitions, |figures| figures.acquired).into(),
                sum(&partitions, |figures| figures.later).into(),
                sum(&partitions, |figures| figures.failed).into(),
                dead.into(),
                Value::Null,
            ];
            table.row(row.into_iter().take(columns));
        }
        for queue in amqp_queues {
            let keys = [
                "name",
                "topic",
                "consumers",
                "messages_ready",
                "messages_unacknowledged",
                "",
                "messages_dlx",
                "",
                "vhost",
            ];
            table.row(keys.map(|key| queue[key].clone()));
        }
        Ok(self.output.print_table(&table)?)
    }
}

impl Describe {
    pub(super) async fn print(&self, client: Client) -> Result<(), Failure> {
        let mut queues = Vec::new();
        for queue in &self.queues {
            queues.push(match self.vhost.find(&client, queue).await? {
                Some(queue) => amqp::describe(&client, &queue).await?,
                None => describe_one(&client, queue).await?,
            });
        }
        Ok(self.output.print_all(&queues)?)
    }
}

async fn describe_one(client: &Client, queue: &str) -> Result<(Details, Table), Failure> {
    let partitions = client.share_group(queue).await?;
    let settings = client.settings(&Resource::Group(queue.to_owned())).await?;
    let setting = |name: &str| {
        let found = settings.iter().find(|setting| setting.name == name);
        found.and_then(|setting| setting.value.clone()).filter(|value| !value.is_empty())
    };
    let mut table =
        Table::new("partitions", &["topic", "partition", "ready", "in work", "delayed", "failed", "oldest"]);
    let now_ms = SystemClock.now_ms();
    for partition in &partitions {
        let figures = partition.figures;
        let figure = |figure: fn(&ShareFigures) -> i64| Value::from(figures.as_ref().map(figure));
        table.row([
            partition.topic.as_str().into(),
            partition.partition.into(),
            figure(|figures| figures.ready),
            figure(|figures| figures.acquired),
            figure(|figures| figures.later),
            figure(|figures| figures.failed),
            figures.and_then(|figures| age(figures.oldest_ms, now_ms)).into(),
        ]);
    }
    let mut details = Details::new();
    details.field("queue", queue);
    details.field("workers", workers(client, queue).await.ok().flatten());
    details.field("attempts", setting(ATTEMPTS));
    details.field("ready", sum(&partitions, |figures| figures.ready));
    details.field("in work", sum(&partitions, |figures| figures.acquired));
    details.field("delayed", sum(&partitions, |figures| figures.later));
    details.field("failed", sum(&partitions, |figures| figures.failed));
    let dead_letters = setting(DEAD_LETTERS);
    if let Some(topic) = &dead_letters {
        // The number stays unknown if, for example, the dead-letter topic does not exist.
        details.field("dead", count_dead_letters(client, queue, topic).await.ok());
    }
    details.field("dead letters", dead_letters);
    if let Some(problem) = partitions.iter().find_map(|partition: &SharePartition| partition.problem.clone()) {
        details.field("problem", problem);
    }
    let uncounted = partitions.iter().filter(|partition| partition.figures.is_none()).count();
    if uncounted > 0 {
        details.field("partitions not counted", uncounted);
    }
    Ok((details, table))
}

/// Returns the number of records in a state, in all partitions.
fn sum(partitions: &[SharePartition], figure: fn(&ShareFigures) -> i64) -> i64 {
    partitions.iter().filter_map(|partition| partition.figures.as_ref().map(figure)).sum()
}

/// Formats the age of a record, such as `12s` or `3h`. Returns `None` for -1, which means there is no record.
fn age(since_ms: i64, now_ms: i64) -> Option<String> {
    let seconds = (now_ms - since_ms).max(0) / 1000;
    (since_ms >= 0).then(|| match seconds {
        ..120 => format!("{seconds}s"),
        120..7_200 => format!("{}m", seconds / 60),
        7_200..172_800 => format!("{}h", seconds / 3_600),
        _ => format!("{}d", seconds / 86_400),
    })
}

#[cfg(test)]
mod tests {
    use super::age;

    #[test]
    fn an_age_is_short() {
        assert_eq!(age(-1, 5), None);
        let ages = [0, 119, 120, 7_200, 172_800].map(|seconds: i64| age(0, seconds * 1000).unwrap());
        assert_eq!(ages, ["0s", "119s", "2m", "2h", "2d"]);
    }
}
