//! The idle workers of one share group in one partition. A change wakes only one of them: the one that has gone without
//! records for the longest time. A worker keeps its place between its requests, so it does not matter how often it polls.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::task::Wake;
use std::time::Duration;

use futures::future::{FutureExt, pending, select_all};
use model::Mutex;
use shard::{Subscription, Waiters};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until};

/// The maximum number of workers whose last turn is remembered. Beyond it, all of them count as new.
const MAX_REMEMBERED: usize = 4096;

/// The time for which a record waits for the worker whose turn it is. Afterwards all may take it, since that one may be gone.
const TURN: Duration = Duration::from_millis(50);

/// A worker, by the hash of its name. Workers with the same name share a place, and wake together. Those without a name
/// come after all others.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct WorkerKey(Option<u64>);

impl WorkerKey {
    /// Returns the key for a name.
    pub fn of(name: &str) -> Self {
        let mut hasher = DefaultHasher::new();
        name.hash(&mut hasher);
        WorkerKey((!name.is_empty()).then(|| hasher.finish()))
    }
}

/// The order in which idle workers wake. A worker that wakes must call [`Turns::pass_on`] if it leaves work for another.
pub struct Turns {
    line: Arc<Line>,
    _subscription: Subscription,
}

/// The partitions that a request waits for. If the request ends without checking for records, for example because its
/// connection closed, it may have been woken in vain. So dropping this value wakes the next worker of each partition in it.
pub struct WaitedFor<P: AsRef<Turns>>(pub Vec<Arc<P>>);

#[derive(Default)]
struct Line(Mutex<State>);

#[derive(Default)]
struct State {
    /// The number of the last turn of each worker.
    last_turns: BTreeMap<WorkerKey, u64>,
    turns: u64,
    /// The waiting workers, by their last turns. Dropping a sender wakes its worker.
    idle: BTreeMap<(u64, WorkerKey), watch::Sender<()>>,
    /// True if the last change found no worker waiting.
    has_unseen_change: bool,
    /// The number of promises so far.
    promises: u64,
    /// True while the worker of the last promise is on its way. Nobody wakes meanwhile, since a nearer worker would win.
    is_promised: bool,
}

impl State {
    fn place_of(&self, worker: WorkerKey) -> (u64, WorkerKey) {
        let last_turn = self.last_turns.get(&worker).copied().unwrap_or(0);
        (if worker.0.is_some() { last_turn } else { u64::MAX }, worker)
    }
}

/// Removes a worker from the line when its last request stops waiting.
struct Place<'a> {
    line: &'a Line,
    key: (u64, WorkerKey),
}

impl Turns {
    /// Follows the changes of a partition from now on.
    pub fn on<P: AsRef<Waiters> + Send + Sync + 'static>(partition: Arc<P>) -> Self {
        let line = Arc::new(Line::default());
        Turns { _subscription: Subscription::new([partition], &line.clone().into()), line }
    }

    /// Waits until it is this worker's turn: after a change of the partition, or after `due`, when a record becomes available.
    /// Returns at once if a change has woken nobody.
    async fn wait(&self, worker: WorkerKey, due: Option<Instant>) {
        let (place, mut signal) = {
            let mut state = self.line.0.lock();
            if std::mem::take(&mut state.has_unseen_change) {
                return;
            }
            let key = state.place_of(worker);
            (Place { line: &self.line, key }, state.idle.entry(key).or_default().subscribe())
        };
        let timer = async {
            let Some(due) = due else { return pending().await };
            sleep_until(due).await;
            if !place.is_next() {
                sleep(TURN).await;
            }
        };
        tokio::select! { biased; _ = signal.changed() => {}, () = timer => {} } // `signal` is dropped before `place`
    }

    /// Moves a worker to the end of the line, since it has got records.
    pub fn note_turn(&self, worker: WorkerKey) {
        let mut state = self.line.0.lock();
        if state.last_turns.len() >= MAX_REMEMBERED {
            state.last_turns.clear();
        }
        state.turns += 1;
        let turn = state.turns;
        state.last_turns.insert(worker, turn);
    }

    /// Wakes the next worker.
    pub fn pass_on(&self) {
        self.line.wake_by_ref();
    }

    /// Gives the turn to a worker that will take its records with another request. Returns false if another worker has it. The
    /// promise lasts until any worker looks for records. If none does in time, all workers wake.
    pub fn promise(&self) -> bool {
        let mut state = self.line.0.lock();
        if std::mem::replace(&mut state.is_promised, true) {
            return false;
        }
        state.promises += 1;
        let (line, promise) = (self.line.clone(), state.promises);
        model::spawn(async move {
            sleep(TURN).await;
            let mut state = line.0.lock();
            if state.promises == promise && std::mem::take(&mut state.is_promised) {
                state.has_unseen_change = std::mem::take(&mut state.idle).is_empty();
            }
        });
        true
    }

    /// Ends a promise, since a worker is about to look for records.
    pub fn note_look(&self) {
        self.line.0.lock().is_promised = false;
    }
}

impl<P: AsRef<Turns> + Send + Sync> WaitedFor<P> {
    /// Returns when it is this worker's turn in a partition. `due` returns the time at which a record becomes available there.
    pub async fn changed(&self, worker: WorkerKey, due: impl Fn(&P) -> Option<Instant>) {
        let waits = self.0.iter().map(|partition| (**partition).as_ref().wait(worker, due(partition)).boxed());
        select_all(waits.chain([pending().boxed()])).await;
    }

    /// Ends the wait after the request has checked `partitions` for records.
    pub fn end_after_looking_at(&mut self, partitions: &[Arc<P>]) {
        self.0.retain(|waited| !partitions.iter().any(|partition| Arc::ptr_eq(partition, waited)));
        *self = WaitedFor(Vec::new());
    }
}

impl<P: AsRef<Turns>> Drop for WaitedFor<P> {
    fn drop(&mut self) {
        self.0.iter().for_each(|partition| (**partition).as_ref().pass_on());
    }
}

impl Wake for Line {
    fn wake(self: Arc<Self>) {
        let mut state = self.0.lock();
        if !state.is_promised {
            state.has_unseen_change = state.idle.pop_first().is_none();
        }
    }
}

impl Place<'_> {
    fn is_next(&self) -> bool {
        let state = self.line.0.lock();
        !state.is_promised && state.idle.range(..self.key).next().is_none()
    }
}

impl Drop for Place<'_> {
    fn drop(&mut self) {
        if let Entry::Occupied(entry) = self.line.0.lock().idle.entry(self.key)
            && entry.get().is_closed()
        {
            entry.remove();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::task::{Context, Waker};

    use super::*;

    #[test]
    fn a_worker_stays_in_line_until_its_last_request_ends() {
        let turns = Turns::on(Arc::new(Box::<Waiters>::default()));
        let mut requests = [(); 2].map(|()| Box::pin(turns.wait(WorkerKey::of("a"), None)));
        for request in &mut requests {
            assert!(request.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
        }
        let idle = requests.map(|request| {
            drop(request);
            turns.line.0.lock().idle.len()
        });
        assert_eq!(idle, [1, 0]);
    }

    #[tokio::test(start_paused = true)]
    async fn each_promise_has_its_whole_time() {
        let turns = Turns::on(Arc::new(Box::<Waiters>::default()));
        assert!(turns.promise());
        sleep(TURN / 2).await;
        turns.note_look();
        assert_eq!([turns.promise(), turns.promise()], [true, false]);
        let promised = Instant::now();
        turns.wait(WorkerKey::of("a"), None).await;
        assert_eq!(promised.elapsed(), TURN);
    }
}
