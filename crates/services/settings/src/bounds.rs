//! Limits the number of groups and client metrics subscriptions with settings. Each broker holds all of them in memory,
//! and any client may create new ones.

use controller::{ClusterImage, Rejection, Resource, SettingsChange};
use model::ErrorCode;

/// The maximum number of groups with settings. Kafka has no such limit, and keeps settings for groups that need not
/// exist.
const MAX_GROUPS: usize = 10_000;

/// The maximum number of subscriptions to client metrics. Each is matched against each client that connects (KIP-714).
const MAX_SUBSCRIPTIONS: usize = 100;

/// Rejects settings for a new resource if the limit is reached. `changes` are those of the same request, which are not
/// in the image yet but count too.
pub(crate) fn check(image: &ClusterImage, resource: &Resource, changes: &[SettingsChange]) -> Result<(), Rejection> {
    let (what, most) = match resource {
        Resource::Group(_) => ("groups", MAX_GROUPS),
        Resource::ClientMetrics(_) => ("subscriptions to client metrics", MAX_SUBSCRIPTIONS),
        Resource::Topic(_) | Resource::ClusterDefault | Resource::Broker(_) => return Ok(()),
    };
    if image.settings(resource).is_some() {
        return Ok(());
    }
    let is_alike = |other: &Resource| other.kind() == resource.kind();
    let known = image.all_settings().filter(|(other, _)| is_alike(other)).count();
    let new = changes.iter().filter(|change| is_alike(&change.resource)).count();
    if known + new < most {
        return Ok(());
    }
    let message = format!("{most} {what} have settings, which is the limit: delete the settings of others first");
    Err(Rejection::new(ErrorCode::PolicyViolation, message))
}
