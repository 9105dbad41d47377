//! Finds transactions of which consumers of committed records received a part, or nothing although the commit was
//! acknowledged.

use super::view::View;
use super::{Check, Finding};

pub(super) fn findings(view: &View) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (number, transaction) in view.transactions.iter().filter(|(_, transaction)| !transaction.aborted) {
        let (read, missing): (Vec<_>, _) = (view.read(transaction).collect(), view.missing(transaction));
        if missing.is_empty() {
            continue;
        }
        if !read.is_empty() {
            let what = format!("of transaction {number}, {read:?} were read, but {missing:?} were not");
            findings.push(Finding { check: Check::TornTransaction, what });
        } else if transaction.committed {
            let what = format!("transaction {number} was committed, but nobody read its values {missing:?}");
            findings.push(Finding { check: Check::LostTransaction, what });
        }
    }
    findings
}
