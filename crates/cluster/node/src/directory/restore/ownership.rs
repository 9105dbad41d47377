//! Checks at broker startup that the backup in the bucket belongs to this data directory.

use std::time::Duration;

use backup::BackupLocation;
use bucket::Bucket;
use config::BrokerConfig;
use tokio::time::timeout;

use crate::directory::meta::Meta;
use crate::error::StartError;
use crate::host::env::Env;

/// The timeout for checking who owns the backup.
const OWNER_TIMEOUT: Duration = Duration::from_secs(3);

/// Rejects an empty standalone broker if the bucket has a backup: the operator has forgotten `--restore`.
pub(crate) async fn check_no_backup_exists(
    config: &BrokerConfig,
    env: &Env,
    bucket: &Bucket,
) -> Result<(), StartError> {
    if config.remote_sync().is_none() || config.cluster_config().is_some() {
        return Ok(());
    }
    let location = BackupLocation::new(bucket.clone(), config.node_id().0);
    // A bucket that does not respond does not keep a broker from starting. The first upload would notice the backup.
    if !matches!(timeout(OWNER_TIMEOUT, env.blocking(move || location.exists())).await, Ok(Ok(true))) {
        return Ok(());
    }
    let url = config.remote_storage_url().unwrap_or_default().to_owned();
    let reason = format!(
        "it has the data of a broker, and the data directory is empty: start with --restore {url} to bring the data back, or \
         set another prefix"
    );
    Err(StartError::Bucket { url, reason })
}

/// Returns true if another broker was restored from this broker's backup. In a cluster, returns an error instead,
/// because both brokers have the same identity. If the bucket does not respond, returns false, and the first upload
/// detects the takeover.
pub(crate) async fn is_taken_over(
    config: &BrokerConfig,
    env: &Env,
    bucket: &Bucket,
    meta: &Meta,
) -> Result<bool, StartError> {
    if config.remote_sync().is_none() {
        return Ok(false);
    }
    let (location, directory) = (BackupLocation::new(bucket.clone(), meta.node_id), meta.directory_id);
    let (disk, dir) = (env.disk.clone(), config.data_dir());
    let checked = timeout(OWNER_TIMEOUT, env.blocking(move || location.is_taken_over(&*disk, &dir, directory))).await;
    let is_taken_over = matches!(checked, Ok(Ok(true)));
    if is_taken_over && config.cluster_config().is_some() {
        let url = config.remote_storage_url().unwrap_or_default().to_owned();
        let reason = "another broker was restored from this one's backup, or this data directory is an old copy; to use \
                   this machine again, stop the other broker, and start this one with an empty data directory";
        return Err(StartError::Bucket { url, reason: reason.to_owned() });
    }
    Ok(is_taken_over)
}
