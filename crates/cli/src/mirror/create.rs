//! `tidelog mirror create` and `tidelog mirror alter`.

use std::path::PathBuf;
use std::time::Duration;

use admin::print_size;
use clap::Args;
use client::Client;
use mirror_api::{MirrorOptions, Plan, Request, Response, Source, TopicState};
use serde_json::Value;
use tokio::time::{Instant, sleep};

use super::super::Failure;
use super::super::connect::{Connect, read_source};
use super::super::output::{Details, Output, Table};
use super::super::topic::parse_setting;
use super::{describe, unexpected, warn};

/// The maximum wait for the open transactions of reversed topics: Kafka's `transaction.max.timeout.ms`, and a margin.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(16 * 60);

/// Arguments of `tidelog mirror create`.
#[derive(Args)]
#[command(mut_arg("topics", |topics| topics.required(true)))]
pub struct Create {
    /// Name of the mirror
    name: String,
    #[command(flatten)]
    settings: Settings,
    /// Only check the source and the permissions, and list what would be copied
    #[arg(long)]
    dry_run: bool,
    /// For a planned switch between two Tidelog clusters: make the topics that the source mirrors from this cluster
    /// read-only, and follow the source once it has promoted them
    #[arg(long)]
    reverse: bool,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    pub(super) connect: Connect,
}

/// Arguments of `tidelog mirror alter`.
#[derive(Args)]
pub struct Alter {
    /// Name of the mirror
    name: String,
    #[command(flatten)]
    settings: Settings,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    pub(super) connect: Connect,
}

#[derive(Args)]
struct Settings {
    /// Addresses of the source's brokers, separated by commas, as this cluster's brokers reach them [default:
    /// bootstrap.servers in --source-config]
    #[arg(long, value_name = "HOST:PORT")]
    source: Option<String>,
    /// File with Java client settings for the source: security.protocol, sasl.*, ssl.*
    #[arg(long, value_name = "FILE")]
    source_config: Option<PathBuf>,
    /// Absolute path of such a file on each broker, with bootstrap.servers; the cluster then stores no credentials
    #[arg(long, value_name = "PATH", conflicts_with_all = ["source", "source_config"], value_parser = parse_absolute)]
    source_config_on_brokers: Option<String>,
    /// Regular expressions for the whole names of the topics to copy, separated by commas; _schemas is always copied
    #[arg(long, value_name = "REGEX")]
    topics: Option<Vec<String>>,
    /// Regular expressions for topics to omit
    #[arg(long, value_name = "REGEX")]
    exclude: Option<Vec<String>>,
    /// Regular expressions for the groups whose committed offsets are copied [default: all]
    #[arg(long, value_name = "REGEX")]
    groups: Option<Vec<String>>,
    /// Copy the source's ACLs
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    acls: Option<bool>,
    /// Maximum bytes per second for each broker of this cluster, such as 20MB; 0 means no limit
    #[arg(long, value_name = "SIZE", value_parser = parse_rate)]
    rate_limit: Option<u64>,
    /// Replicas of new topics [default: 3, or the number of brokers if there are fewer]
    #[arg(long, value_name = "N")]
    replication_factor: Option<u16>,
    /// Regular expressions for topics that may always skip what the source has deleted, such as '.*-repartition'
    #[arg(long, value_name = "REGEX")]
    accept_loss: Option<Vec<String>>,
    /// A setting of new topics, such as remote.storage.enable=true; may be given several times
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = parse_setting)]
    topic_settings: Vec<(String, String)>,
}

fn parse_absolute(path: &str) -> Result<String, &'static str> {
    if path.starts_with('/') { Ok(path.to_owned()) } else { Err("the path must begin with /") }
}

fn parse_rate(text: &str) -> Result<u64, String> {
    let bytes = admin::plain_value("bytes", text.trim_end_matches("/s"));
    bytes.parse().map_err(|_| "use a whole number of bytes per second, such as 20MB or 512KiB".to_owned())
}

/// Splits a list at its commas, except those of a repetition such as `{1,2}`.
fn split_patterns(list: &str) -> impl Iterator<Item = String> {
    let mut is_in_braces = false;
    let parts = list.split(move |it| {
        is_in_braces = it == '{' || (is_in_braces && it != '}');
        it == ',' && !is_in_braces
    });
    parts.map(|it| it.trim().to_owned()).filter(|it| !it.is_empty())
}

impl Settings {
    /// Returns the connection. `stored` is the address for a file without one.
    fn source(&self, stored: Option<&str>) -> Result<Source, String> {
        match &self.source_config_on_brokers {
            Some(path) => Ok(Source { file: Some(path.clone()), ..Source::default() }),
            None => read_source(self.source.as_deref(), self.source_config.as_deref(), stored),
        }
    }

    /// Returns `old` with the options that are given.
    fn options(&self, old: MirrorOptions) -> MirrorOptions {
        let patterns = |given: &Option<Vec<String>>, old| match given {
            Some(given) => given.iter().flat_map(|list| split_patterns(list)).collect(),
            None => old,
        };
        MirrorOptions {
            topics: patterns(&self.topics, old.topics),
            exclude: patterns(&self.exclude, old.exclude),
            groups: patterns(&self.groups, old.groups),
            acls: self.acls.unwrap_or(old.acls),
            rate_limit: self.rate_limit.or(old.rate_limit).filter(|limit| *limit > 0),
            replication_factor: self.replication_factor.or(old.replication_factor),
            accept_loss: patterns(&self.accept_loss, old.accept_loss),
            topic_settings: old.topic_settings.into_iter().chain(self.topic_settings.clone()).collect(),
        }
    }
}

impl Create {
    pub(super) async fn run(&self, client: Client) -> Result<(), Failure> {
        let Create { ref name, dry_run, reverse, .. } = *self;
        let options =
            self.settings.options(MirrorOptions { groups: vec![".*".to_owned()], ..MirrorOptions::default() });
        let source = self.settings.source(None)?;
        let has_secret = source.has_secret();
        let mut response =
            client.mirror(&Request::Create { name: name.clone(), source, options, reverse, dry_run }).await?;
        if let Response::Plan(plan) = &mut response
            && has_secret
        {
            plan.warnings.push(
                "the brokers store the source's credentials unencrypted; --source-config-on-brokers avoids that"
                    .to_owned(),
            );
        }
        if reverse && !dry_run {
            wait_until_read_only(&client, name).await?;
        }
        print_plan(self.output, name, if dry_run { "checked" } else { "created" }, response)
    }
}

impl Alter {
    pub(super) async fn run(&self, client: Client) -> Result<(), Failure> {
        let (old, settings) = (describe(&client, &self.name).await?, &self.settings);
        // Stored credentials are never sent to a new address.
        let is_new = settings.source.is_some()
            || settings.source_config.is_some()
            || settings.source_config_on_brokers.is_some();
        let source = is_new.then(|| settings.source(Some(&old.source))).transpose()?;
        let request = Request::Alter { name: self.name.clone(), source, options: settings.options(old.options) };
        print_plan(self.output, &self.name, "altered", client.mirror(&request).await?)
    }
}

/// Waits until the reversed topics reject writes, and their last transactions have ended. A promotion at the source
/// would abort a transaction that can still commit here.
async fn wait_until_read_only(client: &Client, name: &str) -> Result<(), Failure> {
    let (started, mut has_reported) = (Instant::now(), false);
    loop {
        let topics = describe(client, name).await?.topics.into_iter().filter(|it| it.state == TopicState::Reversing);
        let mut partitions = topics.flat_map(|topic| topic.partitions);
        if partitions.all(|it| it.progress.is_some_and(|it| !it.is_writable && it.open_transactions == 0)) {
            return Ok(());
        }
        if started.elapsed() > DRAIN_TIMEOUT {
            return Err(
                "some partitions have no leader, or open transactions; repeat this command to wait again".into()
            );
        }
        if started.elapsed() > Duration::from_secs(2) && !std::mem::replace(&mut has_reported, true) {
            warn(&["waiting for open transactions to end".to_owned()]);
        }
        sleep(Duration::from_millis(200)).await;
    }
}

fn print_plan(output: Output, name: &str, result: &str, response: Response) -> Result<(), Failure> {
    let Response::Plan(Plan { topics, groups, replication_factor, mut warnings }) = response else {
        return Err(unexpected(&response));
    };
    let size =
        |bytes: Option<i64>| if output.is_for_people() { Value::from(bytes.map(print_size)) } else { bytes.into() };
    let total: Option<i64> = topics.iter().map(|topic| topic.size_bytes).sum();
    let (mut details, mut table) = (Details::new(), Table::new("topics", &["topic", "partitions", "offsets", "bytes"]));
    details.field("mirror", name);
    details.field("result", result);
    details.field("groups", groups);
    details.field("bytes", size(total));
    details.field("disk needed", size(total.map(|bytes| bytes.saturating_mul(replication_factor as i64))));
    if total.is_none() {
        warnings.push("the sizes are unknown; the source's user needs Describe on the cluster for them".to_owned());
    }
    if output.is_json() {
        details.field("warnings", &warnings[..]);
    }
    topics.into_iter().for_each(|topic| {
        table.row([topic.name.into(), topic.partitions.into(), topic.records.into(), size(topic.size_bytes)])
    });
    output.print_details(&details, [&table])?;
    warn(&warnings);
    Ok(())
}
