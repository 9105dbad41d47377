//! A host and a port: the address of a listener, or of a broker to connect to.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// The port of an address that specifies none: Kafka's usual port.
pub const DEFAULT_PORT: u16 = 9092;

/// A host and a port. The cluster image stores this type, so its fields must not change.
///
/// [`str::parse`] reads an address to connect to. [`HostPort::parse`] reads the address of a listener, whose host may
/// be empty and whose port may be 0.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct HostPort {
    /// A name, or an IP address without brackets. For a listener, empty means every interface.
    pub host: String,
    /// The TCP port. For a listener, 0 means any free port.
    pub port: u16,
}

/// A string that is not an address to connect to.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("'{0}' is not an address: use HOST:PORT, such as localhost:9092 or [::1]:9092")]
pub struct InvalidAddress(String);

impl HostPort {
    /// Parses the address of a listener: `host:port`, `[::1]:port`, `host` (port 9092), `port` (on localhost) or `:port`
    /// (on every interface).
    ///
    /// # Errors
    /// Returns one sentence that names the expected form.
    pub fn parse(text: &str) -> Result<Self, String> {
        HostPort::parse_with(text, DEFAULT_PORT)
    }

    /// Parses an address as [`HostPort::parse`] does, but with another default port.
    pub fn parse_with(text: &str, default_port: u16) -> Result<Self, String> {
        let expected = || {
            format!(
                "must be HOST:PORT, e.g. localhost:{DEFAULT_PORT}, [::1]:{DEFAULT_PORT}, or :{DEFAULT_PORT} for every \
                 interface"
            )
        };
        if let Ok(port) = text.parse() {
            return Ok(HostPort { host: "localhost".to_owned(), port });
        }
        if !text.starts_with('[') && text.matches(':').count() > 1 {
            return Err(format!("must have an IPv6 address in brackets, e.g. [::1]:{DEFAULT_PORT}"));
        }
        let (host, port) = split(text).ok_or_else(expected)?;
        if host.is_empty() && port.is_none() {
            return Err(expected());
        }
        let port = port.map_or(Ok(default_port), str::parse).map_err(|_| expected())?;
        let address = HostPort { host: host.to_owned(), port };
        if address.has_ascii_host() { Ok(address) } else { Err(expected()) }
    }

    /// Parses addresses to connect to, separated by commas as in Kafka's `bootstrap.servers`.
    ///
    /// # Errors
    /// Returns the first entry that is not a valid address.
    pub fn parse_list(text: &str) -> Result<Vec<Self>, InvalidAddress> {
        text.split(',').map(str::trim).map(str::parse).collect()
    }

    /// Returns true if the address can only mean this machine.
    pub fn is_local(&self) -> bool {
        self.host == "localhost" || self.host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
    }

    /// Returns true if the host means "every interface". No client can connect to such an address.
    pub fn is_wildcard(&self) -> bool {
        matches!(self.host.as_str(), "" | "0.0.0.0" | "::" | "0:0:0:0:0:0:0:0")
    }

    /// Returns true if the host has only the ASCII characters of host names and IP addresses.
    pub fn has_ascii_host(&self) -> bool {
        self.host.is_ascii() && self.host.chars().all(is_host_char)
    }
}

impl FromStr for HostPort {
    type Err = InvalidAddress;

    /// Parses an address to connect to: `host:port`, `[::1]:port`, `host` (port 9092) or `port` (on localhost).
    fn from_str(text: &str) -> Result<Self, InvalidAddress> {
        let invalid = || InvalidAddress(text.to_owned());
        let is_port = text.bytes().all(|byte| byte.is_ascii_digit());
        let (host, port) = if is_port { ("localhost", Some(text)) } else { split(text).ok_or_else(invalid)? };
        let port = port.map_or(Ok(DEFAULT_PORT), str::parse).map_err(|_| invalid())?;
        if host.is_empty() || port == 0 || !host.chars().all(is_host_char) {
            return Err(invalid());
        }
        Ok(HostPort { host: host.to_owned(), port })
    }
}

impl fmt::Display for HostPort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            write!(f, "[{}]:{}", self.host, self.port)
        } else {
            write!(f, "{}:{}", self.host, self.port)
        }
    }
}

/// Splits an address into its host, without brackets, and its port. Returns `None` if the brackets are malformed.
fn split(text: &str) -> Option<(&str, Option<&str>)> {
    let Some(bracketed) = text.strip_prefix('[') else {
        return Some(text.split_once(':').map_or((text, None), |(host, port)| (host, Some(port))));
    };
    match bracketed.split_once(']')? {
        (host, "") => Some((host, None)),
        (host, rest) => Some((host, Some(rest.strip_prefix(':')?))),
    }
}

fn is_host_char(c: char) -> bool {
    c.is_alphanumeric() || matches!(c, '.' | '-' | '_' | ':' | '%')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_parsed_and_printed() {
        for (text, host, port, printed) in [
            ("localhost:9092", "localhost", 9092, "localhost:9092"),
            ("broker-1.example", "broker-1.example", 9092, "broker-1.example:9092"),
            ("10.0.0.7:19092", "10.0.0.7", 19092, "10.0.0.7:19092"),
            ("19092", "localhost", 19092, "localhost:19092"),
            ("[::1]:9093", "::1", 9093, "[::1]:9093"),
            ("[::1]", "::1", 9092, "[::1]:9092"),
        ] {
            let address: HostPort = text.parse().unwrap();
            assert_eq!((address.host.as_str(), address.port), (host, port), "{text}");
            assert_eq!(address.to_string(), printed);
        }
        assert_eq!(HostPort::parse_list("a:1, b:2").unwrap().len(), 2);
    }

    #[test]
    fn an_address_is_printed_as_it_is_written() {
        for text in ["a:1", "10.0.0.7:65535", "[fe80::1%eth0]:9190", "broker_1.example-2.org:9190"] {
            assert_eq!(text.parse::<HostPort>().unwrap().to_string(), text);
        }
    }

    #[test]
    fn an_invalid_address_is_rejected_with_an_example() {
        let wrong = "|0|70000|:9092|host:|host:0|host:70000|::1|[::1|[::1]9092|http://host:9092|a b";
        for text in wrong.split('|') {
            let rejected = text.parse::<HostPort>().unwrap_err();
            assert!(rejected.to_string().contains("localhost:9092"), "{text}");
        }
    }

    #[test]
    fn only_loopback_is_local() {
        let is_local = |text: &str| text.parse::<HostPort>().unwrap().is_local();
        assert!(is_local("localhost:1") && is_local("127.3.2.1:1") && is_local("[::1]:1"));
        assert!(!is_local("localhost.example:1") && !is_local("10.0.0.1:1"));
    }
}
