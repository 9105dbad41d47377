//! Checks that this machine has what a test needs: a program, something that `./test.sh` installs, or a privilege.
//!
//! If it does not, the test panics with a line `missing requirement: NAME`. Under `cargo test` that is a failure like any
//! other. `./test.sh` reads the line. It runs the test again with more privileges if it can get them, and otherwise lists
//! the test as not run (`tests/scripts/pool.sh`).

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// Returns the path of a program on the `PATH`.
#[track_caller]
pub fn program(name: &str) -> PathBuf {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let found = std::env::split_paths(&path).map(|directory| directory.join(name)).find(|file| file.is_file());
    let Some(found) = found else { missing(name, "It is not on the PATH.") };
    found
}

/// Returns the directory below `target/tools` into which `./test.sh` has installed a tool, such as `java`.
#[track_caller]
pub fn tool(name: &str) -> PathBuf {
    let repository = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).unwrap_or(Path::new("."));
    let directory = repository.join("target/tools").join(name);
    if !directory.join(".installed").exists() {
        missing(name, "It is not installed in target/tools.");
    }
    directory
}

/// Requires the privileges to mount file systems and to create networks. Root has them, and so has any user inside
/// `unshare -Urmn`.
#[track_caller]
pub fn namespaces() {
    if !can_create_namespaces() {
        missing("namespaces", "This process may not mount file systems or create networks.");
    }
}

/// Requires [`namespaces`], and the privilege to switch to other users. Only the machine's root has both.
#[track_caller]
pub fn root() {
    // The last column is the number of user ids. A user namespace of an ordinary user has one.
    let user_ids = std::fs::read_to_string("/proc/self/uid_map").unwrap_or_default();
    let has_other_users = user_ids.lines().any(|line| line.split_whitespace().last() != Some("1"));
    if !has_other_users || !can_create_namespaces() {
        missing("root", "This process may not create containers that run as another user.");
    }
}

/// Requires the privilege to attach strace to a running process. With Yama, as on Ubuntu, that takes [`namespaces`].
#[track_caller]
pub fn ptrace_attach() {
    if std::fs::read_to_string("/proc/sys/kernel/yama/ptrace_scope").is_ok_and(|scope| scope.trim() != "0") {
        namespaces();
    }
}

/// Ends the test, because the requirement `name` is not met.
#[track_caller]
pub fn missing(name: &str, reason: &str) -> ! {
    panic!("missing requirement: {name}\n{reason} Run the test with ./test.sh, which provides what it can.")
}

#[track_caller]
fn can_create_namespaces() -> bool {
    let mut unshare = Command::new(program("unshare"));
    unshare.args(["--mount", "--net", "true"]).stderr(Stdio::null()).status().is_ok_and(|status| status.success())
}
