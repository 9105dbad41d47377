//! `tidelog mirror status`.

use std::collections::BTreeMap;
use std::time::Duration;

use admin::print_size;
use clap::Args;
use client::Client;
use mirror_api::{PartitionStatus, TopicState, TopicStatus};
use serde_json::Value;
use tokio::time::{Instant, sleep};

use super::super::Failure;
use super::super::connect::Connect;
use super::super::output::{Details, Output, Table, count};
use super::{describe, describe_with_source, warn};

/// The interval of the checks of `--wait`.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Arguments of `tidelog mirror status`.
#[derive(Args)]
pub struct Status {
    /// Name of the mirror [default: all]
    name: Option<String>,
    /// Show each partition, not each topic
    #[arg(long)]
    partitions: bool,
    /// First wait until the copies have all that the source has now; fails after --timeout without progress
    #[arg(long, requires = "name")]
    wait: bool,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    pub(super) connect: Connect,
}

impl Status {
    pub(super) async fn run(&self, client: Client) -> Result<(), Failure> {
        let (mut missing, mut waited) = (Vec::new(), true);
        if let Some(name) = self.name.as_ref().filter(|_| self.wait) {
            missing = wait_for_topics(&client, name).await?;
            waited = wait(&client, name).await? && missing.is_empty();
        }
        let mirrors = client.mirrors(self.name.as_deref()).await?;
        if mirrors.is_empty() && !self.output.is_json() {
            eprintln!("there are no mirrors; create one with `tidelog mirror create`");
        }
        self.output.print_all(&mirrors.iter().map(|it| (self.details(it), self.table(it))).collect::<Vec<_>>())?;
        mirrors.iter().for_each(|mirror| warn(&mirror.warnings));
        let mut problems: Vec<String> = mirrors.into_iter().flat_map(|mirror| mirror.problems).collect();
        missing.retain(|message| !problems.contains(message));
        problems.extend(missing);
        warn(&problems);
        match problems.len() {
            _ if !waited => Err("the copy has not caught up: it is paused, stopped, or makes no progress".into()),
            0 => Ok(()),
            found => Err(count(i64::try_from(found).unwrap_or(i64::MAX), "problem").into()),
        }
    }

    fn details(&self, mirror: &mirror_api::Status) -> Details {
        let (mut details, options, is_json) = (Details::new(), &mirror.options, self.output.is_json());
        let rate = |bytes: u64| {
            if is_json {
                Value::from(bytes)
            } else {
                format!("{}/s", print_size(bytes.try_into().unwrap_or(i64::MAX))).into()
            }
        };
        details.field("mirror", &*mirror.name);
        details.field("source", &*mirror.source);
        details.field("source cluster id", &*mirror.cluster_id);
        details.field("topic patterns", &options.topics[..]);
        details.field("excluded topics", &options.exclude[..]);
        details.field("group patterns", &options.groups[..]);
        details.field("acls", options.acls);
        details.field("paused", mirror.is_paused);
        details.field("rate limit", options.rate_limit.map(rate));
        details.field("rate", rate(mirror.bytes_per_second));
        details.field("seconds remaining", mirror.remaining_ms.map(|ms| (ms + 999) / 1000));
        if is_json {
            details.field("problems", &mirror.problems[..]);
            details.field("warnings", &mirror.warnings[..]);
            details.field("accept loss", &options.accept_loss[..]);
        }
        details
    }

    fn table(&self, mirror: &mirror_api::Status) -> Table {
        let seconds = |ms: Option<i64>| Value::from(ms.map(|ms| (ms / 100) as f64 / 10.0));
        if !self.partitions {
            let mut table =
                Table::new("topics", &["topic", "state", "partitions", "percent copied", "lag", "lag seconds"]);
            for topic in &mirror.topics {
                let about = [topic.name.as_str().into(), topic.state_name().into(), topic.partitions.len().into()];
                table.row(about.into_iter().chain([
                    topic.percent().into(),
                    topic.lag().into(),
                    seconds(topic.lag_ms()),
                ]));
            }
            return table;
        }
        let headings = ["topic", "partition", "state", "start", "end", "source end", "lag", "lag seconds"];
        let mut table = Table::new("partitions", &headings);
        for topic in &mirror.topics {
            for (index, PartitionStatus { stopped, progress, .. }) in topic.partitions.iter().enumerate() {
                let state = if stopped.is_some() { "stopped" } else { topic.state.name() };
                let offsets = progress.map_or([None; 4], |it| [Some(it.start), Some(it.end), it.source_end, it.lag()]);
                let cells = [topic.name.as_str().into(), index.into(), state.into()].into_iter();
                table.row(cells.chain(offsets.map(Value::from)).chain([seconds(progress.and_then(|it| it.lag_ms))]));
            }
        }
        table
    }
}

/// Lets the mirror create the topics and partitions that the source has now. Returns a message for each one that it lacks.
async fn wait_for_topics(client: &Client, name: &str) -> Result<Vec<String>, Failure> {
    let topics = describe(client, name).await?.topics;
    if !topics.is_empty() && topics.iter().all(|topic| topic.state == TopicState::Promoted) {
        return Ok(Vec::new()); // the source may be switched off
    }
    let deadline = Instant::now() + client.options().timeout;
    loop {
        match describe_with_source(client, name).await {
            Ok(mirror) => return Ok(mirror.missing.into_iter().map(|(_, message)| message).collect()),
            Err(err) if Instant::now() > deadline => return Ok(vec![err.to_string()]),
            Err(_) => sleep(POLL_INTERVAL).await,
        }
    }
}

/// Waits until each partition has reached an end that the source had after this call. Returns false if that stalls.
async fn wait(client: &Client, name: &str) -> Result<bool, Failure> {
    let (started, mut goals) = (Instant::now(), BTreeMap::new());
    let mut stall = Stall::new(client);
    loop {
        let waited_ms = i64::try_from(started.elapsed().as_millis()).unwrap_or(i64::MAX);
        let (mirror, mut missing) = (describe(client, name).await?, 0_i64);
        for TopicStatus { id, state, partitions, .. } in
            mirror.topics.iter().filter(|it| it.state != TopicState::Promoted)
        {
            for (index, partition) in partitions.iter().enumerate() {
                let progress = partition.progress.unwrap_or_default();
                if partition.stopped.is_some() || *state == TopicState::RollingBack {
                    return Ok(false);
                }
                if let Some((end, _)) =
                    progress.source_end.zip(progress.source_end_age_ms).filter(|it| it.1 < waited_ms)
                {
                    goals.entry((*id, index)).or_insert(end);
                }
                let lag = goals.get(&(*id, index)).map(|goal| (goal - progress.end).max(0));
                missing = missing.saturating_add(lag.unwrap_or(1 + progress.lag().unwrap_or(0)));
            }
        }
        if missing == 0 || stall.is_stalled(missing) {
            return Ok(missing == 0);
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Notices that a lag has stayed the same for the client's timeout.
pub(super) struct Stall {
    timeout: Duration,
    lag: i64,
    since: Instant,
}

impl Stall {
    pub(super) fn new(client: &Client) -> Self {
        Stall { timeout: client.options().timeout, lag: -1, since: Instant::now() }
    }

    pub(super) fn is_stalled(&mut self, lag: i64) -> bool {
        if std::mem::replace(&mut self.lag, lag) != lag {
            self.since = Instant::now();
        }
        self.since.elapsed() > self.timeout
    }
}
