//! The status of a single broker: its client connections, its backup and its tiered storage.

use model::BrokerId;
use wire::messages::admin::AdminRequest;
use wire::messages::broker_status::BrokerStatus;
pub use wire::messages::broker_status::{BackupStatus, ClientConnection, Connections, StorageStatus};

use crate::{Client, ClientError};

impl Client {
    /// Returns a broker's client connections, or `None` if the broker does not support this request.
    ///
    /// # Errors
    /// Fails without retrying if the broker is unreachable, or if the user may not describe the cluster.
    pub async fn connections(&self, broker: BrokerId) -> Result<Option<Connections>, ClientError> {
        self.broker_status(broker, AdminRequest::Connections, "connections").await
    }

    /// Returns the state of a broker's backup and tiered storage, or `None` if the broker does not support this request.
    ///
    /// # Errors
    /// Fails without retrying if the broker is unreachable, or if the user may not describe the cluster.
    pub async fn storage_status(&self, broker: BrokerId) -> Result<Option<StorageStatus>, ClientError> {
        self.broker_status(broker, AdminRequest::Storage, "storage").await
    }

    async fn broker_status<S: BrokerStatus>(
        &self,
        broker: BrokerId,
        request: AdminRequest,
        subject: &str,
    ) -> Result<Option<S>, ClientError> {
        let response = match self.known_broker(broker).await?.call(&request.encode()).await {
            Err(ClientError::Unsupported { .. }) => return Ok(None),
            response => response?,
        };
        let what = || format!("describing the {subject} of broker {broker}");
        ClientError::check(response.error_code, what, response.error_message.as_ref())?;
        S::from_response(&response).map_err(|reason| ClientError::Invalid(format!("{}: {reason}", what())))
    }
}
