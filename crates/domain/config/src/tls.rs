//! The versions of TLS and the cipher suites of a listener, by Kafka's names.

use crate::error::ConfigError;
use crate::layers::Layers;

/// The versions that can be used.
const VERSIONS: [&str; 2] = ["TLSv1.2", TLS_1_3];

const TLS_1_3: &str = "TLSv1.3";

/// The cipher suites that can be used. Those of TLS 1.3 name no key exchange.
const SUITES: [&str; 9] = [
    "TLS_AES_256_GCM_SHA384",
    "TLS_AES_128_GCM_SHA256",
    "TLS_CHACHA20_POLY1305_SHA256",
    "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384",
    "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
    "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256",
    "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384",
    "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
    "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256",
];

/// The cipher suites that a listener may use. Each belongs to one version of TLS, so they also decide about the versions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CipherSuites(pub Vec<&'static str>);

impl CipherSuites {
    /// Reads `ssl.enabled.protocols` and `ssl.cipher.suites`. Names that can't be used are skipped, as long as others
    /// are left: files made for Kafka often list old ones, too.
    pub(crate) fn read(layers: &Layers<'_>, listener: &str) -> Result<Self, ConfigError> {
        const NAME: &str = "ssl.cipher.suites";
        let versions = usable(layers, listener, "ssl.enabled.protocols", &VERSIONS)?;
        let mut suites = usable(layers, listener, NAME, &SUITES)?;
        suites.retain(|suite| versions.contains(&if suite.contains("_WITH_") { VERSIONS[0] } else { TLS_1_3 }));
        if suites.is_empty() {
            Err(layers.bad_value_of(listener, NAME, "has no suite for the versions in ssl.enabled.protocols"))
        } else {
            Ok(CipherSuites(suites))
        }
    }
}

/// Returns the known names in a list, or all of them if the list is empty.
fn usable(
    layers: &Layers<'_>,
    listener: &str,
    name: &str,
    known: &[&'static str],
) -> Result<Vec<&'static str>, ConfigError> {
    let configured: Vec<&str> = layers.of_listener(listener, name).unwrap_or_default().split(',').collect();
    if configured == [""] {
        return Ok(known.to_vec());
    }
    let found: Vec<&str> = known.iter().copied().filter(|known| configured.contains(known)).collect();
    if found.is_empty() {
        Err(layers.bad_value_of(listener, name, format!("must have at least one of these: {}", known.join(", "))))
    } else {
        Ok(found)
    }
}
