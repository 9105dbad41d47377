//! Logs why the broker has closed a connection. Most clients only report that it is closed.

use std::net::SocketAddr;

use crate::service::AccessControl;

/// The reason for a connection above the limits.
pub(crate) const TOO_MANY_CONNECTIONS: &str =
    "too many connections; raise max.connections, max.connections.per.ip or the limit of open files";

/// The length to which a reason is truncated, since it may quote the client.
const MAX_REASON_BYTES: usize = 500;

impl AccessControl {
    /// Logs a closed connection, once a minute for each host and reason.
    pub fn warn_of_close(&self, client: SocketAddr, reason: &str) {
        let reason = &reason[..reason.floor_char_boundary(MAX_REASON_BYTES)];
        // Reasons that differ only in a size or a version are the same.
        let kind = reason.replace(|character: char| character.is_ascii_digit(), "");
        if self.connection_warnings.allows_once(format!("{} {kind}", client.ip())) {
            tracing::warn!(%client, ?reason, "connection closed");
        }
    }
}
