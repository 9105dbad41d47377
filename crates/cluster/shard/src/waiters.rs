//! Fetches that wait for new records in their partitions.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use model::Mutex;
use tokio::sync::Notify;

/// The fetches that wait for one partition. The list of an idle partition is empty and owns no memory.
#[derive(Default, Debug)]
pub struct Waiters(Mutex<Vec<(u64, Arc<Notify>)>>);

/// The key of the next [`Wait`].
static NEXT_KEY: AtomicU64 = AtomicU64::new(0);

impl Waiters {
    /// Wakes all waiting fetches. Each stays in the list until its [`Wait`] is dropped. If several tasks share a
    /// [`Wait`], only the most recent waiter wakes, since the client of an earlier one may be gone.
    pub fn wake(&self) {
        let waiting = self.0.lock();
        waiting.iter().for_each(|(_, notify)| notify.notify_last());
    }

    fn join(&self, key: u64, notify: Arc<Notify>) {
        self.0.lock().push((key, notify));
    }

    fn leave(&self, key: u64) {
        let mut waiting = self.0.lock();
        waiting.retain(|(other, _)| *other != key);
        if waiting.is_empty() {
            waiting.shrink_to_fit();
        }
    }
}

/// The wait of one fetch for all of its partitions. Dropping it removes the fetch from the partitions' lists.
///
/// Several tasks may share one `Wait`. Then a change wakes only one of them. That task must call [`Wait::pass_on`] if
/// there is work for another.
pub struct Wait {
    key: u64,
    notify: Arc<Notify>,
    joined: Vec<Arc<dyn AsRef<Waiters> + Send + Sync>>,
}

impl Wait {
    /// Joins the lists of all `partitions`. Check the partitions again before waiting: records that were appended
    /// before this call wake nobody.
    pub fn on<P>(partitions: impl IntoIterator<Item = Arc<P>>) -> Self
    where
        P: AsRef<Waiters> + Send + Sync + 'static,
    {
        let key = NEXT_KEY.fetch_add(1, Ordering::Relaxed);
        let notify = Arc::new(Notify::new());
        let mut joined: Vec<Arc<dyn AsRef<Waiters> + Send + Sync>> = Vec::new();
        for partition in partitions {
            (*partition).as_ref().join(key, notify.clone());
            joined.push(partition);
        }
        Wait { key, notify, joined }
    }

    /// Waits until a partition changes. Returns at once if one has changed since the last call.
    pub async fn changed(&self) {
        self.notify.notified().await;
    }

    /// Wakes one task that is waiting for a change. If no task is waiting, the next one to wait wakes immediately.
    pub fn pass_on(&self) {
        self.notify.notify_last();
    }
}

impl Drop for Wait {
    fn drop(&mut self) {
        self.joined.iter().for_each(|partition| (**partition).as_ref().leave(self.key));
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
