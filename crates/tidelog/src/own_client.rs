//! The way in which a client in the broker's process connects to that broker.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use access::Listener;
use broker::Running;
use cli::known_authorities;
use client::{Options, Tls};
use config::{BrokerConfig, ListenerSecurity, Pem};
use model::{BrokerId, HostPort};
use security::read_key_store;

/// The listener that such a client uses.
pub(crate) struct OwnListener<'a> {
    pub(crate) listener: &'a Listener,
    pub(crate) security: &'a ListenerSecurity,
    /// Its address on this machine.
    pub(crate) address: HostPort,
    /// Its key store in PEM format, or nothing.
    pub(crate) chain: Vec<u8>,
    broker: BrokerId,
}

impl<'a> OwnListener<'a> {
    /// With an authorizer, prefers a SASL listener, so that users log in. Without one, prefers a listener without SASL.
    pub(crate) fn choose(config: &'a BrokerConfig, running: &'a Running) -> Option<Self> {
        let listeners = running.broker.listeners().iter();
        let listeners = listeners.filter_map(|it| Some((&**it, &config.listener(&it.name)?.security)));
        let wants_login = config.authorizer().is_some();
        let (listener, security) =
            listeners.min_by_key(|(_, it)| (it.protocol.has_login() != wants_login, it.protocol.has_tls()))?;
        let chain = certificate_chain(security).unwrap_or_default();
        Some(OwnListener { listener, security, address: local_address(listener)?, chain, broker: running.broker.id() })
    }

    /// Returns options that trust the broker's own certificate, and those of the CAs that this machine knows. Returns `None`
    /// if that certificate can't be read.
    pub(crate) fn options(&self, client_id: &str) -> Option<Options> {
        let trust = || Tls::trusting_broker(&known_authorities().unwrap_or_default(), &self.chain);
        Some(Options {
            client_id: client_id.to_owned(),
            tls: if self.security.protocol.has_tls() { Some(trust()?) } else { None },
            own_broker: Some((self.broker, self.address.clone())),
            ..Options::default()
        })
    }
}

/// Returns an address at which a listener is reachable from this machine.
fn local_address(listener: &Listener) -> Option<HostPort> {
    let bound = listener.bound.first()?;
    let host = match bound.ip() {
        IpAddr::V4(Ipv4Addr::UNSPECIFIED) => Ipv4Addr::LOCALHOST.to_string(),
        IpAddr::V6(Ipv6Addr::UNSPECIFIED) => Ipv6Addr::LOCALHOST.to_string(),
        other => other.to_string(),
    };
    Some(HostPort { host, port: bound.port() })
}

pub(crate) fn read(pem: &Pem) -> Option<Vec<u8>> {
    match pem {
        Pem::File(path) => std::fs::read(path).ok(),
        Pem::Text(_, text) => Some(text.clone().into_bytes()),
    }
}

/// Returns a listener's key store in PEM format.
fn certificate_chain(security: &ListenerSecurity) -> Option<Vec<u8>> {
    let certificate = security.certificate.as_ref()?;
    read_key_store(&read(&certificate.chain)?, &certificate.passwords).ok()
}
