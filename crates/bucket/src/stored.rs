//! The real object stores.

use std::io::{self, ErrorKind};
use std::ops::Range;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use bytes::Bytes;
use futures::TryStreamExt;
use object_store::aws::AmazonS3Builder;
use object_store::azure::MicrosoftAzureBuilder;
use object_store::gcp::GoogleCloudStorageBuilder;
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt, RetryConfig, WriteMultipart};
use rustls::ClientConfig;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::time::timeout;

use crate::http::Connector;
use crate::{Bucket, Reading, aws_profile, validate};

/// Bytes of each part of a large object. Stores take at most 10,000 parts, and S3 at least 5 MiB.
const PART_BYTES: usize = 8 << 20;

/// Parts of an object that are sent at the same time.
const PARTS_AT_ONCE: usize = 4;

/// The longest time for a read, and for repeating any failed request. A consumer waits for the read, and has 30 s.
const RETRY_TIMEOUT: Duration = Duration::from_secs(20);

/// A bucket of a cloud, or a directory.
pub struct StoredObjects {
    store: Arc<dyn ObjectStore>,
    prefix: Path,
    /// Threads of their own, so that clients do not wait for the encryption of old records.
    threads: Handle,
    /// The runtime of these threads, until the drop.
    runtime: Option<Runtime>,
}

impl Drop for StoredObjects {
    fn drop(&mut self) {
        // A runtime that is just dropped waits for its threads, and panics if it is on a thread of another runtime.
        self.runtime.take().into_iter().for_each(Runtime::shutdown_background);
    }
}

impl StoredObjects {
    /// Opens the store at an address like `s3://bucket/prefix`. Sends no request. Credentials, region and endpoint come from
    /// where the provider's own tools look for them.
    ///
    /// # Errors
    /// The reason in words, without credentials.
    pub fn open(url: &str, tls: ClientConfig) -> Result<Self, String> {
        let form = "write s3://bucket/prefix, gs://bucket/prefix, az://container/prefix or file:///directory";
        let (scheme, place) = url.split_once("://").ok_or(form)?;
        let (bucket, prefix) = place.split_once('/').unwrap_or((place, ""));
        if bucket.is_empty() && scheme != "file" {
            return Err(form.to_owned());
        }
        let http = Connector(tls);
        let retry = RetryConfig { max_retries: 5, retry_timeout: RETRY_TIMEOUT, ..RetryConfig::default() };
        let store: object_store::Result<Arc<dyn ObjectStore>> = match scheme {
            "s3" => {
                let builder = aws_profile::fill_in(AmazonS3Builder::from_env()).with_allow_http(true);
                let builder = builder.with_bucket_name(bucket).with_retry(retry).with_http_connector(http);
                validate::s3(&builder)?;
                builder.build().map(|store| Arc::new(store) as _)
            }
            "gs" => {
                let builder = GoogleCloudStorageBuilder::from_env().with_bucket_name(bucket).with_retry(retry);
                validate::google(&builder)?;
                builder.with_http_connector(http).build().map(|store| Arc::new(store) as _)
            }
            "az" => {
                let builder = MicrosoftAzureBuilder::from_env().with_container_name(bucket).with_retry(retry);
                validate::azure(&builder)?;
                builder.with_allow_http(true).with_http_connector(http).build().map(|store| Arc::new(store) as _)
            }
            "file" => {
                std::fs::create_dir_all(place).map_err(|why| format!("{place}: {why}"))?;
                LocalFileSystem::new_with_prefix(place).map(|store| Arc::new(store.with_fsync(true)) as _)
            }
            _ => return Err(form.to_owned()),
        };
        let store = store.map_err(|why| why.to_string())?;
        let prefix = Path::parse(if scheme == "file" { "" } else { prefix }).map_err(|why| why.to_string())?;
        // Nothing may fail after this: only `StoredObjects` can drop the runtime on a thread of another one.
        let runtime = Builder::new_multi_thread().worker_threads(2).thread_name("bucket").enable_all().build();
        let runtime = runtime.map_err(|why| why.to_string())?;
        Ok(StoredObjects { store, prefix, threads: runtime.handle().clone(), runtime: Some(runtime) })
    }

    fn path(&self, name: &str) -> Path {
        name.split('/').fold(self.prefix.clone(), |path, part| path.join(part))
    }
}

impl Bucket for StoredObjects {
    fn put(&self, name: &str, parts: &mut dyn Iterator<Item = io::Result<Bytes>>) -> io::Result<()> {
        let path = self.path(name);
        let mut first = Vec::new();
        while first.len() < PART_BYTES
            && let Some(part) = parts.next()
        {
            first.extend_from_slice(&part?);
        }
        if first.len() < PART_BYTES {
            return self.threads.block_on(self.store.put(&path, first.into())).map(drop).map_err(error);
        }
        self.threads.block_on(async {
            let upload = self.store.put_multipart(&path).await.map_err(error)?;
            let mut upload = WriteMultipart::new_with_chunk_size(upload, PART_BYTES);
            upload.put(first.into());
            match send(parts, &mut upload).await {
                Ok(()) => upload.finish().await.map(drop).map_err(error), // ends the upload if a part has failed
                Err(why) => {
                    drop(upload.abort().await); // the error to return is the first one
                    Err(why)
                }
            }
        })
    }

    fn replace(&self, name: &str, bytes: Bytes) -> io::Result<()> {
        self.threads.block_on(self.store.put(&self.path(name), bytes.into())).map(drop).map_err(error)
    }

    fn read(&self, name: &str, range: Range<u64>) -> Reading {
        let (store, path) = (self.store.clone(), self.path(name));
        let (sender, answer) = mpsc::sync_channel(1);
        self.threads.spawn(async move {
            let read = timeout(RETRY_TIMEOUT, store.get_range(&path, range)).await;
            let read = read.unwrap_or_else(|_| Err(timed_out())).map_err(error);
            drop(sender.send(read)); // the reader may have gone
        });
        Box::new(move || answer.recv().unwrap_or_else(|_| Err(io::Error::other("the broker is being stopped"))))
    }

    fn list(&self, folder: &str) -> io::Result<Vec<(String, u64)>> {
        let listing = self.store.list(Some(&self.path(folder))).try_collect::<Vec<_>>();
        let found = self.threads.block_on(listing).map_err(error)?;
        let name = |object: &ObjectMeta| -> Option<String> {
            let parts: Vec<_> = object.location.prefix_match(&self.prefix)?.collect();
            Some(parts.iter().map(AsRef::as_ref).collect::<Vec<&str>>().join("/"))
        };
        Ok(found.iter().filter_map(|object| Some((name(object)?, object.size))).collect())
    }

    fn delete(&self, name: &str) -> io::Result<()> {
        match self.threads.block_on(self.store.delete(&self.path(name))) {
            Err(object_store::Error::NotFound { .. }) => Ok(()),
            done => done.map_err(error),
        }
    }
}

async fn send(parts: &mut dyn Iterator<Item = io::Result<Bytes>>, upload: &mut WriteMultipart) -> io::Result<()> {
    for part in parts {
        upload.put(part?);
        upload.wait_for_capacity(PARTS_AT_ONCE).await.map_err(error)?;
    }
    Ok(())
}

fn timed_out() -> object_store::Error {
    object_store::Error::Generic { store: "bucket", source: "it has not answered in time".into() }
}

fn error(why: object_store::Error) -> io::Error {
    let kind = match why {
        object_store::Error::NotFound { .. } => ErrorKind::NotFound,
        object_store::Error::PermissionDenied { .. } | object_store::Error::Unauthenticated { .. } => {
            ErrorKind::PermissionDenied
        }
        _ => ErrorKind::Other,
    };
    io::Error::new(kind, why)
}

#[cfg(test)]
mod tests;
