//! Requests of RabbitMQ's management API, which Tidelog answers on its Kafka port.

use std::time::Duration;

use futures::future::select_ok;
use tokio::time::sleep;
use wire::messages::DescribeQuorumRequest;
use wire::messages::admin::AdminRequest;
pub use wire::messages::admin::{ManagementRequest, ManagementResponse, SQS_METHOD};

use crate::{Client, ClientError};

/// The error message for a broker that does not answer such requests.
pub const NO_AMQP: &str = "this broker has no AMQP: it is Apache Kafka, or an older Tidelog";

/// The wait for one broker before a hedged request goes to all. A healthy one responds within milliseconds.
const HEDGE_DELAY: Duration = Duration::from_millis(500);

impl Client {
    /// Sends a request to any broker. Returns `None` if the broker does not support it.
    ///
    /// # Errors
    /// Fails if no broker is reachable. The response has all other errors.
    pub async fn management(&self, request: ManagementRequest) -> Result<Option<ManagementResponse>, ClientError> {
        self.call_management(&AdminRequest::Management(request).encode()).await
    }

    async fn call_management(
        &self,
        encoded: &DescribeQuorumRequest,
    ) -> Result<Option<ManagementResponse>, ClientError> {
        match self.call_any(encoded).await {
            Err(ClientError::Unsupported { .. }) => Ok(None),
            response => Ok(ManagementResponse::of(&response?)),
        }
    }

    /// Like [`management`](Self::management), for a request that is urgent and may run several times. If its broker is slow,
    /// all brokers that this client knows get it, and their first success counts too.
    ///
    /// # Errors
    /// As for `management`.
    pub async fn hedged_management(
        &self,
        request: ManagementRequest,
    ) -> Result<Option<ManagementResponse>, ClientError> {
        let encoded = AdminRequest::Management(request).encode();
        let ask = async |id| {
            let response = self.broker(id).await.map_err(drop)?.call(&encoded).await.map_err(drop)?;
            ManagementResponse::of(&response).filter(|response| response.status == 200).ok_or(())
        };
        let from_all = async {
            sleep(HEDGE_DELAY).await;
            let brokers = Some(self.known_brokers().await).filter(|all| !all.is_empty())?;
            select_ok(brokers.into_iter().map(|id| Box::pin(ask(id)))).await.ok()
        };
        tokio::select! {
            biased;
            response = self.call_management(&encoded) => response,
            Some((response, _)) = from_all => Ok(Some(response)),
        }
    }
}
