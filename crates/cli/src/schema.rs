//! `tidelog schema`: the schemas of a cluster. The command reads and writes the topic `_schemas`, as the schema registry at the
//! HTTP port of each broker does, and needs no HTTP.

mod import;

use std::error::Error;
use std::path::PathBuf;

use admin::{Schemas, format_of_file};
use clap::{Args, Subcommand};
use client::Client;
use schemas::{Format, Level, NewSchema, Reference, Selector, Shown};
use serde_json::json;

use super::Failure;
use super::confirm::Confirm;
use super::connect::Connect;
use super::deletion::IfExists;
use super::output::{Details, Output, Table, print_if_terminal, print_text};

/// Subcommands of `tidelog schema`.
#[derive(Subcommand)]
pub enum Schema {
    /// Register a schema under a subject, or print its id if it is already registered
    #[command(after_help = "\
Examples:
  tidelog schema register orders-value order.avsc
  tidelog schema register orders-value order.proto --reference other.proto=other:1

Serializers look for the schema of a topic's values under TOPIC-value, and for that of its keys under TOPIC-key.")]
    Register(Register),
    /// List subjects: versions, format, id and compatibility level
    #[command(alias = "ls")]
    List(List),
    /// Print a schema: the latest of a subject, another version, or the one with an id
    #[command(alias = "describe")]
    Show(Show),
    /// Check if a schema could be the next version of a subject
    Check(Check),
    /// Copy all schemas with their ids from another registry's REST API; repeat it to copy newer ones
    Import(import::Import),
    /// Delete a subject, or one of its versions
    #[command(
        alias = "rm",
        after_help = "Records with the id of a deleted schema stay readable. With --permanent, a schema that is \
                      already deleted is removed permanently, and such records can no longer be decoded."
    )]
    Delete(Delete),
}

/// The schema in a file.
#[derive(Args)]
struct FromFile {
    /// Name of the subject
    subject: String,
    /// File with the schema
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// avro, json or protobuf [default: by the file extension: .avsc, .json, .proto]
    #[arg(long = "type", value_name = "TYPE", value_parser = parse_format)]
    kind: Option<Format>,
    /// A schema that this one refers to; may be given several times
    #[arg(long = "reference", value_name = "NAME=SUBJECT:VERSION")]
    references: Vec<Reference>,
    /// Ignore the order of the schema's parts when it is compared and stored
    #[arg(long)]
    normalize: bool,
}

/// Arguments of `tidelog schema register`.
#[derive(Args)]
pub struct Register {
    #[command(flatten)]
    new: FromFile,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

/// Arguments of `tidelog schema list`.
#[derive(Args)]
pub struct List {
    /// Also list deleted subjects
    #[arg(long)]
    deleted: bool,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

/// Arguments of `tidelog schema show`.
#[derive(Args)]
pub struct Show {
    /// Name of the subject
    #[arg(required_unless_present = "id")]
    subject: Option<String>,
    /// Number of the version [default: the latest]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(i32).range(1..))]
    version: Option<i32>,
    /// Id of the schema, as stored in records
    #[arg(long, value_name = "N", conflicts_with_all = ["subject", "version"])]
    id: Option<i32>,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

/// Arguments of `tidelog schema check`.
#[derive(Args)]
pub struct Check {
    #[command(flatten)]
    new: FromFile,
    #[command(flatten)]
    connect: Connect,
}

/// Arguments of `tidelog schema delete`.
#[derive(Args)]
pub struct Delete {
    /// Name of the subject
    subject: String,
    /// Number of the version [default: all]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(i32).range(1..))]
    version: Option<i32>,
    /// Permanently remove what was already soft-deleted
    #[arg(long)]
    permanent: bool,
    #[command(flatten)]
    if_exists: IfExists,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

impl Schema {
    /// Runs the command.
    pub fn run(self) -> Result<(), Box<dyn Error>> {
        match self {
            Schema::Register(register) => register.connect.run(|client| register.register(client)),
            Schema::List(list) => list.connect.run(|client| list.print(client)),
            Schema::Show(show) => show.connect.run(|client| show.print(client)),
            Schema::Check(check) => check.connect.run(|client| check.check(client)),
            Schema::Import(import) => import.connect.run(|client| import.run(client)),
            Schema::Delete(delete) => delete.connect.run(|client| delete.delete(client)),
        }
    }
}

impl FromFile {
    fn read(&self) -> Result<NewSchema, Failure> {
        let schema =
            text_file::read(&self.file).map_err(|err| format!("cannot read {}: {err}", self.file.display()))?;
        // To the registry, an empty text means the schema of the latest version.
        if schema.trim().is_empty() {
            return Err(format!("{} is empty; write the schema into it", self.file.display()).into());
        }
        let format =
            self.kind.or_else(|| format_of_file(&self.file)).ok_or("specify the schema's format with --type")?;
        Ok(NewSchema { format, schema, references: self.references.clone(), ..NewSchema::default() })
    }
}

impl Register {
    async fn register(&self, client: Client) -> Result<(), Failure> {
        let new = self.new.read()?;
        let decide = |registry: &schemas::Registry| registry.register(&self.new.subject, &new, self.new.normalize);
        let done = Schemas::default().change(&client, decide).await?;
        let line = format!("{} version {} has the id {}", self.new.subject, done.version, done.id);
        let mut report = self.output.step_report();
        report.step(&line, json!({ "subject": self.new.subject, "version": done.version, "id": done.id }))?;
        report.end(Ok(()))
    }
}

impl List {
    async fn print(&self, client: Client) -> Result<(), Failure> {
        let registry = Schemas::default().now(&client).await?;
        let shown = if self.deleted { Shown::All } else { Shown::Live };
        let mut table = Table::new("subjects", &["subject", "versions", "type", "id", "compatibility"]);
        for subject in registry.subjects("", shown) {
            let versions = registry.versions(subject, shown)?;
            let Some(last) = versions.last() else { continue };
            table.row([
                subject.into(),
                versions.iter().map(|it| it.version).collect::<Vec<_>>().into(),
                last.format.name().to_lowercase().into(),
                last.id.into(),
                registry.level(subject).name().to_lowercase().into(),
            ]);
        }
        Ok(self.output.print_table(&table)?)
    }
}

impl Show {
    async fn print(&self, client: Client) -> Result<(), Failure> {
        let registry = Schemas::default().now(&client).await?;
        let version = match (self.id, &self.subject) {
            (Some(id), _) => registry.by_id(id, "").ok_or_else(|| format!("no schema has the id {id}"))?,
            (None, subject) => {
                let requested = self.version.map_or(Selector::Latest, Selector::Number);
                registry.version(subject.as_deref().unwrap_or_default(), requested, Shown::Live)?
            }
        };
        if !self.output.is_json() {
            return Ok(print_text(&format!("{}\n", version.schema.trim_end()))?);
        }
        let mut details = Details::new();
        details.field("subject", version.subject.as_str());
        details.field("version", version.version);
        details.field("id", version.id);
        details.field("type", version.format.name().to_lowercase());
        details.field("schema", version.schema.as_str());
        details.field("references", serde_json::to_value(&version.references)?);
        Ok(self.output.print_details(&details, None)?)
    }
}

impl Check {
    async fn check(&self, client: Client) -> Result<(), Failure> {
        let (new, subject) = (self.new.read()?, &self.new.subject);
        let registry = Schemas::default().now(&client).await?;
        let verdict = registry.check(subject, None, &new, self.new.normalize)?;
        let level = registry.level(subject);
        if !verdict.is_compatible() {
            return Err(format!("the schema is incompatible with {subject}: {}", verdict.messages().join(", ")).into());
        }
        print_if_terminal(&match level {
            Level::None => format!("{subject} accepts any schema"),
            level => format!("{subject} accepts this schema: it is {} compatible", level.name().to_lowercase()),
        });
        Ok(())
    }
}

impl Delete {
    async fn delete(&self, client: Client) -> Result<(), Failure> {
        let (subject, permanent) = (&self.subject, self.permanent);
        if permanent {
            self.confirm.ask(&format!(
                "This permanently removes schemas of {subject}; records that need them can no longer be decoded"
            ))?;
        }
        let schemas = Schemas::default();
        let mut report = self.output.step_report();
        if self.if_exists.if_exists && !self.exists(&*schemas.now(&client).await?) {
            let what = self.version.map_or(subject.clone(), |version| format!("version {version} of {subject}"));
            report.step(&format!("{what} does not exist"), json!({ "subject": subject, "deleted": false }))?;
            return report.end(Ok(()));
        }
        let versions = match self.version {
            Some(version) => {
                let requested = Selector::Number(version);
                vec![schemas.change(&client, |registry| registry.delete_version(subject, requested, permanent)).await?]
            }
            None => schemas.change(&client, |registry| registry.delete_subject(subject, permanent)).await?,
        };
        for version in versions {
            let object = json!({ "subject": subject, "version": version, "deleted": true, "permanent": permanent });
            report.step(&format!("deleted version {version} of {subject}"), object)?;
        }
        report.end(Ok(()))
    }

    fn exists(&self, registry: &schemas::Registry) -> bool {
        let versions = registry.versions(&self.subject, if self.permanent { Shown::All } else { Shown::Live });
        versions.unwrap_or_default().iter().any(|it| self.version.is_none_or(|version| version == it.version))
    }
}

fn parse_format(text: &str) -> Result<Format, String> {
    Format::parse(text).ok_or_else(|| "use avro, json or protobuf".to_owned())
}
