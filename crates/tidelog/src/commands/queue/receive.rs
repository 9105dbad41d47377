//! `tidelog queue receive`: prints messages of any queue, and acknowledges them.

use std::io::{self, Write};
use std::time::{Duration, Instant};

use admin::{MessageJson, parse_duration};
use clap::Args;
use client::{Client, QueueConnection};
use queue_api::{Outcome, Received};

use super::super::Failure;
use super::super::connect::Connect;
use super::super::output::{Output, print_if_terminal};
use super::super::stop::Stop;
use super::POLL_TIME;
use super::amqp::Vhost;

/// Arguments of `tidelog queue receive`.
#[derive(Args)]
pub(crate) struct Receive {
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
            if let Err(error) = self.print(&received) {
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

    fn print(&self, received: &Received) -> io::Result<()> {
        let mut out = io::stdout().lock();
        if self.output.is_json() {
            serde_json::to_writer(&mut out, &MessageJson { queue: &self.queue, received })?;
        } else {
            out.write_all(&received.message.body)?;
        }
        out.write_all(b"\n")?;
        out.flush()
    }
}
