//! `http`: the address at which the broker answers HTTP.

use model::HostPort;

use crate::error::ConfigError;
use crate::layers::Layers;

/// The port of an address that names none.
const HTTP_PORT: u16 = 9644;

/// The value that turns HTTP off.
const OFF: &str = "off";

/// Reads the address, or returns `None` if HTTP is off.
pub(crate) fn from_settings(layers: &Layers<'_>) -> Result<Option<HostPort>, ConfigError> {
    let text = layers.value("http").unwrap_or(OFF);
    if text.eq_ignore_ascii_case(OFF) {
        return Ok(None);
    }
    HostPort::parse_with(text, HTTP_PORT).map(Some).map_err(|_| {
        let reason =
            format!("must be HOST:PORT, e.g. localhost:{HTTP_PORT}, or :{HTTP_PORT} for every interface, or off");
        layers.bad_value("http", reason)
    })
}

#[cfg(test)]
mod tests {
    use crate::{BrokerConfig, Flags, Sources};

    fn http(text: &str) -> Result<Option<String>, String> {
        let flags = Flags { http: Some(text.to_owned()), ..Flags::default() };
        let config = BrokerConfig::load(&Sources { flags, ..Sources::default() }).map_err(|err| err.to_string())?;
        Ok(config.http().map(ToString::to_string))
    }

    #[test]
    fn the_default_is_this_machine_only() {
        assert_eq!(BrokerConfig::default().http().unwrap().to_string(), "localhost:9644");
    }

    #[test]
    fn an_address_may_leave_out_its_host_or_its_port() {
        let given = ["broker:80", "broker", "81", ":82", "[::1]:83"].map(|text| http(text).unwrap().unwrap());
        assert_eq!(given, ["broker:80", "broker:9644", "localhost:81", ":82", "[::1]:83"]);
    }

    #[test]
    fn off_turns_it_off() {
        assert_eq!(http("off"), Ok(None));
        assert_eq!(http("OFF"), Ok(None));
    }

    #[test]
    fn what_is_no_address_is_rejected_with_the_hint() {
        for text in ["a b", "http://localhost:9644", "localhost:99999", "::1:80"] {
            let rejected = http(text).unwrap_err();
            assert!(rejected.contains("--http") && rejected.contains("or off"), "{rejected}");
        }
    }
}
