//! Submits a command to the leader of the controller's Raft group, and waits until this broker's image has the change.

use std::time::Duration;

use bytes::Bytes;
use model::{BrokerId, ErrorCode, RaftGroupId};
use raft::{ProposeError, Status};
use tokio::time::{sleep, timeout};

use super::{Controller, is_settled};
use crate::answer::{Applied, CommandResponse, NotLeader, Unknown};
use crate::apply::{Outcome, Rejection};
use crate::command::{Command, CreateShards, MAX_COMMAND_BYTES};
use crate::error::{SubmitError, too_large};
use crate::forward::ForwardError;
use crate::fsm::unreadable;

/// The maximum backoff before a command is resent. A change of the group's status ends the wait early. An election
/// takes a few hundred milliseconds.
const RETRY_BACKOFF: Duration = Duration::from_millis(50);

/// The interval at which a leader that waits for its proposal checks if it has been replaced.
const SUCCESSOR_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The result of one attempt to submit a command.
enum Attempt {
    /// The command was applied, or rejected.
    Applied(Applied),
    /// The command was not written, so it can be resent. `leader` is the current leader, if the responding broker knows
    /// it.
    NotWritten { leader: Option<BrokerId> },
    /// The command may have been written.
    Unknown(SubmitError),
}

impl Controller {
    /// Submits a command to the leader of the controller's group, on whichever broker that is.
    ///
    /// When this returns, the image of *this* broker includes the change, or the state that caused the rejection. Its
    /// own registration and removal are exceptions, because the log is not replicated to a rejected or removed broker.
    ///
    /// Waits while the group elects a leader or replays its log. Sends the command again if it was not written, or if
    /// it [may be applied twice](Command::is_repeatable).
    ///
    /// The command may still be applied after a timeout, after an [unknown](SubmitError::Unknown) result, or if the
    /// caller drops the future. Read the image before you plan again.
    ///
    /// Returns POLICY_VIOLATION 44 for a command above [`MAX_COMMAND_BYTES`].
    pub async fn submit(&self, command: Command) -> Result<Outcome, SubmitError> {
        let entry = command.encode();
        check_size(&entry)?;
        let mut may_be_written = false;
        let done = async {
            let Applied { outcome, index } = self.deliver(entry, command.is_repeatable(), &mut may_be_written).await?;
            if matches!(&command, Command::UnregisterBroker(it) if it.id == self.inner.config.raft.me.broker()) {
                return Ok(outcome?);
            }
            if self.has_failed_among_others(*self.status().borrow()) {
                self.watch().wait_for(|image| image.version() >= index).await.ok();
            } else if !matches!(command, Command::RegisterBroker(_)) {
                self.wait_for_image(index).await?;
            }
            Ok(outcome?)
        };
        match timeout(self.inner.config.submit_timeout, done).await {
            Ok(outcome) => outcome,
            Err(_) if may_be_written => Err(SubmitError::TimedOut),
            Err(_) => Err(SubmitError::NotController { leader: self.leader() }),
        }
    }

    /// Brings this broker's image up to date with all changes that any broker acknowledged before this call. Call it
    /// before rejecting a request because an item is missing or already exists.
    ///
    /// This is free on a leader with a valid lease. Otherwise it writes an entry that changes only the version of the
    /// image, and waits until this broker has applied it.
    pub async fn refresh(&self) -> Result<(), SubmitError> {
        if self.group().holds_lease() {
            return Ok(());
        }
        self.advance_version().await
    }

    /// Writes an entry that changes only the version of the image.
    pub async fn advance_version(&self) -> Result<(), SubmitError> {
        self.submit(Command::CreateShards(CreateShards { wishes: Vec::new() })).await.map(drop)
    }

    /// Answers a command that another broker [forwarded](crate::Forward). If this broker leads the controller's group,
    /// the command is applied. Otherwise the response names the leader, if known.
    ///
    /// A command that this version can't decode is rejected without being written, because in the log it would halt the
    /// controller on every broker that can't decode it. `incarnation` identifies the sender's process.
    pub async fn receive(&self, entry: Bytes, incarnation: u64) -> Bytes {
        self.answer(entry, incarnation).await.encode()
    }

    async fn answer(&self, entry: Bytes, incarnation: u64) -> CommandResponse {
        if let Err(rejection) = check_size(&entry) {
            return CommandResponse::rejected(rejection);
        }
        let command = match Command::decode(&entry) {
            Ok(command) => command,
            Err(error) => return CommandResponse::rejected(unreadable(&error)),
        };
        // Copied, because the log keeps the entry and must not keep the whole message in memory.
        let entry = Bytes::copy_from_slice(&entry);
        let attempt = async {
            match command {
                Command::RegisterBroker(broker) => self.propose_registration(entry, broker.id, incarnation).await,
                _ => self.propose(entry).await,
            }
        };
        match timeout(self.inner.config.submit_timeout, attempt).await {
            Ok(Attempt::Applied(applied)) => CommandResponse::Applied(applied),
            Ok(Attempt::NotWritten { leader }) => CommandResponse::NotLeader(NotLeader { leader }),
            Ok(Attempt::Unknown(error)) => CommandResponse::Unknown(Unknown { reason: error.to_string() }),
            Err(_) => CommandResponse::Unknown(Unknown { reason: SubmitError::TimedOut.to_string() }),
        }
    }

    /// Proposes the registration of a process, unless it has been removed since it registered here. A process whose
    /// response was lost sends its registration again, and can't know of its removal.
    async fn propose_registration(&self, entry: Bytes, id: BrokerId, incarnation: u64) -> Attempt {
        if self.image().broker(id).is_none() && self.inner.registered.lock().get(&id) == Some(&incarnation) {
            let rejection = Rejection::new(ErrorCode::BrokerIdNotRegistered, format!("Broker {id} was removed."));
            return Attempt::Applied(Applied { index: 0, outcome: Err(rejection) });
        }
        let controller = self.clone();
        // A task, because the caller is dropped when its connection breaks.
        let attempt = model::spawn(async move {
            let attempt = controller.propose(entry).await;
            if matches!(attempt, Attempt::Applied(Applied { outcome: Ok(_), .. })) {
                controller.inner.registered.lock().insert(id, incarnation);
            }
            attempt
        });
        attempt.await.unwrap_or(Attempt::Unknown(SubmitError::TimedOut))
    }

    /// Sends an entry to the leader until it was applied, or until it may have been written without a response. Sets
    /// `may_be_written` while an attempt could have written it.
    async fn deliver(
        &self,
        entry: Bytes,
        is_repeatable: bool,
        may_be_written: &mut bool,
    ) -> Result<Applied, SubmitError> {
        let mut status = self.status();
        let mut redirect = None;
        loop {
            let now = *status.borrow_and_update();
            *may_be_written = true;
            let attempt = match self.remote_leader(now, redirect) {
                Some(leader) => self.forward(leader, entry.clone()).await,
                // A group that has stopped or failed returns its own error.
                None if is_settled(&now) && !self.has_failed_among_others(now) => self.propose(entry.clone()).await,
                None => Attempt::NotWritten { leader: None },
            };
            match attempt {
                Attempt::Applied(applied) => return Ok(applied),
                Attempt::NotWritten { leader } => (redirect, *may_be_written) = (leader, false),
                Attempt::Unknown(_) if is_repeatable && !status.borrow().stopped => redirect = None,
                Attempt::Unknown(error) => return Err(error),
            }
            tokio::select! {
                biased;
                Ok(()) = status.changed() => {} // fails at once if the group has ended
                () = sleep(RETRY_BACKOFF) => {}
            }
        }
    }

    /// Returns the broker to send a command to. `None` if this broker leads, knows no leader, or has stopped.
    ///
    /// In order of preference: the leader named in the last response (`redirect`), the leader that the local Raft group
    /// knows, and the leader that other brokers report.
    fn remote_leader(&self, status: Status, redirect: Option<BrokerId>) -> Option<BrokerId> {
        let reported = || self.inner.config.forward.leader(0);
        let is_other = |leader: &BrokerId| *leader != self.inner.config.raft.me.broker();
        let leader = if self.has_failed_among_others(status) {
            redirect.or_else(reported)
        } else if is_settled(&status) {
            redirect.or(status.leader).filter(|_| !status.stopped && !status.failed)
        } else {
            // A former leader whose disk hangs can't store that it has a successor.
            redirect.or(status.leader.filter(is_other)).or_else(reported)
        };
        leader.filter(is_other)
    }

    /// Returns true if the local replica has failed, and the group may go on without it. The image is then
    /// [adopted](Self::adopt_image).
    fn has_failed_among_others(&self, status: Status) -> bool {
        status.failed && self.image().controllers().len() > 1
    }

    /// Returns a leader of a later term, which the local replica can't learn of while its disk hangs.
    fn successor(&self) -> Option<BrokerId> {
        let term = self.status().borrow().term;
        self.inner.config.forward.leader(term + 1).filter(|_| !self.group().holds_lease())
    }

    async fn propose(&self, entry: Bytes) -> Attempt {
        if let Some(successor) = self.successor() {
            return Attempt::NotWritten { leader: Some(successor) };
        }
        let replaced = async {
            loop {
                sleep(SUCCESSOR_CHECK_INTERVAL).await;
                if self.successor().is_some() {
                    let (leader, reason) = (self.inner.config.raft.me.broker(), "it was replaced as leader".to_owned());
                    return Attempt::Unknown(SubmitError::Unknown { leader, reason });
                }
            }
        };
        let written = tokio::select! {
            biased;
            written = async { self.group().propose(entry).await?.await } => written,
            unknown = replaced => return unknown,
        };
        match written {
            Ok((id, outcome)) => Attempt::Applied(Applied { index: id.index, outcome }),
            Err(ProposeError::NotLeader { leader, .. }) => Attempt::NotWritten { leader },
            Err(ProposeError::NotReady { .. }) => Attempt::NotWritten { leader: None },
            Err(ProposeError::TooLarge { bytes, limit, .. }) => {
                Attempt::Applied(Applied { index: 0, outcome: Err(too_large(bytes, limit)) })
            }
            Err(error) => Attempt::Unknown(SubmitError::Unavailable(error)),
        }
    }

    async fn forward(&self, leader: BrokerId, entry: Bytes) -> Attempt {
        let unknown = |reason: String| Attempt::Unknown(SubmitError::Unknown { leader, reason });
        match self.inner.config.forward.forward(leader, entry).await.map(|answer| CommandResponse::decode(&answer)) {
            Ok(Ok(CommandResponse::Applied(applied))) => Attempt::Applied(applied),
            Ok(Ok(CommandResponse::NotLeader(NotLeader { leader }))) => Attempt::NotWritten { leader },
            Err(ForwardError::NotSent(_)) => Attempt::NotWritten { leader: None },
            Ok(Ok(CommandResponse::Unknown(Unknown { reason }))) => unknown(reason),
            Ok(Err(error)) => unknown(error.to_string()),
            Err(error @ ForwardError::Unanswered(_)) => unknown(error.to_string()),
        }
    }

    /// Waits until this broker has applied the entry at `index`, so that its image is at least as new as the leader's
    /// answer. Returns an error if that will never happen.
    pub async fn wait_for_image(&self, index: u64) -> Result<(), SubmitError> {
        let (mut images, mut status) = (self.watch(), self.status());
        let published = &self.inner.published;
        let stopped = || SubmitError::Unavailable(ProposeError::Stopped { group: RaftGroupId::CONTROLLER });
        tokio::select! {
            biased;
            image = images.wait_for(|image| image.version() >= index || published.halted().is_some()) => {
                image.map_err(|_| stopped())?;
            }
            _ = status.wait_for(|status| status.stopped) => return Err(stopped()),
        }
        published.halted().map_or(Ok(()), |error| Err(unreadable(error).into()))
    }
}

fn check_size(entry: &Bytes) -> Result<(), Rejection> {
    if entry.len() > MAX_COMMAND_BYTES { Err(too_large(entry.len(), MAX_COMMAND_BYTES)) } else { Ok(()) }
}
