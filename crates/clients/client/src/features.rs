//! Feature levels: UpdateFeatures.

use wire::StrBytes;
use wire::messages::update_features_request::FeatureUpdateKey;
use wire::messages::{ApiVersionsRequest, UpdateFeaturesRequest};

use crate::topics::text;
use crate::{Client, ClientError};

/// The `upgrade_type` that only raises levels.
const UPGRADE: i8 = 1;

/// The time that the controller has for the change, in milliseconds.
const TIMEOUT_MS: i32 = 30_000;

/// A feature whose level can be raised.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FeatureUpgrade {
    /// The feature's name, such as `share.version`.
    pub name: String,
    /// The cluster's level. 0 means that the feature is off.
    pub from: i16,
    /// The highest level that the responding broker supports.
    pub to: i16,
}

impl Client {
    /// Returns the features that one of the brokers supports at a higher level than the cluster uses.
    ///
    /// # Errors
    /// Fails if no broker can be reached.
    pub async fn feature_upgrades(&self) -> Result<Vec<FeatureUpgrade>, ClientError> {
        // Connections begin with an older version of this request, whose response omits features that can be off.
        let request = ApiVersionsRequest::default()
            .with_client_software_name(text("tidelog"))
            .with_client_software_version(text(env!("CARGO_PKG_VERSION")));
        let response = self.call_any(&request).await?;
        let level = |name: &StrBytes| {
            let finalized = response.finalized_features.iter().find(|feature| feature.name == *name);
            finalized.map_or(0, |feature| feature.max_version_level)
        };
        let upgrades = response.supported_features.iter().map(|feature| FeatureUpgrade {
            name: feature.name.to_string(),
            from: level(&feature.name),
            to: feature.max_version,
        });
        Ok(upgrades.filter(|upgrade| upgrade.from < upgrade.to).collect())
    }

    /// Raises the levels of features, either all or none. With `only_check`, the cluster only checks if it can.
    ///
    /// # Errors
    /// Returns the cluster's error, for example if a broker does not support a level.
    pub async fn raise_features(&self, upgrades: &[FeatureUpgrade], only_check: bool) -> Result<(), ClientError> {
        let update = |upgrade: &FeatureUpgrade| {
            let update = FeatureUpdateKey::default().with_feature(text(&upgrade.name));
            update.with_max_version_level(upgrade.to).with_upgrade_type(UPGRADE)
        };
        let request = UpdateFeaturesRequest::default()
            .with_timeout_ms(TIMEOUT_MS)
            .with_feature_updates(upgrades.iter().map(update).collect())
            .with_validate_only(only_check);
        // A check has no retries, so that `cluster status` does not wait for a controller.
        let response = if only_check { self.call_any(&request).await? } else { self.call_controller(&request).await? };
        let what = || "raising feature levels".to_owned();
        ClientError::check(response.error_code, what, response.error_message.as_ref())
    }
}
