//! Partitions that have lost all of their replicas, and records that are corrupt on all replicas.

use std::ops::Range;
use std::time::Duration;

use model::ErrorCode;
use wire::messages::ElectLeadersRequest;
use wire::messages::admin::{AdminRequest, LostRecordsRequest, decode_ranges, payload_of};

use crate::{Client, ClientError};

/// The election type that accepts the loss of records.
const UNCLEAN: i8 = 1;

/// The time that the cluster has for elections, in milliseconds.
const TIMEOUT_MS: i32 = 10_000;

/// The time that a broker may spend on rewriting segments, in addition to the client's timeout.
const REWRITE_TIME: Duration = Duration::from_mins(10);

impl Client {
    /// Returns the offsets of a partition that are corrupt on all replicas. To give up their records, call it again with
    /// these offsets as `accepted`.
    ///
    /// # Errors
    /// Fails if there are no such offsets, or if a replica that may have an intact copy does not respond.
    pub async fn lost_records(
        &self,
        topic: &str,
        partition: i32,
        accepted: &[Range<i64>],
    ) -> Result<Vec<Range<i64>>, ClientError> {
        let request = LostRecordsRequest { topic: topic.to_owned(), partition, accepted: accepted.to_vec() };
        let request = AdminRequest::LostRecords(request).encode();
        let call = || async {
            let leader = self.broker(self.topic(topic).await?.leader(partition)?).await?;
            let response = leader.call_within(&request, self.options().timeout + REWRITE_TIME).await?;
            let what = || format!("accepting a loss in {topic}-{partition}");
            ClientError::check(response.error_code, what, response.error_message.as_ref())?;
            Ok(payload_of(&response).and_then(|payload| decode_ranges(payload)))
        };
        let unsupported = "this broker can't give up corrupt records: it is Apache Kafka, or an older Tidelog";
        self.retry().run(call).await?.ok_or_else(|| ClientError::Invalid(unsupported.to_owned()))
    }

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
