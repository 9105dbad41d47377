//! Serves the HTTP/1.1 requests of one connection.
//!
//! | module | job |
//! |---|---|
//! | `exchange` | answers one request |
//! | `body` | reads its body within the memory budget |
//! | `watched` | notices that a client has disconnected |
//! | `guard`, `signature` | rejects the requests of web pages; checks Signature Version 4 |

mod body;
mod exchange;
mod guard;
mod signature;
mod watched;

use std::sync::Arc;
use std::time::Duration;

use access::{Accepted, Peer};
use broker_core::Broker;
use hyper::http::request::Parts;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use model::Stream;
use tokio::io::{copy, sink};
use tokio::time::{Instant, sleep, timeout};
use watched::Watched;

/// The maximum size of a request line with its headers.
const MAX_HEAD_BYTES: usize = 64 << 10;

/// The time after which a connection is closed whose client sends nothing, or does not read its response. It is above the
/// longest request, and above the 60 s for which SDKs and load balancers keep an idle connection.
const IDLE_TIMEOUT_MS: i64 = 120_000;

/// The time for which the rest of a rejected request is discarded. Closing a socket with unread data resets the
/// connection, and a client that is still sending would miss the response.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);

/// Serves a connection until it ends, or the broker stops.
pub(crate) async fn serve(broker: Arc<Broker>, accepted: Accepted, stream: Box<dyn Stream>) {
    let peer = accepted.peer().clone();
    tokio::select! {
        biased;
        () = serve_requests(&broker, accepted, stream) => {}
        () = until_idle(&peer) => {}
        () = broker.stop.requested() => {}
    }
}

async fn serve_requests(broker: &Arc<Broker>, mut accepted: Accepted, stream: Box<dyn Stream>) {
    let Some(stream) = accepted.encrypt_if_required(stream, "https").await else { return };
    let stream = Watched::new(stream);
    let accepted = &accepted;
    let service = service_fn(|request| async move { Ok::<_, !>(exchange::respond(broker, accepted, request).await) });
    let mut http = http1::Builder::new();
    http.max_header_size(MAX_HEAD_BYTES).header_read_timeout(None).writev(true);
    // The future of a request is dropped when its client disconnects, which ends a long poll.
    let served = tokio::select! {
        biased;
        served = http.serve_connection(TokioIo::new(&stream), service) => served,
        () = stream.closed() => return,
    };
    if let Err(err) = served
        && err.is_parse()
    {
        broker.access.warn_of_close(accepted.peer().address, &format!("SQS needs HTTP/1.1: {err}"));
    }
    timeout(DRAIN_TIMEOUT, copy(&mut &stream, &mut sink())).await.ok();
}

async fn until_idle(peer: &Peer) {
    while let remaining_ms @ 1.. = IDLE_TIMEOUT_MS - peer.stats.idle_ms(Instant::now()) {
        sleep(Duration::from_millis(remaining_ms.unsigned_abs())).await;
    }
}

fn header<'a>(request: &'a Parts, name: &str) -> Option<&'a str> {
    request.headers.get(name)?.to_str().ok()
}
