//! The problems that brokers report about themselves, such as a full disk.

use model::{BrokerId, ErrorCode};
use wire::messages::admin::AdminRequest;
use wire::messages::describe_quorum_response::PartitionData;

use crate::{Client, ClientError};

/// A problem of one broker, or of several.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerProblem {
    /// The broker. `None` if the problem is about several.
    pub broker: Option<BrokerId>,
    /// The problem.
    pub what: String,
    /// Its fix.
    pub hint: String,
    /// True if nothing fails because of it.
    pub is_notice: bool,
}

impl Client {
    /// Returns the problems of all brokers that answer. The result is empty if the cluster's version has no such list.
    ///
    /// # Errors
    /// Fails if no broker can be reached.
    pub async fn problems(&self) -> Result<Vec<BrokerProblem>, ClientError> {
        // Tidelog reports its brokers in DescribeQuorum under this pseudo-topic name.
        let response = self.describe_quorums(AdminRequest::Problems).await?;
        Ok(response.topics.iter().flat_map(|topic| &topic.partitions).filter_map(problem).collect())
    }
}

fn problem(described: &PartitionData) -> Option<BrokerProblem> {
    let (what, hint) = described.error_message.as_ref()?.split_once('\n')?;
    Some(BrokerProblem {
        broker: Some(BrokerId(described.partition_index)).filter(|id| id.0 >= 0),
        what: what.to_owned(),
        hint: hint.to_owned(),
        is_notice: ErrorCode::from_code(described.error_code) == ErrorCode::None,
    })
}
