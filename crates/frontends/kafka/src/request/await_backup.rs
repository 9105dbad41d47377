//! Says which APIs confirm a change. A fenced broker rejects them by closing the connection, and with `remote.sync.ms=0`
//! their responses wait for the backup. Produce is not among them: `partitions` does both for it.

use std::sync::Arc;

use broker_core::Broker;
use wire::ApiKey;

use crate::request::error::Close;
use crate::request::response::PendingResponse;

/// Starts a request with `handle`, unless the broker is fenced. Holds its response back until the bucket has everything
/// that was written before it.
pub(super) fn confirmed(
    broker: &Arc<Broker>,
    api: ApiKey,
    handle: impl FnOnce() -> Result<PendingResponse, Close>,
) -> Result<PendingResponse, Close> {
    if !confirms_change(api) {
        return handle();
    }
    broker.backups.check_fence()?;
    let response = handle()?;
    if !broker.backups.are_awaited() {
        return Ok(response);
    }
    let backups = broker.backups.clone();
    Ok(Box::pin(async move {
        let response = response.await?;
        backups.confirm().await?;
        Ok(response)
    }))
}

fn confirms_change(api: ApiKey) -> bool {
    use ApiKey::*;
    let of_clients = matches!(api, OffsetCommit | TxnOffsetCommit | EndTxn | ShareFetch | ShareAcknowledge);
    // A restored broker must not give out the same producer id again.
    let of_clients = of_clients || api == InitProducerId;
    let of_topics = matches!(api, CreateTopics | CreatePartitions | DeleteTopics | DeleteRecords);
    let of_groups = matches!(api, DeleteGroups | OffsetDelete | AlterShareGroupOffsets | DeleteShareGroupOffsets);
    let of_settings = matches!(api, AlterConfigs | IncrementalAlterConfigs | AlterClientQuotas | UpdateFeatures);
    let of_users = matches!(api, AlterUserScramCredentials | CreateAcls | DeleteAcls);
    let of_tokens = matches!(api, CreateDelegationToken | RenewDelegationToken | ExpireDelegationToken);
    of_clients || of_topics || of_groups || of_settings || of_users || of_tokens
}
