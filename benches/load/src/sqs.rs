//! SQS beside ElasticMQ. Each client sends, receives and deletes in turn, so a message costs three requests, or a tenth of that.

use std::io;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::Args;
use serde_json::{Value, json};
use testkit::process::{Broker, Usage, start_elasticmq};
use testkit::sqs::SqsClient;
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::contender::binary_or_own;
use crate::requests::VALUE_BYTES;
use crate::{Failure, table};

const CLIENTS: usize = 100;
const HIDDEN: usize = 1_000_000;
const LONGEST_POLL: Duration = Duration::from_secs(20);

/// Each of the two batch sizes warms Java up for this long.
const WARM_UP: Duration = Duration::from_secs(90);
const ROUND: Duration = Duration::from_secs(5);
const ELASTICMQ_PORT: u16 = 19_326;
const QUEUE: &str = "load";

/// Arguments of `load sqs`.
#[derive(Args)]
pub(crate) struct Sqs {
    /// Executable of Tidelog [default: the one beside this program]
    #[arg(long, value_name = "PATH")]
    binary: Option<PathBuf>,
    /// Number of long polls; the limit of open files must be over twice as high
    #[arg(long, value_name = "N", default_value_t = 10_000)]
    polls: u32,
    /// Measure only Tidelog
    #[arg(long)]
    alone: bool,
}

struct Server {
    address: String,
    process: u32,
}

impl Sqs {
    pub(crate) async fn measure(&self) -> Result<(), Failure> {
        table::machine();
        let binary = binary_or_own(self.binary.as_deref())?;
        let mut broker = Broker::launch().binary(&binary).http(None).set("sqs", "127.0.0.1:0").start()?;
        let tidelog = Server { address: broker.sqs_address()?, process: broker.process().id() };
        if !self.alone {
            let java = start_elasticmq(ELASTICMQ_PORT)?;
            let elasticmq = Server { address: format!("127.0.0.1:{ELASTICMQ_PORT}"), process: java.id() };
            for batch in [1, 10] {
                elasticmq.round(batch, WARM_UP).await?;
                elasticmq.report("ElasticMQ", batch).await?;
            }
        }
        for batch in [1, 10] {
            tidelog.report("Tidelog", batch).await?;
        }
        tidelog.measure_polls(self.polls).await?;
        tidelog.hide_messages().await?;
        tidelog.report(&format!("Tidelog with {HIDDEN} hidden messages"), 1).await
    }
}

impl Server {
    /// Prints the medians of three rounds.
    async fn report(&self, name: &str, batch: usize) -> Result<(), Failure> {
        let rounds =
            [self.round(batch, ROUND).await?, self.round(batch, ROUND).await?, self.round(batch, ROUND).await?];
        let [rate, per_cpu] = [0, 1].map(|index| {
            let mut figures = rounds.map(|round| round[index]);
            figures.sort_by(f64::total_cmp);
            figures[1]
        });
        let mib = self.usage()?.memory_kib / 1024;
        println!("{name}, {batch} per request: {rate:.0} messages/s, {per_cpu:.0} per CPU-second, {mib} MiB");
        Ok(())
    }

    /// Returns the deleted messages per second, and per CPU-second of the server.
    async fn round(&self, batch: usize, length: Duration) -> Result<[f64; 2], Failure> {
        self.connect().await?.create(json!({})).await?;
        let (before, begun) = (self.usage()?, Instant::now());
        let mut clients = JoinSet::new();
        for _ in 0..CLIENTS {
            let mut client = self.connect().await?;
            clients.spawn(async move {
                let mut count = 0;
                while begun.elapsed() < length {
                    call(&mut client, "SendMessage", vec![json!({ "MessageBody": "x".repeat(VALUE_BYTES) }); batch])
                        .await?;
                    let messages = client.receive(batch, 600, 1).await?;
                    call(
                        &mut client,
                        "DeleteMessage",
                        messages.iter().map(|it| json!({ "ReceiptHandle": it.handle })).collect(),
                    )
                    .await?;
                    count += messages.len();
                }
                Ok(count)
            });
        }
        let count = clients.join_all().await.into_iter().sum::<io::Result<usize>>()? as f64;
        Ok([count / begun.elapsed().as_secs_f64(), count / (self.usage()? - before).cpu_seconds])
    }

    /// The polls begin at even intervals, and each is renewed when it ends.
    async fn measure_polls(&self, count: u32) -> Result<(), Failure> {
        let mut polls = JoinSet::new();
        for index in 0..count {
            let mut client = self.connect().await?;
            polls.spawn(async move {
                sleep(LONGEST_POLL * index / count).await;
                while client.receive(1, 0, LONGEST_POLL.as_secs()).await.is_ok() {}
            });
        }
        sleep(LONGEST_POLL).await;
        let before = self.usage()?;
        sleep(LONGEST_POLL).await;
        let used = self.usage()? - before;
        if polls.try_join_next().is_some() {
            return Err("a long poll has failed; raise the limit of open files".into());
        }
        let percent = 100.0 * used.cpu_seconds / LONGEST_POLL.as_secs_f64();
        println!("{count} long polls: {percent:.2} % of a core, {} MiB", used.memory_kib / 1024);
        Ok(())
    }

    /// Adds messages that stay hidden: half of them delayed, and half in flight.
    async fn hide_messages(&self) -> Result<(), Failure> {
        let mut clients = JoinSet::new();
        for _ in 0..CLIENTS {
            let mut client = self.connect().await?;
            clients.spawn(async move {
                for _ in 0..HIDDEN / CLIENTS / 20 {
                    for delay in [900, 0] {
                        call(
                            &mut client,
                            "SendMessage",
                            vec![json!({ "MessageBody": "x", "DelaySeconds": delay }); 10],
                        )
                        .await?;
                    }
                    client.receive(10, 900, 1).await?;
                }
                Ok(())
            });
        }
        Ok(clients.join_all().await.into_iter().collect::<io::Result<()>>()?)
    }

    async fn connect(&self) -> io::Result<SqsClient> {
        SqsClient::connect(&self.address, QUEUE).await
    }

    fn usage(&self) -> Result<Usage, Failure> {
        Ok(Usage::of(self.process).ok_or("the server has ended")?)
    }
}

/// Runs an action for one entry, or its batch for several.
async fn call(client: &mut SqsClient, action: &str, mut entries: Vec<Value>) -> io::Result<()> {
    let result = match entries.len() {
        0 => return Ok(()),
        1 => client.call(action, entries.remove(0)).await?,
        _ => {
            entries.iter_mut().enumerate().for_each(|(index, entry)| entry["Id"] = index.to_string().into());
            client.call(&format!("{action}Batch"), [("Entries", entries)].into_iter().collect()).await?
        }
    };
    result["Failed"].get(0).map_or(Ok(()), |failure| Err(io::Error::other(failure.to_string())))
}
