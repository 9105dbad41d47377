//! `tidelog apply` and `tidelog export`: the setup file.

use std::error::Error;
use std::path::PathBuf;

use clap::Args;
use clap::builder::PossibleValuesParser;
use client::Client;
use serde_json::json;
use setup::{Action, Options, SECTIONS, Seeding};

use super::Failure;
use super::confirm::Confirm;
use super::connect::Connect;
use super::output::{Output, print_if_terminal, print_text};
use crate::setup_file::SetupFile;

/// Arguments of `tidelog apply`.
#[derive(Args)]
#[command(after_help = "\
A setup file is YAML, with the sections topics, queues, exchanges, bindings, schemas, users and acls:
  topics:
    - name: orders
      partitions: 3
      settings: {retention.ms: 7d}
  queues:
    - {name: emails, protocol: sqs}")]
pub struct Apply {
    /// The setup file, or - for standard input
    file: PathBuf,
    /// Print the steps, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// Also delete what the file does not list, in the sections that it has
    #[arg(long)]
    prune: bool,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

/// Arguments of `tidelog export`.
#[derive(Args)]
pub struct Export {
    /// The sections to print [default: all]
    #[arg(value_name = "SECTION", value_parser = PossibleValuesParser::new(SECTIONS))]
    sections: Vec<String>,
    #[command(flatten)]
    connect: Connect,
}

impl Apply {
    /// Runs the command.
    pub fn run(self) -> Result<(), Box<dyn Error>> {
        let file = SetupFile::read(&self.file)?;
        self.connect.run(|client| self.apply(client, &file))
    }

    async fn apply(&self, client: Client, file: &SetupFile) -> Result<(), Failure> {
        let options = Options { prunes: self.prune, seeding: Seeding::OnlyFirst };
        let plan = file.setup.plan(&client, options).await.map_err(|error| file.locate(&error))?;
        plan.warnings.iter().for_each(|warning| eprintln!("tidelog: {warning}"));
        if plan.changes.is_empty() && plan.deletions.is_empty() && !self.output.is_json() {
            print_if_terminal("nothing to do: the cluster has all that the file lists");
        }
        let (mut report, mut printed) = (self.output.step_report(), Ok(()));
        // A closed output must not stop the changes halfway.
        let mut print = |action: Action, what: &str| {
            let verb = if self.dry_run { format!("would {action}") } else { action.past_tense().to_owned() };
            let object = json!({ "action": action.to_string(), "what": what, "done": !self.dry_run });
            if printed.is_ok() {
                printed = report.step(&format!("{verb} {}", what.replace(char::is_control, "\u{fffd}")), object);
            }
        };
        let outcome = if self.dry_run {
            plan.changes.iter().chain(&plan.deletions).for_each(|step| print(step.action, &step.what));
            Ok(())
        } else {
            if !plan.deletions.is_empty() {
                let deleted: String = plan.deletions.iter().map(|step| format!("\n  {}", step.what)).collect();
                let what = format!("This deletes, with all records and messages:{deleted}");
                if self.file.as_os_str() == "-" {
                    self.confirm.require_flag(&what)?
                } else {
                    self.confirm.ask(&what)?
                }
            }
            file.setup.execute(&client, plan, print).await
        };
        report.end(outcome.map_err(|error| file.locate(&error).into()))?;
        Ok(printed?)
    }
}

impl Export {
    /// Runs the command.
    pub fn run(self) -> Result<(), Box<dyn Error>> {
        let is_wanted = |section: &str| self.sections.is_empty() || self.sections.iter().any(|it| it == section);
        self.connect.run(|client| async move {
            let exported = setup::export(&client, is_wanted).await?;
            exported
                .omitted
                .iter()
                .for_each(|what| eprintln!("tidelog: the file omits {}", what.replace(char::is_control, " ")));
            Ok(print_text(&exported.text)?)
        })
    }
}
