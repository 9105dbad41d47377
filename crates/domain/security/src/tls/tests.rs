//! Tests of certificate chains against a trust store.
//!
//! The samples were generated with OpenSSL, and each is preceded by its name. `by_NAME` and `below` are signed by the
//! certificate of that name. The others are signed by `authority` or are self-signed.

use std::time::Duration;

use rustls::CertificateError;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, UnixTime};

use super::*;

fn sample(name: &str) -> CertificateDer<'static> {
    let (_, text) = include_str!("samples/certificates.pem").split_once(&format!("\n{name}\n")).unwrap();
    CertificateDer::from_pem_slice(text.as_bytes()).unwrap()
}

/// A day on which the samples are valid.
const DAY: UnixTime = UnixTime::since_unix_epoch(Duration::from_secs(1_900_000_000));

#[track_caller]
fn check(trusted: &str, chain: &str, purpose: Purpose, expected: bool) {
    let trusted = Trusted::new(vec![sample(trusted)]).unwrap();
    let chain: Vec<_> = chain.split(' ').map(sample).collect();
    let checked = trusted.check(&chain[0], &chain[1..], purpose, DAY);
    assert_eq!(checked.is_ok(), expected, "{checked:?}");
}

#[track_caller]
fn check_both(trusted: &str, chain: &str, expected: bool) {
    check(trusted, chain, Purpose::Client, expected);
    check(trusted, chain, Purpose::Server, expected);
}

#[test]
fn a_ca_is_trusted_with_certificates_of_all_versions_and_curves() {
    check_both("authority", "version1", true);
    check_both("authority", "key521", true);
    check_both("p521", "by521", true);
    check_both("p521", "old521", true);
    check_both("old", "by_old", true);
    check_both("alone", "version1", false);
}

#[test]
fn a_certificate_in_the_trust_store_is_trusted_by_itself() {
    for own in ["authority", "alone", "old", "version1", "server", "encipherment", "unknown"] {
        check_both(own, own, true);
    }
}

#[test]
fn only_cas_sign_for_others() {
    check_both("version1", "by_version1", false);
    check_both("alone", "by_alone", false);
    check_both("alone", "by_alone alone", false);
    check_both("authority", "by_version1 version1", false);
    check_both("authority", "below between", true);
    check_both("authority", "below", false);
    check_both("authority", "too_deep deeper between", false);
}

#[test]
fn the_limits_in_a_certificate_count() {
    check("authority", "server", Purpose::Server, true);
    check("authority", "server", Purpose::Client, false);
    check_both("authority", "unknown", false);
}

#[test]
fn dates_count_even_in_the_trust_store() {
    let trusted = Trusted::new(vec![sample("expired"), sample("old")]).unwrap();
    let checked = trusted.check(&sample("expired"), &[], Purpose::Client, DAY);
    assert_eq!(checked, Err(CertificateError::Expired.into()));
    let early = trusted.check(&sample("old"), &[], Purpose::Client, UnixTime::since_unix_epoch(Duration::ZERO));
    assert_eq!(early, Err(CertificateError::NotValidYet.into()));
}

#[test]
fn a_changed_certificate_is_rejected() {
    let trusted = Trusted::new(vec![sample("authority"), sample("p521")]).unwrap();
    for name in ["version1", "old521"] {
        let good = sample(name).to_vec();
        for at in (0..good.len()).step_by(7) {
            let mut changed = good.clone();
            changed[at] ^= 1;
            assert!(trusted.check(&changed.into(), &[], Purpose::Client, DAY).is_err(), "{name}, byte {at}");
        }
    }
}

#[test]
fn a_trust_store_without_certificates_is_rejected() {
    assert_eq!(Trusted::new(Vec::new()).unwrap_err(), TrustStoreError::Empty);
    assert_eq!(Trusted::new(vec![sample("old"), vec![1, 2].into()]).unwrap_err(), TrustStoreError::Malformed(2));
}
