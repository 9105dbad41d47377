//! Runs a command for a message.

use std::ffi::{OsStr, OsString};
use std::io::ErrorKind;
use std::os::unix::ffi::OsStrExt;
use std::process::Stdio;

use client::os_error_message;
use queue_api::Received;
use rustix::process::{Pid, Signal, kill_process_group};
use tokio::io::AsyncWriteExt;
use tokio::process::{Child, Command};

use super::JobError;

/// The longest key that the environment gets. Linux starts no program with a variable of 128 KiB.
const MAX_KEY_BYTES: usize = 4096;

/// A running command. Dropping it kills the command, and the processes that it has started.
struct Running(Child);

/// Runs a command with the body on its standard input.
pub(super) async fn run(command: &[OsString], queue: &str, received: &Received) -> Result<(), JobError> {
    let (program, arguments) = command.split_first().ok_or_else(|| JobError::Fatal("no command".to_owned()))?;
    let key = Some(&received.message.key[..]).filter(|key| key.len() <= MAX_KEY_BYTES && !key.contains(&0));
    let spawned = Command::new(program)
        .args(arguments)
        .env("QUEUE_NAME", queue)
        .env("QUEUE_ATTEMPT", received.attempt.to_string())
        .env("QUEUE_KEY", OsStr::from_bytes(key.unwrap_or_default()))
        .stdin(Stdio::piped())
        .process_group(0) // so that Ctrl-C in the terminal lets the job finish
        .spawn();
    let mut running = Running(spawned.map_err(|error| {
        let reason = format!("cannot run {}: {}", program.display(), os_error_message(&error));
        let is_lasting = matches!(error.kind(), ErrorKind::NotFound | ErrorKind::PermissionDenied);
        if is_lasting { JobError::Fatal(reason) } else { JobError::Unreachable(reason) }
    })?);
    let input = running.0.stdin.take();
    let write = async {
        if let Some(mut input) = input {
            input.write_all(&received.message.body).await.ok(); // the command need not read it
        }
        std::future::pending().await
    };
    let status = tokio::select! {
        status = running.0.wait() => status.map_err(|error| JobError::Failed(error.to_string()))?,
        never = write => never,
    };
    if status.success() { Ok(()) } else { Err(JobError::Failed(status.to_string())) }
}

impl Drop for Running {
    fn drop(&mut self) {
        if let Some(group) = self.0.id().and_then(|id| Pid::from_raw(id.cast_signed())) {
            kill_process_group(group, Signal::KILL).ok(); // it may have ended just now
        }
    }
}
