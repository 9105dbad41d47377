//! UpdateFeatures (key 57), versions 0 to 2 (KIP-584): sets feature levels, either all of a request or none.
//!
//! | version | change |
//! |---|---|
//! | 1 | the request can ask for a check only, and tells safe downgrades from unsafe ones (KIP-778) |
//! | 2 | the response has no result for each feature any more |

use std::collections::BTreeMap;

use controller::{ClusterImage, Command, FinalizedFeatures, METADATA_VERSION, MIRROR_VERSION, SetFeatures, feature};
use model::{BrokerId, ErrorCode};
use security::Operation::Alter;
use wire::messages::update_features_request::FeatureUpdateKey;
use wire::messages::update_features_response::UpdatableFeatureResult;
use wire::messages::{UpdateFeaturesRequest, UpdateFeaturesResponse};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::distinct::last_of_each;
use crate::request::text::{string, text};

/// The values of `upgrade_type`.
const UPGRADE: i8 = 1;
const SAFE_DOWNGRADE: i8 = 2;
const UNSAFE_DOWNGRADE: i8 = 3;

pub(crate) fn guard(_: &mut UpdateFeaturesRequest, access: &Access) -> Guard<UpdateFeaturesResponse> {
    Guard::require(access.cluster(Alter), |error| UpdateFeaturesResponse::default().with_error_code(error.code()))
}

/// Sets feature levels. With `validate_only`, only returns the result that this would have.
pub(crate) async fn handle(context: Context, request: UpdateFeaturesRequest) -> UpdateFeaturesResponse {
    let image = context.broker.image();
    let updates = request.feature_updates.iter().map(|update| (string(&update.feature), update));
    let updates = last_of_each(updates);
    for (name, update) in &updates {
        if let Err(err) = check(image.features(), name, update, context.broker.id()) {
            return failed(ErrorCode::InvalidUpdateVersion, &err);
        }
    }
    let disables_mirrors = updates.iter().any(|(name, update)| name == MIRROR_VERSION && update.max_version_level < 1);
    if disables_mirrors && image.mirrors().next().is_some() {
        return failed(ErrorCode::InvalidUpdateVersion, "The cluster has mirrors: delete them first.");
    }
    if let Err(err) = check_others(&context, &image, &updates).await {
        return failed(ErrorCode::InvalidUpdateVersion, &err);
    }
    let levels: BTreeMap<String, i16> =
        updates.iter().map(|(name, update)| (name.clone(), update.max_version_level)).collect();
    let changes = levels.iter().any(|(name, level)| image.features().level(name) != *level);
    if changes
        && !request.validate_only
        && let Err(err) = context.broker.controller.submit(Command::SetFeatures(SetFeatures { levels })).await
    {
        return failed(err.code(), &err.to_string());
    }
    if changes && !request.validate_only {
        updates.iter().for_each(|(name, update)| {
            context.client().log_change(|| format!("set feature {name} to level {}", update.max_version_level));
        });
    }
    let done = |name: String| {
        UpdatableFeatureResult::default().with_feature(text(name)).with_error_message(Some(text("NONE")))
    };
    let results = updates.into_iter().map(|(name, _)| done(name)).collect();
    UpdateFeaturesResponse::default().with_error_message(None).with_results(results)
}

/// Checks that all other brokers support the levels that are raised. One that does not would stop at the first entry that
/// it can't read.
async fn check_others(
    context: &Context,
    image: &ClusterImage,
    updates: &[(String, &FeatureUpdateKey)],
) -> Result<(), String> {
    let raised = updates.iter().filter(|(name, update)| update.max_version_level > image.features().level(name));
    let raised: Vec<(&String, i16)> = raised.map(|(name, update)| (name, update.max_version_level)).collect();
    if raised.is_empty() || image.brokers().count() == 1 {
        return Ok(());
    }
    let all = context.broker.health.describe_all().await;
    for (name, level) in raised {
        let reject = |reason: String| Err(format!("Invalid update version {level} for feature {name}. {reason}"));
        for (id, description) in &all {
            match description {
                None => {
                    return reject(format!(
                        "Broker {id} is offline, or has an earlier version: start or upgrade it first."
                    ));
                }
                Some(it) if it.features.get(name).is_none_or(|most| *most < level) => {
                    return reject(format!("Broker {id} does not support it: upgrade that broker first."));
                }
                Some(_) => {}
            }
        }
    }
    Ok(())
}

fn failed(error: ErrorCode, reason: &str) -> UpdateFeaturesResponse {
    let message = format!("The update failed for all features since the following feature had an error: {reason}");
    UpdateFeaturesResponse::default().with_error_code(error.code()).with_error_message(Some(text(message)))
}

/// Checks a feature level. The rules and the messages are those of Kafka's controller.
fn check(now: &FinalizedFeatures, name: &str, update: &FeatureUpdateKey, me: BrokerId) -> Result<(), String> {
    let (level, kind) = (update.max_version_level, update.upgrade_type);
    let reject = |reason: String| Err(format!("Invalid update version {level} for feature {name}. {reason}"));
    if !matches!(kind, UPGRADE | SAFE_DOWNGRADE | UNSAFE_DOWNGRADE) {
        return reject("The controller does not support the given upgrade type.".to_owned());
    }
    if level < 0 {
        return reject("A feature version cannot be less than 0.".to_owned());
    }
    let Some(known) = feature(name) else {
        return reject(format!("Local controller {me} does not support this feature."));
    };
    if !(known.min..=known.max).contains(&level) {
        return reject(format!("Local controller {me} only supports versions {}-{}", known.min, known.max));
    }
    let current = now.level(name);
    if level < current && kind == UPGRADE {
        let how = "without setting the upgrade type to either safe or unsafe downgrade.";
        return reject(format!("Can't downgrade the version of this feature {how}"));
    }
    if level < current && name == METADATA_VERSION {
        let reason = match kind {
            SAFE_DOWNGRADE => {
                "Refusing to perform the requested downgrade because it might delete metadata information."
            }
            _ => "Unsafe metadata downgrade is not supported in this version.",
        };
        return Err(format!("Unsupported {name} downgrade from {current} to {level}. {reason}"));
    }
    Ok(())
}
