//! The properties file of a Kafka client, as Java's clients and tools read it.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use model::HostPort;
use security::{StorePasswords, read_key_store, read_trust_store};

use crate::jaas::parse_jaas;
use crate::load::{Property, parse_properties};
use crate::security::{Certificate, Pem, Protocol};
use crate::tokens::TrustStore;

/// The mechanisms with a user and a password. The first is the default.
const PASSWORD_MECHANISMS: [&str; 3] = ["SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN"];

/// A function that reads a file. Its errors name the file.
pub type ReadFile<'a> = &'a dyn Fn(&Path) -> Result<Vec<u8>, String>;

/// The settings of a client. Those without a meaning here, such as serializers, are ignored.
#[derive(Default)]
pub struct ClientFile {
    /// `bootstrap.servers`
    pub bootstrap: Option<Vec<HostPort>>,
    /// `security.protocol`
    pub protocol: Option<Protocol>,
    /// `default.api.timeout.ms`
    pub timeout: Option<Duration>,
    /// True for `isolation.level=read_committed`.
    pub reads_committed: bool,
    values: Values,
    /// The options in `sasl.jaas.config`.
    jaas: Values,
}

#[derive(Default)]
struct Values(BTreeMap<String, String>);

/// The way in which a client authenticates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientMechanism {
    /// With a user and a password, by this SASL mechanism.
    Password(&'static str),
    /// With a token from an OAuth server.
    OAuth,
    /// With an identity of AWS.
    AwsIam,
}

impl ClientFile {
    /// Reads the text of a file.
    ///
    /// # Errors
    /// The number of a line with its fault. No secret is quoted.
    pub fn parse(text: &str) -> Result<Self, String> {
        let mut file = ClientFile::default();
        for Property { line, key, value } in parse_properties(text) {
            file.read(&key, &value).map_err(|err| format!("{line}: {key} = {value}: {err}"))?;
            file.values.0.insert(key, value);
        }
        let is_used = |key: &str| ["sasl.", "ssl.", "basic.auth."].iter().any(|prefix| key.starts_with(prefix));
        if file.value("config.providers").is_some()
            && let Some((key, _)) = file.values.0.iter().find(|(key, value)| is_used(key) && value.contains("${"))
        {
            return Err(format!(
                " {key} uses config.providers, which are not supported; write the value into the file"
            ));
        }
        file.jaas = Values(parse_jaas(file.value("sasl.jaas.config").unwrap_or_default()));
        Ok(file)
    }

    fn read(&mut self, key: &str, value: &str) -> Result<(), String> {
        match key {
            "bootstrap.servers" => self.bootstrap = Some(parse_servers(value)?),
            "security.protocol" => {
                let protocol = Protocol::from_name(value);
                self.protocol = Some(protocol.ok_or("must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL")?);
            }
            "default.api.timeout.ms" => {
                let ms = value.parse().map_err(|_| "must be a number of milliseconds")?;
                self.timeout = Some(Duration::from_millis(ms));
            }
            "isolation.level" => {
                self.reads_committed = match value {
                    "read_committed" => true,
                    "read_uncommitted" => false,
                    _ => return Err("must be read_committed or read_uncommitted".to_owned()),
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Returns the value of a setting, unless it is empty.
    pub fn value(&self, key: &str) -> Option<&str> {
        self.values.get(key)
    }

    /// Returns an option of the login module, unless it is empty.
    pub fn login_option(&self, key: &str) -> Option<&str> {
        self.jaas.get(key)
    }

    /// Returns the first of these settings, or options of the login module, that has a value. Kafka before and since 4.1,
    /// Strimzi and librdkafka have different names for the same thing.
    pub fn first_of(&self, keys: &[&str]) -> Option<&str> {
        keys.iter().find_map(|key| self.value(key).or(self.login_option(key)))
    }

    /// Returns the SASL extensions, in the forms of Kafka, Strimzi and librdkafka.
    pub fn extensions(&self) -> Vec<(String, String)> {
        let options = ["extension_", "oauth.sasl.extension."].into_iter().flat_map(|prefix| self.jaas.under(prefix).0);
        let list = self.value("sasl.oauthbearer.extensions").unwrap_or_default().split(',');
        let pairs = list.filter_map(|pair| pair.split_once('='));
        options.chain(pairs.map(|(name, value)| (name.trim().to_owned(), value.trim().to_owned()))).collect()
    }

    /// Returns the user. librdkafka's setting is understood too.
    pub fn user(&self) -> Option<&str> {
        self.login_option("username").or_else(|| self.value("sasl.username"))
    }

    /// Returns the user's password.
    pub fn password(&self) -> Option<&str> {
        self.login_option("password").or_else(|| self.value("sasl.password"))
    }

    /// Returns true if the user and the password are those of a delegation token.
    pub fn is_delegation_token(&self) -> bool {
        self.login_option("tokenauth").is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    /// Returns the mechanism.
    ///
    /// # Errors
    /// The mechanism is not supported.
    pub fn mechanism(&self) -> Result<ClientMechanism, String> {
        let name = self.value("sasl.mechanism").or_else(|| self.value("sasl.mechanisms"));
        let name = name.unwrap_or(PASSWORD_MECHANISMS[0]);
        let handler = self.value("sasl.login.callback.handler.class").unwrap_or_default();
        match name {
            "AWS_MSK_IAM" => Ok(ClientMechanism::AwsIam),
            "OAUTHBEARER" if handler.starts_with("software.amazon.msk.") => Ok(ClientMechanism::AwsIam),
            "OAUTHBEARER" => Ok(ClientMechanism::OAuth),
            _ => {
                let known = PASSWORD_MECHANISMS.into_iter().find(|known| *known == name);
                let all = PASSWORD_MECHANISMS.join(", ");
                let unknown = || format!("sasl.mechanism = {name}: must be one of {all}, OAUTHBEARER, AWS_MSK_IAM");
                known.map(ClientMechanism::Password).ok_or_else(unknown)
            }
        }
    }

    /// Returns true if a broker's certificate must name its host.
    pub fn checks_names(&self) -> bool {
        self.values.0.get("ssl.endpoint.identification.algorithm").is_none_or(|algorithm| !algorithm.is_empty())
    }

    /// Returns the CAs of the brokers' certificates. `file` takes the place of those that the settings name.
    pub fn trust_store(&self, file: Option<&Path>) -> Option<TrustStore> {
        let of_librdkafka = self.values.place(None, "ssl.ca.location", "ssl.ca.pem").filter(|_| file.is_none());
        of_librdkafka
            .map(|place| TrustStore { place, passwords: StorePasswords::default() })
            .or_else(|| self.values.trust_store(file))
    }

    /// Returns the CAs of the OAuth server's certificate.
    pub fn token_trust_store(&self) -> Option<TrustStore> {
        self.jaas.trust_store(None).or_else(|| self.jaas.under("oauth.").trust_store(None))
    }

    /// Returns the CAs of the schema registry's certificate.
    pub fn registry_trust_store(&self) -> Option<TrustStore> {
        self.values.under("schema.registry.").trust_store(None)
    }

    /// Returns the client's certificate. `file` takes the place of the one that the settings name.
    pub fn key_store(&self, file: Option<&Path>) -> Option<Certificate> {
        // The pair has librdkafka's names.
        let place = |name, (location, inline)| {
            self.values.place(file, "ssl.keystore.location", name).or_else(|| self.values.place(None, location, inline))
        };
        let password = |name| self.value(name).map(str::to_owned);
        let passwords = StorePasswords { store: password("ssl.keystore.password"), key: password("ssl.key.password") };
        let key = place("ssl.keystore.key", ("ssl.key.location", "ssl.key.pem"))?;
        Some(Certificate {
            chain: place("ssl.keystore.certificate.chain", ("ssl.certificate.location", "ssl.certificate.pem"))
                .unwrap_or_else(|| key.clone()),
            key,
            passwords,
        })
    }
}

/// Parses a list of addresses. Each may begin with a protocol, such as `SASL_SSL://`.
fn parse_servers(list: &str) -> Result<Vec<HostPort>, String> {
    let addresses = list.split(',').map(|address| address.split_once("://").map_or(address, |(_, rest)| rest));
    let addresses: Vec<&str> = addresses.filter(|address| !address.trim().is_empty()).collect();
    HostPort::parse_list(&addresses.join(",")).map_err(|err| err.to_string())
}

impl Values {
    fn get(&self, key: &str) -> Option<&str> {
        self.0.get(key).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// Returns the values whose keys begin with a prefix, without that prefix.
    fn under(&self, prefix: &str) -> Values {
        Values(
            self.0
                .iter()
                .filter_map(|(key, value)| Some((key.strip_prefix(prefix)?.to_owned(), value.clone())))
                .collect(),
        )
    }

    /// Returns `file`, or the file that the setting `location` names, or the text of the setting `inline`.
    fn place(&self, file: Option<&Path>, location: &str, inline: &'static str) -> Option<Pem> {
        let file = file.or_else(|| self.get(location).map(Path::new));
        file.map(|path| Pem::File(path.to_owned())).or_else(|| Some(Pem::Text(inline, self.get(inline)?.to_owned())))
    }

    fn trust_store(&self, file: Option<&Path>) -> Option<TrustStore> {
        let place = self.place(file, "ssl.truststore.location", "ssl.truststore.certificates")?;
        let store = self.get("ssl.truststore.password").map(str::to_owned);
        Some(TrustStore { place, passwords: StorePasswords { store, key: None } })
    }
}

impl Pem {
    fn read(&self, read: ReadFile<'_>) -> Result<Vec<u8>, String> {
        match self {
            Pem::File(path) => read(path),
            Pem::Text(_, text) => Ok(text.clone().into_bytes()),
        }
    }
}

impl TrustStore {
    /// Returns the certificates in PEM format.
    ///
    /// # Errors
    /// The store can't be read or opened.
    pub fn open(&self, read: ReadFile<'_>) -> Result<Vec<u8>, String> {
        let opened = read_trust_store(&self.place.read(read)?, &self.passwords);
        opened.map_err(|err| format!("cannot open {:?}: {err}", self.place))
    }
}

impl Certificate {
    /// Returns the private key and the certificates in PEM format.
    ///
    /// # Errors
    /// The store can't be read or opened.
    pub fn open(&self, read: ReadFile<'_>) -> Result<Vec<u8>, String> {
        let open = |place: &Pem| {
            read_key_store(&place.read(read)?, &self.passwords).map_err(|err| format!("cannot open {place:?}: {err}"))
        };
        if self.chain == self.key { open(&self.key) } else { Ok([open(&self.key)?, open(&self.chain)?].join(&b'\n')) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_files_of_cloud_services_are_understood() {
        let java = "bootstrap.servers=SASL_SSL://a.test:9092, b.test:9092,\nsecurity.protocol=SASL_SSL\n\
                    sasl.jaas.config=PlainLoginModule required username='KEY' password='s/+cret';\nsasl.mechanism=PLAIN";
        let librdkafka = "bootstrap.servers=a.test:9092,b.test:9092\nsecurity.protocol=sasl_ssl\n\
                          sasl.mechanisms=PLAIN\nsasl.username=KEY\nsasl.password=s/+cret";
        for file in [java, librdkafka].map(|text| ClientFile::parse(text).unwrap()) {
            assert_eq!(file.bootstrap, HostPort::parse_list("a.test:9092,b.test:9092").ok());
            assert_eq!((file.user(), file.password()), (Some("KEY"), Some("s/+cret")));
            assert_eq!(file.mechanism(), Ok(ClientMechanism::Password("PLAIN")));
        }
        let handler =
            "sasl.login.callback.handler.class=software.amazon.msk.auth.iam.IAMOAuthBearerLoginCallbackHandler";
        for text in ["sasl.mechanism=AWS_MSK_IAM", &format!("sasl.mechanism=OAUTHBEARER\n{handler}")] {
            assert_eq!(ClientFile::parse(text).unwrap().mechanism(), Ok(ClientMechanism::AwsIam));
        }
    }
}
