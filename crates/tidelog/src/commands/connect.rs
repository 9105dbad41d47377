//! The connection to a cluster, for every command that needs one.

use std::error::Error;
use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::time::Duration;

use clap::Args;
use client::{Client, Options};
use config::{DEFAULT_PORT, Property, parse_properties};
use mirror_api::Source;
use model::{HostPort, InvalidAddress};

use crate::commands::Failure;
use crate::commands::login::{LoginAndTls, LoginArgs, LoginProperties, environment};
use crate::text;

/// The environment variable with the addresses of brokers. clap does not read it, because a file of settings wins over
/// it.
const BOOTSTRAP: &str = "TIDELOG_BOOTSTRAP";

/// Arguments of every command that talks to a broker.
#[derive(Args, Default)]
pub(crate) struct Connect {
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
pub(crate) struct ConnectionSettings {
    /// Addresses of brokers, separated by commas.
    pub(crate) bootstrap: String,
    /// The file with the CA of the brokers' certificates. `None` without TLS, and for public CAs.
    pub(crate) ca_file: Option<PathBuf>,
    /// True if the file of settings has `isolation.level=read_committed`.
    pub(crate) reads_committed: bool,
}

impl Connect {
    /// Returns true if the command line has a timeout.
    pub(crate) fn has_timeout(&self) -> bool {
        self.timeout.is_some()
    }

    /// Runs `work` with a client of the cluster.
    pub(crate) fn run<F>(&self, work: impl FnOnce(Client) -> F) -> Result<(), Box<dyn Error>>
    where
        F: Future<Output = Result<(), Failure>>,
    {
        self.run_at(|client, _| work(client))
    }

    /// Does the same as [`run`](Self::run), and passes the settings of the connection to `work`.
    pub(crate) fn run_at<F>(&self, work: impl FnOnce(Client, ConnectionSettings) -> F) -> Result<(), Box<dyn Error>>
    where
        F: Future<Output = Result<(), Failure>>,
    {
        let (client, settings) = self.client()?;
        let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
        let result = runtime.block_on(work(client, settings));
        // A pending read of standard input must not delay the exit.
        runtime.shutdown_background();
        result.map_err(|err| err as Box<dyn Error>)
    }

    /// Creates a client. The order of precedence is arguments, properties file, environment, defaults.
    fn client(&self) -> Result<(Client, ConnectionSettings), String> {
        let file = self.command_config.as_deref().map(ClientProperties::read).transpose()?.unwrap_or_default();
        let addresses = match self.bootstrap.clone().or(file.bootstrap) {
            Some(given) => given,
            None => bootstrap_of_environment()?,
        };
        let LoginAndTls { login, tls, ca_file } = self.login.login_and_tls(file.login)?;
        let defaults = Options::default();
        let options = Options {
            timeout: self.timeout.or(file.timeout).unwrap_or(defaults.timeout),
            client_id: file.client_id.unwrap_or(defaults.client_id),
            login,
            tls,
            ..defaults
        };
        let bootstrap = addresses.to_string();
        Ok((
            Client::new(addresses.0, options),
            ConnectionSettings { bootstrap, ca_file, reads_committed: file.reads_committed },
        ))
    }
}

/// Returns the connection to a mirror's source. The environment is ignored, because it describes the cluster itself.
pub(crate) fn read_source(bootstrap: Option<&str>, file: Option<&Path>) -> Result<Source, String> {
    let file = file.map(ClientProperties::read).transpose()?.unwrap_or_default();
    let given = bootstrap.map(str::parse).transpose().map_err(|err: InvalidAddress| err.to_string())?;
    let bootstrap = given.or(file.bootstrap).ok_or("the source has no address; add --source HOST:PORT")?;
    let (login, tls) = (file.login.source_login()?, file.login.source_tls()?);
    Ok(Source { bootstrap: bootstrap.to_string(), login, tls })
}

/// Returns the addresses in the environment, or the default.
fn bootstrap_of_environment() -> Result<Bootstrap, String> {
    match environment(BOOTSTRAP) {
        Some(text) => text.parse().map_err(|err: InvalidAddress| format!("{BOOTSTRAP}: {err}")),
        None => Ok(Bootstrap(vec![HostPort { host: "localhost".to_owned(), port: DEFAULT_PORT }])),
    }
}

/// The settings of a Kafka client that a command uses.
#[derive(Default)]
struct ClientProperties {
    bootstrap: Option<Bootstrap>,
    client_id: Option<String>,
    timeout: Option<Duration>,
    reads_committed: bool,
    login: LoginProperties,
}

impl ClientProperties {
    fn read(path: &Path) -> Result<Self, String> {
        let text = text::read_properties(path).map_err(|err| format!("cannot read {}: {err}", path.display()))?;
        let mut found = ClientProperties::default();
        for Property { line, key, value } in parse_properties(&text) {
            let bad = |err: String| format!("{}:{line}: {key} = {value}: {err}", path.display());
            match key.as_str() {
                "bootstrap.servers" => {
                    found.bootstrap = Some(value.parse().map_err(|err: InvalidAddress| bad(err.to_string()))?)
                }
                "client.id" => found.client_id = Some(value),
                "default.api.timeout.ms" => {
                    let ms = value.parse().map_err(|_| bad("must be a number of milliseconds".to_owned()))?;
                    found.timeout = Some(Duration::from_millis(ms));
                }
                "isolation.level" => {
                    found.reads_committed = match value.as_str() {
                        "read_committed" => true,
                        "read_uncommitted" => false,
                        _ => return Err(bad("must be read_committed or read_uncommitted".to_owned())),
                    }
                }
                // This ignores settings unrelated to authentication, such as those of serializers.
                _ => found.login.read(&key, &value).map_err(|err| match key.as_str() {
                    // These values are secret, so no message shows them.
                    "sasl.jaas.config" | "ssl.keystore.key" => format!("{}:{line}: {key}: {err}", path.display()),
                    _ => bad(err),
                })?,
            }
        }
        Ok(found)
    }
}
