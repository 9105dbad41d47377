//! Tidelog's extension of DescribeQuorum that carries a request of RabbitMQ's management API, and its response.
//!
//! The request specifies a pseudo-topic, and all content is in tagged fields. Brokers without the extension treat the
//! topic as unknown, and omit the fields.

use bytes::Bytes;

use super::describe_quorum_request::TopicData;
use super::{DescribeQuorumRequest, DescribeQuorumResponse, TopicName};
use crate::StrBytes;

const TOPIC: &str = "__amqp";

/// The tags of the fields. Kafka numbers its own tags from 0.
const METHOD: i32 = 10_001;
const TARGET: i32 = 10_002;
const STATUS: i32 = 10_003;
const BODY: i32 = 10_004;

/// A request, in HTTP's terms.
pub struct ManagementRequest {
    /// The method, such as `GET`.
    pub method: String,
    /// The URL after `/api/`, with its query string.
    pub target: String,
    /// JSON, or nothing.
    pub body: Bytes,
}

/// A response, in HTTP's terms.
pub struct ManagementResponse {
    /// The status code.
    pub status: u16,
    /// JSON, or nothing.
    pub body: Bytes,
}

impl ManagementRequest {
    /// Returns the Kafka request that carries this one.
    pub fn wrap(self) -> DescribeQuorumRequest {
        DescribeQuorumRequest::default()
            .with_topics(vec![TopicData::default().with_topic_name(TopicName(StrBytes::from_static_str(TOPIC)))])
            .with_unknown_tagged_field(METHOD, self.method.into())
            .with_unknown_tagged_field(TARGET, self.target.into())
            .with_unknown_tagged_field(BODY, self.body)
    }

    /// Returns the request that a Kafka request carries, if any.
    pub fn of(request: &DescribeQuorumRequest) -> Option<Self> {
        let field = |tag| request.unknown_tagged_fields.get(&tag);
        let text = |tag| String::from_utf8(field(tag)?.to_vec()).ok();
        matches!(&request.topics[..], [topic] if topic.topic_name.as_str() == TOPIC).then_some(())?;
        Some(ManagementRequest { method: text(METHOD)?, target: text(TARGET)?, body: field(BODY)?.clone() })
    }
}

impl ManagementResponse {
    /// Returns the Kafka response that carries this one.
    pub fn wrap(self) -> DescribeQuorumResponse {
        DescribeQuorumResponse::default()
            .with_unknown_tagged_field(STATUS, Bytes::copy_from_slice(&self.status.to_be_bytes()))
            .with_unknown_tagged_field(BODY, self.body)
    }

    /// Returns the response that a Kafka response carries, if any.
    pub fn of(response: &DescribeQuorumResponse) -> Option<Self> {
        let field = |tag| response.unknown_tagged_fields.get(&tag);
        Some(ManagementResponse {
            status: u16::from_be_bytes(*field(STATUS)?.first_chunk()?),
            body: field(BODY)?.clone(),
        })
    }
}
