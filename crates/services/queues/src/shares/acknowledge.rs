//! Acknowledges records for the members of share groups (KIP-932). Each partition of a request succeeds or fails
//! independently.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::future::join_all;
use model::{ErrorCode, PartitionId};
use share::{AcknowledgedBatch, Acknowledgement};

use crate::service::Queues;
use crate::shares::sessions::Member;
use crate::shares::settings::ShareSettings;

/// The acknowledgements of a request by partition, or an error for a partition whose acknowledgements are invalid.
pub type Acknowledgements = Vec<(PartitionId, Result<Vec<AcknowledgedBatch>, ErrorCode>)>;

/// Validates and converts one acknowledgement batch of a request. `types` holds either one acknowledgement type for all
/// offsets from `first` to `last`, or one for each offset.
pub fn acknowledged(first: i64, last: i64, types: &[i8], may_renew: bool) -> Result<AcknowledgedBatch, ErrorCode> {
    let each: Option<Vec<Acknowledgement>> = types.iter().map(|code| Acknowledgement::from_code(*code)).collect();
    let each = each.ok_or(ErrorCode::InvalidRequest)?;
    let count = last.checked_sub(first).and_then(|more| usize::try_from(more).ok()).map(|more| more + 1);
    let fits = count.is_some_and(|count| each.len() == 1 || each.len() == count);
    let is_allowed = may_renew || !each.contains(&Acknowledgement::Renew);
    if fits && is_allowed { Ok(AcknowledgedBatch { first, last, each }) } else { Err(ErrorCode::InvalidRequest) }
}

impl Queues {
    /// Acknowledges records, and returns the result of each partition.
    pub(crate) async fn acknowledge(
        self: &Arc<Self>,
        member: &Member,
        settings: &ShareSettings,
        acknowledgements: Acknowledgements,
    ) -> BTreeMap<PartitionId, Result<(), ErrorCode>> {
        let results = acknowledgements.into_iter().map(|(id, batches)| async move {
            let acknowledge = async {
                let batches = batches?;
                let renews = batches.iter().any(|batch| batch.each.contains(&Acknowledgement::Renew));
                if renews && !settings.may_renew {
                    return Err(ErrorCode::InvalidRecordState);
                }
                let partition = self.share_partition(&member.group, id, settings).await?;
                partition.acknowledge(self, member, &batches, settings).await
            };
            (id, acknowledge.await)
        });
        join_all(results).await.into_iter().collect()
    }
}
