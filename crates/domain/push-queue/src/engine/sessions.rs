//! The commands of gateways: attaching, and settling messages.

use std::collections::BTreeSet;

use model::{BrokerId, Verdict};

use super::{DeadReason, Origin, Queue};
use crate::message::Group;
use crate::protocol::{Command, Consumer, Event, Request};

/// The current session of a gateway.
pub(super) struct Session {
    pub(super) number: u64,
    /// The id of the last settlement, unless a snapshot covers it.
    pub(super) unsaved: Option<u64>,
}

impl Queue {
    /// Applies a command of a gateway.
    pub fn handle(&mut self, gateway: BrokerId, session: u64, command: Command, now_ms: i64) {
        if !self.consumers.is_empty() {
            self.last_use_ms = now_ms;
        }
        let origin = |id| Origin { gateway, session, id };
        let is_current = self.sessions.get(&gateway).is_some_and(|current| current.number == session);
        match command {
            Command::Attach { consumers, held, polls } => {
                self.attach(origin(0), consumers, held);
                polls.into_iter().for_each(|attempt| self.undo_attempt(attempt));
            }
            Command::Absent => drop(self.awaited.remove(&gateway)),
            _ if !is_current => {} // the gateway has got `Detached`, or will
            Command::Publish { id, message: first, rest, is_retried } => {
                self.incoming.push_back((origin(id), Group { first, rest, is_retried }))
            }
            Command::Settle { id, offsets, verdict, is_return, .. } => {
                let verdict = if is_return { Verdict::Return } else { verdict };
                self.sessions.insert(gateway, Session { number: session, unsaved: Some(id) });
                offsets.into_iter().for_each(|offset| self.settle(gateway, offset, verdict));
            }
            Command::Grant { consumer, limit } => self.consumers.grant((gateway, consumer), limit),
            Command::Request { id, request, .. } => {
                if let Request::Unsubscribe(consumer) = request {
                    self.consumers.remove((gateway, consumer)); // before the next delivery
                }
                self.requests.push_back((origin(id), request));
            }
        }
    }

    /// Removes the consumers of a gateway that is dead or unreachable, and releases its messages.
    pub fn lose_gateway(&mut self, gateway: BrokerId, now_ms: i64) {
        if !self.consumers.is_empty() {
            self.last_use_ms = now_ms;
        }
        if let Some(session) = self.sessions.remove(&gateway) {
            self.events.push((gateway, session.number, Event::Detached));
        }
        self.forget(gateway, &BTreeSet::new());
    }

    fn attach(&mut self, origin: Origin, consumers: Vec<Consumer>, held: Vec<i64>) {
        let Origin { gateway, session, .. } = origin;
        let mut lost = Vec::new();
        for &offset in &held {
            match self.held.get(&offset) {
                Some((holder, _)) if *holder == gateway => {}
                // Its acknowledgement was saved, or an administrator has moved the queue past it.
                None if !self.progress.is_unfinished(offset) => {}
                None if self.is_recovering() && offset < self.log_end.min(self.known_end) => {
                    self.progress.leases.stop(offset); // it has ended, or no gateway could hold the message
                    self.held.insert(offset, (gateway, None));
                }
                _ => lost.push(offset),
            }
        }
        self.forget(gateway, &held.into_iter().collect());
        self.had_consumer |= consumers.iter().any(|consumer| !consumer.is_waiter);
        consumers.into_iter().for_each(|consumer| self.consumers.insert(gateway, consumer));
        self.sessions.insert(gateway, Session { number: session, unsaved: None });
        self.send(origin, Event::Attached { lost });
        if self.is_blocked {
            self.send(origin, Event::Blocked(true));
        }
    }

    /// Removes everything that belongs to a gateway's last session, except its hold on the `kept` messages.
    fn forget(&mut self, gateway: BrokerId, kept: &BTreeSet<i64>) {
        self.awaited.remove(&gateway);
        self.consumers.remove_all_of(gateway);
        self.polls.remove_all_of(gateway);
        self.scan.take_if(|scan| scan.gateway == gateway);
        self.incoming.retain(|(origin, _)| origin.gateway != gateway);
        self.requests.retain(|(origin, _)| origin.gateway != gateway);
        let released = self.held.iter().filter(|(offset, (holder, _))| *holder == gateway && !kept.contains(offset));
        for offset in released.map(|(offset, _)| *offset).collect::<Vec<i64>>() {
            self.settle(gateway, offset, Verdict::Release);
        }
    }

    fn settle(&mut self, gateway: BrokerId, offset: i64, verdict: Verdict) {
        let Some(&(_, entry)) = self.held.get(&offset).filter(|(holder, _)| *holder == gateway) else { return };
        self.held.remove(&offset);
        if !self.progress.is_unfinished(offset) {
            return; // its record was deleted from the log
        }
        match verdict {
            Verdict::Accept => {
                self.totals.accepted += 1;
                return self.finish(offset);
            }
            Verdict::Gap => return self.finish(offset),
            Verdict::Reject => return self.discard(offset, DeadReason::Rejected),
            Verdict::Release => {
                self.saving.note_change();
                if self.progress.count_release(offset) > self.options.max_releases.unwrap_or(u32::MAX) {
                    return self.discard(offset, DeadReason::ReleasedTooOften);
                }
            }
            Verdict::Return => self.progress.count_return(offset),
            Verdict::Undelivered => {}
        }
        if let Some(entry) = entry.filter(|_| !self.is_unread(offset)) {
            self.make_ready(entry);
        }
    }
}
