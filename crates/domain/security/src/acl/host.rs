//! The host of an ACL: an IP address, a CIDR range, or `*`.

use std::net::IpAddr;

use super::ANY;

/// Returns true if a string is a valid ACL host. Kafka accepts any string, but validates CIDR ranges (KIP-1276).
pub fn is_host(host: &str) -> bool {
    !host.is_empty() && (!host.contains('/') || range(host).is_some())
}

/// Returns true if a client's IP address matches the host of an ACL.
pub(super) fn contains(host: &str, address: IpAddr) -> bool {
    if host == ANY {
        return true;
    }
    // A prefix length of 0 matches every address: the shift overflows and returns `None`.
    match (range(host), address) {
        (Some((IpAddr::V4(first), bits)), IpAddr::V4(address)) => {
            let other = u32::from(first) ^ u32::from(address);
            other.checked_shr(32 - bits).unwrap_or(0) == 0
        }
        (Some((IpAddr::V6(first), bits)), IpAddr::V6(address)) => {
            let other = u128::from(first) ^ u128::from(address);
            other.checked_shr(128 - bits).unwrap_or(0) == 0
        }
        (Some(_), _) => false,
        (None, address) => host.parse() == Ok(address),
    }
}

/// Parses `address/bits`.
fn range(host: &str) -> Option<(IpAddr, u32)> {
    let (address, bits) = host.split_once('/')?;
    let address: IpAddr = address.parse().ok()?;
    let bits = bits.parse().ok().filter(|bits| *bits <= if address.is_ipv4() { 32 } else { 128 })?;
    Some((address, bits))
}
