//! Printing records.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::io::{self, BufWriter, Write};

use admin::{Decoder, Encoded, RecordJson, Schemas, print_moment};
use client::{Client, ClientError, Fetched, TopicPartition};
use record::RecordView;
use record_text::{NULL, write_headers};

use super::format::{Parts, Style};
use crate::Failure;

/// The size of the output buffer. It is large enough to make the cost of system calls small.
const BUFFER_BYTES: usize = 256 * 1024;

/// The reason why printing ended.
#[derive(Debug)]
pub(super) enum Halt {
    /// All requested records are printed.
    Done,
    /// Standard output cannot be written.
    Output(io::Error),
    /// Reading from the cluster failed.
    Client(ClientError),
    /// Any other error.
    Failed(Failure),
}

impl From<Failure> for Halt {
    fn from(reason: Failure) -> Self {
        Halt::Failed(reason)
    }
}

impl From<ClientError> for Halt {
    fn from(reason: ClientError) -> Self {
        Halt::Client(reason)
    }
}

impl From<io::Error> for Halt {
    fn from(reason: io::Error) -> Self {
        Halt::Output(reason)
    }
}

/// Prints records.
pub(super) struct Printer<'a> {
    out: BufWriter<Box<dyn Write + Send + 'a>>,
    style: Style<'a>,
    /// The number of records left to print. `None` means no limit.
    remaining: Option<u64>,
    /// The offset after the last printed record of each partition.
    printed: BTreeMap<TopicPartition, i64>,
    /// Decodes keys and values with their schemas, if that is enabled.
    decoder: Option<Decoder>,
}

impl<'a> Printer<'a> {
    /// Creates a printer that prints at most `count` records.
    pub(super) fn new(out: Box<dyn Write + Send + 'a>, style: Style<'a>, count: Option<u64>) -> Self {
        let out = BufWriter::with_capacity(BUFFER_BYTES, out);
        Printer { out, style, remaining: count, printed: BTreeMap::new(), decoder: None }
    }

    /// Enables decoding: keys and values that were serialized with a schema from this cluster are printed as JSON.
    pub(super) fn with_schemas_of(self, client: &Client) -> Self {
        Printer { decoder: Some(Decoder::new(client.clone(), Schemas::default())), ..self }
    }

    /// Fetches the schemas that these records use.
    ///
    /// # Errors
    /// Fails if the schemas can't be fetched, for example for lack of permission. All records are then printed
    /// undecoded.
    pub(super) async fn prepare(&mut self, fetched: &[Fetched]) -> Result<(), ClientError> {
        let Some(decoder) = &mut self.decoder else { return Ok(()) };
        let prepared = decoder.prepare(fetched).await;
        prepared.inspect_err(|_| self.decoder = None)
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
        self.remaining == Some(0)
    }

    /// Returns the offset after the last printed record of each partition.
    pub(super) fn printed(&self) -> &BTreeMap<TopicPartition, i64> {
        &self.printed
    }

    /// Clears the printed offsets. A group member calls this when it is assigned different partitions or acquires
    /// different records, so that it does not commit or acknowledge stale offsets.
    pub(super) fn clear_printed(&mut self) {
        self.printed.clear();
    }

    fn print_record(&mut self, topic: &str, partition: i32, record: &RecordView<'_>) -> io::Result<()> {
        let Printer { out, style, decoder, .. } = self;
        let decode =
            |decoder: &Decoder| Encoded::in_record(record).map(|it| Some(decoder.decode(topic, &it?)?.to_string()));
        let [key, value] = decoder.as_ref().map(decode).unwrap_or_default();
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
        self.remaining = self.remaining.map(|remaining| remaining - 1);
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
