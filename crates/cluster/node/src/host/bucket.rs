//! Opens the bucket of `remote.storage.url`.

use std::path::Path;
use std::sync::Arc;

use bucket::{Bucket, Cloud, Directory, Keys, Store};
use config::BrokerConfig;
use disk::Disk;
use security::tls_provider;

use crate::error::StartError;
use crate::host::authorities::public_authorities;
use crate::host::env::Env;

/// The maximum number of bytes that are read of a key file: more than a thousand keys.
const MAX_KEY_FILE_BYTES: u64 = 1 << 20;

/// The error message for writes to the bucket during a drill (a restore rehearsal).
pub(crate) const DRILL: &str = "this data directory was restored for a drill, and never changes the bucket";

/// Returns the bucket that `remote.storage.url` specifies. No request is sent yet.
pub(crate) fn open(config: &BrokerConfig, env: &Env) -> Result<Option<Bucket>, StartError> {
    config.remote_storage_url().map(|url| open_bucket(url, config.remote_storage_key_file(), env)).transpose()
}

/// Opens the bucket with this URL. With a `key_file`, its new objects are encrypted. No request is sent yet.
///
/// # Errors
/// The URL, the key file or the provider's settings are invalid.
pub fn open_bucket(url: &str, key_file: Option<&Path>, env: &Env) -> Result<Bucket, StartError> {
    let keys = key_file.map(|path| read_keys(&*env.disk, path)).transpose()?.unwrap_or_default();
    let failed = |reason| StartError::Bucket { url: without_secrets(url), reason };
    let store: Arc<dyn Store> = match (&env.store, url.strip_prefix("file://")) {
        (Some(simulated), _) => simulated.clone(),
        (None, Some("")) => return Err(failed("use file:///directory".to_owned())),
        (None, Some(path)) => Arc::new(Directory::new(path)),
        (None, None) => {
            // Without CA certificates, servers without TLS can still be reached, and the others get a clear error.
            let ca_bundle = public_authorities(&*env.disk).unwrap_or_default();
            Arc::new(Cloud::open(url, Arc::new(tls_provider()), ca_bundle).map_err(failed)?)
        }
    };
    Ok(Bucket::new(store, keys, env.random.clone()))
}

fn read_keys(disk: &dyn Disk, path: &Path) -> Result<Keys, StartError> {
    let failed = |reason| StartError::BucketKeys { path: path.to_owned(), reason };
    let file = disk::read_start(disk, path, MAX_KEY_FILE_BYTES).map_err(|reason| failed(reason.to_string()))?;
    Keys::parse(&file).map_err(failed)
}

/// Removes the user and the query from an invalid URL.
fn without_secrets(url: &str) -> String {
    let url = url.split('?').next().unwrap_or_default();
    match (url.split_once("://"), url.rsplit_once('@')) {
        (Some((scheme, _)), Some((_, rest))) => format!("{scheme}://{rest}"),
        (None, Some((_, rest))) => rest.to_owned(),
        _ => url.to_owned(),
    }
}
