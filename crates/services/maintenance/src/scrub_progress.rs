//! The progress of the scrub, which survives restarts.

use std::io::ErrorKind;
use std::path::PathBuf;

use disk::{read_start, replace};
use model::PartitionId;
use serde::{Deserialize, Serialize};

use crate::service::Maintenance;

/// The name of the progress file in the data directory. Deleting it is safe: the next scrub then begins with the first
/// partition.
const FILE: &str = "tidelog.scrub";

/// The maximum size of the file, which takes about 20 bytes for each corrupt partition.
const MAX_FILE_BYTES: u64 = 1 << 20;

/// The progress, stored as a MessagePack map. Each field needs a default, since other versions may have written the file.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Progress {
    /// The time at which the current or the last scrub began, in milliseconds since 1970.
    pub(crate) started_ms: i64,
    /// The time at which the last complete scrub ended.
    pub(crate) finished_ms: i64,
    /// The partition and the offset to continue with, or `None` between two scrubs.
    pub(crate) next: Option<(PartitionId, i64)>,
    /// Offsets that could not be repaired. They must not be served after a restart, either.
    #[serde(rename = "damaged")]
    pub(crate) corrupt: Vec<(PartitionId, i64)>,
}

impl Progress {
    pub(crate) async fn load(service: &Maintenance) -> Progress {
        let disk = service.env.disk.clone();
        let path = path(service);
        let read = service.env.blocking(move || read_start(&*disk, &path, MAX_FILE_BYTES)).await;
        match read.map(|bytes| rmp_serde::from_slice(&bytes)) {
            Ok(Ok(progress)) => return progress,
            Err(err) if err.kind() == ErrorKind::NotFound => {}
            Ok(Err(err)) => tracing::info!(%err, "the scrub restarts from the beginning"),
            Err(err) => tracing::info!(%err, "the scrub restarts from the beginning"),
        }
        Progress::default()
    }

    pub(crate) async fn save(&self, service: &Maintenance) {
        let bytes = rmp_serde::to_vec_named(self).expect("writing numbers to memory cannot fail");
        let disk = service.env.disk.clone();
        let path = path(service);
        if let Err(err) = service.env.blocking(move || replace(&*disk, &path, &bytes)).await {
            tracing::debug!(%err, "the scrub's progress could not be saved");
        }
    }
}

fn path(service: &Maintenance) -> PathBuf {
    service.config().data_dir().join(FILE)
}
