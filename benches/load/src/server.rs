//! A server that a script starts, such as Java's.

use std::fs;
use std::process::{Command, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use testkit::process::{Child, ProcessError, Usage};

/// The timeout for a start. A start takes seconds, but the first one may download the server.
const START_LIMIT: Duration = Duration::from_secs(300);

/// The script and its child, which is the server. Without a child, the script has become the server.
pub(crate) struct Server {
    script: Child,
}

impl Server {
    /// Runs the script. Call [`wait_for`](Server::wait_for) before using the server.
    pub(crate) fn run(script: &mut Command) -> Result<Self, ProcessError> {
        Ok(Server { script: Child::spawn(script.stdin(Stdio::null()))? })
    }

    /// Waits until the server prints a line with this text, which it does when it is ready.
    pub(crate) fn wait_for(&mut self, text: &str) -> Result<(), ProcessError> {
        self.script.wait_for_line("start", START_LIMIT, |line| line.contains(text).then_some(()))
    }

    pub(crate) fn usage(&self) -> Option<Usage> {
        Usage::of(self.process())
    }

    pub(crate) fn kill(&mut self) -> Result<(), ProcessError> {
        if let Some(server) = i32::try_from(self.process()).ok().and_then(Pid::from_raw) {
            // An error means that the process has already ended.
            kill_process(server, Signal::KILL).ok();
        }
        // The script ends after its child.
        self.script.wait(START_LIMIT).map(drop)
    }

    fn process(&self) -> u32 {
        // A server that was started directly may have children too, such as Redis while it rewrites its log.
        let id = self.script.id();
        let is_script = fs::read_link(format!("/proc/{id}/exe")).is_ok_and(|it| it.to_string_lossy().ends_with("sh"));
        child_of(id).filter(|_| is_script).unwrap_or(id)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // If only the script were killed, its child would keep running.
        self.kill().ok();
    }
}

fn child_of(process: u32) -> Option<u32> {
    let children = fs::read_to_string(format!("/proc/{process}/task/{process}/children")).ok()?;
    children.split_whitespace().next()?.parse().ok()
}
