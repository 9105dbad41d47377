//! Applies the backup's rules to the requests that change the state of a group's or a transaction's coordinator. A fenced
//! broker closes the connection, and with `remote.sync.ms=0` the response waits for the backup. Only Kafka has these
//! requests. For all other changes, the services apply the rules.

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
    // InitProducerId is among them because a restored broker must not give out the same id again.
    matches!(api, OffsetCommit | OffsetDelete | TxnOffsetCommit | EndTxn | InitProducerId)
}
