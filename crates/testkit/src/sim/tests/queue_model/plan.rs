//! The operations on a queue, and their random choice.

use std::time::Duration;

use crate::sim::fault::Down;
use crate::sim::rng::Rng;

/// The way in which a queue is created.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Origin {
    Amqp,
    /// A durable queue that is deleted when its last AMQP consumer leaves.
    AutoDelete,
    Sqs,
    /// The first push creates the queue, and it is deleted when it is empty and idle.
    List,
    /// `tidelog queue create`
    Share,
}

/// A protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Via {
    /// A producer, or a consumer of a lane.
    Kafka,
    ShareGroup,
    Amqp,
    Sqs,
    Redis,
    /// RabbitMQ's management API.
    Http,
    /// `tidelog queue`
    Cli,
}

/// The end of a hold on a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Accept,
    Release,
    Reject,
}

/// A choice that is made when the cluster and the queue are created.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Feature {
    /// The queue has a name that no topic can have.
    OddName,
    DeadLetters,
    /// Messages expire after [`TTL`].
    Ttl,
    /// The queue has one replica.
    OneReplica,
    /// The brokers have a bucket. A single one confirms nothing before its backup has it.
    Bucket,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Operation {
    Send(Via),
    /// Sends to a broker whose clock is wrong by this many minutes.
    SendAtWrongTime(Via, i64),
    /// Empties a new list, and sends after this many milliseconds, which is about when the list is deleted.
    SendToIdleList(Via, u64),
    /// Receives a message and finishes it.
    Take(Via),
    /// The same, with a command that waits for a message.
    Wait(Via),
    /// Receives a message, and releases or rejects it.
    Release(Via),
    Reject(Via),
    /// Receives a message, and keeps it until a later step settles it.
    Hold(Via),
    Settle(Verdict),
    /// Reads the messages without receiving them.
    Look(Via),
    Count(Via),
    Purge(Via),
    Replay,
    Redrive,
    /// Waits until all messages have expired.
    Expire,
    /// Resets the offsets of the queue's group to the start, as for a consumer group.
    ResetGroup,
    DeleteGroup,
    DeleteRecords,
    DeleteTopic,
    /// Deletes the topic that Kafka's workers read, and creates the queue again.
    DeleteLanes,
    AddPartition,
    Recreate,
    /// Exports the queue, deletes it, and applies the file.
    ExportAndApply,
    SetOnTopic(&'static str, &'static str),
    /// Moves the messages to the bucket.
    Tier,
    /// Denies everything, while the broker is frozen for up to this many seconds, and then tries an operation there.
    Deny(Attempt, u64),
    SleepMs(u64),
    Restart(Down),
    RestartAll(Down),
    Freeze,
    /// Loses the only replica, and accepts the loss.
    LoseDisk,
    /// Restores all brokers from their backups.
    Restore,
    /// Lets a standby take over, and then tries an operation at the old broker.
    Takeover(Attempt),
}

/// An operation that must be denied.
#[derive(Clone, Copy, Debug)]
pub(super) enum Attempt {
    Send(Via),
    Take(Via),
    Purge(Via),
}

/// A cluster, a queue, and the operations on it, each with the index of its broker.
#[derive(Clone, Debug)]
pub(super) struct Plan {
    pub(super) seed: u64,
    pub(super) brokers: i32,
    pub(super) origin: Origin,
    pub(super) features: Vec<Feature>,
    pub(super) steps: Vec<(Operation, usize)>,
}

pub(super) const TTL: Duration = Duration::from_secs(120);

/// The value of `redis.empty.list.ms`.
pub(super) const EMPTY_LIST_MS: u64 = 1000;

/// A month in minutes.
pub(super) const MONTH: i64 = 30 * 24 * 60;

const SETTINGS: [(&str, &str); 7] = [
    ("cleanup.policy", "compact"),
    ("cleanup.policy", "compact,delete"),
    ("cleanup.policy", "delete"),
    ("retention.ms", "1000"),
    ("retention.bytes", "1"),
    ("segment.ms", "1000"),
    ("message.timestamp.type", "LogAppendTime"),
];

impl Plan {
    /// Draws a plan from a random subset of the operations, so that rare ones meet.
    pub(super) fn draw(seed: u64, brokers: i32) -> Plan {
        use Feature::*;
        let rng = &mut Rng::new(seed);
        let origin = *rng.pick(&[Origin::Amqp, Origin::AutoDelete, Origin::Sqs, Origin::List, Origin::Share]);
        let mut plan = Plan { seed, brokers, origin, features: Vec::new(), steps: Vec::new() };
        for feature in [OddName, *rng.pick(&[DeadLetters, Ttl, OneReplica]), Bucket] {
            if rng.one_in(2) && plan.can_have(feature) {
                plan.features.push(feature);
            }
        }
        let kinds: Vec<usize> = (0..plan.operations(rng).len()).filter(|kind| *kind < 2 || rng.one_in(3)).collect();
        while plan.steps.len() < 40 {
            // Half of the steps are sends and takes.
            let kind = if rng.one_in(2) { *rng.pick(&[0, 0, 1]) } else { *rng.pick(&kinds) };
            let operation = plan.operations(rng)[kind];
            if plan.allows(operation) {
                plan.steps.push((operation, rng.index(brokers as usize)));
            }
        }
        plan
    }

    pub(super) fn has(&self, feature: Feature) -> bool {
        self.features.contains(&feature)
    }

    pub(super) fn is_possible(&self) -> bool {
        self.features.iter().all(|it| self.can_have(*it)) && self.steps.iter().all(|(it, _)| self.allows(*it))
    }

    fn can_have(&self, feature: Feature) -> bool {
        match feature {
            Feature::OddName => matches!(self.origin, Origin::Amqp | Origin::AutoDelete | Origin::List),
            Feature::DeadLetters => matches!(self.origin, Origin::Amqp | Origin::Sqs | Origin::Share),
            Feature::Ttl => matches!(self.origin, Origin::Amqp | Origin::Sqs),
            Feature::OneReplica => self.brokers > 1,
            Feature::Bucket => true,
        }
    }

    /// Returns one operation of each kind, with random arguments.
    fn operations(&self, rng: &mut Rng) -> Vec<Operation> {
        use Operation::*;
        let via = *rng.pick(&[Via::Kafka, Via::ShareGroup, Via::Amqp, Via::Sqs, Via::Redis, Via::Http, Via::Cli]);
        let down = *rng.pick(&[Down::Stop, Down::Kill, Down::PowerCut]);
        let attempt = *rng.pick(&[Attempt::Send(via), Attempt::Take(via), Attempt::Purge(via)]);
        let (name, value) = *rng.pick(&SETTINGS);
        let longest_ms = *rng.pick(&[3_000, 30_000]);
        vec![
            Send(via),
            Take(via),
            SendAtWrongTime(via, *rng.pick(&[-MONTH, -30, 30, MONTH])),
            SendToIdleList(via, EMPTY_LIST_MS - 50 + rng.within(0..100)),
            Wait(via),
            Release(via),
            Reject(via),
            Hold(via),
            Settle(*rng.pick(&[Verdict::Accept, Verdict::Release])),
            Look(via),
            Count(via),
            Purge(via),
            Replay,
            Redrive,
            Expire,
            ResetGroup,
            DeleteGroup,
            DeleteRecords,
            DeleteTopic,
            DeleteLanes,
            AddPartition,
            Recreate,
            ExportAndApply,
            SetOnTopic(name, value),
            Tier,
            Deny(attempt, *rng.pick(&[0, 2, 12])),
            SleepMs(rng.within(0..longest_ms)),
            Restart(down),
            RestartAll(down),
            Freeze,
            LoseDisk,
            Restore,
            Takeover(attempt),
        ]
    }

    /// Returns true if the manual offers an operation for this queue.
    fn allows(&self, operation: Operation) -> bool {
        use Operation::*;
        use Via::*;
        let is_share = self.origin == Origin::Share;
        let receives = |via| match via {
            Amqp | Cli => true,
            Kafka | ShareGroup => is_share,
            Sqs => !is_share && !self.has(Feature::OddName),
            Redis | Http => !is_share,
        };
        let is_offered = |attempt| match attempt {
            Attempt::Send(via) => self.allows(Send(via)),
            Attempt::Take(via) => self.allows(Take(via)),
            Attempt::Purge(via) => self.allows(Purge(via)),
        };
        match operation {
            Send(via) | SendAtWrongTime(via, _) => via == Kafka || (receives(via) && via != ShareGroup),
            SendToIdleList(via, _) => self.origin == Origin::List && self.allows(Send(via)),
            Take(via) => receives(via),
            Wait(via) => receives(via) && via != Http,
            Release(via) => receives(via) && !matches!(via, Kafka | Redis),
            Reject(via) => receives(via) && matches!(via, Amqp | ShareGroup | Http),
            Hold(via) => receives(via) && matches!(via, Amqp | Sqs),
            Look(via) => via == Kafka || (via == Redis && !is_share),
            Count(via) | Purge(via) => receives(via) && !matches!(via, Kafka | ShareGroup),
            DeleteLanes => is_share,
            Redrive => self.has(Feature::DeadLetters),
            Expire => self.has(Feature::Ttl),
            ExportAndApply => self.origin != Origin::List,
            Tier | Restore => self.has(Feature::Bucket),
            Deny(attempt, frozen_s) => is_offered(attempt) && (frozen_s == 0 || self.brokers > 1),
            LoseDisk => self.has(Feature::OneReplica),
            // The connection to the old broker must be open before the takeover.
            Takeover(attempt @ (Attempt::Send(via) | Attempt::Take(via) | Attempt::Purge(via))) => {
                self.brokers == 1
                    && self.has(Feature::Bucket)
                    && is_offered(attempt)
                    && matches!(via, Amqp | Sqs | Redis)
            }
            _ => true,
        }
    }
}
