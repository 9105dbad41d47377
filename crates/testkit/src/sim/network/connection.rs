//! A connection between two brokers. It ends as TCP would end it when a process dies or a machine loses power, and
//! waits while a link is cut.

use std::sync::Arc;

use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, ReadHalf, WriteHalf, duplex, split};
use tokio::sync::watch;
use tokio::time::sleep;

use super::WINDOW_BYTES;
use super::links::{BrokerProcess, Links, ProcessState};
use crate::sim::rng::Rng;

/// Connects two processes. Returns the end of `one`, and that of `other`.
pub(super) fn connect_pair(
    links: &Arc<Links>,
    one: BrokerProcess,
    other: BrokerProcess,
    mut rng: Rng,
) -> (DuplexStream, DuplexStream) {
    let (mine, my_side) = duplex(WINDOW_BYTES);
    let (theirs, their_side) = duplex(WINDOW_BYTES);
    let (from_me, to_me) = split(my_side);
    let (from_them, to_them) = split(their_side);
    let number = links.next_number();
    let direction = |from: &BrokerProcess, to: &BrokerProcess, outbound, rng| Direction {
        links: links.clone(),
        number,
        outbound,
        from: from.clone(),
        to: to.id,
        rng,
    };
    let there = direction(&one, &other, true, rng.fork());
    let back = direction(&other, &one, false, rng.fork());
    let (ends, network) = ((one.id, other.id), links.clone());
    let task = tokio::spawn(async move {
        // When one direction ends, the other one ends too.
        tokio::select! {
            biased;
            () = there.carry(from_me, to_them) => {}
            () = back.carry(from_them, to_me) => {}
            () = broken(&network, &one, &other) => {}
            () = broken(&network, &other, &one) => {}
        }
    });
    links.register(ends.0, ends.1, task.abort_handle());
    (mine, theirs)
}

/// Returns when a process is dead, and its machine can tell the other one (with TCP's RST). A machine without power
/// tells nobody. Once it is on again, the last process counts as dead, and the machine rejects the connection.
async fn broken(links: &Links, process: &BrokerProcess, other: &BrokerProcess) {
    // An error means that the run is over.
    process.state.clone().wait_for(|state| *state == ProcessState::Dead).await.ok();
    let mut changes = links.changes();
    while links.is_cut(process.id, other.id) {
        if changes.changed().await.is_err() {
            return;
        }
    }
}

/// One direction of a connection.
struct Direction {
    links: Arc<Links>,
    number: u64,
    outbound: bool,
    from: BrokerProcess,
    to: i32,
    rng: Rng,
}

impl Direction {
    /// Transfers bytes until one end closes. Never returns after the sending process is dead: its machine closes the
    /// connection, as [`broken`] says.
    async fn carry(mut self, mut from: ReadHalf<DuplexStream>, mut to: WriteHalf<DuplexStream>) {
        let piece = *self.rng.pick(&[500, 4_096, 16_384, WINDOW_BYTES]);
        // The speed is at least about 2 MB/s. Otherwise moving partitions would not arrive within the checks' time
        // limits.
        let slowest_ms = *self.rng.pick(if piece < 4_096 { &[1, 1, 1, 2] } else { &[1, 2, 5, 20] });
        let mut changes = self.links.changes();
        let mut buffer = vec![0; piece];
        let mut burst = 0; // the bytes of earlier pieces that were sent together with the next one
        loop {
            let read = from.read(&mut buffer).await.unwrap_or(0);
            if self.from.power.crashed() || *self.from.state.borrow() != ProcessState::Alive {
                return std::future::pending().await;
            }
            self.links.trace.bytes(self.number, self.outbound, &buffer[..read]);
            self.links.count(self.from.id, read, burst == 0);
            let slowness = self.links.slowness(self.from.id, self.to);
            if (self.rng.one_in(4) && slowness.is_none()) || slowness.is_some_and(|by| !by.is_zero()) {
                sleep(self.rng.millis(0..slowest_ms) + slowness.unwrap_or_default()).await;
            }
            self.until_repaired(&mut changes, burst + read).await;
            burst = if read == piece { burst + read } else { 0 };
            if read == 0 || to.write_all(&buffer[..read]).await.is_err() {
                return;
            }
        }
    }

    async fn until_repaired(&self, changes: &mut watch::Receiver<()>, bytes: usize) {
        while self.links.loses(self.from.id, self.to, bytes) {
            if changes.changed().await.is_err() {
                return;
            }
        }
    }
}
