//! Fetches that wait for new records in their partitions.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Wake, Waker};

use model::Mutex;
use tokio::sync::Notify;

/// The fetches that wait for one partition. The list of an idle partition is empty and owns no memory.
#[derive(Default, Debug)]
pub struct Waiters(Mutex<Vec<(u64, Waker)>>);

/// The key of the next [`Subscription`].
static NEXT_KEY: AtomicU64 = AtomicU64::new(0);

impl Waiters {
    /// Wakes all waiting fetches. Each stays in the list until its [`Wait`] is dropped.
    pub fn wake(&self) {
        self.0.lock().iter().for_each(|(_, waker)| waker.wake_by_ref());
    }

    fn leave(&self, key: u64) {
        let mut waiting = self.0.lock();
        waiting.retain(|(other, _)| *other != key);
        if waiting.is_empty() {
            waiting.shrink_to_fit();
        }
    }
}

/// An entry in the lists of some partitions, until it is dropped.
pub struct Subscription {
    key: u64,
    joined: Vec<Arc<dyn AsRef<Waiters> + Send + Sync>>,
}

impl Subscription {
    /// Wakes `waker` at each change of the partitions.
    pub fn new<P>(partitions: impl IntoIterator<Item = Arc<P>>, waker: &Waker) -> Self
    where
        P: AsRef<Waiters> + Send + Sync + 'static,
    {
        let key = NEXT_KEY.fetch_add(1, Ordering::Relaxed);
        let mut joined: Vec<Arc<dyn AsRef<Waiters> + Send + Sync>> = Vec::new();
        for partition in partitions {
            (*partition).as_ref().0.lock().push((key, waker.clone()));
            joined.push(partition);
        }
        Subscription { key, joined }
    }
}

impl Drop for Subscription {
    fn drop(&mut self) {
        self.joined.iter().for_each(|partition| (**partition).as_ref().leave(self.key));
    }
}

/// The wait of one fetch for all of its partitions. Dropping it removes the fetch from the partitions' lists.
pub struct Wait {
    signal: Arc<Signal>,
    _subscription: Subscription,
}

#[derive(Default)]
struct Signal(Notify);

impl Wake for Signal {
    fn wake(self: Arc<Self>) {
        self.0.notify_one();
    }
}

impl Wait {
    /// Joins the lists of all `partitions`. Check the partitions again before waiting: records that were appended
    /// before this call wake nobody.
    pub fn on<P>(partitions: impl IntoIterator<Item = Arc<P>>) -> Self
    where
        P: AsRef<Waiters> + Send + Sync + 'static,
    {
        let signal = Arc::new(Signal::default());
        Wait { _subscription: Subscription::new(partitions, &signal.clone().into()), signal }
    }

    /// Waits until a partition changes. Returns at once if one has changed since the last call.
    pub async fn changed(&self) {
        self.signal.0.notified().await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Partition(Waiters);

    impl AsRef<Waiters> for Partition {
        fn as_ref(&self) -> &Waiters {
            &self.0
        }
    }

    #[tokio::test]
    async fn a_wait_ends_when_any_of_its_partitions_grows() {
        let partitions = [Arc::new(Partition(Waiters::default())), Arc::new(Partition(Waiters::default()))];
        let wait = Wait::on(partitions.iter().cloned());
        partitions[1].0.wake();
        wait.changed().await;
    }

    #[tokio::test]
    async fn a_wait_leaves_nothing_behind() {
        let partition = Arc::new(Partition(Waiters::default()));
        drop(Wait::on([partition.clone()]));
        assert_eq!(partition.0.0.lock().capacity(), 0);
    }
}
