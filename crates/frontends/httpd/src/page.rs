//! The metrics response body, rendered in chunks as the client reads. A slow client therefore holds only one chunk in
//! memory, plus a snapshot that it shares with other requests, instead of the whole response.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use hyper::body::{Body, Frame, SizeHint};
use metrics::Snapshot;

use crate::format::Format;
use crate::series::{self, Series};

/// The size at which a chunk is sent. Chunks end at a metric boundary, so they may be larger.
const PIECE_BYTES: usize = 64 * 1024;

/// The body of a response.
pub(crate) enum Page {
    /// Text that is already rendered. It is empty once it is sent.
    Text(Bytes),
    /// Metrics that have yet to be rendered.
    Metrics(Metrics),
}

/// The metrics that a client has not read yet.
pub(crate) struct Metrics {
    snapshot: Arc<Snapshot>,
    format: Format,
    unwritten: std::vec::IntoIter<&'static Series>,
}

impl Page {
    pub(crate) fn text(text: impl Into<String>) -> Self {
        Page::Text(Bytes::from(text.into()))
    }

    /// Creates a response body with all metrics. Per-partition metrics are omitted unless `by_partition` is true.
    pub(crate) fn metrics(snapshot: Arc<Snapshot>, format: Format, by_partition: bool) -> Self {
        let series = series::all().filter(|series| by_partition || !series.is_by_partition);
        Page::Metrics(Metrics { snapshot, format, unwritten: series.collect::<Vec<_>>().into_iter() })
    }

    /// Returns the next chunk. An empty chunk marks the end.
    fn next(&mut self) -> Bytes {
        match self {
            Page::Text(text) => std::mem::take(text),
            Page::Metrics(Metrics { snapshot, format, unwritten }) => {
                let mut piece = Vec::new();
                for series in unwritten.by_ref() {
                    format.write(&mut piece, series, snapshot);
                    if piece.len() >= PIECE_BYTES {
                        return piece.into();
                    }
                }
                piece.extend_from_slice(format.end());
                *self = Page::Text(Bytes::new());
                piece.into()
            }
        }
    }
}

impl Body for Page {
    type Data = Bytes;
    type Error = !;

    fn poll_frame(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, !>>> {
        Poll::Ready(Some(self.next()).filter(|piece| !piece.is_empty()).map(|piece| Ok(Frame::data(piece))))
    }

    fn is_end_stream(&self) -> bool {
        matches!(self, Page::Text(text) if text.is_empty())
    }

    fn size_hint(&self) -> SizeHint {
        match self {
            Page::Text(text) => SizeHint::with_exact(text.len() as u64),
            Page::Metrics(_) => SizeHint::default(),
        }
    }
}

#[cfg(test)]
mod tests {
    use metrics::{Cluster, ClusterPartition, ClusterTopic};

    use super::*;

    fn snapshot(partitions: i32) -> Arc<Snapshot> {
        let partition = |index| ClusterPartition {
            index,
            leader: Some(1),
            replicas: 1,
            in_sync: 1,
            is_preferred: true,
            offsets: Some((0, i64::from(index), 0)),
        };
        let topic = ClusterTopic { name: "orders".to_owned(), partitions: (0..partitions).map(partition).collect() };
        let cluster = Cluster { topics: vec![topic], ..Cluster::default() };
        Arc::new(Snapshot { cluster: Some(cluster), ..Snapshot::default() })
    }

    fn pieces(mut page: Page) -> Vec<String> {
        let next = || Some(page.next()).filter(|piece| !piece.is_empty());
        std::iter::from_fn(next).map(|piece| String::from_utf8(piece.to_vec()).unwrap()).collect()
    }

    #[test]
    fn a_large_page_comes_in_pieces_that_end_with_a_line() {
        let pieces = pieces(Page::metrics(snapshot(10_000), Format::OpenMetrics, true));
        assert!(pieces.len() > 5 && pieces.iter().all(|piece| piece.ends_with('\n')), "{}", pieces.len());
        let page = pieces.concat();
        assert!(page.contains("kafka_topic_partition_current_offset{topic=\"orders\",partition=\"9999\"} 9999\n"));
        assert!(page.ends_with("\n# EOF\n"));
    }

    #[test]
    fn series_of_partitions_can_be_left_out() {
        let page = pieces(Page::metrics(snapshot(5), Format::Text, false)).concat();
        assert!(
            page.contains("\nkafka_topic_partitions{topic=\"orders\"} 5\n") && !page.contains("partition=\""),
            "{page}"
        );
    }
}
