//! `tidelog mirror verify`.

use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

use clap::Args;
use client::Client;
use mirror_api::{Comparison, MAX_COMPARED, Request, Response, TopicState, TopicStatus, choose_topics};

use super::super::Failure;
use super::super::output::{Table, count};
use super::{Selected, describe_with_source, unexpected, warn};

/// A request that takes longer makes the next one smaller, and a faster one makes it larger. A broker works on a large
/// partition for 2 s.
const SLOW_REQUEST: Duration = Duration::from_secs(3);

/// The time between two lines about the progress.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// The result for each partition, by topic and index.
type Comparisons<'a> = BTreeMap<(&'a str, i32), Comparison>;

/// Arguments of `tidelog mirror verify`.
#[derive(Args)]
pub struct Verify {
    #[command(flatten)]
    pub(super) selected: Selected,
}

impl Verify {
    pub(super) async fn run(&self, client: Client) -> Result<(), Failure> {
        let Selected { name, topics: requested, output, .. } = &self.selected;
        let mirror = describe_with_source(&client, name).await?;
        let topics: BTreeMap<&str, &TopicStatus> = mirror.topics.iter().map(|it| (it.name.as_str(), it)).collect();
        let names: Vec<&str> =
            topics.keys().copied().chain(mirror.missing.iter().map(|(name, _)| name.as_str())).collect();
        let chosen = choose_topics(name, &names, requested)?;
        // The source has the new records of such a topic in other batches, and perhaps at other offsets.
        let is_rolling_back = |name: &str| topics.get(name).is_some_and(|it| it.state == TopicState::RollingBack);
        let comparable =
            chosen.iter().filter(|name| !is_rolling_back(name)).filter_map(|name| topics.get(name).copied());
        let compared = self.compare(&client, comparable.collect()).await?;

        let mut table = Table::new("topics", &["topic", "result", "equal", "compacted", "lag"]);
        let mut differences = Vec::new();
        for name in chosen {
            if is_rolling_back(name) {
                differences.push(format!("the rollback of {name} has not finished; see `tidelog mirror status`"));
                table.row([name.into(), "rolling-back".into(), 0.into(), 0.into(), 0.into()]);
                continue;
            }
            let (mut sum, known) = (Comparison::default(), differences.len());
            differences
                .extend(mirror.missing.iter().filter(|(topic, _)| topic == name).map(|(_, message)| message.clone()));
            for (index, partition) in (0..).zip(topics.get(name).iter().flat_map(|topic| &topic.partitions)) {
                let one = &compared[&(name, index)];
                let stop = partition.stopped.as_ref().map(|reason| format!("it has stopped: {reason}"));
                differences
                    .extend(one.difference.clone().or(stop).map(|difference| format!("{name}-{index}: {difference}")));
                sum.equal += one.equal;
                sum.compacted += one.compacted;
                sum.lag += one.lag;
            }
            let result = match sum.lag {
                _ if !topics.contains_key(name) => "missing",
                _ if differences.len() > known => "different",
                0 => "equal",
                _ => "behind",
            };
            table.row([name.into(), result.into(), sum.equal.into(), sum.compacted.into(), sum.lag.into()]);
        }
        output.print_table(&table)?;
        warn(&mirror.warnings);
        warn(&differences);
        match differences.len() {
            0 => Ok(()),
            found => Err(format!("found {}", count(i64::try_from(found).unwrap_or(i64::MAX), "difference")).into()),
        }
    }

    /// Compares all partitions of the topics, in steps, and as many at a time as the link to the source allows.
    async fn compare<'a>(&self, client: &Client, topics: Vec<&'a TopicStatus>) -> Result<Comparisons<'a>, Failure> {
        let partitions =
            |topic: &'a TopicStatus| (0..).take(topic.partitions.len()).map(|index| (topic.name.as_str(), index, 0));
        let mut todo: VecDeque<(&str, i32, i64)> = topics.into_iter().flat_map(partitions).collect();
        let (total, mut results) = (todo.len(), Comparisons::new());
        let (mut width, mut reported) = (2, Instant::now());
        while let Some(&(topic, partition, from)) = todo.front() {
            let more = todo.iter().take(width).skip(1).map(|(topic, index, from)| ((*topic).to_owned(), *index, *from));
            let (name, begun) = (self.selected.name.clone(), Instant::now());
            let request = Request::Verify { name, topic: topic.to_owned(), partition, from, more: more.collect() };
            let steps = match client.mirror(&request).await? {
                Response::Compared(step) => vec![step], // an earlier version compares only the first partition
                Response::AllCompared(steps) => steps,
                other => return Err(unexpected(&other)),
            };
            let asked: Vec<_> = todo.drain(..steps.len().min(todo.len())).collect();
            for ((topic, index, _), step) in asked.into_iter().zip(steps) {
                let sum = results.entry((topic, index)).or_default();
                *sum = Comparison { equal: sum.equal + step.equal, compacted: sum.compacted + step.compacted, ..step };
                if let Some(next) = sum.next {
                    todo.push_front((topic, index, next));
                }
            }
            width = if begun.elapsed() < SLOW_REQUEST { width * 2 } else { width / 2 }.clamp(1, MAX_COMPARED);
            if reported.elapsed() >= PROGRESS_INTERVAL {
                let records = count(results.values().map(|result| result.equal).sum::<i64>(), "record");
                warn(&[format!("compared {} of {total} partitions, and {records}", total - todo.len())]);
                reported = Instant::now();
            }
        }
        Ok(results)
    }
}
