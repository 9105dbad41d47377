//! ElasticMQ, an SQS in memory, which `./test.sh` installs.

use std::process::Command;
use std::time::Duration;

use super::{Child, ProcessError, require};

const START_LIMIT: Duration = Duration::from_secs(120);

/// Starts ElasticMQ on a loopback port, and waits until it is ready.
///
/// # Errors
/// It does not start.
pub fn start_elasticmq(port: u16) -> Result<Child, ProcessError> {
    let mut command = Command::new(require::program("java"));
    command.arg("-cp").arg(require::tool("java").join("elasticmq/lib/*")).arg(format!("-Drest-sqs.bind-port={port}"));
    command.args(["-Drest-sqs.bind-hostname=127.0.0.1", "-Dnode-address.host=*", "-Drest-stats.enabled=false"]);
    let mut server = Child::spawn(command.arg("org.elasticmq.server.Main"))?;
    server.wait_for_lines("started in", 1, START_LIMIT)?;
    Ok(server)
}
