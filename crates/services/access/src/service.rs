//! The state of a broker's listeners, connections and quotas.

use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::Arc;

use config::Authorizer;
use controller::ClusterImage;
use node::{Descriptors, LogLimit, Node};
use tokio::sync::watch;

use crate::audit::Audit;
use crate::budget::Budget;
use crate::listeners::accept_rate::AcceptRate;
use crate::listeners::connections::Connections;
use crate::listeners::idle::Idle;
use crate::listeners::listener::Listener;
use crate::listeners::protocol::QueueProtocol;
use crate::listeners::stats::OpenConnections;
use crate::quotas::Quotas;
use crate::request_times::RequestTimes;

/// The access control of a broker.
pub struct AccessControl {
    node: Arc<Node>,
    /// `None` if everybody may do everything.
    pub(crate) authorizer: Option<Authorizer>,
    pub(crate) audit: Audit,
    pub(crate) quotas: Quotas,
    /// The last cluster image. Its receivers wake up only if the users have changed.
    pub(crate) users: watch::Sender<Arc<ClusterImage>>,
    pub(crate) connections: Arc<Connections>,
    pub(crate) accept_rate: AcceptRate,
    /// The limit for warnings about connections that this broker closes.
    pub(crate) connection_warnings: LogLimit,
    /// The configured listeners.
    pub listeners: Vec<Arc<Listener>>,
    /// The listeners of the other protocols that are on.
    pub(crate) protocol_listeners: BTreeMap<QueueProtocol, Arc<Listener>>,
    /// The open connections of all protocols.
    pub open_connections: OpenConnections,
    /// The memory for requests and responses.
    pub budget: Arc<Budget>,
    /// The latencies of requests.
    pub request_times: RequestTimes,
    /// The idle time of the threads that serve clients.
    pub idle: Idle,
}

impl AccessControl {
    /// Creates the service, with the quotas in the node's cluster image.
    pub fn new(node: Arc<Node>, listeners: Vec<Arc<Listener>>) -> Arc<Self> {
        let config = node.config();
        let descriptors = Descriptors::within(node.env.descriptors, node.memory.threads);
        descriptors.warn_if_few_connections(node.env.descriptors);
        let with_listener = |protocol: QueueProtocol| {
            let like = &protocol.configured(&config)?.like;
            Some((protocol, listeners.iter().find(|listener| listener.name == *like)?.for_protocol(protocol)))
        };
        let service = AccessControl {
            authorizer: config.authorizer().cloned(),
            audit: Audit::default(),
            quotas: Quotas::new(&config),
            users: watch::Sender::new(node.image()),
            connections: Connections::new(descriptors.connections),
            accept_rate: AcceptRate::default(),
            connection_warnings: LogLimit::default(),
            protocol_listeners: QueueProtocol::ALL.into_iter().filter_map(with_listener).collect(),
            listeners,
            open_connections: OpenConnections::default(),
            budget: Budget::new(node.memory.request_bytes),
            request_times: RequestTimes::default(),
            idle: Idle::default(),
            node,
        };
        service.follow_image();
        Arc::new(service)
    }

    /// Returns false if everybody may do everything.
    pub fn has_acls(&self) -> bool {
        self.authorizer.is_some()
    }

    /// Returns true if the broker has ACLs, or a listener with logins.
    pub fn checks_clients(&self) -> bool {
        self.has_acls() || self.listeners.iter().any(|listener| listener.has_login)
    }

    /// Returns true if ACLs don't apply to a principal.
    pub fn is_super_user(&self, principal: &str) -> bool {
        self.authorizer.as_ref().is_some_and(|authorizer| authorizer.super_users.iter().any(|user| user == principal))
    }

    /// Returns true for the user that this broker has created for itself.
    pub fn is_broker_user(&self, user: &str) -> bool {
        user.starts_with(security::BROKER_USER_PREFIX) && self.is_super_user(&security::principal_of(user))
    }

    /// Returns false if no client has a quota.
    pub fn has_quotas(&self) -> bool {
        self.quotas.are_set()
    }

    /// Applies the quotas and the users in the current cluster image to open connections.
    pub fn follow_image(&self) {
        let image = self.image();
        self.quotas.take(&image);
        self.users.send_if_modified(|known| !std::mem::replace(known, image.clone()).has_same_users(&image));
    }
}

impl Deref for AccessControl {
    type Target = Node;

    fn deref(&self) -> &Node {
        &self.node
    }
}
