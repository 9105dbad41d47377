//! Finds successive polls of one process that go back, or that skip records known to exist.

use std::collections::BTreeMap;
use std::ops::Bound::Excluded;

use super::view::View;
use super::{Check, Event, Finding, History, Partition};

pub(super) fn findings(history: &History, view: &View) -> Vec<Finding> {
    let mut findings = Vec::new();
    // The last offset that each process polled from each partition since its last repositioning.
    let mut positions: BTreeMap<&str, BTreeMap<&Partition, i64>> = BTreeMap::new();
    for event in &history.events {
        match event {
            Event::Repositioned { process } => drop(positions.remove(process.as_str())),
            Event::Polled { process, at, offset, .. } => {
                let before = positions.entry(process).or_default().insert(at, *offset);
                findings.extend(before.and_then(|before| step(view, process, at, before, *offset)));
            }
            _ => {}
        }
    }
    findings
}

fn step(view: &View, process: &str, at: &Partition, before: i64, offset: i64) -> Option<Finding> {
    if offset <= before {
        let what = format!("{process} polled offset {offset} of {at} after offset {before}");
        return Some(Finding { check: Check::NonmonotonicPoll, what });
    }
    let mut between = view.logs.get(at)?.range((Excluded(before), Excluded(offset)));
    let (skipped, values) = between.find(|(_, values)| values.iter().any(|value| view.is_shown(*value, process)))?;
    let what = format!("{process} went from offset {before} of {at} to {offset}, past {values:?} at offset {skipped}");
    Some(Finding { check: Check::PollSkip, what })
}
