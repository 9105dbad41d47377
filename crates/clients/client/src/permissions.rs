//! Checks the user's permissions without changing anything.

use model::ErrorCode;
use wire::messages::metadata_request::MetadataRequestTopic;
use wire::messages::{HeartbeatRequest, MetadataRequest, TopicName};

use crate::groups::group_id;
use crate::topics::text;
use crate::{Client, ClientError};

/// The first version of Metadata with the authorized operations (KIP-430), and the bits of two of them.
const OPERATIONS_SINCE: i16 = 8;
const READ_AND_WRITE: i32 = 1 << 3 | 1 << 4;

impl Client {
    /// Checks that the user may read and write a topic. Succeeds if the broker does not say.
    ///
    /// # Errors
    /// TOPIC_AUTHORIZATION_FAILED, or no broker responds.
    pub async fn check_may_read_and_write(&self, topic: &str) -> Result<(), ClientError> {
        if self.any_broker().await?.served().best(wire::ApiKey::Metadata) < Some(OPERATIONS_SINCE) {
            return Ok(());
        }
        let request = MetadataRequest::default()
            .with_topics(Some(vec![MetadataRequestTopic::default().with_name(Some(TopicName(text(topic))))]))
            .with_allow_auto_topic_creation(false)
            .with_include_topic_authorized_operations(true);
        let response = self.retry().run(|| self.call_any(&request)).await?;
        let mut known = response.topics.iter().map(|topic| topic.topic_authorized_operations).filter(|bits| *bits > 0);
        if known.any(|bits| bits & READ_AND_WRITE != READ_AND_WRITE) {
            return Err(ClientError::rejected(format!("using {topic}"), ErrorCode::TopicAuthorizationFailed, None));
        }
        Ok(())
    }

    /// Checks that the user may commit offsets for a group, which need not exist.
    ///
    /// # Errors
    /// GROUP_AUTHORIZATION_FAILED, or the coordinator does not respond.
    pub async fn check_may_commit(&self, group: &str) -> Result<(), ClientError> {
        // A heartbeat needs the same permission. That of an unknown member has no effect.
        let request = HeartbeatRequest::default().with_group_id(group_id(group)).with_member_id(text("no-member"));
        self.call_coordinator(group, &request, |_, response| match ErrorCode::from_code(response.error_code) {
            code @ ErrorCode::GroupAuthorizationFailed => {
                Err(ClientError::rejected(format!("committing for group {group}"), code, None))
            }
            _ => Ok(()),
        })
        .await
    }
}
