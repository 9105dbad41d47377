//! The error replies. Each begins with a code, by which clients choose their exceptions.

use push_queue::{End, QueueError};
use queues::ClientError;

/// The result of a command.
pub(crate) type Result<T> = std::result::Result<T, Error>;

/// An error reply.
#[derive(Clone)]
pub(crate) struct Error {
    pub(crate) text: String,
    pub(crate) effect: Effect,
}

/// The effect of an error on its connection.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Effect {
    Reply,
    /// This broker can't serve the connection. Clients reconnect after a close, but pass a reply on to their program.
    Close,
    /// Like `Close`, for an ordinary reason.
    BrokerStops,
}

impl Error {
    pub(crate) fn new(text: impl Into<String>) -> Self {
        Error { text: text.into(), effect: Effect::Reply }
    }

    pub(crate) fn ends_connection(&self) -> bool {
        self.effect != Effect::Reply
    }

    pub(crate) fn syntax() -> Self {
        Error::new("ERR syntax error")
    }

    /// Names only the command, because its arguments may be secrets.
    pub(crate) fn unknown(what: &str, name: &[u8]) -> Self {
        Error::new(format!(
            "ERR unknown {what} '{:.32}': this is Tidelog, which has only lists that are used as queues; anything else \
             needs a real Redis",
            String::from_utf8_lossy(name)
        ))
    }
}

impl From<ClientError> for Error {
    fn from(error: ClientError) -> Self {
        use ClientError::*;
        let text = match &error {
            Queue(name, QueueError::WrongEnd(end)) => {
                let (push, pop) = if *end == End::Left { ('L', 'R') } else { ('R', 'L') };
                format!(
                    "ERR '{}' is a queue, and can't be used as a stack: while it has several values, add to it with {push}PUSH \
                     and take from it with {pop}POP",
                    name.name
                )
            }
            Queue(name, error @ QueueError::TooMany) => format!("ERR '{}' is too long for this: {error}", name.name),
            Queue(name, error) => format!("ERR '{}': {error}", name.name),
            NotPushQueue(name) => {
                format!("WRONGTYPE '{}' is a queue for Kafka clients, which is no list; choose another key", name.name)
            }
            PlainTopic(_) => format!("WRONGTYPE {error}"),
            Locked(name) => format!("WRONGTYPE '{}' is the exclusive queue of an AMQP client", name.name),
            Denied { .. } | NoAcl(_) | TopicDenied(..) => format!("NOPERM {error}"),
            _ => format!("ERR {error}"),
        };
        let effect = match error {
            Unavailable(queues::Unavailable::Stopping) => Effect::BrokerStops,
            Unavailable(queues::Unavailable::NoBucket) => Effect::Reply,
            Unavailable(_) | LoginExpired | UserDeleted => Effect::Close,
            _ => Effect::Reply,
        };
        Error { text, effect }
    }
}
