//! A folder like a reader's, in which the commands of a page run.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;

use support::{Program, TestBroker, node_modules};
use tempfile::TempDir;
use testkit::process::require;

/// Kafka's scripts, with the classes that they start.
const KAFKA_SCRIPTS: &[(&str, &str)] = &[
    ("kafka-topics.sh", "TopicCommand"),
    ("kafka-console-producer.sh", "ConsoleProducer"),
    ("kafka-console-consumer.sh", "consumer.ConsoleConsumer"),
    ("kafka-consumer-groups.sh", "consumer.group.ConsumerGroupCommand"),
    ("kafka-get-offsets.sh", "GetOffsetShell"),
];

/// A working directory, and a path with all programs that a page expects to be installed.
pub(crate) struct Commands {
    folder: TempDir,
    path: String,
    bootstrap: String,
}

impl Commands {
    /// Installs the wheel and the npm package in the folder.
    pub(crate) fn install_packages(&self) {
        let python = support::packages::install_wheel(self.folder.path());
        write_script(&self.folder.path().join("bin/python"), &format!("exec '{}'", python.display()));
        support::packages::install_npm_package(self.folder.path());
    }

    /// Provides the Kafka clients for Java and Go in the folder.
    pub(crate) fn add_libraries(&self) {
        symlink(require::tool("java").join("client/lib"), self.folder.path().join("libs")).unwrap();
        for file in ["go.mod", "go.sum"] {
            fs::copy(
                Path::new(env!("CARGO_MANIFEST_DIR")).join("clients/go").join(file),
                self.folder.path().join(file),
            )
            .unwrap();
        }
    }

    pub(crate) fn new(broker: &TestBroker) -> Self {
        let folder = tempfile::Builder::new().prefix("tidelog-docs-").tempdir().unwrap();
        let bin = folder.path().join("bin");
        fs::create_dir(&bin).unwrap();
        symlink(testkit::process::binary(), bin.join("tidelog")).unwrap();
        let python = require::tool("python").join("bin/python");
        write_script(&bin.join("python"), &format!("exec '{}'", python.display()));
        let jars = require::tool("java").join("tools/lib");
        for (script, class) in KAFKA_SCRIPTS {
            let java = "exec java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Xmx256m";
            let command = format!("{java} -cp '{}/*' org.apache.kafka.tools.{class}", jars.display());
            write_script(&bin.join(script), &command);
        }
        let path = format!("{}:{}", bin.display(), std::env::var("PATH").unwrap_or_default());
        Commands { folder, path, bootstrap: broker.address() }
    }

    /// Writes a program to the file named in its first line.
    #[track_caller]
    pub(crate) fn write(&self, program: &str) {
        let words = program.lines().next().unwrap_or_default().split([' ', ',']);
        let name = words.into_iter().find(|word| word.contains('.'));
        let name = name.unwrap_or_else(|| panic!("the first line of a program names its file:\n{program}"));
        fs::write(self.folder.path().join(name), program).unwrap();
    }

    /// Runs commands that must succeed, and returns their output.
    #[track_caller]
    pub(crate) fn run(&self, commands: &str, place: &str) -> String {
        let script = format!("cd '{}'\n{commands}", self.folder.path().display());
        let finished = Program::new("bash")
            .args(["-euo", "pipefail", "-c", &script])
            .env("PATH", &self.path)
            .env("NODE_PATH", &node_modules("kafkajs").display().to_string())
            .env("TIDELOG_BOOTSTRAP", &self.bootstrap)
            .finish();
        finished.success().unwrap_or_else(|error| panic!("{place}: {error}")).stdout
    }
}

fn write_script(path: &Path, command: &str) {
    fs::write(path, format!("#!/bin/sh\n{command} \"$@\"\n")).unwrap();
    fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
}
