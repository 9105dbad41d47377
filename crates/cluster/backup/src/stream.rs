//! The writer of a backup: maintains ownership, and uploads the *stream*, a sequence of consecutively numbered objects.
//!
//! A write succeeds only if the store has confirmed that no other broker has taken over. A small object is created with
//! a conditional write, which fails if a takeover has [sealed](BackupLocation::take_over) (occupied) its name. After
//! any other write, the writer reads `current` to check that it still owns the backup.
//!
//! After an error, it is unknown if the last object exists, or will exist later. Its name is abandoned, and a new
//! stream begins.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::sync::Arc;

use bucket::{Parts, Version, is_transient};
use model::Clock;
use uuid::Uuid;

use crate::backup::{Origin, StepError};
use crate::chain::Chain;
use crate::current::{Current, GONE_STEPS, Owner};
use crate::header::Header;
use crate::location::{BackupLocation, ObjectId, is_corruption};
use crate::mark::Mark;
use crate::state::{State, StoredObject, is_journal};

/// Objects below this size are written with one request. Larger objects use a multipart upload, which can't be
/// conditional.
const SINGLE_REQUEST_BYTES: u64 = 8 << 20;

/// The maximum number of objects that one step deletes. It is more than a step creates, but small enough to be quick.
const MAX_DELETIONS: usize = 16;

/// The backoff for an object whose deletion was denied.
const DELETION_BACKOFF_MS: i64 = 600_000;

/// The number of earlier processes whose late writes are recognized.
const MAX_EARLIER_PROCESSES: usize = 7;

/// The backup as this process has written it.
pub(crate) struct Stream {
    location: BackupLocation,
    clock: Arc<dyn Clock>,
    stable_clock: Arc<dyn Clock>,
    /// The next content of `current`.
    pub(crate) owner: Owner,
    /// See [`Mark::processes`].
    pub(crate) processes: Vec<Uuid>,
    /// The version of `current` as the steps have last written it. `None` after an error.
    version: Option<Version>,
    pub(crate) state: State,
    /// The object that has the last state, even if `current` does not name it yet.
    pub(crate) state_id: Option<ObjectId>,
    /// Objects that no state references, each with the time at which it was found.
    pub(crate) orphans: BTreeMap<ObjectId, i64>,
    /// Objects whose deletion was denied, each with the time of the next attempt and the error.
    denied: BTreeMap<ObjectId, (i64, String)>,
    /// False from a failed deletion to the next heartbeat, so that failures don't delay each step.
    may_delete: bool,
}

impl Stream {
    /// Checks that the backup is this directory's, reads its state, and makes this process the writer.
    pub(crate) fn open(location: &BackupLocation, origin: &Origin, process: Uuid) -> Result<Stream, StepError> {
        let (mut current, mark) = (location.current()?, Mark::read(&*origin.disk, &origin.dir)?);
        if current.is_claim() {
            current.owner = None;
        }
        let mut mark = own_mark(&current, mark, origin)?;
        let earlier = mark.processes.iter().copied().filter(|it| *it != process).take(MAX_EARLIER_PROCESSES);
        mark.processes = [process].into_iter().chain(earlier).collect();
        let (state, state_id) = match &current.owner {
            Some(previous) => reusable_state(location, previous, &mark)?,
            None => (State::default(), None),
        };
        let after_previous = current.owner.as_ref().map_or(0, |previous| previous.next.max(previous.first));
        let next = state.objects.keys().last().map_or(0, |last| last + 1).max(after_previous);
        let owner = Owner {
            cluster: origin.cluster.clone(),
            brokers: origin.brokers.clone(),
            directory: origin.directory,
            owner: mark.owner,
            process,
            stream: origin.new_id(),
            first: next,
            next,
            is_encrypted: !location.bucket.keys().ids().is_empty(),
            state: current.state(),
            expired_ms: current.owner.as_ref().map_or(0, |previous| previous.expired_ms),
            written_ms: origin.clock.now_ms(),
            gone_after_ms: origin.period_ms * GONE_STEPS,
            is_stopped: false,
        };
        mark.write(&*origin.disk, &origin.dir)?;
        // The previous process may still run, on a copy of the directory.
        current
            .owner
            .iter()
            .filter(|previous| !previous.is_stopped)
            .try_for_each(|previous| location.seal(previous))?;
        let version = Some(location.write_current(&owner, current.version.as_ref())?);
        let (location, clock, (orphans, denied)) = (location.clone(), origin.clock.clone(), Default::default());
        let (processes, stable_clock) = (mark.processes, origin.stable_clock.clone());
        Ok(Stream {
            location,
            clock,
            stable_clock,
            owner,
            processes,
            version,
            state,
            state_id,
            orphans,
            denied,
            may_delete: true,
        })
    }

    /// Abandons the name of the next object after a failed upload, and schedules the object for deletion in case it
    /// exists.
    pub(crate) fn fail(&mut self) {
        if self.version.take().is_some() {
            self.state.objects.insert(self.owner.next, StoredObject::new(self.owner.stream, 0, &[]));
            self.owner.next += 1;
        }
    }

    /// Begins a new stream after a [failure](Self::fail), unless another broker has taken over.
    pub(crate) fn recover(&mut self, origin: &Origin) -> Result<(), StepError> {
        if self.version.is_some() {
            return Ok(());
        }
        let current = self.location.current()?;
        match &current.owner {
            Some(found) if found.process == self.owner.process => self.owner.state = found.state,
            Some(found) if !self.processes.contains(&found.process) => return Err(StepError::Fenced),
            // If `current` was deleted, the store may still execute an earlier process's delayed request to create it.
            outdated => {
                outdated.iter().try_for_each(|earlier| self.location.seal(earlier))?;
                tracing::warn!("the backup's object `current` is missing or corrupt; everything is uploaded again");
                self.state.files.clear();
                self.state.earlier.clear();
                (self.owner.state, self.state_id) = (None, None);
            }
        }
        (self.owner.stream, self.owner.first) = (origin.new_id(), self.owner.next);
        (self.owner.written_ms, self.owner.is_stopped) = (self.clock.now_ms(), false);
        self.version = Some(self.location.write_current(&self.owner, current.version.as_ref())?);
        Ok(())
    }

    /// Reads the version of `current`. Fails with `AlreadyExists` unless this process owns the backup.
    fn owned_version(&self) -> io::Result<Version> {
        match self.location.current()? {
            Current { owner: Some(found), version: Some(version) } if found.process == self.owner.process => {
                Ok(version)
            }
            _ => Err(io::Error::new(ErrorKind::AlreadyExists, "`current` was changed by another writer")),
        }
    }

    pub(crate) fn next_id(&self) -> ObjectId {
        ObjectId { stream: self.owner.stream, number: self.owner.next }
    }

    /// Writes the next object, and returns the bytes of its pieces. `pieces` has their content.
    pub(crate) fn put(&mut self, header: Header, pieces: Parts<'_>) -> io::Result<u64> {
        let (id, encoded, bucket) = (self.next_id(), header.encode()?, &self.location.bucket);
        let (name, object) =
            (self.location.name(id), StoredObject::new(id.stream, encoded.len() as u64, &header.pieces));
        let mut parts = std::iter::once(Ok(encoded)).chain(pieces);
        if object.head_bytes + object.bytes < SINGLE_REQUEST_BYTES && bucket.limitations()?.has_conditional_writes {
            bucket.create(&name, &mut parts)?;
        } else {
            bucket.put(&name, &mut parts)?;
            // A takeover writes `current` before it reads the stream. So either the takeover sees this object, or this
            // check sees the takeover.
            self.owned_version()?;
        }
        self.owner.next += 1;
        match header.state {
            Some(state) => (self.state, self.state_id) = (state, Some(id)),
            None => self.state.add(id.number, &header.pieces),
        }
        self.state.objects.insert(id.number, object);
        Ok(object.bytes)
    }

    pub(crate) fn is_heartbeat_due(&self) -> bool {
        self.owner.is_heartbeat_due(self.clock.now_ms())
    }

    /// Writes `current`. What was replaced more than `history_ms` ago may be deleted afterwards.
    pub(crate) fn publish(&mut self, history_ms: i64) -> io::Result<()> {
        self.owner.written_ms = self.clock.now_ms();
        self.owner.expired_ms = self.stable_clock.now_ms().saturating_sub(history_ms);
        self.version = Some(match self.location.write_current(&self.owner, self.version.as_ref()) {
            // A `Heartbeat` may have changed the version.
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {
                self.location.write_current(&self.owner, Some(&self.owned_version()?))?
            }
            written => written?,
        });
        self.may_delete = true;
        Ok(())
    }

    /// Deletes some of the objects that have expired. Returns the error if any object can't be deleted.
    pub(crate) fn delete_expired(&mut self) -> Option<String> {
        let now_ms = self.stable_clock.now_ms();
        let unused = self.state.objects.iter().filter_map(|(number, object)| {
            Some((ObjectId { stream: object.stream, number: *number }, object.unused_ms?))
        });
        let all = unused.chain(self.orphans.iter().map(|(id, found_ms)| (*id, *found_ms)));
        let is_due = |id: &ObjectId| self.denied.get(id).is_none_or(|(retry_ms, _)| *retry_ms <= now_ms);
        let expired = all.filter(|(_, unused_ms)| *unused_ms <= self.owner.expired_ms).map(|(id, _)| id);
        let due: Vec<ObjectId> = expired.filter(is_due).take(if self.may_delete { MAX_DELETIONS } else { 0 }).collect();
        for id in due {
            if let Err(error) = self.location.bucket.delete(&self.location.name(id)) {
                if !is_transient(&error) {
                    self.denied.insert(id, (now_ms + DELETION_BACKOFF_MS, error.to_string()));
                }
                self.may_delete = false;
                break;
            }
            self.denied.remove(&id);
            if self.orphans.remove(&id).is_none() {
                self.state.objects.remove(&id.number);
            }
        }
        self.denied.values().next().map(|(_, error)| error.clone())
    }
}

/// Returns the [`Mark`] under which this directory may write the backup: the existing mark or a new one. Fails if the
/// backup belongs to another cluster, or has been taken over.
fn own_mark(current: &Current, mark: Option<Mark>, origin: &Origin) -> Result<Mark, StepError> {
    let new = || Mark { owner: origin.new_id(), states: Vec::new(), is_restored: false, processes: Vec::new() };
    match (&current.owner, mark) {
        (None, mark) => Ok(mark.unwrap_or_else(new)),
        (Some(found), _) if found.cluster != origin.cluster => Err(StepError::OtherCluster),
        (Some(found), Some(mark)) if mark.owns(found) => Ok(mark),
        // The cluster has replaced this broker's directory.
        (Some(found), _) if found.directory != origin.directory => Ok(new()),
        // The operator has stopped the restored broker and deleted the mark, to go back to this directory.
        (Some(found), None) if found.is_stopped || found.is_overdue(origin.clock.now_ms()) => Ok(new()),
        (Some(_), _) => Err(StepError::Fenced),
    }
}

/// Reads the newest state, and keeps only the pieces that are certain to match this directory's files.
fn reusable_state(location: &BackupLocation, previous: &Owner, mark: &Mark) -> io::Result<(State, Option<ObjectId>)> {
    let mut chain = match previous.state.map(|newest| location.follow(newest, i64::MAX)) {
        Some(Err(error)) if is_corruption(&error) => {
            tracing::warn!(%error, "the backup's newest state is lost; everything is uploaded again");
            return Ok((State::default(), None));
        }
        chain => chain.unwrap_or_else(|| Ok(Chain::default()))?,
    };
    if previous.state.is_none_or(|newest| newest.stream != previous.stream) {
        chain = location.walk(ObjectId { stream: previous.stream, number: previous.first }, i64::MAX, chain)?;
    }
    let (id, is_marked) = (chain.id, |id: ObjectId| mark.states.contains(&id.number));
    let (mut state, is_same_history) = if mark.is_restored {
        (chain.state, id.is_some_and(is_marked))
    } else {
        (chain.with_unfinished(), previous.state.is_none_or(is_marked))
    };
    // A power cut may have changed the end of the journal.
    state.files.retain(|name, _| previous.owner == mark.owner && is_same_history && !is_journal(name));
    Ok((state, id))
}
