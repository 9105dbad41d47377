//! `tidelog mirror promote`.

use std::time::Duration;

use clap::{ArgGroup, Args};
use client::Client;
use mirror_api::{Promotion, Request, Response};
use serde_json::json;

use super::super::Failure;
use super::super::confirm::Confirm;
use super::super::output::count;
use super::status::Stall;
use super::{Selected, describe, unexpected, warn};

/// Arguments of `tidelog mirror promote`.
#[derive(Args)]
#[command(group = ArgGroup::new("which").args(["topics", "all"]).required(true))]
pub struct Promote {
    /// Promote all topics of the mirror
    #[arg(long)]
    all: bool,
    /// Time for which the source must have had no writes
    #[arg(long, value_name = "DURATION", default_value = "5s", value_parser = admin::parse_duration)]
    quiet_period: Duration,
    /// Do not wait for the source, and list what may be missing; for a source that is gone
    #[arg(long)]
    force: bool,
    /// Only check both sides, and print the plan
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    pub(super) selected: Selected,
}

impl Promote {
    pub(super) async fn run(&self, client: Client) -> Result<(), Failure> {
        if self.force && !self.dry_run {
            self.confirm.ask("This opens the topics for writes, and gives up the records that are not copied yet")?;
        }
        let Promotion { topics, warnings } = self.promote(&client).await?;
        let mut report = self.selected.output.step_report();
        for topic in &topics {
            let verb = if self.dry_run { "would promote" } else { "promoted" };
            report.step(&format!("{verb} {topic}"), json!({ "topic": topic, "promoted": !self.dry_run }))?;
        }
        warn(&warnings);
        report.end(if topics.is_empty() { Err("the mirror has no topics".into()) } else { Ok(()) })
    }

    async fn promote(&self, client: &Client) -> Result<Promotion, Failure> {
        let (Selected { name, topics, .. }, mut stall) = (&self.selected, Stall::new(client));
        let quiet_ms = u64::try_from(self.quiet_period.as_millis()).unwrap_or(u64::MAX);
        let request = mirror_api::Promote { name: name.clone(), topics: topics.clone(), quiet_ms, force: self.force };
        let request = if self.dry_run { Request::PlanPromotion(request) } else { Request::Promote(request) };
        loop {
            match client.mirror(&request).await? {
                Response::Promoted(promotion) => return Ok(promotion),
                Response::Lagging(lag) if stall.is_stalled(lag) => {
                    warn(&describe(client, name).await?.problems);
                    return Err("the copy makes no progress, so nothing was promoted".into());
                }
                Response::Lagging(lag) => warn(&[format!("waiting for the copy; the lag is {}", count(lag, "offset"))]),
                other => return Err(unexpected(&other)),
            }
        }
    }
}
