//! A partition as the whole broker sees it: the shard's state machine writes to it, fetches read from it.

use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::sync::{Arc, MutexGuard};

use coordinator::{GroupStore, TransactionStore};
use internal_topic::RecordStore;
use log::{AbortedTransaction, PartitionLog};
use model::{Mutex, PartitionId, RaftGroupId, TopicName};
use serde::{Deserialize, Serialize};
use share::ShareStore;

use crate::entry::PartitionSettings;
use crate::transactions::Transactions;
use crate::waiters::Waiters;

/// The base from which a partition's leader epoch is computed: the epoch grows with the shard's term. Manifests store
/// the field's name, so it can't change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EpochBase {
    /// The leader epoch in the shard's first term.
    pub epoch: i32,
}

impl EpochBase {
    /// Returns the leader epoch in `term`.
    pub fn in_term(self, term: u64) -> i32 {
        model::leader_epoch(self.epoch, term)
    }

    /// Returns the base with which the leader epoch in `term` is `epoch + 1`.
    pub(crate) fn after(epoch: i32, term: u64) -> Self {
        let so_far = model::leader_epoch(0, term);
        EpochBase { epoch: epoch.saturating_add(1).saturating_sub(so_far) }
    }
}

/// The state of a partition in a shard while it moves between shards. The number is the id of the move. Manifests hold
/// the names of the variants.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum MoveState {
    /// The partition is open in this shard and does not move.
    #[default]
    Serving,
    /// The partition is being copied to this shard, and is not open yet.
    Arriving(u64),
    /// The partition was copied to this shard and is open here. The cluster image may still assign it to the old shard,
    /// and keeps doing so if the move is cancelled.
    Arrived(u64),
    /// The partition is moving to another shard, and takes no more records here.
    Leaving(u64),
}

/// Identifies a partition's arrival from another shard, or its recreation. Both fields are part of the name of the
/// partition's directory. Manifests store the field names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Arrival {
    /// This shard.
    pub(crate) shard: RaftGroupId,
    /// The log index of the entry that created the partition here.
    pub(crate) entry: u64,
}

/// The state of a partition that gets its records from another cluster. Manifests and Raft entries store the field
/// names.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MirrorState {
    /// The shard's clock when the copy last reached the source's end, or else when it got its first batch.
    pub synced_ms: Option<i64>,
}

/// The part of a partition's state that decides who may write to it, and in which leader epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Placement {
    pub(crate) epoch_base: EpochBase,
    pub(crate) move_state: MoveState,
    pub(crate) mirror: Option<MirrorState>,
}

impl Placement {
    pub(crate) fn is_open(&self) -> bool {
        matches!(self.move_state, MoveState::Serving | MoveState::Arrived(_))
    }
}

/// The last batches of idempotent producers, as of a checkpoint. Compaction reads this copy, so that the state machine
/// need not lock its producer state for every batch.
#[derive(Clone, Debug)]
pub struct KnownProducers {
    /// The last stable offset at the checkpoint. Compaction may only read records below it.
    pub below: i64,
    /// The id of each producer that is not expired, with the base offset of its last batch, ordered by id.
    pub last_batches: Arc<[(i64, i64)]>,
    /// The aborted transactions that may still have records in the log.
    pub aborted: Arc<[AbortedTransaction]>,
}

/// The state of a coordinator, built from the records of an internal topic. Every replica has this state.
enum CoordinatorStore {
    Nothing,
    /// Committed offsets and group metadata, from `__consumer_offsets`.
    Groups(Mutex<GroupStore>),
    /// Transactional ids, from `__transaction_state`.
    Transactions(Mutex<TransactionStore>),
    /// The share-partition states, from `__share_group_state`.
    Shares(Mutex<ShareStore>),
}

impl CoordinatorStore {
    fn of(topic: &TopicName) -> Self {
        match topic.as_str() {
            TopicName::CONSUMER_OFFSETS => CoordinatorStore::Groups(Mutex::default()),
            TopicName::TRANSACTION_STATE => CoordinatorStore::Transactions(Mutex::default()),
            TopicName::SHARE_GROUP_STATE => CoordinatorStore::Shares(Mutex::default()),
            _ => CoordinatorStore::Nothing,
        }
    }
}

/// A partition in this shard.
pub struct Partition {
    /// The partition's id.
    pub id: PartitionId,
    /// The topic's name.
    pub topic: TopicName,
    /// The partition's log, with its records.
    pub log: PartitionLog,
    pub(crate) arrival: Option<Arrival>,
    placement: Mutex<Placement>,
    settings: Mutex<PartitionSettings>,
    coordinator: CoordinatorStore,
    transactions: Mutex<Transactions>,
    /// The first offset of an open transaction, or `i64::MAX`. Readers need no lock for it.
    first_unstable_offset: AtomicI64,
    has_transactions: AtomicBool,
    waiters: Waiters,
    known: Mutex<KnownProducers>,
    /// The shard's clock at the newest append since start, or -1. Used for reports only.
    last_append_ms: AtomicI64,
}

impl Partition {
    pub(crate) fn new(
        id: PartitionId,
        topic: TopicName,
        log: PartitionLog,
        settings: PartitionSettings,
        arrival: Option<Arrival>,
        placement: Placement,
    ) -> Self {
        // This value is correct only for an empty log. For any other log, call `remember_producers` before the
        // partition becomes visible.
        let known = KnownProducers { below: log.log_end(), last_batches: [].into(), aborted: [].into() };
        let coordinator = CoordinatorStore::of(&topic);
        Partition {
            id,
            topic,
            log,
            arrival,
            placement: Mutex::new(placement),
            settings: Mutex::new(settings),
            coordinator,
            transactions: Mutex::default(),
            first_unstable_offset: i64::MAX.into(),
            has_transactions: false.into(),
            waiters: Waiters::default(),
            known: Mutex::new(known),
            last_append_ms: AtomicI64::new(-1),
        }
    }

    pub(crate) fn placement(&self) -> MutexGuard<'_, Placement> {
        self.placement.lock()
    }

    /// Returns the start of the partition's leader epochs.
    pub fn epoch_base(&self) -> EpochBase {
        self.placement().epoch_base
    }

    /// Returns the state of the partition while it moves between shards.
    pub fn move_state(&self) -> MoveState {
        self.placement().move_state
    }

    /// Returns true if the partition accepts records and answers clients.
    pub fn is_open(&self) -> bool {
        self.placement().is_open()
    }

    /// Returns the state of a mirrored partition, or `None` if clients may write to the partition.
    pub fn mirror(&self) -> Option<MirrorState> {
        self.placement().mirror
    }

    /// Returns the replicated view of the consumer groups in this partition, or `None` outside `__consumer_offsets`.
    pub fn groups(&self) -> Option<MutexGuard<'_, GroupStore>> {
        match &self.coordinator {
            CoordinatorStore::Groups(groups) => Some(groups.lock()),
            _ => None,
        }
    }

    /// Returns the replicated view of the transactional ids in this partition, or `None` outside `__transaction_state`.
    pub fn transactional_ids(&self) -> Option<MutexGuard<'_, TransactionStore>> {
        match &self.coordinator {
            CoordinatorStore::Transactions(ids) => Some(ids.lock()),
            _ => None,
        }
    }

    /// Returns the replicated share-partition states in this partition, or `None` outside `__share_group_state`.
    pub fn share_states(&self) -> Option<MutexGuard<'_, ShareStore>> {
        match &self.coordinator {
            CoordinatorStore::Shares(states) => Some(states.lock()),
            _ => None,
        }
    }

    /// Returns the coordinator state that is built from this partition's records, or `None` outside of internal topics.
    pub(crate) fn coordinator_store(&self) -> Option<MutexGuard<'_, dyn RecordStore>> {
        let records: &Mutex<dyn RecordStore> = match &self.coordinator {
            CoordinatorStore::Nothing => return None,
            CoordinatorStore::Groups(groups) => groups,
            CoordinatorStore::Transactions(ids) => ids,
            CoordinatorStore::Shares(states) => states,
        };
        Some(records.lock())
    }

    /// Returns the transactions, for reading. To change them, use [`change_transactions`](Self::change_transactions).
    pub(crate) fn transactions(&self) -> MutexGuard<'_, Transactions> {
        self.transactions.lock()
    }

    /// Changes the transactions, and the first unstable offset with them.
    pub(crate) fn change_transactions(&self, change: impl FnOnce(&mut Transactions)) {
        let mut transactions = self.transactions();
        change(&mut transactions);
        self.first_unstable_offset.store(transactions.first_unstable_offset(), Ordering::Release);
        if !(transactions.open().is_empty() && transactions.aborted().is_empty()) {
            self.has_transactions.store(true, Ordering::Release);
        }
    }

    /// Returns true if a transaction has been open since the partition was loaded, or the log has an aborted one.
    pub fn has_transactions(&self) -> bool {
        self.has_transactions.load(Ordering::Acquire)
    }

    /// Returns the first offset of an open transaction, or `i64::MAX`.
    pub(crate) fn first_unstable_offset(&self) -> i64 {
        self.first_unstable_offset.load(Ordering::Acquire)
    }

    /// Returns the settings as of the last applied entry.
    pub fn settings(&self) -> PartitionSettings {
        self.settings.lock().clone()
    }

    /// Applies new settings, to the log too.
    pub(crate) fn configure(&self, settings: PartitionSettings) {
        self.log.set_settings(settings.log.clone());
        *self.settings.lock() = settings;
    }

    /// Returns the producers as of the last checkpoint.
    pub fn known_producers(&self) -> KnownProducers {
        self.known.lock().clone()
    }

    pub(crate) fn set_known_producers(&self, known: KnownProducers) {
        *self.known.lock() = known;
    }

    /// Returns the shard's clock at the newest append since start, or -1.
    pub fn last_append_ms(&self) -> i64 {
        self.last_append_ms.load(Ordering::Relaxed)
    }

    /// Notes the time of an append, and wakes waiting fetches.
    pub(crate) fn appended(&self, now_ms: i64) {
        self.last_append_ms.store(now_ms, Ordering::Relaxed);
        self.waiters.wake();
    }

    /// Wakes waiting fetches, so that they look at the partition's new state.
    pub fn changed(&self) {
        self.waiters.wake();
    }
}

impl AsRef<Waiters> for Partition {
    fn as_ref(&self) -> &Waiters {
        &self.waiters
    }
}
