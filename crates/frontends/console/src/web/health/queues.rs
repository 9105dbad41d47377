//! Checks a queue.

use admin::{Queue, missing_source};
use client::{Client, ClientError, SharePartition};

use super::{RETENTION_SETTINGS, SOON, Warning, retention_ms};
use crate::web::format::{count, now_ms, span};
use crate::web::urls::part;

pub(super) async fn warning(client: &Client, queue: &str) -> Result<Option<Warning>, ClientError> {
    let warning = match problem(client, queue, &client.share_group(queue).await?).await? {
        Some(problem) => Some(Warning::new(format!("the queue {queue} has a problem"), &problem)),
        None => Queue::Share(queue.to_owned()).count_dead_letters(client).await?.filter(|dead| *dead > 0).map(|dead| {
            let what = format!("the queue {queue} has {}", count(dead, "dead letter"));
            Warning::new(what, "fix the cause and redrive them, or drop them")
        }),
    };
    Ok(warning.map(|it| it.link("View the queue", format!("/queues/{}", part(queue)))))
}

/// Returns the reason why a queue can't deliver its jobs, or will soon lose some.
pub(crate) async fn problem(
    client: &Client,
    queue: &str,
    partitions: &[SharePartition],
) -> Result<Option<String>, ClientError> {
    if let Some(problem) = missing_source(client, queue).await {
        return Ok(Some(problem));
    }
    if let Some(reported) = partitions.iter().find_map(|it| it.problem.clone()) {
        return Ok(Some(reported));
    }
    let oldest = partitions.iter().filter_map(|it| Some((it.figures.as_ref()?.oldest_ms, &it.topic)));
    let Some((oldest_ms, topic)) = oldest.filter(|(ms, _)| *ms >= 0).min() else { return Ok(None) };
    let settings = client.settings_of_topics(std::slice::from_ref(topic), RETENTION_SETTINGS).await?;
    let Some(retention) = settings.get(topic).and_then(retention_ms) else { return Ok(None) };
    let remaining = oldest_ms.saturating_add(retention) - now_ms();
    let when = if remaining > 0 { format!("in {}", span(remaining)) } else { "at any time".to_owned() };
    let problem =
        format!("retention may delete its oldest job {when}: add workers, or increase retention.ms of {topic}");
    Ok((remaining < retention / SOON).then_some(problem))
}
