//! The schema registry's HTTP API, with the same paths, fields, error codes and messages as Confluent's registry.
//!
//! The only durable state is the topic `_schemas`. Each request reads the topic's new records as the requesting user.
//! So every broker immediately knows what any broker has registered, and a user without read permission on the topic
//! sees no schemas. The exception is the lookup of a known id, whose schema never changes: it is answered from memory.
//!
//! This crate only decodes requests and encodes responses. The rules for schemas are in `schemas`, the access to the
//! topic is in `admin`, and the router that mounts [`routes`] authenticates the requests.
//!
//! | module | job |
//! |---|---|
//! | `reads` | GET requests |
//! | `changes` | registering and deleting schemas, changing settings, and lookups with a schema in the body |
//! | `query` | the path segments and query parameters of a request |
//! | `responses` | the response bodies |

use std::sync::Arc;

use admin::SchemaError;
use axum::Router;
use axum::body::Body;
use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderMap, Method, Uri};
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use http_common::confluent::{MEDIA_TYPE, error, failed};
use http_common::{RequestContext, Site};
use model::{Executor, Threads};
use schemas::{Json, Rejection};
use serde::Serialize;
use tokio::runtime::Handle;
use tokio::sync::oneshot;

use crate::query::RegistryQuery;

mod changes;
mod query;
mod reads;
mod responses;

/// The first parts of the paths that belong to the registry.
const PATH_PREFIXES: [&str; 7] = ["subjects", "schemas", "compatibility", "config", "mode", "contexts", "v1"];

/// The maximum number of bytes of a request. A record of the topic has at most 1 MiB, unless `max.message.bytes` is
/// raised.
const MAX_BODY_BYTES: usize = 8 * 1024 * 1024;

/// The result of a request.
type Result<T> = std::result::Result<T, SchemaError>;

/// Returns true for a path of the registry.
pub fn is_registry_path(path: &str) -> bool {
    PATH_PREFIXES.contains(&path.trim_start_matches('/').split('/').next().unwrap_or_default())
}

/// Returns the URLs of the registry.
pub fn routes() -> Router<Arc<Site>> {
    let mut router = Router::new();
    for prefix in PATH_PREFIXES {
        for rest in ["", "/", "/{*rest}"] {
            router = router.route(&format!("/{prefix}{rest}"), any(handle));
        }
    }
    router
}

/// Handles a request for any path of the registry.
async fn handle(request: RequestContext, method: Method, uri: Uri, headers: HeaderMap, content: Body) -> Response {
    let query = RegistryQuery::new(&uri);
    let response = match method {
        Method::GET => reads::handle(&request, &query).await,
        Method::POST | Method::PUT | Method::DELETE => {
            let content = match request.site.bodies.read(&headers, content, MAX_BODY_BYTES).await {
                Ok(content) => content,
                Err(err) => return failed(&err),
            };
            let site = request.site.clone();
            let change = async move { changes::handle(&request, &query, &method, &read(&content.text())?).await };
            off_request_threads(&site, change).await
        }
        _ => Err(not_found().into()),
    };
    response.unwrap_or_else(|err| reject(&err))
}

/// Runs a handler on a thread of its own. Parsing or comparing large schemas would delay other requests.
async fn off_request_threads(
    site: &Site,
    handler: impl Future<Output = Result<Response>> + Send + 'static,
) -> Result<Response> {
    let permit = site.schema_threads.clone().acquire_owned().await;
    let runtime = Handle::current();
    let (sender, done) = oneshot::channel();
    Threads.blocking(Box::new(move || {
        let _permit = permit;
        sender.send(runtime.block_on(handler)).ok();
    }));
    done.await.unwrap_or_else(|_| Err(Rejection::new(500, "the request failed; see the broker's log").into()))
}

fn read(content: &[u8]) -> std::result::Result<Json, Rejection> {
    if content.is_empty() {
        return Ok(Json::Object(Vec::new()));
    }
    serde_json::from_slice(content).map_err(|err| Rejection::new(400, format!("the request is not JSON: {err}")))
}

fn not_found() -> Rejection {
    Rejection::new(404, "HTTP 404 Not Found")
}

/// Rejects an option of Confluent's registry that is not implemented. Ignoring it would imply that it took effect.
fn unsupported(option: &str) -> Rejection {
    Rejection::new(422, format!("the option {option} is not supported; omit it"))
}

fn json(body: &impl Serialize) -> Response {
    match serde_json::to_string(body) {
        Ok(text) => ([(CONTENT_TYPE, MEDIA_TYPE)], text).into_response(),
        Err(err) => reject(&Rejection::new(500, err.to_string()).into()),
    }
}

fn reject(reason: &SchemaError) -> Response {
    match reason {
        SchemaError::Rejected(reason) => error(reason.status(), reason.code, &reason.message),
        SchemaError::Cluster(reason) => failed(&reason.clone().into()),
    }
}
