//! The settings of a running broker. Some change while it runs: they are stored in the cluster image, and each broker
//! applies them from there.

use std::sync::Arc;

use arc_swap::ArcSwap;
use config::{BrokerConfig, Owner};
use controller::{ClusterImage, Resource, Settings};
use model::{BrokerId, Mutex};

/// The broker's current settings.
pub struct LiveConfig {
    /// The settings given at start, without later changes.
    start: Arc<BrokerConfig>,
    now: ArcSwap<BrokerConfig>,
    /// The values last taken from the cluster image: the cluster-wide settings, this broker's settings, and the number
    /// of brokers. `now` includes only the valid settings among them.
    applied: Mutex<(Settings, Settings, usize)>,
}

impl LiveConfig {
    pub(crate) fn new(start: Arc<BrokerConfig>) -> Self {
        LiveConfig { now: ArcSwap::new(start.clone()), start, applied: Mutex::default() }
    }

    /// Returns the current settings. The returned value does not change later.
    pub(crate) fn load(&self) -> Arc<BrokerConfig> {
        self.now.load_full()
    }

    /// Returns the settings that would result from these dynamic settings: `cluster` for all brokers, and `own` for
    /// this broker.
    ///
    /// # Errors
    /// If a value is not valid, or does not fit the others.
    pub fn with(&self, cluster: &Settings, own: &Settings) -> Result<BrokerConfig, config::ConfigError> {
        self.start.with_dynamic(cluster, own)
    }

    /// Applies the settings from the cluster image. A setting that this version can't use is skipped, so that the
    /// others still take effect. Another version may have stored such a setting.
    pub(crate) fn apply(&self, image: &ClusterImage, me: BrokerId) {
        let of = |resource: Resource| image.settings(&resource).cloned().unwrap_or_default();
        let brokers = image.brokers().filter(|broker| !broker.drained).count();
        let configured = (of(Resource::ClusterDefault), of(Resource::Broker(me)), brokers);
        let mut applied = self.applied.lock();
        if *applied == configured {
            return;
        }
        let config = self.with(&configured.0, &configured.1).or_else(|err| {
            tracing::error!(%err, "a changed setting is not valid in this version, and is ignored");
            self.with(
                &self.valid_settings(&configured.0, Owner::AllBrokers),
                &self.valid_settings(&configured.1, Owner::Broker),
            )
        });
        match config {
            Ok(config) => self.now.store(Arc::new(config.in_cluster_of(brokers))),
            Err(err) => tracing::error!(%err, "the changed settings are not valid; the old ones stay in use"),
        }
        *applied = configured;
    }

    /// Returns the settings that this version accepts, each checked without the others.
    fn valid_settings(&self, settings: &Settings, owner: Owner) -> Settings {
        let fits = |name: &String, value: &String| {
            let one = Settings::from([(name.clone(), value.clone())]);
            let named = [(name.clone(), Some(value.clone()))].into();
            owner.check_change(&one, &named, &self.start).is_ok() && self.with(&one, &Settings::new()).is_ok()
        };
        settings.iter().filter(|(name, value)| fits(name, value)).map(|(n, v)| (n.clone(), v.clone())).collect()
    }
}
