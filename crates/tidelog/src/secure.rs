//! Creates the certificate of a broker with `--secure`, and the administrator of each broker where clients log in, unless it
//! has them.

use std::error::Error;
use std::path::Path;

use broker::Broker;
use cli::{ca, password};
use config::{BrokerConfig, ListenerSecurity};
use security::ANONYMOUS;

/// The environment variable with the administrator's password.
pub(crate) const PASSWORD: &str = "TIDELOG_ADMIN_PASSWORD";

/// Returns the settings that a secure broker needs but the configuration lacks, each as `key=value`: the broker's
/// certificate, the CA that verifies client certificates, and the secret for access keys. Creates them if necessary.
pub(crate) fn missing_settings(config: &BrokerConfig, host_name: &str) -> Result<Vec<String>, Box<dyn Error>> {
    let all = || config.listeners().iter().map(|listener| &listener.security);
    let mut created = Vec::new();
    if all().filter_map(|security| security.clients.as_ref()).any(|clients| clients.trusted.is_none()) {
        created.push(format!("ssl.truststore.certificates={}", ca::certificate_pem()?));
    }
    if !all().any(|security| security.protocol.has_tls() && security.certificate.is_none()) {
        return Ok(created);
    }
    let advertised = config.listeners().iter().map(|listener| listener.advertised.host.clone());
    let here = ["localhost", "127.0.0.1", "::1", host_name].map(str::to_owned);
    let mut hosts: Vec<String> =
        advertised.chain(config.certificate_hosts()).chain(here).filter(|host| !host.is_empty()).collect();
    hosts.sort();
    hosts.dedup();
    let (chain, key) = ca::issue(&hosts)?;
    created.extend([format!("ssl.keystore.certificate.chain={chain}"), format!("ssl.keystore.key={key}")]);
    if config.access_key_secret().is_none() {
        created.push(format!("access.key.secret={}", ca::derived_secret()?));
    }
    Ok(created)
}

/// The administrator of a cluster where clients log in.
pub(crate) struct Administrator {
    pub(crate) name: String,
    /// The password, if it was given or created now.
    pub(crate) password: Option<String>,
    is_password_new: bool,
}

impl Administrator {
    /// Returns the password if it was created now, so that the user has to be told.
    pub(crate) fn new_password(&self) -> Option<&str> {
        self.password.as_deref().filter(|_| self.is_password_new)
    }
}

/// Returns the administrator's password from the environment.
pub(crate) fn password_from_environment() -> Option<String> {
    std::env::var(PASSWORD).ok().filter(|password| !password.is_empty())
}

/// Returns the name of the administrator: the first user in `super.users`.
pub(crate) fn administrator_name(config: &BrokerConfig) -> Option<String> {
    let users = config.authorizer().map(|authorizer| &authorizer.super_users).into_iter().flatten();
    let mut users = users.filter(|user| *user != ANONYMOUS);
    users.find_map(|user| security::user_of(user)).map(str::to_owned)
}

/// Creates the administrator, the first user in `super.users`, if there is none. A password from the file or the
/// environment replaces the stored one. Without either, a new administrator gets a random password.
///
/// Without `secure`, the settings may come from a Kafka broker whose super users need no stored password: they use
/// client certificates, or are listed in `sasl.jaas.config`. So a random password is generated only if nobody could
/// authenticate otherwise.
pub(crate) async fn administrator(
    config: &BrokerConfig,
    broker: &Broker,
    file: Option<&Path>,
    rabbitmq: Option<&container::RabbitMq>,
) -> Result<Option<Administrator>, Box<dyn Error>> {
    let Some(name) = administrator_name(config) else {
        return match file {
            Some(_) => Err("--admin-password-file: there is no administrator; start with --secure, or set \
                            authorizer.class.name and super.users"
                .into()),
            None => Ok(None),
        };
    };
    let given = match file {
        Some(path) => Some(password::read_file(path)?),
        None => password_from_environment().or_else(|| rabbitmq?.password_of(&name).map(str::to_owned)),
    };
    let is_password_new = given.is_none();
    let password = match given {
        Some(password) => {
            broker.access.set_password(&name, &password).await?;
            Some(password)
        }
        None if !config.is_secure() && !lacks_users(config, broker) => return Ok(None),
        None => {
            let password = admin::random_password();
            broker.access.create_user(&name, &password).await?.then_some(password)
        }
    };
    Ok(Some(Administrator { name, password, is_password_new }))
}

/// Returns true if SCRAM is the only way for the administrator to authenticate, and no user exists yet.
fn lacks_users(config: &BrokerConfig, broker: &Broker) -> bool {
    let all = || config.listeners().iter().map(|listener| &listener.security);
    let lets_in_others = |security: &ListenerSecurity| {
        !security.plain_users.is_empty() || security.clients.is_some() || security.tokens.is_some()
    };
    let anonymous =
        config.authorizer().is_some_and(|authorizer| authorizer.super_users.iter().any(|it| it == ANONYMOUS));
    let has_scram = all().any(|security| security.mechanisms.iter().any(|mechanism| mechanism.starts_with("SCRAM")));
    broker.image().users().next().is_none() && has_scram && !anonymous && !all().any(lets_in_others)
}
