//! Sets feature levels (KIP-584), once all brokers support them.

use std::ops::Deref;
use std::sync::Arc;

use access::Client;
use backup_sync::{BackupSync, Confirmed};
use controller::{
    ClusterImage, Command, FinalizedFeatures, METADATA_VERSION, MIRROR_VERSION, Rejection, SetFeatures, feature,
};
use health::Health;
use model::{BrokerId, ErrorCode};
use node::Node;
use security::Operation;

/// The feature levels of a cluster, as clients change them.
pub struct Upgrades {
    node: Arc<Node>,
    backups: Arc<BackupSync>,
    health: Arc<Health>,
}

impl Deref for Upgrades {
    type Target = Node;

    fn deref(&self) -> &Node {
        &self.node
    }
}

/// A requested level of a feature.
pub struct FeatureUpdate {
    /// The feature's name.
    pub name: String,
    /// The new level.
    pub level: i16,
    /// The direction in which the level may change.
    pub kind: UpgradeType,
}

/// The direction in which a client allows a level to change.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum UpgradeType {
    /// Only up.
    Upgrade,
    /// Also down, if that loses no metadata.
    SafeDowngrade,
    /// Also down.
    UnsafeDowngrade,
    /// A type that this version does not know.
    Unknown,
}

impl Upgrades {
    /// Creates the service.
    pub fn new(node: Arc<Node>, backups: Arc<BackupSync>, health: Arc<Health>) -> Arc<Self> {
        Arc::new(Upgrades { node, backups, health })
    }

    /// Sets feature levels, all or none. With `validate_only`, only returns the result that this would have.
    pub async fn set_features(
        &self,
        client: Client<'_>,
        updates: &[FeatureUpdate],
        validate_only: bool,
    ) -> Confirmed<Result<(), Rejection>> {
        let set = async {
            client.require_on_cluster(Operation::Alter)?;
            let image = self.image();
            let checked = self.check_levels(&image, updates).await;
            checked.map_err(|reason| Rejection::new(ErrorCode::InvalidUpdateVersion, reason))?;
            if validate_only || updates.iter().all(|update| image.features().level(&update.name) == update.level) {
                return Ok(());
            }
            let levels = updates.iter().map(|update| (update.name.clone(), update.level)).collect();
            self.controller.submit(Command::SetFeatures(SetFeatures { levels })).await?;
            for FeatureUpdate { name, level, .. } in updates {
                client.log_change(|| format!("set feature {name} to level {level}"));
            }
            Ok(())
        };
        self.backups.confirmed(set).await
    }

    async fn check_levels(&self, image: &ClusterImage, updates: &[FeatureUpdate]) -> Result<(), String> {
        updates.iter().try_for_each(|update| check(image.features(), update, self.id()))?;
        let level = image.features().level(MIRROR_VERSION);
        let downgrades_mirrors = updates.iter().any(|update| update.name == MIRROR_VERSION && update.level < level);
        if downgrades_mirrors && image.mirrors().next().is_some() {
            return Err("The cluster has mirrors: delete them first.".to_owned());
        }
        self.check_others(image, updates).await
    }

    /// Checks that all other brokers support the levels that are raised. One that does not would stop at the first entry that
    /// it can't read.
    async fn check_others(&self, image: &ClusterImage, updates: &[FeatureUpdate]) -> Result<(), String> {
        let raised = updates.iter().filter(|update| update.level > image.features().level(&update.name));
        let raised: Vec<&FeatureUpdate> = raised.collect();
        if raised.is_empty() || image.brokers().count() == 1 {
            return Ok(());
        }
        let all = self.health.describe_all().await;
        for FeatureUpdate { name, level, .. } in raised {
            let reject = |reason: String| Err(format!("Invalid update version {level} for feature {name}. {reason}"));
            for (id, description) in &all {
                match description {
                    None => {
                        return reject(format!(
                            "Broker {id} is offline, or has an earlier version: start or upgrade it first."
                        ));
                    }
                    Some(it) if it.features.get(name).is_none_or(|max| max < level) => {
                        return reject(format!("Broker {id} does not support it: upgrade that broker first."));
                    }
                    Some(_) => {}
                }
            }
        }
        Ok(())
    }
}

/// Checks a feature level. The rules and the messages are those of Kafka's controller.
fn check(now: &FinalizedFeatures, update: &FeatureUpdate, me: BrokerId) -> Result<(), String> {
    let &FeatureUpdate { ref name, level, kind } = update;
    let reject = |reason: String| Err(format!("Invalid update version {level} for feature {name}. {reason}"));
    if kind == UpgradeType::Unknown {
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
    if level < current && kind == UpgradeType::Upgrade {
        let how = "without setting the upgrade type to either safe or unsafe downgrade.";
        return reject(format!("Can't downgrade the version of this feature {how}"));
    }
    if level < current && name == METADATA_VERSION {
        let reason = match kind {
            UpgradeType::SafeDowngrade => {
                "Refusing to perform the requested downgrade because it might delete metadata information."
            }
            _ => "Unsafe metadata downgrade is not supported in this version.",
        };
        return Err(format!("Unsupported {name} downgrade from {current} to {level}. {reason}"));
    }
    Ok(())
}
