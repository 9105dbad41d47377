//! The errors of processes that tests start.

use std::path::PathBuf;
use std::time::Duration;

/// The reason why a process did not do what a test expects. Most messages contain the process's output.
#[derive(Debug, thiserror::Error)]
pub enum ProcessError {
    /// The operating system refused to start the program.
    #[error("cannot start {program}: {source}")]
    Start {
        /// The program's path or name.
        program: String,
        /// The operating system's message.
        source: std::io::Error,
    },
    /// The broker's binary has not been built.
    #[error("no broker at {path}: build it with `cargo build --profile test`, or name another in BROKER_BINARY", path = .0.display())]
    NoBinary(PathBuf),
    /// A temporary directory could not be created or used.
    #[error("cannot use a temporary directory: {0}")]
    Directory(std::io::Error),
    /// The timeout passed first.
    #[error("{program} did not {what} within {limit:?}; it printed:\n{output}")]
    TimedOut {
        /// The program's name.
        program: String,
        /// The expected step.
        what: String,
        /// The timeout.
        limit: Duration,
        /// The output so far.
        output: String,
    },
    /// The process ended, or closed its output before it printed the expected line.
    #[error("{program} ended ({status}) but was to {what}; it printed:\n{output}")]
    Ended {
        /// The program's name.
        program: String,
        /// The exit code or the signal.
        status: String,
        /// The expected step.
        what: String,
        /// The output.
        output: String,
    },
    /// A signal could not be sent, or the end of the process could not be awaited.
    #[error("cannot control {program}: {source}")]
    Control {
        /// The program's name.
        program: String,
        /// The operating system's message.
        source: std::io::Error,
    },
}
