//! The audit log of a broker with ACLs: which user was denied what or changed what, and from which address.
//!
//! Each denial and each change is one line of the logger `audit`. Clients choose the names, and can send any number of
//! requests. So names are quoted and shortened, the same denial is logged once a minute, and the lines per minute are
//! limited.

use std::net::IpAddr;

use node::LogLimit;
use security::{Operation, Requester, ResourceType};

use crate::peer::Peer;

/// The length to which names are truncated. No topic name is longer.
const MAX_NAME_BYTES: usize = 249;

/// The audit log.
pub(crate) struct Audit {
    rejections: LogLimit,
    changes: LogLimit,
}

impl Default for Audit {
    fn default() -> Self {
        let report =
            |lines: u64| tracing::info!(target: "audit", lines, "omitted as duplicates or over the rate limit");
        Audit { rejections: LogLimit::reporting(report), changes: LogLimit::reporting(report) }
    }
}

impl Audit {
    /// Logs that a client was denied an operation on a resource.
    pub(crate) fn rejected(&self, requester: &Requester<'_>, operation: Operation, resource: ResourceType, name: &str) {
        let principal = requester.principal;
        let host = requester.host;
        let name = shortened(name);
        let operation = operation.name();
        let resource = resource.name();
        if self.rejections.allows_once(format!("{principal} {host} {operation} {resource} {name}")) {
            tracing::info!(target: "audit", ?principal, %host, operation, resource, ?name, "denied");
        }
    }

    /// Logs that a client could not connect or log in.
    pub(crate) fn rejected_connection(&self, host: IpAddr, listener: &str, reason: &str) {
        let host = host.to_canonical();
        let reason = shortened(reason);
        if self.rejections.allows_once(format!("{host} {listener} {reason}")) {
            tracing::info!(target: "audit", %host, listener, why = ?reason, "connection rejected");
        }
    }

    /// Logs a change that a client has made.
    pub(crate) fn changed(&self, peer: &Peer, what: &str) {
        let principal = peer.principal();
        let client = peer.address;
        if self.changes.allows() {
            tracing::info!(target: "audit", ?principal, %client, what = ?shortened(what), "changed");
        }
    }
}

fn shortened(name: &str) -> &str {
    &name[..name.floor_char_boundary(MAX_NAME_BYTES)]
}
