//! The outside world of a simulated broker: a clock that jumps from event to event, random numbers from the seed, and
//! threads. The threads are tasks of one thread, and are sometimes slow.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use model::{BoxFuture, Clock, Executor, Mutex, Process, Random};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use super::rng::Rng;

/// The wall clock at the start of every run.
const BEGINNING_MS: i64 = 1_750_000_000_000;

/// The wall clock: the runtime's paused time, plus an error that a fault sets.
#[derive(Debug)]
pub(crate) struct SimClock {
    begun: Instant,
    /// The clock's error.
    error_ms: AtomicI64,
}

impl SimClock {
    pub(crate) fn new() -> Self {
        SimClock { begun: Instant::now(), error_ms: AtomicI64::new(0) }
    }

    /// Returns the clock of another machine in the same run. It has no error yet.
    pub(crate) fn another(&self) -> Self {
        SimClock { begun: self.begun, error_ms: AtomicI64::new(0) }
    }

    /// Sets the clock's error. Timers do not change, only the wall clock does.
    pub(crate) fn set_error(&self, error_ms: i64) {
        self.error_ms.store(error_ms, Ordering::Relaxed);
    }

    /// Returns the simulated time since the run began.
    pub(crate) fn elapsed(&self) -> Duration {
        self.begun.elapsed()
    }
}

impl Clock for SimClock {
    fn now_ms(&self) -> i64 {
        BEGINNING_MS + self.elapsed().as_millis() as i64 + self.error_ms.load(Ordering::Relaxed)
    }
}

/// Random ids from the seed.
#[derive(Debug)]
pub(crate) struct SimRandom(pub(crate) Mutex<Rng>);

impl Random for SimRandom {
    fn bytes(&self) -> [u8; 16] {
        let mut rng = self.0.lock();
        let (high, low) = (rng.next(), rng.next());
        (u128::from(high) << 64 | u128::from(low)).to_be_bytes()
    }
}

/// The threads of a process, as tasks of one thread. A real thread sometimes waits for a slow disk. These tasks sleep
/// instead, so that other tasks can overtake them.
#[derive(Debug)]
pub(crate) struct SimThreads {
    pub(crate) rng: Arc<Mutex<Rng>>,
    pub(crate) process: Process,
    /// The time that each job waits for a slow disk.
    pub(crate) job_delay: watch::Receiver<Duration>,
    /// The same for each step of the journal's writer.
    pub(crate) journal_delay: watch::Receiver<Duration>,
}

impl Executor for SimThreads {
    fn worker(&self, name: &str, work: BoxFuture) {
        let disk_delay = (name == "journal").then(|| self.journal_delay.clone());
        tokio::spawn(self.process.run(Slowed { work, rng: self.rng.clone(), disk_delay, asleep: None }));
    }

    fn blocking(&self, job: Box<dyn FnOnce() + Send + 'static>) {
        let pause = pause(&self.rng);
        let slow_disk = wait_for_disk(&self.job_delay);
        tokio::spawn(self.process.run(async move {
            sleep(pause.unwrap_or_default()).await;
            if let Some(slow_disk) = slow_disk {
                slow_disk.await;
            }
            job();
        }));
    }
}

/// Returns the wait for a slow disk, if it is slow. The wait ends early if the disk's speed changes.
fn wait_for_disk(delay: &watch::Receiver<Duration>) -> Option<BoxFuture> {
    let mut delay = delay.clone();
    let time = Some(*delay.borrow_and_update()).filter(|time| !time.is_zero())?;
    Some(Box::pin(async move { drop(timeout(time, delay.changed()).await) }))
}

/// Chooses a pause: usually none, sometimes the time of a slow fsync, or of a disk that hangs for a moment.
fn pause(rng: &Mutex<Rng>) -> Option<Duration> {
    let mut rng = rng.lock();
    match rng.within(0..64) {
        0 => Some(rng.millis(20..300)),
        1..16 => Some(rng.millis(1..10)),
        _ => None,
    }
}

/// The work of a thread. It may sleep each time before it continues, as if its last disk operation had taken that long.
struct Slowed {
    work: BoxFuture,
    rng: Arc<Mutex<Rng>>,
    disk_delay: Option<watch::Receiver<Duration>>,
    asleep: Option<BoxFuture>,
}

impl Future for Slowed {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        if self.asleep.is_none() {
            let slow_disk = self.disk_delay.as_ref().and_then(wait_for_disk);
            self.asleep = slow_disk.or_else(|| Some(Box::pin(sleep(pause(&self.rng)?))));
        }
        if let Some(asleep) = &mut self.asleep {
            if asleep.as_mut().poll(context).is_pending() {
                return Poll::Pending;
            }
            self.asleep = None;
        }
        self.work.as_mut().poll(context)
    }
}
