//! The console of a broker in this process. It is a Kafka client, which connects to one of the broker's listeners.

use std::sync::{Arc, Weak};

use axum::Router;
use broker::{Broker, Running};
use cli::ca;
use client::Client;
use config::{BrokerConfig, ListenerSecurity};
use console::{
    Access, BrokerHistory, BrokerSample, ClusterCa, Console, GroupLag, HostingBroker, INTERVAL, PrepareLogin,
};
use httpd::HttpPort;
use metrics::Pulse;
use model::{Clock, SystemClock, Times, spawn};
use security::{read_trust_store, root_certificate};
use tokio::time::sleep;

use crate::own_client::{OwnListener, read};

/// Returns the console's router, or `None` if the console is disabled.
pub(crate) fn router(config: &BrokerConfig, running: &Running, port: &HttpPort) -> Option<Router> {
    if !config.console_enable() {
        return None;
    }
    let own = OwnListener::choose(config, running)?;
    // Someone who can reach the HTTP port but not the listener must not gain access to the cluster through the console.
    let is_open = own.listener.bound.iter().any(|address| !address.ip().is_loopback());
    if port.is_public() && !is_open && !own.security.protocol.has_login() {
        let name = &own.listener.name;
        tracing::info!("the console is off: other machines reach the HTTP port, but not the listener {name}");
        return None;
    }
    let Some(options) = own.options("tidelog-console") else {
        tracing::warn!("the console is off: the broker's own certificate can't be read");
        return None;
    };
    let OwnListener { security, address, chain, .. } = own;
    let listeners = running.broker.listeners();
    let access = Access {
        is_public: port.is_public(),
        has_tls: port.has_tls(),
        allows_plaintext_login: config.http_plaintext_login_enable(),
        hosts: config.console_hosts(),
        allowed_origins: config.http_allowed_origins(),
        advertised_hosts: listeners.iter().map(|listener| listener.advertised.host.clone()).collect(),
        ca: if chain.is_empty() { ClusterCa::default() } else { cluster_ca(security, &chain) },
    };
    let (history, broker) = (BrokerHistory::default(), Arc::downgrade(&running.broker));
    spawn(remember(broker.clone(), history.clone()));
    let access_control = Arc::downgrade(&running.broker.access);
    let prepare_login: Option<PrepareLogin> = Some(Arc::new(move |credentials| {
        let access = access_control.upgrade();
        Box::pin(async move {
            if let Some(access) = access {
                access.prepare_scram_login(&credentials.user, &credentials.password).await;
            }
        })
    }));
    let metadata_version = Box::new(move || broker.upgrade().map_or(0, |broker| broker.image().version()));
    let host =
        HostingBroker { history, metadata_version, prepare_login, body_bytes: running.broker.memory.http_body_bytes };
    Some(Console::new(Client::new(vec![address], options), access, Some(host)).router())
}

/// Samples the broker's state once a minute, as long as it runs.
async fn remember(broker: Weak<Broker>, past: BrokerHistory) {
    let mut before = Times::default();
    while let Some(running) = broker.upgrade() {
        let Pulse { writes, disk, data_bytes, behind, topic_ends } = running.metrics.pulse().await;
        drop(running);
        let offsets = behind.iter().map(|it| (it.group.as_str(), &it.offsets[..]));
        past.note_offsets(&offsets.collect::<Vec<_>>());
        past.note(BrokerSample {
            at_ms: SystemClock.now_ms(),
            write_time: writes.since(&before).quantile(0.99),
            disk_used: Some(data_bytes),
            disk_free: disk.map(|disk| disk.available_bytes),
            topic_ends: Some(Vec::from_iter(topic_ends)),
            groups: behind.into_iter().map(|it| GroupLag { group: it.group.into(), records: it.records }).collect(),
        });
        before = writes;
        sleep(INTERVAL).await;
    }
}

/// Finds the CA of a listener's certificate: the local CA, or one in the listener's key store or trust store.
fn cluster_ca(security: &ListenerSecurity, chain: &[u8]) -> ClusterCa {
    let root = |candidates: &[u8]| root_certificate(chain, candidates, SystemClock.now_ms());
    let path = ca::certificate_path();
    if let Some(pem) = path.as_ref().and_then(|path| root(text_file::read(path).ok()?.as_bytes())) {
        return ClusterCa { pem: Some(pem), path };
    }
    let in_trust_store = || {
        let clients = security.clients.as_ref()?;
        root(&read_trust_store(&read(clients.trusted.as_ref()?)?, &clients.passwords).ok()?)
    };
    ClusterCa { pem: root(chain).or_else(in_trust_store), path: None }
}
