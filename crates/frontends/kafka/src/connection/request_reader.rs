//! Reads requests from a connection, and takes their share of the memory budget.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use access::{Budget, FREE_BYTES, Share};
use bytes::Bytes;
use config::BrokerConfig;
use node::Stop;
use tokio::io::{AsyncRead, AsyncReadExt};
use wire::FrameReader;

use crate::request::error::Close;

/// The reading half of a connection.
pub(crate) struct RequestReader {
    frames: FrameReader,
    budget: Arc<Budget>,
    /// The share of the request that is arriving. A small request takes none until it is complete.
    share: Option<Share>,
    idle: Duration,
}

impl RequestReader {
    pub(crate) fn new(config: &BrokerConfig, budget: Arc<Budget>) -> Self {
        let mut reader = RequestReader { frames: FrameReader::new(0), budget, share: None, idle: idle_time(config) };
        reader.limit(config.socket_request_max_bytes());
        reader
    }

    /// Accepts requests up to this size from now on.
    pub(crate) fn limit(&mut self, max_bytes: i32) {
        self.frames.set_max_frame_bytes(usize::try_from(max_bytes).unwrap_or(0));
    }

    /// Reads the next request. `is_busy` is true if other requests of the connection are in flight. Cancel-safe.
    pub(crate) async fn next<S>(&mut self, stream: &mut S, is_busy: bool) -> Result<(Bytes, Share), Close>
    where
        S: AsyncRead + Unpin,
    {
        loop {
            if let Some(length) = self.frames.announced()? {
                let arrived = self.frames.pending_bytes() - 4;
                let is_costly = is_busy || length > FREE_BYTES;
                if self.share.is_none() && is_costly && arrived >= length.min(FREE_BYTES) {
                    self.share = Some(self.budget.reserve(length).await);
                }
                if let Some(frame) = self.frames.next_frame()? {
                    let share = self.share.take().unwrap_or_else(|| self.budget.take(frame.len()));
                    return Ok((frame, share));
                }
            }
            self.read(stream, is_busy).await?;
        }
    }

    /// Signals `disconnected` if the client closes the connection while one of its requests is in flight. Stops
    /// watching once [`FREE_BYTES`] of further requests are buffered, since those requests must wait.
    pub(crate) async fn watch<S: AsyncRead + Unpin>(&mut self, stream: &mut S, disconnected: &Stop) -> ! {
        while self.frames.pending_bytes() < FREE_BYTES {
            if let Ok(0) | Err(_) = stream.read_buf(self.frames.buffer()).await {
                disconnected.stop();
                break;
            }
        }
        pending().await
    }

    async fn read<S: AsyncRead + Unpin>(&mut self, stream: &mut S, is_busy: bool) -> Result<(), Close> {
        let holds_share = self.share.is_some();
        let read = stream.read_buf(self.frames.buffer());
        // A client that waits for a response is not idle, so it needs no timer.
        let bytes = if is_busy && !holds_share {
            read.await?
        } else {
            self.budget.wait(self.idle, holds_share, read).await??
        };
        if bytes == 0 { Err(Close::Gone) } else { Ok(()) }
    }
}

/// Returns `connections.max.idle.ms`. A negative value means no limit, as in Kafka.
pub(crate) fn idle_time(config: &BrokerConfig) -> Duration {
    u64::try_from(config.connections_max_idle_ms()).map_or(Duration::MAX, Duration::from_millis)
}
