//! The settings `sasl.oauthbearer.*`: the signed tokens that clients may log in with.

use std::path::PathBuf;

use security::{StorePasswords, TokenRules};

use crate::error::ConfigError;
use crate::jaas::parse_jaas;
use crate::layers::Layers;
use crate::security::Pem;

/// Kafka's classes that check tokens as Tidelog does, by their new and their old name.
const VALIDATORS: [&str; 2] = [
    "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
    "org.apache.kafka.common.security.oauthbearer.secured.OAuthBearerValidatorCallbackHandler",
];

/// The tokens that a listener accepts.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TokenConfig {
    /// The place of the issuer's public keys.
    pub keys: JwksSource,
    /// The interval at which the keys are fetched.
    pub refresh_ms: u64,
    /// The rules for tokens of OAUTHBEARER.
    pub rules: TokenRules,
    /// The CAs of the server with the keys. `None` means the public ones.
    pub authorities: Option<TrustStore>,
    /// True if the server's certificate must name its host.
    pub checks_host: bool,
}

/// The place of trusted certificates.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TrustStore {
    /// The certificates.
    pub place: Pem,
    /// The password of their file.
    pub passwords: StorePasswords,
}

/// The place of public keys.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum JwksSource {
    /// A file.
    File(PathBuf),
    /// An address that begins with `http:` or `https:`.
    Url(String),
}

impl TokenConfig {
    pub(crate) fn read(layers: &Layers<'_>, listener: &str) -> Result<Self, ConfigError> {
        const URL: &str = "sasl.oauthbearer.jwks.endpoint.url";
        const CLASS: &str = "sasl.server.callback.handler.class";
        // As in Kafka, a listener's setting for one mechanism wins over its setting for all.
        let value = |name: &str| {
            let own = layers.of_listener_alone(listener, &format!("oauthbearer.{name}"));
            own.or_else(|| layers.of_listener(listener, name)).filter(|value| !value.is_empty())
        };
        if value(CLASS).is_some_and(|class| !VALIDATORS.contains(&class)) {
            let reason =
                format!("Tidelog has no JVM to load other classes; set {}, or remove the setting", VALIDATORS[0]);
            return Err(layers.bad_value(CLASS, reason));
        }
        let keys = match value(URL) {
            Some(url) if url.starts_with("https://") || url.starts_with("http://") => JwksSource::Url(url.to_owned()),
            Some(url) if url.starts_with("file:/") => {
                JwksSource::File(format!("/{}", url["file:".len()..].trim_start_matches('/')).into())
            }
            _ => {
                let reason = format!(
                    "{listener} needs the keys that sign OAUTHBEARER tokens: set it to the https: URL of the \
                     identity provider's JSON Web Key Set, or to file:///PATH"
                );
                return Err(layers.bad_value(URL, reason));
            }
        };
        let number = |name: &str| value(name).and_then(|value| value.parse::<i64>().ok()).unwrap_or(0).max(0);
        // The value that tokens must have. `None` only if `allowed`, another setting, says that any value will do.
        let expected_or_any = |name: &'static str, allowed: &str| match value(name) {
            Some(expected) => Ok(Some(expected.to_owned())),
            None if value(allowed) == Some("true") => Ok(None),
            None => {
                let reason = format!(
                    "{listener} would accept tokens that were issued for other services: set it to the value in this \
                     cluster's tokens, or set {allowed} to true"
                );
                Err(layers.bad_value(name, reason))
            }
        };
        let issuer = expected_or_any("sasl.oauthbearer.expected.issuer", "sasl.oauthbearer.allow.unverified.issuer")?;
        let audiences =
            expected_or_any("sasl.oauthbearer.expected.audience", "sasl.oauthbearer.allow.unverified.audience")?;
        let audiences = audiences.unwrap_or_default();
        let audiences = audiences.split(',').map(str::trim).filter(|audience| !audience.is_empty());
        let rules = TokenRules {
            issuer,
            audiences: audiences.map(str::to_owned).collect(),
            clock_skew_ms: number("sasl.oauthbearer.clock.skew.seconds").saturating_mul(1000),
            name_claim: value("sasl.oauthbearer.sub.claim.name").unwrap_or("sub").to_owned(),
        };
        let refresh_ms = number("sasl.oauthbearer.jwks.endpoint.refresh.ms").unsigned_abs();
        // As in Kafka, the connection to the identity provider has its settings among the options of the login module.
        let options = parse_jaas(value("sasl.jaas.config").unwrap_or_default());
        let certificates = "ssl.truststore.certificates";
        let place = options.get(certificates).map(|text| Pem::Text(certificates, text.clone()));
        let place = place.or_else(|| options.get("ssl.truststore.location").map(|path| Pem::File(path.into())));
        let passwords = StorePasswords { store: options.get("ssl.truststore.password").cloned(), key: None };
        let authorities = place.map(|place| TrustStore { place, passwords });
        let checks_host = options.get("ssl.endpoint.identification.algorithm").is_none_or(|name| !name.is_empty());
        Ok(TokenConfig { keys, refresh_ms, rules, authorities, checks_host })
    }
}
