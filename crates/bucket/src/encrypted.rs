//! Encrypts objects before they leave the broker. `docs/architecture/bucket-format.md` has the layout.
//!
//! An object is encrypted in chunks of one length, each of which can be read by itself. So a range still takes one request.
//! The name of an encrypted object has a suffix. So objects from before there was a key stay readable, and a broker without
//! the key never takes encrypted bytes for damaged records.

use std::io::{self, ErrorKind};
use std::ops::Range;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use model::Random;
use ring::aead::{Aad, LessSafeKey, NONCE_LEN, Nonce};

use crate::keys::{KeyId, Keys};
use crate::{Bucket, Reading};

const SUFFIX: &str = ".enc";

/// The object that shows that a bucket is encrypted. A broker whose key was forgotten then stores nothing plain there.
const MARK: &str = "encrypted";

/// Bytes of the content in each chunk but the last. A read gets up to twice as much more than it needs.
const CHUNK_BYTES: u64 = 64 << 10;

/// Bytes before the content of a chunk: the id of the key, and the nonce.
const HEAD_BYTES: usize = size_of::<KeyId>() + NONCE_LEN;

/// Bytes of the tag behind the content of a chunk.
const TAG_BYTES: usize = 16;

const OVERHEAD_BYTES: u64 = (HEAD_BYTES + TAG_BYTES) as u64;
const STORED_CHUNK_BYTES: u64 = CHUNK_BYTES + OVERHEAD_BYTES;

/// A bucket whose new objects are encrypted, if there are keys. Names, ranges and lengths are those of the plain objects.
///
/// Objects that are [replaced](Bucket::replace) stay plain: a broker without the key must see who owns a backup.
#[derive(Clone)]
pub struct Encrypted {
    store: Arc<dyn Bucket>,
    keys: Arc<Keys>,
    random: Arc<dyn Random>,
    /// Set once the bucket's mark is known to fit the keys.
    is_prepared: OnceLock<()>,
}

impl Encrypted {
    /// Wraps a store. Without keys it stores plain objects, and explains why it can't read the others.
    pub fn new(store: Arc<dyn Bucket>, keys: Keys, random: Arc<dyn Random>) -> Self {
        Encrypted { store, keys: Arc::new(keys), random, is_prepared: OnceLock::new() }
    }

    /// Marks the bucket before the first encrypted object. Without keys, refuses a bucket that is marked.
    fn prepare(&self) -> io::Result<()> {
        if self.is_prepared.get().is_some() {
            return Ok(());
        }
        if self.keys.current().is_some() {
            self.store.replace(MARK, Bytes::from_static(b"Tidelog stores only encrypted objects here.\n"))?;
        } else {
            match self.store.read(MARK, 0..1)() {
                Ok(_) => return Err(needs_key("the bucket")),
                Err(why) if why.kind() == ErrorKind::NotFound => {}
                Err(why) => return Err(why),
            }
        }
        self.is_prepared.get_or_init(|| ());
        Ok(())
    }

    /// Encrypts the content of a chunk, which follows the room for its head.
    fn seal(&self, mut chunk: Vec<u8>, number: u64, id: KeyId, key: &LessSafeKey) -> io::Result<Bytes> {
        let mut nonce = [0; NONCE_LEN];
        nonce.copy_from_slice(&self.random.bytes()[..NONCE_LEN]);
        let (head, content) = chunk.split_at_mut(HEAD_BYTES);
        head.copy_from_slice(&[id.as_slice(), &nonce].concat());
        let tag = key.seal_in_place_separate_tag(Nonce::assume_unique_for_key(nonce), place(number), content);
        chunk.extend_from_slice(tag.map_err(|_| io::Error::other("a chunk could not be encrypted"))?.as_ref());
        Ok(chunk.into())
    }

    /// Decrypts whole chunks of an object, beginning with the chunk `first`.
    fn open(&self, name: &str, stored: &[u8], first: u64) -> io::Result<Bytes> {
        let damaged = || io::Error::new(ErrorKind::InvalidData, format!("{name} was changed after it was encrypted"));
        let (id, _) = stored.split_at_checked(size_of::<KeyId>()).ok_or_else(damaged)?;
        let key = self.keys.with_id(id).ok_or_else(|| needs_key(name))?.of_object(name);
        let mut plain = Vec::with_capacity(stored.len());
        for (chunk, number) in stored.chunks(STORED_CHUNK_BYTES as usize).zip(first..) {
            let (head, sealed) = chunk.split_at_checked(HEAD_BYTES).ok_or_else(damaged)?;
            let nonce = head.strip_prefix(id).and_then(|nonce| Nonce::try_assume_unique_for_key(nonce).ok());
            let at = plain.len();
            plain.extend_from_slice(sealed);
            key.open_in_place(nonce.ok_or_else(damaged)?, place(number), &mut plain[at..]).map_err(|_| damaged())?;
            plain.truncate(plain.len() - TAG_BYTES);
        }
        Ok(plain.into())
    }

    fn read_with_keys(&self, name: String, range: Range<u64>) -> Reading {
        let (first, end) = (range.start / CHUNK_BYTES, range.end.div_ceil(CHUNK_BYTES));
        let chunks = first.saturating_mul(STORED_CHUNK_BYTES)..end.saturating_mul(STORED_CHUNK_BYTES);
        let (this, reading) = (self.clone(), self.store.read(&encrypted(&name), chunks));
        Box::new(move || match reading() {
            Err(why) if why.kind() == ErrorKind::NotFound => this.store.read(&name, range)(),
            stored => {
                let plain = this.open(&name, &stored?, first)?;
                let position = |at: u64| (at - first * CHUNK_BYTES).min(plain.len() as u64) as usize;
                Ok(plain.slice(position(range.start)..position(range.end)))
            }
        })
    }

    /// Reads a plain object. An encrypted one must not count as missing: a restore would take that for the end of the backup.
    fn read_without_keys(&self, name: String, range: Range<u64>) -> Reading {
        let (store, reading) = (self.store.clone(), self.store.read(&name, range));
        Box::new(move || match reading() {
            Err(why) if why.kind() == ErrorKind::NotFound => match store.read(&encrypted(&name), 0..1)() {
                Ok(_) => Err(needs_key(&name)),
                Err(too) => Err(if too.kind() == ErrorKind::NotFound { why } else { too }),
            },
            read => read,
        })
    }
}

impl Bucket for Encrypted {
    fn put(&self, name: &str, parts: &mut dyn Iterator<Item = io::Result<Bytes>>) -> io::Result<()> {
        self.prepare()?;
        let Some(current) = self.keys.current() else { return self.store.put(name, parts) };
        let key = current.of_object(name);
        let mut sealed = chunks(parts).zip(0..).map(|(chunk, number)| self.seal(chunk?, number, current.id, &key));
        self.store.put(&encrypted(name), &mut sealed)
    }

    fn replace(&self, name: &str, bytes: Bytes) -> io::Result<()> {
        self.store.replace(name, bytes)
    }

    fn read(&self, name: &str, range: Range<u64>) -> Reading {
        match self.keys.current() {
            Some(_) => self.read_with_keys(name.to_owned(), range),
            None => self.read_without_keys(name.to_owned(), range),
        }
    }

    fn delete(&self, name: &str) -> io::Result<()> {
        if self.keys.current().is_some() {
            self.store.delete(&encrypted(name))?;
        }
        self.store.delete(name)
    }

    fn list(&self, folder: &str) -> io::Result<Vec<(String, u64)>> {
        let plain = |(name, bytes): (String, u64)| match name.strip_suffix(SUFFIX) {
            Some(name) => (name.to_owned(), bytes.saturating_sub(bytes.div_ceil(STORED_CHUNK_BYTES) * OVERHEAD_BYTES)),
            None => (name, bytes),
        };
        Ok(self.store.list(folder)?.into_iter().map(plain).collect())
    }
}

/// Cuts parts of any length into the contents of chunks. Each has room for its head before it.
fn chunks(parts: impl Iterator<Item = io::Result<Bytes>>) -> impl Iterator<Item = io::Result<Vec<u8>>> {
    const FULL: usize = HEAD_BYTES + CHUNK_BYTES as usize;
    let (mut parts, mut rest) = (parts.fuse(), Bytes::new());
    std::iter::from_fn(move || {
        let mut chunk = Vec::with_capacity(STORED_CHUNK_BYTES as usize);
        chunk.resize(HEAD_BYTES, 0);
        while chunk.len() < FULL {
            if rest.is_empty() {
                match parts.next() {
                    Some(Ok(part)) => rest = part,
                    Some(Err(why)) => return Some(Err(why)),
                    None => break,
                }
            }
            chunk.extend_from_slice(&rest.split_to(rest.len().min(FULL - chunk.len())));
        }
        (chunk.len() > HEAD_BYTES).then_some(Ok(chunk))
    })
}

/// Returns the number of a chunk as data that its tag covers, so that chunks can't change places.
fn place(number: u64) -> Aad<[u8; 8]> {
    Aad::from(number.to_le_bytes())
}

fn encrypted(name: &str) -> String {
    format!("{name}{SUFFIX}")
}

fn needs_key(name: &str) -> io::Error {
    let why = format!(
        "{name} is encrypted with a key that was not given; add it to the file of remote.storage.key.file, or of --key-file \
         for `tidelog remote`"
    );
    io::Error::new(ErrorKind::PermissionDenied, why)
}

#[cfg(test)]
mod tests;
