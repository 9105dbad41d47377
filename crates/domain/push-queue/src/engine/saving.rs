//! Decides when the progress of a queue must be stored.
//!
//! Nobody waits for most settlements, so they gather for a few milliseconds. The gateway keeps them until they are
//! stored, and sends them again to a new owner.
//!
//! A delivery that is not marked as a redelivery must be the first one, even after a crash. A write before each delivery
//! would be too slow. So each snapshot has a *horizon* a little ahead of the deliveries, and a new owner marks all
//! messages below it.

use super::{Origin, Queue};
use crate::progress::Snapshot;
use crate::protocol::{Event, Reply};

/// The time for which changes gather, unless a request waits for them.
const SAVE_DELAY_MS: i64 = 20;

/// The range of the horizon's distance from the deliveries. It doubles whenever a delivery has to wait.
const MIN_LOOKAHEAD: i64 = 16;
const MAX_LOOKAHEAD: i64 = 16_384;

/// The size of the leased messages that may wait for the next snapshot.
const MAX_REPLY_BYTES: usize = 16 << 20;

/// The state of a queue's snapshots.
pub(super) struct Saving {
    /// True if the progress has changed since the last snapshot.
    has_changes: bool,
    /// True if the next snapshot must not wait for more changes.
    is_urgent: bool,
    /// The time of the next snapshot.
    due_ms: Option<i64>,
    /// The horizon of the next snapshot, and the one that is stored.
    horizon: i64,
    stored_horizon: i64,
    lookahead: i64,
    /// The replies that wait for the next snapshot.
    replies: Vec<(Origin, Reply)>,
    reply_bytes: usize,
    /// The horizon of the snapshot that is being stored, and the events to send afterwards.
    in_flight: Option<(i64, Vec<(Origin, Event)>)>,
}

impl Saving {
    pub(super) fn new(horizon: i64) -> Self {
        Saving {
            has_changes: false,
            is_urgent: false,
            due_ms: None,
            horizon,
            stored_horizon: horizon,
            lookahead: MIN_LOOKAHEAD,
            replies: Vec::new(),
            reply_bytes: 0,
            in_flight: None,
        }
    }

    pub(super) fn note_change(&mut self) {
        self.has_changes = true;
    }

    pub(super) fn hurry(&mut self) {
        self.is_urgent = true;
    }

    pub(super) fn reply_when_saved(&mut self, origin: Origin, reply: Reply) {
        self.reply_bytes += reply.message_bytes();
        self.replies.push((origin, reply));
        self.hurry();
    }

    /// Returns true if all changes are stored.
    pub(super) fn is_complete(&self) -> bool {
        !self.has_changes && self.in_flight.is_none()
    }

    pub(super) fn has_room_for_replies(&self) -> bool {
        self.reply_bytes < MAX_REPLY_BYTES
    }

    /// Returns true if an offset is below the stored horizon. Moves the horizon before deliveries reach it.
    pub(super) fn allows_delivery_of(&mut self, offset: i64) -> bool {
        if offset + self.lookahead / 2 >= self.horizon {
            if offset >= self.stored_horizon {
                self.lookahead = (2 * self.lookahead).min(MAX_LOOKAHEAD);
            }
            (self.horizon, self.has_changes, self.is_urgent) = (offset + self.lookahead, true, true);
        }
        offset < self.stored_horizon
    }
}

impl Queue {
    /// Confirms settlements and requests immediately if there is nothing to store.
    pub(super) fn prepare_save(&mut self) {
        if !self.is_stored {
            self.progress.forget_changes();
            self.saving.has_changes = false;
        }
        if self.saving.is_complete() {
            self.saving.is_urgent = false;
            self.take_confirmations().into_iter().for_each(|(origin, event)| self.send(origin, event));
        }
    }

    /// Takes a snapshot even if nothing has changed, and delivers nothing before it is stored.
    pub fn request_snapshot(&mut self) {
        self.saving.stored_horizon = 0;
        self.saving.note_change();
        self.saving.hurry();
    }

    /// Returns the time at which [`Queue::take_snapshot`] will return one.
    pub fn next_snapshot_ms(&self) -> Option<i64> {
        self.saving.due_ms.filter(|_| self.saving.in_flight.is_none())
    }

    /// Returns a snapshot if one is due. The caller stores it, and then calls [`Queue::saved`].
    pub fn take_snapshot(&mut self, now_ms: i64) -> Option<Snapshot> {
        let saving = &mut self.saving;
        if !saving.has_changes || !self.is_stored {
            return None;
        }
        let due_ms = saving.due_ms.get_or_insert(now_ms + SAVE_DELAY_MS);
        *due_ms = (*due_ms).min(now_ms + SAVE_DELAY_MS); // the clock may have been set back
        if saving.in_flight.is_some() || (!saving.is_urgent && now_ms < *due_ms) {
            return None;
        }
        (saving.has_changes, saving.is_urgent, saving.due_ms) = (false, false, None);
        let snapshot = self.progress.snapshot(saving.horizon);
        self.saving.in_flight = Some((snapshot.horizon, self.take_confirmations()));
        Some(snapshot)
    }

    /// Returns the last snapshot of this owner, whose horizon is exact. With `is_deleted`, all messages are finished.
    /// No other snapshot may be in flight, and no step may follow.
    pub fn last_snapshot(&mut self, is_deleted: bool) -> Snapshot {
        if is_deleted {
            self.progress.finish(0..self.log_end);
        }
        let snapshot = self.progress.snapshot(self.inherited_to.max(self.progress.end()));
        self.saving.in_flight = Some((snapshot.horizon, self.take_confirmations()));
        snapshot
    }

    /// Notes that the last snapshot is stored.
    pub fn saved(&mut self) {
        let Some((horizon, events)) = self.saving.in_flight.take() else { return };
        self.saving.stored_horizon = horizon;
        events.into_iter().for_each(|(origin, event)| self.send(origin, event));
    }

    /// Returns the events that confirm all settlements and requests so far.
    fn take_confirmations(&mut self) -> Vec<(Origin, Event)> {
        self.saving.reply_bytes = 0;
        let settled = self.sessions.iter_mut().filter_map(|(gateway, session)| {
            let through = session.unsaved.take()?;
            Some((Origin { gateway: *gateway, session: session.number, id: through }, Event::Saved { through }))
        });
        let reply = |(origin, reply): (Origin, Reply)| (origin, Event::Reply { id: origin.id, result: Ok(reply) });
        settled.chain(self.saving.replies.drain(..).map(reply)).collect()
    }
}
