//! Tests with real files.

use std::sync::Arc;

use model::SystemRandom;

use super::*;
use crate::{Bucket, Keys};

fn bucket(root: &Path) -> Bucket {
    Bucket::new(Arc::new(Directory::new(root)), Keys::default(), Arc::new(SystemRandom))
}

fn put(bucket: &Bucket, name: &str) -> io::Result<()> {
    bucket.put(name, &mut [Ok("some".into()), Ok(" content".into())].into_iter())
}

#[test]
fn an_object_is_read_in_ranges_and_deleted() {
    let dir = tempfile::tempdir().unwrap();
    let bucket = bucket(&dir.path().join("new"));
    bucket.ensure_id().unwrap();
    put(&bucket, "a/b").unwrap();
    assert_eq!(bucket.read("a/b", 2..100)().unwrap(), "me content");
    assert_eq!(bucket.read("a/b", 99..100)().unwrap_err().kind(), ErrorKind::UnexpectedEof);
    bucket.delete("a/b").unwrap();
    bucket.delete("a/b").unwrap();
    assert_eq!(bucket.read("a/b", 0..1)().unwrap_err().kind(), ErrorKind::NotFound);
}

#[test]
fn an_upload_that_fails_leaves_no_file() {
    let dir = tempfile::tempdir().unwrap();
    let bucket = bucket(dir.path());
    bucket.ensure_id().unwrap();
    let mut parts = [Ok("start".into()), Err(ErrorKind::InvalidData.into())].into_iter();
    assert_eq!(bucket.put("a/b", &mut parts).unwrap_err().kind(), ErrorKind::InvalidData);
    assert_eq!(fs::read_dir(dir.path().join("a")).unwrap().count(), 0);
}

#[test]
fn nothing_is_written_below_an_unmounted_directory() {
    let dir = tempfile::tempdir().unwrap();
    let (mount_point, bucket) = (dir.path().join("nas"), bucket(&dir.path().join("nas")));
    assert!(bucket.list("topics", None).unwrap_err().to_string().contains("does not exist"));
    bucket.ensure_id().unwrap();
    fs::rename(&mount_point, dir.path().join("elsewhere")).unwrap();
    fs::create_dir(&mount_point).unwrap();
    assert!(put(&bucket, "a/b").unwrap_err().to_string().contains("mounted"));
    assert!(bucket.delete("a/b").is_err(), "the object would be forgotten, and stay on the other file system");
    assert_eq!(fs::read_dir(&mount_point).unwrap().count(), 0);
}

#[test]
fn of_concurrent_conditional_writes_exactly_one_succeeds() {
    let dir = tempfile::tempdir().unwrap();
    let bucket = bucket(dir.path());
    bucket.ensure_id().unwrap();
    assert!(bucket.limitations().unwrap().has_conditional_writes);
    for round in 0..5 {
        let version = bucket.get("current").unwrap().map(|(_, version)| version);
        let swap = |writer: u32| bucket.swap("current", format!("{round} {writer}").into(), version.as_ref()).is_ok();
        let succeeded = std::thread::scope(|scope| {
            let writers: Vec<_> = (0..4).map(|writer| scope.spawn(move || swap(writer))).collect();
            writers.into_iter().filter_map(|writer| writer.join().unwrap().then_some(())).count()
        });
        assert_eq!(succeeded, 1, "round {round}");
    }
}

#[test]
fn files_of_interrupted_writes_are_not_listed_and_removed_later() {
    let dir = tempfile::tempdir().unwrap();
    let bucket = bucket(dir.path());
    bucket.ensure_id().unwrap();
    put(&bucket, "a/old").unwrap();
    File::create(dir.path().join("a/running#1")).unwrap();
    for name in ["a/old", "a/killed#1"] {
        let file = File::options().append(true).create(true).open(dir.path().join(name)).unwrap();
        file.set_modified(file.metadata().unwrap().modified().unwrap() - 2 * ABANDONED_AFTER).unwrap();
    }
    assert_eq!(bucket.list("a", None).unwrap(), [("a/old".to_owned(), 12)]);
    bucket.remove_incomplete("a").unwrap();
    let exists = ["old", "running#1", "killed#1"].map(|name| dir.path().join("a").join(name).exists());
    assert_eq!(exists, [true, true, false]);
}
