//! The reads of a queue's task. They run beside its other work, so that a slow bucket blocks no publish.

use std::ops::Range;
use std::time::Duration;

use futures::FutureExt;
use futures::future::{BoxFuture, OptionFuture};
use push_queue::{Message, Queue};
use tokio::time::sleep;

/// The pause between two attempts to read messages that are set aside.
const PROBE_INTERVAL: Duration = Duration::from_secs(2);

/// The result of a read.
pub(super) enum Loaded {
    /// A range of offsets, and all messages in it.
    Messages(Range<i64>, Vec<(i64, Message)>),
    /// Records of transactions, at or after the last stable offset.
    Uncommitted(Range<i64>),
}

/// A read from the start of a range.
pub(super) type Read = BoxFuture<'static, Result<Loaded, Unreadable>>;

/// The offsets that a read has failed on.
pub(super) struct Unreadable {
    pub(super) offsets: Range<i64>,
    pub(super) reason: String,
}

/// The running reads of a queue, each with its first offset.
#[derive(Default)]
pub(super) struct Reads {
    /// The read for which the queue waits.
    needed: Option<(i64, Read)>,
    /// The attempt to read messages that are set aside.
    probe: Option<Read>,
    probed: i64,
}

/// The result of one of the [`Reads`].
pub(super) enum Completed {
    Needed(Result<Loaded, Unreadable>),
    Probe { is_readable: bool },
}

impl Reads {
    /// Reads the messages that the queue has asked for, unless that read is running. Returns false if it must wait.
    pub(super) fn load(&mut self, queue: &mut Queue, from: i64, read: impl FnOnce() -> Read, now_ms: i64) -> bool {
        if self.needed.as_ref().is_some_and(|(running, _)| *running == from) {
            return false;
        }
        let mut read = read();
        let Some(result) = (&mut read).now_or_never() else {
            self.needed = Some((from, read));
            return false;
        };
        self.complete(queue, Completed::Needed(result), now_ms);
        true
    }

    /// Returns true while the queue can't continue.
    pub(super) fn is_waiting(&self) -> bool {
        self.needed.is_some()
    }

    /// Gives up the read that the queue no longer waits for.
    pub(super) fn cancel(&mut self) {
        self.needed = None;
    }

    /// Begins the next attempt to read messages that are set aside, if there are any.
    pub(super) fn probe(&mut self, queue: &Queue, read: impl FnOnce(Range<i64>) -> Read) {
        if self.probe.is_none()
            && let Some(offsets) = queue.next_unreadable(self.probed)
        {
            self.probed = offsets.start;
            let read = read(offsets);
            self.probe = Some(sleep(PROBE_INTERVAL).then(|()| read).boxed());
        }
    }

    /// Waits for a read. Returns `None` immediately if none is running.
    pub(super) async fn next(&mut self) -> Option<Completed> {
        tokio::select! {
            biased;
            Some(result) = OptionFuture::from(self.needed.as_mut().map(|(_, read)| read)) => Some(Completed::Needed(result)),
            Some(result) = OptionFuture::from(self.probe.as_mut()) => Some(Completed::Probe { is_readable: result.is_ok() }),
            else => None,
        }
    }

    /// Passes the result of a read to the queue.
    pub(super) fn complete(&mut self, queue: &mut Queue, completed: Completed, now_ms: i64) {
        match completed {
            Completed::Needed(result) => {
                self.needed = None;
                match result {
                    Ok(Loaded::Messages(offsets, messages)) => queue.load(offsets, messages, now_ms),
                    Ok(Loaded::Uncommitted(offsets)) => queue.pass_uncommitted(offsets),
                    Err(Unreadable { offsets, reason }) => queue.set_aside(offsets, reason),
                }
            }
            Completed::Probe { is_readable } => {
                self.probe = None;
                if is_readable {
                    queue.resume(self.probed);
                }
            }
        }
    }
}
