//! Compresses batches again if their topic asks for another codec (`compression.type`).
//!
//! This happens before a batch is proposed, so that all replicas store the same bytes. It runs on threads that may
//! block. The default, `producer`, costs nothing.

use std::sync::Arc;

use bytes::Bytes;
use config::{CompressionType, TopicConfig};
use model::ErrorCode;
use node::Env;
use record::{BatchInfo, BatchView, Codec, RecompressError, Recompression};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::append::rejected::Rejected;

/// Limits the requests that are recompressed at a time. Each request holds its permit until the new batches are
/// proposed.
pub(crate) struct Recompressions {
    at_once: Arc<Semaphore>,
}

impl Recompressions {
    /// Allows `max_requests`, but no more than there are async threads. Must be called within the broker's runtime.
    pub(crate) fn new(max_requests: usize) -> Self {
        let threads = tokio::runtime::Handle::current().metrics().num_workers();
        Recompressions { at_once: Arc::new(Semaphore::new(threads.min(max_requests).max(1))) }
    }

    /// Recompresses the batches of one request, and returns them in the same order. Their total size is limited to
    /// `max_bytes`, because a small request may decompress to many times its size.
    pub(crate) async fn run(
        &self,
        env: &Env,
        batches: Vec<(Bytes, Recompression)>,
        max_bytes: usize,
    ) -> (Option<OwnedSemaphorePermit>, Vec<Result<Bytes, Rejected>>) {
        let permit = self.at_once.clone().acquire_owned().await.ok(); // the semaphore is never closed
        let done = env.blocking(move || {
            let mut left_bytes = max_bytes;
            let recompress = |(batch, how): &(Bytes, Recompression)| {
                let how = Recompression { max_batch_bytes: how.max_batch_bytes.min(left_bytes), ..*how };
                let batch = BatchView::new(batch).map_err(RecompressError::from);
                let done = batch.and_then(|batch| record::recompress(&batch, &how));
                left_bytes -= done.as_ref().map_or(0, Bytes::len);
                done.map_err(rejected)
            };
            batches.iter().map(recompress).collect()
        });
        (permit, done.await)
    }
}

/// Returns the recompression that a topic needs for a batch, or `None` if the batch stays as it is.
pub(crate) fn wanted(topic: &TopicConfig, batch: &BatchInfo) -> Option<Recompression> {
    let to = match topic.compression_type {
        CompressionType::Producer => return None,
        CompressionType::Uncompressed => Codec::None,
        CompressionType::Gzip => Codec::Gzip(topic.compression_gzip_level),
        CompressionType::Snappy => Codec::Snappy,
        CompressionType::Lz4 => Codec::Lz4(topic.compression_lz4_level),
        CompressionType::Zstd => Codec::Zstd(topic.compression_zstd_level),
    };
    let max_batch_bytes = usize::try_from(topic.max_message_bytes).unwrap_or(0);
    let records_bytes = batch.records_bytes;
    (to.compression() != batch.compression).then_some(Recompression { to, records_bytes, max_batch_bytes })
}

fn rejected(error: RecompressError) -> Rejected {
    let code = match error {
        RecompressError::TooLarge { .. } => ErrorCode::MessageTooLarge,
        RecompressError::Batch(_) | RecompressError::Build(_) => ErrorCode::InvalidRecord,
    };
    Rejected::because(code, error.to_string())
}
