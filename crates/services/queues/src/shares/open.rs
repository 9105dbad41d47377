//! The share groups in the partitions that this broker leads.

use std::collections::BTreeMap;
use std::sync::Arc;

use access::Peer;
use model::{ErrorCode, PartitionId, TopicId, Verdict};
use serde::{Deserialize, Serialize};
use share::ShareKey;

use crate::lanes::reference::Reference;
use crate::lost_offsets;
use crate::service::Queues;
use crate::shares::partition::SharePartition;
use crate::shares::sessions::Member;
use crate::shares::settings::ShareSettings;

/// The life of a queue in one partition, until the queue is moved or deleted. A verdict from an earlier one is ignored.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Generation {
    pub(crate) queue: TopicId,
    pub(crate) state_epoch: i32,
}

impl Queues {
    /// Ends a member's session, and releases its records.
    pub(crate) fn close_share_session(self: &Arc<Self>, member: &Member) {
        self.shares.sessions.close(member);
        self.release_shares(member);
    }

    /// Ends the sessions of a connection, and releases their records so that other members can get them immediately.
    pub fn close_share_sessions_of(self: &Arc<Self>, peer: &Peer) {
        let closed = self.shares.sessions.close_connection(peer.connection);
        closed.iter().for_each(|member| self.release_shares(member));
    }

    fn release_shares(self: &Arc<Self>, member: &Member) {
        for (_, partition) in self.shares.partitions.load().iter().filter(|(key, _)| *key.group == *member.group) {
            partition.release(self, &member.id, &self.shares.settings_of(self, &member.group));
        }
    }

    /// Applies a verdict, such as accept or release, to records that a lane (a partition of a queue) has acquired. This
    /// broker must lead the records' partitions. A record that another member has acquired meanwhile is left unchanged.
    pub(crate) async fn settle_local(
        self: &Arc<Self>,
        member: &Member,
        records: Vec<Reference>,
        verdict: Verdict,
        generation: Option<Generation>,
    ) -> Result<(), ErrorCode> {
        if generation.zip(self.image().topic(&member.group)).is_some_and(|(it, queue)| it.queue != queue.id) {
            return Ok(());
        }
        let settings = self.shares.settings_of(self, &member.group);
        let mut partitions: BTreeMap<PartitionId, Vec<Reference>> = BTreeMap::new();
        records.into_iter().for_each(|record| partitions.entry(record.partition).or_default().push(record));
        for (id, records) in partitions {
            let partition = self.share_partition(&member.group, id, &settings).await?;
            if generation.is_none_or(|it| it.state_epoch == partition.state_epoch) {
                // A lost record's offset may be that of a new one.
                let is_kept = |it: &&Reference| it.offset < lost_offsets::end_of(&partition.partition, it.log_epoch);
                let offsets: Vec<i64> = records.iter().filter(is_kept).map(|record| record.offset).collect();
                partition.settle(self, &member.id, &offsets, verdict, &settings).await?;
            }
        }
        Ok(())
    }

    /// Returns the state of a group in a partition that this broker leads. The first call loads the state from the
    /// group's coordinator, or initializes it if the group is new to the partition.
    pub(crate) async fn share_partition(
        self: &Arc<Self>,
        group: &Arc<str>,
        id: PartitionId,
        settings: &ShareSettings,
    ) -> Result<Arc<SharePartition>, ErrorCode> {
        let partition = self.led_at(id)?;
        let key = ShareKey { group: (**group).into(), partition: id };
        let known = || self.shares.partitions.get(&key).filter(|known| known.partition.holds(self));
        if let Some(known) = known() {
            return Ok(known);
        }
        if self.queue_of_group(group).is_some() {
            return Err(ErrorCode::GroupAuthorizationFailed); // only the AMQP queue may use this group
        }
        // One at a time, so that two requests do not open the same partition.
        let _opening = self.shares.opening.lock().await;
        if let Some(known) = known() {
            return Ok(known);
        }
        let opened = SharePartition::open(self, key.clone(), partition, settings).await?;
        self.shares.partitions.change(|partitions| partitions.insert(key, opened.clone()));
        opened.write_dead_letters(self); // those that the last leader could not write
        Ok(opened)
    }
}
