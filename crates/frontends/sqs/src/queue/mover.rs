//! Runs a move task, with the permissions of the client that has started it. Each message is stored at its destination before
//! it leaves the source.

use std::time::Duration;

use amqp_routing::{History, Name, resent, transfer_id};
use push_queue::{LeaseAction, Leased, QueueId};
use queues::{Poll, Routed, Traffic};
use tokio::time::{Instant, sleep, sleep_until};

use super::Queue;
use super::task::{Status, Task};
use crate::context::Context;
use crate::error::{Kind, Result};

/// The number of messages that are moved at a time, and the length of their leases.
const STEP_MESSAGES: u64 = 100;
const LEASE_MS: i64 = 60_000;

/// The wait for messages that other receivers have, or that are behind theirs in a group.
const WAIT_MS: i64 = 1000;

/// The interval of the reports. Each is a write of the controller.
const REPORT_INTERVAL_MS: i64 = 2000;

/// The pause of a task that is far over its user's quota.
const QUOTA_BACKOFF: Duration = Duration::from_secs(1);

struct Mover {
    context: Context,
    source: Name,
    task: Task,
}

/// Runs a task until it has ended, or the broker stops.
pub(super) async fn run(context: Context, source: Name, task: Task) {
    let broker = context.broker.clone();
    let mut mover = Mover { context, source, task };
    tokio::select! {
        biased;
        () = broker.stop.requested() => {}
        result = mover.run() => if let Err(error) = result {
            tracing::warn!(queue = %mover.source, reason = error.message, "a move task has ended without a report");
        }
    }
}

impl Mover {
    async fn run(&mut self) -> Result<()> {
        while self.task.is_active() {
            match self.step().await {
                Ok(()) => {}
                Err(error) if error.kind == Kind::RequestThrottled => sleep(QUOTA_BACKOFF).await,
                Err(error) => self.task.fail(error.message),
            }
            while let Err(error) = self.report().await {
                if error.kind != Kind::ConcurrentAccess {
                    return Err(error);
                }
            }
        }
        Ok(())
    }

    /// Moves some messages. Those that arrive after the start stay, because they may have failed again.
    async fn step(&mut self) -> Result<()> {
        let begun = Instant::now();
        self.context = self.context.reopen().await?;
        self.context.queues.wait_for_quota(Traffic::Sent).await?;
        let rate = self.task.rate.map(i64::unsigned_abs);
        let max_messages =
            (self.task.to_move - self.task.moved).min(rate.unwrap_or(u64::MAX)).min(STEP_MESSAGES) as usize;
        let from = self.context.queues.find_readable(&self.source)?;
        let poll = Poll { max_messages, duration_ms: LEASE_MS, wait_ms: WAIT_MS, attempt: None };
        let leased = if max_messages == 0 { Vec::new() } else { self.context.queues.lease(&from, poll).await? };
        if leased.is_empty() {
            if max_messages == 0 || self.context.queues.describe(from.queue()).await?.ready == 0 {
                self.task.status = Status::Completed;
            }
            return Ok(());
        }
        let routed = leased.iter().map(|leased| Ok(((), self.route(from.queue().id(), leased)?))).collect();
        let results = self.context.store(routed).await;
        self.task.moved += results.iter().flatten().count() as u64;
        let actions =
            results.iter().map(|result| if result.is_ok() { LeaseAction::Finish } else { LeaseAction::Renew(0) });
        self.context.queues.change_leases(&from, leased.iter().map(|it| it.receipt).zip(actions).collect()).await?;
        results.into_iter().try_for_each(|result| result.map(drop))?;
        if let Some(rate) = rate {
            sleep_until(begun + Duration::from_millis(1000 * leased.len() as u64 / rate)).await;
        }
        Ok(())
    }

    fn route(&self, from: QueueId, Leased { message, receipt, first_leased_ms, .. }: &Leased) -> Result<Routed> {
        let queues = &self.context.queues;
        let destination = self.task.destination.as_deref().or(History::of(message).source);
        let destination =
            destination.ok_or_else(|| Kind::UnsupportedOperation.because("CouldNotDetermineMessageSource"))?;
        let id = transfer_id(from, receipt.offset, *first_leased_ms);
        Ok(queues.route_to(&self.source.sibling(destination), &resent(message, Some(&id), queues.now_ms()))?)
    }

    /// Notices a cancellation, and stores the progress if that is due.
    async fn report(&mut self) -> Result<()> {
        let source = Queue::find(&self.context, &self.source)?;
        let stored = source.active_task(&self.context, &self.task.handle);
        let stored = stored.ok_or_else(|| Kind::ResourceNotFoundException.because("it was silent for too long"))?;
        if stored.status == Status::Cancelling && self.task.is_active() {
            self.task.status = Status::Cancelled;
        }
        self.task.reported_ms = self.context.queues.now_ms();
        if self.task.is_active() && self.task.reported_ms - stored.reported_ms < REPORT_INTERVAL_MS {
            return Ok(());
        }
        source.save_task(&self.context, &self.task).await
    }
}
