//! The content of a bucket, for people.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use bucket::Bucket;

use crate::place::Place;
use crate::restore::read_pieces;

/// The content of a bucket.
#[derive(Clone, Debug, Default)]
pub struct Survey {
    /// The backups of brokers.
    pub brokers: Vec<BrokerBackup>,
    /// The old segments of each topic.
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
    /// The time up to which everything is there.
    pub copied_ms: i64,
    /// The oldest time that a restore can go back to.
    pub oldest_ms: i64,
    /// The time of the last sign of life.
    pub written_ms: i64,
    /// True if the broker was stopped.
    pub is_stopped: bool,
    /// All objects of the backup.
    pub objects: Objects,
}

impl Objects {
    fn add(&mut self, bytes: u64) {
        self.count += 1;
        self.bytes += bytes;
    }
}

/// Returns what is in a bucket. Blocks.
///
/// # Errors
/// The bucket can't be read.
pub fn survey(bucket: &Arc<dyn Bucket>) -> io::Result<Survey> {
    let mut survey = Survey::default();
    for (name, bytes) in bucket.list("topics")? {
        let topic = name.split('/').nth(1).unwrap_or_default();
        survey.topics.entry(topic.to_owned()).or_default().add(bytes);
    }
    let mut of_brokers: BTreeMap<i32, Objects> = BTreeMap::new();
    for (name, bytes) in bucket.list("brokers")? {
        if let Some(node) = name.split('/').nth(1).and_then(|node| node.parse().ok()) {
            of_brokers.entry(node).or_default().add(bytes);
        }
    }
    for (node, objects) in of_brokers {
        let place = Place::new(bucket.clone(), node);
        let Some(owner) = place.owner()? else { continue };
        let Some(newest) = owner.state else { continue };
        let followed = place.follow(newest, i64::MAX)?;
        let oldest = followed.state.earlier.first().map_or(followed.state.time_ms, |earlier| earlier.time_ms);
        survey.brokers.push(BrokerBackup {
            node,
            copied_ms: followed.time_ms,
            oldest_ms: oldest,
            written_ms: owner.written_ms,
            is_stopped: owner.is_stopped,
            objects,
        });
    }
    Ok(survey)
}

/// Reads everything in a bucket that a broker or a restore needs, and checks it. `damaged` gets a line for each object that is
/// damaged or missing. Returns what was read. Blocks.
///
/// # Errors
/// The bucket can't be read.
pub fn verify(bucket: &Arc<dyn Bucket>, mut damaged: impl FnMut(String)) -> io::Result<Objects> {
    let mut read = Objects::default();
    for (name, bytes) in bucket.list("topics")? {
        read.add(bytes);
        match log::check_object(&**bucket, &name, bytes) {
            Err(why) if why.kind() == io::ErrorKind::PermissionDenied => return Err(why), // that is no damage
            checked => checked.unwrap_or_else(|why| damaged(format!("{name}: {why}"))),
        }
    }
    for BrokerBackup { node, .. } in survey(bucket)?.brokers {
        let place = Place::new(bucket.clone(), node);
        let Some(newest) = place.owner()?.and_then(|owner| owner.state) else { continue };
        let state = place.follow(newest, i64::MAX)?.state;
        read_pieces(&place, &state, &mut |target, piece| {
            read.bytes += target.bytes;
            piece.map_or_else(|why| damaged(why.to_string()), drop);
            Ok(())
        })?;
        read.count += state.objects.len() as u64;
    }
    Ok(read)
}
