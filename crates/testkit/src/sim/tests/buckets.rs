//! Object stores that break a promise to the brokers, and brokers that trust a backup too much. So records are missing,
//! and the checks must notice.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use bucket::{Condition, Parts, Reading, SimStore, Store, Version};
use bytes::Bytes;

use super::{assert_found, assert_found_with};
use crate::history::Check;
use crate::sim::fault::Fault;
use crate::sim::promises::Rule;
use crate::sim::tampering::{BucketOfAll, Tampering};

#[derive(Clone, Copy, PartialEq)]
enum Defect {
    /// Each object below this folder is lost at once.
    LosesEach(&'static str),
    /// The previous tiered segment is lost with each new one.
    LosesPrevious,
    /// The objects of a backup's stream overwrite what is there, though the store has passed the broker's test.
    OverwritesSeals,
}

struct FaultyStore {
    real: Arc<SimStore>,
    defect: Defect,
}

impl Store for FaultyStore {
    fn put(&self, name: &str, parts: Parts<'_>) -> io::Result<()> {
        let parts: Vec<Bytes> = parts.collect::<io::Result<_>>()?;
        self.put_if(name, parts.concat().into(), Condition::None).map(drop)
    }

    fn put_if(&self, name: &str, bytes: Bytes, condition: Condition<'_>) -> io::Result<Version> {
        let is_data = (name.starts_with("brokers/") || name.starts_with("topics/")) && !name.ends_with("/current");
        let overwrites = self.defect == Defect::OverwritesSeals && is_data && bytes != "TIDESEAL";
        let previous = self.real.names("topics").pop().filter(|previous| previous != name);
        let version = self.real.put_if(name, bytes, if overwrites { Condition::None } else { condition })?;
        match self.defect {
            Defect::LosesEach(folder) if is_data && name.starts_with(folder) => self.real.remove(name),
            Defect::LosesPrevious if name.starts_with("topics/") => previous.iter().for_each(|it| self.real.remove(it)),
            _ => {}
        }
        Ok(version)
    }

    fn get(&self, name: &str) -> io::Result<(Bytes, Version)> {
        self.real.get(name)
    }

    fn read(&self, name: &str, range: Range<u64>) -> Reading {
        self.real.read(name, range)
    }

    fn list(&self, folder: &str, after: Option<&str>) -> io::Result<Vec<(String, u64)>> {
        self.real.list(folder, after)
    }

    fn delete(&self, name: &str) -> io::Result<()> {
        self.real.delete(name)
    }
}

fn faulty_store(defect: Defect) -> Tampering {
    let bucket = BucketOfAll::new(Arc::new(move |real| Arc::new(FaultyStore { real, defect })));
    let faults = (defect != Defect::OverwritesSeals).then(|| vec![Fault::ClockJump]);
    Tampering { bucket: Some(bucket), faults, ..Tampering::default() }
}

#[test]
fn an_upload_that_counts_before_it_is_complete_is_noticed() {
    assert_found(&faulty_store(Defect::LosesEach("topics/")), &[Rule::NotHealed]);
}

#[test]
fn an_object_that_is_removed_while_a_segment_names_it_is_noticed() {
    assert_found(&faulty_store(Defect::LosesPrevious), &[Rule::NotHealed]);
}

#[test]
fn a_backup_that_lacks_an_object_is_noticed() {
    assert_found(&faulty_store(Defect::LosesEach("brokers/")), &[Rule::NotHealed, Rule::Unavailable]);
}

#[test]
fn a_broker_that_can_write_after_a_takeover_loses_what_it_acknowledged() {
    assert_found(&faulty_store(Defect::OverwritesSeals), &[Rule::History(Check::LostWrite)]);
}

#[test]
fn a_restored_controller_that_outvotes_a_newer_one_is_noticed() {
    let (bucket, faults) = (Some(BucketOfAll::new(Arc::new(|real| real))), Some(vec![Fault::RestoreWithoutNewest]));
    let trusting = Tampering { bucket, faults, trusts_restored_controller: true, ..Tampering::default() };
    assert_found_with(3, &trusting, &[Rule::ControllerForked]);
}
