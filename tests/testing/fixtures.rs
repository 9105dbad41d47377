//! The wheel and the npm package, each installed in an empty folder.

use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

use support::packages::{install_npm_package, install_wheel};
use support::{LIMIT, Program, lint_javascript, lint_python, node_modules, repository};
use tempfile::TempDir;
use testkit::process::require;

use crate::wait_until_abandoned;

/// Returns a project with the files of the tests, and the folder for its brokers' directories.
fn project(files: &[&str]) -> (TempDir, TempDir) {
    let folder = TempDir::new().unwrap();
    for file in files.iter().map(|file| repository().join("tests").join(file)) {
        std::fs::copy(&file, folder.path().join(file.file_name().unwrap())).unwrap();
    }
    (folder, TempDir::new().unwrap())
}

/// Runs a script that prints `ready` with a cluster in which one broker is killed and one is frozen. Then kills its process group.
fn leaves_nothing_when_killed(mut script: Command, folder: &Path, temp: &Path) {
    script.process_group(0).current_dir(folder).env("TMPDIR", temp);
    let mut script = Program::from(script).spawn();
    script.wait_for_lines("ready", 1, LIMIT).unwrap();
    assert_eq!(temp.read_dir().unwrap().count(), 1);
    Program::new("kill").args(["-KILL", "--", &format!("-{}", script.id())]).run();
    wait_until_abandoned(temp);
}

#[test]
fn a_pytest_suite_runs_in_parallel_and_leaves_nothing() {
    let (folder, temp) = project(&["testing/python/test_fixture.py", "testing/setup.yaml"]);
    let python = install_wheel(folder.path());
    let pytest = Program::new(&python).args(["-m", "pytest", "-q", "--tb=short", "-n", "2", "--basetemp=base"]);
    pytest.in_dir(folder.path()).env("TMPDIR", temp.path().to_str().unwrap()).env("TIDELOG_UNKNOWN", "1").run();
    wait_until_abandoned(temp.path());

    let mut script = Command::new(python);
    script.args([
        "-uc",
        "import signal, tidelog; b = tidelog.Broker(nodes=3); b.kill(1); b.pause(2); print('ready'); signal.pause()",
    ]);
    leaves_nothing_when_killed(script, folder.path(), temp.path());
}

#[test]
fn a_node_suite_runs_in_parallel_and_leaves_nothing() {
    let (folder, temp) = project(&["clients/testing/fixture.test.mjs", "testing/setup.yaml"]);
    install_npm_package(folder.path());
    let in_project = |program: Program| program.in_dir(folder.path()).env("TMPDIR", temp.path().to_str().unwrap());
    in_project(Program::new("node")).args(["--test", "fixture.test.mjs"]).run();
    assert!(
        in_project(Program::new(folder.path().join("node_modules/.bin/tidelog")))
            .arg("--version")
            .run()
            .starts_with("tidelog 0.")
    );
    // A broker that is never closed does not keep Node.js running.
    in_project(Program::new("node")).args(["-e", "require('tidelog').start()"]).run();
    wait_until_abandoned(temp.path());

    let mut script = Command::new("node");
    let steps = "await b.kill(1); await b.pause(2); console.log('ready'); setInterval(() => {}, 1000)";
    script.args(["-e", &format!("require('tidelog').start({{ nodes: 3 }}).then(async (b) => {{ {steps} }})")]);
    leaves_nothing_when_killed(script, folder.path(), temp.path());
}

#[test]
fn the_packages_pass_their_type_checkers_and_linters() {
    ["deploy/python", "tests/testing/python"].into_iter().for_each(lint_python);
    ["deploy/npm", "tests/clients/testing"].into_iter().for_each(|folder| lint_javascript("testing", folder));
    let mypy = Program::new(require::tool("python").join("bin/mypy")).args(["--strict", "--cache-dir=/dev/null"]);
    mypy.arg("deploy/python/tidelog").in_dir(repository()).run();
    let libraries = node_modules("testing");
    let flags = "--noEmit --strict --allowJs --checkJs --module nodenext --types node --typeRoots";
    let tsc = Program::new(libraries.join(".bin/tsc")).args(flags.split(' ')).arg(libraries.join("@types"));
    tsc.args(["index.js", "cli.js", "types.d.ts"]).in_dir(&repository().join("deploy/npm")).run();
}
