//! The `tidelog` command line, as the administrator of a cluster with the chart's default security.

use std::io::Write;

use serde_json::Value;
use support::Program;
use tempfile::NamedTempFile;
use testkit::process::binary;

use crate::control_plane::wait_for;
use crate::pod::{list, secret};

/// The credentials in the chart's Secret.
pub(crate) struct Admin {
    pub(crate) password: String,
    ca: NamedTempFile,
}

impl Admin {
    pub(crate) fn from_secret() -> Self {
        let mut secret = secret("tidelog");
        let mut ca = NamedTempFile::new().unwrap();
        ca.write_all(&secret["authority.pem"]).unwrap();
        Admin { password: String::from_utf8(secret.remove("password").unwrap()).unwrap(), ca }
    }

    /// Returns a command that connects to the service for clients.
    pub(crate) fn tidelog(&self, arguments: &str) -> Program {
        let program = Program::new(binary()).args(arguments.split(' ')).args(["--user", "admin", "--ca"]);
        let program = program.arg(self.ca.path()).env("TIDELOG_PASSWORD", &self.password);
        program.env("TIDELOG_BOOTSTRAP", "tidelog.default.svc:9092")
    }

    /// Creates an access key, and gives it to a client of SQS.
    pub(crate) fn with_access_key(&self, client: Program) -> Program {
        let keys: Value = serde_json::from_str(&self.tidelog("user key add admin --output json").run()).unwrap();
        let [id, secret] = ["id", "secret"].map(|part| keys[0][part].as_str().unwrap());
        let client = client.env("AWS_ACCESS_KEY_ID", id).env("AWS_SECRET_ACCESS_KEY", secret);
        client.env("AWS_CA_BUNDLE", self.ca.path().to_str().unwrap()).env("AWS_EC2_METADATA_DISABLED", "true")
    }
}

/// Waits until `tidelog cluster status` lists exactly the brokers from 0 to `count - 1`, each with replicas, and no problem.
#[track_caller]
pub(crate) fn wait_until_healthy(count: u64, tidelog: impl Fn(&str) -> Program) {
    wait_for(&format!("a healthy cluster of {count} brokers"), || {
        let ended = tidelog("cluster status --output json").finish();
        let status: Value = serde_json::from_str(&ended.stdout).map_err(|_| ended.stderr)?;
        let brokers = list(&status["brokers"]);
        let is_healthy = brokers.iter().map(|broker| broker["broker"].as_u64().unwrap()).eq(0..count)
            && brokers.iter().all(|broker| broker["carries"].as_u64() > Some(0))
            && list(&status["problems"]).is_empty();
        if is_healthy { Ok(()) } else { Err(status.to_string()) }
    });
}
