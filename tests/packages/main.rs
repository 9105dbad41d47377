//! The packages of `deploy/package.sh` and the image of `deploy/image.sh`, installed in the same way as users do it, with a broker started from each.
//!
//! `./test.sh` builds the packages and the images first.
//!
//! | module | job |
//! |---|---|
//! | `image` | the files and names of the images |
//! | `compose` | the images with the variables and commands that users have written for Kafka's |
//! | `rabbitmq` | the images with the variables, files and commands for RabbitMQ's |
//! | `testcontainers` | the image with the start scripts of Testcontainers' Kafka modules |
//! | `release` | the licences in each package, and the release workflow |
//! | `engine` | runs an unpacked image in namespaces, in place of a container engine |

mod compose;
mod engine;
mod image;
mod rabbitmq;
mod release;
mod testcontainers;

use std::path::{Path, PathBuf};
use std::time::Duration;

use support::packages::{install_wheel, target};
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
    let folder = TempDir::new().unwrap();
    let python = install_wheel(folder.path());
    serves(&python.with_file_name("tidelog"));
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
    let install = || Program::new("sh").args(["-c", &command]).env("PREFIX", ".").in_dir(prefix.path());
    std::fs::create_dir(prefix.path().join("dotfiles")).unwrap();
    std::os::unix::fs::symlink("dotfiles", prefix.path().join("bin")).unwrap();
    assert!(install().run().starts_with("tidelog 0."));
    serves(&prefix.path().join("dotfiles/tidelog"));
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

fn packages() -> PathBuf {
    target().join("packages")
}
