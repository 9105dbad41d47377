//! `tidelog mirror verify`.

use clap::Args;
use client::Client;
use mirror_api::{Comparison, Request, Response};

use super::super::Failure;
use super::super::output::{Table, count};
use super::{Selected, describe, unexpected, warn};

/// Arguments of `tidelog mirror verify`.
#[derive(Args)]
pub(crate) struct Verify {
    #[command(flatten)]
    pub(super) selected: Selected,
}

impl Verify {
    pub(super) async fn run(&self, client: Client) -> Result<(), Failure> {
        let Selected { name, topics: requested, output, .. } = &self.selected;
        let mut topics = describe(&client, name).await?.topics;
        if let Some(unknown) = requested.iter().find(|name| !topics.iter().any(|topic| topic.name == **name)) {
            return Err(format!("the mirror has no topic '{unknown}'; see `tidelog mirror status {name}`").into());
        }
        topics.retain(|topic| requested.is_empty() || requested.contains(&topic.name));
        let (mut table, mut differences) =
            (Table::new("topics", &["topic", "result", "equal", "compacted", "lag"]), Vec::new());
        for topic in &topics {
            let (mut sum, known) = (Comparison::default(), differences.len());
            for (index, partition) in (0..).zip(&topic.partitions) {
                let one = self.compare(&client, &topic.name, index).await?;
                let stop = partition.stopped.as_ref().map(|reason| format!("it has stopped: {reason}"));
                differences
                    .extend(one.difference.or(stop).map(|difference| format!("{}-{index}: {difference}", topic.name)));
                sum = Comparison {
                    equal: sum.equal + one.equal,
                    compacted: sum.compacted + one.compacted,
                    lag: sum.lag + one.lag,
                    ..sum
                };
            }
            let result = match sum.lag {
                _ if differences.len() > known => "different",
                0 => "equal",
                _ => "behind",
            };
            table.row([
                topic.name.as_str().into(),
                result.into(),
                sum.equal.into(),
                sum.compacted.into(),
                sum.lag.into(),
            ]);
        }
        output.print_table(&table)?;
        warn(&differences);
        match differences.len() {
            0 => Ok(()),
            found => Err(format!("found {}", count(i64::try_from(found).unwrap_or(i64::MAX), "difference")).into()),
        }
    }

    /// Compares one partition, in steps.
    async fn compare(&self, client: &Client, topic: &str, partition: i32) -> Result<Comparison, Failure> {
        let mut sum = Comparison { next: Some(0), ..Comparison::default() };
        while let Some(from) = sum.next {
            let request =
                Request::Verify { name: self.selected.name.clone(), topic: topic.to_owned(), partition, from };
            let step = match client.mirror(&request).await? {
                Response::Compared(step) => step,
                other => return Err(unexpected(&other)),
            };
            sum = Comparison { equal: sum.equal + step.equal, compacted: sum.compacted + step.compacted, ..step };
        }
        Ok(sum)
    }
}
