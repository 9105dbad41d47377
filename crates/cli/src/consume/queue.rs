//! Reading a queue, which makes the command one of its workers.

use std::collections::BTreeMap;
use std::time::Duration;

use admin::source_topic;
use client::{Client, ClientError, OffsetAt, Topic};

use super::print::Halt;
use super::{Consume, Offsets};
use crate::Failure;

/// A queue has no end offset, so `--no-follow` stops when it has delivered nothing for this long.
const EMPTY_AFTER: Duration = Duration::from_secs(2);

impl Consume {
    /// Finds the queues among the topics, and adapts the arguments to them.
    pub(super) async fn find_queues(&mut self, client: &Client) -> Result<(), Failure> {
        for topic in &self.topics {
            let Some(source) = source_of(client, topic).await? else { continue };
            if self.start.is_time() || self.until.is_some() {
                let fix = format!("omit --from and --until, or print a time range with `tidelog consume {source}`");
                return Err(format!("{topic} is a queue, which delivers every unfinished record; {fix}").into());
            }
            self.queues.push(topic.clone());
        }
        if self.no_follow && !self.queues.is_empty() {
            self.wait.get_or_insert(EMPTY_AFTER);
        }
        Ok(())
    }
}

/// Returns the start and stop offsets in the partitions of a queue. A later start would skip the records that a dead worker
/// has left, and the next commit would acknowledge them.
pub(super) async fn start_and_end(
    client: &Client,
    queue: &Topic,
    partitions: &[i32],
) -> Result<(BTreeMap<i32, i64>, Offsets), Halt> {
    let starts = client.list_offsets(queue, partitions, OffsetAt::Start).await?;
    Ok((starts, partitions.iter().map(|partition| ((queue.name.clone(), *partition), i64::MAX)).collect()))
}

/// Fails if the topic is a queue, because reading its records would take them away from the workers.
pub(super) async fn reject(client: &Client, topic: &str) -> Result<(), Halt> {
    let Some(source) = source_of(client, topic).await? else { return Ok(()) };
    let reason = format!(
        "{topic} is a queue, so reading it takes records from its workers; print them with `tidelog consume {source}`, \
         see the queue's state with `tidelog queue describe {topic}`, or consume it with --group"
    );
    Err(Halt::Failed(reason.into()))
}

/// Returns the source topic if `topic` is a queue.
async fn source_of(client: &Client, topic: &str) -> Result<Option<String>, ClientError> {
    match source_topic(client, topic).await {
        // Apache Kafka requires a separate permission to describe configs, and has no queues.
        Err(err) if err.code().is_some() => Ok(None),
        source => source,
    }
}
