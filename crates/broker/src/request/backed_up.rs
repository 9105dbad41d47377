//! With `remote.sync.ms=0`, responses that confirm a change wait until the bucket has it.

use std::sync::Arc;
use std::time::Duration;

use bytes::Buf;
use tokio::time::timeout;
use wire::ApiKey;

use crate::broker::Broker;
use crate::request::error::Close;
use crate::request::response::StartedRequest;

/// The longest wait for the bucket. Clients give a request up after 30 seconds by default.
const MAX_WAIT: Duration = Duration::from_secs(25);

/// Holds the response back until the bucket has everything that was written before it.
pub(super) fn hold(broker: &Arc<Broker>, api: ApiKey, started: StartedRequest) -> StartedRequest {
    if !broker.backups.are_awaited() || !confirms_change(api) {
        return started;
    }
    let StartedRequest { response, may_overlap } = started;
    let broker = broker.clone();
    let held = async move {
        let response = response.await?;
        if response.frame.has_remaining() {
            timeout(MAX_WAIT, broker.backed_up()).await.map_err(|_| Close::NotInBucket)?;
        }
        Ok(response)
    };
    if !may_overlap {
        return StartedRequest { response: Box::pin(held), may_overlap };
    }
    // A connection waits only for its oldest request. In tasks of their own, all its requests share one copy.
    let task = model::spawn(held);
    StartedRequest { response: Box::pin(async { task.await.unwrap_or(Err(Close::Gone)) }), may_overlap }
}

fn confirms_change(api: ApiKey) -> bool {
    use ApiKey::*;
    let of_clients = matches!(api, Produce | OffsetCommit | TxnOffsetCommit | EndTxn | ShareFetch | ShareAcknowledge);
    let of_topics = matches!(api, CreateTopics | CreatePartitions | DeleteTopics | DeleteRecords);
    let of_groups = matches!(api, DeleteGroups | OffsetDelete | AlterShareGroupOffsets | DeleteShareGroupOffsets);
    let of_settings = matches!(api, AlterConfigs | IncrementalAlterConfigs | AlterClientQuotas | UpdateFeatures);
    let of_users = matches!(api, AlterUserScramCredentials | CreateAcls | DeleteAcls);
    let of_tokens = matches!(api, CreateDelegationToken | RenewDelegationToken | ExpireDelegationToken);
    of_clients || of_topics || of_groups || of_settings || of_users || of_tokens
}
