//! The object `current`, which says who owns a backup and where its newest state is.
//!
//! Every write of `current` is conditional on the version that the writer last saw. So no write can overwrite a
//! takeover by a restore, and a delayed request changes nothing. The owner also rewrites `current` periodically, as a
//! heartbeat. The heartbeat intervals are counted in *steps*: multiples of the time between two uploads.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;

use bucket::Version;
use disk::Disk;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::header::{from_json, to_json};
use crate::location::{BackupLocation, ObjectId};
use crate::mark::Mark;

/// Steps between two heartbeats, if no new state is stored.
const HEARTBEAT_STEPS: i64 = 6;

/// Steps after which a heartbeat is overdue.
const OVERDUE_STEPS: i64 = 8;

/// Steps without a heartbeat after which another broker may take over.
pub(crate) const GONE_STEPS: i64 = 15;

/// The time within which a broker must follow its claim with a heartbeat.
const CLAIM_MS: i64 = 15_000;

/// The content of `current`. No field may be renamed, and a new one needs a default.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Owner {
    /// The id of the cluster. Empty in a [claim](BackupLocation::claim).
    pub(crate) cluster: String,
    /// The ids of all brokers in the cluster.
    #[serde(default)]
    pub(crate) brokers: BTreeSet<i32>,
    /// The id of the broker's data directory.
    pub(crate) directory: Uuid,
    /// The id of the owner. It changes with each restore, so that the previous broker can tell that it was replaced.
    pub(crate) owner: Uuid,
    /// Changes with each start and each restore. It tells apart two brokers that run on copies of one directory.
    #[serde(default)]
    pub(crate) process: Uuid,
    /// The stream that is being written. Its objects with numbers in `first..next` are known to exist.
    pub(crate) stream: Uuid,
    pub(crate) first: u64,
    #[serde(default)]
    pub(crate) next: u64,
    /// True if the objects of that stream are encrypted.
    #[serde(default)]
    pub(crate) is_encrypted: bool,
    /// The object with the newest state.
    pub(crate) state: Option<ObjectId>,
    /// Objects that were replaced up to this time may be deleted.
    #[serde(default)]
    pub(crate) expired_ms: i64,
    /// The time of the last heartbeat.
    pub(crate) written_ms: i64,
    /// How long after the last heartbeat the broker is considered dead.
    pub(crate) gone_after_ms: i64,
    /// True if the broker has stopped, with everything uploaded.
    pub(crate) is_stopped: bool,
}

/// `current` as it was read.
#[derive(Clone, Debug, Default)]
pub struct Current {
    /// `None` if the object is missing or corrupt.
    pub(crate) owner: Option<Owner>,
    /// `None` if the object is missing.
    pub(crate) version: Option<Version>,
}

impl Owner {
    /// Returns true if the next heartbeat is due, or the clock has gone back.
    pub(crate) fn is_heartbeat_due(&self, now_ms: i64) -> bool {
        !(0..self.gone_after_ms / GONE_STEPS * HEARTBEAT_STEPS).contains(&now_ms.saturating_sub(self.written_ms))
    }

    /// Returns true if the next heartbeat should have come by now.
    pub(crate) fn is_overdue(&self, now_ms: i64) -> bool {
        now_ms.saturating_sub(self.written_ms) > self.overdue_after_ms()
    }

    fn overdue_after_ms(&self) -> i64 {
        self.gone_after_ms / GONE_STEPS * OVERDUE_STEPS
    }
}

impl Current {
    /// Returns true if `current` exists and is more than a [claim](BackupLocation::claim).
    pub fn exists(&self) -> bool {
        self.version.is_some() && !self.is_claim()
    }

    pub(crate) fn is_claim(&self) -> bool {
        self.owner.as_ref().is_some_and(|owner| owner.cluster.is_empty())
    }

    /// Returns true if nobody has written the object between two reads.
    pub fn is_same_as(&self, other: &Current) -> bool {
        self.version == other.version
    }

    /// Returns true if the restore with this id has taken the backup over.
    pub fn is_owned_by(&self, id: Uuid) -> bool {
        self.owner.as_ref().is_some_and(|owner| owner.owner == id)
    }

    /// Returns how long `current` must stay unchanged before its owner is considered dead. Even if the last heartbeat
    /// looks old, the result exceeds the heartbeat interval, because the clocks of the two machines may differ.
    pub fn silence_required_ms(&self, now_ms: i64) -> i64 {
        self.owner.as_ref().filter(|owner| !owner.is_stopped).map_or(0, |owner| {
            let remaining = owner.written_ms.saturating_add(owner.gone_after_ms).saturating_sub(now_ms);
            remaining.min(owner.gone_after_ms).max(owner.overdue_after_ms())
        })
    }

    /// Returns the time within which a running owner rewrites `current`, even if the object was deleted.
    pub fn heartbeat_timeout_ms(&self) -> i64 {
        self.owner.as_ref().map_or(0, |owner| owner.gone_after_ms)
    }

    /// Returns true if the object is missing or corrupt.
    pub fn is_lost(&self) -> bool {
        self.owner.is_none()
    }

    /// Returns the time until which the owner may have run without another heartbeat.
    pub fn last_active_ms(&self) -> Option<i64> {
        self.owner.as_ref().map(|owner| owner.written_ms.saturating_add(owner.gone_after_ms))
    }

    /// Returns the ids of all brokers in the owner's cluster. Backups of early versions don't have them.
    pub fn brokers(&self) -> BTreeSet<i32> {
        self.owner.as_ref().map(|owner| owner.brokers.clone()).unwrap_or_default()
    }

    pub(crate) fn state(&self) -> Option<ObjectId> {
        self.owner.as_ref()?.state
    }
}

impl BackupLocation {
    pub(crate) fn current_name(&self) -> String {
        format!("{}/current", self.folder())
    }

    /// Reads `current`.
    ///
    /// # Errors
    /// The bucket can't be read.
    pub fn current(&self) -> io::Result<Current> {
        let found = self.bucket.get(&self.current_name())?;
        let current =
            |(json, version): (bytes::Bytes, _)| Current { owner: from_json(&json).ok(), version: Some(version) };
        Ok(found.map(current).unwrap_or_default())
    }

    /// Returns true if the location has a backup, even a corrupt one.
    ///
    /// # Errors
    /// The bucket can't be read.
    pub fn exists(&self) -> io::Result<bool> {
        Ok(self.current()?.exists() || !self.list()?.is_empty())
    }

    /// Returns true if the data directory `dir`, with the id `directory`, no longer owns its backup, because a restore
    /// or a newer copy of the directory has taken it over.
    ///
    /// # Errors
    /// Errors of the disk and of the bucket.
    pub fn is_taken_over(&self, disk: &dyn Disk, dir: &Path, directory: Uuid) -> io::Result<bool> {
        let Some(mark) = Mark::read(disk, dir)? else { return Ok(false) };
        Ok(self.current()?.owner.is_some_and(|found| found.directory == directory && !mark.owns(&found)))
    }

    /// Writes `current`. Fails with `AlreadyExists` unless it has the `expected` version.
    pub(crate) fn write_current(&self, owner: &Owner, expected: Option<&Version>) -> io::Result<Version> {
        self.bucket.swap(&self.current_name(), to_json(owner)?.into(), expected)
    }

    /// Claims an empty location for a broker's first start. If two brokers start on it concurrently, only one succeeds.
    ///
    /// # Errors
    /// `AlreadyExists` if `current` has changed since it was read; errors of the bucket.
    pub fn claim(&self, current: &Current, id: Uuid, now_ms: i64) -> io::Result<()> {
        self.bucket.ensure_id()?;
        let claim = Owner { owner: id, written_ms: now_ms, gone_after_ms: CLAIM_MS, ..Owner::default() };
        match self.write_current(&claim, current.version.as_ref()) {
            // The store may have executed the request twice.
            Err(error) if !self.current()?.is_owned_by(id) => Err(error),
            _ => Ok(()),
        }
    }

    /// Makes the restore with this id the owner. Afterwards the previous broker can confirm no more writes, and the
    /// backup contains every write that it has confirmed. May be retried after an error.
    ///
    /// # Errors
    /// `AlreadyExists` if `current` has changed since it was read; errors of the bucket.
    pub fn take_over(&self, current: &Current, id: Uuid, now_ms: i64) -> io::Result<()> {
        self.bucket.ensure_id()?;
        let Some(previous) = &current.owner else { return Ok(()) };
        if previous.owner != id {
            let owner = Owner { owner: id, process: id, written_ms: now_ms, is_stopped: false, ..previous.clone() };
            self.write_current(&owner, current.version.as_ref())?;
        }
        self.seal(previous)
    }

    /// Ends the stream of another process, by occupying the name of its next object so that its conditional create
    /// fails.
    pub(crate) fn seal(&self, owner: &Owner) -> io::Result<()> {
        let mut next = ObjectId { stream: owner.stream, number: owner.next.max(owner.first) };
        next.number = self.last_listed(next)?.map_or(next.number, |last| last + 1);
        while !self.bucket.seal(&self.name(next), owner.is_encrypted)? {
            next.number += 1;
        }
        Ok(())
    }
}
