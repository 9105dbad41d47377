//! Applies the records of internal topics to the coordinators' state.

use internal_topic::RecordStore;

use record::{BatchView, Marker, Records};

use crate::limits::COORDINATOR_BATCH_BYTES;
use crate::partition::Partition;

/// Applies a batch to the coordinator's state, if the partition belongs to an internal topic. A record that cannot be
/// understood is logged, and does not stop the shard.
pub(crate) fn feed_coordinator(partition: &Partition, batch: &[u8], base_offset: i64) {
    let Some(mut records) = partition.coordinator_store() else { return };
    if let Err(err) = feed(&mut *records, batch, base_offset) {
        tracing::error!(topic = %partition.topic, base_offset, %err, "a coordinator's records were not understood");
    }
}

/// Applies the records of a batch of an internal topic to the coordinator's state in `store`. Transactional records
/// take effect only when their commit marker is applied.
fn feed(store: &mut dyn RecordStore, batch: &[u8], base_offset: i64) -> Result<(), Box<dyn std::error::Error>> {
    let view = BatchView::new(batch)?;
    let (producer_id, attributes) = (view.producer_id(), view.attributes());
    for record in Records::of(&view, COORDINATOR_BATCH_BYTES)?.iter() {
        let record = record?;
        let (key, offset) = (record.key.unwrap_or_default(), base_offset + (record.offset - view.head().base_offset()));
        match (attributes.is_control(), attributes.is_transactional()) {
            (true, _) => {
                if let Some(commits) = Marker::commits(key) {
                    store.end_transaction(producer_id, commits)?;
                }
            }
            (false, true) => store.apply_in_transaction(producer_id, offset, key, record.value),
            (false, false) => store.apply(offset, key, record.value)?,
        }
    }
    Ok(())
}
