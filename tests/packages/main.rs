//! The packages of `deploy/package.sh` and the image of `deploy/image.sh`, installed in the same way as users do it, with a broker started from each.
//!
//! `./test.sh` builds the packages and the images first.
//!
//! | module | job |
//! |---|---|
//! | `image` | the files and names of the images |
//! | `compose` | the images with the variables and commands that users have written for Kafka's |
//! | `testcontainers` | the image with the start scripts of Testcontainers' Kafka modules |
//! | `engine` | runs an unpacked image in namespaces, in place of a container engine |
#![expect(clippy::unwrap_used, reason = "a step that fails is the test's failure")]

mod compose;
mod engine;
mod image;
mod testcontainers;

use std::path::{Path, PathBuf};
use std::time::Duration;

use support::{LIMIT, Program};
use tempfile::TempDir;
use testkit::process::{Broker, require};

/// The timeout for compiling Tidelog, or for booting a system, on a slow machine.
const LONG: Duration = Duration::from_secs(1200);

#[test]
fn the_debian_package_is_a_service_that_systemd_starts_and_restarts() {
    require::program("dh");
    require::program("systemd-nspawn");
    require::root();
    let script = here().join("packages/debian.sh");
    let booting = Program::new(here().join("packages/boot.sh")).arg(packages()).arg(script).spawn();
    let printed = booting.finish(LONG).unwrap().success().unwrap().stdout;
    assert!(printed.ends_with("\nbefore the restart\nafter it\n"), "{printed}");
}

#[test]
fn the_wheel_puts_the_broker_on_the_path() {
    let python = require::tool("python").join("bin/python");
    let environment = TempDir::new().unwrap();
    Program::new(python).args(["-m", "venv"]).arg(environment.path()).run();
    let pip = environment.path().join("bin/pip");
    Program::new(pip).args(["install", "--quiet", "--no-index"]).arg(package("whl")).run();
    serves(&environment.path().join("bin/tidelog"));
}

#[test]
fn one_command_installs_it_from_a_web_server() {
    require::program("curl");
    let mut server = Program::new("python3")
        .args(["-u", "-m", "http.server", "0", "--bind", "127.0.0.1", "-d"])
        .arg(packages())
        .spawn();
    let port = |line: &str| Some(line.split_once("port ")?.1.split_whitespace().next()?.to_owned());
    let port = server.wait_for_line("its port", LIMIT, port).unwrap();
    let (address, prefix) = (format!("http://127.0.0.1:{port}"), TempDir::new().unwrap());
    let command = format!("curl -fsSL {address}/install.sh | sh -s {address}");
    let install = || Program::new("sh").args(["-c", &command]).env("PREFIX", &prefix.path().display().to_string());
    assert!(install().run().starts_with("tidelog 0."));
    serves(&prefix.path().join("bin/tidelog"));
    assert!(install().run().starts_with("tidelog 0."), "a newer one takes its place");
}

#[test]
fn cargo_installs_it_from_a_clone() {
    let root = TempDir::new().unwrap();
    // Nothing is compiled, because the build directory has this build.
    let installing = Program::new("cargo")
        .args([
            "install",
            "--quiet",
            "--locked",
            "--no-track",
            "--profile",
            "test",
            "--features",
            "as-in-tests",
            "--path",
        ])
        .arg(here().with_file_name("crates/tidelog"))
        .arg("--target-dir")
        .arg(target())
        .arg("--root")
        .arg(root.path());
    installing.spawn().finish(LONG).unwrap().success().unwrap();
    serves(&root.path().join("bin/tidelog"));
}

/// Starts a broker from an installed binary. The same binary then writes a record, and reads it.
#[track_caller]
fn serves(binary: &Path) {
    let broker = Broker::launch().binary(binary).start().unwrap();
    let tidelog = || Program::new(binary).env("TIDELOG_BOOTSTRAP", &broker.address());
    tidelog().args(["produce", "greetings"]).input("hello\n").run();
    assert_eq!(tidelog().args(["consume", "greetings", "--from-beginning", "--count", "1"]).run(), "hello\n");
}

fn here() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// Returns cargo's build directory. The path of this program is <target>/<profile>/deps/<name>.
fn target() -> PathBuf {
    std::env::current_exe().unwrap().ancestors().nth(3).unwrap().to_owned()
}

fn packages() -> PathBuf {
    target().join("packages")
}

/// Returns the only package with this ending.
fn package(ending: &str) -> PathBuf {
    let entries = packages().read_dir().unwrap_or_else(|err| panic!("no packages ({err}): run deploy/package.sh"));
    let mut found =
        entries.map(|entry| entry.unwrap().path()).filter(|path| path.extension().is_some_and(|e| e == ending));
    let package =
        found.next().unwrap_or_else(|| panic!("no .{ending} in {}: run deploy/package.sh", packages().display()));
    assert_eq!(found.next(), None, "more than one .{ending}");
    package
}
