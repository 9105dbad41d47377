//! Decodes the header of a request, and starts the handler of its API.

use std::sync::Arc;

use bytes::Bytes;
use wire::{ApiKey, Incoming};

use crate::api;
use crate::connection::state::KafkaPeer;
use crate::request::answer::{RawRequest, ready};
use crate::request::context::Context;
use crate::request::error::Close;
use crate::request::response::StartedRequest;

/// Decodes a frame and starts the handler of its request.
pub(crate) async fn begin(peer: &Arc<KafkaPeer>, frame: Bytes) -> Result<StartedRequest, Close> {
    if peer.kafka.broker.removal().is_some() {
        return Err(Close::Removed);
    }
    let (header, body) = match wire::parse_request(frame)? {
        Incoming::Request(header, body) => (header, body),
        Incoming::UnsupportedApiVersions { correlation_id } => {
            let response = wire::encode_response(0, correlation_id, wire::unsupported_api_versions_response())?;
            return Ok(StartedRequest { response: ready(response), may_overlap: false });
        }
    };
    peer.kafka.broker.queues.refresh_permissions().await;
    let context = Context {
        broker: peer.kafka.broker.clone(),
        peer: peer.clone(),
        version: header.version,
        client_id: header.client_id.clone(),
    };
    if header.api == ApiKey::Produce {
        return api::produce::begin(context, &header, body).await;
    }
    let response = api::handle(RawRequest { context, header, body })?;
    Ok(StartedRequest { response, may_overlap: false })
}
