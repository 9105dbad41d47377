//! Tests with a simulated store. `tests/clients/bucket.rs` reads encrypted objects with another implementation.

use model::SystemRandom;

use super::*;
use crate::SimStore;
use crate::encryption::{CHUNK_BYTES, HEADER_BYTES, STORED_CHUNK_BYTES};

const OLD: &str = "the old key, which has enough characters";
const NEW: &str = "the new key, which has enough characters";
const CHUNK: usize = CHUNK_BYTES as usize;
const ALL: Range<u64> = 0..u64::MAX;

fn with_keys(store: &Arc<SimStore>, keys: &[&str]) -> Bucket {
    let keys = Keys::parse(keys.join("\n").as_bytes()).unwrap_or_default();
    Bucket::new(store.clone(), keys, Arc::new(SystemRandom))
}

fn content(bytes: usize) -> Bytes {
    (0..bytes).map(|at| (at % 251) as u8).collect()
}

fn put(bucket: &Bucket, name: &str, content: &[u8]) {
    bucket.put(name, &mut content.chunks(50_000).map(|part| Ok(Bytes::copy_from_slice(part)))).unwrap();
}

fn names(store: &Arc<SimStore>) -> Vec<String> {
    store.names("")
}

#[test]
fn every_range_has_the_bytes_that_were_stored() {
    for bytes in [1, CHUNK - 1, CHUNK, CHUNK + 1, 3 * CHUNK + 7] {
        let (store, content) = (Arc::default(), content(bytes));
        let bucket = with_keys(&store, &[NEW]);
        put(&bucket, "a/b", &content);
        assert_eq!(bucket.list("a", None).unwrap(), [("a/b".to_owned(), bytes as u64)]);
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
    assert_ne!(first[HEADER_BYTES..][..16], second[HEADER_BYTES..][..16], "equal chunks look different");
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
    assert_eq!(names(&store), [ENCRYPTED_MARK]);
}

#[test]
fn nothing_plain_is_stored_beside_encrypted_objects() {
    let store = Arc::default();
    put(&with_keys(&store, &[NEW]), "a", b"secret");
    let reason = with_keys(&store, &[]).put("b", &mut [Ok("secret".into())].into_iter()).unwrap_err();
    assert!(reason.to_string().contains("remote.storage.key.file"), "{reason}");
    assert_eq!(names(&store), ["a.enc", ENCRYPTED_MARK]);
}

#[test]
fn an_object_whose_key_is_lacking_does_not_count_as_missing() {
    let store = Arc::default();
    put(&with_keys(&store, &[OLD]), "a", b"secret");
    for keys in [&[NEW][..], &[]] {
        let bucket = with_keys(&store, keys);
        let reason = bucket.read("a", ALL)().unwrap_err();
        assert_eq!(reason.kind(), ErrorKind::PermissionDenied);
        assert!(reason.to_string().contains("remote.storage.key.file"), "{reason}");
        assert_eq!(bucket.read("b", ALL)().unwrap_err().kind(), ErrorKind::NotFound);
    }
}

#[test]
fn an_object_that_was_changed_cut_or_renamed_is_rejected() {
    let store = Arc::default();
    let bucket = with_keys(&store, &[NEW]);
    put(&bucket, "a", &content(2 * CHUNK));
    let stored = store.read("a.enc", ALL)().unwrap();
    let (first, second) = stored.split_at(STORED_CHUNK_BYTES as usize);
    let mut flipped = stored.to_vec();
    flipped[100] ^= 1;
    let mut later_version = stored.to_vec();
    later_version[6] ^= 1;
    let changes = [
        ("a", later_version),
        ("a", flipped),
        ("a", [second, first].concat()),
        ("a", stored[..first.len() + 20].to_vec()),
        ("a", stored[..2].to_vec()),
        ("b", stored.to_vec()),
    ];
    for (name, changed) in changes {
        store.put_if(&encrypted(name), changed.into(), Condition::None).unwrap();
        assert_eq!(bucket.read(name, ALL)().unwrap_err().kind(), ErrorKind::InvalidData);
    }
}

#[test]
fn an_object_that_was_truncated_between_chunks_is_rejected() {
    let store = Arc::default();
    let bucket = with_keys(&store, &[NEW]);
    put(&bucket, "a", &content(3 * CHUNK));
    let stored = store.read("a.enc", ALL)().unwrap();
    for chunks in 0..3 {
        store.put_if("a.enc", stored.slice(..chunks * STORED_CHUNK_BYTES as usize), Condition::None).unwrap();
        let end = (chunks * CHUNK) as u64;
        for range in [ALL, end.saturating_sub(1)..end + 1, end..end + 1] {
            let error = bucket.read("a", range)().unwrap_err();
            assert!(error.kind() == ErrorKind::UnexpectedEof && error.to_string() == "a is truncated", "{error}");
        }
        assert_eq!(bucket.read("a", 0..end)().unwrap(), content(chunks * CHUNK), "the rest can be salvaged");
    }
    put(&bucket, "empty", b"");
    assert_eq!(bucket.read("empty", ALL)().unwrap(), "");
}

#[test]
fn format_1_is_read_to_its_end_and_a_later_format_is_not_called_corrupt() {
    use ring::aead::{Aad, Nonce};
    let store: Arc<SimStore> = Arc::default();
    let bucket = with_keys(&store, &[NEW]);
    let key = bucket.keys().current().unwrap();
    let read = |nonce: &[u8; 12], aad: &[u8]| {
        let (mut chunk, unique) = (content(CHUNK).to_vec(), Nonce::assume_unique_for_key(*nonce));
        key.of_object("a").seal_in_place_append_tag(unique, Aad::from(aad), &mut chunk).unwrap();
        store.put_if("a.enc", [&key.id.0[..], nonce, &chunk].concat().into(), Condition::None).unwrap();
        bucket.read("a", ALL)()
    };
    assert_eq!(read(b"random bytes", &[0; 8]).unwrap(), content(CHUNK));
    let error = read(b"TE3 and more", b"something new").unwrap_err();
    assert!(error.kind() == ErrorKind::Unsupported && error.to_string().contains("format 3; upgrade"), "{error}");
}

#[test]
fn a_part_that_cannot_be_read_leaves_no_object() {
    let store = Arc::default();
    let mut parts = [Ok(content(CHUNK + 1)), Err(ErrorKind::Interrupted.into())].into_iter();
    assert_eq!(with_keys(&store, &[NEW]).put("a", &mut parts).unwrap_err().kind(), ErrorKind::Interrupted);
    assert_eq!(names(&store), [ENCRYPTED_MARK]);
}

#[test]
fn a_broker_without_the_key_stops_writing_and_deleting_once_another_has_marked_the_bucket() {
    let store = Arc::default();
    let without_key = with_keys(&store, &[]);
    put(&without_key, "plain", b"before the key");
    put(&with_keys(&store, &[NEW]), "a", b"secret");
    assert!(MissingKey::is_cause_of(&without_key.check_encryption().unwrap_err()));
    assert!(without_key.put("b", &mut [Ok("secret".into())].into_iter()).is_err());
    assert!(without_key.delete("a").is_err(), "the encrypted object would be forgotten");
}

#[test]
fn a_seal_blocks_a_writer_and_is_invisible_to_readers() {
    for keys in [&[NEW][..], &[]] {
        let store = Arc::default();
        let (writer, other) = (with_keys(&store, keys), with_keys(&store, &[OLD, NEW]));
        let create = |name| writer.create(name, &mut [Ok("some content".into())].into_iter());
        create("s/1").unwrap();
        assert!(!other.seal("s/1", !keys.is_empty()).unwrap(), "the writer was first");
        assert!(other.seal("s/2", !keys.is_empty()).unwrap() && other.seal("s/2", !keys.is_empty()).unwrap());
        assert_eq!(create("s/2").unwrap_err().kind(), ErrorKind::AlreadyExists);
        assert_eq!(other.read("s/2", ALL)().unwrap_err().kind(), ErrorKind::NotFound);
        assert_eq!(other.list("s", None).unwrap(), [("s/1".to_owned(), 12)]);
    }
}

#[test]
fn a_store_that_ignores_conditions_or_denies_deletions_is_detected() {
    let store: Arc<SimStore> = Arc::default();
    let Limitations { has_conditional_writes, denied } = store.bucket().limitations().unwrap().clone();
    assert!(has_conditional_writes && denied.is_empty() && names(&store).is_empty());
    store.ignore_conditions();
    store.protect(Some(""));
    let bucket = store.bucket();
    let Limitations { has_conditional_writes, denied } = bucket.limitations().unwrap().clone();
    assert!(!has_conditional_writes && denied.len() == 1);
    bucket.swap("a", "first".into(), None).unwrap();
    assert_eq!(bucket.swap("a", "second".into(), None).unwrap_err().kind(), ErrorKind::AlreadyExists);
}

#[test]
fn a_read_only_bucket_changes_nothing() {
    let store = Arc::default();
    put(&with_keys(&store, &[]), "a", b"content");
    let bucket = with_keys(&store, &[NEW]);
    bucket.clone().set_read_only("a drill");
    let parts = || [Ok(Bytes::from("content"))].into_iter();
    let results = [
        bucket.put("b", &mut parts()),
        bucket.create("b", &mut parts()),
        bucket.seal("b", false).map(drop),
        bucket.swap("b", "content".into(), None).map(drop),
        bucket.delete("a"),
        bucket.ensure_id().map(drop),
        bucket.limitations().map(drop),
        bucket.check_encryption(),
    ];
    assert!(results.iter().all(Result::is_err), "{results:?}");
    assert_eq!(names(&store), ["a"]);
    assert_eq!(bucket.read("a", ALL)().unwrap(), "content");
}
