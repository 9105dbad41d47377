//! `tidelog config effective`: the settings that a broker would start with, and their sources.

use std::error::Error;

use clap::Args;
use cli::output::{Output, Table, print_text};
use config::{EffectiveValue, Origin};

use crate::serve::Settings;

/// Arguments of `tidelog config effective`.
#[derive(Args)]
pub(crate) struct Effective {
    #[command(flatten)]
    settings: Settings,
    /// Show settings with their default value too
    #[arg(long)]
    all: bool,
    #[command(flatten)]
    output: Output,
}

impl Effective {
    pub(super) fn run(&self) -> Result<(), Box<dyn Error>> {
        let config = self.settings.load()?;
        let is_shown = |value: &EffectiveValue| self.all || value.origin != Origin::Default;
        let shown: Vec<EffectiveValue> = config.effective().into_iter().filter(is_shown).collect();
        if self.output.is_json() {
            self.output.print_table(&table(&shown))?
        } else {
            print_text(&file(&shown))?
        }
        Ok(())
    }
}

fn table(shown: &[EffectiveValue]) -> Table {
    let mut table = Table::new("settings", &["setting", "value", "origin"]);
    for value in shown {
        table.row([value.name.as_str().into(), value.value.as_deref().into(), value.origin.to_string().into()]);
    }
    table
}

/// Returns the settings in the format of a configuration file.
fn file(shown: &[EffectiveValue]) -> String {
    if shown.is_empty() {
        return "# every setting has its default value; --all shows all settings\n".to_owned();
    }
    let line = |value: &EffectiveValue| format!("{} = {}", value.name, value.value.as_deref().unwrap_or_default());
    let width = shown.iter().map(|value| line(value).len()).max().unwrap_or(0);
    shown.iter().map(|value| format!("{:width$}  # {}\n", line(value), value.origin)).collect()
}
