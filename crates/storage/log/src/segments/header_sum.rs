//! The header sum: a checksum over all batch headers of a segment. It covers the fields that Kafka's CRC omits because
//! the broker sets them: base offset, length and leader epoch.
//!
//! The manifest has the sum of each segment. Together with the CRC of each batch it covers every byte of the segment, but
//! costs only a hash of 21 bytes for each append.

use std::hash::Hasher;

use record::BatchHeader;
use serde::{Deserialize, Serialize};
use siphasher::sip::SipHasher13;

/// The wrapping sum of a hash of each header. The order does not matter, so one wrong header can be found by trying
/// corrections of each ([`with`](Self::with)). Manifests hold the sum, so the algorithm can't change.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct HeaderSum(u64);

impl HeaderSum {
    pub(crate) fn add(&mut self, head: &BatchHeader) {
        self.0 = self.0.wrapping_add(hash(head));
    }

    /// Returns the sum with the header `new` in place of `old`.
    pub(crate) fn with(self, old: &BatchHeader, new: &BatchHeader) -> HeaderSum {
        HeaderSum(self.0.wrapping_sub(hash(old)).wrapping_add(hash(new)))
    }
}

fn hash(head: &BatchHeader) -> u64 {
    let mut hasher = SipHasher13::new();
    hasher.write(head.outside_crc());
    hasher.finish()
}
