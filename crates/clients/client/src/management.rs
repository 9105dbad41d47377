//! Requests of RabbitMQ's management API, which Tidelog answers on its Kafka port.

use wire::messages::admin::AdminRequest;
pub use wire::messages::admin::{ManagementRequest, ManagementResponse, SQS_METHOD};

use crate::{Client, ClientError};

/// The error message for a broker that does not answer such requests.
pub const NO_AMQP: &str = "this broker has no AMQP: it is Apache Kafka, or an older Tidelog";

impl Client {
    /// Sends a request to any broker. Returns `None` if the broker does not support it.
    ///
    /// # Errors
    /// Fails if no broker is reachable. The response has all other errors.
    pub async fn management(&self, request: ManagementRequest) -> Result<Option<ManagementResponse>, ClientError> {
        match self.call_any(&AdminRequest::Management(request).encode()).await {
            Err(ClientError::Unsupported { .. }) => Ok(None),
            response => Ok(ManagementResponse::of(&response?)),
        }
    }
}
