//! The errors of the source, in words for the mirror's operator.

use client::ClientError;
use model::{ErrorCode, HostPort};

/// Describes an error of the source. The client's own messages give advice for the command line, and name the user.
pub fn explain(error: ClientError) -> String {
    const CONFIG: &str = "the source's client settings";
    let cause = |reason: &str| reason.split([';', ',']).next().unwrap_or_default().to_owned();
    match error {
        ClientError::GaveUp { last, .. } => explain(*last),
        ClientError::Unreachable { addresses, reason } => {
            let addresses = addresses.iter().map(HostPort::to_string).collect::<Vec<_>>().join(" or ");
            format!("cannot reach the source at {addresses}: {reason}; check the address, the firewall, and {CONFIG}")
        }
        ClientError::Misadvertised { broker, advertised, reason, .. } => format!(
            "cannot reach the source's broker {broker} at its advertised address {advertised}: {reason}; check the \
             broker, and that this cluster can connect to that address"
        ),
        ClientError::NotKafka { address, reason } => {
            format!("cannot talk to {address}: {}; check the port, and security.protocol in {CONFIG}", cause(&reason))
        }
        ClientError::Unanswered { address, .. } => format!(
            "cannot talk to {address}: it closed the connection without a response; check the port, and \
             security.protocol in {CONFIG}"
        ),
        ClientError::Lost { address, reason } => {
            format!("lost the connection to the source at {address}: {reason}")
        }
        ClientError::NoTls { address, reason } => {
            format!("TLS with {address} failed: {}; check the ssl settings in {CONFIG}", cause(&reason))
        }
        ClientError::NoLogin { address } => {
            format!("{address} requires authentication; set security.protocol and sasl.jaas.config in {CONFIG}")
        }
        ClientError::NoToken(reason) => format!("authentication at the source failed: {reason}"),
        ClientError::Unsupported { api, .. } => {
            format!("the source supports no usable version of {api}; use a broker's port, not a controller's")
        }
        ClientError::Rejected { what, code, message } if what.starts_with("authenticating") => match (code, message) {
            (ErrorCode::UnsupportedSaslMechanism | ErrorCode::IllegalSaslState, Some(reason)) => {
                format!("authentication at the source failed: {reason}; check the sasl settings in {CONFIG}")
            }
            (_, Some(reason)) => {
                format!("the source rejects the login: {reason}; check the permissions of the identity, and {CONFIG}")
            }
            _ => format!("the source rejects the credentials; check the user, password and mechanism in {CONFIG}"),
        },
        ClientError::Invalid(reason) if reason.starts_with("authenticating") => {
            "the source's SCRAM response is invalid; check that the address is the right one".to_owned()
        }
        ClientError::Rejected { what, code, .. } => match missing_permission(code) {
            Some(permission) => format!("{what} at the source is not authorized; grant its user {permission}"),
            None => format!("{what} at the source failed with {}", code.name()),
        },
        ClientError::Unreadable { topic, partition, offset, reason, .. } => {
            format!("{topic}-{partition} can't be read at offset {offset} of the source: {reason}")
        }
        ClientError::UnknownTopic { topic, .. } => format!("the source has no topic {topic}"),
        other => format!("the source is not available: {other}"),
    }
}

/// Returns the permission that an error code of a mirror's request asks for.
pub(crate) fn missing_permission(code: ErrorCode) -> Option<&'static str> {
    match code {
        ErrorCode::TopicAuthorizationFailed => Some("Read on the topic"),
        ErrorCode::GroupAuthorizationFailed => Some("Describe on the group"),
        ErrorCode::ClusterAuthorizationFailed => Some("Describe on the cluster"),
        _ => None,
    }
}
