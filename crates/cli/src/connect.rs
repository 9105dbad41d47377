//! The connection to a cluster, for every command that needs one.

use std::error::Error;
use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::time::Duration;

use clap::Args;
use client::{Client, ClientError, Options};
use config::{ClientFile, DEFAULT_PORT};
use mirror_api::Source;
use model::{HostPort, InvalidAddress};

use crate::Failure;
use crate::login::{LoginArgs, environment, known_authorities, read_file};

/// The environment variable with the addresses of brokers. clap does not read it, because a file of settings wins over
/// it.
const BOOTSTRAP: &str = "TIDELOG_BOOTSTRAP";

/// Arguments of every command that talks to a broker.
#[derive(Args, Default)]
pub struct Connect {
    /// Address of any broker of the cluster, or several separated by commas [default: localhost:9092] [env: TIDELOG_BOOTSTRAP]
    #[arg(long, value_name = "HOST:PORT")]
    bootstrap: Option<Bootstrap>,
    /// Timeout for retries, for example while a broker restarts [default: 30s]
    #[arg(long, value_name = "DURATION", value_parser = admin::parse_duration)]
    timeout: Option<Duration>,
    /// File with Kafka client settings: bootstrap servers, credentials, truststore, client.id, default.api.timeout.ms
    #[arg(long, value_name = "FILE")]
    command_config: Option<PathBuf>,
    #[command(flatten)]
    login: LoginArgs,
}

#[derive(Clone)]
struct Bootstrap(Vec<HostPort>);

impl FromStr for Bootstrap {
    type Err = InvalidAddress;

    fn from_str(text: &str) -> Result<Self, InvalidAddress> {
        HostPort::parse_list(text).map(Bootstrap)
    }
}

impl fmt::Display for Bootstrap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.iter().map(HostPort::to_string).collect::<Vec<_>>().join(","))
    }
}

/// Settings of the connection that a command may need beside the client.
pub struct ConnectionSettings {
    /// Addresses of brokers, separated by commas.
    pub bootstrap: String,
    /// The file with the CA of the brokers' certificates. `None` without TLS, and for public CAs.
    pub ca_file: Option<PathBuf>,
    /// True if the file of settings has `isolation.level=read_committed`.
    pub reads_committed: bool,
}

impl Connect {
    /// Returns true if the command line has a timeout.
    pub fn has_timeout(&self) -> bool {
        self.timeout.is_some()
    }

    /// Runs `work` with a client of the cluster.
    pub fn run<F>(&self, work: impl FnOnce(Client) -> F) -> Result<(), Box<dyn Error>>
    where
        F: Future<Output = Result<(), Failure>>,
    {
        self.run_at(|client, _| work(client))
    }

    /// Does the same as [`run`](Self::run), and passes the settings of the connection to `work`.
    pub fn run_at<F>(&self, work: impl FnOnce(Client, ConnectionSettings) -> F) -> Result<(), Box<dyn Error>>
    where
        F: Future<Output = Result<(), Failure>>,
    {
        let (client, settings) = self.client()?;
        let is_default = self.bootstrap.is_none() && settings.bootstrap == format!("localhost:{DEFAULT_PORT}");
        let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
        let result = runtime.block_on(work(client, settings));
        // A pending read of standard input must not delay the exit.
        runtime.shutdown_background();
        result.map_err(|err| match err.downcast_ref() {
            Some(ClientError::Unreachable { .. }) if is_default => {
                format!("{err}, or name another with --bootstrap").into()
            }
            _ => err as Box<dyn Error>,
        })
    }

    /// Creates a client. The order of precedence is arguments, properties file, environment, defaults.
    fn client(&self) -> Result<(Client, ConnectionSettings), String> {
        let file = read_client_file(self.command_config.as_deref())?;
        let addresses = match self.bootstrap.clone().or(file.bootstrap.clone().map(Bootstrap)) {
            Some(given) => given,
            None => bootstrap_of_environment()?,
        };
        let (options, ca_file) = self.login.options(&file, &addresses.0)?;
        let options = Options {
            timeout: self.timeout.or(file.timeout).unwrap_or(options.timeout),
            client_id: file.value("client.id").map_or(options.client_id, str::to_owned),
            ..options
        };
        let bootstrap = addresses.to_string();
        Ok((
            Client::new(addresses.0, options),
            ConnectionSettings { bootstrap, ca_file, reads_committed: file.reads_committed },
        ))
    }
}

/// Returns the connection to a mirror's source. Its address is `given`, or that in the file, or `stored`. The environment
/// is ignored, because it describes the cluster itself.
pub fn read_source(given: Option<&str>, file: Option<&Path>, stored: Option<&str>) -> Result<Source, String> {
    let file = read_client_file(file)?;
    let bootstrap = match (given, &file.bootstrap) {
        (None, Some(in_file)) => in_file.clone(),
        _ => {
            let list = given.or(stored).ok_or("the source has no address; add --source HOST:PORT")?;
            HostPort::parse_list(list).map_err(|err| err.to_string())?
        }
    };
    mirror::source_of_file(&file, &bootstrap, &read_file, &known_authorities)
}

/// Returns the addresses in the environment, or the default.
fn bootstrap_of_environment() -> Result<Bootstrap, String> {
    match environment(BOOTSTRAP) {
        Some(text) => text.parse().map_err(|err: InvalidAddress| format!("{BOOTSTRAP}: {err}")),
        None => Ok(Bootstrap(vec![HostPort { host: "localhost".to_owned(), port: DEFAULT_PORT }])),
    }
}

/// Reads the properties file of a client. Without a file, there are no settings.
pub fn read_client_file(path: Option<&Path>) -> Result<ClientFile, String> {
    let Some(path) = path else { return Ok(ClientFile::default()) };
    let text = text_file::read_properties(path).map_err(|err| format!("cannot read {}: {err}", path.display()))?;
    ClientFile::parse(&text).map_err(|err| format!("{}:{err}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_default_address_gets_a_hint_at_bootstrap() {
        let said = |bootstrap: Option<&str>| {
            let connect = Connect { bootstrap: bootstrap.map(|it| it.parse().unwrap()), ..Connect::default() };
            let error = ClientError::Unreachable { addresses: Vec::new(), reason: client::NoConnection::Rejected };
            connect.run(|_| async { Err(error.into()) }).unwrap_err().to_string()
        };
        assert!(said(None).ends_with(", or name another with --bootstrap"), "{}", said(None));
        assert!(!said(Some("localhost:9092")).contains("--bootstrap"));
    }
}
