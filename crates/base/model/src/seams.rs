//! The seams: traits for the wall clock, randomness and threads. They let the whole broker run in one thread, from one
//! seed, under simulation.
//!
//! Timers are tokio's (`tokio::time`): under simulation, the runtime's clock is paused and advances automatically.
//! The seam for connections is [`Dialer`](crate::Dialer), and that for files is the crate `disk`.

use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::time::{SystemTime, UNIX_EPOCH};

use tokio::sync::oneshot;

/// A future that can move to another thread.
pub type BoxFuture<T = ()> = Pin<Box<dyn Future<Output = T> + Send + 'static>>;

/// The wall clock.
pub trait Clock: Send + Sync + 'static {
    /// Milliseconds since the Unix epoch.
    fn now_ms(&self) -> i64;
}

impl fmt::Debug for dyn Clock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Clock")
    }
}

/// The machine's clock.
#[derive(Debug, Default, Clone, Copy)]
pub struct SystemClock;

impl Clock for SystemClock {
    fn now_ms(&self) -> i64 {
        let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        i64::try_from(since_epoch.as_millis()).unwrap_or(i64::MAX)
    }
}

/// A source of random bytes for ids. It is not for secrets.
pub trait Random: Send + Sync + 'static {
    /// Returns 16 new random bytes.
    fn bytes(&self) -> [u8; 16];

    /// Returns a new random number.
    fn number(&self) -> u64 {
        let random = u128::from_le_bytes(self.bytes());
        (random ^ (random >> 64)) as u64 // either half alone has fixed bits
    }
}

/// A cryptographic generator that the operating system seeds.
#[derive(Debug, Default, Clone, Copy)]
pub struct SystemRandom;

impl Random for SystemRandom {
    fn bytes(&self) -> [u8; 16] {
        // Six of the bits are fixed: the version and the variant of the UUID.
        *uuid::Uuid::new_v4().as_bytes()
    }
}

/// Runs work that may block, or that needs a dedicated thread.
pub trait Executor: Send + Sync + 'static {
    /// Runs `work` to completion on a dedicated thread with its own tokio runtime. The work may block on file I/O, and
    /// its tasks stay on that thread.
    fn worker(&self, name: &str, work: BoxFuture);

    /// Runs a short job that may block, such as a read from disk, outside of the async threads.
    fn blocking(&self, job: Box<dyn FnOnce() + Send + 'static>);

    /// Calls `work` on the caller's thread, and on further ones up to `threads` in total. Blocks until all calls have
    /// returned. The calls must share their work, since there may be only one.
    fn concurrently(&self, _threads: usize, work: &(dyn Fn() + Sync)) {
        work();
    }
}

impl dyn Executor {
    /// Runs a job as [`blocking`](Executor::blocking) does, and waits for its result. Returns `None` if the job has
    /// panicked, or was dropped because the runtime stops. The job continues if the caller stops waiting.
    pub async fn run_blocking<T: Send + 'static>(&self, job: impl FnOnce() -> T + Send + 'static) -> Option<T> {
        let (done, result) = oneshot::channel();
        self.blocking(Box::new(move || drop(done.send(job()))));
        result.await.ok()
    }
}

/// Real threads.
#[derive(Debug, Default, Clone, Copy)]
pub struct Threads;

impl Executor for Threads {
    fn worker(&self, name: &str, work: BoxFuture) {
        let run = move || {
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .build()
                .expect("a thread's runtime needs only an epoll descriptor");
            runtime.block_on(work);
        };
        std::thread::Builder::new().name(name.to_owned()).spawn(run).expect("a broker starts a handful of threads");
    }

    fn blocking(&self, job: Box<dyn FnOnce() + Send + 'static>) {
        tokio::task::spawn_blocking(job);
    }

    fn concurrently(&self, threads: usize, work: &(dyn Fn() + Sync)) {
        std::thread::scope(|scope| {
            for _ in 1..threads {
                // If the process may have no more threads, the others do the work.
                std::thread::Builder::new().spawn_scoped(scope, work).ok();
            }
            work();
        });
    }
}

/// Runs everything on the caller's runtime, in the order of the calls. It is for simulation and unit tests.
#[derive(Debug, Default, Clone, Copy)]
pub struct Inline;

impl Executor for Inline {
    fn worker(&self, _name: &str, work: BoxFuture) {
        tokio::spawn(work);
    }

    fn blocking(&self, job: Box<dyn FnOnce() + Send + 'static>) {
        tokio::spawn(async move { job() });
    }
}
