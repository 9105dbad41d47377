//! Errors of the client. Each message names the address or resource, the cause, and the fix.

use model::{ErrorCode, HostPort};
use wire::StrBytes;

/// An error of an operation. Each message is one line for users.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ClientError {
    /// None of the bootstrap addresses answers.
    #[error("cannot reach {}: {reason}; {}", list(.addresses), reason.hint(.addresses))]
    Unreachable {
        /// The addresses that were tried.
        addresses: Vec<HostPort>,
        /// The reason at the last address.
        reason: NoConnection,
    },
    /// The cluster advertises an address for one of its brokers that this machine cannot reach.
    #[error(
        "{bootstrap} responded, but advertises broker {broker} at {advertised}, which can't be reached: {reason}; start \
         broker {broker} with `--advertise HOST:PORT` for the listener of {bootstrap} (setting \
         advertised.listeners), with an address that clients can reach"
    )]
    Misadvertised {
        /// The bootstrap address that answered.
        bootstrap: HostPort,
        /// The id of the unreachable broker.
        broker: i32,
        /// The broker's address in the Metadata response.
        advertised: HostPort,
        /// The reason why the connection failed.
        reason: NoConnection,
        /// The number of brokers. One of several brokers may have just died, and others will soon lead in its place.
        brokers: usize,
    },
    /// A broker that was reached before no longer answers.
    #[error("lost the connection to {address}: {reason}; see `tidelog cluster status`")]
    Lost {
        /// The broker's address.
        address: HostPort,
        /// The operating system's message.
        reason: String,
    },
    /// The address answers, but not in Kafka's protocol.
    #[error(
        "{address} does not speak Kafka's protocol ({reason}); check the port; a broker's default port is {}",
        model::DEFAULT_PORT
    )]
    NotKafka {
        /// The address that was asked.
        address: HostPort,
        /// The fault in the response.
        reason: String,
    },
    /// The address closes the connection at the first request.
    #[error(
        "{address} closed the connection without a response; check the port, and that the broker is not stopping or \
         removed from its cluster{}",
        if *.has_tls { "" } else { "; if it uses TLS, the client must use it, too: --tls, or --user" }
    )]
    Unanswered {
        /// The address that was asked.
        address: HostPort,
        /// True if the client uses TLS. A listener with TLS closes a plaintext connection without a response.
        has_tls: bool,
    },
    /// The TLS handshake failed, because one side rejected the other.
    #[error("TLS with {address} failed: {reason}")]
    NoTls {
        /// The address that was asked.
        address: HostPort,
        /// The fault, and the fix.
        reason: String,
    },
    /// The broker requires a login, and the client has no credentials.
    #[error("{address} requires authentication; specify a user with --user")]
    NoLogin {
        /// The address that was asked.
        address: HostPort,
    },
    /// The client has no token that the broker accepts.
    #[error("{0}")]
    NoToken(String),
    /// A request timed out.
    #[error("{address} did not respond to {api} within {waited_ms} ms")]
    Silent {
        /// The broker's address.
        address: HostPort,
        /// The API of the request, or the TLS handshake.
        api: &'static str,
        /// The waiting time, in milliseconds.
        waited_ms: u128,
    },
    /// The broker and this client have no common version of an API.
    #[error("{address} and this client have no version of {api} in common; use the client of the broker's own version")]
    Unsupported {
        /// The broker's address.
        address: HostPort,
        /// The API.
        api: &'static str,
    },
    /// An unknown topic.
    #[error("there is no topic '{topic}'; {}create it with `tidelog topic create {topic}`", did_you_mean(.nearest))]
    UnknownTopic {
        /// The requested name.
        topic: String,
        /// The existing name that is most similar.
        nearest: Option<String>,
    },
    /// An unknown partition.
    #[error("{topic} has no partition {partition}: it has {}", partitions(*.count))]
    UnknownPartition {
        /// The topic.
        topic: String,
        /// The requested partition.
        partition: i32,
        /// The number of partitions that the topic has.
        count: usize,
    },
    /// The broker rejected the request.
    #[error("{what} failed: {}", rejection(*.code, .message))]
    Rejected {
        /// The rejected operation, such as "producing to orders-0".
        what: String,
        /// Kafka's error code.
        code: ErrorCode,
        /// The broker's own message.
        message: Option<String>,
    },
    /// Writing a batch failed, but the batch may be in the log anyway.
    #[error("{reason}; the records may or may not have been written")]
    Unsure {
        /// The error of the attempt.
        reason: Box<ClientError>,
    },
    /// A batch that cannot be read.
    #[error("{topic}-{partition} cannot be read at offset {offset}: {reason}")]
    Unreadable {
        /// The topic.
        topic: String,
        /// The partition.
        partition: i32,
        /// The first unreadable offset.
        offset: i64,
        /// The first offset after the corruption.
        skip_to: i64,
        /// The corruption.
        reason: String,
    },
    /// A request that cannot be sent, or a response without the expected content.
    #[error("{0}")]
    Invalid(String),
    /// Retries failed until the timeout.
    #[error("{last} (gave up after {waited_ms} ms)")]
    GaveUp {
        /// The error of the last attempt.
        last: Box<ClientError>,
        /// The total time of the attempts, in milliseconds.
        waited_ms: u128,
    },
}

/// The reason why a connection could not be made.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoConnection {
    /// The machine answers, but nothing listens at the port.
    #[error("connection refused")]
    Rejected,
    /// An unknown host name.
    #[error("the name {0} can't be resolved")]
    UnknownName(String),
    /// No response.
    #[error("no response within {waited_ms} ms")]
    Silent {
        /// The waiting time, in milliseconds.
        waited_ms: u128,
    },
    /// The connection was lost before both ends had agreed on TLS.
    #[error("it closed the connection in the TLS handshake")]
    NoHandshake,
    /// Any other message of the operating system.
    #[error("{0}")]
    Other(String),
}

impl NoConnection {
    fn hint(&self, addresses: &[HostPort]) -> &'static str {
        match self {
            NoConnection::UnknownName(_) => "is it spelled right?",
            NoConnection::NoHandshake => "does the listener use TLS?",
            _ if addresses.iter().all(HostPort::is_local) => "is the broker running? start one with `tidelog`",
            NoConnection::Rejected => {
                "is a broker running there, and open to other machines? start it with `tidelog --listen :9092 \
                 --advertise HOST:PORT`"
            }
            NoConnection::Silent { .. } | NoConnection::Other(_) => {
                "is the address right, and is the port open in the firewall?"
            }
        }
    }
}

impl ClientError {
    /// Builds an error for a rejected operation.
    pub(crate) fn rejected(what: impl Into<String>, code: ErrorCode, message: Option<String>) -> Self {
        ClientError::Rejected { what: what.into(), code, message: message.filter(|text| !text.is_empty()) }
    }

    /// Builds an error for a partition in a Fetch response.
    pub(crate) fn not_read(topic: &str, partition: i32, offset: i64, code: ErrorCode) -> Self {
        let message = (code == ErrorCode::CorruptMessage)
            .then(|| format!("the batch at offset {offset} is corrupt; see `tidelog cluster status`"));
        ClientError::rejected(format!("reading {topic}-{partition}"), code, message)
    }

    /// Returns an error unless the code is NONE.
    pub(crate) fn check(
        code: i16,
        what: impl FnOnce() -> String,
        message: Option<&StrBytes>,
    ) -> Result<(), ClientError> {
        match ErrorCode::from_code(code) {
            ErrorCode::None => Ok(()),
            code => Err(ClientError::rejected(what(), code, message.map(StrBytes::to_string))),
        }
    }

    /// The broker's error code, if the broker rejected the request.
    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            ClientError::Rejected { code, .. } => Some(*code),
            ClientError::GaveUp { last, .. } => last.code(),
            ClientError::Unsure { reason } => reason.code(),
            _ => None,
        }
    }

    /// Turns an error that suggests a wrong address into that of a lost connection, which is retried. This is for an
    /// address that is known to be a broker's.
    pub(crate) fn of_known_broker(self) -> Self {
        match self {
            ClientError::NotKafka { address, reason } => ClientError::Lost { address, reason },
            ClientError::Unanswered { address, .. } => {
                ClientError::Lost { address, reason: "it closed the connection without a response".to_owned() }
            }
            other => other,
        }
    }

    /// Returns true if a retry may succeed, for example after a restart or a change of leaders.
    pub(crate) fn is_passing(&self) -> bool {
        match self {
            ClientError::Lost { .. } | ClientError::Silent { .. } => true,
            ClientError::Rejected { code, .. } => code.is_retriable(),
            ClientError::Misadvertised { brokers, .. } => *brokers > 1,
            _ => false,
        }
    }
}

/// Returns the responses of the brokers that have answered, or the first error if none has.
pub(crate) fn answered<T>(answers: Vec<Result<T, ClientError>>) -> Result<Vec<T>, ClientError> {
    let first_error = answers.iter().find_map(|answer| answer.as_ref().err().cloned());
    let answered: Vec<T> = answers.into_iter().flatten().collect();
    match first_error {
        Some(err) if answered.is_empty() => Err(err),
        _ => Ok(answered),
    }
}

fn list(addresses: &[HostPort]) -> String {
    addresses.iter().map(HostPort::to_string).collect::<Vec<_>>().join(" or ")
}

fn did_you_mean(nearest: &Option<String>) -> String {
    nearest.as_ref().map_or_else(String::new, |name| format!("did you mean '{name}'? otherwise "))
}

fn partitions(count: usize) -> String {
    match count {
        1 => "only partition 0".to_owned(),
        _ => format!("{count}, 0 to {}", count.saturating_sub(1)),
    }
}

fn rejection(code: ErrorCode, message: &Option<String>) -> String {
    let said = match message {
        Some(message) => message.trim_end_matches('.').to_owned(),
        None => code.name().to_lowercase().replace('_', " "),
    };
    // With these codes, the broker's own message already has the cause or the fix.
    let is_explained = matches!(code, ErrorCode::InvalidTopicException | ErrorCode::LeaderNotAvailable);
    match advice(code).filter(|_| message.is_none() || !is_explained) {
        Some(advice) => format!("{said}; {advice}"),
        None => said,
    }
}

/// Returns the fix for an error code, if there is one.
fn advice(code: ErrorCode) -> Option<&'static str> {
    Some(match code {
        ErrorCode::MessageTooLarge => "raise the topic's max.message.bytes, or send smaller records",
        ErrorCode::InvalidTimestamp => "check the clock of this machine, and the broker's",
        ErrorCode::TopicAlreadyExists => "choose another name, or add --if-not-exists",
        ErrorCode::NotEnoughReplicas | ErrorCode::NotEnoughReplicasAfterAppend => {
            "start the missing brokers, or lower min.insync.replicas"
        }
        ErrorCode::SaslAuthenticationFailed => "check the user's name and password",
        ErrorCode::TopicAuthorizationFailed
        | ErrorCode::GroupAuthorizationFailed
        | ErrorCode::ClusterAuthorizationFailed
        | ErrorCode::TransactionalIdAuthorizationFailed => "an administrator can allow it with `tidelog acl add`",
        ErrorCode::InconsistentGroupProtocol => {
            "choose another group: a queue or another kind of consumer uses this name"
        }
        ErrorCode::SecurityDisabled => "start the broker with --secure to enable users and ACLs",
        ErrorCode::UnstableOffsetCommit => {
            "try again when the group's open transaction has ended, or a mirror has copied the topic up to its offset"
        }
        ErrorCode::KafkaStorageError => "see the broker's log for the reason",
        ErrorCode::LeaderNotAvailable | ErrorCode::NotLeaderOrFollower => "the partition has no leader at the moment",
        ErrorCode::InvalidTopicException => {
            "a name has 1 to 249 letters, digits, '.', '_' or '-', and is not an internal topic's"
        }
        ErrorCode::UnsupportedVersion => {
            "after an upgrade of all brokers, `tidelog cluster upgrade` enables new features"
        }
        ErrorCode::TopicDeletionDisabled => "the broker has delete.topic.enable=false",
        _ => return None,
    })
}

/// Returns the operating system's message in lower case, without its error number.
pub fn os_error_message(error: &std::io::Error) -> String {
    let text = error.to_string();
    text.split(" (os error").next().unwrap_or(&text).to_lowercase()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn unreachable(addresses: &str, reason: NoConnection) -> String {
        ClientError::Unreachable { addresses: HostPort::parse_list(addresses).unwrap(), reason }.to_string()
    }

    #[test]
    fn nobody_listening_here_says_how_to_start_a_broker() {
        let said = "cannot reach localhost:9092: connection refused; is the broker running? start one with `tidelog`";
        assert_eq!(unreachable("localhost:9092", NoConnection::Rejected), said);
    }

    #[test]
    fn nobody_listening_elsewhere_says_how_to_let_others_in() {
        let said = unreachable("a:1,b:2", NoConnection::Rejected);
        assert!(said.starts_with("cannot reach a:1 or b:2: connection refused; "), "{said}");
        assert!(said.contains("--listen :9092"), "{said}");
    }

    #[test]
    fn silence_and_unknown_names_have_remedies_of_their_own() {
        assert!(unreachable("a:1", NoConnection::Silent { waited_ms: 5000 }).contains("firewall"));
        assert!(unreachable("a:1", NoConnection::UnknownName("a".into())).contains("spelled"));
    }

    #[test]
    fn a_rejection_carries_what_the_broker_says_and_what_to_do() {
        let rejected = ClientError::rejected("producing to t-0", ErrorCode::MessageTooLarge, None);
        assert_eq!(
            rejected.to_string(),
            "producing to t-0 failed: message too large; raise the topic's max.message.bytes, or send smaller records"
        );
        let rejected = ClientError::rejected("creating t", ErrorCode::InvalidConfig, Some("no such key".into()));
        assert_eq!(rejected.to_string(), "creating t failed: no such key");
    }

    #[test]
    fn an_unknown_name_is_answered_with_the_nearest() {
        let unknown = ClientError::UnknownTopic { topic: "ordes".into(), nearest: Some("orders".into()) };
        let said =
            "there is no topic 'ordes'; did you mean 'orders'? otherwise create it with `tidelog topic create ordes`";
        assert_eq!(unknown.to_string(), said);
    }
}
