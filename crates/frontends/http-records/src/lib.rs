//! Records over HTTP, for applications without a Kafka client: a shell script, a webhook, a browser.
//!
//! This crate is only a Kafka client, which acts as the requesting user. It has no consumer groups and commits no
//! offsets. The router that mounts [`routes`] authenticates the requests.
//!
//! | module | job |
//! |---|---|
//! | `write` | produces a request body as one record, or as lines of JSON |
//! | `v2`, `v3` | produce records with the APIs of Confluent's REST proxy |
//! | `read` | finds the offsets at which a read starts and ends |
//! | `stream` | streams records as lines of JSON or as server-sent events |
//! | `event_id` | the position from which an event stream resumes |

mod event_id;
mod read;
mod stream;
mod v2;
mod v3;
mod write;

use std::sync::Arc;

use axum::Router;
use axum::http::Method;
use axum::routing::{get, post};
use http_common::Site;

/// The maximum number of bytes of a request with records.
const MAX_BODY_BYTES: usize = 16 * 1024 * 1024;

/// Returns the URLs that read and write records.
pub fn routes() -> Router<Arc<Site>> {
    Router::new()
        .route("/topics/{topic}/records", get(read::read).post(write::write))
        .route("/topics/{topic}", post(v2::write_v2))
        .route("/v3/clusters/{cluster}/topics/{topic}/records", post(v3::write_v3))
        .route("/kafka/v3/clusters/{cluster}/topics/{topic}/records", post(v3::write_v3))
}

/// Returns true for the paths to which records are posted, except those of the v3 API.
pub fn is_write_path(path: &str) -> bool {
    path.strip_prefix("/topics/").is_some_and(|rest| !rest.contains('/') || rest.ends_with("/records"))
}

/// Returns true for a path of the v3 API, whose errors use the REST proxy's format.
pub fn is_v3_path(path: &str) -> bool {
    path.starts_with("/v3/") || path.starts_with("/kafka/v3/")
}

/// Returns true if a request is for one of the [`routes`]. `GET /topics/TOPIC` is a page of the console. Topics that begin with
/// `_`, such as `_schemas`, hold the state of the cluster and its tools, and don't count.
pub fn is_request_for_records(method: &Method, path: &str) -> bool {
    if ["/topics/_", "/topics/%5f", "/topics/%5F"].iter().any(|start| path.contains(start)) {
        return false;
    }
    let is_of_records =
        path.strip_prefix("/topics/").and_then(|rest| rest.split_once('/')).is_some_and(|it| it.1 == "records");
    is_of_records || is_v3_path(path) || (is_write_path(path) && [Method::POST, Method::OPTIONS].contains(method))
}
