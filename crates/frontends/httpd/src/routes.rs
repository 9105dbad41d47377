//! The response for each path.

use std::sync::{Arc, OnceLock};

use axum::Router;
use broker_core::Broker;
use node::{Effect, Problem};

use hyper::header::{ACCEPT, ALLOW, CACHE_CONTROL, CONTENT_TYPE, HeaderValue, RETRY_AFTER};
use hyper::{HeaderMap, Method, Request, Response, StatusCode};

use crate::format::Format;
use crate::page::Page;
use crate::scrape::Scrape;

/// The list of endpoints, shown at `/` and in 404 responses.
const PATHS: &str = "/metrics        metrics for Prometheus, of this broker and of the cluster
/health/live    200 while the broker's process responds
/health/ready   200 while clients can use this broker; otherwise 503, with the problems
";

const PLAIN: &str = "text/plain; charset=utf-8";

/// The state that all requests share.
pub(crate) struct Site {
    /// The broker, once it has started.
    pub(crate) broker: OnceLock<Arc<Broker>>,
    /// The console's router, if the console is enabled.
    pub(crate) console: OnceLock<Router>,
    pub(crate) scrape: Scrape,
    /// `metrics.partitions.enable`
    pub(crate) by_partition: bool,
}

/// The handler of a request.
pub(crate) enum Route<'a> {
    /// Metrics, health checks, or the list of endpoints.
    Own,
    /// The web console, the schema registry or the records API.
    Console(&'a Router),
    /// The request may be for the console, which does not exist yet.
    Starting,
}

impl Site {
    pub(crate) fn route<B>(&self, request: &Request<B>) -> Route<'_> {
        let path = request.uri().path();
        let accept = request.headers().get(ACCEPT).and_then(|accept| accept.to_str().ok()).unwrap_or_default();
        // At `/`, clients that accept neither HTML nor JSON, such as scrapers, get the list of endpoints.
        let wants_list = path == "/" && !accept.contains("text/html") && !accept.contains("application/json");
        if wants_list || path == "/metrics" || path.starts_with("/health/") {
            return Route::Own;
        }
        // The console is set before the broker, so it is read second.
        match (self.broker.get(), self.console.get()) {
            (None, _) => Route::Starting,
            (_, Some(console)) => Route::Console(console),
            (_, None) => Route::Own,
        }
    }

    /// Handles a request that is not for the console. The request body, if any, is not read.
    pub(crate) async fn answer<B>(&self, request: Request<B>) -> Response<Page> {
        let (request, _) = request.into_parts();
        if !matches!(request.method, Method::GET | Method::HEAD) {
            let mut rejected = plain(StatusCode::METHOD_NOT_ALLOWED, "this port only supports GET\n".to_owned());
            rejected.headers_mut().insert(ALLOW, HeaderValue::from_static("GET, HEAD"));
            return rejected;
        }
        match request.uri.path() {
            "/" => plain(StatusCode::OK, format!("Tidelog {}\n\n{PATHS}", env!("CARGO_PKG_VERSION"))),
            "/metrics" => self.metrics(&request.headers).await,
            "/health/live" => plain(StatusCode::OK, "alive\n".to_owned()),
            "/health/ready" => self.ready().await,
            other => plain(StatusCode::NOT_FOUND, format!("there is no {other:?} here; there is\n\n{PATHS}")),
        }
    }

    async fn metrics(&self, headers: &HeaderMap) -> Response<Page> {
        let Some(broker) = self.broker.get() else { return starting() };
        let accept = headers.get_all(ACCEPT).iter().filter_map(|accept| accept.to_str().ok());
        let format = Format::accepted(&accept.collect::<Vec<_>>().join(","));
        let snapshot = self.scrape.snapshot(broker).await;
        response(StatusCode::OK, format.content_type(), Page::metrics(snapshot, format, self.by_partition))
    }

    async fn ready(&self) -> Response<Page> {
        let Some(broker) = self.broker.get() else { return starting() };
        let problems = broker.health.problems().await;
        let (status, state) = if problems.iter().any(|problem| problem.effect == Effect::Down) {
            (StatusCode::SERVICE_UNAVAILABLE, "not ready")
        } else {
            (StatusCode::OK, "ready")
        };
        let reasons = problems.iter().map(|Problem { what, hint, .. }| format!("- {what}: {hint}\n"));
        plain(status, format!("{state}\n{}", reasons.collect::<String>()))
    }
}

/// Returns the 503 response that is sent when there are too many concurrent console requests.
pub(crate) fn busy() -> Response<Page> {
    unavailable("too many concurrent requests; try again\n")
}

/// Returns the 503 response of a broker that is starting. Clients of a schema registry then try their next URL.
pub(crate) fn starting() -> Response<Page> {
    unavailable("not ready\n- the broker is starting: it is reading its data, or waiting for other brokers\n")
}

fn unavailable(reason: &str) -> Response<Page> {
    let mut response = plain(StatusCode::SERVICE_UNAVAILABLE, reason.to_owned());
    response.headers_mut().insert(RETRY_AFTER, HeaderValue::from_static("1"));
    response
}

fn plain(status: StatusCode, text: String) -> Response<Page> {
    response(status, PLAIN, Page::text(text))
}

fn response(status: StatusCode, content_type: &'static str, page: Page) -> Response<Page> {
    let mut response = Response::new(page);
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}
