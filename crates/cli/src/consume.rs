//! `tidelog consume`: prints the records of topics, and waits for new ones.

use std::collections::BTreeMap;
use std::error::Error;
use std::io;
use std::mem;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use client::{Client, ClientError, Fetched, OffsetAt, ReaderOptions, Readers, Topic, TopicPartition};
use tokio::sync::watch;
use tokio::task::block_in_place;
use tokio::time::timeout;

mod format;
mod member;
mod print;
mod queue;
mod share;
mod start;

use crate::Failure;
use crate::connect::Connect;
use crate::output::{print_if_terminal, quoted};
use crate::stop::{Stop, output_closed};
use admin::{TypedTime, parse_duration};
use format::Format;
use print::{Halt, Printer};
use start::Start;

/// The timeout for a member to print its last records and to leave its group.
const LEAVE_LIMIT: Duration = Duration::from_secs(2);

/// Arguments of `tidelog consume`.
#[derive(Args)]
#[command(after_help = "\
Examples:
  tidelog consume greetings --from-beginning
  tidelog consume orders --last 10 --print-key
  tidelog consume orders --from 1h --no-follow --output json | jq .value
  tidelog consume orders --partition 2 --offset 1000 --count 1
  tidelog consume orders payments --format '%t %p:%o %k %s\\n'
  tidelog consume orders --group billing --from-beginning
  tidelog consume orders --share work --count 10
  tidelog consume orders -b --no-follow --read-committed -o json | tidelog produce copy --input json

Without --group, the command joins no consumer group and commits no offsets. With --group, it shares the partitions \
with the other members, starts at the group's committed offsets, and commits the offsets of printed records. A \
partition without a committed offset starts at the requested position. If the command dies before a commit, some \
records are printed again. Records of one partition are printed in order. A queue can only be read with --group, \
which makes the command a worker: it gets every unfinished record, and acknowledges those that it prints.")]
pub struct Consume {
    /// Names of the topics
    #[arg(required = true, value_name = "TOPIC")]
    topics: Vec<String>,
    #[command(flatten)]
    start: Start,
    /// Stop before the first record at or after this time, or at the current end of the topic
    #[arg(long, value_name = "TIME", value_parser = TypedTime::parse)]
    until: Option<TypedTime>,
    /// Stop after this many records
    #[arg(long, short = 'n', aliases = ["limit", "max-messages"], value_name = "N")]
    count: Option<u64>,
    /// Stop at the current end of the topic, and do not wait for new records
    #[arg(long)]
    no_follow: bool,
    /// Stop when no record has arrived for this long
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    wait: Option<Duration>,
    /// Read only this partition; may be given several times [default: all]
    #[arg(long = "partition", short, value_name = "N", value_parser = clap::value_parser!(i32).range(0..))]
    partitions: Vec<i32>,
    /// Skip records of open and aborted transactions; isolation.level=read_committed in the file of --command-config
    /// does the same
    #[arg(long)]
    read_committed: bool,
    /// Read as a member of this consumer group
    #[arg(long, short, value_name = "GROUP", conflicts_with_all = ["partitions", "offset", "last"])]
    group: Option<String>,
    /// Read as a member of this share group: each record goes to one member, and is acknowledged when it is printed
    #[arg(long, value_name = "GROUP", conflicts_with_all = ["group", "partitions", "from_beginning", "offset", "from", "last", "until", "read_committed"])]
    share: Option<String>,
    #[command(flatten)]
    format: Format,
    #[command(flatten)]
    connect: Connect,
    /// The topics that are queues, with `--group`.
    #[arg(skip)]
    queues: Vec<String>,
}

/// Offsets by partition: the current positions, or the offsets to stop at.
type Offsets = BTreeMap<TopicPartition, i64>;

impl Consume {
    /// Prints records until the requested end, or until Ctrl-C.
    pub fn run(mut self) -> Result<(), Box<dyn Error>> {
        self.topics.sort();
        self.topics.dedup();
        let connect = mem::take(&mut self.connect); // the closure takes the other arguments
        if connect.has_timeout() && self.wait.is_none() && !self.is_bounded() {
            print_if_terminal("--timeout is for retries only; use --wait to exit when no record arrives for that long");
        }
        connect.run_at(|client, settings| {
            self.read_committed |= settings.reads_committed;
            async move {
                if self.group.is_some() {
                    self.find_queues(&client).await?;
                }
                Arc::new(self).consume(client).await
            }
        })
    }

    /// Prints in a separate task. A write to a full pipe blocks, and must not keep Ctrl-C from ending the command.
    async fn consume(self: Arc<Self>, client: Client) -> Result<(), Failure> {
        let mut stop = Stop::new()?;
        let (stop_printing, stopping) = watch::channel(false);
        let is_member = self.group.is_some() || self.share.is_some();
        let mut printing = tokio::spawn(async move { self.print(client, stopping).await });
        tokio::select! {
            biased;
            () = stop.next_signal() => {}
            () = output_closed() => {}
            done = &mut printing => return done?,
        }
        stop_printing.send_replace(true);
        if !is_member {
            return Ok(());
        }
        // A member that can't leave the group within the timeout, or before a second Ctrl-C, is removed by the group
        // when its session times out.
        tokio::select! {
            biased;
            () = stop.next_signal() => Ok(()),
            done = timeout(LEAVE_LIMIT, printing) => done.unwrap_or(Ok(Ok(())))?,
        }
    }

    async fn print(&self, client: Client, stopping: watch::Receiver<bool>) -> Result<(), Failure> {
        let printed = match (&self.group, &self.share) {
            (Some(group), _) => self.print_as_member(client, group, stopping).await,
            (None, Some(group)) => self.print_shared(client, group, stopping).await,
            (None, None) => self.print_standalone(client).await,
        };
        match printed {
            Ok(()) | Err(Halt::Done) => Ok(()),
            // The reader has closed the pipe, so it needs no more records.
            Err(Halt::Output(err)) if err.kind() == io::ErrorKind::BrokenPipe => Ok(()),
            Err(Halt::Output(err)) => Err(format!("cannot write to standard output: {err}").into()),
            Err(Halt::Client(err)) => Err(with_advice(err, self.group.as_deref())),
            Err(Halt::Failed(err)) => Err(err),
        }
    }

    async fn print_standalone(&self, client: Client) -> Result<(), Halt> {
        let mut topics = Vec::new();
        let mut ends = Offsets::new();
        for name in &self.topics {
            let topic = client.topic(name).await?;
            queue::reject(&client, name).await?;
            let partitions = topic.choose(&self.partitions)?;
            let (positions, topic_ends) = self.start_and_end(&client, &topic, &partitions).await?;
            ends.extend(topic_ends);
            topics.push((topic, positions));
        }
        if self.start.is_default() && !self.is_bounded() {
            let names = self.topics.join(", ");
            print_if_terminal(&format!(
                "waiting for new records of {names}; --from-beginning prints the existing ones too"
            ));
        }
        let mut at: Offsets = topics.iter().flat_map(|(topic, positions)| by_partition(topic, positions)).collect();
        let mut printer = self.printer(&client);
        let mut readers = Readers::start(&client, topics, self.reader_options());
        while !printer.is_done() && !self.has_reached(&at, &ends) {
            let fetched = self.within_wait(readers.next()).await?;
            print(&mut printer, &fetched, &ends).await?;
            at.extend(
                fetched
                    .iter()
                    .map(|fetched| ((fetched.topic().to_owned(), fetched.partition()), fetched.next_offset())),
            );
        }
        Ok(())
    }

    /// Waits for records, for at most `--wait`.
    async fn within_wait<T>(&self, records: impl Future<Output = Result<T, ClientError>>) -> Result<T, Halt> {
        match self.wait {
            None => Ok(records.await?),
            Some(limit) => Ok(timeout(limit, records).await.map_err(|_| Halt::Done)??),
        }
    }

    fn printer(&self, client: &Client) -> Printer<'_> {
        let printer = Printer::new(Box::new(io::stdout()), self.format.style(), self.count);
        if self.format.decodes() { printer.with_schemas_of(client) } else { printer }
    }

    fn reader_options(&self) -> ReaderOptions {
        ReaderOptions { read_committed: self.read_committed, ..ReaderOptions::default() }
    }

    /// Returns the start and stop offsets for each partition of a topic. There are no stop offsets if the command waits
    /// for new records.
    async fn start_and_end(
        &self,
        client: &Client,
        topic: &Topic,
        partitions: &[i32],
    ) -> Result<(BTreeMap<i32, i64>, Offsets), Halt> {
        let end = if self.read_committed { OffsetAt::LastStable } else { OffsetAt::End };
        let ends = client.list_offsets(topic, partitions, end).await?;
        let positions = self.start.positions(client, topic, partitions, &ends).await?;
        let mut until = ends;
        if let Some(time) = self.until {
            let found = time.offsets(client, topic, partitions).await?;
            for (partition, end) in &mut until {
                // The record may be in an open transaction, and so beyond the last stable offset.
                *end = found.get(partition).map_or(*end, |record| (*end).min(*record));
            }
        }
        Ok((positions, if self.is_bounded() { by_partition(topic, &until).collect() } else { Offsets::new() }))
    }

    /// Returns true if the command ends at an offset or a time, and not only after a number of records.
    fn is_bounded(&self) -> bool {
        self.no_follow || self.until.is_some()
    }

    fn has_reached(&self, at: &Offsets, ends: &Offsets) -> bool {
        self.is_bounded() && at.iter().all(|(partition, at)| ends.get(partition).is_none_or(|end| at >= end))
    }
}

/// Adds the way to skip a corrupt batch to its error.
fn with_advice(error: ClientError, group: Option<&str>) -> Failure {
    let ClientError::Unreadable { topic, partition, skip_to, .. } = &error else { return error.into() };
    let skip = match group.map(quoted) {
        Some(group) => {
            format!("tidelog group reset-offsets {group} --topic {topic}:{partition} --to {skip_to} --execute")
        }
        None => format!("--partition {partition} --offset {skip_to}"),
    };
    format!("{error}; skip it with `{skip}`").into()
}

/// Prints fetched records, up to the end offsets if there are any. This blocks while the pipe is full.
async fn print(printer: &mut Printer<'_>, fetched: &[Fetched], ends: &Offsets) -> Result<(), Halt> {
    if let Err(err) = printer.prepare(fetched).await {
        print_if_terminal(&format!("values are printed without their schemas: {err}"));
    }
    block_in_place(|| printer.print(fetched, ends))
}

fn by_partition(topic: &Topic, offsets: &BTreeMap<i32, i64>) -> impl Iterator<Item = (TopicPartition, i64)> {
    offsets.iter().map(|(partition, offset)| ((topic.name.clone(), *partition), *offset))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_corrupt_batch_is_reported_with_the_way_to_skip_it() {
        let error =
            ClientError::Unreadable { topic: "t".into(), partition: 3, offset: 5, skip_to: 7, reason: "bad".into() };
        let said = |group| with_advice(error.clone(), group).to_string();
        assert_eq!(said(None), "t-3 cannot be read at offset 5: bad; skip it with `--partition 3 --offset 7`");
        assert!(said(Some("g")).ends_with("`tidelog group reset-offsets g --topic t:3 --to 7 --execute`"));
    }
}
