//! The idle workers of one share group in one partition. A change wakes only one of them: the one that has gone without
//! records for the longest time. A worker keeps its place between its requests, so it does not matter how often it polls.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::task::Wake;

use futures::future::{FutureExt, pending, select_all};
use model::Mutex;
use tokio::sync::watch;

use crate::waiters::{Subscription, Waiters};

/// The maximum number of workers whose last turn is remembered. Beyond it, all of them count as new.
const MAX_REMEMBERED: usize = 4096;

/// A worker, by the hash of its name. Workers with the same name share a place, and wake together.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct WorkerKey(u64);

impl WorkerKey {
    /// Returns the key for a name.
    pub fn of(name: &str) -> Self {
        let mut hasher = DefaultHasher::new();
        name.hash(&mut hasher);
        WorkerKey(hasher.finish())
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
    /// True while a worker that was told of a record is on its way. Nobody wakes meanwhile, since a nearer worker would win.
    is_promised: bool,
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
            let key = (state.last_turns.get(&worker).copied().unwrap_or(0), worker);
            (Place { line: &self.line, key }, state.idle.entry(key).or_default().subscribe())
        };
        signal.changed().await.ok(); // `signal` is dropped before `_place`
    }

    /// Moves a worker to the end of the line, since it gets records.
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
        let is_free = !std::mem::replace(&mut self.line.0.lock().is_promised, true);
        if is_free {
            self.note_turn(worker);
        }
        is_free
    }

    /// Notes that a worker is about to look for records.
    pub fn note_look(&self) {
        self.line.0.lock().is_promised = false;
    }

    /// Gives up waiting for the worker of a promise. Wakes all workers if it has not come, or if records are left.
    pub fn end_promise(&self, has_records: bool) {
        let mut state = self.line.0.lock();
        if std::mem::take(&mut state.is_promised) || has_records {
            state.has_unseen_change = state.idle.is_empty();
            state.idle.clear();
        }
    }
}

impl<P: AsRef<Turns>> WaitedFor<P> {
    /// Returns when one of the partitions has changed, and it is this worker's turn.
    pub async fn changed(&self, worker: WorkerKey) {
        if self.0.is_empty() {
            return pending().await;
        }
        select_all(self.0.iter().map(|partition| (**partition).as_ref().wait(worker).boxed())).await;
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
        assert!(
            requests
                .iter_mut()
                .all(|request| request.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending())
        );
        let idle = requests.map(|request| {
            drop(request);
            turns.line.0.lock().idle.len()
        });
        assert_eq!(idle, [1, 0]);
    }
}
