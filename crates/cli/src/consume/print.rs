//! Printing records.

use std::collections::BTreeMap;
use std::io::{self, BufWriter, Stdout, Write};

use client::{Client, ClientError, Fetched, TopicPartition};
use record::RecordView;

use super::format::{Format, Parts, Style};
use super::headers::{NULL, write_headers};
use crate::Failure;
use crate::output::print_if_terminal;
use admin::{Decoder, RecordJson, Schemas, print_moment};

/// The size of the output buffer. It is large enough to make the cost of system calls small.
const BUFFER_BYTES: usize = 256 * 1024;

/// The reason why printing ended.
#[derive(Debug)]
pub(super) enum Halt {
    /// All requested records are printed.
    Done,
    /// Standard output cannot be written.
    Output(io::Error),
    /// The cluster cannot be read.
    Client(ClientError),
    /// Any other error.
    Failed(Failure),
}

impl From<Failure> for Halt {
    fn from(why: Failure) -> Self {
        Halt::Failed(why)
    }
}

impl From<ClientError> for Halt {
    fn from(why: ClientError) -> Self {
        Halt::Client(why)
    }
}

impl From<io::Error> for Halt {
    fn from(why: io::Error) -> Self {
        Halt::Output(why)
    }
}

/// Prints records to standard output.
pub(super) struct Printer<'a, W: Write = BufWriter<Stdout>> {
    out: W,
    style: Style<'a>,
    /// The number of records left to print. `None` means no limit.
    left: Option<u64>,
    /// The offset after the last printed record of each partition.
    printed: BTreeMap<TopicPartition, i64>,
    /// The schemas of keys and values, if they are decoded.
    decoder: Option<Decoder>,
}

impl<'a> Printer<'a> {
    pub(super) fn new(format: &'a Format, count: Option<u64>, client: &Client) -> Self {
        let decoder = format.decodes().then(|| Decoder::new(client.clone(), Schemas::default()));
        let out = BufWriter::with_capacity(BUFFER_BYTES, io::stdout());
        Printer { decoder, ..Printer::to(out, format.style(), count) }
    }
}

impl<'a, W: Write> Printer<'a, W> {
    pub(super) fn to(out: W, style: Style<'a>, count: Option<u64>) -> Self {
        Printer { out, style, left: count, printed: BTreeMap::new(), decoder: None }
    }

    /// Reads the schemas of these records. Without the right to do so, they are printed as they are.
    pub(super) async fn prepare(&mut self, fetched: &[Fetched]) {
        if let Some(decoder) = &mut self.decoder
            && let Err(why) = decoder.prepare(fetched).await
        {
            print_if_terminal(&format!("values are printed without their schemas: {why}"));
            self.decoder = None;
        }
    }

    /// Prints the fetched records, up to the end offsets if there are any. Flushes the output even if a record causes
    /// an error.
    pub(super) fn print(&mut self, fetched: &[Fetched], ends: &BTreeMap<TopicPartition, i64>) -> Result<(), Halt> {
        let printed = fetched.iter().try_for_each(|fetched| self.print_one(fetched, ends));
        self.out.flush()?;
        printed
    }

    fn print_one(&mut self, fetched: &Fetched, ends: &BTreeMap<TopicPartition, i64>) -> Result<(), Halt> {
        let partition = (fetched.topic().to_owned(), fetched.partition());
        let (mut next, end) = (None, ends.get(&partition).copied());
        let printed = fetched.for_each(|record| {
            if self.is_done() || end.is_some_and(|end| record.offset >= end) {
                return Err(Halt::Done);
            }
            self.print_record(fetched.topic(), fetched.partition(), &record)?;
            next = Some(record.offset + 1);
            Ok(())
        });
        // Compaction may have removed the last records of a batch. Their offsets count as printed, too.
        let next = if printed.is_ok() { Some(fetched.next_offset()) } else { next };
        if let Some(next) = next {
            self.printed.insert(partition, next);
        }
        match printed {
            Err(Halt::Done) => Ok(()),
            printed => printed,
        }
    }

    /// Returns true if the requested number of records is printed. It is always false without `--count`.
    pub(super) fn is_done(&self) -> bool {
        self.left == Some(0)
    }

    /// Returns the offset after the last printed record of each partition.
    pub(super) fn printed(&self) -> &BTreeMap<TopicPartition, i64> {
        &self.printed
    }

    /// Clears the printed offsets. A member calls it when it gets other partitions or other records, so that it does
    /// not commit or acknowledge with old offsets.
    pub(super) fn clear_printed(&mut self) {
        self.printed.clear();
    }

    fn print_record(&mut self, topic: &str, partition: i32, record: &RecordView<'_>) -> io::Result<()> {
        let Printer { out, style, decoder, .. } = self;
        let decode = |bytes: Option<&[u8]>| Some(decoder.as_ref()?.decode(bytes?)?.to_string());
        let (key, value) = (decode(record.key), decode(record.value));
        let record = &RecordView {
            key: key.as_deref().map(str::as_bytes).or(record.key),
            value: value.as_deref().map(str::as_bytes).or(record.value),
            ..*record
        };
        match style {
            Style::Text(parts) => print_text(out, parts, topic, partition, record)?,
            Style::Json => {
                serde_json::to_writer(&mut *out, &RecordJson { topic, partition, record })?;
                out.write_all(b"\n")?;
            }
            Style::Raw => out.write_all(record.value.unwrap_or_default())?,
            Style::Pattern(pattern) => pattern.write(out, topic, partition, record)?,
        }
        self.left = self.left.map(|left| left - 1);
        Ok(())
    }
}

fn print_text(
    out: &mut impl Write,
    parts: &Parts,
    topic: &str,
    partition: i32,
    record: &RecordView<'_>,
) -> io::Result<()> {
    let separator = parts.separator.as_bytes();
    if parts.print_topic {
        out.write_all(topic.as_bytes())?;
        out.write_all(separator)?;
    }
    if parts.print_timestamp {
        out.write_all(print_moment(record.timestamp).as_bytes())?;
        out.write_all(separator)?;
    }
    if parts.print_partition {
        write!(out, "{partition}")?;
        out.write_all(separator)?;
    }
    if parts.print_offset {
        write!(out, "{}", record.offset)?;
        out.write_all(separator)?;
    }
    if parts.print_headers {
        write_headers(out, record)?;
        out.write_all(separator)?;
    }
    if parts.print_key {
        out.write_all(record.key.unwrap_or(NULL))?;
        out.write_all(separator)?;
    }
    out.write_all(record.value.unwrap_or(NULL))?;
    out.write_all(b"\n")
}

#[cfg(test)]
mod tests;
