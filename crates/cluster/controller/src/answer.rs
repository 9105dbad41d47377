//! The response to a command that another broker forwarded to the leader of the controller's Raft group.
//!
//! The format is that of a command: one byte for the format version, one byte for the kind, and a MessagePack map with
//! named fields (`docs/architecture/cluster-image.md`). Never rename a field, or reuse the number of a kind. An older
//! broker that can't read a newer outcome reports the result of its command as unknown.

#[cfg(test)]
mod tests;

use bytes::Bytes;
use model::BrokerId;
use serde::{Deserialize, Serialize};

use crate::apply::{Outcome, Rejection};
use crate::format::{self, FormatError};

/// The format version of the responses that this build writes, and the newest that it reads.
const ANSWER_VERSION: u8 = 1;

const APPLIED: u8 = 1;
const NOT_LEADER: u8 = 2;
const UNKNOWN: u8 = 3;

/// The result of a forwarded command.
#[derive(Clone, PartialEq, Debug)]
pub(crate) enum CommandResponse {
    /// The command was applied or rejected. Every broker gives the same answer to that command.
    Applied(Applied),
    /// The command was not written, because another broker leads, or an election is in progress.
    NotLeader(NotLeader),
    /// The command may have been written.
    Unknown(Unknown),
}

/// The outcome of a command that was applied or rejected.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub(crate) struct Applied {
    /// The index of the command in the log. It is 0 for a command that was rejected without being written.
    pub(crate) index: u64,
    pub(crate) outcome: Result<Outcome, Rejection>,
}

/// The leader of the controller's group, if the responding broker knows it.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub(crate) struct NotLeader {
    pub(crate) leader: Option<BrokerId>,
}

/// The reason why the result of a command is unknown.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub(crate) struct Unknown {
    pub(crate) reason: String,
}

impl CommandResponse {
    pub(crate) fn rejected(rejection: Rejection) -> Self {
        CommandResponse::Applied(Applied { index: 0, outcome: Err(rejection) })
    }

    pub(crate) fn encode(&self) -> Bytes {
        match self {
            CommandResponse::Applied(body) => encode(APPLIED, body),
            CommandResponse::NotLeader(body) => encode(NOT_LEADER, body),
            CommandResponse::Unknown(body) => encode(UNKNOWN, body),
        }
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<CommandResponse, FormatError> {
        let body = format::check_version("controller's answer", ANSWER_VERSION, bytes)?;
        let (kind, fields) = body.split_first().ok_or(FormatError::Empty { what: "controller's answer" })?;
        match *kind {
            APPLIED => read(fields).map(CommandResponse::Applied),
            NOT_LEADER => read(fields).map(CommandResponse::NotLeader),
            UNKNOWN => read(fields).map(CommandResponse::Unknown),
            unknown => Err(FormatError::UnknownAnswer { kind: unknown }),
        }
    }
}

fn encode(kind: u8, body: &impl Serialize) -> Bytes {
    let mut answer = vec![ANSWER_VERSION, kind];
    format::write_fields(&mut answer, body);
    answer.into()
}

fn read<T: serde::de::DeserializeOwned>(fields: &[u8]) -> Result<T, FormatError> {
    format::read_fields("controller's answer", fields)
}
