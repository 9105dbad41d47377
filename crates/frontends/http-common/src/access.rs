//! Decides which host names the console accepts, and whether passwords can be sent to it safely.

use std::net::IpAddr;
use std::path::PathBuf;

use axum::http::HeaderMap;
use axum::http::header::{FORWARDED, HOST, HeaderName, ORIGIN};

use crate::failure::Failure;

/// How users reach the console over the network.
#[derive(Clone, Debug, Default)]
pub struct Access {
    /// True if the port is open to other machines.
    pub is_public: bool,
    /// True if users reach the port by HTTPS.
    pub has_tls: bool,
    /// True if passwords may cross the network unencrypted (`http.plaintext.login.enable`).
    pub allows_plaintext_login: bool,
    /// The host names in `console.hosts`, such as that of a reverse proxy.
    pub hosts: Vec<String>,
    /// The origins in `http.allowed.origins`.
    pub allowed_origins: Vec<String>,
    /// The host names that the broker advertises to Kafka clients. Browsers may use them too.
    pub advertised_hosts: Vec<String>,
    /// The CA for the client settings of new users.
    pub ca: ClusterCa,
}

/// The CA that has signed the brokers' certificates, as far as it is known.
#[derive(Clone, Debug, Default)]
pub struct ClusterCa {
    /// The certificate in PEM format.
    pub pem: Option<String>,
    /// A file with the certificate on the console's machine.
    pub path: Option<PathBuf>,
}

impl Access {
    /// Fails if a request's password could be eavesdropped on: it neither uses TLS, nor stays on this machine. The check
    /// trusts the request's headers, because it only protects the sender's own password.
    pub fn check_private(&self, request: &HeaderMap) -> Result<(), Failure> {
        let is_local = !self.is_public || is_this_machine(host_name(host(request)));
        if is_local || self.is_https(request) || self.allows_plaintext_login {
            return Ok(());
        }
        Err(Failure::Forbidden(
            "passwords are not accepted over plain HTTP from other machines; start the broker with --set \
             http.tls.enable=true, or with --set http.plaintext.login.enable=true if you trust the network"
                .to_owned(),
        ))
    }

    /// Returns true if the client used HTTPS, either to this port or to a proxy in front of it.
    pub fn is_https(&self, request: &HeaderMap) -> bool {
        let says = |name: HeaderName, text: &str| {
            let value = request.get(name).and_then(|value| value.to_str().ok());
            value.is_some_and(|value| value.to_lowercase().contains(text))
        };
        self.has_tls
            || says(HeaderName::from_static("x-forwarded-proto"), "https")
            || says(FORWARDED, "proto=https")
            || says(ORIGIN, "https://")
    }

    /// Returns true for a host name that an outsider can't point at this machine (DNS rebinding). Names without a dot
    /// belong to the local network.
    pub fn knows_host(&self, name: &str) -> bool {
        is_local_or_address(name)
            || !name.is_empty() && !name.contains('.')
            || self.advertised_hosts.iter().any(|host| host.eq_ignore_ascii_case(name))
            || self.lists_host(name)
    }

    /// Returns true if a host name is in `console.hosts`, with any port.
    pub(crate) fn lists_host(&self, name: &str) -> bool {
        self.hosts.iter().any(|host| host_name(host).eq_ignore_ascii_case(name))
    }
}

/// Returns a request's `Host` header.
pub fn host(request: &HeaderMap) -> &str {
    request.get(HOST).and_then(|host| host.to_str().ok()).unwrap_or_default()
}

/// Returns the host without the port.
pub fn host_name(host: &str) -> &str {
    match host.rsplit_once(':') {
        Some((name, port)) if port.chars().all(|digit| digit.is_ascii_digit()) => name,
        _ => host,
    }
}

/// Returns true for localhost names and IP addresses. A foreign page can't use these for DNS rebinding.
fn is_local_or_address(name: &str) -> bool {
    is_this_machine(name) || address(name).is_some()
}

/// Returns true for localhost names and loopback addresses, which mean that the browser runs on this machine.
pub fn is_this_machine(name: &str) -> bool {
    name == "localhost" || name.ends_with(".localhost") || address(name).is_some_and(|address| address.is_loopback())
}

fn address(name: &str) -> Option<IpAddr> {
    name.trim_start_matches('[').trim_end_matches(']').parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_name_that_allows_dns_rebinding_is_not_local() {
        for name in ["localhost", "127.0.0.1", "[::1]", "10.0.0.7", "tidelog.localhost"] {
            assert!(is_local_or_address(name), "{name}");
        }
        for name in ["evil.example", "localhost.evil.example", "127.0.0.1.evil.example", ""] {
            assert!(!is_local_or_address(name), "{name}");
        }
    }

    #[test]
    fn the_port_is_no_part_of_the_name() {
        assert_eq!(["a:1", "a", "[::1]:80", "[::1]"].map(host_name), ["a", "a", "[::1]", "[::1]"]);
    }
}
