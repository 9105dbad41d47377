//! The format of encrypted objects (`docs/architecture/bucket-format.md`).
//!
//! An object is encrypted in fixed-size chunks, each of which can be decrypted independently. So a range read still
//! takes one request. A chunk's nonce starts with the format version and a flag that marks the last chunk. The
//! authentication tag covers the nonce, so a reader detects an object that was truncated at a chunk boundary.
//!
//! In format 1 the whole nonce was random. Both formats decrypt in the same way, so earlier versions can read format 2.

use std::io::{self, ErrorKind};
use std::ops::Range;

use bytes::Bytes;
use model::Random;
use ring::aead::{Aad, LessSafeKey, NONCE_LEN, Nonce};

use crate::keys::{Key, KeyId, Keys, MissingKey};
use crate::store::Parts;

/// The plaintext bytes in each chunk but the last. A range read fetches up to twice this many bytes more than it needs.
pub(crate) const CHUNK_BYTES: u64 = 64 << 10;

/// Bytes before the content of a chunk: the id of the key, and the nonce.
pub(crate) const HEADER_BYTES: usize = size_of::<KeyId>() + NONCE_LEN;

/// The size of the authentication tag that follows the content of a chunk.
const TAG_BYTES: usize = 16;

/// The start of a nonce. The format version follows as a digit.
const MAGIC: [u8; 2] = *b"TE";
const VERSION: u8 = b'2';

const OVERHEAD_BYTES: u64 = (HEADER_BYTES + TAG_BYTES) as u64;
pub(crate) const STORED_CHUNK_BYTES: u64 = CHUNK_BYTES + OVERHEAD_BYTES;

/// Returns the encrypted chunks of an object.
pub(crate) fn encrypt(
    name: &str,
    parts: Parts<'_>,
    key: &Key,
    random: &dyn Random,
) -> impl Iterator<Item = io::Result<Bytes>> {
    let object_key = key.of_object(name);
    // A lost object is uploaded again under the same name, and so with the same key. The nonces must differ.
    let first_counter = u128::from_le_bytes(random.bytes()) as u64;
    let mut chunks = chunks(parts).zip(0..).peekable();
    let seal = move |mut chunk: Vec<u8>, number: u64, is_last: bool| {
        let mut nonce = [0; NONCE_LEN];
        let (prefix, counter) = nonce.split_at_mut(NONCE_LEN - size_of::<u64>());
        prefix.copy_from_slice(&nonce_prefix(is_last));
        counter.copy_from_slice(&first_counter.wrapping_add(number).to_le_bytes());
        let (header, content) = chunk.split_at_mut(HEADER_BYTES);
        header.copy_from_slice(&[key.id.0.as_slice(), &nonce].concat());
        let tag = object_key.seal_in_place_separate_tag(Nonce::assume_unique_for_key(nonce), aad(number), content);
        chunk.extend_from_slice(tag.map_err(|_| io::Error::other("a chunk could not be encrypted"))?.as_ref());
        Ok(chunk.into())
    };
    std::iter::from_fn(move || {
        let (chunk, number) = chunks.next()?;
        Some(chunk.and_then(|chunk| seal(chunk, number, chunks.peek().is_none())))
    })
}

fn nonce_prefix(is_last: bool) -> [u8; 4] {
    [MAGIC[0], MAGIC[1], VERSION, u8::from(is_last)]
}

/// Returns the range of the chunks that hold a range of the content.
pub(crate) fn stored_range(range: &Range<u64>) -> Range<u64> {
    let (first, end) = (range.start / CHUNK_BYTES, range.end.div_ceil(CHUNK_BYTES));
    first.saturating_mul(STORED_CHUNK_BYTES)..end.saturating_mul(STORED_CHUNK_BYTES)
}

/// Returns the length of the content of an encrypted object.
pub(crate) fn plain_bytes(stored_bytes: u64) -> u64 {
    stored_bytes.saturating_sub(stored_bytes.div_ceil(STORED_CHUNK_BYTES) * OVERHEAD_BYTES)
}

/// Returns a range of an object's content. `stored` has the bytes of its [`stored_range`].
pub(crate) fn decrypt(name: &str, stored: &[u8], range: Range<u64>, keys: &Keys) -> io::Result<Bytes> {
    if stored.is_empty() {
        return if range.is_empty() { Ok(Bytes::new()) } else { Err(truncated(name)) };
    }
    let corrupt = || io::Error::new(ErrorKind::InvalidData, format!("{name} was changed after it was encrypted"));
    let id = KeyId::from_prefix(stored).ok_or_else(corrupt)?;
    let key = keys.with_id(id).ok_or_else(|| MissingKey::of_object(name, id))?.of_object(name);
    let (first, mut plain) = (range.start / CHUNK_BYTES, Vec::with_capacity(stored.len()));
    for (chunk, number) in stored.chunks(STORED_CHUNK_BYTES as usize).zip(first..) {
        let (header, sealed) = chunk.split_at_checked(HEADER_BYTES).ok_or_else(corrupt)?;
        let nonce = header.strip_prefix(&id.0).and_then(|nonce| Nonce::try_assume_unique_for_key(nonce).ok());
        let at = plain.len();
        plain.extend_from_slice(sealed);
        key.open_in_place(nonce.ok_or_else(corrupt)?, aad(number), &mut plain[at..])
            .map_err(|_| later_format(name, chunk, number, &key).unwrap_or_else(corrupt))?;
        plain.truncate(plain.len() - TAG_BYTES);
    }
    // A short chunk is always the last one. So a random format 1 nonce can be mistaken for the "not last" flag only if
    // the object ends at a chunk boundary.
    let last_full_chunk = stored.rchunks_exact(STORED_CHUNK_BYTES as usize).next();
    let ends_early =
        (plain.len() as u64) < range.end - first * CHUNK_BYTES && plain.len().is_multiple_of(CHUNK_BYTES as usize);
    if ends_early && last_full_chunk.is_some_and(|chunk| chunk[id.0.len()..].starts_with(&nonce_prefix(false))) {
        return Err(truncated(name));
    }
    let position = |at: u64| (at - first * CHUNK_BYTES).min(plain.len() as u64) as usize;
    let range = position(range.start)..position(range.end);
    Ok(Bytes::from(plain).slice(range))
}

fn truncated(name: &str) -> io::Error {
    io::Error::new(ErrorKind::UnexpectedEof, format!("{name} is truncated"))
}

/// Returns an error if a chunk failed to decrypt because it has a newer format. This must not be reported as
/// corruption, which a broker would repair.
fn later_format(name: &str, chunk: &[u8], number: u64, key: &LessSafeKey) -> Option<io::Error> {
    let (mut nonce, sealed) =
        chunk.get(size_of::<KeyId>()..)?.split_first_chunk().map(|(nonce, rest)| (*nonce, rest))?;
    let version = std::mem::replace(&mut nonce[MAGIC.len()], VERSION);
    if !nonce.starts_with(&MAGIC) || !(VERSION + 1..=b'9').contains(&version) {
        return None;
    }
    // If the chunk decrypts with the current version in its nonce, then the version byte is merely corrupt.
    key.open_in_place(Nonce::assume_unique_for_key(nonce), aad(number), &mut sealed.to_vec()).err()?;
    let message = format!("{name} has encryption format {}; upgrade Tidelog to read it", char::from(version));
    Some(io::Error::new(ErrorKind::Unsupported, message))
}

/// Regroups parts of any length into chunk-sized buffers, each starting with space for the header. An empty object has
/// one empty chunk.
fn chunks(parts: Parts<'_>) -> impl Iterator<Item = io::Result<Vec<u8>>> {
    const FULL: usize = HEADER_BYTES + CHUNK_BYTES as usize;
    let (mut parts, mut rest, mut is_first) = (parts.fuse(), Bytes::new(), true);
    std::iter::from_fn(move || {
        let mut chunk = Vec::with_capacity(STORED_CHUNK_BYTES as usize);
        chunk.resize(HEADER_BYTES, 0);
        while chunk.len() < FULL {
            if rest.is_empty() {
                match parts.next() {
                    Some(Ok(part)) => rest = part,
                    Some(Err(error)) => return Some(Err(error)),
                    None => break,
                }
            }
            chunk.extend_from_slice(&rest.split_to(rest.len().min(FULL - chunk.len())));
        }
        (std::mem::take(&mut is_first) || chunk.len() > HEADER_BYTES).then_some(Ok(chunk))
    })
}

/// The tag covers the number of a chunk, so that chunks can't be reordered.
fn aad(number: u64) -> Aad<[u8; 8]> {
    Aad::from(number.to_le_bytes())
}
