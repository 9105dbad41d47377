//! The security of listeners: protocols, certificates, logins, and who may do what.

use std::collections::BTreeMap;
use std::path::PathBuf;

use security::{NameRules, StorePasswords};

use crate::error::ConfigError;
use crate::jaas::parse_jaas;
use crate::layers::Layers;
use crate::tls::CipherSuites;
use crate::tokens::TokenConfig;

/// The only value that `authorizer.class.name` may have besides none: Kafka's class of this name.
const STANDARD_AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";

/// The SASL mechanisms that clients may log in with.
pub const MECHANISMS: [&str; 4] = ["SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN", BEARER];

/// The mechanism for signed tokens.
const BEARER: &str = "OAUTHBEARER";

/// Settings that have other defaults with `secure=true`.
pub(crate) const SECURE_DEFAULTS: [(&str, &str); 6] = [
    ("authorizer.class.name", STANDARD_AUTHORIZER),
    ("cluster.ssl.enable", "true"),
    ("listeners", "SASL_SSL://localhost:9092"),
    ("sasl.enabled.mechanisms", "SCRAM-SHA-512,SCRAM-SHA-256"),
    // The common name is the user, so that the same rules count for a password and for a certificate.
    ("ssl.principal.mapping.rules", "RULE:CN=([^,+]+)([,+].*)?/$1/,DEFAULT"),
    ("super.users", ADMINISTRATOR),
];

/// The principal that may do everything with `secure=true`.
const ADMINISTRATOR: &str = "User:admin";

/// The protocol of a listener.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    /// Neither encrypted nor with a login.
    Plaintext,
    /// Encrypted.
    Ssl,
    /// With a login.
    SaslPlaintext,
    /// Encrypted, and with a login.
    SaslSsl,
}

impl Protocol {
    /// Returns the protocol with Kafka's name, in any case.
    pub fn from_name(name: &str) -> Option<Protocol> {
        Some(match name.to_uppercase().as_str() {
            "PLAINTEXT" => Protocol::Plaintext,
            "SSL" => Protocol::Ssl,
            "SASL_PLAINTEXT" => Protocol::SaslPlaintext,
            "SASL_SSL" => Protocol::SaslSsl,
            _ => return None,
        })
    }

    /// Returns true if the connection is encrypted.
    pub fn has_tls(self) -> bool {
        matches!(self, Protocol::Ssl | Protocol::SaslSsl)
    }

    /// Returns true if clients must log in.
    pub fn has_login(self) -> bool {
        matches!(self, Protocol::SaslPlaintext | Protocol::SaslSsl)
    }
}

/// The source of a certificate or a key.
#[derive(Clone, PartialEq, Eq)]
pub enum Pem {
    /// A file, in the format PEM, PKCS12 or JKS.
    File(PathBuf),
    /// The text itself in PEM format, with the name of its setting.
    Text(&'static str, String),
}

/// Prints no key.
impl std::fmt::Debug for Pem {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Pem::File(path) => write!(f, "{}", path.display()),
            Pem::Text(setting, _) => f.write_str(setting),
        }
    }
}

/// A broker's certificate, with the intermediate ones, and its private key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Certificate {
    /// The certificates.
    pub chain: Pem,
    /// The private key.
    pub key: Pem,
    /// The passwords of both.
    pub passwords: StorePasswords,
}

/// The security of one listener.
#[derive(Clone, PartialEq, Eq)]
pub struct ListenerSecurity {
    /// The protocol.
    pub protocol: Protocol,
    /// The mechanisms that clients may log in with, or none.
    pub mechanisms: Vec<&'static str>,
    /// The users in the configuration, with their passwords for PLAIN.
    pub plain_users: BTreeMap<String, String>,
    /// The tokens for OAUTHBEARER, if it is one of the mechanisms.
    pub tokens: Option<TokenConfig>,
    /// The time after which clients must log in again, for mechanisms that have a limit.
    pub login_ms: BTreeMap<&'static str, u64>,
    /// The cipher suites of encrypted connections.
    pub suites: CipherSuites,
    /// The broker's certificate.
    pub certificate: Option<Certificate>,
    /// The certificates that clients show, or `None` if they show none.
    pub clients: Option<ClientCertificates>,
}

/// The certificates that clients show.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientCertificates {
    /// False if a client may also show none.
    pub are_required: bool,
    /// The certificates of the CAs that sign those of clients. `None` only before the program has made one.
    pub trusted: Option<Pem>,
    /// The password of the file with them.
    pub passwords: StorePasswords,
    /// The rules that make a user of the name in a certificate.
    pub names: NameRules,
}

/// Prints no password.
impl std::fmt::Debug for ListenerSecurity {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:?} by {:?} with {:?}", self.protocol, self.mechanisms, self.certificate)
    }
}

impl ListenerSecurity {
    /// The security of a listener that has none.
    pub const NONE: ListenerSecurity = ListenerSecurity {
        protocol: Protocol::Plaintext,
        mechanisms: Vec::new(),
        plain_users: BTreeMap::new(),
        tokens: None,
        login_ms: BTreeMap::new(),
        suites: CipherSuites(Vec::new()),
        certificate: None,
        clients: None,
    };

    /// Reads the security of a listener from its own settings, or else from those for all listeners.
    pub(crate) fn read(layers: &Layers<'_>, listener: &str, protocol: Protocol) -> Result<Self, ConfigError> {
        let mut security = ListenerSecurity { protocol, ..ListenerSecurity::NONE };
        if protocol.has_login() {
            security.mechanisms = mechanisms(layers, listener)?;
            let users = layers.of_listener(listener, "plain.sasl.jaas.config");
            let users = users.or_else(|| layers.of_listener(listener, "sasl.jaas.config"));
            let users = parse_jaas(users.unwrap_or_default()).into_iter();
            let users = users.filter_map(|(key, password)| Some((key.strip_prefix("user_")?.to_owned(), password)));
            security.plain_users = users.collect();
            if security.mechanisms.contains(&BEARER) {
                security.tokens = Some(TokenConfig::read(layers, listener)?);
            }
            security.login_ms = login_limits(layers, listener, &security.mechanisms);
        }
        if protocol.has_tls() {
            security.certificate = certificate(layers, listener);
            // With `secure`, the program makes a certificate before the broker starts.
            if security.certificate.is_none() && layers.value("secure") != Some("true") {
                let reason = format!(
                    "{listener} needs a certificate: set ssl.keystore.location to a file with the certificate and \
                     its private key, or start with --secure, which generates one"
                );
                return Err(layers.bad_value("listeners", reason));
            }
            security.suites = CipherSuites::read(layers, listener)?;
            security.clients = ClientCertificates::read(layers, listener, protocol)?;
        }
        Ok(security)
    }
}

fn mechanisms(layers: &Layers<'_>, listener: &str) -> Result<Vec<&'static str>, ConfigError> {
    const NAME: &str = "sasl.enabled.mechanisms";
    let configured = layers.of_listener(listener, NAME).unwrap_or_default().split(',').filter(|name| !name.is_empty());
    let known = |name: &str| MECHANISMS.into_iter().find(|known| *known == name);
    let found: Result<Vec<_>, &str> = configured.map(|name| known(name).ok_or(name)).collect();
    let problem = match found {
        Ok(found) if !found.is_empty() => return Ok(found),
        Ok(_) => "needs a SASL mechanism".to_owned(),
        Err(name) => format!("does not support the SASL mechanism {name}"),
    };
    Err(layers.bad_value(
        "listeners",
        format!("{listener} {problem}; set {NAME} to one or more of {}", MECHANISMS.join(", ")),
    ))
}

/// Reads `connections.max.reauth.ms`, which each mechanism of a listener may have for itself.
fn login_limits(layers: &Layers<'_>, listener: &str, mechanisms: &[&'static str]) -> BTreeMap<&'static str, u64> {
    const NAME: &str = "connections.max.reauth.ms";
    let limit = |mechanism: &&'static str| {
        let own = layers.of_listener_alone(listener, &format!("{}.{NAME}", mechanism.to_lowercase()));
        let limit: u64 = own.or_else(|| layers.of_listener(listener, NAME))?.parse().ok()?;
        (limit > 0).then_some((*mechanism, limit))
    };
    mechanisms.iter().filter_map(limit).collect()
}

/// Returns the source of a certificate or a key: text, or a file. The strongest layer that has either wins, so that a new
/// file also replaces a text from the start. Within a layer the text wins.
fn pem_source(layers: &Layers<'_>, listener: &str, text: &'static str, file: &str) -> Option<Pem> {
    let sources = layers.by_layer(listener, text).into_iter().zip(layers.by_layer(listener, file));
    let read = |(from_text, path): (Option<&str>, Option<&str>)| {
        let from_text = from_text.map(|value| Pem::Text(text, value.to_owned()));
        from_text.or_else(|| path.map(|path| Pem::File(path.into())))
    };
    sources.into_iter().find_map(read)
}

/// Returns the sources of the certificate and its key.
fn certificate(layers: &Layers<'_>, listener: &str) -> Option<Certificate> {
    let source = |name| pem_source(layers, listener, name, "ssl.keystore.location");
    let password = |name| layers.of_listener(listener, name).map(str::to_owned);
    let passwords = StorePasswords { store: password("ssl.keystore.password"), key: password("ssl.key.password") };
    let (chain, key) = source("ssl.keystore.certificate.chain").zip(source("ssl.keystore.key"))?;
    Some(Certificate { chain, key, passwords })
}

impl ClientCertificates {
    fn read(layers: &Layers<'_>, listener: &str, protocol: Protocol) -> Result<Option<Self>, ConfigError> {
        const NAME: &str = "ssl.client.auth";
        const RULES: &str = "ssl.principal.mapping.rules";
        // As in Kafka, SASL clients present a certificate only if the listener's own setting asks for one (KIP-684).
        let client_auth = if protocol.has_login() {
            layers.of_listener_alone(listener, NAME)
        } else {
            layers.of_listener(listener, NAME)
        };
        let client_auth = client_auth.unwrap_or("none");
        if client_auth == "none" {
            return Ok(None);
        }
        let trusted = pem_source(layers, listener, "ssl.truststore.certificates", "ssl.truststore.location");
        if trusted.is_none() && layers.value("secure") != Some("true") {
            let reason = format!(
                "{listener} can't verify client certificates: set ssl.truststore.location to a file with their CA \
                 certificates"
            );
            return Err(layers.bad_value(NAME, reason));
        }
        let rules = layers.of_listener(listener, RULES).unwrap_or_default();
        let names = NameRules::parse(rules).map_err(|err| layers.bad_value(RULES, err.to_string()))?;
        let store = layers.of_listener(listener, "ssl.truststore.password").map(str::to_owned);
        let passwords = StorePasswords { store, key: None };
        Ok(Some(ClientCertificates { are_required: client_auth == "required", trusted, passwords, names }))
    }
}

/// The settings of the authorizer. The ACLs themselves are in the cluster image.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Authorizer {
    /// The principals that may do everything, such as `User:admin`.
    pub super_users: Vec<String>,
    /// True if everybody may use a resource that no rule is about.
    pub allows_without_rules: bool,
}

impl Authorizer {
    /// Returns `None` if everybody may do everything.
    pub(crate) fn read(layers: &Layers<'_>) -> Result<Option<Authorizer>, ConfigError> {
        const NAME: &str = "authorizer.class.name";
        match layers.value(NAME).unwrap_or_default() {
            "" => return Ok(None),
            STANDARD_AUTHORIZER => {}
            _ => {
                let reason = format!("Tidelog has no JVM to load other classes; set {STANDARD_AUTHORIZER}");
                return Err(layers.bad_value(NAME, reason));
            }
        }
        let users = layers.value("super.users").unwrap_or_default().split(';').map(str::trim);
        let super_users: Vec<String> = users.filter(|user| !user.is_empty()).map(str::to_owned).collect();
        if let Some(user) = super_users.iter().find(|user| !user.contains(':')) {
            let reason = format!("{user} must be a principal, such as User:{user}; separate several with ;");
            return Err(layers.bad_value("super.users", reason));
        }
        let allows_without_rules = layers.value("allow.everyone.if.no.acl.found") == Some("true");
        Ok(Some(Authorizer { super_users, allows_without_rules }))
    }
}
