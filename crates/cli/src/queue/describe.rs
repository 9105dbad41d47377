//! `tidelog queue list` and `tidelog queue describe`: the messages of queues by their state.

use admin::{ATTEMPTS_SETTING, AmqpQueue, ConnectedWorkers, DEAD_LETTERS_SETTING, Listing, Queue, QueueStatus};
use clap::Args;
use client::{Client, Resource, ShareFigures, SharePartition};
use model::{Clock, SystemClock};
use serde_json::Value;

use super::super::Failure;
use super::super::connect::Connect;
use super::super::output::{Details, Output, Table};
use super::amqp::{self, Vhost};

/// Arguments of `tidelog queue list`.
#[derive(Args)]
pub struct List {
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    pub(super) connect: Connect,
}

/// Arguments of `tidelog queue describe`.
#[derive(Args)]
pub struct Describe {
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
        let (queues, error) = Queue::list(&client).await?;
        if let Some(err) = error {
            return Err(err.into());
        }
        let has_vhosts = queues.iter().any(|queue| queue.vhost().is_some());
        let columns = headings.len() - usize::from(!has_vhosts);
        let mut table = Table::new("queues", &headings[..columns]).columns_in_pipe(7);
        for queue in &queues {
            let status = queue.summary(&client).await?;
            let (topic, workers) = match queue {
                Queue::Share(_) => (status.topics.join(",").into(), status.max_workers.into()),
                Queue::Amqp(queue) => (queue.topic().into(), queue.details["consumers"].clone()),
            };
            let counts = status.counts;
            let counts = [counts.ready, counts.in_work, counts.delayed, counts.failed, status.dead_letters];
            let row = [queue.name().into(), topic, workers].into_iter().chain(counts.map(Value::from));
            table.row(row.chain([queue.vhost().into()]).take(columns));
        }
        Ok(self.output.print_table(&table)?)
    }
}

impl Describe {
    pub(super) async fn print(&self, client: Client) -> Result<(), Failure> {
        let mut described = Vec::new();
        for name in &self.queues {
            let queue = self.vhost.find(&client, name).await?;
            let status = queue.status(&client).await?;
            let (mut details, table) = match &queue {
                Queue::Share(_) => describe_share(&client, &queue, &status).await?,
                Queue::Amqp(queue) => describe_amqp(&client, queue, &status).await?,
            };
            details.field("oldest", status.oldest().and_then(|(since_ms, _)| age(since_ms, SystemClock.now_ms())));
            described.push((details, table));
        }
        Ok(self.output.print_all(&described)?)
    }
}

/// Returns the figures and the partitions of a share group.
async fn describe_share(client: &Client, queue: &Queue, status: &QueueStatus) -> Result<(Details, Table), Failure> {
    let settings = client.settings(&Resource::Group(queue.name().to_owned())).await?;
    let setting = |name: &str| {
        let found = settings.iter().find(|setting| setting.name == name);
        found.and_then(|setting| setting.value.clone()).filter(|value| !value.is_empty())
    };
    let counts = status.counts;
    let mut details = Details::new();
    details.field("queue", queue.name());
    details.field("workers", status.max_workers);
    details.field("attempts", setting(ATTEMPTS_SETTING));
    details.field("ready", counts.ready);
    details.field("in work", counts.in_work);
    details.field("delayed", counts.delayed);
    details.field("failed", counts.failed);
    add_dead_letters(&mut details, status, setting(DEAD_LETTERS_SETTING));
    let reported = status.partitions.iter().find_map(|partition| partition.problem.clone());
    if let Some(problem) = admin::missing_source(client, queue.name()).await.or(reported) {
        details.field("problem", problem);
    }
    let uncounted = status.partitions.iter().filter(|partition| partition.figures.is_none()).count();
    if uncounted > 0 {
        details.field("partitions not counted", uncounted);
    }
    details.field("consumers", ConnectedWorkers::fetch(client, [status]).await.count(queue, status));
    Ok((details, partition_table(&status.partitions)))
}

/// Returns the figures and the bindings of an AMQP queue.
async fn describe_amqp(client: &Client, queue: &AmqpQueue, status: &QueueStatus) -> Result<(Details, Table), Failure> {
    let mut details = Details::new();
    for ((heading, _), value) in Listing::QUEUES.columns.iter().zip(Listing::QUEUES.row(&queue.details)) {
        details.field(heading, value);
    }
    for (heading, key) in
        [("exclusive", "exclusive"), ("auto delete", "auto_delete"), ("arguments", "arguments"), ("policy", "policy")]
    {
        details.field(heading, queue.details[key].clone());
    }
    if let Some(timeout_ms) = queue.details["empty_timeout_ms"].as_u64() {
        details.field("deleted when empty", format!("if it is unused for at least {} s", timeout_ms as f64 / 1000.0));
    }
    if let Some(problem) = queue.problem() {
        details.field("problem", problem);
    }
    details.field("in work", status.counts.in_work);
    details.field("delayed", status.counts.delayed);
    details.field("failed", status.counts.failed);
    let destinations = queue.dead_letter_queues().collect::<Vec<_>>().join(",");
    add_dead_letters(&mut details, status, Some(destinations).filter(|names| !names.is_empty()));
    Ok((details, amqp::table(&Listing::BINDINGS, &queue.bindings(client).await?)))
}

fn add_dead_letters(details: &mut Details, status: &QueueStatus, destination: Option<String>) {
    if destination.is_some() {
        details.field("dead", status.dead_letters);
    }
    details.field("dead letters", destination);
}

fn partition_table(partitions: &[SharePartition]) -> Table {
    let mut table =
        Table::new("partitions", &["topic", "partition", "ready", "in work", "delayed", "failed", "oldest"]);
    let now_ms = SystemClock.now_ms();
    for partition in partitions {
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
    table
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
