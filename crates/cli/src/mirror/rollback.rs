//! `tidelog mirror rollback`.

use std::collections::BTreeSet;
use std::path::PathBuf;

use admin::{RollbackError, RolledBack};
use clap::Args;
use client::{Client, ClientError};
use mirror_api::{SCHEMAS, TopicState, choose_topics};
use model::ErrorCode;
use node::Env;
use serde_json::json;

use super::super::Failure;
use super::super::confirm::Confirm;
use super::super::connect::read_source;
use super::super::output::count;
use super::{Accepts, Selected, check_plans, describe, warn};

/// Arguments of `tidelog mirror rollback`.
#[derive(Args)]
#[command(mut_arg("topics", |topics| topics.required(true)))]
pub struct Rollback {
    /// Addresses of the source's brokers, as this machine reaches them [default: bootstrap.servers in --source-config,
    /// or those of the mirror]
    #[arg(long, value_name = "HOST:PORT")]
    source: Option<String>,
    /// File with Java client settings of a user that may write to the source; they are not stored
    #[arg(long, value_name = "FILE")]
    source_config: Option<PathBuf>,
    /// Only check both sides, and print the plan
    #[arg(long)]
    dry_run: bool,
    /// Continue if the source has got other records since the promotion
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    accepts: Accepts,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    pub(super) selected: Selected,
}

impl Rollback {
    pub(super) async fn run(&self, client: Client) -> Result<(), Failure> {
        let Selected { name, topics, output, .. } = &self.selected;
        let mirror = describe(&client, name).await?;
        let names: Vec<&str> = mirror.topics.iter().map(|topic| topic.name.as_str()).collect();
        let topics = choose_topics(name, &names, topics)?;
        let source = read_source(self.source.as_deref(), self.source_config.as_deref(), Some(&mirror.source))?;
        let source = mirror::source_client(&Env::real(), &source)?.with_retry_timeout(client.options().timeout);
        let accepts = &self.accepts.flags(self.force);
        let rollback = admin::Rollback { local: &client, source: &source, mirror: name, accepts };
        let mut plans = Vec::new();
        for topic in &topics {
            match rollback.dry_run(topic).await {
                Ok(plan) => plans.push(plan),
                Err(err) => return Err(self.unfinished(&client, topic, explain(err)).await),
            }
        }
        if !topics.contains(SCHEMAS)
            && mirror.topics.iter().any(|it| it.name == SCHEMAS && it.state == TopicState::Promoted)
        {
            warn(&[format!(
                "{SCHEMAS} stays promoted; roll it back too, if the records use schemas that were registered here"
            )]);
        }
        if let Err((topic, refusal)) = check_plans(plans.iter().flatten().map(|it| &it.plan), accepts) {
            return Err(self.unfinished(&client, topic, refusal).await);
        }
        if !self.dry_run {
            let topics = topics.iter().copied().collect::<Vec<_>>().join(", ");
            self.confirm.ask(&format!(
                "This writes the new records of {topics} to the source, and then mirrors the source again"
            ))?;
        }
        let mut report = output.step_report();
        for (topic, plan) in topics.into_iter().zip(plans) {
            let mut shown: BTreeSet<String> = plan.iter().flat_map(|it| it.plan.lines(accepts)).collect();
            let result = if self.dry_run { Ok(plan) } else { rollback.run(topic).await };
            let RolledBack { records, earlier_records, groups, plan } = match result {
                Ok(Some(done)) => done,
                Ok(None) => {
                    report
                        .step(&format!("{topic} is a copy already"), json!({ "topic": topic, "rolled_back": false }))?;
                    continue;
                }
                Err(err) => return report.end(Err(self.unfinished(&client, topic, explain(err)).await)),
            };
            let mut lines = plan.lines(accepts);
            let verb = if self.dry_run { "would roll back" } else { "rolled back" };
            let mut line =
                format!("{verb} {topic}: {}, {}", count(records, "record"), count(groups.len() as i64, "group"));
            if earlier_records > 0 {
                line += &format!(", after {} in earlier runs", count(earlier_records, "record"));
            }
            let result = json!({
                "topic": topic, "rolled_back": !self.dry_run, "records": records, "earlier_records": earlier_records,
                "groups": groups, "plan": lines,
            });
            lines.retain(|line| shown.insert(line.clone()));
            warn(&lines);
            report.step(&line, result)?;
        }
        report.end(Ok(()))
    }

    /// Adds the state of the topic to an error.
    async fn unfinished(&self, client: &Client, topic: &str, error: String) -> Failure {
        let name = &self.selected.name;
        let topics = describe(client, name).await.map(|mirror| mirror.topics).unwrap_or_default();
        if !topics.iter().any(|it| it.name == topic && it.state == TopicState::RollingBack) {
            return error.into();
        }
        let cancel = format!("tidelog mirror promote {name} --topic {topic} --force");
        format!("{error}\n{topic} stays read-only; continue with `tidelog mirror rollback`, or cancel with `{cancel}`")
            .into()
    }
}

fn explain(error: RollbackError) -> String {
    let RollbackError::Source(error) = error else { return error.to_string() };
    let needed = match error.code() {
        Some(ErrorCode::ClusterAuthorizationFailed) => "Write on the topic and IdempotentWrite on the cluster",
        Some(ErrorCode::TopicAuthorizationFailed) => "Read and Write on the topic",
        Some(ErrorCode::GroupAuthorizationFailed) => "Read on the group",
        Some(ErrorCode::OutOfOrderSequenceNumber) => {
            return "another run has written to the source meanwhile".to_owned();
        }
        _ => return mirror::explain(error),
    };
    let what = if let ClientError::Rejected { what, .. } = &error { what } else { "a request" };
    format!("{what} at the source is not authorized; name a user with {needed} in --source-config")
}
