//! The program `tidelog`. `tidelog` alone or `tidelog serve` starts a broker, and every other command is a client.
//!
//! | module | job |
//! |---|---|
//! | `arguments` | the command line in the order in which users type it |
//! | `serve`, `cluster_secret`, `log_levels`, `log_writer`, `watchdog` | the broker as a process |
//! | `restore`, `transfer_progress` | `--restore`; the progress of a long download |
//! | `console`, `own_client` | the console of a broker in this process; how it connects |
//! | `parent`, `temp_dir` | the parent and the directory of a broker for tests |
//! | `secure` | the first certificate and user of `--secure` |
//! | `commands` | the other commands that need a broker's code; the rest are in the crate `cli` |
//! | `reference` | the page `docs/reference/command-line.md` |

mod arguments;
mod cluster_secret;
mod commands;
mod console;
mod log_levels;
mod log_writer;
mod own_client;
mod parent;
#[cfg(test)]
mod reference;
mod restore;
mod secure;
mod serve;
mod temp_dir;
mod transfer_progress;
mod watchdog;

use std::io::Write;
use std::process::ExitCode;

use clap::{CommandFactory, Parser, Subcommand};

/// A request's memory is often freed by a different thread than the one that allocated it, which mimalloc handles
/// without locking.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// A Kafka-compatible distributed commit log.
#[derive(Parser)]
#[command(
    name = "tidelog",
    version = env!("VERSION_AND_COMMIT"),
    args_conflicts_with_subcommands = true,
    after_help = "Exit codes: 0 success, 1 an error with its reason, 2 wrong arguments."
)]
struct Cli {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    serve: serve::Serve,
}

#[derive(Subcommand)]
enum Command {
    /// Start a broker (the default command)
    Serve(serve::Serve),
    /// Write records to a topic, from files or standard input
    Produce(cli::Produce),
    /// Print the records of topics, and wait for new ones
    Consume(cli::Consume),
    /// Create, list, describe, change and delete topics
    #[command(subcommand, alias = "topics")]
    Topic(cli::Topic),
    /// List, describe and delete consumer groups, and reset their offsets
    #[command(subcommand, alias = "groups")]
    Group(cli::Group),
    /// Create, list, describe, change and remove users
    #[command(subcommand, alias = "users")]
    User(cli::User),
    /// List, add and remove ACLs
    #[command(subcommand)]
    Acl(cli::Acl),
    /// Create and describe work queues, with an acknowledgement for each record; redrive dead letters
    #[command(subcommand, alias = "queues")]
    Queue(cli::Queue),
    /// Register, list, show, check and delete schemas
    #[command(subcommand, alias = "schemas")]
    Schema(cli::Schema),
    /// Show and change settings of topics, brokers and groups; print the settings that a broker would start with
    #[command(subcommand)]
    Config(commands::Config),
    /// Create the topics, queues, exchanges, schemas, users and ACLs that a setup file lists
    Apply(cli::Apply),
    /// Print the setup file of a cluster, without passwords and records
    Export(cli::Export),
    /// Run ephemeral brokers for a test, which can stop, kill, start and reset them through standard input
    Fixture(commands::Fixture),
    /// Show and change the cluster, or run one on this machine
    #[command(subcommand)]
    Cluster(commands::Cluster),
    /// Copy topics from Kafka or another Tidelog cluster with their offsets, and switch over
    #[command(subcommand, alias = "mirrors")]
    Mirror(cli::Mirror),
    /// Open the console of a cluster in the browser: its topics, messages, groups, queues and users
    Console(commands::Console),
    /// Measure throughput and latency
    #[command(subcommand)]
    Bench(cli::Bench),
    /// Show and verify the backups and tiered segments in a bucket
    #[command(subcommand)]
    Remote(commands::Remote),
    /// Show corruption in the data directory of a stopped broker, and accept the loss
    Repair(commands::Repair),
    /// Print a shell completion script
    Completions(commands::Completions),
    /// Print the manual page of a command
    Man(commands::Man),
}

fn main() -> ExitCode {
    let parsed = arguments::parse(&std::env::args_os().collect::<Vec<_>>()).unwrap_or_else(|err| err.exit());
    let done = match parsed.command.unwrap_or(Command::Serve(parsed.serve)) {
        Command::Serve(serve) => serve.run(),
        Command::Produce(produce) => produce.run(),
        Command::Consume(consume) => consume.run(),
        Command::Topic(topic) => topic.run(),
        Command::Group(group) => group.run(),
        Command::User(user) => user.run(),
        Command::Acl(acl) => acl.run(),
        Command::Queue(queue) => queue.run(),
        Command::Schema(schema) => schema.run(),
        Command::Config(config) => config.run(),
        Command::Apply(apply) => apply.run(),
        Command::Export(export) => export.run(),
        Command::Fixture(fixture) => fixture.run(),
        Command::Cluster(cluster) => cluster.run(),
        Command::Mirror(mirror) => mirror.run(),
        Command::Console(console) => console.run(),
        Command::Bench(bench) => bench.run(),
        Command::Remote(remote) => remote.run(),
        Command::Repair(repair) => repair.run(),
        Command::Completions(completions) => completions.run(Cli::command()),
        Command::Man(man) => man.run(Cli::command()),
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(err) => {
            writeln!(std::io::stderr(), "tidelog: {err}").ok(); // the terminal may be gone
            ExitCode::FAILURE
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    #[test]
    fn no_two_arguments_are_in_each_others_way() {
        super::Cli::command().debug_assert();
    }
}
