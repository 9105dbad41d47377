//! Sends requests in the JSON protocol of SQS over the Kafka port, so that they need no access key and no further address.

use client::{Client, ClientError, ManagementRequest, SQS_METHOD};
use serde_json::Value;

/// The actions that must arrive before a visibility timeout ends, even if one broker is frozen.
const HEDGED: [&str; 2] = ["ChangeMessageVisibilityBatch", "DeleteMessageBatch"];

/// The reason why a request has failed.
#[derive(Debug, thiserror::Error)]
pub enum SqsError {
    /// A later attempt may succeed.
    #[error("{0}")]
    Unavailable(String),
    /// Another attempt would fail too.
    #[error(transparent)]
    Lasting(ClientError),
}

impl From<ClientError> for SqsError {
    fn from(error: ClientError) -> Self {
        match error {
            ClientError::GaveUp { .. } => SqsError::Unavailable(error.to_string()),
            _ => SqsError::Lasting(error),
        }
    }
}

/// Runs an action, and returns the members of its result.
pub async fn call(client: &Client, action: &str, members: Value) -> Result<Value, SqsError> {
    let request = ManagementRequest {
        method: SQS_METHOD.to_owned(),
        target: action.to_owned(),
        body: members.to_string().into(),
    };
    let response = if HEDGED.contains(&action) {
        client.hedged_management(request).await
    } else {
        client.management(request).await
    };
    let (status, body) = response?.map(|response| (response.status, response.body)).unwrap_or_default();
    let result: Value = serde_json::from_slice(&body).unwrap_or_default();
    let message =
        result["message"].as_str().unwrap_or("this broker has no SQS: it is Apache Kafka, or an older Tidelog");
    match status {
        200 => Ok(result),
        _ if status == 503 || result["__type"] == "com.amazonaws.sqs#RequestThrottled" => {
            Err(SqsError::Unavailable(message.to_owned()))
        }
        _ => Err(SqsError::Lasting(ClientError::Invalid(message.to_owned()))),
    }
}

/// Returns the items of a list in a result, which omits an empty one.
pub fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

/// Returns the shortest `QueueUrl` of a queue. The name of an AMQP queue may have any character.
pub fn queue_url(name: &str) -> String {
    name.replace('%', "%25").replace('/', "%2F")
}
