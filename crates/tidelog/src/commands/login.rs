//! The login of a command: who connects, and whom it trusts.

use std::path::{Path, PathBuf};

use clap::Args;
use client::{Login, Tls};
use config::parse_jaas;
use mirror_api::{Secret, SourceLogin, SourceTls};
use security::{StorePasswords, pem_lines, read_key_store, read_trust_store};

use crate::{ca, password};

/// The environment variables with a user, the user's password, a CA, and a certificate. clap does not read them,
/// because a file of settings wins over them, and arguments win over the file.
const USER: &str = "TIDELOG_USER";
const PASSWORD: &str = "TIDELOG_PASSWORD";
const CA: &str = "TIDELOG_CA";
const CERTIFICATE: &str = "TIDELOG_CERTIFICATE";

/// The mechanisms with a user and a password.
const MECHANISMS: [&str; 3] = ["SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN"];

/// The mechanism if the file of settings names none.
const DEFAULT_MECHANISM: &str = "SCRAM-SHA-512";

/// The places where systems keep the certificates of public CAs.
const PUBLIC_CA_FILES: [&str; 4] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
    "/etc/ssl/cert.pem",
];

/// Arguments for the login.
#[derive(Args, Clone, Default)]
pub(crate) struct LoginArgs {
    /// User to authenticate as, over TLS; the password comes from --password-file, TIDELOG_PASSWORD, or a prompt [env:
    /// TIDELOG_USER]
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
    /// File with the user's password in its first line
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// Connect by TLS without a user
    #[arg(long)]
    tls: bool,
    /// PEM file with the CA certificate of the brokers [default: the CA that --secure has created for this user, and
    /// the public CAs] [env: TIDELOG_CA]
    #[arg(long, value_name = "FILE")]
    ca: Option<PathBuf>,
    /// PEM file with a client certificate and its private key [env: TIDELOG_CERTIFICATE]
    #[arg(long, value_name = "FILE")]
    certificate: Option<PathBuf>,
}

/// The security settings of a Kafka client. `ca` is its trust store, and `certificate` its key store.
#[derive(Default)]
pub(crate) struct LoginProperties {
    protocol: Option<String>,
    mechanism: Option<String>,
    jaas: Option<String>,
    ca: Option<PathBuf>,
    ca_text: Option<String>,
    certificate: Option<PathBuf>,
    /// The passwords of the key store.
    passwords: StorePasswords,
    /// The password of the trust store.
    ca_passwords: StorePasswords,
    /// True if a broker's certificate may be for another host.
    allows_any_name: bool,
}

impl LoginProperties {
    /// Stores an authentication or TLS setting, and ignores all others.
    pub(crate) fn read(&mut self, key: &str, value: &str) -> Result<(), String> {
        let value = value.to_owned();
        match key {
            "security.protocol" => match value.to_uppercase() {
                known if ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"].contains(&known.as_str()) => {
                    self.protocol = Some(known);
                }
                _ => return Err("must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL".to_owned()),
            },
            "sasl.mechanism" if !MECHANISMS.contains(&value.as_str()) => {
                return Err(format!("must be one of {}", MECHANISMS.join(", ")));
            }
            "sasl.mechanism" => self.mechanism = Some(value),
            "sasl.jaas.config" => self.jaas = Some(value),
            "ssl.truststore.location" => self.ca = Some(value.into()),
            "ssl.truststore.certificates" => self.ca_text = Some(value),
            "ssl.truststore.password" => self.ca_passwords.store = Some(value),
            "ssl.keystore.password" => self.passwords.store = Some(value),
            "ssl.key.password" => self.passwords.key = Some(value),
            "ssl.keystore.location" => self.certificate = Some(value.into()),
            // Kafka's clients verify the hostname unless this is empty.
            "ssl.endpoint.identification.algorithm" => self.allows_any_name = value.is_empty(),
            "ssl.keystore.key" => return Err("must be in a file; set ssl.keystore.location to its path".to_owned()),
            _ => {}
        }
        Ok(())
    }

    /// Returns the credentials for a mirror's source.
    pub(crate) fn source_login(&self) -> Result<Option<SourceLogin>, String> {
        match &self.protocol {
            None if self.jaas.is_some() => {
                return Err("--source-config has credentials, but no security.protocol".into());
            }
            Some(protocol) if protocol.contains("SASL") => {}
            _ => return Ok(None),
        }
        let mut jaas = parse_jaas(self.jaas.as_deref().unwrap_or_default());
        let missing = "--source-config needs sasl.jaas.config with a username and a password, as Java clients do";
        let (user, password) = jaas.remove("username").zip(jaas.remove("password")).ok_or(missing)?;
        Ok(Some(SourceLogin {
            mechanism: self.mechanism.clone().unwrap_or_else(|| DEFAULT_MECHANISM.to_owned()),
            user: Secret(user),
            password: Secret(password),
            is_token: jaas.get("tokenauth").is_some_and(|value| value.eq_ignore_ascii_case("true")),
        }))
    }

    /// Returns the certificates for a mirror's source. The brokers store them, so they need no files.
    pub(crate) fn source_tls(&self) -> Result<Option<SourceTls>, String> {
        if !self.protocol.as_ref().is_some_and(|protocol| protocol.contains("SSL")) {
            return Ok(None);
        }
        let text = |pem: Vec<u8>| String::from_utf8_lossy(&pem).into_owned();
        let identity = self.certificate.as_deref().map(|path| read_identity(path, self)).transpose()?;
        let ca = text(read_trusted(self.ca.as_deref(), self)?.0);
        Ok(Some(SourceTls { ca, checks_names: !self.allows_any_name, identity: identity.map(text).map(Secret) }))
    }
}

/// The login and the TLS settings that arguments, files and the environment give.
pub(crate) struct LoginAndTls {
    /// The credentials, if the client authenticates with SASL.
    pub(crate) login: Option<Login>,
    /// The TLS settings, if connections are encrypted.
    pub(crate) tls: Option<Tls>,
    /// The file with the CA of the brokers' certificates. `None` without TLS, and for public CAs. Clients on other
    /// machines need a copy.
    pub(crate) ca_file: Option<PathBuf>,
}

/// Returns the value of an environment variable, unless it is empty.
pub(crate) fn environment(variable: &str) -> Option<String> {
    std::env::var(variable).ok().filter(|value| !value.is_empty())
}

impl LoginArgs {
    /// Returns the credentials and the TLS settings, or `None` for each that the command does not need. The order of
    /// precedence is arguments, properties file, environment. May prompt for the password.
    pub(crate) fn login_and_tls(&self, file: LoginProperties) -> Result<LoginAndTls, String> {
        let login = self.login(&file)?;
        let ca = self.ca.clone().or_else(|| file.ca.clone());
        // A CA certificate inlined in the file also overrides the environment.
        let ca = ca.or_else(|| environment(CA).filter(|_| file.ca_text.is_none()).map(PathBuf::from));
        let certificate = self.certificate.clone().or_else(|| file.certificate.clone());
        let certificate = certificate.or_else(|| environment(CERTIFICATE).map(PathBuf::from));
        // If the file sets no protocol, credentials are sent over TLS to prevent eavesdropping. Certificates in the
        // file don't enable TLS on their own, as with Kafka's tools.
        let wants_tls = match &file.protocol {
            Some(protocol) => protocol.contains("SSL"),
            None => login.is_some() || ca != file.ca || certificate != file.certificate,
        };
        if !wants_tls && !self.tls {
            return Ok(LoginAndTls { login, tls: None, ca_file: None });
        }
        let tls = Some(tls_settings(ca.as_deref(), certificate.as_deref(), &file)?);
        let ca_file = ca.or_else(|| ca::certificate_path().filter(|_| file.ca_text.is_none()));
        Ok(LoginAndTls { login, tls, ca_file })
    }

    fn login(&self, file: &LoginProperties) -> Result<Option<Login>, String> {
        let jaas = parse_jaas(file.jaas.as_deref().unwrap_or_default());
        let wants_login = file.protocol.as_deref().map(|protocol| protocol.contains("SASL"));
        let in_file = jaas.get("username").filter(|_| wants_login == Some(true));
        // A non-SASL protocol in the file also overrides a user in the environment.
        let in_environment = || environment(USER).filter(|_| wants_login != Some(false));
        let Some(user) = self.user.clone().or_else(|| in_file.cloned()).or_else(in_environment) else {
            return match wants_login {
                Some(true) => Err("the settings file has no user; add --user".to_owned()),
                _ => Ok(None),
            };
        };
        // The file's password is only for the file's user.
        let of_file = jaas.get("password").filter(|_| jaas.get("username") == Some(&user));
        let is_token = jaas.get("tokenauth").is_some_and(|value| value.eq_ignore_ascii_case("true"));
        Ok(Some(Login {
            password: self.password(&user, of_file)?,
            mechanism: file.mechanism.clone().unwrap_or_else(|| DEFAULT_MECHANISM.to_owned()),
            by_token: is_token && jaas.get("username") == Some(&user),
            user,
        }))
    }

    fn password(&self, user: &str, of_file: Option<&String>) -> Result<String, String> {
        if let Some(path) = &self.password_file {
            return password::read_file(path);
        }
        // If the environment names a user, its password is only for that user.
        let of_environment = || environment(PASSWORD).filter(|_| environment(USER).is_none_or(|named| named == user));
        if let Some(password) = of_file.cloned().or_else(of_environment) {
            return Ok(password);
        }
        let hint = format!("there is no password for '{user}'; use --password-file, or set {USER} and {PASSWORD}");
        password::ask(&format!("Password of {user}"), &hint).map_err(|err| err.to_string())
    }
}

/// Returns this user's local CA certificate and the public CA certificates, in PEM format.
pub(crate) fn known_authorities() -> Result<Vec<u8>, String> {
    let public = PUBLIC_CA_FILES.iter().map(PathBuf::from).find(|path| path.exists());
    let all = ca::certificate_path().into_iter().chain(public);
    Ok(all.map(|path| read(&path).map(|file| pem_lines(&file))).collect::<Result<Vec<_>, _>>()?.join(&b'\n'))
}

fn tls_settings(ca: Option<&Path>, certificate: Option<&Path>, file: &LoginProperties) -> Result<Tls, String> {
    let ((text, from), checks_names) = (read_trusted(ca, file)?, !file.allows_any_name);
    let hint = "use --ca to specify a PEM file with the CA certificate of the brokers";
    let tls = Tls::trusting(&text, checks_names);
    let tls = tls.ok_or_else(|| format!("there is no CA certificate in {from}; {hint}"))?;
    let Some(path) = certificate else { return Ok(tls) };
    Tls::trusting_and_showing(&text, checks_names, &read_identity(path, file)?).ok_or_else(|| {
        let hint = "specify a file with a certificate and its private key";
        format!("{} can't be used as a client certificate; {hint}", path.display())
    })
}

/// Returns the trusted CAs in PEM format, and their origin: `ca`, or the certificates inlined in the properties file.
/// Without either, the client trusts this user's local CA and the public CAs.
fn read_trusted(ca: Option<&Path>, file: &LoginProperties) -> Result<(Vec<u8>, String), String> {
    let (text, from) = match (ca, &file.ca_text) {
        (Some(path), _) => (read(path)?, path.display().to_string()),
        (None, Some(text)) => (text.clone().into_bytes(), "ssl.truststore.certificates".to_owned()),
        (None, None) => (known_authorities()?, "this machine".to_owned()),
    };
    let text = read_trust_store(&text, &file.ca_passwords).map_err(|err| format!("cannot open {from}: {err}"))?;
    Ok((text, from))
}

/// Returns a client certificate and its private key in PEM format.
fn read_identity(path: &Path, file: &LoginProperties) -> Result<Vec<u8>, String> {
    read_key_store(&read(path)?, &file.passwords).map_err(|err| format!("cannot open {}: {err}", path.display()))
}

fn read(path: &Path) -> Result<Vec<u8>, String> {
    std::fs::read(path).map_err(|err| format!("cannot read {}: {err}", path.display()))
}
