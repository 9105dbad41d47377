//! The WriteTxnMarkers request, whose version 2 `kafka-protocol` lacks. That version adds the transaction version to
//! each marker (KIP-1228).

use std::collections::BTreeMap;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use kafka_protocol::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use kafka_protocol::messages::{ProducerId, WriteTxnMarkersRequest as OldRequest, WriteTxnMarkersResponse};
use kafka_protocol::protocol::{Decodable, Encodable};

use super::Request;
use super::by_crate::{decode, read, write};
use crate::error::unencodable;
use crate::primitive::{get_compact_array, get_tags, put_compact_count, put_tags};
use crate::{ApiKey, Fault, Malformed, Unencodable};

/// The highest version that the crate supports. It does not have `transaction_version`.
const WITHOUT_VERSION: i16 = 1;

/// Ends transactions in partitions.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct WriteTxnMarkersRequest {
    /// The transactions to end.
    pub markers: Vec<TxnMarker>,
    /// Tagged fields that this version does not know.
    pub unknown_tagged_fields: BTreeMap<i32, Bytes>,
}

/// The end of a transaction.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct TxnMarker {
    /// Producer, outcome, partitions and coordinator.
    pub marker: WritableTxnMarker,
    /// The `transaction.version` of the transaction; from version 2.
    pub transaction_version: i8,
}

impl Request for WriteTxnMarkersRequest {
    const API: ApiKey = ApiKey::WriteTxnMarkers;
    type Response = WriteTxnMarkersResponse;
    fn read(body: &mut Bytes, version: i16) -> Result<Self, Malformed> {
        if version > WITHOUT_VERSION {
            return read_request(body).map_err(|reason| Malformed::Value { api: Self::API, version, reason });
        }
        let old: OldRequest = decode(Self::API, body, version)?;
        let marker = |marker| TxnMarker { marker, transaction_version: 0 };
        let markers = old.markers.into_iter().map(marker).collect();
        Ok(WriteTxnMarkersRequest { markers, unknown_tagged_fields: old.unknown_tagged_fields })
    }
    fn write(&self, out: &mut BytesMut, version: i16) -> Result<(), Unencodable> {
        if version > WITHOUT_VERSION {
            return write_request(out, self).map_err(|reason| unencodable(Self::API, version, reason));
        }
        let markers = self.markers.iter().map(|marker| marker.marker.clone()).collect();
        let old = OldRequest::default().with_markers(markers);
        write(Self::API, &old.with_unknown_tagged_fields(self.unknown_tagged_fields.clone()), out, version)
    }
    fn read_response(body: &mut Bytes, version: i16) -> Result<WriteTxnMarkersResponse, Malformed> {
        read(Self::API, body, version)
    }
}

fn read_request(body: &mut Bytes) -> Result<WriteTxnMarkersRequest, String> {
    let markers = get_compact_array(body, read_marker)?.ok_or(Fault::Null)?;
    Ok(WriteTxnMarkersRequest { markers, unknown_tagged_fields: get_tags(body)? })
}

fn read_marker(body: &mut Bytes) -> Result<TxnMarker, String> {
    let topic =
        |body: &mut Bytes| WritableTxnMarkerTopic::decode(body, WITHOUT_VERSION).map_err(|error| error.to_string());
    let mut marker = WritableTxnMarker::default();
    marker.producer_id = ProducerId(body.try_get_i64().map_err(|_| Fault::Truncated)?);
    marker.producer_epoch = body.try_get_i16().map_err(|_| Fault::Truncated)?;
    marker.transaction_result = body.try_get_u8().map_err(|_| Fault::Truncated)? != 0;
    marker.topics = get_compact_array(body, topic)?.ok_or(Fault::Null)?;
    marker.coordinator_epoch = body.try_get_i32().map_err(|_| Fault::Truncated)?;
    let transaction_version = body.try_get_i8().map_err(|_| Fault::Truncated)?;
    marker.unknown_tagged_fields = get_tags(body)?;
    Ok(TxnMarker { marker, transaction_version })
}

fn write_request(out: &mut BytesMut, request: &WriteTxnMarkersRequest) -> Result<(), String> {
    put_compact_count(out, Some(request.markers.len()));
    for TxnMarker { marker, transaction_version } in &request.markers {
        out.put_i64(marker.producer_id.0);
        out.put_i16(marker.producer_epoch);
        out.put_u8(u8::from(marker.transaction_result));
        put_compact_count(out, Some(marker.topics.len()));
        for topic in &marker.topics {
            topic.encode(out, WITHOUT_VERSION).map_err(|error| error.to_string())?;
        }
        out.put_i32(marker.coordinator_epoch);
        out.put_i8(*transaction_version);
        put_tags(out, &marker.unknown_tagged_fields);
    }
    put_tags(out, &request.unknown_tagged_fields);
    Ok(())
}
