//! Finds failed values that were read, and values of aborted transactions that a consumer of committed records read
//! (Jepsen's G1a).

use super::view::View;
use super::{Check, Finding};

pub(super) fn findings(view: &View) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (value, known) in &view.values {
        let aborted = known.transaction.filter(|number| view.transactions.get(number).is_some_and(|it| it.aborted));
        let (read, reason) = match aborted {
            _ if known.failed => (known.polled.first(), "failed".to_owned()),
            Some(transaction) => {
                (known.polled_committed.first(), format!("is of the aborted transaction {transaction}"))
            }
            None => continue,
        };
        if let Some((at, offset)) = read {
            let what = format!("value {value} {reason}, but was read at offset {offset} of {at}");
            findings.push(Finding { check: Check::AbortedRead, what });
        }
    }
    findings
}
