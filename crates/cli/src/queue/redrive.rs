//! `tidelog queue redrive`: returns dead letters to their queue.

use admin::Redriven;
use clap::Args;
use client::Client;
use serde_json::json;

use super::super::Failure;
use super::super::connect::Connect;
use super::super::output::{Output, count, print_if_terminal};
use super::amqp::Vhost;

/// Arguments of `tidelog queue redrive`.
#[derive(Args)]
pub struct Redrive {
    /// Name of the queue, or of another share group
    queue: String,
    /// Stop after this many records
    #[arg(long, short = 'n', value_name = "N")]
    count: Option<u64>,
    /// The AMQP queue with the dead letters, if they go to several
    #[arg(long, value_name = "QUEUE")]
    from: Option<String>,
    #[command(flatten)]
    vhost: Vhost,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    pub(super) connect: Connect,
}

impl Redrive {
    pub(super) async fn run(&self, client: Client) -> Result<(), Failure> {
        let letters = |moved: u64| count(i64::try_from(moved).unwrap_or(i64::MAX), "dead letter");
        let progress = |so_far: Redriven, problem: Option<String>| match problem {
            Some(problem) => eprintln!("{problem}"),
            None => print_if_terminal(&format!("{} so far", letters(so_far.moved))),
        };
        let queue = self.vhost.find(&client, &self.queue).await?;
        let Redriven { moved, skipped } = queue.redrive(&client, self.from.as_deref(), self.count, progress).await?;
        let from = match &self.from {
            Some(from) => from.clone(),
            None => queue.dead_letter_destinations(&client).await?.join(","),
        };
        if let Some(failed @ 1..) = queue.summary(&client).await.ok().and_then(|status| status.counts.failed) {
            let failed = count(failed, "failed message");
            eprintln!("not redriven: {failed} without a dead letter yet; see `tidelog queue describe {}`", self.queue);
        }
        let mut report = self.output.step_report();
        let done = json!({ "queue": self.queue, "dead_letters": from, "moved": moved, "skipped": skipped });
        report.step(&format!("{} redriven", letters(moved)), done)?;
        report.end(Ok(()))
    }
}
