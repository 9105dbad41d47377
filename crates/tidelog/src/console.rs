//! The console of a broker in this process. It is a Kafka client, which connects to one of the broker's listeners.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::{Arc, Weak};

use access::Listener;
use axum::Router;
use broker::{Broker, Running};
use client::{Client, Options, Tls};
use config::{BrokerConfig, ListenerSecurity, Pem, Protocol};
use console::{Access, BrokerHistory, BrokerSample, ClusterCa, Console, GroupLag, HostingBroker, INTERVAL};
use httpd::HttpPort;
use metrics::Pulse;
use model::{Clock, HostPort, SystemClock, Times, spawn};
use security::{read_key_store, read_trust_store, root_certificate};
use tokio::time::sleep;

use crate::commands::login::known_authorities;
use crate::{ca, text};

/// Returns the console's router, or `None` if the console is disabled.
pub(crate) fn router(config: &BrokerConfig, running: &Running, port: &HttpPort) -> Option<Router> {
    if !config.console_enable() {
        return None;
    }
    let none = ListenerSecurity::NONE;
    let security = |listener: &Listener| config.listener(&listener.name).map_or(&none, |it| &it.security);
    let listeners = running.broker.listeners();
    // With an authorizer, prefer a SASL listener, so that users log in. Without one, prefer a listener without SASL.
    let has_login = |protocol: Protocol| matches!(protocol, Protocol::SaslPlaintext | Protocol::SaslSsl);
    let wants_login = config.authorizer().is_some();
    let chosen = listeners.iter().min_by_key(|it| {
        let protocol = security(it).protocol;
        (has_login(protocol) != wants_login, protocol.has_tls())
    })?;
    let security = security(chosen);
    let address = local_address(chosen)?;
    // Someone who can reach the HTTP port but not the listener must not gain access to the cluster through the console.
    let is_open = chosen.bound.iter().any(|address| !address.ip().is_loopback());
    if port.is_public() && !is_open && !has_login(security.protocol) {
        tracing::info!("the console is off: other machines reach the HTTP port, but not the listener {}", chosen.name);
        return None;
    }
    let chain = certificate_chain(security).unwrap_or_default();
    let options = Options {
        client_id: "tidelog-console".to_owned(),
        tls: if security.protocol.has_tls() { Some(tls(&chain)?) } else { None },
        own_broker: Some((running.broker.id(), address.clone())),
        ..Options::default()
    };
    let access = Access {
        is_public: port.is_public(),
        has_tls: port.has_tls(),
        allows_plaintext_login: config.http_plaintext_login_enable(),
        hosts: config.console_hosts(),
        advertised_hosts: listeners.iter().map(|listener| listener.advertised.host.clone()).collect(),
        ca: if chain.is_empty() { ClusterCa::default() } else { cluster_ca(security, &chain) },
    };
    let (history, broker) = (BrokerHistory::default(), Arc::downgrade(&running.broker));
    spawn(remember(broker.clone(), history.clone()));
    let metadata_version = Box::new(move || broker.upgrade().map_or(0, |broker| broker.image().version()));
    let host = HostingBroker { history, metadata_version, body_bytes: running.broker.memory.http_body_bytes };
    Some(Console::new(Client::new(vec![address], options), access, Some(host)).router())
}

/// Samples the broker's state once a minute, as long as it runs.
async fn remember(broker: Weak<Broker>, past: BrokerHistory) {
    let mut before = Times::default();
    while let Some(running) = broker.upgrade() {
        let Pulse { writes, disk, behind } = running.metrics.pulse().await;
        drop(running);
        let offsets = behind.iter().map(|it| (it.group.as_str(), &it.offsets[..]));
        past.note_offsets(&offsets.collect::<Vec<_>>());
        past.note(BrokerSample {
            at_ms: SystemClock.now_ms(),
            write_time: writes.since(&before).quantile(0.99),
            disk_used: disk.and_then(|disk| disk.total_bytes?.checked_sub(disk.available_bytes)),
            groups: behind.into_iter().map(|it| GroupLag { group: it.group.into(), records: it.records }).collect(),
        });
        before = writes;
        sleep(INTERVAL).await;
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

fn read(pem: &Pem) -> Option<Vec<u8>> {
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

/// Finds the CA of a listener's certificate: the local CA, or one in the listener's key store or trust store.
fn cluster_ca(security: &ListenerSecurity, chain: &[u8]) -> ClusterCa {
    let root = |candidates: &[u8]| root_certificate(chain, candidates, SystemClock.now_ms());
    let path = ca::certificate_path();
    if let Some(pem) = path.as_ref().and_then(|path| root(text::read(path).ok()?.as_bytes())) {
        return ClusterCa { pem: Some(pem), path };
    }
    let in_trust_store = || {
        let clients = security.clients.as_ref()?;
        root(&read_trust_store(&read(clients.trusted.as_ref()?)?, &clients.passwords).ok()?)
    };
    ClusterCa { pem: root(chain).or_else(in_trust_store), path: None }
}

/// Trusts the broker's own certificate, and those of the CAs that this machine knows.
fn tls(chain: &[u8]) -> Option<Tls> {
    let authorities = known_authorities().unwrap_or_default();
    let tls = Tls::trusting_broker(&authorities, chain);
    if tls.is_none() {
        tracing::warn!("the console is off: the broker's own certificate can't be read");
    }
    tls
}
