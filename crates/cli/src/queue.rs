//! `tidelog queue`: work queues, with an acknowledgement for each record.

use std::error::Error;
use std::time::Duration;

use admin::Listing;
use clap::Subcommand;

mod amqp;
mod create;
mod delete;
mod describe;
mod hold;
mod policy;
mod purge;
mod rabbitmqctl;
mod receive;
mod redrive;
mod replay;
mod send;
mod work;
mod workers;

use amqp::{Import, ListAmqp};
use create::Create;
use delete::Delete;
use describe::{Describe, List};
use purge::Purge;
use receive::Receive;
use redrive::Redrive;
use replay::Replay;
use work::Work;
use workers::Workers;

/// The time for which one request waits for a message.
const POLL_TIME: Duration = Duration::from_millis(500);

/// Subcommands of `tidelog queue`.
#[derive(Subcommand)]
pub enum Queue {
    /// Create a queue, with a topic of its own or for the records of an existing one
    #[command(
        after_help = "Workers read the queue as a topic, in one consumer group. Each worker gets the next available record, and acknowledges it by committing its offset. Producers write to the source topic, not to the queue.

Examples:
  tidelog queue create jobs
  tidelog queue create work --topic orders --workers 20 --lock 10m
  tidelog queue create mails --topic mails-out --backoff 10s
  tidelog queue create images --topic uploads --order key --from-beginning"
    )]
    Create(Box<Create>),
    /// Send messages to a queue
    #[command(after_help = "\
The command ends when all messages are on the disks of a majority.

Examples:
  tidelog queue send jobs 'resize cat.jpg'
  ls *.jpg | tidelog queue send jobs --delay 10m
  tidelog queue send jobs --whole < cat.jpg")]
    Send(Box<send::Send>),
    /// Print the next messages of a queue, and acknowledge them
    #[command(after_help = "\
Each message is followed by a line end, and is acknowledged once it is printed. An empty queue prints nothing, and is no error. \
To acknowledge a message only after it was processed, use `tidelog queue work`.")]
    Receive(Box<Receive>),
    /// Run a command for each message of a queue, or post it to a URL
    #[command(after_help = "\
The command gets the body on its standard input, and QUEUE_NAME, QUEUE_ATTEMPT and QUEUE_KEY in its environment. Exit code 0, or \
a status of 2xx, acknowledges the message. Anything else fails this attempt. Ctrl-C or SIGTERM lets the running jobs finish, and a \
second one ends them.

Examples:
  tidelog queue work jobs --concurrency 4 -- ./resize.sh
  tidelog queue work jobs --url http://localhost:8080/jobs --job-timeout 5m")]
    Work(Box<Work>),
    /// List all queues, including share groups and AMQP queues, with their message counts
    #[command(alias = "ls")]
    List(List),
    /// Show the message counts of queues by state, their consumers, and the age of the oldest message
    #[command(alias = "show")]
    Describe(Describe),
    /// Show the messages in flight, with their worker, delivery attempt and lock expiry
    #[command(after_help = "\
The oldest records come first, up to a hundred entries for each partition of the topic. `until` is the time at which another \
worker gets the record if it is not acknowledged. An AMQP queue has no locks, so it lists its consumers.")]
    Workers(Workers),
    /// Return the dead letters of a queue, so that it delivers them again
    #[command(after_help = "\
The records are appended to their source topics, with their keys, values and headers, but without queue.delay.ms. Other consumers \
of these topics get them again too. An AMQP queue gets its messages back from the queues behind its dead-letter exchange. If the \
command is interrupted, run it again to resume.")]
    Redrive(Box<Redrive>),
    /// Discard all pending messages of queues; the records stay in their topics
    Purge(Purge),
    /// Delete queues with their settings and their progress
    #[command(
        alias = "rm",
        after_help = "A topic that was created for the messages of a queue is deleted with it. Any other topic keeps its records, and so does the dead-letter topic."
    )]
    Delete(Delete),
    /// Deliver the messages of a queue again, from an offset or a time
    #[command(after_help = "\
Unfinished messages before the position are skipped. `start` is the first record of the topic, even if the queue is newer. An offset \
needs a topic with one partition. Workers may stay connected, except the members of a share group.")]
    Replay(Replay),
    /// Import a RabbitMQ definitions file: virtual hosts, users, permissions, policies, exchanges, queues and bindings
    Import(Import),
    /// Set, list and delete policies, which give settings to all AMQP queues and exchanges whose names match
    #[command(subcommand, alias = "policies")]
    Policy(policy::Policy),
    /// Declare, list and delete virtual hosts
    #[command(subcommand, alias = "vhosts")]
    Vhost(policy::Vhosts),
    /// List AMQP exchanges
    Exchanges(ListAmqp),
    /// List AMQP bindings
    Bindings(ListAmqp),
    /// List AMQP connections
    Connections(ListAmqp),
    /// List AMQP consumers
    Consumers(ListAmqp),
    /// Print a list as `rabbitmqctl` does
    #[command(hide = true)]
    RabbitmqctlList(rabbitmqctl::List),
}

impl Queue {
    /// Runs the command.
    pub fn run(self) -> Result<(), Box<dyn Error>> {
        match self {
            Queue::Create(create) => create.connect.run(|client| create.run(client)),
            Queue::Send(send) => send.connect.run(|client| send.run(client)),
            Queue::Receive(receive) => receive.connect.run(|client| receive.run(client)),
            Queue::Work(work) => work.connect.run(|client| work.run(client)),
            Queue::List(list) => list.connect.run(|client| list.print(client)),
            Queue::Describe(describe) => describe.connect.run(|client| describe.print(client)),
            Queue::Workers(workers) => workers.connect.run(|client| workers.print(client)),
            Queue::Redrive(redrive) => redrive.connect.run(|client| redrive.run(client)),
            Queue::Purge(purge) => purge.connect.run(|client| purge.run(client)),
            Queue::Delete(delete) => delete.connect.run(|client| delete.run(client)),
            Queue::Replay(replay) => replay.connect.run(|client| replay.run(client)),
            Queue::Import(import) => import.connect.run(|client| import.run(client)),
            Queue::Policy(policy) => policy.run(),
            Queue::Vhost(vhosts) => vhosts.run(),
            Queue::Exchanges(list) => list.connect.run(|client| list.print(client, &Listing::EXCHANGES)),
            Queue::Bindings(list) => list.connect.run(|client| list.print(client, &Listing::BINDINGS)),
            Queue::Connections(list) => list.connect.run(|client| list.print(client, &Listing::CONNECTIONS)),
            Queue::Consumers(list) => list.connect.run(|client| list.print(client, &Listing::CONSUMERS)),
            Queue::RabbitmqctlList(list) => list.connect.run(|client| list.print(client)),
        }
    }
}
