//! Finds the CA certificate that clients need in order to trust a server.

use std::time::Duration;

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, UnixTime};

use super::x509::parse;
use super::{Purpose, Trusted};
use crate::store::der_to_pem;

/// Returns the self-issued certificate among `candidates` that verifies a server's `chain`. All are in PEM format.
/// The inputs may contain private keys; the result never does.
pub fn root_certificate(chain: &[u8], candidates: &[u8], now_ms: i64) -> Option<String> {
    let chain: Vec<_> = CertificateDer::pem_slice_iter(chain).filter_map(Result::ok).collect();
    let (leaf, intermediates) = chain.split_first()?;
    let now = UnixTime::since_unix_epoch(Duration::from_millis(now_ms.try_into().ok()?));
    let root = CertificateDer::pem_slice_iter(candidates).filter_map(Result::ok).find(|candidate| {
        let verifies = |trusted: Trusted| trusted.check(leaf, intermediates, Purpose::Server, now).is_ok();
        parse(candidate).is_ok_and(|it| it.subject() == it.issuer())
            && Trusted::new(vec![candidate.clone()]).is_ok_and(verifies)
    })?;
    Some(der_to_pem("CERTIFICATE", &root))
}
