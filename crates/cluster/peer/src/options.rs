//! The limits of connections between brokers.

use std::sync::Arc;

use model::{Cadence, TimerDelay};
use tokio::runtime::Handle;

/// The limits of connections between brokers.
#[derive(Clone, Debug)]
pub struct Options {
    /// The times of heartbeats.
    pub cadence: Cadence,
    /// How late this process's timers fire, measured at each heartbeat. The greater the delay, the longer a connection
    /// may stay silent.
    pub lateness: Arc<TimerDelay>,
    /// Bytes of unanswered bulk calls that this broker accepts from another. The other broker is told, and sends no
    /// more until some are answered. Urgent calls have a sixteenth of this.
    pub window_bytes: usize,
    /// Bytes of bulk calls to one broker that may wait to be sent. Further calls fail with [`crate::CallError::Busy`].
    /// Urgent calls have a sixteenth of this.
    pub queue_bytes: usize,
    /// The maximum number of concurrent handshakes. A further connection closes the oldest of them, since a legitimate
    /// handshake takes only milliseconds.
    pub max_handshakes: usize,
    /// The maximum number of incoming connections that were opened for a single call (see [`crate::Peers::ask`]).
    pub max_asking: usize,
    /// True if a process counts as dead when its connection broke and its port refuses a new one. This is correct only
    /// if the brokers reach each other directly. A proxy or firewall that refuses connections on a broker's behalf
    /// would make a live broker look dead.
    pub rejection_means_gone: bool,
    /// The runtimes of the [channels](crate::Peers::call_on) from 1 on. There may be up to 255.
    pub channel_threads: Vec<Handle>,
}

impl Default for Options {
    fn default() -> Self {
        Options {
            cadence: Cadence::default(),
            lateness: Arc::default(),
            window_bytes: 32 << 20,
            queue_bytes: 64 << 20,
            max_handshakes: 64,
            max_asking: 64,
            rejection_means_gone: true,
            channel_threads: Vec::new(),
        }
    }
}
