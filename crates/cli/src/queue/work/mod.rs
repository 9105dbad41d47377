//! `tidelog queue work`: runs a job for each message of any queue.
//!
//! Each concurrent job has a connection of its own, so a job that waits for the broker delays no other.
//!
//! | module | job |
//! |---|---|
//! | `command`, `webhook` | the two kinds of jobs |
//! | `lambda` | batches in the format of AWS Lambda |

mod command;
mod lambda;
mod webhook;

use std::ffi::OsString;
use std::time::Duration;

use admin::parse_duration;
use clap::{Args, ValueEnum};
use client::{Client, ClientError, QueueConnection};
use futures::future::join_all;
use queue_api::{Message, Outcome, Received};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::super::Failure;
use super::super::connect::Connect;
use super::super::output::{print_if_terminal, warn};
use super::super::produce::format::parse_header;
use super::super::stop::{Stop, terminal_closed};
use super::POLL_TIME;
use super::amqp::Vhost;
use super::hold::while_held;
use lambda::Lambda;
use webhook::Webhook;

/// The first and the longest backoff for a queue that has none.
const FIRST_BACKOFF: Duration = Duration::from_secs(1);
const MAX_BACKOFF: Duration = Duration::from_secs(30);

/// The maximum number of failed messages that a worker holds, each on a connection. Beyond it, no further job begins.
const MAX_BACKOFFS: usize = 200;

/// The pause before the next message while the URL can't be reached.
const UNREACHABLE_BACKOFF: Duration = Duration::from_secs(2);

/// The size of the end of a job's output that is kept as its response.
const MAX_RESPONSE_BYTES: usize = 6 << 20;

/// Arguments of `tidelog queue work`.
#[derive(Args)]
pub struct Work {
    /// Name of the queue
    queue: String,
    /// The command with its arguments
    #[arg(last = true, value_name = "COMMAND", required_unless_present = "url")]
    command: Vec<OsString>,
    /// Post each message to this URL, instead of running a command
    #[arg(long, value_name = "URL", conflicts_with = "command")]
    url: Option<String>,
    /// A header for each request to the URL; may be given several times
    #[arg(long = "header", value_name = "KEY=VALUE", value_parser = parse_header, conflicts_with = "command")]
    headers: Vec<(String, String)>,
    /// Number of jobs that run at the same time
    #[arg(long, short, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=500))]
    concurrency: u16,
    /// End a job that takes longer than this, and count it as failed [default: no limit]
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    job_timeout: Option<Duration>,
    /// Input of a job [default: the body of one message]
    #[arg(long, value_name = "FORMAT", conflicts_with = "vhost")]
    format: Option<Format>,
    /// Maximum number of messages in an event, up to 10 [default: 1]
    #[arg(long, value_name = "N", requires = "format", value_parser = clap::value_parser!(u8).range(1..=10))]
    batch_size: Option<u8>,
    #[command(flatten)]
    vhost: Vhost,
    #[command(flatten)]
    pub(super) connect: Connect,
}

/// Another input of a job than a body.
#[derive(Clone, Copy, ValueEnum)]
enum Format {
    /// The SQS event of AWS Lambda; the job may respond with batchItemFailures
    Lambda,
}

/// The input of one run of the command, or of one request to the URL.
#[derive(Clone, Copy)]
struct Job<'a> {
    message: &'a Message,
    attempt: u64,
    /// True if the job's output is needed.
    has_response: bool,
}

/// The reason why a job has not succeeded.
enum JobError {
    Failed(String),
    /// The job could not begin, but the next one may.
    Unreachable(String),
    /// No job can begin.
    Fatal(String),
}

/// The state that all jobs share.
struct Worker<'a> {
    arguments: &'a Work,
    webhook: Option<Webhook>,
    /// True once no further job may begin.
    is_stopping: watch::Sender<bool>,
}

impl Work {
    pub(super) async fn run(&self, client: Client) -> Result<(), Failure> {
        let webhook = self.url.as_deref().map(|url| Webhook::new(url, &self.headers)).transpose()?;
        let worker = Worker { arguments: self, webhook, is_stopping: watch::Sender::new(false) };
        let mut stop = Stop::new()?;
        let signals = async {
            stop.next_signal().await;
            worker.is_stopping.send_replace(true);
            print_if_terminal("waiting for the running jobs; press Ctrl-C again to end them");
            stop.next_signal().await;
        };
        let slots = (0..self.concurrency).map(|_| worker.run_slot(&client));
        print_if_terminal(&format!("waiting for the messages of {}; stop with Ctrl-C", self.queue));
        tokio::select! {
            results = join_all(slots) => results.into_iter().collect(),
            () = signals => Err("the running jobs were ended, and their messages will be delivered again".into()),
            () = terminal_closed() => Err("the terminal was closed, so the running jobs were ended".into()),
        }
    }
}

impl Worker<'_> {
    async fn run_slot(&self, client: &Client) -> Result<(), Failure> {
        let Work { queue, vhost, format, .. } = self.arguments;
        let mut backoffs = JoinSet::new();
        let result = match format {
            None => self.run_jobs(QueueConnection::new(client, vhost.name_of(queue)), &mut backoffs).await,
            Some(Format::Lambda) => Lambda { worker: self, client: client.another() }.run().await,
        };
        self.is_stopping.send_replace(true);
        backoffs.join_all().await;
        result
    }

    /// Runs one job after another, until the worker stops.
    async fn run_jobs(&self, mut connection: QueueConnection, backoffs: &mut JoinSet<()>) -> Result<(), Failure> {
        while !*self.is_stopping.borrow() {
            // A receive that is given up could use up an attempt, so only one that hangs is.
            let received = tokio::select! {
                received = connection.receive(POLL_TIME) => received,
                () = async { self.pause(Duration::MAX).await; sleep(2 * POLL_TIME).await } => break,
            };
            match received {
                Ok(Some(_)) if *self.is_stopping.borrow() => connection.settle(Outcome::NotStarted).await?,
                Ok(Some(received)) => self.process(&mut connection, &received, backoffs).await?,
                Ok(None) => {}
                Err(error @ ClientError::GaveUp { .. }) => warn(format!("{error}; trying again")).await,
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }

    async fn process(
        &self,
        connection: &mut QueueConnection,
        received: &Received,
        backoffs: &mut JoinSet<()>,
    ) -> Result<(), Failure> {
        let job = Job { message: &received.message, attempt: received.attempt.into(), has_response: false };
        match while_held(connection, received.lock_ms, self.run_job(job)).await {
            Ok(_) => settle(connection, Outcome::Done).await,
            Err(JobError::Failed(reason)) => {
                if received.lock_ms.is_some() {
                    settle(connection, Outcome::Failed).await;
                } else {
                    let next = connection.another();
                    self.back_off(std::mem::replace(connection, next), received.attempt, backoffs).await;
                }
                warn(format!("attempt {} of a job has failed: {reason}", received.attempt)).await;
            }
            Err(JobError::Unreachable(reason)) => {
                settle(connection, Outcome::NotStarted).await;
                warn(format!("{reason}; trying again")).await;
                self.pause(UNREACHABLE_BACKOFF).await;
            }
            Err(JobError::Fatal(reason)) => {
                settle(connection, Outcome::NotStarted).await;
                return Err(reason.into());
            }
        }
        Ok(())
    }

    /// Keeps the failed message of a queue without a backoff on its connection for a while, so that other jobs run first.
    async fn back_off(&self, holder: QueueConnection, attempt: u32, backoffs: &mut JoinSet<()>) {
        let factor = 2_u32.saturating_pow(attempt.saturating_sub(1));
        let pause = self.pause(FIRST_BACKOFF.saturating_mul(factor).min(MAX_BACKOFF));
        backoffs.spawn(async move {
            while_held(&holder, None, pause).await;
            settle(&holder, Outcome::Failed).await;
        });
        while backoffs.try_join_next().is_some() {}
        if backoffs.len() > MAX_BACKOFFS / usize::from(self.arguments.concurrency) {
            backoffs.join_next().await;
        }
    }

    /// Runs a job, and returns its response.
    async fn run_job(&self, job: Job<'_>) -> Result<Vec<u8>, JobError> {
        let Work { queue, command, job_timeout, .. } = self.arguments;
        let job = async {
            match &self.webhook {
                Some(webhook) => webhook.post(queue, job).await,
                None => command::run(command, queue, job).await,
            }
        };
        let too_long = |_| Err(JobError::Failed("it took longer than --job-timeout".to_owned()));
        timeout(job_timeout.unwrap_or(Duration::MAX), job).await.unwrap_or_else(too_long)
    }

    /// Waits for some time, or until the worker stops.
    fn pause(&self, duration: Duration) -> impl Future<Output = ()> + use<> {
        let mut is_stopping = self.is_stopping.subscribe();
        async move { drop(timeout(duration, is_stopping.wait_for(|is_stopping| *is_stopping)).await) }
    }
}

async fn settle(connection: &QueueConnection, outcome: Outcome) {
    if let Err(error) = connection.settle(outcome).await {
        warn(format!("{error}; the message may be delivered again")).await;
    }
}
