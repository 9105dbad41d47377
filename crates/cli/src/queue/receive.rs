//! `tidelog queue receive`: prints messages of any queue, and acknowledges them.

use std::io::{self, Write};
use std::time::{Duration, Instant};

use admin::{MessageJson, parse_duration};
use clap::Args;
use client::{Client, QueueConnection};
use queue_api::{Outcome, Received};
use tokio::task::spawn_blocking;

use super::super::Failure;
use super::super::connect::Connect;
use super::super::output::{Output, print_if_terminal};
use super::super::stop::Stop;
use super::POLL_TIME;
use super::amqp::Vhost;
use super::hold::while_held;

/// Arguments of `tidelog queue receive`.
#[derive(Args)]
pub struct Receive {
    /// Name of the queue
    queue: String,
    /// Stop after this many messages
    #[arg(long, short = 'n', value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
    count: u64,
    /// Stop when no message has come for this long
    #[arg(long, value_name = "TIME", default_value = "0s", value_parser = parse_duration)]
    wait: Duration,
    #[command(flatten)]
    vhost: Vhost,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    pub(super) connect: Connect,
}

impl Receive {
    pub(super) async fn run(&self, client: Client) -> Result<(), Failure> {
        let mut stop = Stop::new()?;
        let connection = QueueConnection::new(&client, self.vhost.name_of(&self.queue));
        for printed in 0..self.count {
            let next = tokio::select! {
                biased;
                () = stop.next_signal() => break,
                next = self.next(&connection) => next?,
            };
            let Some(received) = next else {
                if printed == 0 {
                    print_if_terminal(&format!("{} has no message that is ready", self.queue));
                }
                break;
            };
            let line = self.line(&received)?;
            // On a thread, because the reader of a pipe may keep it waiting.
            let print = spawn_blocking(move || io::stdout().write_all(&line).and_then(|()| io::stdout().flush()));
            if let Err(error) = while_held(&connection, received.lock_ms, print).await? {
                connection.settle(Outcome::NotStarted).await?;
                return Err(error.into());
            }
            connection.settle(Outcome::Done).await?;
        }
        Ok(())
    }

    async fn next(&self, connection: &QueueConnection) -> Result<Option<Received>, Failure> {
        let begun = Instant::now();
        loop {
            let received = connection.receive(self.wait.saturating_sub(begun.elapsed()).min(POLL_TIME)).await?;
            if received.is_some() || begun.elapsed() >= self.wait {
                return Ok(received);
            }
        }
    }

    fn line(&self, received: &Received) -> serde_json::Result<Vec<u8>> {
        let mut line = if self.output.is_json() {
            serde_json::to_vec(&MessageJson { queue: &self.queue, received })?
        } else {
            received.message.body.to_vec()
        };
        line.push(b'\n');
        Ok(line)
    }
}
