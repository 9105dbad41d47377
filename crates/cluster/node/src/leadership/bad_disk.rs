//! Reports this broker's [condition](super::conditions), and transfers its leaderships while it can't write or read, or
//! writes much more slowly than the others. Once it has recovered, it gets them back like a broker that was restarted.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use model::{BrokerId, RaftGroupId, has_majority};
use raft::MemberId;
use shard::Shard;

use super::conditions::{Condition, rounded_ms};
use crate::calls::links::Links;
use crate::members::untrusted::Reason;
use crate::node::Node;

/// The interval at which the condition is checked.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// Runs until the broker stops.
pub(crate) async fn run(node: Arc<Node>) {
    let mut was_impaired = false;
    loop {
        node.sample_segment_wait();
        node.links.set_condition(node.condition());
        // If all disks become slow at once, the others report that only a moment later.
        let is_impaired = node.links.impaired_brokers().contains(&node.id());
        if std::mem::replace(&mut was_impaired, is_impaired) && is_impaired {
            node.links.hand_over().await;
        }
        tokio::select! {
            biased;
            runs = node.tick(CHECK_INTERVAL) => if !runs { return },
            () = node.disk_space.became_full.notified() => {}
        }
    }
}

impl Node {
    pub(crate) fn condition(&self) -> Condition {
        let untrusted = self.untrusted.all();
        let groups_with = |reasons: &[Reason]| -> BTreeSet<u32> {
            untrusted.iter().filter(|(_, reason)| reasons.contains(reason)).map(|(group, _)| group.0).collect()
        };
        let mut conflicts = groups_with(&[Reason::Conflict]);
        conflicts.extend(self.controller.group().is_contradicted().then_some(RaftGroupId::CONTROLLER.0));
        let is_full = self.disk_space.is_full();
        let rejects_writes = is_full
            || self.journal.failed()
            || self.journal_limit.is_full()
            || self.shards.load().values().any(|here| !here.shard.health().accepts_writes());
        Condition {
            rejects_writes,
            has_failed_journal: self.journal.failed(),
            is_full,
            is_exhausted: self.disk_space.is_exhausted(),
            is_journal_exhausted: self.journal_limit.is_exhausted(),
            fails_reads: self.repair_requests.has_failures(),
            fails_copies: self.links.copies.cannot_store(),
            is_stopping: self.links.conditions.of(self.id()).is_stopping,
            write_ms: rounded_ms(self.expected_write_time()),
            stopped: groups_with(&[Reason::Corrupt, Reason::Conflict]),
            conflicts,
        }
    }

    /// Reserves disk space for a write to a shard that this broker leads.
    ///
    /// # Errors
    /// The reason, if this broker can't write, or the shard has no majority without brokers whose disks hang or are full.
    /// Records would use up the reserve of a full disk, which it needs to delete old ones.
    pub fn reserve_space(&self, shard: &Shard, bytes: usize) -> Result<(), String> {
        if !shard.health().accepts_writes() {
            return Err(shard.health().reason());
        }
        self.journal_limit.admit()?;
        self.disk_space.admit(bytes)?;
        if self.waits_for_hung_disk(shard) {
            return Err("too many replicas are offline or have a disk that hangs".to_owned());
        }
        let full = self.needed_voters(shard, |condition| condition.is_full || condition.is_journal_exhausted);
        if full.is_empty() {
            return Ok(());
        }
        let full: Vec<String> = full.iter().map(BrokerId::to_string).collect();
        Err(format!("too many replicas are offline or have a full disk or journal (full: brokers {})", full.join(", ")))
    }

    /// Like [`Self::reserve_space`], for offset commits, which may use half of the reserve. Returns false without space.
    pub fn reserve_space_for_commit(&self, shard: &Shard, bytes: usize) -> bool {
        self.needed_voters(shard, |condition| condition.is_exhausted).is_empty()
            && self.disk_space.admit_from_reserve(bytes)
    }

    /// Returns true if a shard has no majority without another broker whose disk hangs. That one still answers heartbeats, so
    /// the leader stays. A request that waited for a commit would block the others on its connection.
    pub fn waits_for_hung_disk(&self, shard: &Shard) -> bool {
        let hung = self.links.conditions.brokers(Condition::hangs);
        if hung.is_empty() {
            return false;
        }
        let voters = shard.group().members().all_voters();
        let connected = self.links.connected(voters.clone());
        let is_up = |it: &MemberId| *it == self.voter() || connected.contains(it);
        !blockers(&voters, is_up, |it| *it != self.voter() && hung.contains(&it.broker())).is_empty()
    }

    /// Returns a shard's other voters whose condition `matches`, unless a majority can write.
    fn needed_voters(&self, shard: &Shard, matches: fn(&Condition) -> bool) -> BTreeSet<BrokerId> {
        let mut brokers = self.links.conditions.brokers(matches);
        brokers
            .retain(|id| *id != self.id() && shard.group().members().all_voters().iter().any(|it| it.broker() == *id));
        if brokers.is_empty() || self.links.has_writable_majority(shard, true) { BTreeSet::new() } else { brokers }
    }
}

/// Returns the running members with bad disks, if their group has no majority without them.
pub(crate) fn blockers<T: Copy, M: Copy + IntoIterator<Item = T>>(
    members: M,
    is_up: impl Fn(T) -> bool,
    is_bad: impl Fn(T) -> bool,
) -> Vec<T> {
    let is_blocked = !has_majority(members, |it| is_up(it) && !is_bad(it));
    members.into_iter().filter(|it| is_blocked && is_up(*it) && is_bad(*it)).collect()
}

impl Links {
    /// Returns true if a majority of a shard's voters is connected and can write. This broker counts if `can_write`.
    pub(crate) fn has_writable_majority(&self, shard: &Shard, can_write: bool) -> bool {
        let voters = shard.group().members().all_voters();
        let mut others = self.connected(voters.clone());
        others.retain(|voter| *voter != self.voter() && !self.conditions.of(voter.broker()).rejects_writes);
        others.len() + usize::from(can_write) > voters.len() / 2
    }

    /// Changes this broker's condition, and tells the others.
    pub(crate) fn set_condition(&self, condition: Condition) {
        let me = self.voter().broker();
        if condition != self.conditions.of(me) {
            self.conditions.set(me, condition);
            self.refresh_gossip();
        }
    }

    /// Returns the brokers that should not lead because of their condition.
    pub(crate) fn impaired_brokers(&self) -> BTreeSet<BrokerId> {
        self.conditions.impaired(|| self.connected_brokers().into_keys().chain([self.voter().broker()]).collect())
    }

    /// Transfers each group that has a member which is better off. A slow broker does so only if such members are a
    /// majority, since commits would otherwise wait for it anyway.
    async fn hand_over(&self) {
        let rejecting = self.conditions.brokers(|condition| condition.rejects_writes);
        let rejects_writes = rejecting.contains(&self.voter().broker());
        let fails_reads = self.conditions.of(self.voter().broker()).fails_reads;
        let no_better = if rejects_writes { rejecting } else { self.impaired_brokers() };
        let transfers = self.led().into_iter().filter_map(|(group, _, member)| {
            let voters = member.members().all_voters();
            let mut better: BTreeSet<MemberId> = self.connected(voters.clone());
            better.retain(|voter| !no_better.contains(&voter.broker()));
            let needed = if rejects_writes || fails_reads { 1 } else { voters.len() / 2 + 1 };
            (better.len() >= needed).then(|| {
                tracing::warn!(raft_group = %group, "this broker has a bad disk, and transfers a leadership");
                member.transfer_leadership(self.best_successors(better))
            })
        });
        join_all(transfers).await;
    }

    /// Removes the impaired brokers from the candidates for a leadership, unless all are impaired.
    pub(crate) fn best_successors(&self, candidates: BTreeSet<MemberId>) -> BTreeSet<MemberId> {
        let impaired = self.impaired_brokers();
        let healthy: BTreeSet<MemberId> =
            candidates.iter().filter(|it| !impaired.contains(&it.broker())).copied().collect();
        if healthy.is_empty() { candidates } else { healthy }
    }
}
