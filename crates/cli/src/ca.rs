//! The CA of the user who runs the program. It signs the certificates of brokers that were started with `--secure` and
//! have none from elsewhere.
//!
//! Its certificate and key are files that belong to the user, and are created once, unless another tool has made them. So
//! clients of the same user trust these brokers without any setting. Other machines need a copy of the certificate, and
//! other brokers also of the key.

use std::error::Error;
use std::path::{Path, PathBuf};

use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, KeyUsagePurpose,
    date_time_ymd,
};

use crate::user_file;

/// The CA's files. Other versions of the program use the same ones, so their names can't change.
const CERTIFICATE: &str = "authority.pem";
const KEY: &str = "authority.key";

const HINT: &str = "set ssl.keystore.location to a PEM file with a certificate and its key";

/// The years for which a certificate is valid. Each start of a broker makes a new one for it.
const YEARS: i32 = 2;

/// Returns the path of the CA's certificate, if there is one.
pub fn certificate_path() -> Option<PathBuf> {
    user_file::path(CERTIFICATE).filter(|path| path.exists())
}

/// Creates a certificate for a broker that clients reach at these hosts. Returns the certificate and its key in PEM
/// format.
pub fn issue(hosts: &[String]) -> Result<(String, String), Box<dyn Error>> {
    let name = hosts.first().map_or("broker", String::as_str);
    sign(name, CertificateParams::new(hosts)?, ExtendedKeyUsagePurpose::ServerAuth)
}

/// Creates a certificate for a client. Returns the certificate and its key in PEM format.
pub fn issue_for_client(user: &str) -> Result<(String, String), Box<dyn Error>> {
    sign(user, CertificateParams::new(Vec::new())?, ExtendedKeyUsagePurpose::ClientAuth)
}

/// Returns the CA's certificate in PEM format. Both files are created if they are missing.
pub fn certificate_pem() -> Result<String, Box<dyn Error>> {
    Ok(certificate_and_key()?.0)
}

/// Returns a secret that all brokers with this CA share. Access keys depend on it, so the rule can't change.
pub fn derived_secret() -> Result<String, Box<dyn Error>> {
    Ok(security::sha256(&[b"access keys", certificate_and_key()?.1.serialized_der()].concat()))
}

fn sign(
    name: &str,
    mut params: CertificateParams,
    purpose: ExtendedKeyUsagePurpose,
) -> Result<(String, String), Box<dyn Error>> {
    let ((ca, ca_key), key) = (certificate_and_key()?, KeyPair::generate()?);
    params.distinguished_name.push(DnType::CommonName, name);
    // The certificate is backdated, so that clients whose clocks are behind accept it. Apple's accept at most 825 days in all.
    let this_month = jiff::ZonedDateTime::now().date().first_of_month();
    let months =
        [this_month.checked_sub(jiff::Span::new().months(3))?, this_month.checked_add(jiff::Span::new().years(YEARS))?];
    [params.not_before, params.not_after] =
        months.map(|it| date_time_ymd(it.year().into(), it.month().unsigned_abs(), 1));
    params.extended_key_usages = vec![purpose];
    params.use_authority_key_identifier_extension = true;
    let signed = params.signed_by(&key, &Issuer::from_ca_cert_pem(&ca, ca_key)?)?;
    Ok((signed.pem(), key.serialize_pem()))
}

/// Reads the CA's certificate and its key. They are created if they are missing.
fn certificate_and_key() -> Result<(String, KeyPair), Box<dyn Error>> {
    let (certificate, key) = user_file::path(CERTIFICATE).zip(user_file::path(KEY)).ok_or_else(|| {
        format!("HOME is not set, so there is no directory for the CA that signs certificates; {HINT}")
    })?;
    let failed =
        |path: &Path, reason: &dyn std::fmt::Display| format!("cannot use {}: {reason}; {HINT}", path.display());
    let unusable_key = |reason: std::io::Error| match reason.kind() {
        std::io::ErrorKind::PermissionDenied => {
            failed(&key, &format!("{reason}; if another user has created it, take over its directory with `chown -R`"))
        }
        _ => failed(&key, &reason),
    };
    let new_key = KeyPair::generate()?;
    user_file::create_once(&key, 0o600, || new_key.serialize_pem()).map_err(unusable_key)?;
    // Another process may have created the file.
    let stored_key = text_file::read(&key).map_err(unusable_key)?;
    let stored_key = security::key_to_pkcs8(&stored_key).unwrap_or(stored_key);
    let stored_key = KeyPair::from_pem(&stored_key).map_err(|reason| failed(&key, &reason))?;
    let signed = ca_params()?.self_signed(&stored_key)?.pem();
    user_file::create_once(&certificate, 0o644, || signed).map_err(|reason| failed(&certificate, &reason))?;
    Ok((text_file::read(&certificate).map_err(|reason| failed(&certificate, &reason))?, stored_key))
}

/// Returns the parameters of a new CA's certificate.
fn ca_params() -> Result<CertificateParams, rcgen::Error> {
    let mut params = CertificateParams::new(Vec::new())?;
    params.distinguished_name.push(DnType::CommonName, "Tidelog authority");
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    Ok(params)
}
