//! The interface through which other brokers reach this broker's member of a Raft group: a shard or the controller.

use std::collections::BTreeSet;

use controller::Controller;
use model::BrokerId;
use peer::BoxFuture;
use raft::transport::{Reply, Request};
use raft::{ChangeError, Follower, Group, LogSummary, MemberId, Members, RaftError, StateMachine, Status};
use tokio::sync::watch;

use crate::leadership::report::Report;

/// This broker's member of a Raft group, for any state machine.
pub(crate) trait Member: Send + Sync {
    /// Answers another member's request, if it is meant for this member. Requests take effect in the order of these
    /// calls.
    fn receive(&self, to: MemberId, request: Request) -> BoxFuture<Result<Reply, RaftError>>;
    /// Watches the leader and the term.
    fn status(&self) -> watch::Receiver<Status>;
    /// Tells the member that a broker's process is dead.
    fn process_died(&self, broker: BrokerId, incarnation: u64) -> BoxFuture<()>;
    /// At the leader: returns the other members.
    fn followers(&self) -> Vec<Follower>;
    /// Returns the members of the group.
    fn members(&self) -> Members;
    /// Returns the member's last entry and the voters that it knows.
    fn log_summary(&self) -> LogSummary;
    /// At the leader: changes the members of the group.
    fn set_members(&self, voters: BTreeSet<MemberId>, learners: BTreeSet<MemberId>) -> BoxFuture<Result<(), String>>;
    /// Transfers leadership to one of these members. Resolves when one of them leads, or when none of them can.
    fn transfer_leadership(&self, to: BTreeSet<MemberId>) -> BoxFuture<()>;
    /// At the leader: returns a report on the progress of all members.
    fn report(&self) -> Option<Report>;
}

impl<S: StateMachine> Member for Group<S> {
    fn receive(&self, to: MemberId, request: Request) -> BoxFuture<Result<Reply, RaftError>> {
        Box::pin(Group::receive(self, to, request))
    }

    fn status(&self) -> watch::Receiver<Status> {
        Group::status(self)
    }

    fn process_died(&self, broker: BrokerId, incarnation: u64) -> BoxFuture<()> {
        let group = self.clone();
        Box::pin(async move { group.process_died(broker, incarnation).await })
    }

    fn followers(&self) -> Vec<Follower> {
        Group::followers(self)
    }

    fn members(&self) -> Members {
        Group::members(self)
    }

    fn log_summary(&self) -> LogSummary {
        Group::log_summary(self)
    }

    fn set_members(&self, voters: BTreeSet<MemberId>, learners: BTreeSet<MemberId>) -> BoxFuture<Result<(), String>> {
        let group = self.clone();
        Box::pin(async move {
            match group.set_members(&voters, &learners).await {
                Ok(()) | Err(ChangeError::NotLeader { .. }) => Ok(()), // the next leader continues
                Err(err) => Err(err.to_string()),
            }
        })
    }

    fn transfer_leadership(&self, to: BTreeSet<MemberId>) -> BoxFuture<()> {
        let group = self.clone();
        Box::pin(async move { drop(Group::transfer_leadership(&group, &to).await) })
    }

    fn report(&self) -> Option<Report> {
        Report::of(self)
    }
}

/// After a failure, the controller restarts its Raft group. So each call goes to the group that runs now.
impl Member for Controller {
    fn receive(&self, to: MemberId, request: Request) -> BoxFuture<Result<Reply, RaftError>> {
        Member::receive(&*self.group(), to, request)
    }

    fn status(&self) -> watch::Receiver<Status> {
        Controller::status(self)
    }

    fn process_died(&self, broker: BrokerId, incarnation: u64) -> BoxFuture<()> {
        Member::process_died(&*self.group(), broker, incarnation)
    }

    fn followers(&self) -> Vec<Follower> {
        self.group().followers()
    }

    fn members(&self) -> Members {
        Member::members(&*self.group())
    }

    fn log_summary(&self) -> LogSummary {
        self.group().log_summary()
    }

    fn set_members(&self, voters: BTreeSet<MemberId>, learners: BTreeSet<MemberId>) -> BoxFuture<Result<(), String>> {
        Member::set_members(&*self.group(), voters, learners)
    }

    fn transfer_leadership(&self, to: BTreeSet<MemberId>) -> BoxFuture<()> {
        Member::transfer_leadership(&*self.group(), to)
    }

    fn report(&self) -> Option<Report> {
        Report::of(&self.group())
    }
}
