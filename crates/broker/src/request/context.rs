//! The context of a request: the broker, the client, and the API's version.

use std::sync::Arc;

use wire::StrBytes;

use crate::broker::Broker;
use crate::clients::client_peer::Peer;

/// The information that a handler gets besides its request.
#[derive(Clone)]
pub(crate) struct Context {
    pub(crate) broker: Arc<Broker>,
    pub(crate) peer: Arc<Peer>,
    pub(crate) version: i16,
    pub(crate) client_id: Option<StrBytes>,
}
