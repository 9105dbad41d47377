//! `tidelog queue`: work queues, with an acknowledgement for each record.

use std::error::Error;

use admin::Listing;
use clap::Subcommand;

mod amqp;
mod create;
mod delete;
mod describe;
mod purge;
mod redrive;
mod workers;

use amqp::{Import, ListAmqp, Replay};
use create::Create;
use delete::Delete;
use describe::{Describe, List};
use purge::Purge;
use redrive::Redrive;
use workers::Workers;

/// Subcommands of `tidelog queue`.
#[derive(Subcommand)]
pub(crate) enum Queue {
    /// Create a queue for the records of a topic, which any Kafka client can read
    #[command(
        after_help = "Workers read the queue as a topic, in one consumer group. Each worker gets the next available record, and acknowledges it by committing its offset. Producers write to the source topic, not to the queue.

Examples:
  tidelog queue create work --topic orders --workers 20 --lock 10m
  tidelog queue create mails --topic mails-out --backoff 10s
  tidelog queue create images --topic uploads --order key --from-beginning"
    )]
    Create(Box<Create>),
    /// List queues, other share groups and AMQP queues, with their record counts
    #[command(alias = "ls")]
    List(List),
    /// Show the record counts of queues by state: ready, in flight, delayed, failed, dead
    #[command(alias = "show")]
    Describe(Describe),
    /// Show the records in flight, with their worker, delivery attempt and lock expiry
    #[command(after_help = "\
The oldest records come first, up to a hundred entries for each partition of the topic. `until` is the time at which another \
worker gets the record if it is not acknowledged.")]
    Workers(Workers),
    /// Write dead letters back to their source topics, so that the queue delivers them again
    #[command(after_help = "The records are appended to their source topics, with their keys, values and headers, \
                            but without queue.delay.ms. Other consumers of these topics get them again too. If the \
                            command is interrupted, run it again to resume.")]
    Redrive(Box<Redrive>),
    /// Discard all pending records of queues; the records stay in their source topics
    Purge(Purge),
    /// Delete queues with their settings and their progress; the records stay in their topics
    #[command(
        alias = "rm",
        after_help = "An AMQP queue is deleted with its messages, unless its topic existed before it."
    )]
    Delete(Delete),
    /// Deliver the messages of an AMQP queue again, from an offset or a time
    #[command(after_help = "Consumers may stay connected. Ready messages before the position are skipped.")]
    Replay(Replay),
    /// Declare the exchanges, queues and bindings of a RabbitMQ definitions file
    Import(Import),
    /// List AMQP exchanges
    Exchanges(ListAmqp),
    /// List AMQP bindings
    Bindings(ListAmqp),
    /// List AMQP connections
    Connections(ListAmqp),
    /// List AMQP consumers
    Consumers(ListAmqp),
}

impl Queue {
    pub(crate) fn run(self) -> Result<(), Box<dyn Error>> {
        match self {
            Queue::Create(create) => create.connect.run(|client| create.run(client)),
            Queue::List(list) => list.connect.run(|client| list.print(client)),
            Queue::Describe(describe) => describe.connect.run(|client| describe.print(client)),
            Queue::Workers(workers) => workers.connect.run(|client| workers.print(client)),
            Queue::Redrive(redrive) => redrive.connect.run(|client| redrive.run(client)),
            Queue::Purge(purge) => purge.connect.run(|client| purge.run(client)),
            Queue::Delete(delete) => delete.connect.run(|client| delete.run(client)),
            Queue::Replay(replay) => replay.connect.run(|client| replay.run(client)),
            Queue::Import(import) => import.connect.run(|client| import.run(client)),
            Queue::Exchanges(list) => list.connect.run(|client| list.print(client, &Listing::EXCHANGES)),
            Queue::Bindings(list) => list.connect.run(|client| list.print(client, &Listing::BINDINGS)),
            Queue::Connections(list) => list.connect.run(|client| list.print(client, &Listing::CONNECTIONS)),
            Queue::Consumers(list) => list.connect.run(|client| list.print(client, &Listing::CONSUMERS)),
        }
    }
}
