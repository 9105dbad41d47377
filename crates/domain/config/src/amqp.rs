//! `amqp`: the address at which the broker accepts AMQP clients.

use model::HostPort;

use crate::broker::BrokerConfig;
use crate::error::ConfigError;
use crate::layers::Layers;
use crate::listeners::Listener;
use crate::origin::Origin;
use crate::security::ListenerSecurity;

/// The standard ports, without and with TLS.
const PORT: u16 = 5672;
const TLS_PORT: u16 = 5671;

/// The value that turns AMQP off.
const OFF: &str = "off";

/// The listener for AMQP clients.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AmqpListener {
    /// The address to bind to.
    pub bind: HostPort,
    /// True if no setting has asked for the listener, so that the broker may run without it.
    pub is_optional: bool,
    /// The Kafka listener whose certificate and authentication it shares.
    pub like: String,
}

impl BrokerConfig {
    /// Returns the listener for AMQP clients (`amqp`), or `None` if it is off.
    pub fn amqp(&self) -> Option<&AmqpListener> {
        self.amqp.as_ref()
    }
}

/// Reads the listener, or returns `None` if AMQP is off. By default it is on only if no other address is configured, so
/// that an upgrade opens no port on a server.
pub(crate) fn from_settings(layers: &Layers<'_>, listeners: &[Listener]) -> Result<Option<AmqpListener>, ConfigError> {
    // AMQP must not be a way around the authentication of any listener.
    let strength = |ListenerSecurity { protocol, .. }: &ListenerSecurity| (protocol.has_login(), protocol.has_tls());
    let like = listeners.iter().rev().max_by_key(|listener| strength(&listener.security));
    let Some(Listener { name, security, .. }) = like else { return Ok(None) };
    let port = if security.protocol.has_tls() { TLS_PORT } else { PORT };
    let is_given = |name: &str| layers.at_start.get(name).is_some_and(|given| given.origin != Origin::Secure);
    let is_bare = !["listeners", "cluster.nodes", "cluster.join", "cluster.listen"].into_iter().any(is_given);
    let given = layers.value("amqp");
    let text = given.unwrap_or(if is_bare { "localhost" } else { OFF });
    if text.eq_ignore_ascii_case(OFF) {
        return Ok(None);
    }
    let bind = HostPort::parse_with(text, port).map_err(|_| {
        layers.bad_value(
            "amqp",
            format!("must be HOST:PORT, e.g. localhost:{port}, or :{port} for every interface, or off"),
        )
    })?;
    Ok(Some(AmqpListener { bind, is_optional: given.is_none(), like: name.clone() }))
}

#[cfg(test)]
mod tests {
    use crate::{BrokerConfig, Sources};

    fn amqp(set: &[&str]) -> Option<(String, bool)> {
        let sources = Sources { set: set.iter().map(|it| it.to_string()).collect(), ..Sources::default() };
        BrokerConfig::load(&sources).unwrap().amqp().map(|it| (it.bind.to_string(), it.is_optional))
    }

    #[test]
    fn only_a_broker_without_configured_addresses_opens_the_port_by_default() {
        assert_eq!(amqp(&[]), Some(("localhost:5672".to_owned(), true)));
        assert_eq!(amqp(&["listeners=PLAINTEXT://localhost:9092"]), None);
        assert_eq!(amqp(&["cluster.listen=localhost:9093"]), None);
        assert_eq!(amqp(&["amqp=off"]), None);
        assert_eq!(amqp(&["listeners=PLAINTEXT://:9092", "amqp=broker"]), Some(("broker:5672".to_owned(), false)));
    }
}
