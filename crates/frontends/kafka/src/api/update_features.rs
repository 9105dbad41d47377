//! UpdateFeatures (key 57), versions 0 to 2 (KIP-584): sets feature levels, either all of a request or none.
//!
//! | version | change |
//! |---|---|
//! | 1 | the request can ask for a check only, and tells safe downgrades from unsafe ones (KIP-778) |
//! | 2 | the response has no result for each feature any more |

use model::ErrorCode;
use security::Operation::Alter;
use upgrades::{FeatureUpdate, UpgradeType};
use wire::messages::update_features_request::FeatureUpdateKey;
use wire::messages::update_features_response::UpdatableFeatureResult;
use wire::messages::{UpdateFeaturesRequest, UpdateFeaturesResponse};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::distinct::last_of_each;
use crate::request::error::Close;
use crate::request::text::{string, text};

pub(crate) fn guard(_: &mut UpdateFeaturesRequest, access: &Access) -> Guard<UpdateFeaturesResponse> {
    Guard::require(access.cluster(Alter), |error| UpdateFeaturesResponse::default().with_error_code(error.code()))
}

/// Sets feature levels. With `validate_only`, only returns the result that this would have.
pub(crate) async fn handle(context: Context, request: UpdateFeaturesRequest) -> Result<UpdateFeaturesResponse, Close> {
    let updates = last_of_each(request.feature_updates.iter().map(|update| (string(&update.feature), update)));
    let updates: Vec<FeatureUpdate> = updates.into_iter().map(read).collect();
    if let Err(err) = context.broker.upgrades.set_features(context.client(), &updates, request.validate_only).await? {
        return Ok(failed(err.code, &err.message));
    }
    let done = |name: String| {
        UpdatableFeatureResult::default().with_feature(text(name)).with_error_message(Some(text("NONE")))
    };
    let results = updates.into_iter().map(|update| done(update.name)).collect();
    Ok(UpdateFeaturesResponse::default().with_error_message(None).with_results(results))
}

fn read((name, update): (String, &FeatureUpdateKey)) -> FeatureUpdate {
    let kind = match update.upgrade_type {
        1 => UpgradeType::Upgrade,
        2 => UpgradeType::SafeDowngrade,
        3 => UpgradeType::UnsafeDowngrade,
        _ => UpgradeType::Unknown,
    };
    FeatureUpdate { name, level: update.max_version_level, kind }
}

fn failed(error: ErrorCode, reason: &str) -> UpdateFeaturesResponse {
    let message = format!("The update failed for all features since the following feature had an error: {reason}");
    UpdateFeaturesResponse::default().with_error_code(error.code()).with_error_message(Some(text(message)))
}
