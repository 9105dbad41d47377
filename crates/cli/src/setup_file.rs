//! A setup file on the disk, for `tidelog apply` and `serve --apply`.

use std::io::Read;
use std::path::{Path, PathBuf};

use client::Client;
use setup::{Inputs, Options, Seeding, Setup, SetupError};

use crate::login::environment;

/// A setup file that was read and checked.
pub struct SetupFile {
    /// The path as it was given, for errors.
    name: String,
    /// Its content.
    pub setup: Setup,
}

/// The directory in which a file's relative paths begin.
struct Directory(PathBuf);

impl SetupFile {
    /// Reads and parses a file. `-` is standard input.
    pub fn read(path: &Path) -> Result<Self, String> {
        let name = if path == Path::new("-") { "standard input".to_owned() } else { path.display().to_string() };
        let text =
            if path == Path::new("-") { read_standard_input() } else { text_file::read(path).map_err(Into::into) };
        let text = text.map_err(|err| format!("cannot read {name}: {err}"))?;
        let directory = Directory(path.parent().unwrap_or(path).to_owned());
        let setup = Setup::parse(&text, &directory).map_err(|error| located(&name, &error))?;
        Ok(SetupFile { name, setup })
    }

    /// Creates and changes what the file lists, and logs each step.
    pub async fn apply(&self, client: &Client, seeding: Seeding) -> Result<(), SetupError> {
        let plan = self.setup.plan(client, Options { prunes: false, seeding }).await?;
        plan.warnings.iter().for_each(|warning| tracing::warn!("{}: {warning}", self.name));
        let log = |action: setup::Action, what: &str| tracing::info!("{}: {} {what}", self.name, action.past_tense());
        self.setup.execute(client, plan, log).await
    }

    /// Returns an error's message, after its file and line if it has one.
    pub fn locate(&self, error: &SetupError) -> String {
        located(&self.name, error)
    }
}

fn located(name: &str, error: &SetupError) -> String {
    error.line.map_or_else(|| error.to_string(), |line| format!("{name}:{line}: {error}"))
}

fn read_standard_input() -> Result<String, Box<dyn std::error::Error>> {
    let mut bytes = Vec::new();
    std::io::stdin().read_to_end(&mut bytes)?;
    Ok(text_file::decode(&bytes)?)
}

impl Inputs for Directory {
    fn file(&self, path: &str) -> Result<String, String> {
        let path = self.0.join(path);
        text_file::read(&path).map_err(|err| format!("cannot read {}: {err}", path.display()))
    }

    fn variable(&self, name: &str) -> Option<String> {
        environment(name)
    }
}
