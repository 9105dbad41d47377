//! The messages, with one type for all versions of an API. Most types come from the crate `kafka-protocol`. The others
//! have a more useful form, or fields that only Tidelog knows.
//!
//! Always use the types from here, never those of `kafka_protocol::messages`. If both have the same name, the type here
//! is the one that is served.
//!
//! Newer versions move some values to other fields, such as a list of groups instead of a single group. In the code,
//! messages always have the *newest form*, regardless of the wire version. Decoding leaves the old fields empty.
//!
//! | message | versions | old fields | fields to use |
//! |---|---|---|---|
//! | Metadata request | 0 | empty `topics` (all) | `topics: None` |
//! | Fetch request | 4-14 | `replica_id` | `replica_state.replica_id` |
//! | OffsetFetch | 1-7 | `group_id`, `topics`, `error_code` | `groups` |
//! | FindCoordinator | 0-3 | `key`; `node_id`, `host`, `port`, errors | `coordinator_keys`; `coordinators` |
//! | LeaveGroup | 0-2 | `member_id`; `error_code` of the one member | `members` |
//! | AddPartitionsToTxn | 0-3 | `v3_and_below_*`; `results_by_topic_v3_and_below` | `transactions`; `results_by_transaction` |
//! | DeleteTopics request | 1-5 | `topic_names` | `topics` |
//! | UpdateFeatures request | 0 | `allow_downgrade` | `upgrade_type` |
//! | ListConfigResources request | 0 | none (client metrics) | `resource_types` |

use bytes::{Bytes, BytesMut};

use crate::pieces::Pieces;
use crate::{Malformed, Unencodable};

pub mod admin;
pub mod broker_status;
mod by_crate;
mod fetch;
mod request_forms;
mod response_forms;
mod share_fetch;
mod share_offsets;
pub mod streams_groups;
mod txn_offset_commit;

pub use crate::{ApiKey, RequestHeader};
pub use fetch::{FetchReply, FetchReplyEndpoint, FetchReplyPartition, FetchReplyTopic};
pub use kafka_protocol::messages::*;
pub use share_fetch::{ShareFetchPartition, ShareFetchRequest, ShareFetchResponse, ShareFetchTopic};
pub use share_offsets::{
    DescribeShareGroupOffsetsResponse, ShareFigures, ShareGroupOffsets, ShareLock, SharePartitionOffset,
    ShareTopicOffsets,
};
pub use streams_groups::{
    StreamsGroupDescribeRequest, StreamsGroupDescribeResponse, StreamsGroupHeartbeatRequest,
    StreamsGroupHeartbeatResponse, StreamsGroupTopologyDescriptionUpdateRequest,
    StreamsGroupTopologyDescriptionUpdateResponse,
};
pub use txn_offset_commit::{TxnOffsetCommitRequest, TxnOffsetCommitResponse};

/// A Tidelog-specific tagged field of the AlterPartitionReassignments request. Its one byte is a replication factor,
/// which all partitions with fewer replicas get. The cluster chooses the brokers.
pub const MIN_REPLICAS_TAG: i32 = 10_000;

/// Tidelog's tagged field in a Metadata response, without content: the broker is cut off from the controller.
pub const CUT_OFF_TAG: i32 = 10_000;

/// A request, which the broker decodes and clients encode.
pub trait Request: Sized {
    /// The API of the request.
    const API: ApiKey;
    /// The type of the response, as a client decodes it.
    type Response;

    /// Decodes a body whose shape was checked; see [`crate::decode`].
    ///
    /// # Errors
    /// An invalid value, such as text that is not UTF-8.
    fn read(body: &mut Bytes, version: i16) -> Result<Self, Malformed>;

    /// Appends the encoded body; see [`crate::encode_request`].
    ///
    /// # Errors
    /// If a field is set that `version` does not have.
    fn write(&self, out: &mut BytesMut, version: i16) -> Result<(), Unencodable>;

    /// Decodes the body of the response; see [`crate::decode_response`].
    ///
    /// # Errors
    /// An invalid value, such as text that is not UTF-8.
    fn read_response(body: &mut Bytes, version: i16) -> Result<Self::Response, Malformed>;
}

/// A response, which the broker encodes.
pub trait Response: Sized {
    /// The API of the response.
    const API: ApiKey;

    /// Converts the response from the newest form to that of `version`, before [`write`](Self::write). Fields that
    /// `version` does not have get their default values, because encoding fails if they are set.
    fn convert_to(&mut self, version: i16);

    /// Returns the throttle time field, or `None` if the response has none. Encoding omits it in versions without it.
    fn throttle_time_ms(&mut self) -> Option<&mut i32>;

    /// Appends the encoded body; see [`crate::encode_response`].
    ///
    /// # Errors
    /// If a field is set that `version` does not have.
    fn write(&self, out: &mut Pieces, version: i16) -> Result<(), Unencodable>;
}
