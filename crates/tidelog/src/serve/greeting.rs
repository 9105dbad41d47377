//! The lines that a broker prints when it has started: its addresses, and commands to try. `tests/cli/greeting.rs` runs
//! these as they are printed.

use std::fmt::{self, Write};
use std::path::Path;

use admin::print_size;
use broker::{QueueProtocol, Running};
use cli::output::count;
use config::{BrokerConfig, Durability, ListenerSecurity, Protocol};
use httpd::HttpPort;

use crate::secure::Administrator;

/// Writes the startup banner. `is_new` is true if there was no data directory before.
pub(super) fn greet(
    out: &mut String,
    config: &BrokerConfig,
    config_file: Option<&Path>,
    running: &Running,
    port: Option<&HttpPort>,
    is_new: bool,
) -> fmt::Result {
    let durability = match config.durability() {
        _ if config.is_ephemeral() => "none (--ephemeral: the data is deleted when the broker stops)",
        Durability::Fsync => "fsync (an acknowledged record is on disk)",
        Durability::Relaxed => "relaxed (an acknowledged record may be lost in a power cut)",
    };
    writeln!(out, "tidelog {}", env!("CARGO_PKG_VERSION"))?;
    if let Some(file) = config_file {
        writeln!(out, "  config      {}", std::path::absolute(file).unwrap_or(file.to_owned()).display())?;
    }
    let dir = std::path::absolute(config.data_dir()).unwrap_or(config.data_dir());
    writeln!(out, "  data        {} ({})", dir.display(), found(config, running, is_new))?;
    writeln!(out, "  durability  {durability}")?;
    for listener in running.broker.listeners() {
        writeln!(out, "  kafka       {}", listener.address())?;
    }
    for url in [QueueProtocol::Amqp, QueueProtocol::AmqpPlaintext].into_iter().filter_map(|it| running.url(it)) {
        writeln!(out, "  amqp        {url}")?;
    }
    if let Some(url) = running.url(QueueProtocol::Redis) {
        writeln!(out, "  redis       {url}")?;
    }
    if let Some(port) = port {
        let what = if config.console_enable() { "open it in a browser" } else { "metrics, health" };
        let scheme = if port.has_tls() { "https" } else { "http" };
        writeln!(out, "  console     {scheme}://{} ({what})", port.address())?;
    }
    // After the console, since scripts take the first HTTP URL for the console's.
    if let Some(url) = running.url(QueueProtocol::Sqs) {
        writeln!(out, "  sqs         {url}")?;
    }
    Ok(())
}

/// Writes the commands to try first.
pub(super) fn suggest(
    out: &mut String,
    config: &BrokerConfig,
    running: &Running,
    administrator: Option<Administrator>,
) -> fmt::Result {
    let none = ListenerSecurity::NONE;
    let security = |name: &str| config.listener(name).map_or(&none, |listener| &listener.security);
    let listeners = running.broker.listeners();
    let is_open = |name: &str| config.authorizer().is_none() && security(name).protocol == Protocol::Plaintext;
    let Some(listener) = listeners.iter().find(|listener| is_open(&listener.name)).or(listeners.first()) else {
        return Ok(());
    };
    let address = listener.address();
    let elsewhere = if address == "localhost:9092" { String::new() } else { format!(" --bootstrap {address}") };
    match administrator {
        Some(administrator) if config.is_secure() => greet_administrator(out, &administrator, &elsewhere),
        administrator if !is_open(&listener.name) => {
            greet_others(out, security(&listener.name), administrator, &elsewhere)
        }
        _ => {
            writeln!(out, "\nTry, in another terminal:")?;
            writeln!(out, "  echo hello | tidelog produce greetings{elsewhere}")?;
            writeln!(out, "  tidelog consume greetings --from-beginning{elsewhere}")
        }
    }
}

/// Summarizes the contents of the data directory. Users who started the broker in the wrong directory, or without its
/// disk, can then see immediately why their topics seem to be gone.
fn found(config: &BrokerConfig, running: &Running, is_new: bool) -> String {
    let (topics, bytes) = running.broker.metrics.stored();
    match i64::try_from(topics).unwrap_or(i64::MAX) {
        _ if is_new => "new, empty".to_owned(),
        0 => "no topics".to_owned(),
        // In a cluster, clients are served before all logs are open.
        topics if config.cluster_config().is_some() => count(topics, "topic"),
        topics => format!("{}, {}", count(topics, "topic"), print_size(i64::try_from(bytes).unwrap_or(i64::MAX))),
    }
}

/// Writes first steps for the administrator of a broker with `--secure`, whose CA the CLI finds automatically.
fn greet_administrator(out: &mut String, administrator: &Administrator, elsewhere: &str) -> fmt::Result {
    let (name, new_password) = (&administrator.name, administrator.new_password());
    writeln!(out, "\nClients connect over TLS and authenticate. The administrator is {name}.")?;
    show_once(out, new_password)?;
    writeln!(out, "\nTry, in another terminal:")?;
    writeln!(out, "  export TIDELOG_USER={name} TIDELOG_PASSWORD={}", new_password.unwrap_or("..."))?;
    writeln!(out, "  tidelog topic create orders{elsewhere}")?;
    writeln!(out, "  tidelog user add shop --produce orders --consume orders --group shop{elsewhere}")
}

/// Writes first steps for manually configured listener security. Only the operator knows the CA and the users, so the
/// suggested command reads them from a properties file, which works with every protocol.
fn greet_others(
    out: &mut String,
    security: &ListenerSecurity,
    administrator: Option<Administrator>,
    elsewhere: &str,
) -> fmt::Result {
    let protocol = match security.protocol {
        Protocol::Plaintext => "PLAINTEXT",
        Protocol::Ssl => "SSL",
        Protocol::SaslPlaintext => "SASL_PLAINTEXT",
        Protocol::SaslSsl => "SASL_SSL",
    };
    if let Some(administrator) = &administrator {
        writeln!(out, "\nThe administrator is {}.", administrator.name)?;
        show_once(out, administrator.new_password())?;
    }
    writeln!(out, "\nTry, in another terminal, with these lines in the file client.properties:")?;
    writeln!(out, "  security.protocol={protocol}")?;
    if let Some(mechanism) = security.mechanisms.iter().find(|mechanism| **mechanism != "OAUTHBEARER") {
        let module = if *mechanism == "PLAIN" { "plain.PlainLoginModule" } else { "scram.ScramLoginModule" };
        let name = administrator.as_ref().map_or("...", |it| &it.name);
        let password = administrator.as_ref().and_then(Administrator::new_password).unwrap_or("...");
        writeln!(out, "  sasl.mechanism={mechanism}")?;
        writeln!(
            out,
            "  sasl.jaas.config=org.apache.kafka.common.security.{module} required username=\"{name}\" \
             password=\"{password}\";"
        )?;
    }
    if security.protocol.has_tls() {
        writeln!(out, "  ssl.truststore.location=...")?;
    }
    writeln!(out, "\n  tidelog topic list --command-config client.properties{elsewhere}")
}

fn show_once(out: &mut String, new_password: Option<&str>) -> fmt::Result {
    if let Some(password) = new_password {
        writeln!(out, "Keep the administrator's password, which is shown only now:\n\n  {password}")?;
    }
    Ok(())
}
