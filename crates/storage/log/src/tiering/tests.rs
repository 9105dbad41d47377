//! Tests of logs whose old segments are in a simulated bucket.

use std::sync::Arc;

use bucket::SimStore;
use disk::SimDisk;
use record::{BatchBuilder, BatchHeader, BatchView, HEADER_BYTES, Marker};
use uuid::Uuid;

use crate::{AbortedTransaction, FileCache, LocalRetention, LogError, LogSettings, ObjectLabels, PartitionLog, Tiers};

const NOTHING: LocalRetention = LocalRetention { ms: 0, bytes: -1 };

struct Tiered {
    disk: Arc<SimDisk>,
    bucket: Arc<SimStore>,
    log: PartitionLog,
}

impl Tiered {
    fn new() -> Self {
        let (disk, bucket) = (Arc::new(SimDisk::new(1)), Arc::new(SimStore::default()));
        let settings = LogSettings { segment_bytes: 1000, index_interval_bytes: 100, ..LogSettings::default() };
        let log = PartitionLog::create(files(&disk, &bucket), "topics/t/0-id".into(), settings, 0);
        for number in 0..50 {
            let batch = BatchBuilder::new().record(1000 + number, None, Some(&[7; 100])).build().unwrap();
            let mut head = BatchHeader::copy_of(&batch).unwrap();
            head.set_base_offset(number);
            log.append(&head, &batch[HEADER_BYTES..], 1000 + number).unwrap();
        }
        Tiered { disk, bucket, log }
    }

    /// Uploads all closed segments, and returns their number.
    fn upload_all(&self) -> usize {
        let mut uploaded = 0;
        while let Some(mut upload) = self.log.next_upload(2000, NOTHING, false) {
            let object = upload.next_object(Uuid::from_u128(uploaded as u128)).unwrap();
            upload.put(object, &self.bucket.bucket(), labels()).unwrap();
            assert!(upload.next_object(Uuid::nil()).is_none() && self.log.store(upload.range()));
            uploaded += 1;
        }
        uploaded
    }

    fn release(&self) {
        let (description, job) = self.log.begin_checkpoint();
        job.run().unwrap();
        assert!(self.log.release_files(&self.log.releasable(2000, NOTHING).unwrap().into_iter().collect()));
        for path in self.log.take_dropped() {
            drop(disk::Disk::remove_file(&*self.disk, &path));
        }
        assert_eq!(description.size_bytes(), self.log.size_bytes());
    }
}

fn labels() -> ObjectLabels {
    ObjectLabels { cluster: "c".into(), topic: "t".into(), topic_id: "id".into(), partition: 0, compacted: false }
}

fn files(disk: &Arc<SimDisk>, bucket: &Arc<SimStore>) -> Arc<FileCache> {
    let files = FileCache::new(disk.clone(), 100);
    files.set_bucket(bucket.bucket(), 256 << 20);
    files
}

#[test]
fn readers_cross_the_border_between_bucket_and_disk() {
    let tiered = Tiered::new();
    let (all, by_time) =
        (tiered.log.read(0, 1 << 20, true).unwrap().concat(), tiered.log.offset_for_timestamp(1003).unwrap());
    assert!(tiered.upload_all() > 3);
    tiered.release();
    let Tiers { local_start, stored_end } = tiered.log.tiers();
    assert!(local_start > 0 && stored_end == Some(local_start));
    assert_eq!(tiered.log.read(0, 1 << 20, true).unwrap().concat(), all);
    assert_eq!(tiered.log.read_checked(0, 1 << 20).unwrap().concat(), all);
    assert_eq!(tiered.log.offset_for_timestamp(1003).unwrap(), by_time);
    // After a restart, only the description says where the segments are.
    let (description, job) = tiered.log.begin_checkpoint();
    job.run().unwrap();
    let (dir, settings) = (tiered.log.dir().to_owned(), tiered.log.settings());
    let log = PartitionLog::restore(files(&tiered.disk, &tiered.bucket), dir, settings, &description);
    assert_eq!(log.read(0, 1 << 20, true).unwrap().concat(), all);
    assert_eq!(log.tiers(), Tiers { local_start, stored_end });
}

#[test]
fn an_unreachable_bucket_stops_only_readers_of_old_records() {
    let tiered = Tiered::new();
    tiered.upload_all();
    tiered.release();
    tiered.bucket.set_unreachable(true);
    let error = tiered.log.read(0, 100, true).unwrap_err().to_string();
    assert!(error.contains(".segment in the bucket") && !error.contains(".log"), "{error}");
    assert!(tiered.log.read(tiered.log.tiers().local_start, 100, true).is_ok());
    tiered.bucket.set_unreachable(false);
    assert!(tiered.log.read(0, 100, true).is_ok());
}

#[test]
fn the_objects_of_dropped_segments_are_named_once() {
    let tiered = Tiered::new();
    let uploaded = tiered.upload_all();
    tiered.release();
    tiered.log.advance_start(tiered.log.tiers().local_start);
    let mut dropped = tiered.log.take_dropped_objects();
    assert_eq!(dropped.len(), uploaded);
    dropped.sort();
    assert_eq!(dropped, tiered.bucket.names("topics"));
    assert!(tiered.log.take_dropped_objects().is_empty() && tiered.log.objects().is_empty());
}

#[test]
fn corruption_does_not_reach_the_bucket() {
    let tiered = Tiered::new();
    let (_, job) = tiered.log.begin_checkpoint();
    job.run().unwrap();
    tiered.disk.flip_bit(&tiered.log.dir().join("00000000000000000000.log"), 90, 1).unwrap();
    let mut upload = tiered.log.next_upload(2000, NOTHING, false).unwrap();
    let object = upload.next_object(Uuid::nil()).unwrap();
    let error = upload.put(object, &tiered.bucket.bucket(), labels()).unwrap_err();
    assert!(matches!(error.downcast(), Ok(LogError::Corrupt { .. })));
    assert!(tiered.bucket.names("topics").is_empty());
}

#[test]
fn recent_records_are_cold_once_only_the_bucket_has_them() {
    let tiered = Tiered::new();
    tiered.upload_all();
    assert!(!tiered.log.is_cold(0, 100) && !tiered.log.is_remote(0));
    tiered.release();
    assert!(tiered.log.is_cold(0, 100) && tiered.log.is_remote(0));
    assert!(!tiered.log.is_remote(tiered.log.tiers().local_start));
}

#[test]
fn files_stay_from_the_first_object_that_was_not_verified_and_can_replace_it() {
    let (tiered, lost) = (Tiered::new(), 2);
    let (bucket, all) = (tiered.bucket.bucket(), tiered.log.read(0, 1 << 20, true).unwrap().concat());
    tiered.upload_all();
    tiered.log.begin_checkpoint().1.run().unwrap();
    let objects = tiered.log.releasable(2000, NOTHING).unwrap();
    tiered.bucket.remove(&objects[lost].name);
    let verified = objects.iter().filter(|object| object.probe(&bucket)().is_ok()).cloned().collect();
    assert!(tiered.log.release_files(&verified));
    assert_eq!(tiered.log.releasable(2000, NOTHING).unwrap(), objects[lost..]);
    assert!(!tiered.log.upload_again(&objects[0], &bucket, labels()).unwrap(), "its files are gone");
    assert!(tiered.log.upload_again(&objects[lost], &bucket, labels()).unwrap());
    objects[lost].probe(&bucket)().unwrap();
    tiered.release();
    assert_eq!(tiered.log.read(0, 1 << 20, true).unwrap().concat(), all);
}

#[test]
fn the_substitute_for_a_lost_segment_has_its_abort_markers_and_its_last_offset() {
    let tiered = Tiered::new();
    tiered.upload_all();
    tiered.release();
    let (log, bucket) = (&tiered.log, tiered.bucket.bucket());
    let lost = log.segment_objects().remove(1);
    bucket.delete(&lost.name).unwrap();
    assert_eq!(log.base_offset_of(&lost), Some(5));
    let aborted =
        [3, 7, 12].map(|last_offset| AbortedTransaction { producer_id: 9, first_offset: last_offset - 3, last_offset });
    let mut upload = log.substitute(5, &aborted).unwrap().unwrap();
    let object = upload.next_object(Uuid::from_u128(100)).unwrap();
    upload.put(object, &bucket, labels()).unwrap();
    assert!(log.store(upload.range()));

    let batches = log.read_checked(4, 1 << 20).unwrap();
    let describe = |batch: &bytes::Bytes| {
        let batch = BatchView::new(batch).unwrap();
        (batch.base_offset(), batch.count(), batch.producer_id(), batch.attributes().is_control())
    };
    let found: Vec<_> = batches[..5].iter().map(describe).collect();
    assert_eq!(found, [(4, 1, -1, false), (5, 0, -1, false), (7, 1, 9, true), (8, 0, -1, false), (10, 1, -1, false)]);
    assert_eq!(Marker::commits_of(&BatchView::new(&batches[2]).unwrap()), Some(false));
    assert_eq!(log.base_offset_of(&lost), None);
}
