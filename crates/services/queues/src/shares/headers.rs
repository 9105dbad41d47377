//! Reads the keys and headers that decide when a share group delivers a record. Warns of headers that can't have the
//! effect that their producer meant.

use config::parse_ms;
use record::{BatchView, MAX_DECOMPRESSED_BATCH_BYTES, RecordView, Records};
use share::{InFlight, Now, Order, Traits};

use crate::shares::partition::SharePartition;
use crate::shares::settings::ShareSettings;

/// The record headers that control delivery. All values are numbers as text. `queue.delay.ms` is relative to the
/// record's timestamp, and may have a unit. `queue.due.ms` is an absolute time, and takes precedence.
const DELAY_MS: &[u8] = b"queue.delay.ms";
const DUE_MS: &[u8] = b"queue.due.ms";
const PRIORITY: &[u8] = push_queue::PRIORITY_HEADER;

/// The highest priority. A record without one has the lowest: 0.
const MAX_PRIORITY: i64 = 9;

/// A positive due time below this one, which is in 1973, is most likely in seconds.
const MIN_PLAUSIBLE_DUE_MS: i64 = 100_000_000_000;

const BAD_DELAY: &str = "the record is not delayed: queue.delay.ms must be text, either whole milliseconds or a duration \
                         such as 30s or 1h30m";
const BAD_DUE: &str = "the record has no due time: queue.due.ms must be text, with the milliseconds since 1970";
const BAD_PRIORITY: &str = "the record has another priority than its header: queue.priority must be text, from 0 to 9";
const BAD_NAME: &str =
    "a header is ignored: the names that queues know are queue.delay.ms, queue.due.ms and queue.priority";

impl SharePartition {
    /// Adds the records of a batch to `records`, from offset `first` on. If the group's settings use keys or headers, also
    /// registers each record's due time and its key or priority.
    pub(super) fn add_batch(
        &self,
        records: &mut InFlight,
        batch: &BatchView<'_>,
        first: i64,
        now: Now,
        settings: &ShareSettings,
    ) {
        let last = batch.head().last_offset();
        let first_new = records.end();
        records.extend(last);
        // The second pass must find the same delays as this one, even if the group has turned them off meanwhile.
        let reads_delays = settings.may_delay || records.count_passed_over().is_some();
        if !(reads_delays || settings.reads_headers_or_keys()) {
            return;
        }
        // Records that can't be read, and those after them, are delivered as if they had no key and no headers.
        let Ok(decoded) = Records::of(batch, MAX_DECOMPRESSED_BATCH_BYTES) else { return };
        let mut next = first;
        for record in &decoded {
            let Ok(record) = record else { return };
            if record.offset < first {
                continue;
            }
            records.skip(next, record.offset - 1); // compaction has removed them
            next = record.offset + 1;
            let warn = |mistake: &str| self.warn_of_header(record.offset, mistake);
            let traits = traits_of(&record, settings.order, reads_delays, warn);
            let may_pass_over = record.offset >= first_new && has_delay(&record, traits);
            let is_passed_over = may_pass_over && records.pass_over(record.offset, &settings.limits);
            if !is_passed_over && traits != Traits::default() {
                records.learn(record.offset, traits, now);
            }
        }
        records.skip(next, last);
    }

    fn warn_of_header(&self, offset: i64, mistake: &str) {
        let group = &*self.key.group;
        if self.warnings.allows_once(format!("{group} {mistake}")) {
            let topic = &self.partition.replica.topic;
            tracing::warn!(group, %topic, partition = self.partition.id.index, offset, "{mistake}");
        }
    }
}

/// Defers the records of a batch that the group has passed over.
pub(super) fn take_back_batch(records: &mut InFlight, batch: &BatchView<'_>, order: Order) {
    let Ok(decoded) = Records::of(batch, MAX_DECOMPRESSED_BATCH_BYTES) else { return };
    for record in (&decoded).into_iter().map_while(Result::ok) {
        let traits = traits_of(&record, order, true, |_| {});
        if has_delay(&record, traits) {
            records.take_back(record.offset, traits);
        }
    }
}

/// Gives the unread records of an intact batch their delays and priorities.
pub(super) fn relearn_batch(records: &mut InFlight, batch: &BatchView<'_>, now: Now, settings: &ShareSettings) {
    let Ok(decoded) = Records::of(batch, MAX_DECOMPRESSED_BATCH_BYTES) else { return };
    for record in (&decoded).into_iter().map_while(Result::ok) {
        let traits = traits_of(&record, settings.order, settings.may_delay, |_| {});
        records.relearn(record.offset, traits, now, &settings.limits);
    }
}

/// The result does not depend on the current time.
fn has_delay(record: &RecordView<'_>, traits: Traits) -> bool {
    traits.due_ms > record.timestamp.max(0)
}

/// Returns the due time and rank of a record. Calls `warn` for each header that is likely a mistake.
fn traits_of(record: &RecordView<'_>, order: Order, reads_delays: bool, warn: impl Fn(&str)) -> Traits {
    let reads_priority = order == Order::Priority;
    let (mut due_ms, mut delay_ms, mut priority) = (None, None, None);
    for header in record.headers.iter() {
        let text = || str::from_utf8(header.value?).ok();
        let number = || text()?.trim().parse::<i64>().ok();
        match header.key {
            DELAY_MS if reads_delays => {
                delay_ms = text().and_then(parse_ms);
                if delay_ms.is_none() {
                    warn(BAD_DELAY);
                }
            }
            DUE_MS if reads_delays => {
                due_ms = number();
                if due_ms.is_none_or(|due_ms| (1..MIN_PLAUSIBLE_DUE_MS).contains(&due_ms)) {
                    warn(BAD_DUE);
                }
            }
            PRIORITY if reads_priority => {
                priority = number();
                if priority.is_none_or(|priority| !(0..=MAX_PRIORITY).contains(&priority)) {
                    warn(BAD_PRIORITY);
                }
            }
            DELAY_MS | DUE_MS | PRIORITY => {}
            name if is_misspelled(name) => warn(BAD_NAME),
            _ => {}
        }
    }
    let rank = match order {
        Order::Log => 0,
        // The hash is stored with delayed records, so it can't change. 0 stands for a record without a key.
        Order::Key => record.key.map_or(0, |key| crc32fast::hash(key).max(1)),
        Order::Priority => u32::try_from(priority.unwrap_or(0).clamp(0, MAX_PRIORITY)).unwrap_or(0),
    };
    let after_delay = delay_ms.map(|delay_ms| record.timestamp.saturating_add(delay_ms));
    Traits { due_ms: due_ms.or(after_delay).unwrap_or(0), rank }
}

/// Returns true if an unknown header begins like a known one, in any case and with any separator.
fn is_misspelled(name: &[u8]) -> bool {
    let begins_with =
        |bytes: &[u8], word: &[u8]| bytes.get(..word.len()).is_some_and(|it| it.eq_ignore_ascii_case(word));
    let rest = name.get("queue.".len()..).unwrap_or_default();
    begins_with(name, b"queue") && [&b"delay"[..], b"due", b"prio"].iter().any(|word| begins_with(rest, word))
}
