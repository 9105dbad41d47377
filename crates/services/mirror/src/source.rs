//! The client of a mirror's source, with error messages for the mirror's operator.

use std::collections::BTreeMap;
use std::time::Duration;

use client::{Catalog, Client, ClientError, Login, OffsetAt, Options, Tls, Topic, TopicPartition};
use mirror_api::{CLIENT_ID, Definition, MirroredTopic, SourceLogin, SourceTls};
use model::{ErrorCode, HostPort, TopicId};
use node::Node;

/// The time for which an operation is retried. The tasks of a mirror retry later anyway, and report the error meanwhile.
const RETRY_TIME: Duration = Duration::from_secs(3);

/// A client that only reads.
pub(crate) struct SourceClient {
    pub(crate) client: Client,
    /// The expected cluster id. It is empty while a new mirror is checked.
    cluster_id: String,
}

impl SourceClient {
    pub(crate) fn new(node: &Node, mirror: &Definition) -> Result<Self, String> {
        let options = Options {
            client_id: CLIENT_ID.to_owned(),
            login: mirror.source.login.as_ref().map(login),
            tls: mirror.source.tls.as_ref().map(tls).transpose()?,
            network: node.env.source_dialer.clone(),
            ..Options::default()
        };
        let bootstrap = HostPort::parse_list(&mirror.source.bootstrap).map_err(|err| err.to_string())?;
        let client = Client::new(bootstrap, options).with_retry_timeout(RETRY_TIME);
        Ok(SourceClient { client, cluster_id: mirror.cluster_id.clone() })
    }

    /// Returns the named topics, or all. Fails if another cluster has taken over the source's address.
    pub(crate) async fn catalog(&self, names: Option<&[&str]>) -> Result<Catalog, String> {
        let catalog = self.client.catalog(names).await.map_err(explain)?;
        if !self.cluster_id.is_empty() && catalog.cluster_id != self.cluster_id {
            let (now, before) = (&catalog.cluster_id, &self.cluster_id);
            return Err(format!(
                "the source's address leads to the cluster {now}, not to {before}; use an address of that cluster as \
                 --source, or create a new mirror"
            ));
        }
        Ok(catalog)
    }

    /// Returns the offsets of those partitions that `is_wanted` selects, as far as their leaders respond.
    pub(crate) async fn offsets(
        &self,
        catalog: &Catalog,
        is_wanted: &(dyn Fn(&str, i32) -> bool + Sync),
        at: OffsetAt,
    ) -> BTreeMap<TopicPartition, i64> {
        let mut topics: Vec<Topic> = catalog.topics.values().cloned().collect();
        topics.iter_mut().for_each(|topic| topic.partitions.retain(|it| is_wanted(&topic.name, it.index)));
        self.client.known_offsets(&topics, at).await
    }
}

/// Returns the source's topic from which a local topic is copied, or the reason why there is none.
pub(crate) fn origin<'a>(catalog: &'a Catalog, name: &str, mirrored: &MirroredTopic) -> Result<&'a Topic, String> {
    let Some(topic) = catalog.topics.get(name) else {
        return Err(format!(
            "{name} was deleted at the source, or its user has lost the Describe permission; restore the permission, \
             or promote the copy with --force, or delete it"
        ));
    };
    if topic.id != mirrored.source_id && topic.id != TopicId::NIL && mirrored.source_id != TopicId::NIL {
        return Err(format!(
            "{name} was deleted and created again at the source; delete the copy to mirror the new topic, or promote \
             it with --force to keep the old records"
        ));
    }
    Ok(topic)
}

/// Describes an error of the source. The client's own messages give advice for the command line, and name the user.
pub(crate) fn explain(error: ClientError) -> String {
    const CONFIG: &str = "--source-config";
    let cause = |reason: &str| reason.split([';', ',']).next().unwrap_or_default().to_owned();
    match error {
        ClientError::GaveUp { last, .. } => explain(*last),
        ClientError::Unreachable { addresses, reason } => {
            let addresses = addresses.iter().map(HostPort::to_string).collect::<Vec<_>>().join(" or ");
            format!("cannot reach the source at {addresses}: {reason}; check the address, the firewall, and {CONFIG}")
        }
        ClientError::Misadvertised { broker, advertised, reason, .. } => format!(
            "cannot reach the source's broker {broker} at its advertised address {advertised}: {reason}; check the \
             broker, and that this cluster can connect to that address"
        ),
        ClientError::NotKafka { address, reason } => {
            format!("cannot talk to {address}: {}; check the port, and security.protocol in {CONFIG}", cause(&reason))
        }
        ClientError::Unanswered { address, .. } => format!(
            "cannot talk to {address}: it closed the connection without a response; check the port, and \
             security.protocol in {CONFIG}"
        ),
        ClientError::NoTls { address, reason } => {
            format!("TLS with {address} failed: {}; check the ssl settings in {CONFIG}", cause(&reason))
        }
        ClientError::NoLogin { address } => {
            format!("{address} requires authentication; set security.protocol and sasl.jaas.config in {CONFIG}")
        }
        ClientError::Unsupported { api, .. } => {
            format!("the source supports no usable version of {api}; use a broker's port, not a controller's")
        }
        ClientError::Rejected { what, code, message } if what.starts_with("authenticating") => match (code, message) {
            (ErrorCode::UnsupportedSaslMechanism | ErrorCode::IllegalSaslState, Some(reason)) => {
                format!("authentication at the source failed: {reason}; check the sasl settings in {CONFIG}")
            }
            _ => format!("the source rejects the credentials; check the user, password and mechanism in {CONFIG}"),
        },
        ClientError::Invalid(reason) if reason.starts_with("authenticating") => {
            "the source's SCRAM response is invalid; check that the address is the right one".to_owned()
        }
        ClientError::Rejected { what, code, .. } => match missing_permission(code) {
            Some(permission) => format!("{what} at the source is not authorized; grant its user {permission}"),
            None => format!("{what} at the source failed with {}", code.name()),
        },
        ClientError::Unreadable { topic, partition, offset, reason, .. } => {
            format!("{topic}-{partition} can't be read at offset {offset} of the source: {reason}")
        }
        ClientError::UnknownTopic { topic, .. } => format!("the source has no topic {topic}"),
        other => format!("the source is not available: {other}"),
    }
}

/// Returns the permission that an error code of a mirror's request asks for.
pub(crate) fn missing_permission(code: ErrorCode) -> Option<&'static str> {
    match code {
        ErrorCode::TopicAuthorizationFailed => Some("Read on the topic"),
        ErrorCode::GroupAuthorizationFailed => Some("Describe on the group"),
        ErrorCode::ClusterAuthorizationFailed => Some("Describe on the cluster"),
        _ => None,
    }
}

fn login(login: &SourceLogin) -> Login {
    let SourceLogin { mechanism, user, password, is_token } = login.clone();
    Login { user: user.0, password: password.0, mechanism, by_token: is_token }
}

fn tls(SourceTls { ca, checks_names, identity }: &SourceTls) -> Result<Tls, String> {
    let tls = match identity {
        Some(identity) => Tls::trusting_and_showing(ca.as_bytes(), *checks_names, identity.0.as_bytes()),
        None => Tls::trusting(ca.as_bytes(), *checks_names),
    };
    tls.ok_or_else(|| "the certificates for the source can't be used; check its truststore and keystore".to_owned())
}
