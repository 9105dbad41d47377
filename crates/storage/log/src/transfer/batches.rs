//! Checks that bytes from another replica or from the disk are the expected batches.

use record::{BatchHeader, BatchView, HEADER_BYTES};

/// A checker for the batches of one segment. Each batch must follow the one before it.
pub(crate) struct Batches {
    /// The least offset that the next batch may have.
    next: i64,
    /// The offset that all batches must be below.
    end: i64,
    /// The size of the last valid batch.
    last_bytes: usize,
}

impl Batches {
    pub(crate) fn new(next: i64, end: i64) -> Self {
        Batches { next, end, last_bytes: 0 }
    }

    /// Returns the length of the complete, valid batches at the start of `bytes`. Returns an error only if the first
    /// batch is invalid.
    pub(crate) fn whole_in(&mut self, bytes: &[u8]) -> Result<usize, String> {
        let mut whole = 0;
        loop {
            match self.first_in(&bytes[whole..]) {
                Ok(0) => return Ok(whole),
                Ok(size) => whole += size,
                Err(_) if whole > 0 => return Ok(whole),
                Err(err) => return Err(err),
            }
        }
    }

    /// Returns the least offset that the next batch may have.
    pub(crate) fn next_offset(&self) -> i64 {
        self.next
    }

    /// Continues after a hole that ends before this offset.
    pub(super) fn skip_to(&mut self, offset: i64) {
        self.next = offset;
    }

    /// Returns the size of the last valid batch, or 0 if there was none.
    pub(crate) fn last_bytes(&self) -> usize {
        self.last_bytes
    }

    /// Checks the first batch and returns its size, or 0 if the batch is not complete.
    pub(crate) fn first_in(&mut self, bytes: &[u8]) -> Result<usize, String> {
        let Some(head) = BatchHeader::copy_of(bytes) else { return Ok(0) };
        let size = head.size_bytes();
        if head.magic() != 2 || size < HEADER_BYTES {
            return Err("no header of a batch".to_owned());
        }
        let (first, last) = (head.base_offset(), head.last_offset());
        if first < self.next || last < first || last >= self.end {
            return Err(format!("offsets {first} to {last} where those from {} to {} belong", self.next, self.end));
        }
        let Some(batch) = bytes.get(..size) else { return Ok(0) };
        BatchView::new(batch).and_then(|batch| batch.verify_crc()).map_err(|err| err.to_string())?;
        self.next = last + 1;
        self.last_bytes = size;
        Ok(size)
    }
}
