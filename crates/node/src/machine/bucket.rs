//! Opens the bucket for old segments.

use std::path::Path;
use std::sync::Arc;

use bucket::{Bucket, Encrypted, Keys, StoredObjects};
use config::BrokerConfig;
use disk::Disk;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use rustls::{ClientConfig, RootCertStore};
use security::tls_provider;

use crate::error::StartError;
use crate::machine::authorities::public_authorities;
use crate::machine::env::Env;

/// The most bytes that are read of a file with keys: more than a thousand keys.
const MAX_KEY_FILE_BYTES: u64 = 1 << 20;

/// Returns the bucket that `remote.storage.url` names. No request is sent yet.
pub(crate) fn open(config: &BrokerConfig, env: &Env) -> Result<Option<Arc<dyn Bucket>>, StartError> {
    let Some(url) = config.remote_storage_url() else { return Ok(None) };
    if let Some(simulated) = &env.bucket {
        return Ok(Some(simulated.clone()));
    }
    open_bucket(url, config.remote_storage_key_file(), env).map(Some)
}

/// Opens the bucket with this address. With a `key_file`, its new objects are encrypted. No request is sent yet.
///
/// # Errors
/// The address is wrong, the file with the keys, or the settings that the provider's tools take.
pub fn open_bucket(url: &str, key_file: Option<&Path>, env: &Env) -> Result<Arc<dyn Bucket>, StartError> {
    let keys = key_file.map(|path| read_keys(&*env.disk, path)).transpose()?.unwrap_or_default();
    let failed = |why| StartError::Bucket { url: url.to_owned(), why };
    let tls = tls(&*env.disk).map_err(|why| failed(why.to_string()))?;
    let store = StoredObjects::open(url, tls).map_err(failed)?;
    Ok(Arc::new(Encrypted::new(Arc::new(store), keys, env.random.clone())))
}

fn read_keys(disk: &dyn Disk, path: &Path) -> Result<Keys, StartError> {
    let failed = |why| StartError::BucketKeys { path: path.to_owned(), why };
    let file = disk::read_start(disk, path, MAX_KEY_FILE_BYTES).map_err(|why| failed(why.to_string()))?;
    Keys::parse(&file).map_err(failed)
}

fn tls(disk: &dyn Disk) -> Result<ClientConfig, rustls::Error> {
    // Without them, only servers that need no encryption can be reached.
    let text = public_authorities(disk).unwrap_or_default();
    let mut authorities = RootCertStore::empty();
    authorities.add_parsable_certificates(CertificateDer::pem_slice_iter(&text).filter_map(Result::ok));
    let tls = ClientConfig::builder_with_provider(Arc::new(tls_provider())).with_safe_default_protocol_versions()?;
    Ok(tls.with_root_certificates(authorities).with_no_client_auth())
}
