//! The messages that `kafka-protocol` encodes and decodes. Whatever version is on the wire, the rest of the code sees
//! them in the newest form: with the fields that the newest version uses.

use bytes::{Bytes, BytesMut};
use kafka_protocol::protocol::{Decodable, Encodable};

use super::*;
use crate::error::unencodable;
use crate::pieces::Pieces;
use crate::{Malformed, Unencodable};

/// A `kafka-protocol` message whose old versions have a different layout or lack some fields.
pub(super) trait Forms: Clone {
    /// The highest version with the old form.
    const OLD_UP_TO: i16 = -1;

    /// Sets the fields of the newest form from those of the old form, after decoding.
    fn upgrade(&mut self) {}

    /// Converts the message from the newest form to that of `version`, before encoding. For a request it is called only
    /// up to `OLD_UP_TO`, for a response in every version.
    fn downgrade(&mut self, _version: i16) {}
}

/// Decodes a message without converting it.
pub(super) fn decode<M: Decodable>(api: ApiKey, body: &mut Bytes, version: i16) -> Result<M, Malformed> {
    let decoded = M::decode(body, version);
    decoded.map_err(|error| Malformed::Value { api, version, reason: error.to_string() })
}

/// Decodes a message and upgrades it to the newest form.
pub(super) fn read<M: Decodable + Forms>(api: ApiKey, body: &mut Bytes, version: i16) -> Result<M, Malformed> {
    let mut message: M = decode(api, body, version)?;
    if version <= M::OLD_UP_TO {
        message.upgrade();
    }
    Ok(message)
}

/// Encodes a message without converting it.
pub(super) fn write<M: Encodable>(
    api: ApiKey,
    message: &M,
    out: &mut BytesMut,
    version: i16,
) -> Result<(), Unencodable> {
    message.encode(out, version).map_err(|error| unencodable(api, version, error))
}

/// Encodes a message given in the newest form, downgrading it if `version` requires that.
pub(super) fn write_downgraded<M: Encodable + Forms>(
    api: ApiKey,
    message: &M,
    out: &mut BytesMut,
    version: i16,
) -> Result<(), Unencodable> {
    if version > M::OLD_UP_TO {
        return write(api, message, out, version);
    }
    let mut downgraded = message.clone();
    downgraded.downgrade(version);
    write(api, &downgraded, out, version)
}

macro_rules! messages {
    ($(
        $api:ident $request:ident $(($old_request:ident))? $response:ident $(($old_response:ident))? $($unthrottled:ident)?;
    )*) => {$(
        impl Request for $request {
            const API: ApiKey = ApiKey::$api;
            type Response = $response;
            fn read(body: &mut Bytes, version: i16) -> Result<Self, Malformed> {
                read(Self::API, body, version)
            }
            fn write(&self, out: &mut BytesMut, version: i16) -> Result<(), Unencodable> {
                write_downgraded(Self::API, self, out, version)
            }
            fn read_response(body: &mut Bytes, version: i16) -> Result<$response, Malformed> {
                read(Self::API, body, version)
            }
        }

        forms!($request $($old_request)?);
        responses!($api $response $(($old_response))? $($unthrottled)?;);
    )*};
}

macro_rules! responses {
    (@throttle_time) => {
        fn throttle_time_ms(&mut self) -> Option<&mut i32> {
            Some(&mut self.throttle_time_ms)
        }
    };
    (@throttle_time unthrottled) => {
        fn throttle_time_ms(&mut self) -> Option<&mut i32> {
            None
        }
    };
    ($($api:ident $response:ident $(($converted:ident))? $($unthrottled:ident)?;)*) => {$(
        impl Response for $response {
            const API: ApiKey = ApiKey::$api;

            fn convert_to(&mut self, version: i16) {
                self.downgrade(version);
            }

            responses!(@throttle_time $($unthrottled)?);
            fn write(&self, out: &mut Pieces, version: i16) -> Result<(), Unencodable> {
                write(Self::API, self, out.fields(), version)
            }
        }

        forms!($response $($converted)?);
    )*};
}

macro_rules! forms {
    ($message:ident) => {
        impl Forms for $message {}
    };
    ($message:ident converted) => {};
}

// Each request and its response. `(converted)` marks a message with a different form in old versions, which is
// converted in `request_forms` or `response_forms`. `unthrottled` marks a response without a throttle time.
//
// An API that is missing here has its own file in this folder, with types of our own. The broker
// encodes Fetch responses as `FetchReply`; the type of the crate is here for clients.
messages! {
    Produce ProduceRequest ProduceResponse;
    Fetch FetchRequest(converted) FetchResponse(converted);
    ListOffsets ListOffsetsRequest ListOffsetsResponse(converted);
    Metadata MetadataRequest(converted) MetadataResponse(converted);
    FindCoordinator FindCoordinatorRequest(converted) FindCoordinatorResponse(converted);
    JoinGroup JoinGroupRequest JoinGroupResponse(converted);
    Heartbeat HeartbeatRequest HeartbeatResponse;
    LeaveGroup LeaveGroupRequest(converted) LeaveGroupResponse(converted);
    SyncGroup SyncGroupRequest SyncGroupResponse;
    DescribeGroups DescribeGroupsRequest DescribeGroupsResponse(converted);
    ListGroups ListGroupsRequest ListGroupsResponse;
    CreateTopics CreateTopicsRequest CreateTopicsResponse;
    DeleteTopics DeleteTopicsRequest(converted) DeleteTopicsResponse;
    DeleteRecords DeleteRecordsRequest DeleteRecordsResponse;
    InitProducerId InitProducerIdRequest InitProducerIdResponse(converted);
    OffsetForLeaderEpoch OffsetForLeaderEpochRequest OffsetForLeaderEpochResponse;
    DescribeConfigs DescribeConfigsRequest(converted) DescribeConfigsResponse(converted);
    AlterConfigs AlterConfigsRequest AlterConfigsResponse;
    AlterReplicaLogDirs AlterReplicaLogDirsRequest AlterReplicaLogDirsResponse;
    CreatePartitions CreatePartitionsRequest CreatePartitionsResponse;
    ElectLeaders ElectLeadersRequest ElectLeadersResponse(converted);
    IncrementalAlterConfigs IncrementalAlterConfigsRequest IncrementalAlterConfigsResponse;
    AlterPartitionReassignments AlterPartitionReassignmentsRequest AlterPartitionReassignmentsResponse;
    ListPartitionReassignments ListPartitionReassignmentsRequest ListPartitionReassignmentsResponse;
    OffsetDelete OffsetDeleteRequest OffsetDeleteResponse;
    DescribeQuorum DescribeQuorumRequest DescribeQuorumResponse(converted) unthrottled;
    UpdateFeatures UpdateFeaturesRequest(converted) UpdateFeaturesResponse;
    DescribeCluster DescribeClusterRequest DescribeClusterResponse(converted);
    UnregisterBroker UnregisterBrokerRequest UnregisterBrokerResponse;
    DescribeProducers DescribeProducersRequest DescribeProducersResponse;
    GetTelemetrySubscriptions GetTelemetrySubscriptionsRequest GetTelemetrySubscriptionsResponse;
    PushTelemetry PushTelemetryRequest PushTelemetryResponse;
    ListConfigResources ListConfigResourcesRequest(converted) ListConfigResourcesResponse;
    AddPartitionsToTxn AddPartitionsToTxnRequest(converted) AddPartitionsToTxnResponse(converted);
    AddOffsetsToTxn AddOffsetsToTxnRequest AddOffsetsToTxnResponse;
    EndTxn EndTxnRequest EndTxnResponse(converted);
    DescribeTransactions DescribeTransactionsRequest DescribeTransactionsResponse;
    ListTransactions ListTransactionsRequest ListTransactionsResponse;
    ConsumerGroupHeartbeat ConsumerGroupHeartbeatRequest ConsumerGroupHeartbeatResponse;
    ConsumerGroupDescribe ConsumerGroupDescribeRequest ConsumerGroupDescribeResponse(converted);
    DescribeTopicPartitions DescribeTopicPartitionsRequest DescribeTopicPartitionsResponse;
    ShareGroupHeartbeat ShareGroupHeartbeatRequest ShareGroupHeartbeatResponse;
    ShareGroupDescribe ShareGroupDescribeRequest ShareGroupDescribeResponse;
    AlterShareGroupOffsets AlterShareGroupOffsetsRequest AlterShareGroupOffsetsResponse;
    DeleteShareGroupOffsets DeleteShareGroupOffsetsRequest DeleteShareGroupOffsetsResponse;
    SaslHandshake SaslHandshakeRequest SaslHandshakeResponse unthrottled;
    SaslAuthenticate SaslAuthenticateRequest SaslAuthenticateResponse unthrottled;
    DescribeAcls DescribeAclsRequest DescribeAclsResponse;
    CreateAcls CreateAclsRequest CreateAclsResponse;
    DeleteAcls DeleteAclsRequest DeleteAclsResponse;
    DescribeUserScramCredentials DescribeUserScramCredentialsRequest DescribeUserScramCredentialsResponse;
    AlterUserScramCredentials AlterUserScramCredentialsRequest AlterUserScramCredentialsResponse;
    CreateDelegationToken CreateDelegationTokenRequest CreateDelegationTokenResponse(converted);
    RenewDelegationToken RenewDelegationTokenRequest RenewDelegationTokenResponse;
    ExpireDelegationToken ExpireDelegationTokenRequest ExpireDelegationTokenResponse;
    DescribeDelegationToken DescribeDelegationTokenRequest DescribeDelegationTokenResponse(converted);
    DescribeClientQuotas DescribeClientQuotasRequest DescribeClientQuotasResponse;
    AlterClientQuotas AlterClientQuotasRequest AlterClientQuotasResponse;
    OffsetCommit OffsetCommitRequest OffsetCommitResponse;
    OffsetFetch OffsetFetchRequest(converted) OffsetFetchResponse(converted);
    ApiVersions ApiVersionsRequest ApiVersionsResponse;
    WriteTxnMarkers WriteTxnMarkersRequest WriteTxnMarkersResponse unthrottled;
    DeleteGroups DeleteGroupsRequest DeleteGroupsResponse;
    DescribeLogDirs DescribeLogDirsRequest DescribeLogDirsResponse;
    ShareAcknowledge ShareAcknowledgeRequest ShareAcknowledgeResponse;
}
