//! The broken promises that the checks find.

/// The checks, with their names in Jepsen's Kafka workload.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Check {
    /// One offset was seen with more than one value.
    InconsistentOffsets,
    /// One value is at more than one offset.
    Duplicate,
    /// A consumer read past an acknowledged value, but no poll returned it.
    LostWrite,
    /// No consumer had read as far as an acknowledged value by the end.
    Unseen,
    /// A poll returned a value whose write certainly failed, or committed records with one of an aborted transaction
    /// (G1a).
    AbortedRead,
    /// A poll of committed records returned a value before its transaction was committed.
    PrecommittedRead,
    /// Polls of committed records returned some values of a transaction, but not all.
    TornTransaction,
    /// Polls of committed records returned no value of a transaction whose commit was acknowledged.
    LostTransaction,
    /// Successive polls of one process skip known values.
    PollSkip,
    /// Successive polls of one process go back or repeat.
    NonmonotonicPoll,
    /// One process's values are in the log in another order than it sent them.
    NonmonotonicSend,
    /// A value stands before one that was acknowledged before it was sent, by whatever process (a cycle of writes, G0).
    LateSend,
}

/// A broken promise in a history.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    /// The check that found it.
    pub check: Check,
    /// A description for users.
    pub what: String,
}
