//! The events of a history: requests and responses of clients, in the order of each client.

use std::fmt;

use model::Mutex;

/// The content of a record: a number that no other record of the history has.
pub type Value = u64;

/// A transaction: a number that no other transaction of the history has.
pub type Transaction = u64;

/// A partition of a topic, printed as `topic-0`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Partition {
    /// The topic's name.
    pub topic: String,
    /// The partition's index.
    pub number: i32,
}

/// A step of one process. A process is a producer or a consumer, and its name is unique in the history.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Event {
    /// A producer is about to pass a value to its client library.
    Send {
        /// The producer.
        process: String,
        /// The partition.
        at: Partition,
        /// The value.
        value: Value,
    },
    /// The broker acknowledged a value at an offset.
    Acknowledged {
        /// The value.
        value: Value,
        /// The offset, or a negative number if the client does not know it. librdkafka acknowledges a batch without its
        /// response once a later batch of the same producer has succeeded.
        offset: i64,
    },
    /// The value is certainly not in the log. A timeout does not count as a failure, because the write may have
    /// happened.
    Failed {
        /// The value.
        value: Value,
    },
    /// A consumer received a record.
    Polled {
        /// The consumer.
        process: String,
        /// The partition.
        at: Partition,
        /// The offset.
        offset: i64,
        /// The value.
        value: Value,
    },
    /// A client is about to request the deletion of all records below an offset. From then on they may be missing, even
    /// if the request fails.
    Removed {
        /// The partition.
        at: Partition,
        /// The first offset that must stay.
        below: i64,
    },
    /// A consumer's partitions or positions changed, by a rebalance or a seek. So its next offset may be lower or much
    /// higher.
    Repositioned {
        /// The consumer.
        process: String,
    },
    /// A value that is about to be sent belongs to a transaction.
    InTransaction {
        /// The transaction.
        transaction: Transaction,
        /// The value.
        value: Value,
    },
    /// A producer is about to request the commit of a transaction.
    Committing {
        /// The transaction.
        transaction: Transaction,
    },
    /// The coordinator acknowledged the commit of a transaction.
    Committed {
        /// The transaction.
        transaction: Transaction,
    },
    /// The transaction is certainly not committed, and never will be.
    Aborted {
        /// The transaction.
        transaction: Transaction,
    },
    /// A consumer is about to read, and wants only committed records (`read_committed`).
    ReadsCommitted {
        /// The consumer.
        process: String,
    },
}

/// All events, with those of each process in their order.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct History {
    /// The events in the order of recording.
    pub events: Vec<Event>,
}

/// Collects a history from several threads.
#[derive(Debug, Default)]
pub struct Recorder {
    events: Mutex<Vec<Event>>,
}

impl Partition {
    /// Creates the partition `number` of `topic`.
    pub fn new(topic: &str, number: i32) -> Self {
        Self { topic: topic.to_owned(), number }
    }
}

impl fmt::Display for Partition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.topic, self.number)
    }
}

impl Recorder {
    /// Records [`Event::Send`]. Call this before the client library gets the value.
    pub fn send(&self, process: &str, at: &Partition, value: Value) {
        self.push(Event::Send { process: process.to_owned(), at: at.clone(), value });
    }

    /// Records [`Event::Acknowledged`].
    pub fn acknowledged(&self, value: Value, offset: i64) {
        self.push(Event::Acknowledged { value, offset });
    }

    /// Records [`Event::Failed`].
    pub fn failed(&self, value: Value) {
        self.push(Event::Failed { value });
    }

    /// Records [`Event::Polled`].
    pub fn polled(&self, process: &str, at: &Partition, offset: i64, value: Value) {
        self.push(Event::Polled { process: process.to_owned(), at: at.clone(), offset, value });
    }

    /// Records [`Event::Removed`]. Call this before the request is sent.
    pub fn removed(&self, at: &Partition, below: i64) {
        self.push(Event::Removed { at: at.clone(), below });
    }

    /// Records [`Event::Repositioned`].
    pub fn repositioned(&self, process: &str) {
        self.push(Event::Repositioned { process: process.to_owned() });
    }

    /// Records [`Event::InTransaction`]. Call this before the client library gets the value.
    pub fn in_transaction(&self, transaction: Transaction, value: Value) {
        self.push(Event::InTransaction { transaction, value });
    }

    /// Records [`Event::Committing`]. Call this before the request is sent.
    pub fn committing(&self, transaction: Transaction) {
        self.push(Event::Committing { transaction });
    }

    /// Records [`Event::Committed`].
    pub fn committed(&self, transaction: Transaction) {
        self.push(Event::Committed { transaction });
    }

    /// Records [`Event::Aborted`].
    pub fn aborted(&self, transaction: Transaction) {
        self.push(Event::Aborted { transaction });
    }

    /// Records [`Event::ReadsCommitted`]. Call this before the consumer's first poll.
    pub fn reads_committed(&self, process: &str) {
        self.push(Event::ReadsCommitted { process: process.to_owned() });
    }

    /// Returns the events recorded so far.
    pub fn history(&self) -> History {
        History { events: self.events.lock().clone() }
    }

    fn push(&self, event: Event) {
        self.events.lock().push(event);
    }
}
