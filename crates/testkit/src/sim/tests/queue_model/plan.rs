//! The operations on a queue, and their random choice.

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
    Kafka,
    Amqp,
    Sqs,
    Redis,
    /// RabbitMQ's management API.
    Http,
    /// `tidelog queue`
    Cli,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Operation {
    Send(Via),
    /// Sends to a broker whose clock is wrong by this many minutes.
    SendAtWrongTime(Via, i64),
    /// Receives a message and finishes it.
    Take(Via),
    /// The same, with a command that waits for a message.
    Wait(Via),
    /// Receives a message and releases it.
    Release(Via),
    Count(Via),
    Purge(Via),
    Replay,
    /// Resets the offsets of the queue's group to the start, as for a consumer group.
    ResetGroup,
    DeleteRecords,
    Recreate,
    SetOnTopic(&'static str, &'static str),
    SleepMs(u64),
    Restart(Down),
    RestartAll(Down),
    Freeze,
}

/// A cluster, a queue, and the operations on it, each with the index of its broker.
#[derive(Clone, Debug)]
pub(super) struct Plan {
    pub(super) seed: u64,
    pub(super) brokers: i32,
    pub(super) origin: Origin,
    pub(super) steps: Vec<(Operation, usize)>,
}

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
        let rng = &mut Rng::new(seed);
        let origin = *rng.pick(&[Origin::Amqp, Origin::AutoDelete, Origin::Sqs, Origin::List, Origin::Share]);
        let mut plan = Plan { seed, brokers, origin, steps: Vec::new() };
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

    /// Returns one operation of each kind, with random arguments.
    fn operations(&self, rng: &mut Rng) -> [Operation; 16] {
        use Operation::*;
        let via = *rng.pick(&[Via::Kafka, Via::Amqp, Via::Sqs, Via::Redis, Via::Http, Via::Cli]);
        let down = *rng.pick(&[Down::Stop, Down::Kill, Down::PowerCut]);
        let (name, value) = *rng.pick(&SETTINGS);
        let longest_ms = *rng.pick(&[3_000, 30_000]);
        [
            Send(via),
            Take(via),
            SendAtWrongTime(via, *rng.pick(&[-MONTH, -30, 30, MONTH])),
            Wait(via),
            Release(via),
            Count(via),
            Purge(via),
            Replay,
            ResetGroup,
            DeleteRecords,
            Recreate,
            SetOnTopic(name, value),
            SleepMs(rng.within(0..longest_ms)),
            Restart(down),
            RestartAll(down),
            Freeze,
        ]
    }

    /// Returns true if the manual offers an operation for this queue.
    fn allows(&self, operation: Operation) -> bool {
        use Operation::*;
        use Via::*;
        let serves = |via| self.origin != Origin::Share || matches!(via, Kafka | Amqp | Cli);
        match operation {
            // An idle list is deleted, and a Kafka client would create a plain topic in its place.
            Send(Kafka) | SendAtWrongTime(Kafka, _) => self.origin != Origin::List,
            Send(via) | SendAtWrongTime(via, _) => serves(via),
            Take(via) | Count(via) | Purge(via) => serves(via) && via != Kafka,
            Release(via) => serves(via) && !matches!(via, Kafka | Redis),
            Wait(Amqp) => self.origin != Origin::AutoDelete,
            Wait(via) => serves(via) && !matches!(via, Kafka | Http),
            _ => true,
        }
    }
}
