//! The option `--if-exists` of the commands that delete something.

use clap::Args;
use serde_json::json;

use super::Failure;
use super::output::Output;

/// The argument of every command that deletes things by name.
#[derive(Args)]
pub(crate) struct IfExists {
    /// Skip what does not exist, instead of failing
    #[arg(long)]
    pub(crate) if_exists: bool,
}

/// The reason why a deletion has failed.
pub(crate) enum NotDeleted {
    /// The thing does not exist.
    Missing(Failure),
    Failed(Failure),
}

impl NotDeleted {
    pub(crate) fn new(is_missing: bool, error: impl Into<Failure>) -> Self {
        if is_missing { NotDeleted::Missing(error.into()) } else { NotDeleted::Failed(error.into()) }
    }
}

impl IfExists {
    /// Deletes things of a kind, such as `topic`, and stops at the first error.
    pub(crate) async fn delete_each(
        &self,
        output: Output,
        kind: &str,
        names: &[String],
        delete: impl AsyncFn(&str) -> Result<(), NotDeleted>,
    ) -> Result<(), Failure> {
        let mut report = output.step_report();
        for name in names {
            let (line, is_deleted) = match delete(name).await {
                Ok(()) => (format!("deleted {name}"), true),
                Err(NotDeleted::Missing(_)) if self.if_exists => (format!("{name} does not exist"), false),
                Err(NotDeleted::Missing(err) | NotDeleted::Failed(err)) => return report.end(Err(err)),
            };
            report.step(&line, json!({ kind: name, "deleted": is_deleted }))?;
        }
        report.end(Ok(()))
    }
}
