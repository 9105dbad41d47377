//! `tidelog schema import`: copies the schemas of another registry through its REST API.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::path::PathBuf;
use std::time::Duration;

use access::Download;
use admin::Schemas;
use clap::Args;
use client::Client;
use config::ClientFile;
use futures::{StreamExt, TryStreamExt, stream};
use node::Env;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use schemas::{Change, Json, Registry};
use serde_json::json;
use tokio::time::{sleep, timeout};

use super::super::Failure;
use super::super::connect::{Connect, read_client_file};
use super::super::output::{Output, count};

/// The size limit of a response. The largest ones are schemas, and the list of subjects.
const MAX_RESPONSE_BYTES: usize = 16 << 20;

/// The number of subjects that are read at a time.
const CONCURRENT_SUBJECTS: usize = 4;

/// The timeout of a request, and the pauses before its retries. Hosted registries limit the rate of requests.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
const BACKOFFS: [Duration; 4] =
    [Duration::from_millis(200), Duration::from_secs(1), Duration::from_secs(5), Duration::from_secs(30)];

/// The settings of subjects that are imported.
const COPIED_SETTINGS: [&str; 2] = ["compatibilityLevel", "normalize"];

/// The size of the schemas in one write. It is far below the default `max.message.bytes`.
const WRITE_BYTES: usize = 256 << 10;

/// Arguments of `tidelog schema import`.
#[derive(Args)]
pub struct Import {
    /// URL of the other registry [default: schema.registry.url in --source-config]
    #[arg(long, value_name = "URL", required_unless_present = "source_config")]
    from: Option<String>,
    /// File with Java client settings: basic.auth.user.info, and schema.registry.ssl.truststore.* for a private CA
    #[arg(long, value_name = "FILE")]
    source_config: Option<PathBuf>,
    /// Only read the other registry, and check that its ids are free here
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    pub(super) connect: Connect,
}

/// The other registry.
struct Source {
    env: Env,
    url: String,
    file: ClientFile,
}

/// The content of a subject.
struct Subject {
    name: String,
    /// The versions, each with true if it is soft-deleted.
    versions: Vec<(Json, bool)>,
    settings: Option<Json>,
}

impl Import {
    pub(super) async fn run(&self, client: Client) -> Result<(), Failure> {
        let file = read_client_file(self.source_config.as_deref())?;
        let url = self.from.as_deref().or_else(|| file.value("schema.registry.url")?.split(',').next());
        let url = url.ok_or("the file has no schema.registry.url; add --from")?.trim_end_matches('/').to_owned();
        if url.contains('@') || !url.starts_with("http") {
            return Err("use an HTTP or HTTPS URL without credentials; those belong in basic.auth.user.info".into());
        }
        let subjects = Source { env: Env::real(), url, file }.subjects().await?;
        let versions: Vec<(Json, bool)> = subjects.iter().flat_map(|subject| subject.versions.clone()).collect();

        let schemas = Schemas::default();
        let new = schemas.now(&client).await?.import(&versions)?.answer;
        if !self.dry_run {
            for some in chunks(&versions) {
                schemas.change(&client, |registry| registry.import(some)).await?;
            }
            for Subject { name, settings, .. } in &subjects {
                if let Some(settings) = settings {
                    schemas.change(&client, |registry| compatibility_change(registry, name, settings)).await?;
                }
            }
        }
        for Subject { name, settings, .. } in &subjects {
            let is_set = |(_, value): &&(String, Json)| !matches!(value, Json::Null | Json::Bool(false));
            for (setting, _) in settings.iter().flat_map(Json::fields).filter(is_set) {
                if !COPIED_SETTINGS.contains(&setting.as_str()) {
                    eprintln!("tidelog: the setting {setting:?} of {name:?} is not imported");
                }
            }
        }
        let verb = if self.dry_run { "would import" } else { "imported" };
        let line = format!("{verb} {new} of {}", count(versions.len() as i64, "version"));
        let mut report = self.output.step_report();
        report.step(&line, json!({ "versions": versions.len(), "new": new, "imported": !self.dry_run }))?;
        report.end(Ok(()))
    }
}

/// Splits versions into the parts that one write can take.
fn chunks(versions: &[(Json, bool)]) -> impl Iterator<Item = &[(Json, bool)]> {
    let mut bytes = 0;
    versions.chunk_by(move |(last, _), (next, _)| {
        bytes += last.to_string().len();
        let fits = bytes + next.to_string().len() <= WRITE_BYTES;
        bytes = if fits { bytes } else { 0 };
        fits
    })
}

/// Gives a subject the other registry's compatibility level and normalization, unless it has them.
fn compatibility_change(
    registry: &Registry,
    subject: &str,
    settings: &Json,
) -> Result<Change<Json>, schemas::Rejection> {
    let is_copied = |(name, _): &&(String, Json)| COPIED_SETTINGS.contains(&name.as_str());
    let wanted = Json::Object(settings.fields().iter().filter(is_copied).cloned().collect());
    let known = registry.settings(subject, false).unwrap_or(Json::Null);
    if wanted.fields().iter().all(|(name, value)| known.get(name) == Some(value)) {
        return Ok(Change { records: Vec::new(), answer: wanted });
    }
    registry.change_settings(subject, &wanted)
}

impl Source {
    /// Reads the subjects of all contexts. Contexts and the empty name come first, with their settings.
    async fn subjects(&self) -> Result<Vec<Subject>, String> {
        let mut names = BTreeSet::new();
        // A registry without contexts takes their wildcard for a prefix.
        for query in ["deleted=true", "deleted=true&subjectPrefix=%3A*%3A"] {
            self.add_subjects(query, &mut names).await?;
        }
        let contexts =
            names.iter().filter_map(|name| Some(format!(":.{}:", name.strip_prefix(":.")?.split_once(':')?.0)));
        let mut all = Vec::new();
        for name in contexts.chain([String::new()]).collect::<BTreeSet<String>>() {
            let settings = self.settings(&name).await?;
            all.push(Subject { name, versions: Vec::new(), settings });
        }
        let subjects = stream::iter(&names).map(|name| self.subject(name)).buffered(CONCURRENT_SUBJECTS);
        all.extend(subjects.try_collect::<Vec<_>>().await?);
        Ok(all)
    }

    /// Reads a list of subjects in pages, until one repeats known names or is empty. Not all registries have pages.
    async fn add_subjects(&self, query: &str, all: &mut BTreeSet<String>) -> Result<(), String> {
        let mut names = BTreeSet::new();
        loop {
            let known = names.len();
            let Some(Json::Array(page)) = self.get(&format!("/subjects?{query}&offset={known}")).await? else {
                return Err(format!("{} has no list of subjects; use the base URL of Confluent's API", self.url));
            };
            names.extend(page.iter().filter_map(Json::as_str).map(str::to_owned));
            if names.len() == known {
                all.extend(names);
                return Ok(());
            }
        }
    }

    async fn settings(&self, name: &str) -> Result<Option<Json>, String> {
        let path = format!("/config/{}", utf8_percent_encode(name, NON_ALPHANUMERIC));
        self.get(path.trim_end_matches('/')).await
    }

    async fn subject(&self, name: &str) -> Result<Subject, String> {
        let encoded = utf8_percent_encode(name, NON_ALPHANUMERIC).to_string();
        let all = self.get(&format!("/subjects/{encoded}/versions?deleted=true")).await?;
        let live = self.get(&format!("/subjects/{encoded}/versions")).await?.unwrap_or(Json::Null);
        let changed = || format!("the subject {name} has changed, or can't be read; try again");
        let mut versions = Vec::new();
        for number in all.ok_or_else(changed)?.items() {
            let version = self.get(&format!("/subjects/{encoded}/versions/{number}?deleted=true")).await?;
            versions.push((version.ok_or_else(changed)?, !live.items().contains(number)));
        }
        Ok(Subject { name: name.to_owned(), versions, settings: self.settings(name).await? })
    }

    /// Returns a document, or `None` if it does not exist.
    async fn get(&self, path: &str) -> Result<Option<Json>, String> {
        let url = format!("{}{path}", self.url);
        let mut backoffs = BACKOFFS.into_iter();
        loop {
            let error = match self.download(&url).await {
                Ok(body) => {
                    let document = Json::parse(&String::from_utf8_lossy(&body));
                    return document.map(Some).map_err(|_| format!("{url} returns no JSON; check the registry's URL"));
                }
                Err(error) => error,
            };
            match (error.kind(), backoffs.next()) {
                (ErrorKind::NotFound, _) => return Ok(None),
                (ErrorKind::PermissionDenied, _) => {
                    return Err(format!("cannot read {url}: {error}; check basic.auth.user.info in --source-config"));
                }
                (kind, Some(backoff)) if kind != ErrorKind::ConnectionRefused => sleep(backoff).await,
                _ => return Err(format!("cannot read {url}: {error}")),
            }
        }
    }

    async fn download(&self, url: &str) -> io::Result<Vec<u8>> {
        let credentials =
            ["basic.auth.user.info", "schema.registry.basic.auth.user.info"].map(|key| self.file.value(key));
        let download = Download::new(url).with_credentials(credentials.into_iter().flatten().next());
        let download =
            Download { authorities: self.file.registry_trust_store(), max_bytes: MAX_RESPONSE_BYTES, ..download };
        timeout(REQUEST_TIMEOUT, download.fetch(&self.env)).await?
    }
}
