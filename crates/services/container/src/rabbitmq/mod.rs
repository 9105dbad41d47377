//! The configuration that users have written for the image `rabbitmq`.
//!
//! The broker then requires passwords. It creates a super user for itself, who imports the definitions, and as whom the
//! stand-ins for RabbitMQ's tools log in.
//!
//! | module | job |
//! |---|---|
//! | `conf`, `erlang` | reads the variables and the files |
//! | `ports` | listeners and certificates |
//! | `definitions` | the mounted definitions, and the default user |

mod conf;
mod definitions;
mod erlang;
mod ports;
#[cfg(test)]
mod tests;

use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use broker_core::Broker;
use config::{BrokerConfig, Origin};
pub use definitions::Definitions;
use definitions::Initial;
use model::{Random, SystemRandom};
use security::{BROKER_USER_PREFIX, principal_of};

use crate::properties::Properties;

/// The variable that turns this mode on or off.
const SWITCH: &str = "TIDELOG_RABBITMQ";

/// The prefixes of the variables that turn it on. Others, such as `RABBITMQ_HOST`, are usually meant for clients.
const OF_SERVER: [&str; 5] =
    ["RABBITMQ_CONFIG_FILE", "RABBITMQ_DEFAULT_", "RABBITMQ_ERLANG_COOKIE", "RABBITMQ_NODENAME", "RABBITMQ_SERVER_"];

/// The prefixes of the settings that protect something, each with the values that ask for nothing that Tidelog lacks.
const PROTECTIONS: [(&str, &[&str]); 17] = [
    ("RABBITMQ_MANAGEMENT_SSL_", &[]),
    ("RABBITMQ_SSL_", &[]),
    ("auth_backends", &["internal", "rabbit_auth_backend_internal"]),
    ("cluster_formation.classic_config.", &["none", "disc"]),
    ("cluster_formation.peer_discovery_backend", &["classic_config", "rabbit_peer_discovery_classic_config"]),
    ("credential_validator", &[]),
    ("default_limits", &[]),
    ("default_policies", &[]),
    ("default_users", &[]),
    ("definitions.import_backend", &["local_filesystem"]),
    ("management.disable_basic_auth", &["false"]),
    ("management.listener.ssl", &["false"]),
    ("management.ssl.", &[]),
    ("proxy_protocol", &["false"]),
    ("ssl_options.ciphers", &[]),
    ("ssl_options.crl_", &["false"]),
    ("ssl_options.verify_fun", &[]),
];

const LOCAL_GUEST: &str = "loopback_users.guest";

/// The file with the login of the broker's own user. Only the image with the stand-ins has its directory.
const LOGIN_FILE: &str = "run/rabbitmq/client.properties";

/// The part of RabbitMQ's configuration that needs a running broker.
pub struct RabbitMq {
    initial: Initial,
    /// True if RabbitMQ would let `guest` connect only from its own machine.
    forbids_guest: bool,
    password: String,
    login_file: PathBuf,
}

/// Returns true if the container replaces RabbitMQ. Without the switch, the settings of another role have precedence, because
/// all services of a compose file may share their variables.
pub(crate) fn is_wanted(environment: &[(String, String)], root: &Path, is_for_kafka: bool) -> Result<bool, String> {
    let value =
        |name: &str| environment.iter().find(|(it, value)| it == name && !value.is_empty()).map(|it| it.1.as_str());
    let has_variable = environment.iter().any(|(name, _)| OF_SERVER.iter().any(|prefix| name.starts_with(prefix)));
    let has_file = |dir: &Path| conf::files_in(dir).is_ok_and(|files| !files.is_empty());
    let is_configured =
        has_variable || has_file(&root.join(conf::DIRECTORY)) || has_file(&root.join(conf::DIRECTORY).join("conf.d"));
    let own = ["TIDELOG_SECURE", "TIDELOG_AMQP"].into_iter().find(|name| value(name).is_some());
    match value(SWITCH) {
        Some("true") if own.is_some() => Err(format!(
            "RabbitMQ's settings decide on ports, passwords and TLS here: remove {}",
            own.unwrap_or_default()
        )),
        Some("true") => Ok(true),
        Some("false") => Ok(false),
        Some(_) => Err(format!("{SWITCH} must be true or false")),
        None if is_configured && (is_for_kafka || own.is_some()) => {
            tracing::warn!(
                "RabbitMQ's variables, files and users are ignored beside Kafka's listeners, TIDELOG_AMQP or \
                 TIDELOG_SECURE: set {SWITCH} to choose"
            );
            Ok(false)
        }
        None => Ok(is_configured),
    }
}

impl RabbitMq {
    /// Reads the configuration, and adds Tidelog's settings for it to `properties`.
    pub(crate) fn configure(
        properties: &mut Properties,
        environment: &[(String, String)],
        root: &Path,
    ) -> Result<Self, String> {
        let mut conf = conf::read(environment, root)?;
        let is_encrypted = |name: &String| {
            name.ends_with(".encrypted") || conf.get(name).is_some_and(|it| it.starts_with("encrypted:"))
        };
        if let Some(name) = conf.names().into_iter().find(is_encrypted) {
            return Err(format!("Tidelog can't decrypt {name} ({}): give its plain value", conf.origin(&name)));
        }
        let initial = Initial::take(&mut conf, root)?;
        let forbids_guest = conf.get(LOCAL_GUEST) == Some("true");
        check_protections(&mut conf, &initial)?;
        let mut settings = ports::translate(&mut conf, root)?;
        settings.extend([("secure", "true".to_owned()), ("amqp.auto.create.vhosts.enable", "false".to_owned())]);
        settings.extend(conf.take("default_queue_type").map(|(kind, _)| ("amqp.default.queue.type", kind)));
        let (own_dir, base) = (conf.take("mnesia.dir"), conf.take("mnesia.base"));
        settings.extend(
            own_dir
                .or(base)
                .map(|(dir, _)| ("data-dir", crate::inside(root, &dir).join("tidelog").display().to_string())),
        );
        for (name, value) in settings {
            properties.set_default(name, value, Origin::Container);
        }
        if !conf.names().is_empty() {
            tracing::warn!("these parts of RabbitMQ's configuration have no effect: {}", conf.names().join(", "));
        }
        Ok(RabbitMq {
            initial,
            forbids_guest,
            password: hex::encode(SystemRandom.bytes()),
            login_file: root.join(LOGIN_FILE),
        })
    }

    /// Returns the default of `super.users`. Fails if other settings have taken the TLS from a port.
    pub(crate) fn super_users(&self, config: &BrokerConfig) -> Result<String, String> {
        let has_tls = |like: &str| config.listener(like).is_some_and(|it| it.security.protocol.has_tls());
        if config.origin("amqp") == Origin::Container && config.amqp().is_some_and(|port| !has_tls(&port.like)) {
            return Err(format!(
                "listeners.ssl needs a listener with SASL_SSL: add one to {}",
                config.origin("listeners")
            ));
        }
        let own = format!("{BROKER_USER_PREFIX}{}", config.node_id());
        let users = [&*own].into_iter().chain(self.initial.super_user().filter(|name| !name.contains(';')));
        Ok(users.map(principal_of).collect::<Vec<_>>().join(";"))
    }

    /// Returns the password of a user, if it is the broker's own.
    pub fn password_of(&self, user: &str) -> Option<&str> {
        user.starts_with(BROKER_USER_PREFIX).then_some(&self.password)
    }

    /// Returns the definitions to import at this start.
    ///
    /// # Errors
    /// The volume has a user `guest` who must not connect from other machines.
    pub fn definitions(&self, broker: &Broker) -> Result<Vec<Definitions>, String> {
        let image = broker.image();
        if self.forbids_guest && image.user("guest").is_some() {
            return Err(format!(
                "Tidelog can't honour {LOCAL_GUEST}, and the volume has that user: set it to false, and delete guest"
            ));
        }
        Ok(self.initial.files(image.users().any(|(name, _)| !name.starts_with(BROKER_USER_PREFIX))))
    }

    /// Completes the start after the import. Writes the file with which the stand-ins reach this broker, if the image has them.
    ///
    /// # Errors
    /// The file can't be written.
    pub fn finish_start(
        &self,
        broker: &Broker,
        addresses: &serde_json::Value,
        user: &str,
        password: &str,
    ) -> Result<(), String> {
        self.initial.warn_of_guests(broker);
        if !self.login_file.parent().is_some_and(Path::exists) {
            return Ok(());
        }
        let [bootstrap, http] =
            ["bootstrap_servers", "http_url"].map(|key| addresses[key].as_str().unwrap_or_default());
        let text = format!(
            "bootstrap.servers={bootstrap}\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\nsasl.username={user}\n\
             sasl.password={password}\nhttp.url={http}\npid={}\n",
            std::process::id()
        );
        let unfinished = self.login_file.with_extension("unfinished");
        let file = std::fs::File::options().write(true).create(true).truncate(true).mode(0o600).open(&unfinished);
        let written = file
            .and_then(|mut file| file.write_all(text.as_bytes()))
            .and_then(|()| std::fs::rename(&unfinished, &self.login_file));
        written.map_err(|error| format!("cannot write {}: {error}", self.login_file.display()))
    }
}

/// Fails if the broker would be less protected than RabbitMQ. Removes the settings that ask for what Tidelog does anyway.
fn check_protections(conf: &mut Properties, initial: &Initial) -> Result<(), String> {
    let mechanisms: Vec<String> = conf.names().into_iter().filter(|name| name.starts_with("auth_mechanisms")).collect();
    let has_passwords = mechanisms.iter().any(|name| conf.get(name).is_some_and(|it| it.ends_with("PLAIN")));
    for name in conf.names() {
        let value = conf.get(&name).unwrap_or_default();
        let is_honoured = match PROTECTIONS.iter().find(|(prefix, _)| name.starts_with(prefix)) {
            Some((_, harmless)) => harmless.contains(&value),
            None if name.starts_with("loopback_users") => {
                value != "true" || (name == LOCAL_GUEST && !initial.has_user("guest"))
            }
            None if mechanisms.contains(&name) && (!has_passwords || value.ends_with("PLAIN")) => has_passwords,
            None => continue,
        };
        if !is_honoured {
            let fix =
                if name.starts_with("loopback_users") { "set it to false, or remove that user" } else { "remove it" };
            return Err(format!(
                "Tidelog can't honour {name} ({}), and does not start without that protection: {fix}",
                conf.origin(&name)
            ));
        }
        conf.take(&name);
    }
    Ok(())
}
