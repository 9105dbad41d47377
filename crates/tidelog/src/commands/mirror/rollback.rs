//! `tidelog mirror rollback`.

use std::path::PathBuf;

use admin::{RollbackError, RolledBack};
use broker::Env;
use clap::Args;
use client::Client;
use mirror_api::{SCHEMAS, TopicState, choose_topics};
use model::ErrorCode;
use serde_json::json;

use super::super::Failure;
use super::super::confirm::Confirm;
use super::super::connect::read_source;
use super::super::output::count;
use super::{Selected, describe, warn};

/// Arguments of `tidelog mirror rollback`.
#[derive(Args)]
#[command(mut_arg("topics", |topics| topics.required(true)))]
pub(crate) struct Rollback {
    /// Addresses of the source's brokers, as this machine reaches them [default: bootstrap.servers in --source-config,
    /// or those of the mirror]
    #[arg(long, value_name = "HOST:PORT")]
    source: Option<String>,
    /// File with Java client settings of a user that may write to the source; they are not stored
    #[arg(long, value_name = "FILE")]
    source_config: Option<PathBuf>,
    /// Only check both sides, and count what would be written
    #[arg(long)]
    dry_run: bool,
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
        let rollback = admin::Rollback { local: &client, source: &source, mirror: name };
        for topic in &topics {
            rollback.check(topic).await.map_err(explain)?;
        }
        if !topics.contains(SCHEMAS)
            && mirror.topics.iter().any(|it| it.name == SCHEMAS && it.state == TopicState::Promoted)
        {
            warn(&[format!(
                "{SCHEMAS} stays promoted; roll it back too, if the records use schemas that were registered here"
            )]);
        }
        if !self.dry_run {
            let topics = topics.iter().copied().collect::<Vec<_>>().join(", ");
            self.confirm.ask(&format!(
                "This writes the new records of {topics} to the source, and then mirrors the source again"
            ))?;
        }
        let mut report = output.step_report();
        for topic in topics {
            let result = if self.dry_run { rollback.dry_run(topic).await } else { rollback.run(topic).await };
            let RolledBack { records, groups, warnings } = match result {
                Ok(done) => done,
                Err(err) => return report.end(Err(self.unfinished(&client, topic, explain(err)).await)),
            };
            let verb = if self.dry_run { "would roll back" } else { "rolled back" };
            let line = format!("{verb} {topic}: {}, {}", count(records, "record"), count(groups.len() as i64, "group"));
            report.step(
                &line,
                json!({ "topic": topic, "rolled_back": !self.dry_run, "records": records, "groups": groups }),
            )?;
            warn(&warnings);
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
        format!("{error}\n{topic} stays read-only; repeat this command to continue, or cancel with `{cancel}`").into()
    }
}

fn explain(error: RollbackError) -> String {
    let RollbackError::Source(error) = error else { return error.to_string() };
    match error.code() {
        Some(ErrorCode::TopicAuthorizationFailed | ErrorCode::GroupAuthorizationFailed | ErrorCode::ClusterAuthorizationFailed) => {
            "the source's user needs Read and Write on the topic, and Read on its groups; name such a user in --source-config".to_owned()
        }
        _ => mirror::explain(error),
    }
}
