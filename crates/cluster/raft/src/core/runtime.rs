//! The async runtime of openraft's tasks: tokio, with three differences.
//!
//! * Very short sleeps only yield. openraft sleeps for a microsecond to batch completed writes, and tokio's timer would
//!   round that up to a millisecond. Deadlines more than a microsecond away still use the timer. Otherwise a periodic
//!   tick would fire early, and keep firing until its deadline.
//! * Random numbers come from the seed of the group's task, see [`seeded`]. So a
//!   simulated cluster behaves the same in each run.
//! * A task belongs to the process that spawns it, see [`model::spawn`].

use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use openraft::async_runtime::AsyncRuntime;
use openraft::rt::deterministic_rng::DeterministicRng;
use openraft_rt_tokio::{TokioInstant, TokioRuntime};

pub(crate) type Runtime = DeterministicRng<Tokio>;

/// The resolution of tokio's timers.
const TIMER_RESOLUTION: Duration = Duration::from_millis(1);

/// Time for which openraft gathers completed writes (its `BATCH_INTERVAL`, which must be the same).
const BATCHING: Duration = Duration::from_micros(1);

/// Runs `work`, and all tasks that openraft spawns within it, with random numbers from `seed`.
pub(crate) fn seeded<F: Future>(seed: u64, work: F) -> impl Future<Output = F::Output> {
    Runtime::scope(seed, work)
}

/// tokio, with the differences that the module describes.
#[derive(Debug)]
pub(crate) struct Tokio(TokioRuntime);

impl AsyncRuntime for Tokio {
    type JoinError = <TokioRuntime as AsyncRuntime>::JoinError;
    type JoinHandle<T: Send + 'static> = <TokioRuntime as AsyncRuntime>::JoinHandle<T>;
    type Sleep = Sleep;
    type Instant = TokioInstant;
    type TimeoutError = <TokioRuntime as AsyncRuntime>::TimeoutError;
    type Timeout<R, F: Future<Output = R> + Send> = <TokioRuntime as AsyncRuntime>::Timeout<R, F>;
    type ThreadLocalRng = <TokioRuntime as AsyncRuntime>::ThreadLocalRng;
    type Mpsc = <TokioRuntime as AsyncRuntime>::Mpsc;
    type Watch = <TokioRuntime as AsyncRuntime>::Watch;
    type Oneshot = <TokioRuntime as AsyncRuntime>::Oneshot;
    type Mutex<T: Send + 'static> = <TokioRuntime as AsyncRuntime>::Mutex<T>;

    fn spawn<F>(future: F) -> Self::JoinHandle<F::Output>
    where
        F: Future + Send + 'static,
        F::Output: Send + 'static,
    {
        model::spawn(future)
    }

    fn sleep(duration: Duration) -> Sleep {
        if duration < TIMER_RESOLUTION {
            return Sleep::Yield(None);
        }
        Sleep::Timer(Box::pin(TokioRuntime::sleep(duration)))
    }

    fn sleep_until(deadline: TokioInstant) -> Sleep {
        let now = now();
        if deadline <= now + BATCHING {
            // In a simulation the clock stands still, so a wait for completed writes has a deadline exactly `BATCHING`
            // away. A slightly earlier deadline belongs to a tick, which must not fire early.
            let is_due = deadline <= now || deadline == now + BATCHING;
            return Sleep::Yield((!is_due).then_some((now, deadline)));
        }
        Sleep::Timer(Box::pin(TokioRuntime::sleep_until(deadline)))
    }

    fn timeout<R, F: Future<Output = R> + Send>(duration: Duration, future: F) -> Self::Timeout<R, F> {
        TokioRuntime::timeout(duration, future)
    }

    fn timeout_at<R, F: Future<Output = R> + Send>(deadline: TokioInstant, future: F) -> Self::Timeout<R, F> {
        TokioRuntime::timeout_at(deadline, future)
    }

    fn is_panic(error: &Self::JoinError) -> bool {
        TokioRuntime::is_panic(error)
    }

    fn thread_rng() -> Self::ThreadLocalRng {
        TokioRuntime::thread_rng()
    }

    fn new(threads: usize) -> Self {
        Tokio(TokioRuntime::new(threads))
    }

    fn block_on<F: Future<Output = T>, T>(&mut self, future: F) -> T {
        self.0.block_on(future)
    }
}

fn now() -> TokioInstant {
    <TokioInstant as openraft::async_runtime::Instant>::now()
}

/// The future of a sleep that openraft has requested.
pub(crate) enum Sleep {
    /// Yields once to the other tasks of the thread. The times, if present, are the start of the sleep and its
    /// deadline. If the clock has not moved after the yield, the sleep continues with a timer. This happens in
    /// simulation, where time stands still while any task has work, so a tick that fired early would keep firing.
    Yield(Option<(TokioInstant, TokioInstant)>),
    /// Has yielded.
    Yielded(Option<(TokioInstant, TokioInstant)>),
    /// Waits for the timer.
    Timer(Pin<Box<tokio::time::Sleep>>),
}

impl Future for Sleep {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        match &mut *self {
            Sleep::Yield(times) => {
                *self = Sleep::Yielded(*times);
                context.waker().wake_by_ref();
                Poll::Pending
            }
            Sleep::Yielded(Some((asked, deadline))) if now() == *asked => {
                *self = Sleep::Timer(Box::pin(TokioRuntime::sleep_until(*deadline)));
                self.poll(context)
            }
            Sleep::Yielded(_) => Poll::Ready(()),
            Sleep::Timer(timer) => timer.as_mut().poll(context),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn short_sleeps_end_while_simulated_time_stands_still() {
        let deadline = now() + BATCHING / 2;
        Tokio::sleep_until(deadline).await;
        assert!(now() >= deadline);
    }

    #[tokio::test(start_paused = true)]
    async fn writes_are_gathered_without_a_timer() {
        let begun = now();
        Tokio::sleep_until(begun + BATCHING).await;
        assert_eq!(now(), begun);
    }
}
