//! The login of a command: who connects, and whom it trusts.

use std::path::{Path, PathBuf};

use clap::Args;
use client::{Login, Options, Tls};
use config::{Certificate, ClientFile, ClientMechanism, Pem, Protocol, TrustStore};
use model::HostPort;
use node::Env;
use security::pem_lines;

use crate::{ca, password};

/// The environment variables with a user, the user's password, a CA, and a certificate. clap does not read them,
/// because a file of settings wins over them, and arguments win over the file.
const USER: &str = "TIDELOG_USER";
const PASSWORD: &str = "TIDELOG_PASSWORD";
const CA: &str = "TIDELOG_CA";
const CERTIFICATE: &str = "TIDELOG_CERTIFICATE";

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

/// Returns the value of an environment variable, unless it is empty.
pub(crate) fn environment(variable: &str) -> Option<String> {
    std::env::var(variable).ok().filter(|value| !value.is_empty())
}

impl LoginArgs {
    /// Returns the options of a client with the credentials and the TLS settings that the command needs. The order of
    /// precedence is arguments, properties file, environment. May prompt for the password.
    ///
    /// Also returns the file with the CA of the brokers' certificates, of which clients on other machines need a copy. There
    /// is none without TLS, and for public CAs.
    pub(crate) fn options(
        &self,
        file: &ClientFile,
        bootstrap: &[HostPort],
    ) -> Result<(Options, Option<PathBuf>), String> {
        let options = self.login(file, bootstrap)?;
        let (own_ca, own_certificate) = (file.trust_store(None), file.key_store(None));
        let ca = self.ca.clone().or_else(|| environment(CA).filter(|_| own_ca.is_none()).map(PathBuf::from));
        let certificate = self.certificate.clone();
        let certificate =
            certificate.or_else(|| environment(CERTIFICATE).filter(|_| own_certificate.is_none()).map(PathBuf::from));
        // If the file sets no protocol, credentials are sent over TLS to prevent eavesdropping. Certificates in the
        // file don't enable TLS on their own, as with Kafka's tools.
        let is_implied = options.login.is_some() || ca.is_some() || certificate.is_some();
        if !file.protocol.map_or(is_implied, Protocol::has_tls) && !self.tls {
            return Ok((options, None));
        }
        let trusted = file.trust_store(ca.as_deref());
        let tls = tls_settings(trusted.as_ref(), file.key_store(certificate.as_deref()), file.checks_names())?;
        let ca_file = match trusted.map(|store| store.place) {
            Some(Pem::File(path)) => Some(path),
            Some(Pem::Text(..)) => None,
            None => ca::certificate_path(),
        };
        Ok((Options { tls: Some(tls), ..options }, ca_file))
    }

    fn login(&self, file: &ClientFile, bootstrap: &[HostPort]) -> Result<Options, String> {
        let wants_login = file.protocol.map(Protocol::has_login);
        let in_file = file.user().filter(|_| wants_login == Some(true)).map(str::to_owned);
        // A non-SASL protocol in the file also overrides a user in the environment.
        let in_environment = || environment(USER).filter(|_| wants_login != Some(false));
        let user = self.user.clone().or(in_file).or_else(in_environment);
        if user.is_none() && wants_login != Some(true) {
            return Ok(Options::default());
        }
        let ClientMechanism::Password(mechanism) = file.mechanism()? else {
            return mirror::login_options(&Env::real(), mirror::source_login(file, &read_file)?, bootstrap);
        };
        let user = user.ok_or("the settings file has no user; add --user")?;
        // The file's password is only for the file's user.
        let is_of_file = file.user() == Some(&user);
        let login = Login {
            password: self.password(&user, file.password().filter(|_| is_of_file))?,
            mechanism: mechanism.to_owned(),
            by_token: is_of_file && file.is_delegation_token(),
            user,
        };
        Ok(Options { login: Some(login), ..Options::default() })
    }

    fn password(&self, user: &str, of_file: Option<&str>) -> Result<String, String> {
        if let Some(path) = &self.password_file {
            return password::read_file(path);
        }
        // If the environment names a user, its password is only for that user.
        let of_environment = || environment(PASSWORD).filter(|_| environment(USER).is_none_or(|named| named == user));
        if let Some(password) = of_file.map(str::to_owned).or_else(of_environment) {
            return Ok(password);
        }
        let hint = format!("there is no password for '{user}'; use --password-file, or set {USER} and {PASSWORD}");
        password::ask(&format!("Password of {user}"), &hint).map_err(|err| err.to_string())
    }
}

/// Returns this user's local CA certificate and the public CA certificates, in PEM format.
pub fn known_authorities() -> Result<Vec<u8>, String> {
    let public = PUBLIC_CA_FILES.iter().map(PathBuf::from).find(|path| path.exists());
    let all = ca::certificate_path().into_iter().chain(public);
    Ok(all.map(|path| read_file(&path).map(|file| pem_lines(&file))).collect::<Result<Vec<_>, _>>()?.join(&b'\n'))
}

/// Without a trust store, the client trusts this user's local CA and the public CAs.
fn tls_settings(trusted: Option<&TrustStore>, own: Option<Certificate>, checks_names: bool) -> Result<Tls, String> {
    let authorities = trusted.map_or_else(known_authorities, |store| store.open(&read_file))?;
    let tls = Tls::trusting(&authorities, checks_names).ok_or_else(|| {
        let from = trusted.map_or_else(|| "this machine".to_owned(), |store| format!("{:?}", store.place));
        format!("there is no CA certificate in {from}; use --ca to specify a PEM file with the CA certificate of the brokers")
    })?;
    let Some(own) = own else { return Ok(tls) };
    Tls::trusting_and_showing(&authorities, checks_names, &own.open(&read_file)?).ok_or_else(|| {
        format!(
            "{:?} can't be used as a client certificate; specify a file with a certificate and its private key",
            own.key
        )
    })
}

/// Reads a file. The error names it.
pub(crate) fn read_file(path: &Path) -> Result<Vec<u8>, String> {
    std::fs::read(path).map_err(|err| format!("cannot read {}: {err}", path.display()))
}
