//! Tests with a simulated store. `tests/clients/bucket.rs` reads encrypted objects with another implementation.

use model::SystemRandom;

use super::*;
use crate::SimBucket;

const OLD: &str = "the old key, which has enough characters";
const NEW: &str = "the new key, which has enough characters";
const CHUNK: usize = CHUNK_BYTES as usize;
const ALL: Range<u64> = 0..u64::MAX;

fn with_keys(store: &Arc<SimBucket>, keys: &[&str]) -> Encrypted {
    let keys = Keys::parse(keys.join("\n").as_bytes()).unwrap_or_default();
    Encrypted::new(store.clone(), keys, Arc::new(SystemRandom))
}

fn content(bytes: usize) -> Bytes {
    (0..bytes).map(|at| (at % 251) as u8).collect()
}

fn put(bucket: &dyn Bucket, name: &str, content: &[u8]) {
    bucket.put(name, &mut content.chunks(50_000).map(|part| Ok(Bytes::copy_from_slice(part)))).unwrap();
}

fn names(store: &Arc<SimBucket>) -> Vec<String> {
    store.list("").unwrap().into_iter().map(|(name, _)| name).collect()
}

#[test]
fn every_range_has_the_bytes_that_were_stored() {
    for bytes in [1, CHUNK - 1, CHUNK, CHUNK + 1, 3 * CHUNK + 7] {
        let (store, content) = (Arc::default(), content(bytes));
        let bucket = with_keys(&store, &[NEW]);
        put(&bucket, "a/b", &content);
        assert_eq!(bucket.list("a").unwrap(), [("a/b".to_owned(), bytes as u64)]);
        let borders = [0, 1, CHUNK - 1, CHUNK, CHUNK + 1, 2 * CHUNK, bytes - 1, bytes, bytes + 5 * CHUNK];
        for start in borders.into_iter().filter(|start| *start < bytes) {
            for end in borders.into_iter().filter(|end| *end > start) {
                let read = bucket.read("a/b", start as u64..end as u64)().unwrap();
                assert!(read == content[start..end.min(bytes)], "{start}..{end} of {bytes}");
            }
        }
    }
}

#[test]
fn the_store_never_sees_the_content() {
    let store = Arc::default();
    put(&with_keys(&store, &[NEW]), "a", &[7; 2 * CHUNK]);
    let stored = store.read("a.enc", ALL)().unwrap();
    assert!(!stored.windows(8).any(|bytes| bytes == [7; 8]));
    let (first, second) = stored.split_at(STORED_CHUNK_BYTES as usize);
    assert_ne!(first[HEAD_BYTES..][..16], second[HEAD_BYTES..][..16], "equal chunks look different");
}

#[test]
fn objects_of_earlier_keys_and_of_none_are_read_and_deleted() {
    let store = Arc::default();
    let objects: [(&str, &[&str]); 3] = [("plain", &[]), ("old", &[OLD]), ("new", &[NEW, OLD])];
    objects.iter().for_each(|(name, keys)| put(&with_keys(&store, keys), name, name.as_bytes()));
    assert_eq!(with_keys(&store, &[NEW]).read("new", ALL)().unwrap(), "new");
    let bucket = with_keys(&store, &[NEW, OLD]);
    for (name, _) in objects {
        assert_eq!(bucket.read(name, ALL)().unwrap(), name);
        bucket.delete(name).unwrap();
        assert_eq!(bucket.read(name, ALL)().unwrap_err().kind(), ErrorKind::NotFound);
    }
    assert_eq!(names(&store), [MARK]);
}

#[test]
fn nothing_plain_is_stored_beside_encrypted_objects() {
    let store = Arc::default();
    put(&with_keys(&store, &[NEW]), "a", b"secret");
    let why = with_keys(&store, &[]).put("b", &mut [Ok("secret".into())].into_iter()).unwrap_err();
    assert!(why.to_string().contains("remote.storage.key.file"), "{why}");
    assert_eq!(names(&store), ["a.enc", MARK]);
}

#[test]
fn an_object_whose_key_is_lacking_does_not_count_as_missing() {
    let store = Arc::default();
    put(&with_keys(&store, &[OLD]), "a", b"secret");
    for keys in [&[NEW][..], &[]] {
        let bucket = with_keys(&store, keys);
        let why = bucket.read("a", ALL)().unwrap_err();
        assert_eq!(why.kind(), ErrorKind::PermissionDenied);
        assert!(why.to_string().contains("remote.storage.key.file"), "{why}");
        assert_eq!(bucket.read("b", ALL)().unwrap_err().kind(), ErrorKind::NotFound);
    }
}

#[test]
fn an_object_that_was_changed_cut_or_renamed_is_refused() {
    let store = Arc::default();
    let bucket = with_keys(&store, &[NEW]);
    put(&bucket, "a", &content(2 * CHUNK));
    let stored = store.read("a.enc", ALL)().unwrap();
    let (first, second) = stored.split_at(STORED_CHUNK_BYTES as usize);
    let mut flipped = stored.to_vec();
    flipped[100] ^= 1;
    let changes = [
        ("a", flipped),
        ("a", [second, first].concat()),
        ("a", stored[..first.len() + 20].to_vec()),
        ("a", stored[..2].to_vec()),
        ("b", stored.to_vec()),
    ];
    for (name, changed) in changes {
        store.replace(&encrypted(name), changed.into()).unwrap();
        assert_eq!(bucket.read(name, ALL)().unwrap_err().kind(), ErrorKind::InvalidData);
    }
}

#[test]
fn a_part_that_cannot_be_read_leaves_no_object() {
    let store = Arc::default();
    let mut parts = [Ok(content(CHUNK + 1)), Err(ErrorKind::Interrupted.into())].into_iter();
    assert_eq!(with_keys(&store, &[NEW]).put("a", &mut parts).unwrap_err().kind(), ErrorKind::Interrupted);
    assert_eq!(names(&store), [MARK]);
}
