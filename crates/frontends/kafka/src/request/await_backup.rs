//! With `remote.sync.ms=0`, a response that confirms a change waits until the change is backed up to the bucket. A
//! broker is *fenced* once another broker has taken over its backup. A fenced broker confirms no changes at all.

use std::sync::Arc;

use broker_core::Broker;
use bytes::Buf;
use wire::ApiKey;

use crate::request::error::Close;
use crate::request::response::StartedRequest;

/// Rejects a change if the broker is fenced, by closing the connection. Produce is exempt here, because it returns an
/// error code instead.
pub(super) fn check_fence(broker: &Broker, api: ApiKey) -> Result<(), Close> {
    if api != ApiKey::Produce && confirms_change(api) {
        broker.backups.check_fence()?;
    }
    Ok(())
}

/// Holds the response back until the bucket has everything that was written before it. `was_fenced` says
/// that the broker was fenced before the request began, so that the response has only errors.
pub(super) fn hold(broker: &Arc<Broker>, api: ApiKey, started: StartedRequest, was_fenced: bool) -> StartedRequest {
    if !broker.backups.are_awaited() || !confirms_change(api) || was_fenced {
        return started;
    }
    let StartedRequest { response, may_overlap } = started;
    let broker = broker.clone();
    let held = async move {
        let response = response.await?;
        if response.frame.has_remaining() {
            broker.backups.confirm().await?;
        }
        Ok(response)
    };
    if !may_overlap {
        return StartedRequest { response: Box::pin(held), may_overlap };
    }
    // A connection polls only its oldest request. With a task for each request, all of them can share one backup.
    let task = model::spawn(held);
    StartedRequest { response: Box::pin(async { task.await.unwrap_or(Err(Close::Gone)) }), may_overlap }
}

fn confirms_change(api: ApiKey) -> bool {
    use ApiKey::*;
    let of_clients = matches!(api, Produce | OffsetCommit | TxnOffsetCommit | EndTxn | ShareFetch | ShareAcknowledge);
    // A restored broker must not give out the same producer id again.
    let of_clients = of_clients || api == InitProducerId;
    let of_topics = matches!(api, CreateTopics | CreatePartitions | DeleteTopics | DeleteRecords);
    let of_groups = matches!(api, DeleteGroups | OffsetDelete | AlterShareGroupOffsets | DeleteShareGroupOffsets);
    let of_settings = matches!(api, AlterConfigs | IncrementalAlterConfigs | AlterClientQuotas | UpdateFeatures);
    let of_users = matches!(api, AlterUserScramCredentials | CreateAcls | DeleteAcls);
    let of_tokens = matches!(api, CreateDelegationToken | RenewDelegationToken | ExpireDelegationToken);
    of_clients || of_topics || of_groups || of_settings || of_users || of_tokens
}
