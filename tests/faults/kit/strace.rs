//! System calls that fail, or during which the process is killed. strace injects these faults.

use std::path::PathBuf;
use std::process::Command;

use testkit::process::{Launch, require};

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

    /// `later` is `+` to include the calls after this one.
    #[track_caller]
    fn injected(&self, launch: &Launch, strace: &[&str], what: &str, later: &str) -> Launch {
        require_strace();
        let Self { call, number, files } = self;
        let inject = format!("inject={call}:{what}:when={number}{later}");
        let mut strace: Vec<String> = strace.iter().copied().map(str::to_owned).collect();
        strace.extend(["-e".to_owned(), format!("trace={call}"), "-e".to_owned(), "signal=none".to_owned()]);
        strace.extend(files.iter().flat_map(|file| ["-P".to_owned(), file.display().to_string()]));
        strace.extend(["-e".to_owned(), inject]);
        launch.clone().under(strace)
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
