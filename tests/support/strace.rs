//! Attaches strace to a running process.

use std::ffi::OsStr;
use std::path::Path;
use std::process::Command;

use testkit::process::{Child, require};

use crate::LIMIT;

/// Attaches strace to all threads of a process, and waits until it is attached. strace writes to the file `output`.
#[track_caller]
pub fn attach_strace(process: u32, output: &Path, arguments: impl IntoIterator<Item: AsRef<OsStr>>) -> Child {
    let mut strace = Command::new(require::program("strace"));
    require::ptrace_attach();
    strace.args(["-f", "-p", &process.to_string(), "-o"]).arg(output).args(arguments);
    let mut strace = Child::spawn(&mut strace).expect("strace starts");
    strace.wait_for_lines("attached", 1, LIMIT).expect("strace attaches");
    strace
}
