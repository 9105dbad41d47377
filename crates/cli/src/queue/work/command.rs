//! Runs a command for a message.

use std::ffi::{OsStr, OsString};
use std::io::ErrorKind;
use std::os::unix::ffi::OsStrExt;
use std::process::Stdio;

use client::os_error_message;
use rustix::process::{Pid, Signal, kill_process_group};
use tokio::io::{AsyncReadExt, AsyncWriteExt, stdout};
use tokio::process::{Child, ChildStdout, Command};

use super::{Job, JobError, MAX_RESPONSE_BYTES};

/// The longest key that the environment gets. Linux starts no program with a variable of 128 KiB.
const MAX_KEY_BYTES: usize = 4096;

/// A running command. Dropping it kills the command, and the processes that it has started.
struct Running(Child);

/// Runs a command with the body on its standard input.
pub(super) async fn run(command: &[OsString], queue: &str, job: Job<'_>) -> Result<Vec<u8>, JobError> {
    let (program, arguments) = command.split_first().ok_or_else(|| JobError::Fatal("no command".to_owned()))?;
    let key = Some(&job.message.key[..]).filter(|key| key.len() <= MAX_KEY_BYTES && !key.contains(&0));
    let spawned = Command::new(program)
        .args(arguments)
        .env("QUEUE_NAME", queue)
        .env("QUEUE_ATTEMPT", job.attempt.to_string())
        .env("QUEUE_KEY", OsStr::from_bytes(key.unwrap_or_default()))
        .stdin(Stdio::piped())
        .stdout(if job.has_response { Stdio::piped() } else { Stdio::inherit() })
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
            input.write_all(&job.message.body).await.ok(); // the command need not read it
        }
        std::future::pending().await
    };
    let end = async { Ok((pass_on(running.0.stdout.take()).await?, running.0.wait().await?)) };
    let (response, status) = tokio::select! {
        ended = end => ended.map_err(|error: std::io::Error| JobError::Failed(error.to_string()))?,
        never = write => never,
    };
    if status.success() { Ok(response) } else { Err(JobError::Failed(status.to_string())) }
}

/// Prints a command's output, and returns its end.
async fn pass_on(output: Option<ChildStdout>) -> std::io::Result<Vec<u8>> {
    let mut kept = Vec::new();
    let Some(mut output) = output else { return Ok(kept) };
    let mut terminal = stdout();
    while let count @ 1.. = output.read_buf(&mut kept).await? {
        terminal.write_all(&kept[kept.len() - count..]).await?;
        terminal.flush().await?;
        if kept.len() > 2 * MAX_RESPONSE_BYTES {
            kept.drain(..kept.len() - MAX_RESPONSE_BYTES);
        }
    }
    Ok(kept)
}

impl Drop for Running {
    fn drop(&mut self) {
        if let Some(group) = self.0.id().and_then(|id| Pid::from_raw(id.cast_signed())) {
            kill_process_group(group, Signal::KILL).ok(); // it may have ended just now
        }
    }
}
