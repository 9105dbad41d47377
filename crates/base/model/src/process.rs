//! Several simulated processes in one thread.
//!
//! A simulated cluster runs several brokers in one thread. Each broker has a [`Process`], which a test can freeze or
//! kill like a real process. A task that [`spawn`] starts belongs to the process of its caller. Outside of a
//! simulation, [`spawn`] is the same as `tokio::spawn`.

use crate::Mutex;
use std::cell::RefCell;
use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, MutexGuard};
use std::task::{Context, Poll, Waker};

use tokio::runtime::Handle;
use tokio::task::{AbortHandle, JoinHandle, JoinSet};

thread_local! {
    /// The process whose task runs on this thread now.
    static CURRENT: RefCell<Option<Process>> = const { RefCell::new(None) };
}

/// The future of a task. It is boxed so that tokio's task code isn't monomorphized twice for each future type.
type Work<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// Spawns a task that belongs to the caller's process.
pub fn spawn<F>(work: F) -> JoinHandle<F::Output>
where
    F: Future + Send + 'static,
    F::Output: Send + 'static,
{
    tokio::spawn(own(Box::pin(work)))
}

/// Does the same as [`spawn`], in the given runtime.
pub fn spawn_in<F>(runtime: &Handle, work: F) -> JoinHandle<F::Output>
where
    F: Future + Send + 'static,
    F::Output: Send + 'static,
{
    runtime.spawn(own(Box::pin(work)))
}

/// Does the same as [`spawn`], and adds the task to a set.
pub fn spawn_on<F>(set: &mut JoinSet<F::Output>, work: F) -> AbortHandle
where
    F: Future + Send + 'static,
    F::Output: Send + 'static,
{
    set.spawn(own(Box::pin(work)))
}

/// Makes the work part of the caller's process, if there is one.
fn own<T: 'static>(work: Work<T>) -> Work<T> {
    match Process::current() {
        None => work,
        Some(process) => Box::pin(Task { process, work: Some(work) }),
    }
}

/// A simulated process (see the module documentation). Clones refer to the same process.
#[derive(Debug, Clone, Default)]
pub struct Process(Arc<Mutex<State>>);

#[derive(Debug, Default)]
enum State {
    #[default]
    Runs,
    /// The process is frozen. Holds the wakers of the tasks to wake when it resumes.
    Paused(Vec<Waker>),
    Dead,
}

impl Process {
    fn current() -> Option<Process> {
        CURRENT.with_borrow(Clone::clone)
    }

    /// Makes `work` a task of this process. If the process is killed, the task never ends.
    pub fn run<F: Future>(&self, work: F) -> Task<F> {
        Task { process: self.clone(), work: Some(Box::pin(work)) }
    }

    /// Calls `work` as a part of this process, so the tasks that it spawns belong to the process.
    pub fn within<T>(&self, work: impl FnOnce() -> T) -> T {
        /// Restores the previous process, even if `work` panics.
        struct Before(Option<Process>);
        impl Drop for Before {
            fn drop(&mut self) {
                CURRENT.set(self.0.take());
            }
        }
        let _before = Before(CURRENT.replace(Some(self.clone())));
        work()
    }

    /// Freezes all tasks, as SIGSTOP does.
    pub fn pause(&self) {
        let mut state = self.state();
        if matches!(*state, State::Runs) {
            *state = State::Paused(Vec::new());
        }
    }

    /// Resumes all tasks, as SIGCONT does.
    pub fn resume(&self) {
        if matches!(*self.state(), State::Paused(_)) {
            self.become_and_wake(State::Runs);
        }
    }

    /// Kills the process: none of its tasks runs again.
    pub fn kill(&self) {
        self.become_and_wake(State::Dead);
    }

    /// Changes the state, and wakes the tasks that have waited while the process was frozen.
    fn become_and_wake(&self, next: State) {
        let before = std::mem::replace(&mut *self.state(), next);
        if let State::Paused(waiting) = before {
            waiting.into_iter().for_each(Waker::wake);
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }
}

/// A task of a [`Process`].
#[derive(Debug)]
pub struct Task<F: ?Sized> {
    process: Process,
    work: Option<Pin<Box<F>>>,
}

impl<F: Future + ?Sized> Future for Task<F> {
    type Output = F::Output;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<F::Output> {
        let process = self.process.clone();
        let dead = match &mut *process.state() {
            State::Runs => false,
            State::Paused(waiting) => {
                waiting.push(context.waker().clone());
                return Poll::Pending;
            }
            State::Dead => true,
        };
        process.within(|| match &mut self.work {
            Some(work) if !dead => work.as_mut().poll(context),
            work => {
                // Dropped, because the death of a process also closes its files and connections.
                *work = None;
                Poll::Pending
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::time::Duration;

    use tokio::time::{Instant, sleep};

    use super::*;

    /// Counts once a second, in a task that another task of the process spawned.
    fn counting(process: &Process) -> Arc<AtomicUsize> {
        let count = Arc::new(AtomicUsize::new(0));
        let counted = count.clone();
        tokio::spawn(process.run(async move {
            spawn(async move {
                loop {
                    sleep(Duration::from_secs(1)).await;
                    counted.fetch_add(1, Ordering::Relaxed);
                }
            });
        }));
        count
    }

    const HALF_A_SECOND: Duration = Duration::from_millis(500);

    #[tokio::test(start_paused = true)]
    async fn a_paused_process_does_nothing_and_resumes_where_it_was() {
        let (process, other) = (Process::default(), Process::default());
        let (count, of_other) = (counting(&process), counting(&other));
        sleep(Duration::from_secs(1) + HALF_A_SECOND).await;
        process.pause();
        sleep(Duration::from_secs(10)).await;
        assert_eq!((count.load(Ordering::Relaxed), of_other.load(Ordering::Relaxed)), (1, 11));
        process.resume();
        sleep(HALF_A_SECOND / 2).await;
        assert_eq!(count.load(Ordering::Relaxed), 2, "its timer fires late, and once");
    }

    #[tokio::test(start_paused = true)]
    async fn nothing_of_a_killed_process_runs_again() {
        let process = Process::default();
        let count = counting(&process);
        sleep(HALF_A_SECOND).await;
        process.pause();
        process.kill();
        process.resume();
        sleep(Duration::from_secs(10)).await;
        assert_eq!((count.load(Ordering::Relaxed), Arc::strong_count(&count)), (0, 1));
    }

    #[tokio::test(start_paused = true)]
    async fn tasks_spawned_outside_of_a_process_belong_to_none() {
        let process = Process::default();
        process.within(|| ());
        let begun = Instant::now();
        let done = spawn(sleep(HALF_A_SECOND));
        process.kill();
        done.await.unwrap();
        assert_eq!(begun.elapsed(), HALF_A_SECOND);
    }
}
