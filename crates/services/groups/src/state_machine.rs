//! The state machine of one group coordinator. The coordinator's task shares it with the connections that receive
//! heartbeats.

use std::sync::Once;
use std::time::Duration;

use config::BrokerConfig;
use coordinator::{Assignor, Config, ConsumerConfig, Context, Effects, Groups, Migration};
use model::Mutex;
use node::{LedPartition, Node};
use tokio::time::Instant;

use crate::cluster::ClusterView;
use crate::deletions::Deletions;

/// The maximum tolerated difference between a coordinator's clock and the broker's.
const MAX_CLOCK_ERROR_MS: u64 = 60_000;

/// A running coordinator's state machine, behind a lock. Each caller runs one non-blocking step on it.
///
/// Heartbeats run their step directly on the connection's task, bypassing the coordinator's queue. On a broker with
/// many groups, most requests are heartbeats, and they produce no `Effects`. The queue would only add two thread
/// wake-ups to each.
pub(crate) struct StateMachine {
    pub(crate) partition: LedPartition,
    pub(crate) deletions: Deletions,
    timeline: Timeline,
    /// `None` once the leadership has ended.
    groups: Mutex<Option<Groups>>,
    /// Makes the first step load the groups that are stored in the partition.
    load: Once,
}

impl StateMachine {
    pub(crate) fn new(node: &Node, partition: LedPartition) -> Self {
        let timeline = Timeline { start_ms: node.env.stable_clock.now_ms(), start: Instant::now() };
        let config = node.config();
        let groups = Groups::new(classic_config(&config), consumer_config(&config), node.env.random.clone());
        StateMachine {
            partition,
            deletions: Deletions::default(),
            timeline,
            groups: Mutex::new(Some(groups)),
            load: Once::new(),
        }
    }

    /// Locks the state machine, and calls `step` with it and the current time. Returns `None` if the leadership has
    /// ended, or if `step` returns `None`.
    pub(crate) fn enter<R>(&self, node: &Node, step: impl FnOnce(&mut Groups, i64) -> Option<R>) -> Option<R> {
        let mut groups = self.groups.lock();
        let groups = groups.as_mut()?;
        let now_ms = self.timeline.now_ms();
        self.load.call_once(|| {
            if let Some(store) = self.partition.groups() {
                groups.load_all(Context { now_ms, store: &store, cluster: &ClusterView::now(node) });
            }
        });
        step(groups, now_ms)
    }

    /// Like `enter`, but also gives `step` the replicated group store and the cluster's metadata. Returns `None` once
    /// the leadership has ended, or if the partition has no group store.
    pub(crate) fn consult<R>(&self, node: &Node, step: impl FnOnce(&mut Groups, Context<'_>) -> R) -> Option<R> {
        self.enter(node, |groups, now_ms| {
            let store = self.partition.groups()?;
            Some(step(groups, Context { now_ms, store: &store, cluster: &ClusterView::now(node) }))
        })
    }

    /// Returns false if the wall clock has jumped since this coordinator started. The coordinator's own clock is then
    /// wrong and must not expire offsets, so a new coordinator takes over, as after a failover.
    pub(crate) fn is_on_time(&self, node: &Node) -> bool {
        self.timeline.now_ms().abs_diff(node.env.stable_clock.now_ms()) <= MAX_CLOCK_ERROR_MS
    }

    /// Returns false once the leadership has ended.
    pub(crate) fn is_leading(&self) -> bool {
        self.groups.lock().is_some()
    }

    /// Ends the leadership. The effects are the replies to all waiting requests.
    pub(crate) fn end(&self) -> Effects {
        self.groups.lock().take().map(|mut groups| groups.unload()).unwrap_or_default()
    }

    /// Returns the time of the next timeout.
    pub(crate) fn next_deadline(&self, node: &Node) -> Option<Instant> {
        self.enter(node, |groups, _| groups.next_deadline()).map(|at_ms| self.timeline.instant(at_ms))
    }
}

/// A clock that never jumps: the wall clock at the start, plus the time since then.
struct Timeline {
    start_ms: i64,
    start: Instant,
}

impl Timeline {
    fn now_ms(&self) -> i64 {
        self.start_ms + i64::try_from(self.start.elapsed().as_millis()).unwrap_or(i64::MAX / 2)
    }

    fn instant(&self, at_ms: i64) -> Instant {
        self.start + Duration::from_millis(u64::try_from(at_ms - self.start_ms).unwrap_or(0))
    }
}

fn classic_config(config: &BrokerConfig) -> Config {
    Config {
        min_session_timeout_ms: config.group_min_session_timeout_ms(),
        max_session_timeout_ms: config.group_max_session_timeout_ms(),
        initial_rebalance_delay_ms: config.group_initial_rebalance_delay_ms(),
        max_size: usize::try_from(config.group_max_size()).unwrap_or(usize::MAX),
        offset_metadata_max_chars: usize::try_from(config.offset_metadata_max_bytes()).unwrap_or(0),
        offsets_retention_ms: i64::from(config.offsets_retention_minutes()) * 60_000,
    }
}

fn consumer_config(config: &BrokerConfig) -> ConsumerConfig {
    let defaults = ConsumerConfig::default();
    let text = |name: &str| config.value(name).unwrap_or_default();
    let assignors = text("group.consumer.assignors").split(',').map(str::trim);
    let assignors: Vec<Assignor> = assignors.filter_map(Assignor::from_name).collect();
    ConsumerConfig {
        max_size: usize::try_from(config.group_consumer_max_size()).unwrap_or(usize::MAX),
        share_max_size: usize::try_from(config.group_share_max_size()).unwrap_or(usize::MAX),
        streams_max_size: usize::try_from(config.group_streams_max_size()).unwrap_or(usize::MAX),
        assignors: if assignors.is_empty() { defaults.assignors } else { assignors },
        migration: Migration::from_name(text("group.consumer.migration.policy")).unwrap_or(defaults.migration),
    }
}
