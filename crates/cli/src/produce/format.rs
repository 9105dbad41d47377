//! The formats of the input.

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, ValueEnum};

/// The arguments for the format of the input.
#[derive(Args)]
pub(crate) struct InputFormat {
    /// text: each line is a record; json: each line is an object, as `tidelog consume --output json` prints it
    #[arg(long, short, value_enum, default_value_t = Format::Text, value_name = "FORMAT", hide_possible_values = true)]
    pub(super) input: Format,
    /// Separator between the key and the value in each line [default: lines have no keys]
    #[arg(long, short, value_name = "TEXT", value_parser = NonEmptyStringValueParser::new())]
    pub(super) key_separator: Option<String>,
    /// Separator after the headers at the start of each line; headers are key=value,key=value
    #[arg(long, value_name = "TEXT", value_parser = NonEmptyStringValueParser::new())]
    pub(super) headers_separator: Option<String>,
    /// String that represents a null key or value; a null value is a tombstone
    #[arg(long, value_name = "TEXT")]
    pub(super) null: Option<String>,
    /// A key for all records
    #[arg(long, value_name = "TEXT", conflicts_with = "key_separator")]
    pub(super) key: Option<String>,
    /// A header for all records; may be given several times
    #[arg(long = "header", value_name = "KEY=VALUE", value_parser = parse_header)]
    pub(super) headers: Vec<(String, String)>,
    /// Write each JSON record to the partition in its partition field
    #[arg(long, conflicts_with = "partition")]
    pub(super) keep_partitions: bool,
}

impl InputFormat {
    /// Returns the format in which each line is a value.
    pub(crate) fn plain(key: Option<String>, headers: Vec<(String, String)>) -> Self {
        let input = Format::Text;
        InputFormat {
            input,
            key_separator: None,
            headers_separator: None,
            null: None,
            key,
            headers,
            keep_partitions: false,
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Format {
    Text,
    Json,
}

pub(crate) fn parse_header(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((key, value)) if !key.is_empty() => Ok((key.to_owned(), value.to_owned())),
        _ => Err("use KEY=VALUE, such as source=shop".to_owned()),
    }
}
