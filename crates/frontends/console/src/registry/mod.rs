//! The schema registry's HTTP API, with the same paths, fields, error codes and messages as Confluent's registry.
//!
//! The only durable state is the topic `_schemas`. Each request reads the topic's new records as the requesting user.
//! So every broker immediately knows what any broker has registered, and a user without read permission on the topic
//! sees no schemas. The exception is the lookup of a known id, whose schema never changes: it is answered from memory.

use axum::body::Body;
use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderMap, Method, Uri};
use axum::response::{IntoResponse, Response};
use model::{Executor, Threads};
use schemas::{Json, Rejection, subject};
use serde::Serialize;
use tokio::runtime::Handle;
use tokio::sync::oneshot;

use admin::SchemaError;

use crate::shared::confluent::{KIND, error, failed};
use crate::shared::context::RequestContext;
use crate::shared::failure::Failure;
use crate::shared::site::Site;

mod answers;
mod changes;
mod reads;

/// The first parts of the paths that belong to the registry.
pub(crate) const PATH_PREFIXES: [&str; 7] =
    ["subjects", "schemas", "compatibility", "config", "mode", "contexts", "v1"];

/// The maximum number of bytes of a request. A record of the topic has at most 1 MiB, unless `max.message.bytes` is
/// raised.
const MAX_BODY_BYTES: usize = 8 * 1024 * 1024;

/// The result of a request.
type Result<T> = std::result::Result<T, SchemaError>;

/// Returns true for a path of the registry.
pub(crate) fn is_registry_path(path: &str) -> bool {
    PATH_PREFIXES.contains(&path.trim_start_matches('/').split('/').next().unwrap_or_default())
}

/// A parsed request URL: its path segments and query parameters.
struct RegistryQuery {
    path: Vec<String>,
    fields: Vec<(String, String)>,
    /// The schema context in the client's base URL, as in `http://localhost:9644/contexts/.eu`.
    context: String,
}

impl RegistryQuery {
    fn new(uri: &Uri) -> Self {
        let mut path: Vec<String> = uri.path().split('/').filter(|part| !part.is_empty()).map(decoded).collect();
        let mut context = subject::DEFAULT_CONTEXT.to_owned();
        if path.len() > 2 && path[0] == "contexts" {
            context = subject::context(&path[1]);
            path.drain(..2);
        }
        let fields = serde_urlencoded::from_str(uri.query().unwrap_or_default()).unwrap_or_default();
        RegistryQuery { path, fields, context }
    }

    fn field(&self, name: &str) -> &str {
        self.fields.iter().find(|(known, _)| known == name).map_or("", |(_, value)| value)
    }

    /// Returns all values of a repeated field.
    fn all<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        self.fields.iter().filter(move |(known, _)| known == name).map(|(_, value)| value.as_str())
    }

    fn has(&self, name: &str) -> bool {
        self.fields.iter().any(|(known, _)| known == name)
    }

    fn is_set(&self, name: &str) -> bool {
        self.field(name).eq_ignore_ascii_case("true")
    }

    /// Returns the full name of a subject in the path or in a field.
    fn subject(&self, name: &str) -> String {
        if name.starts_with(":.") { subject::normal(name) } else { subject::join(&self.context, name) }
    }

    /// Applies the query parameters `offset` and `limit` to a list.
    fn page<T>(&self, all: Vec<T>) -> Vec<T> {
        let number = |name: &str| self.field(name).parse::<usize>().ok();
        all.into_iter().skip(number("offset").unwrap_or(0)).take(number("limit").unwrap_or(usize::MAX)).collect()
    }
}

/// Percent-decodes a path segment. A subject may contain any character.
fn decoded(part: &str) -> String {
    let mut bytes = Vec::with_capacity(part.len());
    let mut rest = part.as_bytes();
    while let Some((byte, after)) = rest.split_first() {
        let code = (*byte == b'%').then(|| std::str::from_utf8(after.get(..2)?).ok()).flatten();
        match code.and_then(|code| u8::from_str_radix(code, 16).ok()) {
            Some(decoded) => {
                bytes.push(decoded);
                rest = &after[2..];
            }
            None => {
                bytes.push(*byte);
                rest = after;
            }
        }
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

/// Answers a request for any path of the registry.
pub(crate) async fn answer(
    request: RequestContext,
    method: Method,
    uri: Uri,
    headers: HeaderMap,
    content: Body,
) -> Response {
    let query = RegistryQuery::new(&uri);
    let answered = match method {
        Method::GET => reads::answer(&request, &query).await,
        Method::POST | Method::PUT | Method::DELETE => {
            let content = match request.site.bodies.read(&headers, content, MAX_BODY_BYTES).await {
                Ok(content) => content,
                Err(err) => return failed(&err),
            };
            let site = request.site.clone();
            let change = async move { changes::answer(&request, &query, &method, &read(&content.text())?).await };
            off_request_threads(&site, change).await
        }
        _ => Err(nothing().into()),
    };
    answered.unwrap_or_else(|err| reject(&err))
}

/// Runs a handler on a thread of its own. Parsing or comparing large schemas would delay other requests.
async fn off_request_threads(
    site: &Site,
    handler: impl Future<Output = Result<Response>> + Send + 'static,
) -> Result<Response> {
    let (permit, runtime) = (site.schema_threads.clone().acquire_owned().await, Handle::current());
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

fn nothing() -> Rejection {
    Rejection::new(404, "HTTP 404 Not Found")
}

/// Rejects an option of Confluent's registry that is not implemented. Ignoring it would imply that it took effect.
fn unsupported(option: &str) -> Rejection {
    Rejection::new(422, format!("the option {option} is not supported; omit it"))
}

fn json(answer: &impl Serialize) -> Response {
    match serde_json::to_string(answer) {
        Ok(text) => ([(CONTENT_TYPE, KIND)], text).into_response(),
        Err(err) => reject(&Rejection::new(500, err.to_string()).into()),
    }
}

fn reject(reason: &SchemaError) -> Response {
    match reason {
        SchemaError::Rejected(reason) => error(reason.status(), reason.code, &reason.message),
        SchemaError::Cluster(reason) => {
            let failure = Failure::from(reason.clone());
            failed(&failure)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn query(uri: &str) -> RegistryQuery {
        RegistryQuery::new(&uri.parse().unwrap())
    }

    #[test]
    fn a_subject_may_have_any_character() {
        assert_eq!(query("/subjects/a%2Fb%20%C3%A9%/versions").path, ["subjects", "a/b é%", "versions"]);
        assert!(
            is_registry_path("/subjects/a")
                && is_registry_path("/config")
                && !is_registry_path("/topics")
                && !is_registry_path("/")
        );
    }

    #[test]
    fn the_address_may_have_a_context() {
        let query = query("/contexts/.eu/subjects/a?deleted=true");
        assert_eq!((query.path.len(), query.subject("a").as_str()), (2, ":.eu:a"));
        assert_eq!(query.subject(":.us:a"), ":.us:a");
        assert!(query.is_set("deleted") && !query.is_set("permanent"));
    }
}
