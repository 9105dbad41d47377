//! Delivers records to a member of a share group. If none are available, waits for records until the deadline.

use std::sync::Arc;

use futures::future::{join_all, pending, try_join_all};
use model::{ErrorCode, PartitionId};
use node::Stop;
use partitions::{WaitedFor, WorkerKey};
use share::Acquirer;
use tokio::time::{Instant, timeout_at};

use crate::service::Queues;
use crate::shares::acquire::Taken;
use crate::shares::partition::SharePartition;
use crate::shares::sessions::Member;
use crate::shares::settings::ShareSettings;
use crate::shares::workers::Worker;

/// A member's request for records.
pub struct ShareFetch {
    /// The partitions, in the order in which to read them.
    pub partitions: Vec<PartitionId>,
    /// The limit for the size of all records. The first batch may be larger.
    pub max_bytes: usize,
    /// The size for which a member of a share group waits until the deadline, before it locks any record.
    pub min_bytes: usize,
    /// The limit for the number of records.
    pub max_records: i64,
    /// True if the member gets all records of a batch, even if they are more than `max_records`.
    pub whole_batches: bool,
    /// The end of the wait for records.
    pub deadline: Instant,
    /// The client behind the member.
    pub worker: Worker,
    /// The signal that the member has closed the connection. `None` if the caller watches the connection itself.
    pub disconnected: Option<Arc<Stop>>,
}

impl ShareFetch {
    /// Returns when the member has closed the connection.
    pub(super) async fn disconnects(&self) {
        match &self.disconnected {
            Some(signal) => signal.requested().await,
            None => pending().await,
        }
    }
}

type Opened = Vec<(PartitionId, Result<Arc<SharePartition>, ErrorCode>)>;

impl Queues {
    /// Returns as soon as there are records for a member or a partition has an error, and otherwise at the deadline.
    pub(crate) async fn share_fetch(
        self: &Arc<Self>,
        member: &Member,
        settings: &ShareSettings,
        fetch: &ShareFetch,
        worker: WorkerKey,
    ) -> Vec<(PartitionId, Result<Taken, ErrorCode>)> {
        let mut waited = WaitedFor(Vec::new());
        let is_gone = || fetch.disconnected.as_ref().is_some_and(|signal| signal.is_requested());
        loop {
            if is_gone() {
                return Vec::new(); // nobody would get the records
            }
            // Look the partitions up again in each round, because their leaders may have changed.
            let opened = join_all(
                fetch
                    .partitions
                    .iter()
                    .map(|&id| async move { (id, self.share_partition(&member.group, id, settings).await) }),
            );
            let opened: Opened = opened.await;
            let partitions: Vec<Arc<SharePartition>> =
                opened.iter().filter_map(|(_, opened)| opened.clone().ok()).collect();
            partitions.iter().for_each(|partition| partition.turns.note_look());
            let taken = self.acquire_from_all(member, settings, fetch, worker, opened).await;
            waited.end_after_looking_at(&partitions);
            let has_error = taken.iter().any(|(_, taken)| taken.is_err());
            let has_some = taken.iter().flat_map(|(_, taken)| taken).any(|taken| !taken.acquired.is_empty());
            let takes_none = fetch.max_records <= 0 || fetch.max_bytes == 0;
            if has_error || has_some || takes_none || Instant::now() >= fetch.deadline {
                let now = self.shares.now();
                // This member stops waiting. Wake another member to take the remaining records, and to watch for the
                // next delayed record that becomes due.
                let others = partitions.iter().filter(|partition| {
                    partition.flight().records.has_later() || (has_some && partition.has_free_records(now, settings))
                });
                others.for_each(|partition| partition.turns.pass_on());
                return taken;
            }
            waited = WaitedFor(partitions);
            tokio::select! {
                biased;
                () = fetch.disconnects() => {}
                _ = timeout_at(fetch.deadline, waited.changed(worker, |it| self.shares.next_expiry(it))) => {}
            }
        }
    }

    /// Waits for a worker's turn to take records, without taking them. This broker must lead the partitions.
    pub(crate) async fn wait_for_turn(
        self: &Arc<Self>,
        group: &Arc<str>,
        partitions: &[PartitionId],
        worker: WorkerKey,
        deadline: Instant,
    ) -> Result<(), ErrorCode> {
        let settings = self.shares.settings_of(self, group);
        let opened = try_join_all(partitions.iter().map(|&id| self.share_partition(group, id, &settings))).await?;
        let mut waited = WaitedFor(opened);
        loop {
            let now = self.shares.now();
            let is_promised =
                waited.0.iter().filter(|it| it.has_free_records(now, &settings) && it.turns.promise()).count() > 0;
            if is_promised || Instant::now() >= deadline {
                // Another worker must watch for delayed records. But one that woke now would take the promised record,
                // so this worker's next request wakes it.
                waited.0.retain(|it| !is_promised && it.flight().records.has_later());
                return Ok(());
            }
            timeout_at(deadline, waited.changed(worker, |it| self.shares.next_expiry(it))).await.ok();
        }
    }

    async fn acquire_from_all(
        self: &Arc<Self>,
        member: &Member,
        settings: &ShareSettings,
        fetch: &ShareFetch,
        worker: WorkerKey,
        opened: Opened,
    ) -> Vec<(PartitionId, Result<Taken, ErrorCode>)> {
        let mut acquirer = Acquirer {
            member: member.id.clone(),
            now: self.shares.now(),
            limits: settings.limits,
            remaining: fetch.max_records,
            has_some: false,
        };
        let mut max_bytes = fetch.max_bytes;
        let mut all = Vec::with_capacity(opened.len());
        for (id, opened) in opened {
            let taken = match opened {
                Ok(partition) if acquirer.remaining > 0 && max_bytes > 0 => {
                    let (after, taken) =
                        partition.acquire(self, acquirer, max_bytes, fetch.whole_batches, settings).await;
                    acquirer = after;
                    if taken.as_ref().is_ok_and(|taken| !taken.acquired.is_empty()) {
                        partition.turns.note_turn(worker);
                    }
                    taken
                }
                Ok(_) => Ok(Taken::default()),
                Err(error) => Err(error),
            };
            if let Ok(taken) = &taken {
                max_bytes = max_bytes.saturating_sub(taken.bytes());
            }
            all.push((id, taken));
        }
        if acquirer.has_some {
            self.shares.workers.note(member, &fetch.worker);
        }
        all
    }
}
