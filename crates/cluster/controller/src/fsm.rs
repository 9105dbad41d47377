//! The controller's Raft state machine. It applies entries, publishes each new cluster image, and writes the changed
//! parts to the manifest at checkpoints. A checkpoint is written on another thread, while further entries are applied.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Arc, MutexGuard, OnceLock};

use arc_swap::ArcSwap;
use bytes::Bytes;
use manifest::Manifest;
use model::{ErrorCode, Mutex};
use raft::{Applied, EntryId, StateMachine};
use tokio::sync::watch;

use crate::apply::{Outcome, Rejection, apply};
use crate::command::Command;
use crate::format::FormatError;
use crate::image::{ClusterImage, Draft, Key};
use crate::store;

/// The state that the machine shares with the broker.
#[derive(Debug)]
pub(crate) struct Published {
    /// The newest image, for readers without a lock.
    newest: ArcSwap<ClusterImage>,
    /// The same image, for tasks that wait for the next one.
    changes: watch::Sender<Arc<ClusterImage>>,
    /// The error that stopped the machine, if an entry was written by a newer version.
    halted: OnceLock<FormatError>,
}

impl Published {
    fn new(image: ClusterImage) -> Arc<Self> {
        let image = Arc::new(image);
        let newest = ArcSwap::new(Arc::clone(&image));
        Arc::new(Published { newest, changes: watch::Sender::new(image), halted: OnceLock::new() })
    }

    pub(crate) fn image(&self) -> Arc<ClusterImage> {
        self.newest.load_full()
    }

    pub(crate) fn watch(&self) -> watch::Receiver<Arc<ClusterImage>> {
        self.changes.subscribe()
    }

    /// Returns the error of the first entry that this version could not read.
    pub(crate) fn halted(&self) -> Option<&FormatError> {
        self.halted.get()
    }

    /// Stores the error, and wakes the tasks that wait for a newer image, since none will come.
    fn halt(&self, error: FormatError) {
        self.halted.set(error).ok();
        self.changes.send_modify(|_| {});
    }

    /// Publishes an image, unless readers have seen a newer one: from another broker, or before the state machine was
    /// reopened.
    pub(crate) fn publish(&self, image: &ClusterImage) {
        self.changes.send_if_modified(|current| {
            let is_new = image.version() >= current.version();
            if is_new {
                *current = Arc::new(image.clone());
                self.newest.store(Arc::clone(current));
            }
            is_new
        });
    }
}

/// The state machine of the controller's group.
pub struct Machine {
    draft: Draft,
    applied: Option<Applied>,
    published: Arc<Published>,
    saver: Arc<Saver>,
}

/// Writes checkpoints to the manifest.
struct Saver {
    manifest: Manifest,
    pending: Mutex<Pending>,
}

/// The state that one checkpoint leaves for the next.
#[derive(Default)]
struct Pending {
    /// The parts that have changed since they were last written. At most one checkpoint is under way, and it writes all
    /// of them.
    unsaved: BTreeSet<Key>,
    /// The number of images that were installed from a leader. A checkpoint that was captured before an installation
    /// has the old image, so it must not be written afterwards.
    installations: u64,
}

impl Machine {
    /// Opens the machine in the state of its last checkpoint.
    pub(crate) fn open(manifest: Manifest, content: &BTreeMap<Bytes, Bytes>) -> Result<Self, FormatError> {
        let (draft, applied) = store::load(content)?;
        let published = Published::new(draft.image().clone());
        let saver = Arc::new(Saver { manifest, pending: Mutex::default() });
        Ok(Machine { draft, applied, published, saver })
    }

    /// Makes this state machine publish to the readers of an earlier instance, whose Raft group has ended.
    pub(crate) fn publishing_to(self, published: &Arc<Published>) -> Self {
        Machine { published: Arc::clone(published), ..self }
    }

    pub(crate) fn published(&self) -> Arc<Published> {
        Arc::clone(&self.published)
    }

    /// Applies a command. The new image is published before the proposer gets its result, so that the proposer finds
    /// its change in the image.
    fn apply_command(&mut self, id: EntryId, payload: &Bytes) -> Result<Outcome, Rejection> {
        if let Some(error) = self.published.halted() {
            return Err(unreadable(error));
        }
        let command = Command::decode(payload).map_err(|error| self.halt(id, error))?;
        self.draft.push_command(id);
        let outcome = apply(&mut self.draft, command, id.index);
        self.published.publish(self.draft.image());
        outcome
    }

    /// Stops applying at an entry that this version can't read. If the entry were skipped, this replica would differ
    /// from the others forever. Nothing is applied or stored from here on, so that a newer version finds the log
    /// unchanged.
    fn halt(&mut self, id: EntryId, error: FormatError) -> Rejection {
        tracing::error!(index = id.index, %error, "the controller stops applying");
        let rejection = unreadable(&error);
        self.published.halt(error);
        rejection
    }
}

/// Returns the error for all commands after an entry that this version can't read.
pub(crate) fn unreadable(error: &FormatError) -> Rejection {
    Rejection::new(ErrorCode::UnsupportedVersion, error.to_string())
}

impl StateMachine for Machine {
    type Response = Result<Outcome, Rejection>;

    fn applied(&self) -> Option<Applied> {
        self.applied.clone()
    }

    fn apply(&mut self, id: EntryId, payload: &Bytes) -> Option<Self::Response> {
        // Never `None`, which would mean that the disk is full: only checkpoints write to it.
        Some(self.apply_command(id, payload))
    }

    /// Does nothing, because the image has no leader or term of the controller's group.
    fn term_started(&mut self, _id: EntryId) {}

    fn checkpoint(&mut self, applied: Applied) -> Box<dyn FnOnce() -> io::Result<()> + Send> {
        if let Some(error) = self.published.halted() {
            let error = io::Error::other(error.to_string());
            return Box::new(move || Err(error));
        }
        let image = self.draft.image().clone();
        let changed = self.draft.take_changed();
        let saver = Arc::clone(&self.saver);
        let installations = {
            let mut pending = saver.pending();
            pending.unsaved.extend(changed);
            pending.installations
        };
        Box::new(move || saver.save(&image, &applied, installations))
    }

    /// Returns the snapshot for a lagging member: the whole image, which is small enough for one message.
    fn offer(&mut self) -> io::Result<Bytes> {
        match self.published.halted() {
            Some(error) => Err(io::Error::other(error.to_string())),
            None => Ok(store::pack(self.draft.image())),
        }
    }

    /// Replaces the image with the leader's snapshot (`offer`), because this member needs entries that the leader has
    /// purged.
    fn install(&mut self, applied: Applied, offer: Bytes) -> io::Result<()> {
        let draft = store::unpack(&offer).map_err(|error| {
            let reason = error.to_string();
            self.halt(applied.id, error);
            io::Error::other(reason)
        })?;
        // A part that was removed since the last written checkpoint is still in the manifest, but may be in neither
        // image.
        let changed = self.draft.take_changed();
        self.saver.replace(self.draft.image(), draft.image(), changed, &applied)?;
        self.draft = draft;
        self.published.publish(self.draft.image());
        Ok(())
    }
}

impl Saver {
    /// Writes the changed parts. `installations` is the value of `Pending::installations` when `image` was captured.
    fn save(&self, image: &ClusterImage, applied: &Applied, installations: u64) -> io::Result<()> {
        let mut pending = self.pending();
        if pending.installations != installations {
            return Err(io::Error::other("the image was replaced by another member's meanwhile"));
        }
        self.manifest.commit(store::edits(image, &pending.unsaved, applied)).map_err(io::Error::other)?;
        pending.unsaved.clear();
        Ok(())
    }

    /// Replaces all parts of `old` in the manifest by those of `new`, in one commit.
    fn replace(
        &self,
        old: &ClusterImage,
        new: &ClusterImage,
        changed: BTreeSet<Key>,
        applied: &Applied,
    ) -> io::Result<()> {
        let mut pending = self.pending();
        pending.unsaved.extend(changed);
        let all = &(&store::keys(old) | &store::keys(new)) | &pending.unsaved;
        self.manifest.commit(store::edits(new, &all, applied)).map_err(io::Error::other)?;
        pending.unsaved.clear();
        pending.installations += 1;
        Ok(())
    }

    fn pending(&self) -> MutexGuard<'_, Pending> {
        self.pending.lock()
    }
}
