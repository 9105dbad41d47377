//! Reading the bodies of requests, within limits of time and memory.

use std::borrow::Cow;
use std::io::Read;
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, HttpBody};
use axum::http::HeaderMap;
use axum::http::header::CONTENT_ENCODING;
use flate2::bufread::MultiGzDecoder;
use futures::StreamExt;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout_at};

use crate::failure::Failure;

/// The default memory budget for all request bodies together. A body reserves memory as its bytes arrive.
const BUDGET_BYTES: usize = 128 * 1024 * 1024;

/// The budget is reserved in units of this size. The first unit of a body is free, so small requests never wait.
const UNIT_BYTES: usize = 32 * 1024;

/// The time in which a body must arrive.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The memory for bodies.
pub struct Bodies {
    units: Arc<Semaphore>,
    /// Lets one body at a time exceed the budget. Otherwise partly received bodies could all wait for each other.
    overdraft: Arc<Semaphore>,
}

impl Default for Bodies {
    fn default() -> Self {
        Bodies::new(BUDGET_BYTES)
    }
}

/// A request body, decompressed, with its reservation in the memory budget.
#[derive(Default)]
pub struct Content {
    bytes: Vec<u8>,
    units: Vec<OwnedSemaphorePermit>,
    overdraft: Option<OwnedSemaphorePermit>,
}

impl Content {
    /// Returns the body of a text format in UTF-8, without a byte order mark.
    pub fn text(&self) -> Cow<'_, [u8]> {
        text_file::to_utf8(&self.bytes)
    }
}

impl Deref for Content {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Returns true if a request's body is compressed with gzip. Fails for other content encodings.
pub fn is_gzip(request: &HeaderMap) -> Result<bool, Failure> {
    let names = request.get_all(CONTENT_ENCODING).iter().map(|name| name.to_str().unwrap_or("?").to_lowercase());
    match names.collect::<Vec<_>>().join(", ").as_str() {
        // Some clients wrongly send the charset in this header.
        "" | "identity" | "utf-8" | "utf8" => Ok(false),
        "gzip" | "x-gzip" => Ok(true),
        other => Err(Failure::Unsupported(format!(
            "the Content-Encoding '{other}' is not supported; use gzip, or send the body uncompressed"
        ))),
    }
}

impl Bodies {
    /// Creates a budget for all request bodies together.
    pub fn new(budget_bytes: usize) -> Self {
        Bodies { units: Arc::new(Semaphore::new(budget_bytes / UNIT_BYTES)), overdraft: Arc::new(Semaphore::new(1)) }
    }

    /// Reads a body that has at most `max_bytes`, both as sent and decompressed.
    pub async fn read(&self, request: &HeaderMap, body: Body, max_bytes: usize) -> Result<Content, Failure> {
        let is_gzip = is_gzip(request)?;
        if body.size_hint().lower() > max_bytes as u64 {
            return Err(Failure::TooLarge(max_bytes));
        }
        let deadline = Instant::now() + TIMEOUT;
        let mut chunks = body.into_data_stream();
        let mut content = Content::default();
        while let Some(chunk) = timeout_at(deadline, chunks.next()).await.map_err(|_| Failure::Timeout(TIMEOUT))? {
            let chunk = chunk.map_err(|err| Failure::Invalid(format!("the request's body is incomplete: {err}")))?;
            self.append(&mut content, &chunk, max_bytes, deadline).await?;
        }
        if !is_gzip {
            return Ok(content);
        }
        // The overdraft moves to the body that grows now, which would otherwise wait for itself.
        let mut plain = Content { overdraft: content.overdraft.take(), ..Content::default() };
        let mut decoder = Box::new(MultiGzDecoder::new(&*content));
        let mut buffer = vec![0; UNIT_BYTES];
        loop {
            match decoder.read(&mut buffer) {
                Ok(0) => return Ok(plain),
                Ok(count) => self.append(&mut plain, &buffer[..count], max_bytes, deadline).await?,
                Err(err) => return Err(Failure::Invalid(format!("the request's body is not valid gzip: {err}"))),
            }
        }
    }

    /// Reserves memory for more bytes, and appends them.
    async fn append(
        &self,
        content: &mut Content,
        bytes: &[u8],
        max_bytes: usize,
        deadline: Instant,
    ) -> Result<(), Failure> {
        let size = content.len() + bytes.len();
        if size > max_bytes {
            return Err(Failure::TooLarge(max_bytes));
        }
        while content.overdraft.is_none() && content.units.len() < size / UNIT_BYTES {
            tokio::select! {
                biased;
                Ok(unit) = self.units.clone().acquire_owned() => content.units.push(unit),
                overdraft = timeout_at(deadline, self.overdraft.clone().acquire_owned()) => {
                    let busy = || Failure::Busy("too many large requests are in progress; try again".to_owned());
                    content.overdraft = Some(overdraft.ok().and_then(Result::ok).ok_or_else(busy)?);
                }
            }
        }
        content.bytes.extend_from_slice(bytes);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::io;

    use futures::future::join_all;
    use futures::stream;

    use super::*;

    const MIB: usize = 1024 * 1024;

    async fn read(bodies: &Bodies, body: impl Into<Body>) -> Result<Content, Failure> {
        bodies.read(&HeaderMap::new(), body.into(), 16 * MIB).await
    }

    /// Returns a chunked body that arrives in pieces of 1 MiB.
    fn chunked(mebibytes: usize) -> Body {
        Body::from_stream(stream::iter(0..mebibytes).then(async |_| {
            tokio::task::yield_now().await;
            io::Result::Ok(vec![0; MIB])
        }))
    }

    #[tokio::test(start_paused = true)]
    async fn open_uploads_block_no_other_request_and_time_out() {
        let (bodies, begun) = (Bodies::default(), Instant::now());
        let open = (0..100).map(|_| read(&bodies, Body::from_stream(stream::pending::<io::Result<Vec<u8>>>())));
        let other = async { read(&bodies, chunked(16)).await.map(|content| (content.len(), begun.elapsed())) };
        let (open, other) = tokio::join!(join_all(open), other);
        assert_eq!(other.unwrap(), (16 * MIB, Duration::ZERO));
        assert!(open.iter().all(|read| matches!(read, Err(Failure::Timeout(_)))));
    }

    #[tokio::test(start_paused = true)]
    async fn bodies_that_exceed_the_budget_together_all_arrive() {
        let bodies = Bodies::default();
        let reads = (0..20).map(async |_| read(&bodies, chunked(10)).await.unwrap().len());
        assert_eq!(join_all(reads).await, [10 * MIB; 20]);
    }

    #[tokio::test(start_paused = true)]
    async fn without_memory_only_large_bodies_are_rejected() {
        let bodies = Bodies::default();
        let mut held = Vec::new();
        for _ in 0..=BUDGET_BYTES / (16 * MIB) {
            held.push(read(&bodies, chunked(16)).await.unwrap());
        }
        assert!(matches!(read(&bodies, chunked(1)).await, Err(Failure::Busy(_))));
        assert_eq!(&*read(&bodies, "x").await.unwrap(), b"x");
        held.clear();
        assert!(matches!(read(&bodies, chunked(17)).await, Err(Failure::TooLarge(_))));
    }
}
