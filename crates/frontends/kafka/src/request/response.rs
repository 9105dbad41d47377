//! The response to a request, from the start of its handler to the bytes on the wire.

use std::future::Future;
use std::pin::Pin;
use std::time::Duration;

use wire::Frame;

use crate::request::error::Close;

/// The future response to a request whose handler is running.
pub(crate) type PendingResponse = Pin<Box<dyn Future<Output = Result<EncodedResponse, Close>> + Send>>;

/// A response that is ready to be sent.
#[derive(Default)]
pub(crate) struct EncodedResponse {
    /// Empty for a produce request that wants no acknowledgement.
    pub(crate) frame: Frame,
    /// The time for which no further request of the client is read (KIP-219).
    pub(crate) throttled: Duration,
}

impl EncodedResponse {
    pub(crate) fn new(frame: Frame, throttle_time_ms: i32) -> Self {
        EncodedResponse { frame, throttled: Duration::from_millis(u64::try_from(throttle_time_ms).unwrap_or(0)) }
    }
}

/// A request whose handler has started.
pub(crate) struct StartedRequest {
    pub(crate) response: PendingResponse,
    /// True if the next request may start before this one is answered.
    pub(crate) may_overlap: bool,
}
