//! Finds values that a consumer of committed records read before their producer requested the commit.

use std::collections::BTreeSet;

use super::view::View;
use super::{Check, Event, Finding, History};

pub(super) fn findings(history: &History, view: &View) -> Vec<Finding> {
    let mut findings = Vec::new();
    let (mut committing, mut only_committed) = (BTreeSet::new(), BTreeSet::new());
    for event in &history.events {
        match event {
            Event::Committing { transaction } => drop(committing.insert(*transaction)),
            Event::ReadsCommitted { process } => drop(only_committed.insert(process)),
            Event::Polled { process, at, offset, value } if only_committed.contains(process) => {
                let transaction = view.values.get(value).and_then(|known| known.transaction);
                // A read of an aborted transaction is its own finding.
                let is_aborted = |number| view.transactions.get(&number).is_some_and(|it| it.aborted);
                if let Some(number) = transaction.filter(|it| !committing.contains(it) && !is_aborted(*it)) {
                    let what = format!(
                        "{process} read value {value} at offset {offset} of {at} before the commit of transaction {number}"
                    );
                    findings.push(Finding { check: Check::PrecommittedRead, what });
                }
            }
            _ => {}
        }
    }
    findings
}
