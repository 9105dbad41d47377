//! Certificates and keys, as read from files.

use std::fmt;
use std::io;

use rustls::pki_types::pem::{self, PemObject};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use crate::BoxFuture;

/// This broker's certificate and key, and the CAs that it trusts.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Credentials {
    /// The broker's certificate, followed by the intermediate ones up to a trusted CA.
    pub chain: PemFile,
    /// The private key of the first certificate: PKCS #8, PKCS #1 or SEC 1, without a password.
    pub key: PemFile,
    /// The certificates of the trusted CAs.
    pub trusted: PemFile,
}

/// A file in PEM format.
#[derive(Clone, PartialEq, Eq)]
pub struct PemFile {
    /// The file's name, for messages.
    pub name: String,
    /// The file's content.
    pub text: Vec<u8>,
}

/// Reads [`Credentials`] from their source.
pub trait ReadCredentials: Send + Sync + 'static {
    /// Reads the current credentials.
    fn read(&self) -> BoxFuture<Result<Credentials, TlsError>>;
}

/// The reason why certificates can't be used.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// A file can't be read.
    #[error("cannot read {file}: {reason}; check the path and its permissions")]
    Unreadable {
        /// The file.
        file: String,
        /// The error of the operating system.
        reason: io::Error,
    },
    /// A key store can't be opened.
    #[error("cannot open {file}: {reason}; check its password and its format")]
    Store {
        /// The file.
        file: String,
        /// The fault.
        reason: String,
    },
    /// A file is not in PEM format.
    #[error("{file} is not in PEM format: {reason}; convert the file to PEM")]
    NotPem {
        /// The file.
        file: String,
        /// The fault in the format. It never quotes the file, which may hold a private key.
        reason: &'static str,
    },
    /// A file contains no certificate.
    #[error("there is no certificate in {file}; put one there that begins with -----BEGIN CERTIFICATE-----")]
    NoCertificate {
        /// The file.
        file: String,
    },
    /// A CA's certificate is invalid.
    #[error("a certificate in {file} can't be used: {reason}; remove the certificate, or create a new one")]
    BadAuthority {
        /// The file.
        file: String,
        /// The fault.
        reason: String,
    },
    /// A file contains no private key.
    #[error(
        "there is no private key in {file} that can be read without a password; convert the key with openssl pkcs8 \
         -topk8 -nocrypt"
    )]
    NoKey {
        /// The file.
        file: String,
    },
    /// The key does not belong to the certificate.
    #[error(
        "the private key in {key} does not belong to the first certificate in {chain}; use a key and a certificate \
         that belong together"
    )]
    Mismatch {
        /// The certificate's file.
        chain: String,
        /// The key's file.
        key: String,
    },
    /// The certificate has expired.
    #[error("the certificate in {chain} has expired; renew it")]
    Expired {
        /// The certificate's file.
        chain: String,
    },
    /// The certificate is not valid yet.
    #[error("the certificate in {chain} is not valid yet; check this machine's clock")]
    NotYet {
        /// The certificate's file.
        chain: String,
    },
    /// Other brokers, which trust the same CAs, would reject the certificate.
    #[error(
        "the certificate in {chain} is not signed by a CA in {trusted}; add its CA certificate to that file, or the \
         missing intermediate certificates to {chain}"
    )]
    Untrusted {
        /// The certificate's file.
        chain: String,
        /// The file of the CAs.
        trusted: String,
    },
    /// The certificate is not valid for both ends of a connection. A broker needs both, since it dials and is dialled.
    #[error(
        "the certificate in {chain} is not valid for both ends of a connection; create one with the extended key \
         usages serverAuth and clientAuth, or with none"
    )]
    Purpose {
        /// The certificate's file.
        chain: String,
    },
    /// The certificate does not name the host at which other brokers reach this one.
    #[error(
        "the certificate in {chain} is not valid for {host}, this broker's advertised address; create one with this \
         subject alternative name, set cluster.advertise to a name in the certificate, or leave \
         cluster.ssl.endpoint.identification.algorithm empty on all brokers"
    )]
    OtherName {
        /// The certificate's file.
        chain: String,
        /// The missing host.
        host: String,
    },
    /// The certificate is invalid.
    #[error("the certificate in {chain} can't be used: {reason}; create a new one")]
    Unusable {
        /// The certificate's file.
        chain: String,
        /// The fault.
        reason: rustls::Error,
    },
}

impl PemFile {
    /// Returns the certificates in the file.
    pub fn certificates(&self) -> Result<Vec<CertificateDer<'static>>, TlsError> {
        let found: Result<Vec<_>, pem::Error> = CertificateDer::pem_slice_iter(&self.text).collect();
        match found {
            Ok(found) if found.is_empty() => Err(TlsError::NoCertificate { file: self.name.clone() }),
            Ok(found) => Ok(found),
            Err(err) => Err(self.not_pem(&err)),
        }
    }

    /// Returns the first private key in the file.
    pub fn private_key(&self) -> Result<PrivateKeyDer<'static>, TlsError> {
        PrivateKeyDer::from_pem_slice(&self.text).map_err(|err| match err {
            pem::Error::NoItemsFound => TlsError::NoKey { file: self.name.clone() },
            err => self.not_pem(&err),
        })
    }

    /// Describes a parse error without the parser's own message, which quotes the offending line and so could reveal
    /// the key.
    fn not_pem(&self, reason: &pem::Error) -> TlsError {
        let reason = match reason {
            pem::Error::MissingSectionEnd { .. } => "a section has no line -----END ...-----",
            pem::Error::IllegalSectionStart { .. } => "a line -----BEGIN ...----- is malformed",
            pem::Error::Base64Decode(_) => "a section is not in Base64",
            _ => "its sections can't be read",
        };
        TlsError::NotPem { file: self.name.clone(), reason }
    }
}

/// Prints only the name, since keys must not appear in logs.
impl fmt::Debug for PemFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}
