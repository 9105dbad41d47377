//! The records that one fetch returned for one partition, and walking through them.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use bytes::Bytes;
use record::{BatchError, BatchView, MAX_DECOMPRESSED_BATCH_BYTES, RecordView, Records, check_copied};
use wire::messages::fetch_response::AbortedTransaction;

use super::aborted::AbortedBatches;
use crate::{ClientError, Outcome};

/// The batches that one fetch returned for one partition. There is at least one whole batch.
#[derive(Clone, Debug)]
pub struct Fetched {
    topic: String,
    partition: i32,
    /// The requested offset. The first batch may also have earlier records, which are skipped.
    from: i64,
    /// The offset from which records are omitted.
    end: i64,
    /// The offset after the last batch.
    next: i64,
    high_watermark: i64,
    batches: Bytes,
    /// The records that a member of a share group may process. `None` for all.
    only: Option<Vec<RangeInclusive<i64>>>,
    /// The aborted transactions whose records are skipped, by first offset.
    aborted: Vec<AbortedTransaction>,
    /// The first offset of each transaction that is known to be open, by producer id.
    open: BTreeMap<i64, i64>,
}

impl Fetched {
    /// Finds the end of the last whole batch. Returns `None` if there is no whole batch.
    pub(crate) fn new(
        topic: &str,
        partition: i32,
        from: i64,
        high_watermark: i64,
        mut batches: Bytes,
    ) -> Result<Option<Self>, ClientError> {
        let (mut rest, mut next): (&[u8], i64) = (&batches, from);
        while !rest.is_empty() {
            match BatchView::split_first(rest) {
                Ok((batch, behind)) => (rest, next) = (behind, batch.last_offset().saturating_add(1).max(next)),
                // A broker may cut off the last batch to keep the response small.
                Err(BatchError::Truncated { .. }) => match check_copied(rest, next).error {
                    None => break,
                    // A message of an old format can be shorter than the header of a batch.
                    Some(err) => return Err(unreadable(topic, partition, next, next + 1, &err)),
                },
                Err(err) => return Err(unreadable(topic, partition, next, next + 1, &err)),
            }
        }
        batches.truncate(batches.len() - rest.len());
        let whole = !batches.is_empty();
        Ok(whole.then(|| Fetched {
            topic: topic.to_owned(),
            partition,
            from,
            end: i64::MAX,
            next,
            high_watermark,
            batches,
            only: None,
            aborted: Vec::new(),
            open: BTreeMap::new(),
        }))
    }

    /// Omits the records that are not in these ranges.
    pub(crate) fn only(self, ranges: Vec<RangeInclusive<i64>>) -> Self {
        Fetched { only: Some(ranges), ..self }
    }

    /// Omits the records from `end` on.
    pub fn truncate(&mut self, end: i64) {
        self.end = end;
        self.next = self.next.min(end);
    }

    /// Omits the records of these transactions.
    pub(crate) fn without(self, mut aborted: Vec<AbortedTransaction>) -> Self {
        aborted.sort_by_key(|transaction| transaction.first_offset);
        Fetched { aborted, ..self }
    }

    /// Marks transactions as open, given their first offsets by producer id.
    pub(crate) fn with_open(self, open: BTreeMap<i64, i64>) -> Self {
        Fetched { open, ..self }
    }

    /// Returns true if the record at `offset` should be passed to the caller.
    fn has(&self, offset: i64) -> bool {
        let is_acquired = |ranges: &Vec<RangeInclusive<i64>>| ranges.iter().any(|range| range.contains(&offset));
        offset >= self.from && self.only.as_ref().is_none_or(is_acquired)
    }

    /// The topic's name.
    pub fn topic(&self) -> &str {
        &self.topic
    }

    /// The partition's index.
    pub fn partition(&self) -> i32 {
        self.partition
    }

    /// The offset after the last record.
    pub fn next_offset(&self) -> i64 {
        self.next
    }

    /// The partition's high watermark at the time of the fetch.
    pub fn high_watermark(&self) -> i64 {
        self.high_watermark
    }

    /// Calls `each` for every record from the position on, in order. Stops at the first error.
    ///
    /// # Errors
    /// Returns the errors of `each`, and [`ClientError::Unreadable`] for a corrupt batch.
    pub fn for_each<E: From<ClientError>>(
        &self,
        mut each: impl FnMut(RecordView<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        self.visible_batches().try_for_each(|batch| self.for_each_in(&batch, &mut each))
    }

    /// Calls `each` for every record, including aborted ones, with the outcome of its transaction if it has one. The
    /// outcomes are known only in results of [`fetch_with_outcomes`](crate::Client::fetch_with_outcomes).
    ///
    /// # Errors
    /// Returns [`ClientError::Unreadable`] for a corrupt batch.
    pub fn for_each_with_outcome(
        &self,
        each: &mut dyn FnMut(RecordView<'_>, Option<Outcome>),
    ) -> Result<(), ClientError> {
        let mut aborted = AbortedBatches::new(&self.aborted);
        for batch in self.batches() {
            let is_open = self.open.get(&batch.producer_id()).is_some_and(|first| *first <= batch.base_offset());
            let outcome = match aborted.contains(&batch) {
                _ if batch.attributes().is_control() => continue,
                _ if !batch.attributes().is_transactional() => None,
                true => Some(Outcome::Aborted),
                false if is_open => Some(Outcome::Open),
                false => Some(Outcome::Committed),
            };
            self.for_each_in(&batch, &mut |record| {
                each(record, outcome);
                Ok::<(), ClientError>(())
            })?;
        }
        Ok(())
    }

    /// Returns all batches, including markers and aborted ones. Their checksums are not verified.
    pub fn batches(&self) -> impl Iterator<Item = BatchView<'_>> {
        BatchView::all(&self.batches).take_while(|batch| batch.base_offset() < self.end)
    }

    /// Returns the producer id and the first offset of each aborted transaction that reaches into these batches.
    pub fn aborted(&self) -> impl Iterator<Item = (i64, i64)> {
        self.aborted.iter().map(|transaction| (transaction.producer_id.0, transaction.first_offset))
    }

    /// Returns the batches without markers and without those of aborted transactions.
    pub fn visible_batches(&self) -> impl Iterator<Item = BatchView<'_>> {
        let mut aborted = AbortedBatches::new(&self.aborted);
        self.batches().filter(move |batch| !aborted.contains(batch) && !batch.attributes().is_control())
    }

    /// Verifies one batch, and calls `each` for its records.
    ///
    /// # Errors
    /// Returns the errors of `each`, and [`ClientError::Unreadable`] for a corrupt batch.
    pub fn for_each_in<E: From<ClientError>>(
        &self,
        batch: &BatchView<'_>,
        each: &mut impl FnMut(RecordView<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        let (first, next) = (batch.base_offset(), batch.last_offset().saturating_add(1));
        let corrupt = |reason: BatchError| unreadable(&self.topic, self.partition, first, next, &reason);
        batch.verify_crc().map_err(corrupt)?;
        let records = Records::of(batch, MAX_DECOMPRESSED_BATCH_BYTES).map_err(corrupt)?;
        for record in &records {
            let record = record.map_err(corrupt)?;
            if record.offset >= self.end {
                break;
            }
            if self.has(record.offset) {
                each(record)?;
            }
        }
        Ok(())
    }
}

fn unreadable(topic: &str, partition: i32, offset: i64, skip_to: i64, reason: &BatchError) -> ClientError {
    ClientError::Unreadable { topic: topic.to_owned(), partition, offset, skip_to, reason: reason.to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use record::{BatchBuilder, Marker};
    use wire::messages::ProducerId;

    fn batch(base_offset: i64, values: &[&str]) -> Vec<u8> {
        let mut builder = BatchBuilder::new().base_offset(base_offset);
        values.iter().for_each(|value| builder.push(1000, None, Some(value.as_bytes()), &[]));
        builder.build().unwrap().to_vec()
    }

    fn fetched(from: i64, bytes: Vec<u8>) -> Option<Fetched> {
        Fetched::new("t", 0, from, 100, bytes.into()).unwrap()
    }

    fn values(fetched: &Fetched) -> Result<Vec<String>, ClientError> {
        let mut values = Vec::new();
        fetched.for_each(|record| {
            values.push(format!("{}={}", record.offset, String::from_utf8_lossy(record.value.unwrap_or_default())));
            Ok::<(), ClientError>(())
        })?;
        Ok(values)
    }

    #[test]
    fn records_before_the_position_are_skipped() {
        let fetched = fetched(11, [batch(10, &["a", "b"]), batch(12, &["c"])].concat()).unwrap();
        assert_eq!(values(&fetched).unwrap(), ["11=b", "12=c"]);
        assert_eq!(fetched.next_offset(), 13);
    }

    #[test]
    fn a_batch_that_was_cut_off_is_left_for_the_next_fetch() {
        let (whole, cut) = (batch(0, &["a"]), batch(1, &["b"]));
        let both = [&whole[..], &cut[..cut.len() - 1]].concat();
        assert_eq!(fetched(0, both).unwrap().next_offset(), 1);
        assert!(fetched(1, cut[..30].to_vec()).is_none());
        assert!(fetched(0, Vec::new()).is_none());
    }

    #[test]
    fn corruption_names_the_partition_and_where_to_continue() {
        let mut bytes = batch(5, &["a", "b"]);
        let last = bytes.len() - 1;
        bytes[last] ^= 1;
        let error = values(&fetched(5, bytes).unwrap()).unwrap_err();
        assert!(error.to_string().starts_with("t-0 cannot be read at offset 5: "), "{error}");
        assert!(matches!(error, ClientError::Unreadable { skip_to: 7, .. }), "{error:?}");
    }

    #[test]
    fn records_of_aborted_transactions_are_not_shown() {
        let data = |base_offset, producer, value: &str| {
            let builder = BatchBuilder::new().base_offset(base_offset).producer(producer, 0, 0);
            builder.transactional().record(1000, None, Some(value.as_bytes())).build().unwrap().to_vec()
        };
        let marker = |base_offset: i64, producer_id, commits| {
            let marker = Marker { producer_id, producer_epoch: 0, commits, coordinator_epoch: 0 };
            let mut batch = marker.batch(1000).to_vec();
            batch[..8].copy_from_slice(&base_offset.to_be_bytes());
            batch
        };
        let batches = [
            data(10, 1, "aborted"),
            data(11, 2, "of another producer"),
            batch(12, &["outside of transactions"]),
            data(13, 1, "aborted, too"),
            marker(14, 1, false),
            data(15, 1, "committed later"),
            marker(16, 1, true),
            data(17, 1, "aborted at last"),
            marker(18, 2, true),
        ];
        let transaction = |producer, first_offset| {
            AbortedTransaction::default().with_producer_id(ProducerId(producer)).with_first_offset(first_offset)
        };
        // The first transaction began before the response. A broker may name the transactions in any order.
        let fetched = fetched(10, batches.concat()).unwrap().without(vec![transaction(1, 17), transaction(1, 3)]);
        assert_eq!(
            values(&fetched).unwrap(),
            ["11=of another producer", "12=outside of transactions", "15=committed later"]
        );
        assert_eq!(fetched.next_offset(), 19);
    }

    #[test]
    fn control_batches_are_not_shown() {
        let marker = BatchBuilder::new().base_offset(3).control().record(0, Some(b"\0\0\0\x01"), Some(b"x"));
        let fetched = fetched(3, [marker.build().unwrap().to_vec(), batch(4, &["a"])].concat()).unwrap();
        assert_eq!(values(&fetched).unwrap(), ["4=a"]);
    }
}
