//! The status of this broker's connections, backup and tiered storage, for the console.

use std::sync::atomic::Ordering::Relaxed;

use broker_core::Broker;
use tokio::time::Instant;
use wire::messages::broker_status::{BackupStatus, ClientConnection, Connections, MAX_LISTED, StorageStatus};

/// Describes the connections with the most traffic.
pub(crate) fn connections(broker: &Broker, now: Instant) -> Connections {
    let all = broker.access.open_connections.by_traffic();
    let listed = all.iter().take(MAX_LISTED).map(|stats| ClientConnection {
        client_id: stats.client_id.get().cloned().unwrap_or_default(),
        user: stats.principal(),
        software: stats.software.get().map(|(name, version)| format!("{name} {version}")).unwrap_or_default(),
        host: stats.address.ip().to_canonical().to_string(),
        port: stats.address.port(),
        listener: stats.listener.name.clone(),
        age_ms: stats.age_ms(now),
        idle_ms: stats.idle_ms(now),
        requests: stats.requests.load(Relaxed),
        bytes_in: stats.bytes_in.load(Relaxed),
        bytes_out: stats.bytes_out.load(Relaxed),
    });
    Connections { total: all.len(), listed: listed.collect() }
}

/// Returns the status of the backup and of tiered storage. Sends no request to the bucket.
pub(crate) fn storage(broker: &Broker) -> StorageStatus {
    // Checked before the age is read, which counts from the broker's start until the first upload completes.
    let has_backup = !broker.backups.is_first_upload_pending();
    let age_ms = broker.backups.age_ms(broker.env.clock.now_ms());
    let problems = broker.maintenance.problems_of_bucket().into_iter();
    let (tiered_bytes, pending_bytes) = broker.maintenance.tiered_and_pending_bytes();
    StorageStatus {
        problems: problems.map(|problem| format!("{}; {}", problem.what, problem.hint)).collect(),
        // The URL has no secret: a broker does not start if it contains credentials or a query.
        bucket: broker.config().remote_storage_url().map(str::to_owned),
        backup: age_ms.map(|age_ms| BackupStatus { age_ms: has_backup.then_some(age_ms.max(0)) }),
        tiered_bytes,
        pending_bytes,
    }
}
