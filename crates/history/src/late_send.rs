//! Finds values that stand before another one that was acknowledged before they were sent. Then the order of the log and
//! the order of time form a cycle, as when a former leader still accepts records.

use std::collections::BTreeMap;

use super::view::View;
use super::{Check, Event, Finding, History, Value};

pub(super) fn findings(history: &History, view: &View) -> Vec<Finding> {
    let mut sent: BTreeMap<Value, usize> = BTreeMap::new();
    let mut acknowledged: BTreeMap<Value, usize> = BTreeMap::new();
    for (time, event) in history.events.iter().enumerate() {
        match event {
            Event::Send { value, .. } => drop(sent.insert(*value, time)),
            Event::Acknowledged { value, .. } => drop(acknowledged.insert(*value, time)),
            _ => {}
        }
    }
    let mut findings = Vec::new();
    for (at, log) in &view.logs {
        // The value that was acknowledged first among those with greater offsets.
        let mut first: Option<(usize, Value)> = None;
        // An offset with several values is another finding.
        for value in log.values().rev().filter(|values| values.len() == 1).flatten() {
            if let Some((time, later)) = first
                && sent.get(value).is_some_and(|sent| *sent > time)
            {
                let what =
                    format!("value {value} was sent to {at} after {later} was acknowledged, but stands before it");
                findings.push(Finding { check: Check::LateSend, what });
            }
            if let Some(time) = acknowledged.get(value)
                && first.is_none_or(|(earliest, _)| *time < earliest)
            {
                first = Some((*time, *value));
            }
        }
    }
    findings
}
