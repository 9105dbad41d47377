//! Requests about mirrors, which Tidelog answers on its Kafka port.

use std::collections::BTreeMap;
use std::time::Duration;

use mirror_api::{Request, Response, Status, TopicState};
use model::ErrorCode;
use wire::messages::admin::{AdminRequest, payload_of};

use crate::{Client, ClientError};

/// The time that a broker may spend on the source and on other brokers, in addition to the client's timeout.
const SOURCE_TIME: Duration = Duration::from_secs(60);

impl Client {
    /// Sends a request about mirrors to any broker.
    ///
    /// # Errors
    /// Fails if the broker has no mirrors, and with [`ClientError::Invalid`] if it rejects the request.
    pub async fn mirror(&self, request: &Request) -> Result<Response, ClientError> {
        let unsupported = "this broker has no mirrors: it is Apache Kafka, or an older Tidelog";
        self.try_mirror(request).await?.ok_or_else(|| ClientError::Invalid(unsupported.to_owned()))
    }

    /// Returns the status of one mirror, or of all. A cluster that does not support mirrors has none.
    ///
    /// # Errors
    /// Fails if the broker rejects the request.
    pub async fn mirrors(&self, name: Option<&str>) -> Result<Vec<Status>, ClientError> {
        let request = Request::Status { name: name.map(str::to_owned), checks_source: false };
        let response =
            if name.is_some() { Some(self.mirror(&request).await?) } else { self.try_mirror(&request).await? };
        Ok(if let Some(Response::Status(mirrors)) = response { mirrors } else { Vec::new() })
    }

    /// Returns the topics that mirrors keep read-only, each with the id of its source cluster. A user who may not see the
    /// mirrors gets none.
    ///
    /// # Errors
    /// Fails if the broker does not respond.
    pub async fn read_only_topics(&self) -> Result<BTreeMap<String, String>, ClientError> {
        let mirrors = match self.mirrors(None).await {
            Err(err) if err.code() == Some(ErrorCode::ClusterAuthorizationFailed) => Vec::new(),
            mirrors => mirrors?,
        };
        let mut topics = BTreeMap::new();
        for mirror in mirrors {
            let read_only = mirror.topics.into_iter().filter(|topic| topic.state != TopicState::Promoted);
            topics.extend(read_only.map(|topic| (topic.name, mirror.cluster_id.clone())));
        }
        Ok(topics)
    }

    async fn try_mirror(&self, request: &Request) -> Result<Option<Response>, ClientError> {
        let quiet_ms = if let Request::Promote(it) | Request::PlanPromotion(it) = request { it.quiet_ms } else { 0 };
        let limit = self.options().timeout + SOURCE_TIME + Duration::from_millis(quiet_ms);
        let request = AdminRequest::Mirror(mirror_api::encode(request).into()).encode();
        let call = || async { self.any_broker().await?.call_within(&request, limit).await };
        let response = match self.retry().run(call).await {
            Err(ClientError::Unsupported { .. }) => return Ok(None),
            response => response?,
        };
        ClientError::check(response.error_code, || "a request about mirrors".to_owned(), None)?;
        match payload_of(&response).map(|body| mirror_api::decode(body)).transpose() {
            Ok(Some(Response::Failed(err))) | Err(err) => Err(ClientError::Invalid(err)),
            Ok(response) => Ok(response),
        }
    }
}
