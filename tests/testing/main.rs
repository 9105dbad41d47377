//! Tidelog as the broker of other people's tests.
//!
//! | module | job |
//! |---|---|
//! | `ephemeral` | `serve --ephemeral`, its reset and its advertised address |
//! | `setup` | `apply`, `export` and `--if-exists` |
//! | `fixtures` | the wheel and the npm package, with the suites in `python/` and `../clients/testing` |

mod ephemeral;
mod fixtures;
mod setup;

use std::path::Path;
use std::time::{Duration, Instant};

use serde_json::Value;
use support::{LIMIT, Program};
use testkit::process::{Child, binary};

/// A broker with `--ephemeral`.
struct Ephemeral {
    process: Child,
    addresses: Value,
}

impl Ephemeral {
    fn start(flags: &[&str]) -> Self {
        Self::of(Program::new(binary()).args(["serve", "--ephemeral", "--json"]).args(flags))
    }

    fn of(program: Program) -> Self {
        let mut process = program.spawn();
        let addresses = process.wait_for_line("the addresses", LIMIT, |line| serde_json::from_str(line).ok()).unwrap();
        Ephemeral { process, addresses }
    }

    fn address(&self, key: &str) -> &str {
        self.addresses[key].as_str().unwrap()
    }

    fn tidelog(&self, line: &str) -> Program {
        tidelog(self.address("bootstrap_servers"), line)
    }
}

impl Drop for Ephemeral {
    fn drop(&mut self) {
        self.process.terminate(LIMIT).ok(); // a kill would leave its directory
    }
}

fn tidelog(bootstrap: &str, line: &str) -> Program {
    Program::new(binary()).env("TIDELOG_BOOTSTRAP", bootstrap).args(line.split(' '))
}

/// Returns the error message of a program that must fail.
#[track_caller]
fn error_of(program: Program) -> String {
    let finished = program.finish();
    assert!(!finished.status.success(), "{}", finished.stdout);
    finished.stderr
}

/// Waits until a folder is empty, and no process has it in its command line or its environment.
#[track_caller]
fn wait_until_abandoned(folder: &Path) {
    let mentions = |process: std::fs::DirEntry| {
        let text = ["cmdline", "environ"].map(|file| std::fs::read(process.path().join(file)).unwrap_or_default());
        String::from_utf8_lossy(&text.concat()).contains(folder.to_str().unwrap())
    };
    let deadline = Instant::now() + LIMIT;
    while folder.read_dir().unwrap().next().is_some() || std::fs::read_dir("/proc").unwrap().flatten().any(mentions) {
        assert!(Instant::now() < deadline, "a file or a process is left in {}", folder.display());
        std::thread::sleep(Duration::from_millis(20));
    }
}
