//! Tidelog's extension of DescribeQuorum that carries a request about mirrors, and its response. Their format is defined
//! by the crate `mirror-api`.
//!
//! The request specifies a pseudo-topic, and the content is in a tagged field. Brokers without the extension treat the
//! topic as unknown, and omit the field.

use bytes::Bytes;

use super::describe_quorum_request::TopicData;
use super::{DescribeQuorumRequest, DescribeQuorumResponse, TopicName};
use crate::StrBytes;

const TOPIC: &str = "__mirror";

/// The tag of the content. Kafka numbers its own tags from 0.
const BODY: i32 = 10_005;

/// Returns the Kafka request that carries `body`.
pub fn wrap_request(body: Bytes) -> DescribeQuorumRequest {
    let topic = TopicData::default().with_topic_name(TopicName(StrBytes::from_static_str(TOPIC)));
    DescribeQuorumRequest::default().with_topics(vec![topic]).with_unknown_tagged_field(BODY, body)
}

/// Returns the content that a Kafka request carries, if any.
pub fn request_body(request: &DescribeQuorumRequest) -> Option<&Bytes> {
    let is_about_mirrors = matches!(&request.topics[..], [topic] if topic.topic_name.as_str() == TOPIC);
    request.unknown_tagged_fields.get(&BODY).filter(|_| is_about_mirrors)
}

/// Returns the Kafka response that carries `body`.
pub fn wrap_response(body: Bytes) -> DescribeQuorumResponse {
    DescribeQuorumResponse::default().with_unknown_tagged_field(BODY, body)
}

/// Returns the content that a Kafka response carries, if any.
pub fn response_body(response: &DescribeQuorumResponse) -> Option<&Bytes> {
    response.unknown_tagged_fields.get(&BODY)
}
