//! Tests of segments in the bucket, and of their compaction.

use std::collections::BTreeMap;

use bucket::SimStore;
use log::{CompactionStep, LocalRetention, ObjectLabels, ReadRange, Upload};

use super::compaction::{compact, keyed, keys, order};
use super::*;
use crate::entry::Objects;

const AT_ONCE: LocalRetention = LocalRetention { ms: 0, bytes: -1 };

/// The replicas of a shard with their bucket. They apply the same entries. The first one leads.
struct Replicas {
    all: Vec<Bench>,
    bucket: Arc<SimStore>,
    objects: u128,
}

impl Replicas {
    fn new() -> Self {
        let bucket = Arc::new(SimStore::default());
        let all = (0..2).map(|_| Bench::with_bucket(bucket.clone())).collect();
        Replicas { all, bucket, objects: 0 }
    }

    fn leader(&self) -> Arc<Partition> {
        self.all[0].partition(0)
    }

    /// Applies an entry, and returns true if it counts. All replicas must agree on that, and on the spare objects.
    fn apply(&mut self, entry: &Bytes) -> bool {
        let results: Vec<_> = (self.all.iter_mut())
            .map(|it| {
                (!matches!(it.apply(entry.clone()), Outcome::Rejected(_)), it.machine.spare_objects.lock().clone())
            })
            .collect();
        assert_eq!(results[0], results[1]);
        results[0].0
    }

    fn change(&mut self, change: Objects) -> bool {
        self.apply(&entry::objects(10, &change))
    }

    /// Writes a record for each letter. A segment has two or three.
    fn write(&mut self, letters: &str) {
        for letter in letters.chars() {
            let producer = self.leader().log.log_end();
            assert!(self.apply(&append(0, &keyed(100 + producer, 0, &letter.to_string()))));
        }
    }

    fn checkpoint(&mut self) {
        self.all.iter_mut().for_each(|replica| replica.checkpoint().unwrap());
    }

    /// Announces and uploads the objects, and returns the entry that makes them count.
    fn put(&mut self, mut upload: Upload) -> Objects {
        loop {
            self.objects += 1;
            let Some(object) = upload.next_object(Uuid::from_u128(self.objects)) else { break };
            self.change(Objects { spare: vec![(object.name.clone(), 1000)], ..Objects::default() });
            let labels = ObjectLabels {
                cluster: "c".into(),
                topic: "t".into(),
                topic_id: "id".into(),
                partition: 0,
                compacted: false,
            };
            upload.put(object, &self.bucket.bucket(), labels).unwrap();
        }
        Objects { stored: vec![self.leader().stored_segments(TERM, upload.range().clone())], ..Objects::default() }
    }

    fn put_next(&mut self, is_compacted: bool) -> Option<Objects> {
        let upload = self.leader().log.next_upload(10, AT_ONCE, is_compacted)?;
        Some(self.put(upload))
    }

    fn upload_all(&mut self, is_compacted: bool) {
        while let Some(stored) = self.put_next(is_compacted) {
            assert!(self.change(stored));
        }
    }

    fn compact_in_bucket(&mut self) {
        self.checkpoint();
        let mut pass = self.leader().log.compact(order(&self.leader()));
        loop {
            let step = pass.step(100).unwrap();
            if let Some(upload) = pass.take_upload() {
                let stored = self.put(upload);
                assert!(self.change(stored));
            }
            if !matches!(step, CompactionStep::Worked(_) | CompactionStep::Replaced(_)) {
                return;
            }
        }
    }

    fn spare(&self) -> Vec<String> {
        self.all[0].machine.spare_objects.lock().keys().cloned().collect()
    }

    /// Deletes spare objects and all files that the bucket has, then cuts the power.
    fn keep_only_what_is_needed(&mut self) {
        let deleted = self.spare();
        deleted.iter().for_each(|name| self.bucket.remove(name));
        self.change(Objects { deleted, ..Objects::default() });
        for replica in &mut self.all {
            replica.checkpoint().unwrap();
            let partition = replica.partition(0);
            partition.log.release_files(&partition.log.releasable(10, AT_ONCE).unwrap().into_iter().collect());
            replica.machine.unsaved().compacted(partition.id, partition.log.take_dropped(), 0);
            replica.checkpoint().unwrap();
            replica.machine.unsaved().garbage.take_due(i64::MAX).remove(&replica.disk);
            replica.restart(1);
        }
    }

    /// Returns the keys that a replica has, as one word.
    fn letters(&self, replica: usize) -> String {
        keys(&self.all[replica]).iter().map(|(_, key)| char::from(key[0])).collect()
    }
}

#[test]
fn an_uploaded_segment_outlives_a_restart_and_its_object_goes_with_it() {
    let mut replicas = Replicas::new();
    replicas.write("abcdefg");
    replicas.upload_all(false);
    assert!(replicas.spare().is_empty());
    replicas.keep_only_what_is_needed();
    assert_eq!([replicas.letters(0), replicas.letters(1)], ["abcdefg"; 2]);
    let objects = replicas.leader().log.objects();
    assert!(objects.len() > 1 && objects == replicas.bucket.names("topics"));
    let partitions = vec![LogStart { id: partition(0), offset: 7 }];
    replicas.apply(&entry::advance_start(20, &AdvanceStart { partitions }));
    replicas.checkpoint();
    replicas.all[0].restart(2);
    assert_eq!(replicas.spare(), objects);
    replicas.keep_only_what_is_needed();
    assert!(replicas.spare().is_empty());
}

#[test]
fn an_object_that_was_given_up_holds_no_segment() {
    let mut replicas = Replicas::new();
    replicas.write("abcd");
    let stored = replicas.put_next(false).unwrap();
    replicas.change(Objects { deleted: replicas.spare(), ..Objects::default() });
    assert!(!replicas.change(stored));
    assert!(replicas.leader().log.objects().is_empty());
}

#[test]
fn an_upload_of_an_earlier_term_holds_no_segment() {
    let mut replicas = Replicas::new();
    replicas.write("abcd");
    let mut late = replicas.put_next(false).unwrap();
    late.stored[0].term -= 1;
    assert!(!replicas.change(late));
    assert_eq!(replicas.spare(), replicas.bucket.names("topics"));
}

#[test]
fn a_deleted_partition_leaves_its_objects_to_be_deleted() {
    let mut replicas = Replicas::new();
    replicas.write("abcd");
    replicas.upload_all(false);
    replicas.apply(&close(20, 1));
    assert!(!replicas.spare().is_empty() && replicas.spare() == replicas.bucket.names("topics"));
}

#[test]
fn segments_that_retention_passes_during_their_upload_stay_spare() {
    let mut replicas = Replicas::new();
    replicas.write("abcdefghij");
    let stored = replicas.put_next(true).unwrap();
    let partitions = vec![LogStart { id: partition(0), offset: 6 }];
    replicas.apply(&entry::advance_start(20, &AdvanceStart { partitions }));
    assert!(replicas.change(stored));
    replicas.keep_only_what_is_needed();
    assert_eq!(replicas.leader().log.objects(), replicas.bucket.names("topics"));
    assert_eq!(replicas.letters(1), "ghij");
}

#[test]
fn the_leader_compacts_the_bucket_for_all_replicas() {
    let mut replicas = Replicas::new();
    replicas.write("abacadabaz");
    replicas.upload_all(true);
    replicas.keep_only_what_is_needed();
    for (more, expected) in [("", "cdbaz"), ("bcbcbcxyz", "dazbcxyz")] {
        replicas.write(more);
        replicas.upload_all(true);
        replicas.compact_in_bucket();
        replicas.keep_only_what_is_needed();
        assert_eq!([replicas.letters(0), replicas.letters(1)], [expected; 2]);
        assert_eq!(replicas.all[1].partition(0).log.objects(), replicas.bucket.names("topics"));
        assert!(replicas.leader().log.tiers().local_start > 5);
    }
}

#[test]
fn replicas_that_have_compacted_in_their_own_ways_agree_on_the_bucket() {
    for compacts in 0..2 {
        let mut replicas = Replicas::new();
        replicas.write("abacadabaz");
        replicas.checkpoint();
        compact(&replicas.all[compacts], 0).unwrap();
        let of_leader = replicas.letters(0);
        assert_ne!(of_leader, replicas.letters(1));
        replicas.upload_all(true);
        replicas.keep_only_what_is_needed();
        assert_eq!(replicas.letters(1), of_leader);
        assert_eq!(replicas.all[1].partition(0).log.objects(), replicas.bucket.names("topics"));
    }
}

#[test]
fn a_replica_that_has_compacted_beyond_an_upload_keeps_its_own_files() {
    let mut replicas = Replicas::new();
    replicas.write("abacadabaz");
    replicas.checkpoint();
    compact(&replicas.all[1], 0).unwrap();
    replicas.upload_all(false); // the topic is no longer compacted
    replicas.keep_only_what_is_needed();
    assert_eq!([replicas.letters(0), replicas.letters(1)], ["abacadabaz", "cdbaz"]);
}

#[test]
fn aborted_records_that_come_back_from_the_bucket_are_known_as_aborted() {
    let aborted = |replica: &Bench| {
        let all = ReadRange { from: 0, to: i64::MAX, max_bytes: 1 << 20, min_one_batch: true, may_wait: true };
        replica.partition(0).fetch_committed(&all).unwrap().aborted
    };
    let mut replicas = Replicas::new();
    for entry in [transactions::record(7, 0, 0, 100, 0), transactions::end(7, 1, 100, false)] {
        assert!(replicas.apply(&entry));
    }
    replicas.write("abacadabaz");
    replicas.checkpoint();
    compact(&replicas.all[1], 0).unwrap();
    replicas.write("y");
    replicas.checkpoint();
    assert!(aborted(&replicas.all[1]).is_empty());
    replicas.upload_all(true);
    assert_eq!(aborted(&replicas.all[1]), aborted(&replicas.all[0]));
    assert_eq!(aborted(&replicas.all[1]).len(), 1);
    // The follower leads now, without another checkpoint. It must not compact by what it knew before.
    assert_eq!(replicas.all[1].partition(0).known_producers().below, 0);
    replicas.compact_in_bucket();
    assert!(replicas.all.iter().all(|replica| aborted(replica).is_empty()));
}

#[test]
fn no_order_of_uploads_compactions_crashes_and_new_leaders_loses_the_last_record_of_a_key() {
    for seed in 0..40_u64 {
        let mut dice = seed;
        let mut roll = |sides: u64| {
            dice = dice.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (dice >> 33) % sides
        };
        let (mut replicas, mut last) = (Replicas::new(), BTreeMap::new());
        for step in 0..60 {
            let (one, is_in_bucket) = (roll(2) as usize, replicas.leader().log.is_in_bucket());
            match roll(12) {
                0 if step > 20 => replicas.upload_all(true),
                1 if is_in_bucket => replicas.compact_in_bucket(),
                1 | 2 if !replicas.all[one].partition(0).log.is_in_bucket() => compact(&replicas.all[one], 0).unwrap(),
                3 => replicas.all[one].checkpoint().unwrap(),
                4 => replicas.all[one].restart(seed),
                5 => replicas.keep_only_what_is_needed(),
                6 => replicas.all.swap(0, 1),
                _ => {
                    let key = char::from(b'a' + roll(6) as u8).to_string();
                    last.insert(Bytes::from(key.clone()), replicas.leader().log.log_end());
                    replicas.write(&key);
                }
            }
            for replica in &replicas.all {
                let found: BTreeMap<Bytes, i64> =
                    keys(replica).into_iter().map(|(offset, key)| (key, offset)).collect();
                assert_eq!(found, last, "seed {seed}, step {step}");
            }
        }
        replicas.upload_all(true);
        replicas.keep_only_what_is_needed();
        for replica in &replicas.all {
            assert_eq!(replica.partition(0).log.objects(), replicas.bucket.names("topics"), "seed {seed}");
        }
    }
}

#[test]
fn a_full_follower_learns_of_uploads_from_an_offer_and_may_still_apply_their_entries() {
    let mut replicas = Replicas::new();
    replicas.write("abcdefg");
    let mut follower = Bench::with_bucket(replicas.bucket.clone());
    follower.entries = replicas.all[0].entries.clone();
    follower.checkpoint().unwrap();
    replicas.write("hijk");
    replicas.upload_all(false);
    let offer = replicas.all[0].machine.offer().unwrap();
    super::catch_up::fetch_on_full_disk(&replicas.all[0], &mut follower, &offer);
    follower.restart(1);
    let (log, leader) = (&follower.partition(0).log, &replicas.all[0]);
    assert!(log.release_files(&log.releasable(10, AT_ONCE).unwrap().into_iter().collect()));
    follower.entries = leader.entries.clone();
    follower.checkpoint().unwrap();
    assert_eq!((log.objects(), follower.bytes(0)), (leader.partition(0).log.objects(), leader.bytes(0)));
    assert!(follower.machine.spare_objects.lock().is_empty());
}
