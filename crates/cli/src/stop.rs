//! Signals to stop.

use std::fs::File;
use std::io::{self, IsTerminal};
use std::os::fd::AsFd;

use tokio::io::Interest;
use tokio::net::unix::pipe::Sender;
use tokio::signal::unix::{Signal, SignalKind, signal};

/// Ctrl-C and SIGTERM. Once this exists, they no longer kill the command, so the command can end in order.
pub struct Stop {
    interrupt: Signal,
    terminate: Signal,
}

impl Stop {
    /// Starts to listen for the signals.
    pub fn new() -> io::Result<Self> {
        Ok(Stop { interrupt: signal(SignalKind::interrupt())?, terminate: signal(SignalKind::terminate())? })
    }

    /// Waits for the next Ctrl-C or SIGTERM.
    pub async fn next_signal(&mut self) {
        tokio::select! {
            _ = self.interrupt.recv() => {}
            _ = self.terminate.recv() => {}
        }
    }
}

/// Returns at SIGHUP, which then no longer kills the command. Leaves that signal alone if no output goes to a terminal,
/// because `nohup` has then made the process ignore it.
pub async fn terminal_closed() {
    let has_terminal = io::stdout().is_terminal() || io::stderr().is_terminal();
    match has_terminal.then(|| signal(SignalKind::hangup())) {
        Some(Ok(mut hangup)) => drop(hangup.recv().await),
        _ => std::future::pending().await,
    }
}

/// Returns when the reader of standard output closes the pipe. A writer would notice that only at its next line. Never
/// returns if standard output is not a pipe.
pub async fn output_closed() {
    match watched_output() {
        Ok(output) => drop(output.ready(Interest::ERROR).await),
        // Standard output is a file, which has no reader that could close it.
        Err(_) => std::future::pending().await,
    }
}

/// Opens standard output for polling. `from_file_unchecked` leaves it in blocking mode, because other processes may
/// share it.
fn watched_output() -> io::Result<Sender> {
    Sender::from_file_unchecked(File::from(io::stdout().as_fd().try_clone_to_owned()?))
}
