//! Recognizes repeated publishes by their deduplication ids.

use std::hash::Hasher;
use std::ops::Range;

use siphasher::sip128::{Hasher128, SipHasher24};

use super::Queue;
use crate::message::{DEDUPLICATION_HEADER, Message};
use crate::progress::{Fingerprint, Recent};
use crate::protocol::{Position, QueueError};

/// The maximum number of ids in a queue, at about 200 bytes each. In five minutes, that is over 15,000 per second.
const MAX_IDS: usize = 5_000_000;

/// Expired ids are removed this much later, so that one snapshot removes many.
const EXPIRY_DELAY_MS: i64 = 1000;

impl Queue {
    /// Returns the hash of a message's id, if the queue deduplicates it. Hashes are stored, so the rule can't change.
    pub(super) fn fingerprint(&self, message: &Message) -> Option<Fingerprint> {
        let key = if self.options.deduplication?.is_per_key { message.key() } else { &[] };
        let mut hasher = SipHasher24::new();
        hasher.write(&(key.len() as u64).to_be_bytes());
        hasher.write(key);
        hasher.write(message.header(DEDUPLICATION_HEADER)?);
        Some(hasher.finish128().as_u64())
    }

    /// Returns false while it is not known if an earlier message with this one's id is stored.
    pub(super) fn can_deduplicate(&self, message: &Message) -> bool {
        !self.may_miss_ids
            && self.next_unknown_id().is_none()
            && self.fingerprint(message).is_none_or(|it| !self.appending_ids.contains(&it))
    }

    /// Returns the result for a message that must not be appended.
    pub(super) fn deduplicate(&self, fingerprint: Fingerprint, now_ms: i64) -> Option<Result<Position, QueueError>> {
        match self.progress.recent.find(fingerprint, now_ms) {
            None if self.progress.recent.len() >= MAX_IDS => Some(Err(QueueError::Full)),
            found => found.map(Ok),
        }
    }

    /// Returns the first message whose id must be read from the log.
    pub(super) fn next_unknown_id(&self) -> Option<i64> {
        self.options.deduplication?;
        Some(self.next_to_read(self.progress.recent.end)).filter(|offset| *offset < self.unknown_ids_end)
    }

    /// Takes a range that was read or passed, with its messages.
    pub(super) fn recover_ids(&mut self, offsets: &Range<i64>, messages: &[(i64, Message)], now_ms: i64) {
        if self.next_unknown_id() == Some(offsets.start) {
            for (offset, message) in messages {
                self.remember_id(*offset, message, message.timestamp_ms().min(now_ms));
            }
            self.progress.recent.end = offsets.end;
        }
    }

    pub(super) fn remember_id(&mut self, offset: i64, message: &Message, stored_ms: i64) {
        let Some(rule) = self.options.deduplication else { return };
        if let Some(fingerprint) = self.fingerprint(message) {
            let recent = Recent { fingerprint, until_ms: stored_ms + rule.window_ms, message_id: message.id() };
            self.progress.recent.insert(offset, recent);
        }
        if !self.may_miss_ids {
            self.progress.recent.end = offset + 1;
        }
        self.saving.note_change();
    }

    pub(super) fn next_id_expiry_ms(&self) -> Option<i64> {
        self.progress.recent.next_expiry_ms().map(|until_ms| until_ms + EXPIRY_DELAY_MS)
    }

    pub(super) fn expire_ids(&mut self, now_ms: i64) {
        if self.next_id_expiry_ms().is_some_and(|due_ms| due_ms <= now_ms) {
            self.progress.recent.expire(now_ms);
            self.saving.note_change();
        }
    }
}
