//! The idle workers of one share group in one partition. A change wakes only one of them: the one that has gone without
//! records for the longest time. A worker keeps its place between its requests, so it does not matter how often it polls.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::task::Wake;
use std::time::Duration;

use futures::future::{FutureExt, select_all};
use model::Mutex;
use shard::{Subscription, Waiters};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until};

/// The maximum number of workers whose last turn is remembered. Beyond it, all of them count as new.
const MAX_REMEMBERED: usize = 4096;

/// The time for which a worker lets each one ahead of it take a record that has become due, and the most that it counts.
const HEAD_START: Duration = Duration::from_millis(2);
const MAX_AHEAD: usize = 10;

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
    /// The worker that was told of a record, and is on its way. Nobody wakes meanwhile, since a nearer worker would win.
    promised: Option<WorkerKey>,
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

    /// Waits until the partition changes and it is this worker's turn. Returns at once if a change has woken nobody.
    async fn wait(&self, worker: WorkerKey) {
        let (_place, mut signal) = {
            let mut state = self.line.0.lock();
            if std::mem::take(&mut state.has_unseen_change) {
                return;
            }
            let key = state.place_of(worker);
            (Place { line: &self.line, key }, state.idle.entry(key).or_default().subscribe())
        };
        signal.changed().await.ok(); // `signal` is dropped before `_place`
    }

    fn count_ahead_of(&self, worker: WorkerKey) -> usize {
        let state = self.line.0.lock();
        state.idle.range(..state.place_of(worker)).take(MAX_AHEAD).count()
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

    /// Gives the turn to a worker that will take its records with another request, unless another worker has it. It lasts until
    /// any worker looks for records, or until [`Turns::end_promise`].
    pub fn promise(&self, worker: WorkerKey) -> bool {
        let mut state = self.line.0.lock();
        let is_free = state.promised.is_none();
        state.promised.get_or_insert(worker);
        is_free
    }

    /// Notes that a worker is about to look for records. Returns the worker of the promise, which it probably is.
    pub fn note_look(&self) -> Option<WorkerKey> {
        self.line.0.lock().promised.take()
    }

    /// Gives up waiting for the worker of a promise. Wakes all workers if it has not come, or if records are left.
    pub fn end_promise(&self, has_records: bool) {
        let mut state = self.line.0.lock();
        if state.promised.take().is_some() || has_records {
            state.has_unseen_change = state.idle.is_empty();
            state.idle.clear();
        }
    }
}

impl<P: AsRef<Turns> + Send + Sync> WaitedFor<P> {
    /// Returns when it is this worker's turn: after a change of a partition, or after `due`, when a record becomes available.
    pub async fn changed(&self, worker: WorkerKey, due: Instant) {
        let all = || self.0.iter().map(|partition| (**partition).as_ref());
        let timer = async {
            sleep_until(due).await;
            let ahead = all().map(|turns| turns.count_ahead_of(worker)).sum::<usize>().min(MAX_AHEAD);
            if ahead > 0 {
                sleep(HEAD_START * ahead as u32).await;
            }
            while all().any(|turns| turns.line.0.lock().promised.is_some()) {
                sleep(HEAD_START).await; // the worker of the promise may be at another broker
            }
        };
        select_all(all().map(|turns| turns.wait(worker).boxed()).chain([timer.boxed()])).await;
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
        if state.promised.is_none() {
            state.has_unseen_change = state.idle.pop_first().is_none();
        }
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
        let mut requests = [(); 2].map(|()| Box::pin(turns.wait(WorkerKey::of("a"))));
        for request in &mut requests {
            assert!(request.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
        }
        let idle = requests.map(|request| {
            drop(request);
            turns.line.0.lock().idle.len()
        });
        assert_eq!(idle, [1, 0]);
    }
}
