//! The task of a queue that this broker owns. It feeds the state machine, and does its I/O.

mod appends;

use std::borrow::Cow;
use std::collections::VecDeque;
use std::future::pending;
use std::ops::Range;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use amqp_routing::{Change, QueueDefinition, Storage, is_from_broker};
use futures::FutureExt;
use futures::future::{BoxFuture, OptionFuture};
use model::ErrorCode;
use node::LedPartition;
use push_queue::{Batch, DeadLetter, Drops, Envelope, Event, Queue, Snapshot, Stored};
use shard::Wait;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::time::{Instant, sleep, timeout};

use crate::lost_offsets;
use crate::push::dead_letters::Failed;
use crate::push::drops::DropReason;
use crate::push::log::{AppendError, OnFailure};
use crate::push::pool::Usage;
use crate::push::progress::StoredProgress;
use crate::push::reads::{Read, Reads};
use crate::push::temporary::Temporary;
use crate::push::{Input, Owned, RETRY_BACKOFF, dead_letters, routes};
use crate::service::Queues;

/// The maximum number of reads, and of inputs, before the task does its other work.
const MAX_READS: usize = 4;
const MAX_INPUTS: usize = 4096;

/// The pause between checks of a full disk.
const FAILURE_BACKOFF_MS: i64 = 500;

/// The longest sleep. Deadlines are on the wall clock, which may be set meanwhile.
const MAX_SLEEP_MS: i64 = 60_000;

/// The maximum time that an ending task waits for its writes.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// The room for dead letters that a queue has even if others have exhausted the pool.
const MIN_LETTER_BYTES: usize = 64 << 10;

struct Owner {
    service: Arc<Queues>,
    definition: Arc<QueueDefinition>,
    /// The last version of the cluster image in which the definition was looked up.
    image_version: u64,
    owned: Arc<Owned>,
    queue: Queue,
    messages: Backing,
    reads: Reads,
    /// The size of the queue's cache.
    cache: Usage,
    /// The size of its dead letters in memory.
    letters: Usage,
    appends: VecDeque<(Batch, BoxFuture<'static, Result<i64, AppendError>>)>,
    /// The write of a snapshot. `None` as its result means that another leader has taken over.
    saving: Option<BoxFuture<'static, Option<StoredProgress>>>,
    /// The attempt to store dead letters. It has `failed_letters` meanwhile.
    forwarding: Option<BoxFuture<'static, (Vec<DeadLetter>, Failed)>>,
    /// The number of letters in the last such attempt.
    attempted_letters: usize,
    failed_letters: Failed,
    /// True if the last finished attempt has left letters that wait.
    has_waiting_letters: bool,
    /// The time at which something that has failed is tried again.
    retry_ms: Option<i64>,
    /// The time of the last warning about rejected messages.
    warned: Option<Instant>,
    must_end: bool,
}

/// The place of a queue's messages.
enum Backing {
    Log(Log),
    Temporary(Temporary),
    /// Another leader has taken over, so nothing more may be written.
    Lost,
}

impl Backing {
    fn log(&self) -> Option<&Log> {
        if let Backing::Log(log) = self { Some(log) } else { None }
    }

    fn read(&self, service: &Arc<Queues>, offsets: Range<i64>, on_failure: OnFailure) -> Read {
        match self {
            Backing::Log(log) => service.read_messages(&log.led, offsets, on_failure),
            Backing::Temporary(temporary) => temporary.read(service, offsets),
            Backing::Lost => pending().boxed(),
        }
    }
}

struct Log {
    led: LedPartition,
    changes: Wait,
    progress: StoredProgress,
}

impl Log {
    /// Returns true if the log's last epoch is not stored yet. Once it is the leader's own, the log need not be locked.
    fn has_new_epoch(&self) -> bool {
        let stored = self.progress.state.log_epoch;
        stored != Some(self.led.leader_epoch) && stored != lost_offsets::log_epoch(&self.led)
    }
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
        let (queue, messages) = match definition.partition() {
            None => (
                Queue::temporary(options, service.env.stable_clock.now_ms()),
                Backing::Temporary(Temporary::new(&service)),
            ),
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
                let now_ms = service.env.stable_clock.now_ms();
                let state = Stored {
                    id: definition.id,
                    created_ms: stored.state.created_ms,
                    progress,
                    horizon,
                    log_end: led.log.log_end(),
                    known_end: stored.known_end,
                    is_from_gateway: is_from_broker,
                };
                let queue = Queue::stored(options, state, gateways, now_ms);
                owned.stored_start.store(stored.state.start_offset.max(0), Ordering::Relaxed);
                (queue, Backing::Log(Log { led, changes, progress: stored }))
            }
        };
        Some(Owner {
            cache: service.push.outgoing.join(),
            letters: service.push.dead_letters.join(),
            service,
            definition,
            image_version: 0,
            owned,
            queue,
            messages,
            reads: Reads::default(),
            appends: VecDeque::new(),
            saving: None,
            forwarding: None,
            attempted_letters: 0,
            failed_letters: Failed::default(),
            has_waiting_letters: false,
            retry_ms: None,
            warned: None,
            must_end: false,
        })
    }

    async fn serve(&mut self, inputs: &mut UnboundedReceiver<Input>) {
        let mut timer = pin!(sleep(Duration::ZERO));
        let mut timer_ms = None;
        let mut received = Vec::new();
        loop {
            let now_ms = self.service.env.stable_clock.now_ms();
            self.update_definition(now_ms);
            // The next owner trusts holds only up to the stored epoch. This also lets tools find the group of a new queue.
            if self.messages.log().is_some_and(Log::has_new_epoch) {
                self.queue.request_snapshot();
            }
            received.drain(..).for_each(|input| self.take(input, now_ms));
            received.shrink_to(64);
            if self.must_end || self.messages.log().is_some_and(|log| !log.led.holds(&self.service)) {
                return;
            }
            let has_more = self.work(now_ms).await;
            if self.queue.must_be_deleted() || self.must_end {
                return;
            }
            self.send_events();
            let step_ms = self.queue.next_step_ms().filter(|_| self.retry_ms.is_none() && !self.reads.is_waiting());
            let due_ms = [step_ms, self.queue.next_snapshot_ms(), self.retry_ms, self.failed_letters.retry_ms]
                .into_iter()
                .flatten()
                .min();
            if let Some(due_ms) = due_ms.filter(|due_ms| timer_ms.is_none_or(|armed_ms| *due_ms < armed_ms)) {
                let wait_ms = due_ms.saturating_sub(now_ms).clamp(1, MAX_SLEEP_MS);
                timer.as_mut().reset(Instant::now() + Duration::from_millis(wait_ms.unsigned_abs()));
                timer_ms = Some(due_ms);
            }
            let changes = self.messages.log().filter(|_| self.appends.is_empty()).map(|log| log.changes.changed());
            tokio::select! {
                biased;
                Some(result) = OptionFuture::from(self.appends.front_mut().map(|(_, append)| append)) => self.appended(result),
                Some(stored) = OptionFuture::from(self.saving.as_mut()) => self.saved(stored),
                Some((letters, failed)) = OptionFuture::from(self.forwarding.as_mut()) => {
                    (self.forwarding, self.failed_letters) = (None, failed);
                    self.queue.forwarded(&letters);
                    self.has_waiting_letters = self.failed_letters.count() > 0;
                    self.queue.take_back_letters(&std::mem::take(&mut self.failed_letters.returned));
                }
                Some(read) = self.reads.next() => self.reads.complete(&mut self.queue, read, self.service.env.stable_clock.now_ms()),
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
            Input::ListLeases(max, reply) => drop(reply.send(self.queue.leases().take(max).collect())),
            Input::Unseen(receipt) => self.queue.note_unseen(receipt),
            Input::Check => self.must_end |= !self.exists(),
            Input::Stop => self.must_end = true,
        }
    }

    fn update_definition(&mut self, now_ms: i64) {
        let image = self.service.image();
        if std::mem::replace(&mut self.image_version, image.version()) != image.version()
            && let Some(definition) = image.topology().queue_by_id(self.definition.id)
        {
            self.definition = match image.topology().with_policy(definition) {
                Cow::Borrowed(_) => definition.clone(),
                Cow::Owned(with_policy) => Arc::new(with_policy),
            };
            self.queue.set_options(routes::options_of(&self.service, &image, &self.definition), now_ms);
        }
    }

    fn exists(&self) -> bool {
        self.service.image().topology().queue_by_id(self.definition.id).is_some()
    }

    /// Does the work that is possible now. Returns true if there is more.
    async fn work(&mut self, now_ms: i64) -> bool {
        self.retry_ms.take_if(|retry_ms| !(now_ms + 1..=now_ms + FAILURE_BACKOFF_MS).contains(retry_ms));
        self.limit_letters();
        let has_more = match self.messages {
            Backing::Temporary(_) => self.work_in_memory(now_ms).await,
            _ => self.work_on_log(now_ms).await,
        };
        self.reads.probe(&self.queue, |offsets| self.messages.read(&self.service, offsets, OnFailure::GiveUp));
        if self.forwarding.is_none() {
            let letters = if self.failed_letters.is_full() { Vec::new() } else { self.queue.take_dead_letters() };
            if !letters.is_empty() || self.failed_letters.is_due(now_ms) {
                let service = self.service.clone();
                let failed = std::mem::take(&mut self.failed_letters);
                self.attempted_letters = letters.len() + failed.count();
                self.forwarding =
                    Some(dead_letters::forward(service, self.definition.clone(), letters, failed).boxed());
            }
        }
        if let Some(snapshot) = self.queue.take_snapshot(now_ms) {
            self.save(snapshot);
        }
        if self.cache.is_exhausted() {
            self.queue.trim_cache();
        }
        self.cache.set(self.queue.cache_bytes());
        self.limit_letters();
        self.count_drops();
        self.owned.meter.lock().get_or_insert_default().update(self.queue.stats(), now_ms);
        has_more
    }

    /// Reports the size of the queue's dead letters to their pool, and gives the queue its share of the rest.
    fn limit_letters(&mut self) {
        let held = self.queue.letter_bytes();
        self.letters.set(held);
        let max_bytes = (held + self.letters.free_share()).max(MIN_LETTER_BYTES);
        // Publishers wait only for a destination that takes the letters. Meanwhile, the limit of their input bounds the excess.
        self.queue.limit_letters(max_bytes, !self.has_waiting_letters && !self.letters.is_far_exceeded());
    }

    /// Lets the queue deliver its messages. Returns true if it has stopped early, to let other work run.
    fn step(&mut self, now_ms: i64) -> bool {
        for _ in 0..MAX_READS {
            let Some(offsets) = self.queue.step(now_ms) else {
                self.reads.cancel();
                return false;
            };
            // Once the order is lost, waiting for a repair has no benefit.
            let on_failure = if self.queue.next_unreadable(0).is_some() { OnFailure::GiveUp } else { OnFailure::Retry };
            let from = offsets.start;
            let read = || self.messages.read(&self.service, offsets, on_failure);
            if !self.reads.load(&mut self.queue, from, read, now_ms) {
                return false;
            }
            if self.messages.log().is_some_and(|log| !log.led.has_lease(&self.service)) {
                break;
            }
        }
        true
    }

    fn count_drops(&mut self) {
        let Drops { discarded, deleted } = self.queue.take_drops();
        let count = |reason, count| self.service.push.drops.count(&self.definition.name, reason, count);
        discarded.into_iter().for_each(|(reason, number)| count(DropReason::Discarded(reason), number));
        if deleted > 0 {
            count(DropReason::Deleted, deleted);
        }
    }

    async fn work_in_memory(&mut self, now_ms: i64) -> bool {
        loop {
            let has_more = self.step(now_ms);
            if !self.append_in_memory(now_ms).await {
                return has_more;
            }
        }
    }

    async fn work_on_log(&mut self, now_ms: i64) -> bool {
        let Some(Log { led, .. }) = self.messages.log() else { return false };
        // Without the lease, another leader may be delivering the same messages.
        if !led.has_lease(&self.service) {
            self.retry_ms = Some(now_ms + RETRY_BACKOFF.as_millis() as i64);
            return false;
        }
        if self.appends.is_empty() {
            self.queue.set_log_end(led.log.log_end(), now_ms); // otherwise their messages would count twice
        }
        if led.has_transactions() {
            self.queue.set_last_stable(led.last_stable());
        }
        self.queue.set_log_start(led.log.log_start());
        let has_more = self.step(now_ms);
        self.append(now_ms).await;
        has_more
    }

    fn save(&mut self, snapshot: Snapshot) {
        let Some(Log { led, progress, .. }) = self.messages.log() else { return };
        let (service, led, progress) = (self.service.clone(), led.clone(), progress.clone());
        let write = async move {
            let (log_epoch, now_ms) = (lost_offsets::log_epoch(&led), service.env.clock.now_ms());
            loop {
                match progress.write(&service, &snapshot, log_epoch, now_ms).await {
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
        match (stored, &mut self.messages) {
            (Some(stored), Backing::Log(log)) => {
                self.owned.stored_start.store(stored.state.start_offset, Ordering::Relaxed);
                log.progress = stored;
                self.queue.saved();
            }
            // The stored blocks now differ from those in memory.
            _ => (self.messages, self.must_end) = (Backing::Lost, true),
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
            let id = self.definition.id;
            if self.queue.is_closed() && !self.service.controller.decide_deletion(id).await.unwrap_or(false) {
                break; // the next task opens the queue, or tries again
            }
            let is_needed = self.service.is_topic_needed(&self.definition);
            let change = if is_needed { Change::KeepTopic(id) } else { Change::DeleteQueues(vec![id]) };
            if self.service.apply_change(change, None).await.is_err() {
                sleep(RETRY_BACKOFF).await;
            }
            self.update_definition(self.service.env.stable_clock.now_ms());
        }
        let is_deleted = !self.exists();
        if is_deleted {
            // No later owner will forward these.
            let service = self.service.clone();
            let queue = self.definition.clone();
            let letters = self.queue.take_dead_letters();
            let running = OptionFuture::from(self.forwarding.take());
            let failed = std::mem::take(&mut self.failed_letters);
            let failed = running.map(|result| result.map_or(failed, |(_, failed)| failed));
            let memory = std::mem::replace(&mut self.letters, service.push.dead_letters.join());
            model::spawn(dead_letters::forward_last(service, queue, letters, failed, self.attempted_letters, memory));
        }
        if !(is_deleted && matches!(self.definition.storage, Storage::Topic { is_owned: true, .. })) {
            timeout(CLOSE_TIMEOUT, self.finish_writes(is_deleted)).await.ok();
        }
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
