//! Checks certificates before a listener uses them.

use controller::{ClusterImage, Rejection, Resource, Settings, SettingsChange};
use model::ErrorCode;

use crate::alter::outcome;
use crate::service::SettingsService;

impl SettingsService {
    /// Rejects a change to a listener's TLS settings if the certificates and key can't be read or do not match. Setting
    /// the same file again rereads it, so operators learn immediately if a renewed certificate is faulty.
    pub(crate) async fn check_certificates(
        &self,
        image: &ClusterImage,
        change: &SettingsChange,
    ) -> Result<(), Rejection> {
        let SettingsChange { resource, replace, changes } = change;
        let is_named = |listener: &config::Listener| {
            let prefix = format!("listener.name.{}.ssl.", listener.name.to_lowercase());
            changes.iter().any(|change| change.name.starts_with(&prefix))
        };
        if *resource != Resource::Broker(self.id()) || !self.config().listeners().iter().any(is_named) {
            return Ok(());
        }
        let reject = |err: String| Rejection::new(ErrorCode::InvalidConfig, err);
        let settings = |resource| image.settings(resource).cloned().unwrap_or_else(Settings::new);
        let (after, _) = outcome(&settings(resource), changes, *replace);
        let config = self.settings.with(&settings(&Resource::ClusterDefault), &after);
        let config = config.map_err(|err| reject(err.to_string()))?;
        for listener in config.listeners().iter().filter(|listener| is_named(listener)) {
            access::check_certificates(&self.env, &listener.security).await.map_err(|err| reject(err.to_string()))?;
        }
        Ok(())
    }
}
