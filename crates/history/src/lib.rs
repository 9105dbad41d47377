//! A recorded history of sends and polls, and checks of Tidelog's promises. The checks follow Jepsen's Kafka workload
//! and the rows of `docs/guarantees.md`.
//!
//! The checks do not know the log of a partition, only the clients' view: acknowledged offsets and polled records. Each
//! check is a pure function in its own file, from a [`History`] to [`Finding`]s.
//!
//! ```
//! use history::{Check, Partition, Recorder, check};
//! let recorder = Recorder::default();
//! let at = Partition::new("orders", 0);
//! recorder.send("producer", &at, 1);
//! recorder.acknowledged(1, 0);
//! recorder.polled("consumer", &at, 0, 2); // another value than the one acknowledged at offset 0
//! let findings = check(&recorder.history());
//! assert_eq!(findings[0].check, Check::InconsistentOffsets);
//! ```

mod aborted_read;
mod duplicate;
mod event;
mod finding;
mod inconsistent_offsets;
mod late_send;
mod lost_write;
mod poll_order;
mod precommitted_read;
mod send_order;
#[cfg(test)]
mod tests;
mod torn_transaction;
mod unseen;
mod view;

pub use event::{Event, History, Partition, Recorder, Transaction, Value};
pub use finding::{Check, Finding};

use view::View;

/// Runs all checks. An empty result means that the history has no fault. Consumers must have read to the end, or
/// [`Check::Unseen`] names the records that they had yet to read. If there are transactions, a consumer of committed
/// records must have done so, too.
pub fn check(history: &History) -> Vec<Finding> {
    let view = View::of(history);
    let mut findings = inconsistent_offsets::findings(&view);
    findings.extend(duplicate::findings(&view));
    findings.extend(lost_write::findings(&view));
    findings.extend(unseen::findings(&view));
    findings.extend(aborted_read::findings(&view));
    findings.extend(precommitted_read::findings(history, &view));
    findings.extend(torn_transaction::findings(&view));
    findings.extend(poll_order::findings(history, &view));
    findings.extend(send_order::findings(&view));
    findings.extend(late_send::findings(history, &view));
    findings
}
