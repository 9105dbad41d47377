//! Measures the HTTP port beside the Kafka port of the same broker, with one request in flight on each connection.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::Args;
use testkit::process::Broker;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::runtime::Runtime;
use tokio::task::JoinSet;

use crate::Failure;
use crate::contender::{Started, binary_or_own};
use crate::figures::Figures;
use crate::meter::{Latencies, Meter};
use crate::requests::VALUE_BYTES;
use crate::rows::{ClosedLoop, LEAD_IN, PARTITIONS, Row, make_topic};

/// The request body that registers and looks up a schema.
const SCHEMA: &str = r#"{"schema": "\"string\""}"#;

/// The arguments of `load http`.
#[derive(Args)]
pub(crate) struct Http {
    /// Executable of Tidelog [default: the one beside this program]
    #[arg(long, value_name = "PATH")]
    binary: Option<PathBuf>,
    /// Number of connections
    #[arg(long, default_value_t = 32)]
    connections: usize,
    /// Seconds of each measurement
    #[arg(long, default_value_t = 3.0)]
    seconds: f64,
    /// Number of rounds; each measures every kind of request once
    #[arg(long, default_value_t = 3)]
    rounds: usize,
}

impl Http {
    pub(crate) fn measure(&self, runtime: &Runtime) -> Result<(), Failure> {
        let binary = binary_or_own(self.binary.as_deref())?;
        let mut broker = Broker::launch().binary(&binary).http(Some("127.0.0.1:0")).start()?;
        let find = |line: &str| Some(line.split_whitespace().find_map(|word| word.strip_prefix("http://"))?.to_owned());
        let address = broker.process().wait_for_line("name the HTTP port", Duration::from_secs(60), find)?;
        runtime.block_on(self.compare(Started::Tidelog(broker), &address))
    }

    async fn compare(&self, mut broker: Started, address: &str) -> Result<(), Failure> {
        let measured = Duration::from_secs_f64(self.seconds);
        make_topic(&broker.address(), "load", PARTITIONS).await?;
        let mut first = BufReader::new(TcpStream::connect(address).await?);
        exchange(&mut first, &request("POST /subjects/load-value/versions", SCHEMA)).await?;
        let requests = [
            ("HTTP, one record", request("POST /topics/load/records", &"x".repeat(VALUE_BYTES))),
            ("schema by id", request("GET /schemas/ids/1", "")),
            ("schema by text", request("POST /subjects/load-value", SCHEMA)),
        ];
        let kafka = ClosedLoop { connections: self.connections, ..Row::Single1.load() };
        println!("{:<22}{:>12}{:>8}{:>10}{:>16}", "request", "requests/s", "ratio", "p99 ms", "CPU µs/request");
        for _ in 0..self.rounds {
            let base = kafka.run(&mut broker, "load", LEAD_IN, measured).await?;
            print("Kafka, one record", &base, &base);
            for (name, request) in &requests {
                let latencies = Latencies::default();
                let meter = Meter { latencies: &latencies, lead_in: LEAD_IN, measured };
                let answers = meter.measure(self.send(address, request, &latencies), || broker.usage()).await?;
                let count = answers.latencies.len() as u64;
                print(name, &answers.figures(count, 0), &base);
            }
        }
        Ok(())
    }

    /// Repeats a request on each connection, until one fails.
    async fn send(&self, address: &str, request: &str, latencies: &Latencies) -> Result<(), Failure> {
        let mut tasks = JoinSet::<Result<(), Failure>>::new();
        for _ in 0..self.connections {
            let mut stream = BufReader::new(TcpStream::connect(address).await?);
            let (request, latencies) = (request.to_owned(), latencies.clone());
            tasks.spawn_local(async move {
                loop {
                    let sent = Instant::now();
                    exchange(&mut stream, &request).await?;
                    latencies.borrow_mut().push(sent.elapsed());
                }
            });
        }
        tasks.join_next().await.ok_or("there are no connections")??
    }
}

fn request(method_and_path: &str, body: &str) -> String {
    format!("{method_and_path} HTTP/1.1\r\nhost: localhost\r\ncontent-length: {}\r\n\r\n{body}", body.len())
}

/// Sends a request, and reads its response. Fails unless the status is 200.
async fn exchange(stream: &mut BufReader<TcpStream>, request: &str) -> Result<(), Failure> {
    stream.write_all(request.as_bytes()).await?;
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        if stream.read_line(&mut head).await? == 0 {
            return Err("the broker closed the connection".into());
        }
    }
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")).unwrap_or("0");
    let mut body = vec![0; length.parse()?];
    stream.read_exact(&mut body).await?;
    if head.starts_with("HTTP/1.1 200") {
        Ok(())
    } else {
        Err(format!("{head}{}", String::from_utf8_lossy(&body)).into())
    }
}

fn print(name: &str, figures: &Figures, base: &Figures) {
    let (rate, cpu) = (figures.records_per_second(), figures.cpu().unwrap_or(f64::NAN));
    let p99 = figures.latency(0.99).unwrap_or_default().as_secs_f64() * 1e3;
    println!("{name:<22}{rate:>12.0}{:>8.2}{p99:>10.1}{cpu:>16.0}", rate / base.records_per_second());
}
