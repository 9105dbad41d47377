//! The task of a queue that this broker owns. It feeds the state machine, and does its I/O.

use std::collections::VecDeque;
use std::future::pending;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use amqp_routing::{Change, QueueDefinition, Storage};
use futures::FutureExt;
use futures::future::{BoxFuture, OptionFuture};
use model::ErrorCode;
use node::LedPartition;
use partitions::wait_for_disk;
use push_queue::{Batch, DeadLetter, Envelope, Event, Queue, QueueError, Snapshot};
use shard::Wait;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::time::{Instant, sleep, timeout};

use crate::push::dead_letters::Failed;
use crate::push::log::AppendError;
use crate::push::progress::StoredProgress;
use crate::push::{Input, Owned, RETRY_BACKOFF, dead_letters};
use crate::service::Queues;

/// The maximum number of batches that are being appended. Messages gather for the next batch meanwhile.
const MAX_APPENDS: usize = 4;

/// The maximum number of reads, and of inputs, before the task does its other work.
const MAX_READS: usize = 4;
const MAX_INPUTS: usize = 4096;

/// The pause after a failed read, and between checks of a full disk.
const FAILURE_BACKOFF_MS: i64 = 500;

/// The longest sleep. Deadlines are on the wall clock, which may be set meanwhile.
const MAX_SLEEP_MS: i64 = 60_000;

/// The maximum time that an ending task waits for its writes.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

struct Owner {
    service: Arc<Queues>,
    definition: Arc<QueueDefinition>,
    owned: Arc<Owned>,
    queue: Queue,
    /// `None` for a queue in memory.
    log: Option<Log>,
    appends: VecDeque<(Batch, BoxFuture<'static, Result<i64, AppendError>>)>,
    /// The write of a snapshot. `None` as its result means that another leader has taken over.
    saving: Option<BoxFuture<'static, Option<StoredProgress>>>,
    /// The attempt to store dead letters. It has `failed_letters` meanwhile.
    forwarding: Option<BoxFuture<'static, (Vec<DeadLetter>, Failed)>>,
    failed_letters: Failed,
    /// The time at which something that has failed is tried again.
    retry_ms: Option<i64>,
    /// The part of [`PushQueues::memory_bytes`](super::PushQueues) that this queue has added.
    counted_bytes: usize,
    /// The time of the last warning about rejected messages.
    warned: Option<Instant>,
    must_end: bool,
}

struct Log {
    led: LedPartition,
    changes: Wait,
    progress: StoredProgress,
}

/// Runs a queue until it is deleted or has another leader.
pub(super) async fn run(
    service: Arc<Queues>,
    definition: Arc<QueueDefinition>,
    owned: Arc<Owned>,
    inputs: &mut UnboundedReceiver<Input>,
) {
    // Boxed, so that the task of an idle queue stays small.
    if let Some(mut owner) = Box::pin(Owner::open(service, definition, owned)).await {
        owner.serve(inputs).await;
        Box::pin(owner.close()).await;
    }
}

impl Owner {
    async fn open(service: Arc<Queues>, definition: Arc<QueueDefinition>, owned: Arc<Owned>) -> Option<Self> {
        let options = definition.options.clone();
        let (queue, log) = match definition.partition() {
            None => (Queue::in_memory(options, service.shares.now().wall_ms), None),
            Some(partition) => {
                let mut pause = Duration::from_millis(1); // a new partition opens within milliseconds
                let (led, (stored, progress, horizon)) = loop {
                    if let Ok(led) = service.led_at(partition)
                        && let Ok(claimed) = StoredProgress::claim(&service, &led).await
                    {
                        break (led, claimed);
                    }
                    service.should_own(&definition).then_some(())?;
                    sleep(pause).await;
                    pause = (2 * pause).min(4 * RETRY_BACKOFF);
                };
                let changes = Wait::on([led.replica.clone()]);
                let gateways = service.present_brokers();
                for gateway in &gateways {
                    let recover = Event::Recover { epoch: led.leader_epoch };
                    service.send_envelope(*gateway, Envelope::Event(definition.id, 0, recover));
                }
                let gateways = gateways.into_iter().collect();
                let now_ms = service.shares.now().wall_ms;
                let mut queue = Queue::stored(options, progress, horizon, led.last_stable(), gateways, now_ms);
                if stored.state.start_offset < 0 {
                    queue.request_snapshot(); // so that tools find the queue's share group
                }
                owned.stored_start.store(stored.state.start_offset.max(0), Ordering::Relaxed);
                (queue, Some(Log { led, changes, progress: stored }))
            }
        };
        let (appends, saving, forwarding, failed_letters, retry_ms, counted_bytes, warned, must_end) =
            Default::default();
        Some(Owner {
            service,
            definition,
            owned,
            queue,
            log,
            appends,
            saving,
            forwarding,
            failed_letters,
            retry_ms,
            counted_bytes,
            warned,
            must_end,
        })
    }

    async fn serve(&mut self, inputs: &mut UnboundedReceiver<Input>) {
        let mut timer = pin!(sleep(Duration::ZERO));
        let mut timer_ms = None;
        let mut received = Vec::new();
        loop {
            let now_ms = self.service.shares.now().wall_ms;
            received.drain(..).for_each(|input| self.take(input, now_ms));
            received.shrink_to(64);
            if self.must_end || self.log.as_ref().is_some_and(|log| !log.led.holds(&self.service)) {
                return;
            }
            let has_more = self.work(now_ms).await;
            if self.queue.must_be_deleted() || self.must_end {
                return;
            }
            self.send_events();
            let step_ms = self.queue.next_step_ms().filter(|_| self.retry_ms.is_none());
            let due_ms = [step_ms, self.queue.next_snapshot_ms(), self.retry_ms, self.failed_letters.retry_ms]
                .into_iter()
                .flatten()
                .min();
            if let Some(due_ms) = due_ms.filter(|due_ms| timer_ms.is_none_or(|armed_ms| *due_ms < armed_ms)) {
                let wait_ms = due_ms.saturating_sub(now_ms).clamp(1, MAX_SLEEP_MS);
                timer.as_mut().reset(Instant::now() + Duration::from_millis(wait_ms.unsigned_abs()));
                timer_ms = Some(due_ms);
            }
            let changes = self.log.as_ref().filter(|_| self.appends.is_empty()).map(|log| log.changes.changed());
            tokio::select! {
                biased;
                Some(result) = OptionFuture::from(self.appends.front_mut().map(|(_, append)| append)) => self.appended(result),
                Some(stored) = OptionFuture::from(self.saving.as_mut()) => self.saved(stored),
                Some((letters, failed)) = OptionFuture::from(self.forwarding.as_mut()) => {
                    (self.forwarding, self.failed_letters) = (None, failed);
                    self.queue.forwarded(&letters);
                }
                _ = inputs.recv_many(&mut received, MAX_INPUTS) => {}
                () = &mut timer, if timer_ms.is_some() => timer_ms = None,
                Some(()) = OptionFuture::from(changes) => {}
                () = async { if has_more { tokio::task::yield_now().await } else { pending().await } } => {}
            }
            while received.len() < MAX_INPUTS
                && let Ok(input) = inputs.try_recv()
            {
                received.push(input);
            }
        }
    }

    fn take(&mut self, input: Input, now_ms: i64) {
        match input {
            Input::Command(gateway, session, command) => self.queue.handle(gateway, session, command, now_ms),
            Input::Lose(gateway) => self.queue.lose_gateway(gateway, now_ms),
            Input::Check => self.must_end |= !self.exists(),
            Input::Stop => self.must_end = true,
        }
    }

    fn exists(&self) -> bool {
        self.service.image().topology().queue_by_id(self.definition.id).is_some()
    }

    /// Does the work that is possible now. Returns true if there is more.
    async fn work(&mut self, now_ms: i64) -> bool {
        self.retry_ms.take_if(|retry_ms| !(now_ms + 1..=now_ms + FAILURE_BACKOFF_MS).contains(retry_ms));
        let has_more = if self.log.is_some() { self.work_on_log(now_ms).await } else { self.work_in_memory(now_ms) };
        if self.forwarding.is_none() {
            let letters = if self.failed_letters.is_full() { Vec::new() } else { self.queue.take_dead_letters() };
            if !letters.is_empty() || self.failed_letters.is_due(now_ms) {
                let service = self.service.clone();
                let failed = std::mem::take(&mut self.failed_letters);
                self.forwarding =
                    Some(dead_letters::forward(service, self.definition.clone(), letters, failed).boxed());
            }
        }
        if let Some(snapshot) = self.queue.take_snapshot(now_ms) {
            self.save(snapshot);
        }
        self.owned.meter.lock().get_or_insert_default().update(self.queue.stats(), now_ms);
        has_more
    }

    fn work_in_memory(&mut self, now_ms: i64) -> bool {
        let (total, max_bytes) = (&self.service.push.memory_bytes, self.service.memory.queue_bytes);
        self.queue.step(now_ms);
        let mut has_rejected = false;
        while let Some(bytes) = self.queue.next_append_bytes() {
            // One queue may take a quarter of the memory, so that a stalled consumer does not stop the others.
            let own = self.queue.memory_bytes();
            let others = total.load(Ordering::Relaxed) - self.counted_bytes;
            let free = max_bytes.saturating_sub(own + others).min((max_bytes / 4).saturating_sub(own));
            let Some(batch) = self.queue.take_batch(free) else { break };
            has_rejected |= bytes > free;
            let result = if bytes > free { Err(QueueError::Full) } else { Ok(self.queue.log_end()) };
            self.queue.appended(batch, result, now_ms);
            self.queue.step(now_ms);
        }
        total.fetch_add(self.queue.memory_bytes(), Ordering::Relaxed);
        total.fetch_sub(std::mem::replace(&mut self.counted_bytes, self.queue.memory_bytes()), Ordering::Relaxed);
        if has_rejected {
            self.warn_of_rejection("its memory is full; consume faster, or make the queue durable and not exclusive");
        }
        false
    }

    async fn work_on_log(&mut self, now_ms: i64) -> bool {
        let Some(Log { led, .. }) = &self.log else { return false };
        // Without the lease, another leader may be delivering the same messages.
        if !led.has_lease(&self.service) {
            self.retry_ms = Some(now_ms + RETRY_BACKOFF.as_millis() as i64);
            return false;
        }
        if self.appends.is_empty() {
            self.queue.set_log_end(led.last_stable()); // otherwise their messages would count twice
        }
        self.queue.set_log_start(led.log.log_start());
        let mut reads = 0;
        while let Some(from) = self.queue.step(now_ms).filter(|_| self.retry_ms.is_none() || self.queue.is_blocked()) {
            match self.service.read_messages(led, from..self.queue.log_end()).await {
                Some((offsets, messages)) => self.queue.load(offsets, messages, now_ms),
                None => {
                    self.retry_ms = Some(now_ms + FAILURE_BACKOFF_MS);
                    break;
                }
            }
            reads += 1;
            if reads == MAX_READS || !led.has_lease(&self.service) {
                self.append(now_ms).await;
                return true;
            }
        }
        self.append(now_ms).await;
        false
    }

    /// Proposes the waiting messages.
    async fn append(&mut self, now_ms: i64) {
        while let (Some(bytes), Some(Log { led, .. })) = (self.queue.next_append_bytes(), &self.log)
            && self.appends.len() < MAX_APPENDS
            && !self.must_end
        {
            let service = &self.service;
            wait_for_disk(&service.partitions).await;
            let admit = |bytes| service.partitions.reserve_space(&led.here.shard, bytes);
            self.queue.set_blocked(admit(bytes).is_err());
            if self.queue.is_blocked() {
                self.retry_ms.get_or_insert(now_ms + FAILURE_BACKOFF_MS);
                return;
            }
            let Some(batch) = self.queue.take_batch(service.batch_bytes(led)) else { return };
            // The rest of the batch is small enough for the disk's reserve.
            admit(batch.messages().iter().skip(1).map(|message| message.size_bytes()).sum()).ok();
            match service.append_messages(led, batch.messages()).await {
                Ok(append) => self.appends.push_back((batch, append)),
                Err(error) => self.complete(batch, Err(error)),
            }
        }
    }

    /// Takes the result of the oldest append.
    fn appended(&mut self, result: Result<i64, AppendError>) {
        if let Some((batch, _)) = self.appends.pop_front() {
            self.complete(batch, result);
        }
    }

    fn complete(&mut self, batch: Batch, result: Result<i64, AppendError>) {
        let now_ms = self.service.shares.now().wall_ms;
        match (result, &self.log) {
            (Ok(first), Some(Log { led, .. })) => {
                let end = first + batch.messages().len() as i64;
                self.queue.appended(batch, Ok(first), now_ms);
                self.queue.set_log_end(end.min(led.last_stable()));
            }
            (Err(AppendError::Rejected(reason)), _) => {
                self.warn_of_rejection(&reason);
                self.queue.appended(batch, Err(QueueError::NotStored(reason)), now_ms);
            }
            _ => {
                // Later batches must not be confirmed before the gateway has sent this one again.
                self.appends.clear();
                self.must_end = true;
            }
        }
    }

    fn warn_of_rejection(&mut self, reason: &str) {
        if self.warned.is_none_or(|warned| warned.elapsed() >= Duration::from_secs(60)) {
            self.warned = Some(Instant::now());
            tracing::warn!(queue = %self.definition.name, reason, "a queue rejects messages");
        }
    }

    fn save(&mut self, snapshot: Snapshot) {
        let Some(Log { led, progress, .. }) = &self.log else { return };
        let (service, led, progress) = (self.service.clone(), led.clone(), progress.clone());
        let write = async move {
            let now_ms = service.env.clock.now_ms();
            loop {
                match progress.write(&service, &snapshot, now_ms).await {
                    Err(error) if error != ErrorCode::NotLeaderOrFollower && led.holds(&service) => {
                        sleep(RETRY_BACKOFF).await
                    }
                    result => return result.ok(),
                }
            }
        };
        self.saving = Some(write.boxed());
    }

    fn saved(&mut self, stored: Option<StoredProgress>) {
        self.saving = None;
        match (stored, &mut self.log) {
            (Some(stored), Some(log)) => {
                self.owned.stored_start.store(stored.state.start_offset, Ordering::Relaxed);
                log.progress = stored;
                self.queue.saved();
            }
            // The stored blocks now differ from those in memory, so nothing more may be written.
            _ => (self.log, self.must_end) = (None, true),
        }
    }

    fn send_events(&mut self) {
        for (gateway, session, event) in self.queue.take_events() {
            self.service.send_envelope(gateway, Envelope::Event(self.definition.id, session, event));
        }
    }

    /// Deletes the queue if it asks for that, finishes the writes, and ends all sessions.
    async fn close(mut self) {
        while self.queue.must_be_deleted() && self.exists() && self.service.should_own(&self.definition) {
            if self.service.apply_change(Change::DeleteQueues(vec![self.definition.id]), None).await.is_err() {
                sleep(RETRY_BACKOFF).await;
            }
        }
        let is_deleted = !self.exists();
        if is_deleted {
            // No later owner will forward these.
            let service = self.service.clone();
            let queue = self.definition.clone();
            let letters = self.queue.take_dead_letters();
            let running = OptionFuture::from(self.forwarding.take());
            let failed = std::mem::take(&mut self.failed_letters);
            let rest = |last: Option<(_, Failed)>| {
                dead_letters::forward_all(service, queue, letters, last.map_or(failed, |it| it.1))
            };
            model::spawn(timeout(15 * CLOSE_TIMEOUT, running.then(rest)));
        }
        if !(is_deleted && matches!(self.definition.storage, Storage::Topic { is_owned: true, .. })) {
            timeout(CLOSE_TIMEOUT, self.finish_writes(is_deleted)).await.ok();
        }
        self.service.push.memory_bytes.fetch_sub(self.counted_bytes, Ordering::Relaxed);
        self.queue.close(is_deleted);
        self.send_events();
    }

    async fn finish_writes(&mut self, is_deleted: bool) {
        while let Some(result) = OptionFuture::from(self.appends.front_mut().map(|(_, append)| append)).await {
            self.appended(result);
        }
        if let Some(stored) = OptionFuture::from(self.saving.as_mut()).await {
            self.saved(stored);
        }
        // The coordinator rejects this snapshot if a new leader has read the progress already.
        let snapshot = self.queue.last_snapshot(is_deleted);
        self.save(snapshot);
        if let Some(stored) = OptionFuture::from(self.saving.as_mut()).await {
            self.saved(stored);
        }
    }
}
