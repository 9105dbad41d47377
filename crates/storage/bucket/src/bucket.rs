//! [`Bucket`]: an object store that encrypts and decrypts objects with the broker's keys.
//!
//! The name of an encrypted object has a suffix. So objects that were written before a key was configured stay
//! readable, and a broker without the key never mistakes encrypted bytes for corrupt records.

use std::io::{self, ErrorKind};
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use model::Random;

use crate::access::Limitations;
use crate::encryption;
use crate::keys::{KeyId, Keys, MissingKey};
use crate::store::{Condition, Parts, Reading, Store, Version, is_transient};

const SUFFIX: &str = ".enc";

/// The object that marks a bucket as encrypted. A broker without a key writes nothing to such a bucket.
const ENCRYPTED_MARK: &str = "encrypted";

/// The content of a [seal](Bucket::seal), a placeholder that reserves an object name. No other object is this short.
const SEAL: &[u8] = b"TIDESEAL";

/// The read retries of `with_long_retries`. Together with the store's own retries, they take about five minutes.
const LONG_RETRIES: u32 = 40;
const LONG_BACKOFF: Duration = Duration::from_secs(2);

/// A bucket whose new objects are encrypted if there are keys. Names, ranges and lengths are those of the plain
/// objects, and errors are those of a [`Store`]. Cheap to clone.
#[derive(Clone)]
pub struct Bucket {
    pub(crate) inner: Arc<Inner>,
    /// The number of times that a read is repeated after the store's own retries have failed.
    read_retries: u32,
}

pub(crate) struct Inner {
    pub(crate) store: Arc<dyn Store>,
    keys: Keys,
    pub(crate) random: Arc<dyn Random>,
    /// The reason why all writes and deletions are rejected.
    read_only: OnceLock<&'static str>,
    /// True once the bucket's `ENCRYPTED_MARK` object is known to be consistent with the configured keys.
    is_mark_checked: AtomicBool,
    pub(crate) limitations: OnceLock<Limitations>,
}

impl Bucket {
    /// Wraps a store. Sends no request.
    pub fn new(store: Arc<dyn Store>, keys: Keys, random: Arc<dyn Random>) -> Self {
        let (read_only, is_mark_checked, limitations) = Default::default();
        Bucket {
            inner: Arc::new(Inner { store, keys, random, read_only, is_mark_checked, limitations }),
            read_retries: 0,
        }
    }

    /// Returns a handle whose reads keep retrying through an outage of several minutes.
    pub fn with_long_retries(&self) -> Self {
        Bucket { inner: self.inner.clone(), read_retries: LONG_RETRIES }
    }

    /// Returns the keys.
    pub fn keys(&self) -> &Keys {
        &self.inner.keys
    }

    /// Rejects all later writes and deletions, through any clone, with this reason.
    pub fn set_read_only(&self, reason: &'static str) {
        self.inner.read_only.get_or_init(|| reason);
    }

    /// Returns true after [`set_read_only`](Self::set_read_only).
    pub fn is_read_only(&self) -> bool {
        self.inner.read_only.get().is_some()
    }

    /// Writes an object. The caller never uses the name for other content, so a late or repeated request is harmless.
    pub fn put(&self, name: &str, parts: Parts<'_>) -> io::Result<()> {
        let store = self.store_for_data()?;
        match self.inner.keys.current() {
            Some(key) => store.put(&encrypted(name), &mut encryption::encrypt(name, parts, key, &*self.inner.random)),
            None => store.put(name, parts),
        }
    }

    /// Writes an object with a single request, unless the name is taken or [sealed](Self::seal). Needs a store with
    /// [conditional writes](Limitations::has_conditional_writes).
    pub fn create(&self, name: &str, parts: Parts<'_>) -> io::Result<()> {
        let store = self.store_for_data()?;
        let (name, parts): (String, io::Result<Vec<Bytes>>) = match self.inner.keys.current() {
            Some(key) => (encrypted(name), encryption::encrypt(name, parts, key, &*self.inner.random).collect()),
            None => (name.to_owned(), parts.collect()),
        };
        store.put_if(&name, parts?.concat().into(), Condition::Absent).map(drop)
    }

    /// Reserves a name with a placeholder (a seal), so that another writer can't [create](Self::create) the object.
    /// `is_encrypted` tells whether that writer has a key. Returns false if the writer created the object first. Reads
    /// and listings don't show seals.
    pub fn seal(&self, name: &str, is_encrypted: bool) -> io::Result<bool> {
        let name = if is_encrypted { encrypted(name) } else { name.to_owned() };
        match self.swap(&name, Bytes::from_static(SEAL), None) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {
                // S3 also reports a conflict while the other write is still in progress.
                let found = optional(self.inner.store.read(&name, 0..SEAL.len() as u64 + 1)())?;
                Ok(found.ok_or_else(|| io::Error::new(ErrorKind::ResourceBusy, error))? == SEAL)
            }
            sealed => sealed.map(|_| true),
        }
    }

    /// Reads a small object that is never encrypted, with its version.
    pub fn get(&self, name: &str) -> io::Result<Option<(Bytes, Version)>> {
        optional(self.inner.store.get(name))
    }

    /// Compare-and-swap of a small unencrypted object: writes it if it still has the `expected` version, where `None`
    /// means that it must not exist. Without conditional writes, the comparison and the write are two requests, and
    /// another writer may come between them.
    pub fn swap(&self, name: &str, bytes: Bytes, expected: Option<&Version>) -> io::Result<Version> {
        let store = self.writable_store()?;
        if self.limitations()?.has_conditional_writes {
            return store.put_if(name, bytes, expected.map_or(Condition::Absent, Condition::Matches));
        }
        if self.get(name)?.map(|(_, version)| version).as_ref() == expected {
            store.put_if(name, bytes, Condition::None)
        } else {
            Err(io::Error::new(ErrorKind::AlreadyExists, format!("{name} was changed by another writer")))
        }
    }

    /// Starts to read a range of an object. Fails with [`MissingKey`] if the object is encrypted with an unknown key.
    pub fn read(&self, name: &str, range: Range<u64>) -> Reading {
        let (this, name, has_key) = (self.clone(), name.to_owned(), self.inner.keys.current().is_some());
        // Try the encrypted name first if there is a key, and the plain name first otherwise.
        let first = self.read_as(&name, range.clone(), has_key);
        Box::new(move || {
            let read = match first() {
                Err(error) if error.kind() == ErrorKind::NotFound => this.read_as(&name, range.clone(), !has_key)(),
                read => read,
            };
            if this.read_retries == 0 || !read.as_ref().is_err_and(is_transient) {
                return read;
            }
            std::thread::sleep(LONG_BACKOFF);
            Bucket { read_retries: this.read_retries - 1, ..this }.read(&name, range)()
        })
    }

    fn read_as(&self, name: &str, range: Range<u64>, is_encrypted: bool) -> Reading {
        let reading = if is_encrypted {
            self.inner.store.read(&encrypted(name), encryption::stored_range(&range))
        } else {
            self.inner.store.read(name, range.clone())
        };
        let (this, name) = (self.clone(), name.to_owned());
        Box::new(move || match reading() {
            Ok(bytes) if range.start == 0 && bytes == SEAL => Err(missing(&name)),
            Ok(bytes) if is_encrypted => encryption::decrypt(&name, &bytes, range, &this.inner.keys),
            Err(error) if error.kind() == ErrorKind::NotFound => Err(missing(&name)),
            read => read,
        })
    }

    /// Returns the key that an object is encrypted with, or `None` for a plain or missing object. Needs no key.
    pub fn key_of(&self, name: &str) -> impl FnOnce() -> io::Result<Option<KeyId>> + use<> {
        let reading = self.inner.store.read(&encrypted(name), 0..size_of::<KeyId>() as u64);
        move || Ok(optional(reading())?.and_then(|bytes| KeyId::from_prefix(&bytes)))
    }

    /// Deletes an object, plain or encrypted. Succeeds if it does not exist.
    pub fn delete(&self, name: &str) -> io::Result<()> {
        // Deleting both names would leave a delete marker for each object in a versioned bucket.
        let store = self.store_for_data()?;
        let is_encrypted = self.inner.keys.current().is_some()
            && !store.read(&encrypted(name), 0..1)().is_err_and(|error| error.kind() == ErrorKind::NotFound);
        store.delete(&if is_encrypted { encrypted(name) } else { name.to_owned() })
    }

    /// Returns the names and lengths of the objects below a folder, sorted by name. Skips the names that sort before
    /// `after`, if it is given.
    pub fn list(&self, folder: &str, after: Option<&str>) -> io::Result<Vec<(String, u64)>> {
        let plain = |(name, bytes): (String, u64)| match name.strip_suffix(SUFFIX) {
            Some(name) => (name.to_owned(), encryption::plain_bytes(bytes)),
            None => (name, bytes),
        };
        let listed = self.inner.store.list(folder, after)?.into_iter();
        let mut listed: Vec<_> = listed.filter(|(_, bytes)| *bytes != SEAL.len() as u64).map(plain).collect();
        listed.sort();
        Ok(listed)
    }

    /// Removes what interrupted writes have left below a folder.
    pub fn remove_incomplete(&self, folder: &str) -> io::Result<()> {
        self.writable_store()?.remove_incomplete(folder)
    }

    /// With a key, marks the bucket as encrypted. Without a key, fails if another broker has marked the bucket as
    /// encrypted. The first write or deletion runs this check too.
    pub fn check_encryption(&self) -> io::Result<()> {
        let was_checked = self.inner.is_mark_checked.load(Ordering::Relaxed);
        let checked = match self.inner.keys.current() {
            Some(_) if was_checked => return Ok(()),
            Some(_) if self.get(ENCRYPTED_MARK)?.is_some() => Ok(()),
            Some(_) => {
                let text = Bytes::from_static(b"Tidelog stores only encrypted objects here.\n");
                self.writable_store()?.put_if(ENCRYPTED_MARK, text, Condition::None).map(drop)
            }
            None if self.get(ENCRYPTED_MARK)?.is_some() => Err(MissingKey::of_bucket().into()),
            None => Ok(()),
        };
        self.inner.is_mark_checked.store(checked.is_ok(), Ordering::Relaxed);
        checked
    }

    pub(crate) fn writable_store(&self) -> io::Result<&dyn Store> {
        match self.inner.read_only.get() {
            Some(reason) => Err(io::Error::new(ErrorKind::ReadOnlyFilesystem, *reason)),
            None => Ok(&*self.inner.store),
        }
    }

    fn store_for_data(&self) -> io::Result<&dyn Store> {
        let store = self.writable_store()?;
        if !self.inner.is_mark_checked.load(Ordering::Relaxed) {
            self.check_encryption()?;
        }
        Ok(store)
    }
}

fn encrypted(name: &str) -> String {
    format!("{name}{SUFFIX}")
}

fn missing(name: &str) -> io::Error {
    io::Error::new(ErrorKind::NotFound, format!("{name} is missing from the bucket"))
}

/// Turns `NotFound` into `None`.
fn optional<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

#[cfg(test)]
mod tests;
