//! The cloud object stores, accessed through the object_store library.
//!
//! | module | job |
//! |---|---|
//! | `aws`, `azure`, `google` | the settings and credentials of each provider |
//! | `validate` | checks of settings on which object_store would panic |
//! | `http`, `proxy` | requests and their timeouts; connections, directly or through a proxy |
//! | `errors` | short error messages without secrets |

mod aws;
mod azure;
mod errors;
mod google;
mod http;
mod proxy;
mod validate;

use std::io::{self, ErrorKind};
use std::ops::Range;
use std::str::FromStr;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures::TryStreamExt;
use object_store::path::Path;
use object_store::{
    BackoffConfig, GetOptions, MultipartUpload, ObjectMeta, ObjectStore, ObjectStoreExt, PutMode, RetryConfig,
    UpdateVersion,
};
use rustls::crypto::CryptoProvider;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::task::{AbortHandle, JoinSet};

use crate::store::{Condition, Parts, Reading, Store, Version, is_transient};
pub use aws::AwsIdentity;
use errors::{Operation, Provider};
use http::Connector;
pub use proxy::ProxyConnection;

/// The part size of a multipart upload. Stores accept at most 10,000 parts, and S3 requires at least 5 MiB per part.
const PART_BYTES: usize = 8 << 20;

/// Parts of an object that are sent concurrently.
const CONCURRENT_PARTS: usize = 4;

/// Five retries take about 5 seconds. Callers retry after that, and report the error meanwhile.
const RETRY: RetryConfig = RetryConfig {
    backoff: BackoffConfig { init_backoff: Duration::from_millis(250), max_backoff: MAX_BACKOFF, base: 3.0 },
    max_retries: 5,
    retry_timeout: Duration::from_secs(90),
};

/// The longest pause between two attempts of a request.
pub const MAX_BACKOFF: Duration = Duration::from_secs(5);

/// A bucket of S3, Google Cloud Storage or Azure Blob Storage.
pub struct Cloud {
    store: Arc<dyn ObjectStore>,
    provider: Provider,
    prefix: Path,
    /// Dedicated threads, so that the TLS and request signing of uploads do not delay clients.
    threads: Handle,
    /// The runtime that owns these threads. `None` only during `drop`.
    runtime: Option<Runtime>,
}

impl Drop for Cloud {
    fn drop(&mut self) {
        // A runtime that is just dropped waits for its threads, and panics if it is on a thread of another runtime.
        self.runtime.take().into_iter().for_each(Runtime::shutdown_background);
    }
}

impl Cloud {
    /// Opens the store at a URL such as `s3://bucket/prefix`. Sends no request. Credentials, region, endpoint and proxy
    /// come from the environment. `ca_bundle` has the system's CA certificates in PEM.
    ///
    /// # Errors
    /// A message without credentials.
    pub fn open(url: &str, crypto: Arc<CryptoProvider>, ca_bundle: Vec<u8>) -> Result<Self, String> {
        let form = "use s3://bucket/prefix, gs://bucket/prefix, az://container/prefix or file:///directory";
        let (scheme, location) = url.split_once("://").ok_or(form)?;
        let (bucket, prefix) = location.split_once('/').unwrap_or((location, ""));
        if bucket.contains('@') || location.contains('?') {
            return Err(format!("credentials belong in the environment, not in the URL; {form}"));
        }
        let connector = Connector::new(crypto, ca_bundle)?;
        let (provider, store) = match scheme {
            _ if bucket.is_empty() => return Err(form.to_owned()),
            "s3" => (Provider::Aws, aws::open(bucket, connector)?),
            "gs" => (Provider::Google, google::open(bucket, connector)?),
            "az" => (Provider::Azure, azure::open(bucket, connector)?),
            _ => return Err(form.to_owned()),
        };
        let prefix = Path::parse(prefix).map_err(|error| error.to_string())?;
        // Nothing may fail after the runtime is built: only `Cloud`'s `Drop` can safely drop it on a thread of another
        // runtime.
        let runtime = Builder::new_multi_thread().worker_threads(2).thread_name("bucket").enable_all().build();
        let runtime = runtime.map_err(|error| error.to_string())?;
        Ok(Cloud { store, provider, prefix, threads: runtime.handle().clone(), runtime: Some(runtime) })
    }

    fn path(&self, name: &str) -> Path {
        name.split('/').fold(self.prefix.clone(), |path, part| path.join(part))
    }

    /// Waits for a request about the object or folder `name`.
    fn run<T>(
        &self,
        operation: Operation,
        name: &str,
        request: impl Future<Output = object_store::Result<T>>,
    ) -> io::Result<T> {
        self.threads.block_on(request).map_err(|error| errors::explain(&error, self.provider, operation, name))
    }

    /// Only Google's conditional writes need the generation. Some S3 servers report one for a write but not for a read.
    fn version(&self, etag: Option<String>, generation: Option<String>) -> Version {
        Version { etag, generation: generation.filter(|_| self.provider == Provider::Google) }
    }

    /// Uploads `buffer` and the rest of `parts` in equally sized pieces, which some stores require, and completes the
    /// multipart upload.
    fn put_parts(
        &self,
        name: &str,
        upload: &mut dyn MultipartUpload,
        mut buffer: BytesMut,
        parts: Parts<'_>,
    ) -> io::Result<()> {
        let mut running = JoinSet::new();
        while !buffer.is_empty() {
            let part = buffer.split_to(buffer.len().min(PART_BYTES)).freeze();
            running.spawn_on(upload.put_part(part.into()), &self.threads);
            fill(&mut buffer, parts)?;
            let limit = if buffer.is_empty() { 0 } else { CONCURRENT_PARTS - 1 };
            while running.len() > limit {
                let sent = self.threads.block_on(running.join_next()).transpose()?.unwrap_or(Ok(()));
                sent.map_err(|error| errors::explain(&error, self.provider, Operation::Write, name))?;
            }
        }
        self.run(Operation::Write, name, upload.complete()).map(drop)
    }

    fn put_with_mode(&self, name: &str, bytes: Bytes, mode: PutMode) -> io::Result<Version> {
        let path = self.path(name);
        let written = self.run(Operation::Write, name, self.store.put_opts(&path, bytes.into(), mode.into()))?;
        Ok(self.version(written.e_tag, written.version))
    }
}

/// Appends parts until the buffer has `PART_BYTES`, or there are no more.
fn fill(buffer: &mut BytesMut, parts: Parts<'_>) -> io::Result<()> {
    while buffer.len() < PART_BYTES
        && let Some(part) = parts.next()
    {
        buffer.extend_from_slice(&part?);
    }
    Ok(())
}

impl Store for Cloud {
    fn put(&self, name: &str, parts: Parts<'_>) -> io::Result<()> {
        let mut buffer = BytesMut::new();
        fill(&mut buffer, parts)?;
        if buffer.len() < PART_BYTES {
            return self.put_if(name, buffer.freeze(), Condition::None).map(drop);
        }
        let mut upload = self.run(Operation::Write, name, self.store.put_multipart(&self.path(name)))?;
        // If the abort fails too, the first error is the one that matters.
        self.put_parts(name, &mut *upload, buffer, parts).inspect_err(|_| drop(self.threads.block_on(upload.abort())))
    }

    fn put_if(&self, name: &str, bytes: Bytes, condition: Condition<'_>) -> io::Result<Version> {
        let Version { etag, generation } = match condition {
            Condition::None => return self.put_with_mode(name, bytes, PutMode::Overwrite),
            Condition::Absent => return self.put_with_mode(name, bytes, PutMode::Create),
            Condition::Matches(Version { etag: None, generation: None }) => return Err(ErrorKind::Unsupported.into()),
            Condition::Matches(version) => version,
        };
        let update = |e_tag| {
            self.put_with_mode(
                name,
                bytes.clone(),
                PutMode::Update(UpdateVersion { e_tag, version: generation.clone() }),
            )
        };
        match update(etag.clone()) {
            // Older versions of Ceph compare the ETag without its quotes.
            Err(error) if error.kind() == ErrorKind::AlreadyExists && self.provider == Provider::Aws => {
                let retried = update(etag.as_ref().map(|etag| etag.trim_matches('"').to_owned()));
                retried.map_err(|second| if is_transient(&second) { second } else { error })
            }
            written => written,
        }
    }

    fn get(&self, name: &str) -> io::Result<(Bytes, Version)> {
        self.run(Operation::Read, name, async {
            let object = self.store.get(&self.path(name)).await?;
            let version = self.version(object.meta.e_tag.clone(), object.meta.version.clone());
            Ok((object.bytes().await?, version))
        })
    }

    fn read(&self, name: &str, range: Range<u64>) -> Reading {
        let (store, path, provider, name) = (self.store.clone(), self.path(name), self.provider, name.to_owned());
        let (sender, result) = mpsc::sync_channel(1);
        let task = self.threads.spawn(async move {
            let read = read_range(&*store, &path, range).await;
            // The reader may have gone.
            drop(sender.send(read.map_err(|error| errors::explain(&error, provider, Operation::Read, &name))));
        });
        let task = AbortOnDrop(task.abort_handle());
        Box::new(move || {
            let _task = task;
            result.recv().unwrap_or_else(|_| Err(io::Error::other("the broker is stopping")))
        })
    }

    fn delete(&self, name: &str) -> io::Result<()> {
        match self.run(Operation::Delete, name, self.store.delete(&self.path(name))) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            deleted => deleted,
        }
    }

    fn list(&self, folder: &str, after: Option<&str>) -> io::Result<Vec<(String, u64)>> {
        // Azurite rejects a listing with a start offset, so for Azure the names are only filtered afterwards.
        let listing = match after.filter(|_| self.provider != Provider::Azure) {
            Some(after) => self.store.list_with_offset(Some(&self.path(folder)), &self.path(after)),
            None => self.store.list(Some(&self.path(folder))),
        };
        let found: Vec<ObjectMeta> = self.run(Operation::List, folder, listing.try_collect())?;
        let entry = |object: &ObjectMeta| -> Option<(String, u64)> {
            let parts: Vec<_> = object.location.prefix_match(&self.prefix)?.collect();
            let name = parts.iter().map(AsRef::as_ref).collect::<Vec<&str>>().join("/");
            after.is_none_or(|after| *name > *after).then_some((name, object.size))
        };
        Ok(found.iter().filter_map(entry).collect())
    }
}

/// Reads a range, and resumes after an error as long as each attempt makes progress.
async fn read_range(store: &dyn ObjectStore, path: &Path, range: Range<u64>) -> object_store::Result<Bytes> {
    let mut bytes = Vec::new();
    while range.start + (bytes.len() as u64) < range.end {
        let before = bytes.len();
        let options = GetOptions { range: Some((range.start + before as u64..range.end).into()), ..Default::default() };
        let object = store.get_opts(path, options).await?;
        bytes.reserve_exact(object.range.end.saturating_sub(object.range.start).min(PART_BYTES as u64 * 2) as usize);
        let mut body = object.into_stream();
        loop {
            match body.try_next().await {
                Ok(Some(part)) => bytes.extend_from_slice(&part),
                Ok(None) => return Ok(bytes.into()),
                Err(_) if bytes.len() > before => break,
                Err(error) => return Err(error),
            }
        }
    }
    Ok(bytes.into())
}

struct AbortOnDrop(AbortHandle);

impl Drop for AbortOnDrop {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// Returns the value of an environment variable, unless it is empty.
fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

/// Returns object_store's settings from the environment variables with this prefix. Skips empty variables, which the
/// library's own reader would treat as values.
fn settings<Key: FromStr>(prefix: &str) -> Vec<(Key, String)> {
    let names = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    let setting = |name: String| Some((name.to_ascii_lowercase().parse().ok()?, variable(&name)?));
    names.filter(|name| name.starts_with(prefix)).filter_map(setting).collect()
}
