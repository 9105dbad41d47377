//! Starts the task of a queue that this broker owns or relays.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use amqp_routing::{QueueDefinition, Storage};
use controller::TopicImage;
use model::Mutex;
use push_queue::{Command, Envelope, Event, QueueId};
use tokio::sync::mpsc;

use super::{Input, Owned, Unavailable, owner, relay};
use crate::service::Queues;

/// The work of a queue's task.
enum Job {
    Own(Arc<QueueDefinition>),
    Relay(Arc<TopicImage>),
}

impl Queues {
    /// Starts a task on the thread that serves queues and their clients best: that of the Raft groups, if they share one.
    pub fn spawn_for_queues(&self, task: model::BoxFuture) {
        match self.workers.shared() {
            Some(shared) => drop(model::spawn_in(&shared, task)),
            None => drop(model::spawn(task)),
        }
    }

    /// Returns true if this broker should run a queue.
    pub(super) fn should_own(&self, queue: &QueueDefinition) -> bool {
        let Some(id) = queue.partition() else {
            return queue.storage == Storage::Memory { broker: self.id(), process: self.push.process };
        };
        let shard = self.image().partition(id).map(|place| place.shard);
        let shards = self.shards.load();
        shard.and_then(|shard| shards.get(&shard)?.leading_term(self.id())).is_some()
    }

    /// Returns a queue that this broker owns, and starts its task if there is none.
    pub(super) fn owned_queue(self: &Arc<Self>, id: QueueId) -> Option<Arc<Owned>> {
        if let Some(owned) = self.push.owned.read().get(&id) {
            return Some(owned.clone());
        }
        let is_stopping = *self.push.unavailable.borrow() == Some(Unavailable::Stopping);
        let image = (!is_stopping).then(|| self.image())?;
        let job = match image.topology().queue_by_id(id) {
            Some(queue) => self.should_own(queue).then(|| Job::Own(queue.clone()))?,
            None => Job::Relay(super::relayed(&image, id)?.clone()),
        };
        let start = || {
            let (mailbox, inputs) = mpsc::unbounded_channel();
            let owned = Arc::new(Owned { mailbox, meter: Mutex::default(), stored_start: AtomicI64::new(0) });
            self.spawn_for_queues(Box::pin(self.clone().run_queue(id, job, owned.clone(), inputs)));
            owned
        };
        Some(self.push.owned.write().entry(id).or_insert_with(start).clone())
    }

    async fn run_queue(
        self: Arc<Self>,
        id: QueueId,
        job: Job,
        owned: Arc<Owned>,
        mut inputs: mpsc::UnboundedReceiver<Input>,
    ) {
        let work = async {
            match job {
                Job::Own(queue) => owner::run(self.clone(), queue, owned, &mut inputs).await,
                Job::Relay(topic) => Box::pin(relay::run(self.clone(), topic, &mut inputs)).await,
            }
        };
        tokio::select! {
            biased;
            () = work => {}
            () = self.stop.requested() => {}
        }
        self.push.owned.write().remove(&id);
        self.push.needs_scan.store(true, Ordering::Relaxed);
        inputs.close();
        while let Some(input) = inputs.recv().await {
            if let Input::Command(gateway, session, Command::Attach { .. }) = input {
                self.send_envelope(gateway, Envelope::Event(id, session, Event::Detached));
            }
        }
    }
}
