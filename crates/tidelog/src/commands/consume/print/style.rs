//! The formats in which records are printed.

use clap::Args;

use super::Pattern;

/// The chosen format.
pub(crate) enum Style<'a> {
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
pub(crate) struct Parts {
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
