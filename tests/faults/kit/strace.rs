//! System calls that fail, or during which the process is killed. strace injects these faults.

use std::path::{Path, PathBuf};
use std::process::Command;

use support::attach_strace;
use testkit::process::{Child, Launch, require};

/// The command. With -D strace is not the parent, so the started process is the broker itself.
const STRACE: [&str; 6] = ["strace", "-D", "-f", "-qqq", "-o", "/dev/null"];

/// Skips uninteresting calls. Without this option a broker is several times slower. With it, strace 6.1 does not count
/// the calls at which it must send a signal.
const QUICKLY: &str = "--seccomp-bpf";

/// The system call at which the fault occurs.
#[derive(Debug, Clone)]
pub(crate) struct Fault {
    /// The system call's name.
    pub(crate) call: &'static str,
    /// The number of the call in its thread, from 1.
    pub(crate) number: usize,
    /// Only calls on these files count. An empty list means all files.
    pub(crate) files: Vec<PathBuf>,
}

impl Fault {
    /// Creates a fault at a thread's call of this number.
    pub(crate) fn at(call: &'static str, number: usize) -> Self {
        Self { call, number, files: Vec::new() }
    }

    /// Counts only calls on these files.
    pub(crate) fn on(mut self, files: impl IntoIterator<Item = PathBuf>) -> Self {
        self.files.extend(files);
        self
    }

    /// Kills the process when it enters the call, before the call is made.
    #[track_caller]
    pub(crate) fn kills(&self, launch: &Launch) -> Launch {
        self.injected(launch, &STRACE, "signal=SIGKILL", "")
    }

    /// Makes this one call fail with an I/O error.
    #[track_caller]
    pub(crate) fn fails(&self, launch: &Launch) -> Launch {
        self.injected(launch, &[&STRACE[..], &[QUICKLY]].concat(), "error=EIO", "")
    }

    /// Delays this call and all later ones.
    #[track_caller]
    pub(crate) fn slows(&self, launch: &Launch, delay_ms: u32) -> Launch {
        self.injected(launch, &[&STRACE[..], &[QUICKLY]].concat(), &format!("delay_enter={}", delay_ms * 1000), "+")
    }

    /// Delays only this call.
    #[track_caller]
    pub(crate) fn hangs(&self, launch: &Launch, seconds: u32) -> Launch {
        self.injected(launch, &[&STRACE[..], &[QUICKLY]].concat(), &format!("delay_enter={seconds}000000"), "")
    }

    /// Blocks this call and all later ones in a running process, until the returned strace ends.
    #[track_caller]
    pub(crate) fn blocks(&self, process: u32) -> Child {
        self.slows_running(process, 600_000)
    }

    /// Delays this call and all later ones in a running process, until the returned strace ends.
    #[track_caller]
    pub(crate) fn slows_running(&self, process: u32, delay_ms: u32) -> Child {
        attach_strace(process, Path::new("/dev/null"), self.arguments(&format!("delay_enter={delay_ms}ms"), "+"))
    }

    /// Makes this call and all later ones fail in a running process, until the returned strace ends.
    #[track_caller]
    pub(crate) fn fails_running(&self, process: u32) -> Child {
        attach_strace(process, Path::new("/dev/null"), self.arguments("error=EIO", "+"))
    }

    /// `later` is `+` to include the calls after this one.
    #[track_caller]
    fn injected(&self, launch: &Launch, strace: &[&str], what: &str, later: &str) -> Launch {
        require_strace();
        launch.clone().under(strace.iter().copied().map(str::to_owned).chain(self.arguments(what, later)))
    }

    fn arguments(&self, what: &str, later: &str) -> Vec<String> {
        let Self { call, number, files } = self;
        let expressions =
            [format!("trace={call}"), "signal=none".to_owned(), format!("inject={call}:{what}:when={number}{later}")];
        let paths = files.iter().flat_map(|file| ["-P".to_owned(), file.display().to_string()]);
        expressions.into_iter().flat_map(|expression| ["-e".to_owned(), expression]).chain(paths).collect()
    }
}

/// Requires strace, and the privilege to trace a process with it.
#[track_caller]
fn require_strace() {
    let traced = Command::new(require::program(STRACE[0])).args(&STRACE[1..]).arg("true").output().unwrap();
    let error = String::from_utf8_lossy(&traced.stderr);
    if error.contains("Operation not permitted") {
        require::missing("ptrace", &error);
    }
    assert!(traced.status.success(), "strace does not work: {error}");
}
