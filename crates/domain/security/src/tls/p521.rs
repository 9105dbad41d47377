//! ECDSA signatures on the P-521 curve, which `ring` doesn't support. Java and OpenSSL users generate such keys.

use std::sync::Arc;

use p521::SecretKey;
use p521::ecdsa::signature::Signer as _;
use p521::ecdsa::signature::hazmat::PrehashVerifier;
use p521::ecdsa::{DerSignature, Signature, SigningKey as Key, VerifyingKey};
use p521::pkcs8::{DecodePrivateKey, EncodePublicKey};
use ring::digest::{Algorithm, SHA256, SHA384, SHA512, digest};
use rustls::crypto::KeyProvider;
use rustls::pki_types::{
    AlgorithmIdentifier, InvalidSignature, PrivateKeyDer, SignatureVerificationAlgorithm, SubjectPublicKeyInfoDer,
    alg_id,
};
use rustls::sign::{Signer, SigningKey};
use rustls::{Error, SignatureAlgorithm, SignatureScheme};

const SCHEME: SignatureScheme = SignatureScheme::ECDSA_NISTP521_SHA512;

/// The algorithms for certificate signatures, one per hash function. OpenSSL defaults to SHA-256.
pub(super) static ALL: &[&dyn SignatureVerificationAlgorithm] = &[
    &Verification { hash: &SHA256, id: alg_id::ECDSA_SHA256 },
    &Verification { hash: &SHA384, id: alg_id::ECDSA_SHA384 },
    WITH_SHA512,
];

static WITH_SHA512: &dyn SignatureVerificationAlgorithm = &Verification { hash: &SHA512, id: alg_id::ECDSA_SHA512 };

/// The algorithm for handshake signatures.
pub(super) static IN_TLS: (SignatureScheme, &[&dyn SignatureVerificationAlgorithm]) = (SCHEME, &[WITH_SHA512]);

#[derive(Debug)]
struct Verification {
    hash: &'static Algorithm,
    id: AlgorithmIdentifier,
}

/// Verifies a signature. `public_key` is a SEC 1 encoded curve point.
pub(crate) fn is_signed_on_p521(
    hash: &'static Algorithm,
    public_key: &[u8],
    message: &[u8],
    signature: &Signature,
) -> bool {
    let hash = digest(hash, message);
    VerifyingKey::from_sec1_bytes(public_key).is_ok_and(|key| key.verify_prehash(hash.as_ref(), signature).is_ok())
}

impl SignatureVerificationAlgorithm for Verification {
    fn verify_signature(&self, public_key: &[u8], message: &[u8], signature: &[u8]) -> Result<(), InvalidSignature> {
        let signature = Signature::from_der(signature).map_err(|_| InvalidSignature)?;
        is_signed_on_p521(self.hash, public_key, message, &signature).then_some(()).ok_or(InvalidSignature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        alg_id::ECDSA_P521
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.id
    }
}

/// Loads private keys of every type that `ring` supports, plus P-521.
#[derive(Debug)]
pub(super) struct Keys;

impl KeyProvider for Keys {
    #[expect(deprecated, reason = "ring lacks post-quantum key exchange, but builds much faster than aws-lc")]
    fn load_private_key(&self, key: PrivateKeyDer<'static>) -> Result<Arc<dyn SigningKey>, Error> {
        let read = match &key {
            PrivateKeyDer::Pkcs8(key) => SecretKey::from_pkcs8_der(key.secret_pkcs8_der()).ok(),
            PrivateKeyDer::Sec1(key) => SecretKey::from_sec1_der(key.secret_sec1_der()).ok(),
            _ => None,
        };
        match read {
            Some(read) => Ok(Arc::new(PrivateKey(Arc::new(read.into())))),
            None => rustls::crypto::ring::default_provider().key_provider.load_private_key(key),
        }
    }
}

#[derive(Clone)]
struct PrivateKey(Arc<Key>);

/// Omits the key.
impl std::fmt::Debug for PrivateKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("a key on P-521")
    }
}

impl SigningKey for PrivateKey {
    fn choose_scheme(&self, offered: &[SignatureScheme]) -> Option<Box<dyn Signer>> {
        offered.contains(&SCHEME).then(|| Box::new(self.clone()) as Box<dyn Signer>)
    }

    fn public_key(&self) -> Option<SubjectPublicKeyInfoDer<'_>> {
        Some(self.0.verifying_key().to_public_key_der().ok()?.into_vec().into())
    }

    fn algorithm(&self) -> SignatureAlgorithm {
        SignatureAlgorithm::ECDSA
    }
}

impl Signer for PrivateKey {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, Error> {
        let signature: DerSignature = self.0.try_sign(message).map_err(|err| Error::General(err.to_string()))?;
        Ok(signature.as_bytes().to_vec())
    }

    fn scheme(&self) -> SignatureScheme {
        SCHEME
    }
}
