//! A summary of a bucket's content.

use std::collections::BTreeMap;
use std::io;

use bucket::{Bucket, KeyId};

use crate::location::BackupLocation;
use crate::pieces::CONCURRENT_READS;
use crate::plan::RestoreError;

/// The content of a bucket.
#[derive(Clone, Debug, Default)]
pub struct Survey {
    /// The backups of brokers.
    pub brokers: Vec<BrokerBackup>,
    /// The tiered segments of each topic.
    pub topics: BTreeMap<String, Objects>,
}

/// The number of objects, and their length in bytes.
#[derive(Clone, Copy, Debug, Default)]
pub struct Objects {
    /// The number of objects.
    pub count: u64,
    /// Their length.
    pub bytes: u64,
}

/// The backup of a broker.
#[derive(Clone, Debug)]
pub struct BrokerBackup {
    /// The broker's `node.id`.
    pub node: i32,
    /// The oldest and the newest point in time that can be restored. `None` if there is no complete state.
    pub restorable_ms: Option<(i64, i64)>,
    /// The time of the last heartbeat.
    pub heartbeat_ms: Option<i64>,
    /// The state of the broker.
    pub state: BrokerState,
    /// The corruption that can be detected without reading the content of the files.
    pub problems: Vec<String>,
    /// All objects of the backup.
    pub objects: Objects,
}

/// The state of a broker, as far as its backup tells.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BrokerState {
    /// The last heartbeat is recent.
    Running,
    /// The broker was stopped, and has uploaded everything.
    Stopped,
    /// A heartbeat is overdue: the broker is dead, or can't reach the bucket.
    Unresponsive,
}

impl Objects {
    pub(crate) fn add(&mut self, bytes: u64) {
        self.count += 1;
        self.bytes += bytes;
    }
}

/// Returns what is in a bucket. Blocks.
///
/// # Errors
/// The bucket can't be read.
pub fn survey(bucket: &Bucket, now_ms: i64) -> io::Result<Survey> {
    let by_folder = |parent: &str| {
        let mut found: BTreeMap<String, Objects> = BTreeMap::new();
        for (name, bytes) in bucket.list(parent, None)? {
            found.entry(name.split('/').nth(1).unwrap_or_default().to_owned()).or_default().add(bytes);
        }
        Ok::<_, io::Error>(found)
    };
    let mut survey = Survey { brokers: Vec::new(), topics: by_folder("topics")? };
    for (node, objects) in by_folder("brokers")? {
        let Ok(node) = node.parse() else { continue };
        let location = BackupLocation::new(bucket.clone(), node);
        let current = location.current()?;
        let (restorable_ms, problems) = match location.plan(&current, None) {
            Ok(plan) => (Some((location.oldest_ms(&current, &plan.chain)?, plan.time_ms())), Vec::from_iter(plan.gaps)),
            Err(RestoreError::Io(error)) => return Err(error),
            Err(error) => (None, vec![error.to_string()]),
        };
        let state = match &current.owner {
            Some(owner) if owner.is_stopped => BrokerState::Stopped,
            Some(owner) if !owner.is_overdue(now_ms) => BrokerState::Running,
            _ => BrokerState::Unresponsive,
        };
        let heartbeat_ms = current.owner.map(|owner| owner.written_ms);
        survey.brokers.push(BrokerBackup { node, restorable_ms, heartbeat_ms, state, problems, objects });
    }
    survey.brokers.sort_by_key(|broker| broker.node);
    Ok(survey)
}

/// Returns the number and total size of the objects encrypted with each key. Unencrypted objects are listed under
/// `None`. Sends one request per object. Blocks.
///
/// # Errors
/// The bucket can't be read.
pub fn keys_in_use(bucket: &Bucket) -> io::Result<BTreeMap<Option<KeyId>, Objects>> {
    let mut objects = [bucket.list("brokers", None)?, bucket.list("topics", None)?].concat();
    objects.retain(|(name, _)| !name.ends_with("/current"));
    let mut found: BTreeMap<Option<KeyId>, Objects> = BTreeMap::new();
    for batch in objects.chunks(CONCURRENT_READS) {
        for (key, bytes) in batch.iter().map(|(name, bytes)| (bucket.key_of(name), *bytes)).collect::<Vec<_>>() {
            found.entry(key()?).or_default().add(bytes);
        }
    }
    Ok(found)
}
