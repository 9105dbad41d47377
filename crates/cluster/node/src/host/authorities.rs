//! Finds the system's bundle of public CA certificates, for verifying servers on the internet.

use disk::{Disk, read_start};

/// The usual paths of the CA bundle.
const PLACES: [&str; 4] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
    "/etc/ssl/cert.pem",
];

/// The maximum number of bytes that are read.
const MAX_BYTES: u64 = 16 << 20;

/// Returns the system's CA certificates in PEM format. `SSL_CERT_FILE` overrides the path of the bundle.
///
/// # Errors
/// The system has no such file.
pub fn public_authorities(disk: &dyn Disk) -> Result<Vec<u8>, String> {
    let given = std::env::var("SSL_CERT_FILE").ok().filter(|path| !path.is_empty());
    let text = given.iter().map(String::as_str).chain(PLACES).find_map(|path| {
        let text = read_start(disk, path.as_ref(), MAX_BYTES);
        if let (Err(error), Some(path)) = (&text, given.as_deref().filter(|given| *given == path)) {
            tracing::warn!(%error, "SSL_CERT_FILE={path} can't be read, and is ignored");
        }
        text.ok().map(|text| security::pem_lines(&text))
    });
    text.ok_or_else(|| format!("the public CA certificates are not in {}: set SSL_CERT_FILE", PLACES[0]))
}
