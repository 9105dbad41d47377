//! `tidelog queue send`: adds messages to any queue.

use std::io::{self, IsTerminal};
use std::time::Duration;

use admin::{parse_duration, source_topic};
use clap::Args;
use client::{Client, ClientError, Producer, ProducerOptions, QueueConnection};
use serde_json::json;

use super::super::Failure;
use super::super::connect::Connect;
use super::super::output::{Output, count, print_if_terminal};
use super::super::produce::format::{InputFormat, parse_header};
use super::super::produce::input::{Input, standard_input};
use super::super::produce::parser::Parser;
use super::super::produce::sink::Sink;
use super::super::produce::write_all;
use super::super::stop::Stop;
use super::amqp::Vhost;

/// Arguments of `tidelog queue send`.
#[derive(Args)]
pub struct Send {
    /// Name of the queue
    queue: String,
    /// The messages [default: each line of standard input]
    #[arg(value_name = "MESSAGE")]
    messages: Vec<String>,
    /// Send all of standard input as one message
    #[arg(long, conflicts_with = "messages")]
    whole: bool,
    /// A key for all messages
    #[arg(long, value_name = "TEXT")]
    key: Option<String>,
    /// A header for all messages; may be given several times
    #[arg(long = "header", value_name = "KEY=VALUE", value_parser = parse_header)]
    headers: Vec<(String, String)>,
    /// Deliver the messages only after this time; not for AMQP queues
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    delay: Option<Duration>,
    #[command(flatten)]
    vhost: Vhost,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    pub(super) connect: Connect,
}

impl Send {
    pub(super) async fn run(&self, client: Client) -> Result<(), Failure> {
        let stop = Stop::new()?;
        let sink = self.sink(client).await?;
        let mut inputs: Vec<Input> = self.messages.iter().map(|text| Input::of_argument(text)).collect();
        let whole = self.whole || !inputs.is_empty();
        if inputs.is_empty() {
            if io::stdin().is_terminal() && !whole {
                print_if_terminal("one message per line; end with Ctrl-D");
            }
            inputs.push(standard_input());
        }
        let delay = self.delay.map(|delay| ("queue.delay.ms".to_owned(), delay.as_millis().to_string()));
        let format = InputFormat::plain(self.key.clone(), self.headers.iter().cloned().chain(delay).collect());
        let sent = write_all(inputs, whole, &Parser::new(&format, None, None), sink, stop).await?;
        let line = format!("sent {} to {}", count(i64::try_from(sent).unwrap_or(i64::MAX), "message"), self.queue);
        let mut report = self.output.step_report();
        report.step(&line, json!({ "queue": self.queue, "messages": sent }))?;
        report.end(Ok(()))
    }

    async fn sink(&self, client: Client) -> Result<Sink, Failure> {
        let queue = self.vhost.name_of(&self.queue);
        let source = match client.topic(&queue.name).await {
            Ok(_) if queue.vhost == "/" => source_topic(&client, &queue.name).await?,
            Err(ClientError::UnknownTopic { .. } | ClientError::Rejected { .. } | ClientError::Invalid(_)) | Ok(_) => {
                None
            }
            Err(error) => return Err(error.into()),
        };
        if let Some(source) = source {
            let topic = client.topic(&source).await;
            if topic.is_err()
                && let Some(problem) = admin::missing_source(&client, &queue.name).await
            {
                return Err(format!("{} takes no messages, because {problem}", queue.name).into());
            }
            let topic = topic?;
            return Ok(Sink::Topic(Box::new(Producer::start(client, topic, ProducerOptions::default()).await?)));
        }
        if self.delay.is_some() {
            let reason = "only queues from `tidelog queue create` have delays; an AMQP queue needs an x-delayed-message exchange";
            return Err(reason.into());
        }
        Ok(Sink::of_queue(QueueConnection::new(&client, queue)))
    }
}
