//! The responses to those [admin requests](super::admin) that describe the receiving broker.
//!
//! The status is in a tagged field. The structs use Kafka's flexible encoding, so the order of their fields is fixed, and
//! new fields must be tagged.

use bytes::BytesMut;

use super::DescribeQuorumResponse;
use crate::flexible::{Field, structures};
use crate::primitive::get_varint;

/// The tag of the status in the response. Kafka numbers its own tags from 0.
const STATUS_TAG: i32 = 10_000;

/// The maximum length of the list in a status. It keeps a response to about 10 MB, even with the longest names.
pub const MAX_LISTED: usize = 10_000;

// Each status has one list, which must be its first field: `from_response` checks its length before decoding.
structures! {
    /// The client connections of one broker.
    Connections {
        /// Up to [`MAX_LISTED`] connections, those with the most traffic first.
        listed: Vec<ClientConnection>,
        /// The number of connections, including those that are not listed.
        total: usize,
    }

    /// A client's connection to a broker. Long names are truncated.
    ClientConnection {
        /// The first non-empty `client.id` that the client sent.
        client_id: String,
        /// The principal, such as `User:shop`. `User:ANONYMOUS` if the client has not authenticated.
        user: String,
        /// The name and version of the client's library. Empty if the client did not send them.
        software: String,
        /// The client's IP address.
        host: String,
        /// The client's port.
        port: u16,
        /// The name of the listener.
        listener: String,
        /// The time since the broker accepted the connection.
        age_ms: i64,
        /// The time since the last request arrived.
        idle_ms: i64,
        /// The number of requests. Like the byte counts, it excludes authentication.
        requests: u64,
        /// The total size of the requests, without TLS overhead.
        bytes_in: u64,
        /// The total size of the responses, without TLS overhead.
        bytes_out: u64,
    }

    /// The state of one broker's backup and tiered storage.
    StorageStatus {
        /// The current problems with the bucket, the backup and tiered storage.
        problems: Vec<String>,
        /// The bucket's URL, without credentials. `None` if no bucket is configured.
        bucket: Option<String>,
        /// `None` if backups are disabled.
        backup: Option<BackupStatus>,
        /// The size of the record batches in the bucket, for the partitions that the broker leads.
        tiered_bytes: u64,
        /// The size of those partitions' closed segments that are still to be uploaded.
        pending_bytes: u64,
    }

    /// The state of one broker's backup.
    BackupStatus {
        /// The age of the state in the last complete backup. `None` if none has completed since the broker started.
        age_ms: Option<i64>,
    }
}

/// A status that a DescribeQuorum response can carry.
pub trait BrokerStatus: Sized {
    /// Returns a response that carries this status.
    fn to_response(&self) -> DescribeQuorumResponse;

    /// Decodes the status in a response. Returns `None` if the response has none.
    ///
    /// # Errors
    /// Returns the reason if the status is malformed.
    fn from_response(response: &DescribeQuorumResponse) -> Result<Option<Self>, String>;
}

macro_rules! statuses {
    ($($type:ident)*) => {$(
        impl BrokerStatus for $type {
            fn to_response(&self) -> DescribeQuorumResponse {
                let mut field = BytesMut::new();
                self.write(&mut field, 0);
                DescribeQuorumResponse::default().with_unknown_tagged_field(STATUS_TAG, field.freeze())
            }
            fn from_response(response: &DescribeQuorumResponse) -> Result<Option<Self>, String> {
                let Some(field) = response.unknown_tagged_fields.get(&STATUS_TAG) else { return Ok(None) };
                // The validation pass skips tagged fields, so the count is still unchecked.
                if get_varint(&mut field.clone())? as usize > MAX_LISTED + 1 {
                    return Err(format!("the broker's status lists more than {MAX_LISTED} entries"));
                }
                Self::read(&mut field.clone(), 0).map(Some)
            }
        }
    )*};
}

statuses!(Connections StorageStatus);
