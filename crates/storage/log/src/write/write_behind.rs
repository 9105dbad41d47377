//! Writes full write buffers to their segments on other threads, so that appends need not wait for the files.

use std::collections::VecDeque;
use std::sync::{Arc, OnceLock, Weak};

use model::Mutex;

use crate::log_state::SharedLog;
use crate::write::flush::Cause;

/// The logs whose write buffers are full, or whose memory other logs need. If writing them is not [enabled](Self::enable),
/// or is too slow, a buffer grows to its limit, and the next append writes it.
#[derive(Default)]
pub struct WriteBehind {
    due: Mutex<VecDeque<Weak<SharedLog>>>,
    wake: OnceLock<Box<dyn Fn() + Send + Sync>>,
}

impl WriteBehind {
    /// Queues buffers from now on. `wake` is called when there is work for [`write_next`](Self::write_next).
    pub fn enable(&self, wake: impl Fn() + Send + Sync + 'static) {
        self.wake.get_or_init(|| Box::new(wake));
    }

    /// Queues a log whose buffer is due.
    pub(crate) fn add(&self, log: &Arc<SharedLog>) {
        if let Some(wake) = self.wake.get() {
            self.due.lock().push_back(Arc::downgrade(log));
            wake();
        }
    }

    /// Writes one buffer. Returns false if none is due. Blocks.
    pub fn write_next(&self) -> bool {
        let Some(log) = self.due.lock().pop_front() else { return false };
        log.upgrade().inspect(|log| log.try_to_write_buffer(&log.write_lock(), Cause::Full(None)));
        true
    }
}
