//! The threads of the Raft groups and of the journal.
//!
//! In a cluster, the replication threads run openraft and the connections with other brokers, each for its share of the
//! groups. They never wait for a disk. Each group's state machine has its own thread.
//!
//! A standalone broker sends no heartbeats. On a machine with few cores it runs all groups and the clients' first thread on
//! one thread, and at times the journal too: a record then passes from the socket to the disk and back without waking
//! another thread.

use std::sync::Arc;

use config::{BrokerConfig, Durability};
use journal::Journal;
use model::{BoxFuture, Executor};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot};

use super::cores::{FEW_CORES, cores};
use super::env::Env;
use super::memory::Memory;

/// The executor of a broker's groups and of its journal.
pub struct Workers {
    threads: Arc<dyn Executor>,
    shared: Option<SharedThread>,
    replication: Vec<SharedThread>,
}

/// A thread that runs several workers. It ends when this handle is dropped and all its workers have ended.
struct SharedThread {
    runtime: Arc<Handle>,
    alive: mpsc::Sender<()>,
}

impl SharedThread {
    async fn start(threads: &dyn Executor, name: &str) -> Self {
        let (alive, mut all_ended) = mpsc::channel(1);
        let until_all_ended = async move {
            all_ended.recv().await;
        };
        SharedThread { runtime: thread(threads, name, until_all_ended).await, alive }
    }
}

impl Workers {
    /// Gives each worker its own thread.
    pub fn apart(threads: Arc<dyn Executor>) -> Arc<Self> {
        Arc::new(Workers { threads, shared: None, replication: Vec::new() })
    }

    /// Runs all workers on one thread, if the machine has few cores.
    pub async fn together(threads: Arc<dyn Executor>, config: &BrokerConfig) -> Arc<Self> {
        if cores(config) > FEW_CORES {
            return Workers::apart(threads);
        }
        let shared = Some(SharedThread::start(&*threads, "broker").await);
        Arc::new(Workers { threads, shared, replication: Vec::new() })
    }

    /// Gives each worker its own thread, and starts the replication threads.
    pub async fn in_cluster(env: &Env, config: &BrokerConfig) -> Arc<Self> {
        let threads = env.executor.clone();
        let mut replication = Vec::new();
        for number in 0..Memory::new(config, env).stage_threads {
            replication.push(SharedThread::start(&*threads, &format!("replication-{number}")).await);
        }
        Arc::new(Workers { threads, shared: None, replication })
    }

    /// Returns the runtimes of the replication threads.
    pub(crate) fn replication(&self) -> Vec<Handle> {
        self.replication.iter().map(|thread| Handle::clone(&thread.runtime)).collect()
    }

    /// Returns the executor of the journal. A journal that syncs each write gets a dedicated thread, so that the groups
    /// can prepare the next write meanwhile.
    pub(crate) fn of_journal(self: &Arc<Self>, durability: Durability) -> Arc<dyn Executor> {
        match durability {
            Durability::Fsync => self.threads.clone(),
            Durability::Relaxed => self.clone(),
        }
    }

    /// Tells the journal which thread its appends come from, if there is only one. It visits a shared thread while there is
    /// only one client.
    pub(crate) fn configure_journal(self: &Arc<Self>, journal: &Journal) {
        if let [only] = &self.replication[..] {
            journal.gather_appends_of(&only.runtime);
        } else if self.shared.is_some() {
            journal.allow_writes_on(self.clone());
        }
    }

    /// Returns the runtime of the shared thread.
    pub fn shared(&self) -> Option<Arc<Handle>> {
        self.shared.as_ref().map(|shared| shared.runtime.clone())
    }
}

impl Executor for Workers {
    fn worker(&self, name: &str, work: BoxFuture) {
        let Some(SharedThread { runtime, alive }) = &self.shared else { return self.threads.worker(name, work) };
        let alive = alive.clone();
        runtime.spawn(async move {
            work.await;
            drop(alive);
        });
    }

    fn blocking(&self, job: Box<dyn FnOnce() + Send + 'static>) {
        self.threads.blocking(job);
    }

    fn concurrently(&self, threads: usize, work: &(dyn Fn() + Sync)) {
        self.threads.concurrently(threads, work);
    }
}

/// Starts a thread that runs until `work` ends, and returns its runtime.
pub async fn thread(
    executor: &dyn Executor,
    name: &str,
    work: impl Future<Output = ()> + Send + 'static,
) -> Arc<Handle> {
    let (started, runtime) = oneshot::channel();
    let run = async move {
        started.send(Handle::current()).ok(); // received below, unless the caller has gone
        work.await;
    };
    executor.worker(name, Box::pin(run));
    Arc::new(runtime.await.expect("a thread says first where it runs"))
}

#[cfg(test)]
mod tests {
    use model::Mutex;
    use std::thread::current;

    use model::Threads;

    use super::*;

    #[tokio::test]
    async fn workers_that_share_a_thread_keep_it_alive() {
        let seen = Arc::new(Mutex::new(Vec::new()));
        let shared = Some(SharedThread::start(&Threads, "shared").await);
        let workers = Workers { threads: Arc::new(Threads), shared, replication: Vec::new() };
        let (go_on, mut may_end) = mpsc::channel::<()>(1);
        let (ended, end) = oneshot::channel();
        let noted = seen.clone();
        workers.worker("first", Box::pin(async move { noted.lock().push(current().id()) }));
        let noted = seen.clone();
        workers.worker(
            "second",
            Box::pin(async move {
                may_end.recv().await;
                noted.lock().push(current().id());
                ended.send(()).unwrap();
            }),
        );
        drop(workers);
        drop(go_on);
        end.await.expect("the second worker runs to its end");
        let seen = seen.lock();
        assert!(seen.len() == 2 && seen[0] == seen[1], "{seen:?}");
    }
}
