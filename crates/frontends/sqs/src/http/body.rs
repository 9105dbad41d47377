//! Reads the body of a request within the broker's memory budget.

use std::sync::Arc;
use std::time::Duration;

use access::{Budget, FREE_BYTES, Share};
use http_body_util::BodyExt;
use hyper::body::{Body, Incoming};

use crate::error::{Kind, Result};

/// The maximum size of a body. JSON may take six bytes for each byte of a message.
const MAX_BODY_BYTES: usize = 7 << 20;

/// The number of copies of a body while it is processed: the decoded request, and its messages.
const COPIES: usize = 2;

/// The maximum wait for the next part of a body.
const READ_TIMEOUT: Duration = Duration::from_secs(30);

/// Returns the body, and the share of the budget that the request must hold until it ends.
pub(super) async fn read(budget: &Arc<Budget>, mut incoming: Incoming) -> Result<(Vec<u8>, Option<Share>)> {
    let announced = incoming.size_hint().exact().map(|bytes| usize::try_from(bytes).unwrap_or(usize::MAX));
    let incomplete = || Kind::ServiceUnavailable.because("The body of the request has not arrived completely.");
    let mut body = Vec::new();
    let mut share = None;
    while announced.unwrap_or(body.len()) <= MAX_BODY_BYTES {
        if body.len() > FREE_BYTES && share.is_none() {
            share = Some(budget.reserve(COPIES * announced.unwrap_or(MAX_BODY_BYTES)).await);
        }
        let frame = budget.wait(READ_TIMEOUT, share.is_some(), incoming.frame()).await.map_err(|_| incomplete())?;
        let Some(frame) = frame else { return Ok((body, share)) };
        body.extend_from_slice(&frame.map_err(|_| incomplete())?.into_data().unwrap_or_default());
    }
    let reason = format!("The request has more than {MAX_BODY_BYTES} bytes. Its messages may have 1 MiB together.");
    Err(Kind::InvalidParameterValueException.because(reason))
}
