//! Rejects the requests that a web page could make a browser send. In the query protocol, even a GET changes things.

use broker_core::Broker;
use http_common::{Access, host, host_name};
use hyper::Method;
use hyper::http::request::Parts;

use super::header;
use crate::error::{Kind, Result};

/// Checks a request that needs no access key.
pub(super) fn check(broker: &Broker, request: &Parts) -> Result<()> {
    let has = |name| request.headers.contains_key(name);
    // Over plain HTTP, only the user agent reveals the request for an image.
    let is_browser = header(request, "user-agent").is_some_and(|agent| agent.starts_with("Mozilla/"));
    if has("origin") || has("sec-fetch-site") || (is_browser && request.method != Method::POST) {
        return Err(
            Kind::AccessDenied.because("This port accepts no requests from browsers. Use an SDK for Amazon SQS.")
        );
    }
    // Every POST of a browser has an origin. So this is an SDK, which may know the broker by any name.
    if request.method == Method::POST && has("authorization") {
        return Ok(());
    }
    // With DNS rebinding, a page can point its own host name at this machine.
    let advertised_hosts = broker.listeners().iter().map(|listener| listener.advertised.host.clone()).collect();
    let access = Access { hosts: broker.config().console_hosts(), advertised_hosts, ..Access::default() };
    let name = host_name(host(&request.headers));
    if access.knows_host(name) {
        return Ok(());
    }
    Err(Kind::AccessDenied
        .because(format!("The host name {name:?} is not allowed. Add it to console.hosts, or send a signed POST.")))
}
