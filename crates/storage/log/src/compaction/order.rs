//! The parameters of a compaction pass.

use std::sync::Arc;

use super::aborted::AbortedTransaction;
use super::need::CompactionRules;

/// The parameters of a pass.
#[derive(Clone, Debug)]
pub struct CompactionOrder {
    /// The topic's settings.
    pub rules: CompactionRules,
    /// The offset below which the pass may compact. `last_batches` is complete up to here.
    pub below: i64,
    /// The last batch of each idempotent producer that is not expired, ordered by producer: the producer's id and the
    /// batch's base offset. These batches stay, though perhaps without records.
    pub last_batches: Arc<[(i64, i64)]>,
    /// The aborted transactions that may still have records.
    pub aborted: Arc<[AbortedTransaction]>,
    /// The maximum size of the key map in bytes (`log.cleaner.dedupe.buffer.size`).
    pub map_bytes: u64,
    /// The share of the map that may be filled (`log.cleaner.io.buffer.load.factor`).
    pub map_load: f64,
    /// The seed for the hashes of keys. It is random and used for one pass, so that hashes are unpredictable.
    pub seed: [u8; 16],
    /// The current time in milliseconds.
    pub now_ms: i64,
}
