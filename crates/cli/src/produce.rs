//! `tidelog produce`: writes records from files or standard input to a topic.
//!
//! It takes constant memory: the producer's buffer limits the unacknowledged records, and nothing is read while the
//! buffer is full.

use std::error::Error;
use std::io::{self, IsTerminal};

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, ValueEnum};
use client::{Acks, Client, Producer, ProducerOptions, Topic};
use model::{Random, SystemRandom};
use record::Compression;
use record_text::Lines;
use tokio::io::AsyncBufReadExt;

pub(super) mod format;
pub(super) mod input;
pub(super) mod parser;
mod progress;
pub(super) mod sink;

use crate::Failure;
use crate::connect::Connect;
use crate::output::{Details, Output, count, print_if_terminal};
use crate::stop::Stop;
use format::InputFormat;
use input::Input;
use parser::Parser;
use progress::Progress;
use sink::Sink;

/// Arguments of `tidelog produce`.
#[derive(Args)]
#[command(after_help = "\
Examples:
  echo hello | tidelog produce greetings
  tidelog produce orders orders.txt --key-separator :         (lines such as 'customer-7:2 apples')
  tidelog produce logs *.log --compression zstd --header host=web-1
  tidelog produce pictures --whole cat.jpg dog.jpg
  echo '{\"id\": 7}' | tidelog produce orders --schema orders-value
  tidelog consume orders -b --no-follow --read-committed -o json | tidelog produce copy --input json

The command ends when all records are acknowledged. A majority of the replicas then have the records on disk. \
Records with the same key go to the same partition, as with Kafka's own clients. If the topic does not exist and the \
broker allows it, the topic is created.")]
pub struct Produce {
    /// Name of the topic
    topic: String,
    /// Files to read; - is standard input [default: standard input]
    #[arg(value_name = "FILE")]
    files: Vec<String>,
    #[command(flatten)]
    input_format: InputFormat,
    /// Write each whole file as one record
    #[arg(long, conflicts_with_all = ["key_separator", "headers_separator", "null", "input"])]
    whole: bool,
    /// Encode each value, which must be JSON, with the latest schema of this subject, such as orders-value
    #[arg(long, value_name = "SUBJECT")]
    schema: Option<String>,
    /// Message type in a Protobuf schema, such as Order.Item [default: its first]
    #[arg(long, value_name = "NAME", requires = "schema")]
    message_type: Option<String>,
    /// The partition for all records [default: chosen by the key; without a key, all partitions in turn]
    #[arg(long, short, value_name = "N", value_parser = clap::value_parser!(i32).range(0..))]
    partition: Option<i32>,
    /// Compression of batches: none, gzip, snappy, lz4, zstd
    #[arg(long, short, default_value = "none", value_parser = compression(), value_name = "CODEC", hide_possible_values = true)]
    compression: Compression,
    /// Replicas that must have a record before it is acknowledged: all in-sync replicas, 1 (the leader) or 0 (none)
    #[arg(long, value_enum, default_value_t = AcksArg::All, value_name = "all|1|0", hide_possible_values = true)]
    acks: AcksArg,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum AcksArg {
    All,
    #[value(name = "1")]
    One,
    #[value(name = "0")]
    Zero,
}

impl From<AcksArg> for Acks {
    fn from(acks: AcksArg) -> Self {
        match acks {
            AcksArg::All => Acks::All,
            AcksArg::One => Acks::Leader,
            AcksArg::Zero => Acks::None,
        }
    }
}

impl Produce {
    /// Writes the input to the topic.
    pub fn run(self) -> Result<(), Box<dyn Error>> {
        self.connect.run(|client| self.produce(client))
    }

    async fn produce(&self, client: Client) -> Result<(), Failure> {
        let stop = Stop::new()?;
        // The files are opened first, so a wrong file name has no effect on the cluster.
        let mut inputs = input::open_all(&self.files).await?;
        for file in inputs.iter_mut().filter(|input| !self.whole && !input.is_standard_input()) {
            file.detect_encoding().await?;
        }
        let encoder = self.encoder(&client).await?;
        let topic = self.topic(&client).await?;
        if self.files.is_empty() && io::stdin().is_terminal() && !self.whole {
            print_if_terminal("one record per line; end with Ctrl-D");
        }
        let sink = Sink::Topic(Box::new(Producer::start(client, topic, self.options()).await?));
        let parser = Parser::new(&self.input_format, self.partition, encoder);
        self.report(write_all(inputs, self.whole, &parser, sink, stop).await?)
    }

    async fn encoder(&self, client: &Client) -> Result<Option<admin::Encoder>, Failure> {
        let Some(subject) = &self.schema else { return Ok(None) };
        let encoder = admin::Encoder::find(&*admin::Schemas::default().now(client).await?, subject)?;
        Ok(Some(match &self.message_type {
            Some(name) => encoder.with_message_type(name)?,
            None => encoder,
        }))
    }

    async fn topic(&self, client: &Client) -> Result<Topic, Failure> {
        let topic = match client.topic(&self.topic).await {
            Err(client::ClientError::UnknownTopic { .. }) => {
                let created = client.topic_or_create(&self.topic).await?;
                print_if_terminal(&format!("created the topic {}, which did not exist", self.topic));
                created
            }
            found => found?,
        };
        if let Some(partition) = self.partition {
            topic.partition(partition)?;
        }
        Ok(topic)
    }

    fn options(&self) -> ProducerOptions {
        let [a, b, c, d, ..] = SystemRandom.bytes();
        ProducerOptions {
            acks: self.acks.into(),
            compression: self.compression,
            first_partition: u32::from_be_bytes([a, b, c, d]),
            ..ProducerOptions::default()
        }
    }

    /// Prints the number of written records: as JSON on standard output, or as a message for a user.
    fn report(&self, records: u64) -> Result<(), Failure> {
        if self.output.is_json() {
            let mut details = Details::new();
            details.field("topic", self.topic.as_str());
            details.field("records", records);
            return Ok(self.output.print_details(&details, None)?);
        }
        let records = count(i64::try_from(records).unwrap_or(i64::MAX), "record");
        print_if_terminal(&format!("{records} written to {}", self.topic));
        Ok(())
    }
}

/// Writes each line of the inputs, or with `whole` each input, as a record. Returns the number of records.
pub(super) async fn write_all(
    inputs: Vec<Input>,
    whole: bool,
    parser: &Parser<'_>,
    mut sink: Sink,
    mut stop: Stop,
) -> Result<u64, Failure> {
    let mut progress = Progress::new(&inputs);
    let read = tokio::select! {
        read = send_all(inputs, whole, parser, &mut sink, &mut progress) => read,
        () = stop.next_signal() => Ok(()),
    };
    // Records read before an error or before Ctrl-C are still written. A second Ctrl-C ends the wait.
    let flushed = tokio::select! {
        flushed = sink.flush() => flushed,
        () = stop.next_signal() => Ok(()),
    };
    progress.end();
    let records = sink.written();
    let result = read.and(flushed.map_err(Failure::from));
    result.map(|()| records).map_err(|err| format!("{err} ({records} records were written)").into())
}

async fn send_all(
    inputs: Vec<Input>,
    whole: bool,
    parser: &Parser<'_>,
    sink: &mut Sink,
    progress: &mut Progress,
) -> Result<(), Failure> {
    for input in inputs {
        if whole {
            let name = input.name.clone();
            let value = input.read_whole().await?;
            parser.send_whole(&name, &value, sink).await?;
            progress.read(value.len(), sink);
        } else {
            send_lines(input, parser, sink, progress).await?
        }
    }
    Ok(())
}

async fn send_lines(
    mut input: Input,
    parser: &Parser<'_>,
    sink: &mut Sink,
    progress: &mut Progress,
) -> Result<(), Failure> {
    if input.is_standard_input() {
        input.detect_encoding().await?; // the first line may be typed only now
    }
    let Input { name, bytes: mut input, mut utf16, .. } = input;
    let mut lines = Lines::default();
    loop {
        let chunk = input.fill_buf().await.map_err(|err| format!("cannot read {name}: {err}"))?;
        let length = chunk.len();
        let converted = match &mut utf16 {
            Some(decoder) if length == 0 => decoder.finish().map(|()| None),
            Some(decoder) => decoder.push(chunk).map(Some),
            None => Ok(None),
        };
        let converted = converted.map_err(|err| format!("cannot read {name}: {err}"))?;
        let text = converted.as_ref().map_or(chunk, String::as_bytes);
        // An empty chunk means the end of the input.
        if length == 0 || !text.is_empty() {
            parser.send_lines(&of_file(&name), &mut lines, text, sink).await?;
            sink.end_chunk().await?;
        }
        progress.read(length, sink);
        if length == 0 {
            return Ok(());
        }
        input.consume(length);
    }
}

/// Returns the prefix of an error: the file's name, or nothing for standard input.
fn of_file(name: &str) -> String {
    if name == input::STANDARD_INPUT { String::new() } else { format!("{name}: ") }
}

pub(super) fn compression() -> impl TypedValueParser<Value = Compression> {
    let names = PossibleValuesParser::new(Compression::ALL.map(Compression::name));
    names.map(|name| name.parse().expect("one of the codecs' own names"))
}
