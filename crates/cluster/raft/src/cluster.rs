//! The methods of a Raft [`Group`] that concern its other members: requests, leases, leadership and membership changes.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::BoxFuture;
use model::{BrokerId, Times};

use crate::transport::{Reply, Request};
use crate::{
    ChangeError, Follower, Group, LeaderProcess, LogProgress, MemberId, Members, RaftError, StateMachine, core,
};

impl<S: StateMachine> Group<S> {
    /// Answers another member's request: the receiving end of a [`Transport`](crate::Transport).
    ///
    /// Requests take effect in the order of these calls, so call this method as requests arrive. The order in which the
    /// replies are awaited does not matter. A request addressed to another member is rejected. The addressee may be
    /// this same broker before it lost its data directory, and this member must not vote or acknowledge entries on its
    /// behalf.
    ///
    /// Call this on the [replication thread](crate::Config::replication_thread). On two threads, a heartbeat could renew
    /// the leader's lease between the check of that lease and a vote.
    pub fn receive(&self, to: MemberId, request: Request) -> BoxFuture<'static, Result<Reply, RaftError>> {
        self.running().receive(to, request)
    }

    /// Returns true if this member has stopped because its leader's log conflicts with entries that are committed here.
    /// That means that a majority lost entries it had confirmed, and this member may have their only copy.
    pub fn is_contradicted(&self) -> bool {
        self.running().shared.is_contradicted()
    }

    /// Returns the last leader that this member has followed. Pass it to the next start in
    /// [`Config::followed`](crate::Config::followed), so that the member notices if a majority repeats that term.
    pub fn leader_process(&self) -> Option<LeaderProcess> {
        self.running().shared.leader_process()
    }

    /// Returns the group's members, as far as this member knows.
    pub fn members(&self) -> Members {
        core::members(&self.running().raft)
    }

    /// Returns the size of a majority: at least this many members have a committed entry.
    pub fn majority(&self) -> usize {
        core::majority(&self.running().raft)
    }

    /// Returns the end of this member's log, and the end of the part that was passed to the state machine.
    pub fn reach(&self) -> LogProgress {
        core::reach(&self.running().raft, &self.running().shared)
    }

    /// Returns true if committed entries wait for the state machine. On a leader, followers may have applied them already.
    pub fn is_applying(&self) -> bool {
        self.running().shared.is_applying()
    }

    /// Returns how long the state machine has had work without finishing any.
    pub fn apply_stall(&self) -> Duration {
        self.running().shared.backlog.stall()
    }

    /// Returns a histogram of apply durations, with one sample for each batch of committed entries.
    pub fn apply_times(&self) -> Times {
        self.running().shared.applies.times()
    }

    /// Returns how long ago this follower was last caught up, meaning that it had applied all entries that its leader
    /// had committed. Returns `None` if it has not been caught up since it started. Entries that are waiting for free
    /// disk space count as applied. The value is meaningless on a leader.
    pub fn kept_up_ago(&self) -> Option<Duration> {
        self.running().shared.kept_up_ago()
    }

    /// Returns true if this member leads, is [ready](crate::Status::ready), and no other leader can exist yet: a
    /// majority has responded to a message sent within the lease period. Only then may a leader serve a read locally.
    /// The response to a proposal needs no such check, since a majority has the entry.
    pub fn holds_lease(&self) -> bool {
        let status = *self.status().borrow();
        let running = self.running();
        status.ready
            && status.leader == Some(running.shared.me.broker())
            && !running.shared.has_ended_own_lease(status.term)
            && core::is_in_lease(&running.raft, &running.shared)
    }

    /// Returns the other members and their progress. The list is empty if this member does not lead.
    pub fn followers(&self) -> Vec<Follower> {
        core::followers(&self.running().raft, &self.running().shared).0
    }

    /// Waits until `members` members, including this one, have the entry at `index` on their disks. This is needed when
    /// `min.insync.replicas` is larger than the majority. Fails if this member stops being the leader first.
    pub async fn replicated_to(&self, index: u64, members: usize) -> Result<(), ChangeError> {
        self.running().replicated_to(index, members).await
    }

    /// Changes the group's members to these voters and learners. Call it on the leader. New voters join as learners,
    /// and are promoted once they have nearly all entries. Then members that are in neither set are removed. The call
    /// may be repeated at any time, even after an error or on another leader: the change continues from its last step.
    ///
    /// A leader that is not among the new voters transfers its leadership and returns [`ChangeError::NotLeader`]. Ask
    /// the next leader for the rest of the change.
    pub async fn set_members(
        &self,
        voters: &BTreeSet<MemberId>,
        learners: &BTreeSet<MemberId>,
    ) -> Result<(), ChangeError> {
        self.running().set_members(voters, learners).await
    }

    /// Transfers leadership to the voter among `to` whose log is longest. The group takes no proposals meanwhile, and
    /// loses none that it took before. Resolves when the new leader is elected, which takes milliseconds if that voter
    /// answers.
    pub async fn transfer_leadership(&self, to: &BTreeSet<MemberId>) -> Result<(), ChangeError> {
        self.running().transfer_leadership(to).await
    }

    /// Tells this member that a broker's process is dead. If that process led this group, this member stands for
    /// election at once, without waiting for the leader's lease to end. `incarnation` names the dead process
    /// ([`Config::incarnation`](crate::Config::incarnation)). If it followed, its broker no longer
    /// [keeps up](Follower::keeps_up) until the next process has caught up.
    ///
    /// Never call this for a process that is alive but unreachable. That process could continue serving reads for the
    /// rest of its lease while another member leads.
    pub async fn process_died(&self, broker: BrokerId, incarnation: u64) {
        self.running().process_died(broker, incarnation).await;
    }
}
