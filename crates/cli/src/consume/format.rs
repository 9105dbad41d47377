//! The format of the printed records.

use clap::{Args, ValueEnum};
use record_text::Pattern;

/// The arguments for the format.
#[derive(Args)]
pub(super) struct Format {
    /// text: one value per line; json: one object per line; raw: only the values, without separators
    #[arg(
        long,
        short,
        value_enum,
        default_value_t = Output::Text,
        env = "TIDELOG_OUTPUT",
        hide_env_values = true,
        value_name = "FORMAT",
        hide_possible_values = true
    )]
    output: Output,
    /// Print each record in this format: %t topic, %p partition, %o offset, %T timestamp in ms, %k key, %s value, %K
    /// and %S their lengths, %h headers; \n, \t, \x1e
    #[arg(
        long,
        short,
        value_name = "PATTERN",
        value_parser = Pattern::parse,
        conflicts_with_all = ["print_timestamp", "print_partition", "print_offset", "print_headers", "print_key"]
    )]
    format: Option<Pattern>,
    /// Print keys and values as JSON if they were written with a schema: auto (as text, not with --output json or raw),
    /// always, never
    #[arg(long, value_enum, default_value_t = Decode::Auto, value_name = "WHEN", hide_possible_values = true)]
    decode: Decode,
    #[command(flatten)]
    parts: Parts,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Decode {
    Auto,
    Always,
    Never,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Output {
    /// `TIDELOG_OUTPUT` may say how other commands print tables.
    #[value(alias = "table")]
    Text,
    Json,
    Raw,
}

/// The chosen format.
pub(super) enum Style<'a> {
    /// One line per record: the selected parts, then the value.
    Text(&'a Parts),
    /// One JSON object per line.
    Json,
    /// Only the values, with nothing between them.
    Raw,
    /// Each record formatted with a format string.
    Pattern(&'a Pattern),
}

/// The parts of a record to print before its value.
#[derive(Args, Default)]
pub(super) struct Parts {
    /// Print each record's topic
    #[arg(long)]
    pub(super) print_topic: bool,
    /// Print each record's timestamp, in UTC
    #[arg(long)]
    pub(super) print_timestamp: bool,
    /// Print each record's partition
    #[arg(long)]
    pub(super) print_partition: bool,
    /// Print each record's offset
    #[arg(long)]
    pub(super) print_offset: bool,
    /// Print each record's headers, as key=value,key=value
    #[arg(long)]
    pub(super) print_headers: bool,
    /// Print each record's key
    #[arg(long)]
    pub(super) print_key: bool,
    /// Separator between the parts of a line [default: a tab]
    #[arg(long, value_name = "TEXT", default_value = "\t", hide_default_value = true)]
    pub(super) separator: String,
}

impl Format {
    /// Returns true if keys and values with a schema are printed as JSON. Other formats are read by programs, which may copy the
    /// records.
    pub(super) fn decodes(&self) -> bool {
        match self.decode {
            Decode::Auto => matches!(self.style(), Style::Text(_) | Style::Pattern(_)),
            Decode::Always => true,
            Decode::Never => false,
        }
    }

    pub(super) fn style(&self) -> Style<'_> {
        match (&self.format, self.output) {
            (Some(pattern), _) => Style::Pattern(pattern),
            (None, Output::Text) => Style::Text(&self.parts),
            (None, Output::Json) => Style::Json,
            (None, Output::Raw) => Style::Raw,
        }
    }
}
