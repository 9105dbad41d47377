//! Creating a queue.

use client::{Client, ClientError};
use queue_spec::QueueSpec;

use super::fallback;

/// Creates the queue of a share group. Returns false if it exists already for the same topic, and `may_exist` is true.
///
/// # Errors
/// Returns the cluster's error, or the reason why the queue can't be created as requested.
pub async fn create_queue(client: &Client, spec: &QueueSpec, may_exist: bool) -> Result<bool, ClientError> {
    let parts = spec.to_parts().map_err(ClientError::Invalid)?;
    // The client's error for a missing topic suggests a similar name.
    if !parts.is_own_source
        && let Err(unknown @ ClientError::UnknownTopic { .. }) = client.topic(&parts.source).await
        && client.topic(&parts.name).await.is_err()
    {
        return Err(unknown);
    }
    let is_new = match client.create_share_queue(spec).await? {
        Some(is_new) => is_new,
        None => fallback::create(client, &parts).await?,
    };
    let exists =
        || format!("{} already exists: choose another name, or keep that queue with --if-not-exists", parts.name);
    if is_new || may_exist { Ok(is_new) } else { Err(ClientError::Invalid(exists())) }
}
