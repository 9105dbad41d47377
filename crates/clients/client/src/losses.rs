//! Partitions that have lost all of their replicas.

use model::ErrorCode;
use wire::messages::ElectLeadersRequest;

use crate::{Client, ClientError};

/// The election type that accepts the loss of records.
const UNCLEAN: i8 = 1;

/// The time that the cluster has for elections, in milliseconds.
const TIMEOUT_MS: i32 = 10_000;

impl Client {
    /// Restarts every partition that has lost all of its replicas as an empty partition. Returns the topic and index of
    /// each.
    ///
    /// # Errors
    /// Returns the cluster's first error.
    pub async fn accept_loss(&self) -> Result<Vec<(String, i32)>, ClientError> {
        let request = ElectLeadersRequest::default()
            .with_election_type(UNCLEAN)
            .with_topic_partitions(None)
            .with_timeout_ms(TIMEOUT_MS);
        let response = self.call_controller(&request).await?;
        ClientError::check(response.error_code, || "accepting the loss of partitions".to_owned(), None)?;
        let mut begun = Vec::new();
        for topic in &response.replica_election_results {
            for result in &topic.partition_result {
                let (name, index) = (topic.topic.to_string(), result.partition_id);
                match ErrorCode::from_code(result.error_code) {
                    ErrorCode::None => begun.push((name, index)),
                    // Some broker still has this partition, which is leaderless for another reason.
                    ErrorCode::EligibleLeadersNotAvailable => {}
                    _ => {
                        let what = || format!("recreating {name}-{index}");
                        ClientError::check(result.error_code, what, result.error_message.as_ref())?;
                    }
                }
            }
        }
        Ok(begun)
    }
}
