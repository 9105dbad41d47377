//! The context of a request: the broker, the client, and the API's version.

use std::sync::Arc;

use access::Client;
use broker_core::Broker;
use wire::StrBytes;

use crate::connection::state::KafkaPeer;

/// The information that a handler gets besides its request.
#[derive(Clone)]
pub(crate) struct Context {
    pub(crate) broker: Arc<Broker>,
    pub(crate) peer: Arc<KafkaPeer>,
    pub(crate) version: i16,
    pub(crate) client_id: Option<StrBytes>,
}

impl Context {
    /// Returns the client, as the services know it.
    pub(crate) fn client(&self) -> Client<'_> {
        Client { access: &self.broker.access, peer: &self.peer, id: self.client_id.as_deref() }
    }
}
