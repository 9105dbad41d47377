//! TLS: rustls, extended to accept the certificates that Kafka's users have.
//!
//! webpki validates certificate paths. There are two exceptions, which it rejects and which private setups often have:
//! version 1 certificates, and certificates that are trusted directly.
//!
//! | module | job |
//! |---|---|
//! | `p521` | signatures on the curve P-521 |
//! | `version1` | path validation for version 1 certificates |
//! | `usage`, `common_name` | the checks that webpki omits: key usage, and the common name as an identity |
//! | `x509`, `rejection` | certificate parsing; errors |
//! | `trusted` | a trust store, and certificate verification against it |
//! | `clients`, `servers` | rustls verifiers for client and server certificates |
//! | `identity` | the local certificate with its private key |

mod clients;
mod common_name;
mod identity;
mod p521;
mod rejection;
mod root;
mod servers;
#[cfg(test)]
mod tests;
mod trusted;
mod usage;
mod version1;
mod x509;

use std::sync::LazyLock;

use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms, ring};

pub use clients::ClientVerifier;
pub use identity::certified_key;
pub(crate) use p521::is_signed_on_p521;
pub use root::root_certificate;
pub use servers::ServerVerifier;
pub use trusted::{Purpose, TrustStoreError, Trusted};

/// The signature algorithms of `ring`, plus P-521.
#[expect(deprecated, reason = "ring lacks post-quantum key exchange, but builds much faster than aws-lc")]
static SIGNATURES: LazyLock<WebPkiSupportedAlgorithms> = LazyLock::new(|| {
    let of_ring = ring::default_provider().signature_verification_algorithms;
    // rustls needs `'static` lists. They are built only once, so leaking them is fine.
    WebPkiSupportedAlgorithms {
        all: [of_ring.all, p521::ALL].concat().leak(),
        mapping: [of_ring.mapping, &[p521::IN_TLS]].concat().leak(),
    }
});

/// Returns the crypto provider for all TLS connections with clients.
#[expect(deprecated, reason = "ring lacks post-quantum key exchange, but builds much faster than aws-lc")]
pub fn tls_provider() -> CryptoProvider {
    CryptoProvider {
        signature_verification_algorithms: *SIGNATURES,
        key_provider: &p521::Keys,
        ..ring::default_provider()
    }
}
