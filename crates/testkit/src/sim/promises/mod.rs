//! Promises that are checked during a run, in addition to those that [`crate::history`] checks. Each file is about one
//! kind of state: log bounds, offset commits, leader epochs. The simulated clients report their requests and responses
//! here, and the checks know nothing else about the run.
//!
//! A response may be older than another client's response that came meanwhile. So a client calls `known_at_send` before
//! it sends a request, and passes the result to the `check_` function for the response. A request with an effect, such
//! as a deletion, is recorded before it is sent, too: another client may see the effect before the response comes.

mod bounds;
mod commits;
mod deliveries;
mod epochs;
mod generations;
mod holders;
mod owners;
#[cfg(test)]
mod tests;

use std::fmt;

use crate::history::Check;

pub(crate) use bounds::{Bounds, KnownBounds};
pub(crate) use commits::Commits;
pub(crate) use deliveries::{Deliveries, MAX_DELIVERIES, Record};
pub(crate) use epochs::{Epochs, Incarnation};
pub(crate) use generations::Generations;
pub(crate) use holders::{Moment, Span};
pub(crate) use owners::Owners;

/// A promise that a run may find broken.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rule {
    /// A check of the history of sends and polls.
    History(Check),
    /// The end of a log went back, so visible records disappeared.
    EndWentBack,
    /// The start of a log went back, or moved further than a client requested.
    StartMoved,
    /// An acknowledged offset commit is lost, or an older one came back.
    CommitLost,
    /// An acknowledged group generation was used again.
    GenerationReused,
    /// Two members of a consumer group have one partition.
    TwoOwners,
    /// A member committed an offset of a partition that another member has got.
    CommitNotFenced,
    /// A share group or a push queue got a record again that it had accepted.
    AcceptedAgain,
    /// Two members of a share group, or two consumers of a push queue, have one record.
    TwoHolders,
    /// A share group got a record more often than it allows.
    DeliveredTooOften,
    /// Long after the faults, a record of a share group or a queue is neither accepted nor among the dead letters.
    NotHandled,
    /// An AMQP message was delivered twice without the flag `redelivered`.
    NotMarkedRedelivered,
    /// The only consumer of an AMQP queue got the messages of a publisher out of order, or a FIFO group is out of order.
    OutOfOrder,
    /// A broker allows something although the right to it was revoked.
    RightNotRevoked,
    /// A leader epoch went back, or one offset has two epochs.
    EpochWentBack,
    /// Two brokers lead a partition in one epoch.
    TwoLeaders,
    /// An idempotent producer got an error about its sequence numbers, although they were right.
    ProducerForgotten,
    /// A client got an error that clients do not retry, or a response that makes no sense.
    UnexpectedAnswer,
    /// The replicas of a partition differ after the end of the faults.
    ReplicasDiffer,
    /// A mirror's copy differs from its source, or has stopped without cause.
    MirrorDiffers,
    /// A broker had committed entries of the controller that its leader lacks.
    ControllerForked,
    /// A broker did not start or stop in time, or others did not take over.
    Unavailable,
    /// `tidelog cluster status` missed a fault, named a healthy broker, or advised a needless loss of data.
    WrongStatus,
    /// Something did not work again in time after the end of the faults.
    NotHealed,
    /// The broker's or the simulation's code panicked.
    Panicked,
}

/// A broken promise in a run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    /// The promise.
    pub rule: Rule,
    /// A description for users.
    pub what: String,
}

impl Finding {
    pub(crate) fn new(rule: Rule, what: impl Into<String>) -> Self {
        Finding { rule, what: what.into() }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.rule {
            Rule::History(check) => write!(f, "{check:?}: {}", self.what),
            rule => write!(f, "{rule:?}: {}", self.what),
        }
    }
}

/// The state of all promises.
#[derive(Debug, Default)]
pub(crate) struct Promises {
    pub(crate) bounds: Bounds,
    pub(crate) commits: Commits,
    pub(crate) deliveries: Deliveries,
    pub(crate) epochs: Epochs,
    pub(crate) generations: Generations,
    pub(crate) owners: Owners,
}
