//! Describes a share group: asks the leaders of its partitions how many records are in each state, and which members
//! hold locks.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use config::group_values_out_of_bounds;
use controller::Resource;
use disk::ChunkReader;
use futures::future::join_all;
use log::ReadRange;
use model::PartitionId;
use node::{PeerRequest, kinds};
use peer::BoxFuture;
use push_queue::{QueueId, RunningLease};
use record::{BatchHeader, HEADER_BYTES};
use serde::{Deserialize, Serialize};
use shard::Partition;
use share::{InFlight, Lock, MAX_LATER, Now, ShareLimits};
use tokio::time::{Instant, timeout};

use crate::push::share_view::OwnedShare;
use crate::service::Queues;
use crate::shares::partition::SharePartition;
use crate::shares::sessions::Member;
use crate::shares::workers::Worker;

/// The maximum wait for another broker. Without a response, the result omits its partitions.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

/// The time that a request may spend reading ahead to find new delayed records. This leaves time to respond within the
/// timeout.
const LOOKING_TIME: Duration = Duration::from_secs(1);

/// The maximum number of locks that are listed for one partition, and for all partitions of a response. The locks of
/// the oldest records come first.
const MAX_LOCKS: usize = 100;
const MAX_LOCKS_IN_ANSWER: usize = 1_000;

/// The member and the client id that all leases show. A lease belongs to whoever has its receipt.
const LEASE_HOLDER: &str = "SQS";

/// Asks a leader for the records of a share group by their state, in partitions that it leads.
#[derive(Serialize, Deserialize)]
pub(crate) struct DescribeShares {
    group: String,
    partitions: Vec<PartitionId>,
}

impl PeerRequest for DescribeShares {
    const KIND: u8 = kinds::DESCRIBE_SHARES;
    type Service = Queues;
    type Response = Vec<Described>;
    fn answer(self, service: Arc<Queues>) -> BoxFuture<Vec<Described>> {
        Box::pin(async move { service.describe_here(self).await })
    }
}

/// The state of a share group in a partition. For metrics, this is sent to other brokers as an array without field
/// names, so the fields and their order must not change.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Described {
    /// The partition.
    pub partition: PartitionId,
    /// The end of the partition.
    pub end: i64,
    /// The number of records that are available, acquired, delayed, and waiting for their dead letter, in this order.
    count: [i64; 4],
    /// The timestamp of the first batch with an unfinished record that is due, or -1 if the group has no lag.
    oldest_ms: i64,
    /// A problem to report to the operator, such as the reason why records are blocked.
    pub problem: Option<String>,
    /// The records that members have locked, the oldest first. Earlier versions do not send this field, and metrics
    /// leave it empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub locks: Vec<DescribedLock>,
}

/// A range of consecutive records that one member has locked.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct DescribedLock {
    /// The first offset.
    pub first: i64,
    /// The last offset.
    pub last: i64,
    /// The number of this delivery.
    pub attempt: i16,
    /// The end of the lock, in milliseconds since 1970.
    pub until_ms: i64,
    /// The member id.
    pub member: String,
    /// The member's client.
    pub worker: Worker,
}

/// The records of a share group in one partition, by their state.
pub struct Counts {
    /// The records that wait for a member.
    pub ready: i64,
    /// The records that members have locked.
    pub acquired: i64,
    /// The records that are not due yet.
    pub delayed: i64,
    /// The records that wait for their dead letter.
    pub failed: i64,
    /// The timestamp of the first batch with an unfinished record that is due, or -1 if the group has no lag.
    pub oldest_ms: i64,
}

impl Described {
    /// Returns the records by their state.
    pub fn counts(&self) -> Counts {
        let [ready, acquired, delayed, failed] = self.count;
        Counts { ready, acquired, delayed, failed, oldest_ms: self.oldest_ms }
    }
}

impl Queues {
    /// Describes a group in some partitions. The group should already have a state in each of them, because this call
    /// would otherwise initialize one. Omits partitions whose leader does not respond.
    pub async fn describe_shares(
        self: &Arc<Self>,
        group: &str,
        partitions: impl Iterator<Item = PartitionId>,
    ) -> BTreeMap<PartitionId, Described> {
        let leaders = self.by_leader(partitions, |id| *id).led;
        let asked = leaders.into_iter().map(|(leader, partitions)| async move {
            let request = DescribeShares { group: group.to_owned(), partitions };
            let answer = timeout(ANSWER_TIMEOUT, request.send(self, leader)).await;
            answer.ok().and_then(Result::ok).unwrap_or_default()
        });
        let described = join_all(asked).await.into_iter().flatten();
        described.map(|described| (described.partition, described)).collect()
    }

    /// Describes the groups in the partitions that this broker leads. Omits groups that nobody has used since this
    /// broker became the leader.
    pub fn described_shares(&self) -> Vec<(String, Described)> {
        let known = self.shares.partitions.load();
        let describe = |known: &Arc<SharePartition>| {
            let settings = self.shares.settings_of(self, &known.key.group);
            known.look_ahead_once(self.shares.now(), &settings);
            (known.key.group.to_string(), known.describe(self.shares.now(), &settings.limits))
        };
        let queues = self.owned_shares(None).into_iter().filter_map(|queue| self.describe_queue(queue));
        known.values().filter(|known| known.partition.holds(self)).map(describe).chain(queues).collect()
    }

    /// Describes a push queue that this broker owns, with its leases as locks.
    async fn describe_push_queue(self: &Arc<Self>, queue: QueueId) -> Option<Described> {
        let owned = self.owned_shares(Some(queue)).pop()?;
        let service = self.clone();
        let (_, described) = self.env.blocking(move || service.describe_queue(owned)).await?;
        let lock = |RunningLease { offset, deliveries, until_ms }| DescribedLock {
            first: offset,
            last: offset,
            attempt: deliveries.try_into().unwrap_or(i16::MAX),
            until_ms,
            member: LEASE_HOLDER.to_owned(),
            worker: Worker { client_id: LEASE_HOLDER.to_owned(), host: String::new() },
        };
        Some(Described { locks: self.leases_of(queue, MAX_LOCKS).await?.into_iter().map(lock).collect(), ..described })
    }

    /// Describes an AMQP queue as a share group. May wait for the disk.
    fn describe_queue(&self, OwnedShare { group, partition, start, stats }: OwnedShare) -> Option<(String, Described)> {
        let led = self.led_at(partition).ok()?;
        let count = [stats.ready, stats.held, stats.delayed, stats.dead].map(u64::cast_signed);
        let oldest_ms = if count != [0; 4] { timestamp_at(&led, start).unwrap_or(-1) } else { -1 };
        Some((
            group,
            Described { partition, end: led.log.log_end(), count, oldest_ms, problem: None, locks: Vec::new() },
        ))
    }

    /// Saves what [`Queues::described_shares`] has found out about delayed and deleted records.
    pub async fn save_delayed_records(self: &Arc<Self>) {
        for partition in self.shares.partitions.load().values() {
            partition.handle_failures(self);
            partition.save_many_changes(self).await;
        }
    }

    async fn describe_here(self: &Arc<Self>, request: DescribeShares) -> Vec<Described> {
        if let Some((queue, _)) = self.queue_of_group(&request.group) {
            return self.describe_push_queue(queue).await.into_iter().collect();
        }
        let group: Arc<str> = request.group.into();
        let settings = self.shares.settings_of(self, &group);
        let out_of_bounds = self.image().settings(&Resource::Group(group.to_string())).and_then(|own| {
            let problems = group_values_out_of_bounds(own, &self.config());
            (!problems.is_empty()).then(|| problems.join("; "))
        });
        let mut all = Vec::with_capacity(request.partitions.len());
        let deadline = Instant::now() + LOOKING_TIME;
        let mut locks_left = MAX_LOCKS_IN_ANSWER;
        for id in request.partitions {
            // Boxed, because the compiler limits how deeply futures may be nested.
            if let Ok(partition) = Box::pin(self.share_partition(&group, id, &settings)).await {
                Box::pin(partition.look_ahead(self, &settings, deadline)).await;
                let locks = partition.flight().records.locks(MAX_LOCKS.min(locks_left));
                locks_left -= locks.len();
                let this = partition.clone();
                let (now, limits) = (self.shares.now(), settings.limits);
                partition.flight().records.forget_before(partition.partition.log.log_start());
                partition.handle_failures(self);
                let mut described = self.env.blocking(move || this.describe(now, &limits)).await;
                let first = partition.first_unfinished();
                let corrupt = partition.partition.log.corrupt_ranges().into_iter().filter(|it| it.end > first);
                let failed = self.partitions.failed_reads.offset_in(id).filter(|offset| *offset >= first);
                let unreadable = corrupt.map(|it| it.start.max(first)).chain(failed).min();
                let unreadable = unreadable
                    .map(|at| format!("the record at offset {at} can't be read; see `tidelog cluster status`"));
                described.problem = unreadable.or(described.problem).or_else(|| out_of_bounds.clone());
                described.locks = self.described_locks(&group, locks);
                all.push(described);
            }
        }
        all
    }

    fn described_locks(&self, group: &Arc<str>, locks: Vec<Lock>) -> Vec<DescribedLock> {
        let now = self.shares.now();
        let described = |Lock { records, member, until_ms }| DescribedLock {
            first: records.first,
            last: records.last,
            attempt: records.deliveries,
            until_ms: until_ms - now.steady_ms + now.wall_ms,
            worker: self.shares.workers.get(&Member { group: group.clone(), id: Arc::clone(&member) }),
            member: member.to_string(),
        };
        locks.into_iter().map(described).collect()
    }
}

/// Returns the timestamp of the first batch that ends at or after an offset. May wait for the disk.
fn timestamp_at(Partition { log, .. }: &Partition, offset: i64) -> Option<i64> {
    let from = offset.max(log.log_start());
    let first = log.fetch(&ReadRange { from, to: i64::MAX, max_bytes: 1, min_one_batch: true, may_wait: true }).ok()?;
    Some(BatchHeader::copy_of(ChunkReader::new(first.chunks.first()?).get(0, HEADER_BYTES).ok()?)?.base_timestamp())
}

fn delay_problem(records: &InFlight, limits: &ShareLimits) -> Option<String> {
    let effect = match records.count_passed_over() {
        _ if records.is_later_full(limits) => "others wait behind them".to_owned(),
        passed_over => format!("{} more may be delivered late", passed_over?),
    };
    Some(format!("{MAX_LATER} records of a partition are delayed, and {effect}: add partitions"))
}

impl SharePartition {
    fn describe(&self, now: Now, limits: &ShareLimits) -> Described {
        let log = &self.partition.log;
        let end = log.log_end();
        let (mut count, start, next, delay_problem, is_stalled) = {
            let records = &mut self.flight().records;
            records.forget_before(log.log_start()); // retention or DeleteRecords has removed them
            let is_stalled =
                records.end() < end && !records.has_free_slot(limits) && !records.may_have_deliverable(limits);
            (records.count(now), records.first_due(), records.end(), delay_problem(records, limits), is_stalled)
        };
        count[0] += (end - next).max(0); // records that nobody has asked for yet are available
        let oldest_ms = if start < end { timestamp_at(&self.partition, start).unwrap_or(-1) } else { -1 };
        let problem = self.dead_letter_problem.lock().clone();
        let problem = problem.map(|reason| format!("dead letters can't be written: {reason}"));
        let problem = problem.or(delay_problem);
        let no_slot = || {
            let setting = "share.partition.max.record.locks";
            let held = count[1];
            let blocked = count[0] - (end - next);
            format!(
                "all slots of a partition are taken, by {held} held records and {blocked} that wait for their keys: raise {setting}"
            )
        };
        let problem = problem.or_else(|| self.dropped.lock().deletion_problem()).or_else(|| is_stalled.then(no_slot));
        Described { partition: self.key.partition, end, count, oldest_ms, problem, locks: Vec::new() }
    }
}
