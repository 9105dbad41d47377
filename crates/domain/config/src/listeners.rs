//! The addresses for clients: `listeners`, `advertised.listeners`, and the flags that set them.
//!
//! The default is `localhost:9092`. By default clients need no login, so a broker that was just started on a laptop
//! must not serve everyone in the same café. `--listen :9092` opens the broker to all, as Kafka's own default does.

use std::collections::BTreeMap;

use model::{DEFAULT_PORT, HostPort};

use crate::error::ConfigError;
use crate::layers::{LISTENER_PREFIX, Layers};
use crate::security::{ListenerSecurity, Protocol};
use crate::setting::{Kind, Setting};
use crate::table;

/// An address that accepts connections, and the address that clients are told to use.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listener {
    /// The name, in capitals.
    pub name: String,
    /// The address to bind to. A host name stands for all of its addresses, an empty host for every interface, and port
    /// 0 for any free port.
    pub bind: HostPort,
    /// The address that Metadata responses have. Port 0 stands for the port that was bound.
    pub advertised: HostPort,
    /// The protocol, and what it needs.
    pub security: ListenerSecurity,
    /// The limit of open connections (`max.connections` with the listener's prefix).
    pub max_connections: i32,
    /// The limit of new connections per second (`max.connection.creation.rate` with the listener's prefix).
    pub max_connection_creation_rate: i32,
}

/// Builds `listeners` from flags. The first listener is named after its protocol, such as PLAINTEXT, the next one
/// PLAINTEXT-2, and so on.
///
/// If the weaker sources in `layers` have a listener with TLS or SASL, the flags only replace the addresses. The names stay,
/// because protocols and their settings belong to the names.
pub(crate) fn from_flags(addresses: &[String], default: &str, layers: &Layers<'_>) -> Result<String, String> {
    // An error in a value that the flags replace does not matter.
    let configured = endpoints(layers, "listeners").unwrap_or_default().into_iter().map(|(name, _)| name);
    let configured: Vec<String> = configured.filter(|name| !is_for_controllers(layers, name)).collect();
    let is_protected = |name: &&String| protocol(layers, name).is_ok_and(|protocol| protocol != Protocol::Plaintext);
    // Numbered listeners get the protocol of their name, and no settings of their own.
    let is_like_default = |name: &&String| {
        let prefix = format!("{LISTENER_PREFIX}{}.", name.to_lowercase());
        let has_settings = layers.at_start.keys().any(|setting| setting.starts_with(&prefix));
        *name == default && protocol(layers, name).ok() == Protocol::from_name(name) && !has_settings
    };
    let names = match configured.iter().filter(is_protected).find(|name| !is_like_default(name)) {
        Some(_) if configured.len() == addresses.len() => configured,
        Some(protected) => {
            return Err(format!(
                "would replace the listener {protected}, and drop its TLS or SASL; give --listen once for each listener \
                 ({}), or change `listeners`",
                configured.join(", ")
            ));
        }
        None => (1..=addresses.len())
            .map(|at| if at == 1 { default.to_owned() } else { format!("{default}-{at}") })
            .collect(),
    };
    let mut elements = Vec::new();
    for (name, address) in names.iter().zip(addresses) {
        elements.push(format!("{name}://{}", HostPort::parse(address)?));
    }
    Ok(elements.join(","))
}

/// Builds `advertised.listeners` from flags. An address without a port gets the listener's port.
///
/// Each listener needs its own address, in the same order. With `one_for_all`, a single address may stand for all.
pub(crate) fn advertised_from_flags(
    addresses: &[String],
    listeners: &str,
    one_for_all: bool,
) -> Result<String, String> {
    let names: Vec<(String, HostPort)> = listeners.split(',').map(split_endpoint).collect::<Result<_, _>>()?;
    if addresses.len() != names.len() && !(addresses.len() == 1 && one_for_all) {
        return Err(format!("there are {} listeners: give --advertise once for each, in the same order", names.len()));
    }
    let mut elements = Vec::new();
    for (at, (name, bind)) in names.iter().enumerate() {
        let text = addresses.get(at).unwrap_or(&addresses[0]);
        let address = HostPort::parse_with(text, bind.port)?;
        elements.push(format!("{name}://{address}"));
    }
    Ok(elements.join(","))
}

/// Builds the listeners for clients from the settings.
pub(crate) fn from_settings(layers: &Layers<'_>, host_name: &str) -> Result<Vec<Listener>, ConfigError> {
    let for_clients = |(name, _): &(String, HostPort)| !is_for_controllers(layers, name);
    let bound: Vec<_> = endpoints(layers, "listeners")?.into_iter().filter(for_clients).collect();
    let advertised: Vec<_> = endpoints(layers, "advertised.listeners")?.into_iter().filter(for_clients).collect();
    if bound.is_empty() {
        return Err(
            layers.bad_value("listeners", "has no listener for clients: all of them are in controller.listener.names")
        );
    }
    if let Some((stranger, _)) = advertised.iter().find(|(name, _)| bound.iter().all(|(known, _)| known != name)) {
        return Err(layers.bad_value("advertised.listeners", format!("there is no listener {stranger} in `listeners`")));
    }
    check_ports(layers, &bound)?;
    let mut listeners = Vec::new();
    for (name, bind) in bound {
        let security = ListenerSecurity::read(layers, &name, protocol(layers, &name)?)?;
        let own = advertised.iter().find(|(known, _)| *known == name).map(|(_, address)| address.clone());
        // The setting that an error must name.
        let setting = if own.is_some() { "advertised.listeners" } else { "listeners" };
        let mut advertised = own.unwrap_or_else(|| bind.clone());
        if advertised.host.is_empty() {
            advertised.host = own_host(host_name);
        }
        if advertised.is_wildcard() {
            let reason = format!(
                "no client can connect to {}: specify an address that clients can reach, with --advertise HOST:PORT \
                 or advertised.listeners",
                advertised.host
            );
            return Err(layers.bad_value(setting, reason));
        }
        let limit = |setting| {
            let own = layers.of_listener_alone(&name, setting);
            own.and_then(|value| value.parse().ok()).unwrap_or(i32::MAX)
        };
        let (max_connections, max_connection_creation_rate) = (limit(LIMITS[0]), limit(LIMITS[1]));
        listeners.push(Listener { name, bind, advertised, security, max_connections, max_connection_creation_rate });
    }
    Ok(listeners)
}

/// Returns the host that others are told for an address without one, such as `:9092`.
pub(crate) fn own_host(host_name: &str) -> String {
    if host_name.is_empty() { "localhost" } else { host_name }.to_owned()
}

/// Returns true if only Kafka's controllers use this listener. Tidelog's controllers use the cluster port.
fn is_for_controllers(layers: &Layers<'_>, listener: &str) -> bool {
    let names = layers.value("controller.listener.names").unwrap_or_default();
    names.split(',').any(|name| name.trim().eq_ignore_ascii_case(listener))
}

fn endpoints(layers: &Layers<'_>, setting: &str) -> Result<Vec<(String, HostPort)>, ConfigError> {
    let mut found: Vec<(String, HostPort)> = Vec::new();
    for element in layers.value(setting).unwrap_or_default().split(',').filter(|element| !element.is_empty()) {
        let (name, address) = split_endpoint(element).map_err(|reason| layers.bad_value(setting, reason))?;
        if found.iter().any(|(known, _)| *known == name) {
            return Err(
                layers.bad_value(setting, format!("has {name} twice; each listener must have a different name"))
            );
        }
        found.push((name, address));
    }
    Ok(found)
}

/// Splits `NAME://host:port`.
fn split_endpoint(element: &str) -> Result<(String, HostPort), String> {
    let (name, address) = element
        .split_once("://")
        .ok_or_else(|| format!("must be NAME://HOST:PORT, e.g. PLAINTEXT://localhost:{DEFAULT_PORT}"))?;
    Ok((name.to_uppercase(), HostPort::parse(address)?))
}

/// Checks that no two listeners use the same port of the same address.
fn check_ports(layers: &Layers<'_>, bound: &[(String, HostPort)]) -> Result<(), ConfigError> {
    for (at, (name, one)) in bound.iter().enumerate() {
        let overlaps = |other: &HostPort| {
            one.port == other.port && (one.host == other.host || one.is_wildcard() || other.is_wildcard())
        };
        if let Some((other, _)) = bound[..at].iter().find(|(_, other)| one.port != 0 && overlaps(other)) {
            let reason =
                format!("{other} and {name} both use port {}; each listener must have a different port", one.port);
            return Err(layers.bad_value("listeners", reason));
        }
    }
    Ok(())
}

/// Returns the protocol of a listener.
fn protocol(layers: &Layers<'_>, listener: &str) -> Result<Protocol, ConfigError> {
    const MAP: &str = "listener.security.protocol.map";
    for entry in layers.value(MAP).unwrap_or_default().split(',').filter(|entry| !entry.is_empty()) {
        let Some((name, protocol)) = entry.trim().rsplit_once(':') else {
            return Err(layers.bad_value(MAP, "must be NAME:PROTOCOL, separated by commas"));
        };
        let Some(protocol) = Protocol::from_name(protocol) else {
            let reason = format!("there is no protocol {protocol}; use PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL");
            return Err(layers.bad_value(MAP, reason));
        };
        if name.to_uppercase() == listener {
            return Ok(protocol);
        }
    }
    // `from_flags` names a second listener PLAINTEXT-2.
    let from_a_flag =
        |(protocol, number): (&str, &str)| Protocol::from_name(protocol).filter(|_| number.parse::<u16>().is_ok());
    let found = listener.rsplit_once('-').and_then(from_a_flag);
    found.ok_or_else(|| {
        layers.bad_value("listeners", format!("{listener} has no protocol; add {listener}:PLAINTEXT to {MAP}"))
    })
}

/// The limits that a listener may have besides those for all listeners together.
const LIMITS: [&str; 2] = ["max.connections", "max.connection.creation.rate"];

/// Returns the setting behind `listener.name.NAME.setting`, or behind `listener.name.NAME.mechanism.setting`. Returns
/// `None` for a name that is not of this form, or for a setting that a single listener can't have.
pub(crate) fn listener_setting(name: &str) -> Option<&'static Setting> {
    let (_, setting) = name.strip_prefix(LISTENER_PREFIX)?.split_once('.')?;
    let of_mechanism = || setting.split_once('.').and_then(|(_, setting)| table::find_broker(setting));
    let found = table::find_broker(setting).or_else(of_mechanism)?;
    let kinds = ["ssl.", "sasl.", "connections.max.reauth.ms"];
    (LIMITS.contains(&found.name) || kinds.iter().any(|kind| found.name.starts_with(kind))).then_some(found)
}

/// Returns the broker setting behind a name, which may have the prefix of a listener.
pub(crate) fn find_setting(name: &str) -> Option<&'static Setting> {
    table::find_broker(name).or_else(|| listener_setting(name))
}

/// Returns true if a broker's setting is a password or a key.
pub fn is_secret(name: &str) -> bool {
    find_setting(name).is_some_and(|setting| setting.kind == Kind::Password)
}

/// Returns true if a listener's own setting can change while the broker runs, as in Kafka: its limits, and the files with
/// certificates and keys.
pub(crate) fn changes_while_running(setting: &Setting) -> bool {
    LIMITS.contains(&setting.name) || is_of_store(setting)
}

/// Returns true for the settings of the files with certificates and keys.
pub(crate) fn is_of_store(setting: &Setting) -> bool {
    let begins = |start| setting.name.starts_with(start);
    (begins("ssl.key") || begins("ssl.trust")) && !setting.name.ends_with(".algorithm")
}

/// Reads `max.connections.per.ip.overrides`.
pub(crate) fn limits_per_address(layers: &Layers<'_>) -> Result<BTreeMap<String, i32>, ConfigError> {
    const NAME: &str = "max.connections.per.ip.overrides";
    let mut limits = BTreeMap::new();
    for entry in layers.value(NAME).unwrap_or_default().split(',').filter(|entry| !entry.is_empty()) {
        let parsed =
            entry.rsplit_once(':').and_then(|(address, limit)| Some((address.trim(), limit.trim().parse().ok()?)));
        let Some((address, limit)) = parsed.filter(|(address, limit)| !address.is_empty() && *limit >= 0) else {
            return Err(layers.bad_value(NAME, "must be ADDRESS:LIMIT, separated by commas, e.g. 127.0.0.1:100"));
        };
        limits.insert(address.trim_matches(['[', ']']).to_owned(), limit);
    }
    Ok(limits)
}
